//! Elections in promotion order, and what survivors do when the primary is dead.
//!
//! openraft's own timer is the same for all voters, and is what remains when this fails. This one goes off earlier, and
//! the earlier the lower a node's rank, so that the first healthy node in promotion order usually stands alone. Pre-vote
//! keeps a node that cannot win from disturbing anybody. A peer known to be dead is not waited for at all.
//!
//! openraft's clock runs only while no leader is heard: it would wake an idle node fifteen times a second to find that one is.
//!
//! Raft dissertation, 4.2.3: an election that the leader has authorized need not wait for its lease. A leader that is known
//! to be dead cannot object: each survivor voids the lease for itself, and the next in promotion order stands at once,
//! with the mark that makes voters without evidence grant it as well. A wrong suspicion costs an election, no more.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use flotilla_model::NodeId;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::config::Config;
use crate::log::LogReader;
use crate::restored::VotingRight;
use crate::runtime::random_below;
use crate::types::Raft;

/// Between two ranks: enough for a pre-vote and a vote, with two syncs, on a busy machine.
const RANK_STEP_MS: u64 = 75;
/// How often a node that may not stand looks whether it may.
const RIGHT_PAUSE: Duration = Duration::from_millis(50);
/// Keeps two nodes that think they have the same rank apart.
const JITTER_MS: u64 = 25;

/// When a leader was heard last, and who stands first.
pub(crate) struct Contact {
    heard: Mutex<Instant>,
    /// The leader is known to be dead: its lease doesn't count.
    suspected: AtomicBool,
    rank: AtomicU32,
    changed: Notify,
}

impl Contact {
    pub(crate) fn new(rank: u32) -> Self {
        Self {
            heard: Mutex::new(Instant::now()),
            suspected: AtomicBool::new(false),
            rank: AtomicU32::new(rank),
            changed: Notify::new(),
        }
    }

    /// A leader, or a candidate that this node voted for, was heard.
    pub(crate) fn heard(&self) {
        *self.heard.lock() = Instant::now();
        self.suspected.store(false, Ordering::Relaxed);
    }

    /// The leader is dead; the time counts from now.
    pub(crate) fn suspect(&self) {
        *self.heard.lock() = Instant::now();
        self.suspected.store(true, Ordering::Relaxed);
        self.changed.notify_one();
    }

    pub(crate) fn set_rank(&self, rank: u32) {
        self.rank.store(rank, Ordering::Relaxed);
        self.changed.notify_one();
    }

    /// Has this node look again whether it is time to stand.
    pub(crate) fn wake(&self) {
        self.changed.notify_one();
    }

    /// When this node stands, if nothing is heard until then.
    fn due(&self, timeouts: Timeouts) -> Instant {
        let silence_ms = if self.suspected.load(Ordering::Relaxed) { RANK_STEP_MS } else { timeouts.silence_ms };
        let rank = u64::from(self.rank.load(Ordering::Relaxed));
        let delay_ms = (silence_ms + rank * RANK_STEP_MS).min(timeouts.silence_max_ms);
        *self.heard.lock() + Duration::from_millis(delay_ms)
    }
}

/// How much silence makes a node stand.
#[derive(Clone, Copy)]
pub(crate) struct Timeouts {
    silence_ms: u64,
    silence_max_ms: u64,
}

impl Timeouts {
    pub(crate) fn new(config: &Config) -> Self {
        // Voters honour the lease of the old leader, so standing before its end is in vain.
        let silence_ms = config.election_timeout_min_ms.max(config.leader_lease_ms() + 10);
        Self { silence_ms, silence_max_ms: config.election_timeout_max_ms.max(silence_ms) }
    }
}

/// Stands for election when it is time, and when this node may. Ends when Raft has stopped.
pub(crate) async fn stand_in_order(
    raft: Raft,
    contact: Arc<Contact>,
    timeouts: Timeouts,
    right: Arc<VotingRight>,
    log: LogReader,
) {
    let mut jitter = Duration::from_millis(random_below(JITTER_MS));
    let run_clock = |runs| raft.runtime_config().tick(runs);
    loop {
        let due = contact.due(timeouts) + jitter;
        if Instant::now() < due {
            tokio::select! {
                biased;
                () = contact.changed.notified() => {}
                () = tokio::time::sleep_until(due) => {
                    // Put off meanwhile: a leader was heard.
                    if contact.due(timeouts) > due {
                        run_clock(false);
                    }
                }
            }
            continue;
        }
        let state = raft.server_metrics().borrow_watched().state;
        if state != ServerState::Shutdown && !right.covers(log.last_log_id()) {
            tokio::select! {
                biased;
                () = contact.changed.notified() => {}
                () = tokio::time::sleep(RIGHT_PAUSE) => {}
            }
            continue;
        }
        match state {
            ServerState::Shutdown => return,
            ServerState::Follower | ServerState::Candidate => {
                run_clock(true);
                if raft.trigger().elect(true).await.is_err() {
                    return;
                }
            }
            ServerState::Leader | ServerState::Learner => run_clock(false),
        }
        // The next try is as far away as if a leader had been heard just now.
        *contact.heard.lock() = Instant::now();
        jitter = Duration::from_millis(random_below(JITTER_MS));
    }
}

/// `may_stand`: whether this node may be the next one.
pub(crate) async fn suspect_dead(
    raft: &Raft,
    contact: &Contact,
    node: NodeId,
    may_stand: bool,
    primary: NodeId,
    next: Option<NodeId>,
) {
    let (vote, leader) = {
        let metrics = raft.server_metrics();
        let metrics = metrics.borrow_watched();
        (metrics.vote, metrics.current_leader.map(NodeId))
    };
    let is_primary = vote.committed && vote.leader_id.voted_for == primary.0 && leader == Some(primary);
    if !is_primary || primary == node {
        return;
    }
    tracing::info!(%primary, ?next, "the primary is known to be dead");
    // If the next one cannot win, the others follow in their order.
    contact.suspect();
    let successor = next.filter(|next| *next != node || may_stand).unwrap_or(primary);
    let request = TransferLeaderRequest::new(vote, successor.0, None);
    match raft.handle_transfer_leader(request).await {
        Ok(Ok(())) => {}
        Ok(Err(refusal)) => tracing::info!(%refusal, "not the time to succeed the primary at once"),
        Err(stopped) => tracing::info!(%stopped, "cannot succeed the primary"),
    }
}

/// Waits until another node than these leads, as far as this node knows. A former primary may be frozen, and a call to it would only time out.
pub(crate) async fn succeeded<const N: usize>(raft: &Raft, former: [NodeId; N]) {
    let mut metrics = raft.server_metrics();
    loop {
        let leader = metrics.borrow_and_update().current_leader.map(NodeId);
        if leader.is_some_and(|leader| !former.contains(&leader)) {
            return;
        }
        if metrics.changed().await.is_err() {
            // Raft has stopped; whoever waits notices that elsewhere.
            std::future::pending::<()>().await;
        }
    }
}
