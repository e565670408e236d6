//! Detects when the primary's log contradicts what this node has applied.
//!
//! Applied entries were committed, so no primary can lack them unless the other nodes were restored from older copies. In that case this
//! node's state has diverged: it can neither follow the primary's log nor take part in elections.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{NodeId, State, recovery};
use flotilla_replicated_log::View;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::VotingRight;
use super::era::{era_of, stopped_term};
use crate::log::LogReader;
use crate::state_machine::PublishedState;
use crate::transport::Transport;
use crate::types::{EntryPayload, LogId, TypeConfig, Vote, term_of};
use crate::{batch, read};

const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);

/// The primary's log has a different entry at an index that this node has applied.
#[derive(Debug, thiserror::Error)]
#[error("entry {claimed} contradicts what this node has applied")]
pub(crate) struct Contradiction {
    claimed: LogId,
}

/// Tracks whether this node has diverged from the cluster.
#[derive(Default)]
pub(crate) struct Divergence {
    /// A node that claims to be the leader and has a conflicting log.
    suspected: Mutex<Option<NodeId>>,
    found: Mutex<Option<String>>,
    changed: Notify,
}

impl Divergence {
    pub(crate) fn suspect(&self, leader: NodeId) {
        *self.suspected.lock() = Some(leader);
        self.changed.notify_waiters();
    }

    /// Why this node cannot follow the primary, if it has diverged.
    pub(crate) fn reason(&self) -> Option<String> {
        self.found.lock().clone()
    }

    /// Waits until this node has diverged, and returns the reason.
    pub(crate) async fn happened(&self) -> String {
        self.until(|divergence| divergence.reason()).await
    }

    async fn until<T>(&self, look: impl Fn(&Self) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = look(self) {
                return found;
            }
            changed.await;
        }
    }
}

/// Compares what a leader sends with what this node has applied.
#[derive(Clone)]
pub(crate) struct DivergenceDetector {
    pub(crate) log: LogReader,
    pub(crate) published: Arc<PublishedState>,
    pub(crate) divergence: Arc<Divergence>,
}

impl DivergenceDetector {
    /// Rejects entries that would replace applied ones. Raft would replace them silently and leave the state unchanged.
    pub(crate) fn check(&self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), Contradiction> {
        let view = self.published.view();
        if view.index == 0 || !self.is_leader(&request.vote) {
            return Ok(());
        }
        let sent = request.prev_log_id.into_iter().chain(request.entries.iter().map(|entry| entry.log_id));
        let contradicts = |id: &LogId| {
            let held = if id.index == view.index { Some(view.term) } else { self.log.term_at(id.index) };
            // Terms never decrease along the log, including its purged part.
            term_of(id) > view.term || held.is_some_and(|term| term != term_of(id))
        };
        let of_applied = sent.clone().take_while(|id| id.index <= view.index).find(contradicts);
        match of_applied.or_else(|| self.replacement_from_later_era(sent, request.leader_commit?)) {
            Some(claimed) => {
                self.suspect(&request.vote);
                Err(Contradiction { claimed })
            }
            None => Ok(()),
        }
    }

    /// The first entry that a start from copies has put in the place of one of this node's. That one may have been acknowledged, even if
    /// this node never learned so. A leader that has committed nothing in its era may need this node for a majority, and is not refused.
    fn replacement_from_later_era(&self, sent: impl Iterator<Item = LogId>, committed: LogId) -> Option<LogId> {
        let last = self.log.last_log_id().filter(|last| era_of(last) < era_of(&committed))?;
        sent.take_while(|id| id.index <= last.index).find(|id| era_of(id) > era_of(&last))
    }

    /// Whether the leader's snapshot lacks changes of this node. Entries from before a start from copies count even if they are not
    /// applied, because they may have been acknowledged. This call blocks.
    pub(crate) fn would_lose_changes(&self, view: &View, leaders: &State) -> io::Result<bool> {
        let copies_term = recovery::copies_term(leaders).max(stopped_term(leaders));
        let last = self.log.last_log_id().filter(|last| term_of(last) < copies_term);
        let mut own = State::clone(&view.state);
        for index in view.index + 1..=last.map_or(0, |last| last.index) {
            let Some(entry) = self.log.read(index, index + 1, usize::MAX)?.pop() else { break };
            if let EntryPayload::Normal(payload) = &entry.payload {
                for command in batch::decode(payload).map_err(|error| io::Error::other(error.to_string()))? {
                    // A rejected command changes nothing.
                    drop(own.apply(&command));
                }
            }
        }
        Ok(recovery::is_past_postponed_copies(&own, leaders) || Self::is_left_out(&own, leaders))
    }

    /// Whether the leader's state has continued from a point that this node had passed. Installing it would discard the difference.
    fn is_left_out(own: &State, leaders: &State) -> bool {
        let lineage = recovery::lineage(own);
        let Some(point) = recovery::restore_points(leaders).into_iter().find(|point| point.cluster == lineage) else {
            // The leader does not know this node's recovery, so older copies were put back after it.
            return (1..recovery::copies_term(leaders)).contains(&recovery::copies_term(own));
        };
        own.last_transfer() > point.last_transfer || own.audit.last().is_some_and(|(id, _)| *id > point.last_audit)
    }

    /// Records that a leader has sent entries that contradict this node's log.
    pub(crate) fn suspect(&self, leader: &Vote) {
        if self.is_leader(leader) {
            self.divergence.suspect(NodeId(leader.leader_id.voted_for));
        }
    }

    /// A leader from an earlier term does not count: it may have entries that were never committed.
    fn is_leader(&self, vote: &Vote) -> bool {
        vote.committed && vote.leader_id.term >= self.log.term()
    }
}

/// Accepts a contradiction only once a majority confirms the leader that sent it, so that no single node can stop another. Ends when the
/// divergence is certain.
pub(crate) async fn confirm_divergence(
    divergence: Arc<Divergence>,
    right: Arc<VotingRight>,
    transport: Arc<dyn Transport>,
) {
    loop {
        let leader = divergence.until(|divergence| divergence.suspected.lock().take()).await;
        if read::ask(leader, transport.as_ref(), Instant::now() + CONFIRM_TIMEOUT).await.is_some() {
            right.suspend();
            let reason = format!(
                "this node has applied changes that the log of the primary, node {leader}, does not have: its data is from a \
                 different point in time than the other nodes' data"
            );
            *divergence.found.lock() = Some(reason);
            divergence.changed.notify_waiters();
            return;
        }
        sleep(PAUSE).await;
    }
}
