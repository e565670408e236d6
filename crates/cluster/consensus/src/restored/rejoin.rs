//! How a node that may have lost data regains its right to vote.
//!
//! The node can safely vote again once it has applied everything a primary has committed, and a majority has confirmed that primary in the
//! meantime. If so many nodes start from copies that no primary can be elected without them, the whole cluster was restored, and the node
//! with the newest log becomes the leader.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::NodeId;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;
use tokio::time::{Instant, sleep};

use super::era::term_of_next_era;
use super::survey::{self, RejoinDecision, Situation};
use super::{VotingRight, record};
use crate::disk::{Disk, run_blocking};
use crate::election::LeaderContact;
use crate::log::{LogReader, LogStore};
use crate::read::linearizable_view;
use crate::runtime::random_u64;
use crate::state_machine::PublishedState;
use crate::transport::Transport;
use crate::types::{LeaderId, LogId, Raft, Vote, term_of};

/// How long to wait for nodes that do not respond, since one of them may have the newest copy.
const ABSENT_WAIT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// No node has this id.
const NOBODY: u64 = 0;

/// The task that regains a restored node's right to vote.
pub(crate) struct Rejoin {
    pub(crate) node: NodeId,
    pub(crate) raft: Raft,
    pub(crate) log: LogReader,
    pub(crate) store: LogStore,
    pub(crate) wall_clock: Option<fn() -> u64>,
    pub(crate) published: Arc<PublishedState>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) contact: Arc<LeaderContact>,
    pub(crate) right: Arc<VotingRight>,
    /// Whether the node had any entries at startup. Entries of a copy could be mistaken for other nodes' entries, but an empty log has none.
    pub(crate) had_log: bool,
}

impl Rejoin {
    /// Ends when the node has regained its right to vote, or when Raft has stopped.
    pub(crate) async fn run(self) {
        if self.had_log {
            tracing::warn!(
                "this data folder is a copy, or comes from a build that could not detect copies: the node will vote \
                 again once it has caught up with a primary"
            );
        }
        let begun = Instant::now();
        let mut has_skipped = false;
        let mut has_warned = false;
        let mut metrics = self.raft.server_metrics();
        loop {
            let has_primary = metrics.borrow_and_update().current_leader.is_some();
            if has_primary && self.is_caught_up().await {
                break;
            }
            match self.judge(begun, &mut has_warned).await {
                RejoinDecision::Alone => {
                    // A log with only its first entry belongs to a cluster that is being created.
                    let last = self.log.last_log_id();
                    let is_new = !self.had_log || last.is_some_and(|id| id.index == 0);
                    if is_new || self.begin_era(last, self.log.term()).await {
                        break;
                    }
                }
                RejoinDecision::Wait => {}
                RejoinDecision::Follow { term } => self.right.follow_from(term),
                RejoinDecision::NewestLog { last, is_whole: true, .. } => self.right.limit_to(last),
                RejoinDecision::NewestLog { last, term, .. } => {
                    if self.had_log && !has_skipped {
                        has_skipped = self.begin_era(last, term).await;
                    }
                    // A node that has just started honours the lease of its last primary, and cannot skip until that has expired.
                    if has_skipped || !self.had_log {
                        self.right.limit_to(last);
                    }
                }
            }
            tokio::select! {
                biased;
                changed = metrics.changed() => if changed.is_err() { return },
                () = sleep(PAUSE) => {}
            }
        }
        let disk = Arc::clone(&self.disk);
        let store = self.store.clone();
        let recorded = run_blocking(self.disk.as_ref(), move || record(disk.as_ref(), store.progress())).await;
        if let Err(error) = recorded {
            tracing::warn!(%error, "cannot mark the data folder: the node will wait for a primary again at its next start");
        }
        self.right.restore();
        self.raft.runtime_config().elect(true);
        self.contact.wake();
        if self.had_log {
            tracing::info!("the node has caught up and can vote again");
        }
    }

    /// Whether this node has applied everything committed by a primary that a majority has just confirmed.
    async fn is_caught_up(&self) -> bool {
        let deadline = Instant::now() + CONFIRM_TIMEOUT;
        let vote = self.raft.server_metrics().borrow_watched().vote;
        let read = linearizable_view(&self.raft, self.node, self.transport.as_ref(), &self.published, deadline);
        let Ok(view) = read.await else { return false };
        // A new primary starts with an entry from its own term, so a state that is ahead of the primary's cannot have come from it.
        vote.committed && view.term >= vote.leader_id.term
    }

    async fn judge(&self, begun: Instant, has_warned: &mut bool) -> RejoinDecision {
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
        let decision = survey::judge(self.node, &answers, is_complete);
        answers.retain(|node, _| !members.state.members.is_reserve(*node));
        if let RejoinDecision::NewestLog { last, .. } = decision
            && let RejoinDecision::NewestLog { last: of_site, .. } = survey::judge(self.node, &answers, is_complete)
            && of_site < last
            && !std::mem::replace(has_warned, true)
        {
            tracing::error!(
                "no primary can be elected, because a reserve has newer data than the copies that this cluster started from: stop \
                 this cluster and promote the reserve, or stop the reserve to continue with the older data"
            );
        }
        decision
    }

    /// Raises this node's term to the era after the entry `last`. Entries with the same term and index count as equal, so new entries need
    /// terms that appear in no copy, including one that has not started yet.
    async fn begin_era(&self, last: Option<LogId>, highest: u64) -> bool {
        let now_ms = self.wall_clock.map_or_else(random_u64, |read| read());
        let term = term_of_next_era(&self.published.view().state, last.map_or(0, |id| term_of(&id)), highest, now_ms);
        let vote = Vote { leader_id: LeaderId { term, voted_for: NOBODY }, committed: false };
        let answer = self.raft.vote(VoteRequest::new(vote, self.log.last_log_id())).await;
        let has_begun = answer.is_ok_and(|answer| answer.vote_granted);
        if has_begun {
            tracing::warn!("most voters started from copies: the cluster continues with the newest log among them");
        }
        has_begun
    }
}
