//! How a node that may have forgotten something gets its right to vote back.
//!
//! It has nothing to fear from its past when it has applied all that a primary has committed, and a majority has confirmed that
//! primary meanwhile. Where no primary can be elected without it, since too many nodes start from copies, the newest log among
//! them leads: that is a cluster that was restored as a whole.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::NodeId;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;
use tokio::time::{Instant, sleep};

use super::survey::{self, Situation, Verdict};
use super::{VotingRight, record};
use crate::disk::{Disk, run_blocking};
use crate::election::Contact;
use crate::log::LogReader;
use crate::read::linearizable_view;
use crate::state_machine::Published;
use crate::transport::Transport;
use crate::types::{LeaderId, Raft, Vote};

/// Nodes that do not answer are waited for so long: one of them may have the newest copy.
const ABSENT_WAIT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// Entries of equal term and index count as equal. A copy that is not there yet may hold entries of terms that the others do not know:
/// between two copies of a backup there are fewer elections than this.
const SKIPPED_TERMS: u64 = 1 << 16;
/// No node has this id.
const NOBODY: u64 = 0;

/// The task by which a restored node regains its right to vote.
pub(crate) struct Rejoin {
    pub(crate) node: NodeId,
    pub(crate) raft: Raft,
    pub(crate) log: LogReader,
    pub(crate) published: Arc<Published>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) contact: Arc<Contact>,
    pub(crate) right: Arc<VotingRight>,
    /// Whether the log held anything when the node started: an empty one has nothing that others could take for theirs.
    pub(crate) had_log: bool,
}

impl Rejoin {
    /// Ends when the node has its right back, or when Raft has stopped.
    pub(crate) async fn run(self) {
        if self.had_log {
            tracing::warn!(
                "this data directory is a copy, or comes from a build that did not tell copies apart: the node votes again when \
                 it has caught up with a primary"
            );
        }
        let (begun, mut has_skipped) = (Instant::now(), false);
        let mut metrics = self.raft.server_metrics();
        loop {
            let has_primary = metrics.borrow_and_update().current_leader.is_some();
            if has_primary && self.is_caught_up().await {
                break;
            }
            match self.judge(begun).await {
                Verdict::Alone => break,
                Verdict::Wait => {}
                Verdict::Follow { term } => self.right.follow_from(term),
                Verdict::NewestLog { last, term } => {
                    if self.had_log && !has_skipped {
                        has_skipped = self.skip_terms(term).await;
                    }
                    self.right.limit_to(last);
                }
            }
            tokio::select! {
                biased;
                changed = metrics.changed() => if changed.is_err() { return },
                () = sleep(PAUSE) => {}
            }
        }
        let disk = Arc::clone(&self.disk);
        let recorded = run_blocking(self.disk.as_ref(), move || record(disk.as_ref())).await;
        if let Err(error) = recorded {
            tracing::warn!(%error, "the data directory cannot be marked: at its next start the node waits for a primary again");
        }
        self.right.restore();
        self.raft.runtime_config().elect(true);
        self.contact.wake();
        if self.had_log {
            tracing::info!("the node has caught up and votes again");
        }
    }

    /// Whether this node has applied all that a primary had committed which a majority has confirmed just now.
    async fn is_caught_up(&self) -> bool {
        let deadline = Instant::now() + CONFIRM_TIMEOUT;
        let vote = self.raft.server_metrics().borrow_watched().vote;
        let read = linearizable_view(&self.raft, self.node, self.transport.as_ref(), &self.published, deadline);
        let Ok(view) = read.await else { return false };
        // A state that is further than the primary's has not come from it: a new primary begins with an entry of its own term.
        vote.committed && view.term >= vote.leader_id.term
    }

    async fn judge(&self, begun: Instant) -> Verdict {
        let members = self.published.view();
        let known: BTreeSet<NodeId> = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            let nodes = metrics.membership_config.membership().nodes().map(|(node, _)| NodeId(*node));
            nodes.chain(members.state.members.iter().map(|(node, _)| *node)).filter(|node| *node != self.node).collect()
        };
        let mut answers = survey::ask(&known, self.transport.as_ref()).await;
        let is_complete = answers.len() == known.len() || begun.elapsed() >= ABSENT_WAIT;
        answers.insert(self.node, Situation::of(&self.raft, &self.log, &self.right));
        survey::judge(self.node, &answers, is_complete)
    }

    /// Brings this node's term far above `highest`, so that what is written from now on is of terms that no copy knows.
    async fn skip_terms(&self, highest: u64) -> bool {
        tracing::warn!("most voters start from copies: the newest log among them is that of the cluster");
        let vote = Vote { leader_id: LeaderId { term: highest + SKIPPED_TERMS, voted_for: NOBODY }, committed: false };
        self.raft.vote(VoteRequest::new(vote, self.log.last_log_id())).await.is_ok_and(|answer| answer.vote_granted)
    }
}
