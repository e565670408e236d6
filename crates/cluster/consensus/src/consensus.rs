//! The public handle to the consensus layer.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::{Command, FailureText, NodeId, State};
use flotilla_replicated_log::View;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::commit_waiters::CommitWaiters;
use crate::config::Config;
use crate::contact_times::ContactAges;
use crate::election;
use crate::election::LeaderContact;
use crate::log::LogStore;
use crate::machine::Checkpoint;
use crate::membership::{self, MembershipError};
use crate::network::RaftServer;
use crate::payloads::PayloadStore;
use crate::pending_losses::PendingLosses;
use crate::propose::{Applied, ForwardServer, ProposeError, Proposer};
use crate::read::{self, ReadCounts, ReadError};
use crate::replace::ReplaceError;
use crate::restored::{Divergence, RecoveryGate, Situation, VotingRight};
use crate::role_watch::RoleWatch;
use crate::state_machine::PublishedState;
use crate::status::{self, Status, StatusWatch};
use crate::term_check;
use crate::transport::{TrafficClass, Transport};
use crate::types::{PeerAddress, Raft};
use crate::wire::{self, Refusal, RequestKind};

/// How long calls in progress may take during shutdown. Raft logs an error for each call that it leaves unanswered.
const CALLS_BUDGET: Duration = Duration::from_millis(500);
/// A follower that is making any progress catches up with another node in far less time than this.
const REPLACE_TIMEOUT: Duration = Duration::from_secs(10);

/// A read that the terms have not confirmed in this time also asks the primary, which may reach voters that the reader cannot.
const TERM_CHECK_PATIENCE: Duration = Duration::from_millis(150);

/// A handle to this node's consensus instance. Clones share the same instance.
#[derive(Clone)]
pub struct Consensus {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) config: Config,
    pub(crate) raft: Raft,
    pub(crate) roles: RoleWatch,
    pub(crate) log: LogStore,
    pub(crate) payloads: PayloadStore,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) contact: Arc<LeaderContact>,
    pub(crate) losses: PendingLosses,
    pub(crate) reads: Mutex<ReadCounts>,
    /// The start of the latest linearizable read that has succeeded.
    pub(crate) confirmed_at: Mutex<Option<Instant>>,
    pub(crate) right: Arc<VotingRight>,
    pub(crate) gate: RecoveryGate,
    pub(crate) divergence: Arc<Divergence>,
    pub(crate) published: Arc<PublishedState>,
    pub(crate) proposer: Proposer,
    pub(crate) raft_server: RaftServer,
    pub(crate) forward_server: ForwardServer,
    pub(crate) awaited: Arc<CommitWaiters>,
    pub(crate) stop: CancellationToken,
    /// Ends the calls to peers that outlive Raft.
    pub(crate) closed: CancellationToken,
    pub(crate) tasks: TaskTracker,
}

impl Consensus {
    /// Proposes one command and waits until it is applied. Commands that are proposed at the same time share an entry.
    pub async fn propose(&self, command: Command) -> Result<Applied, ProposeError> {
        let applied = self.propose_many(&[command]).await?;
        applied.into_iter().next().ok_or(ProposeError::Unknown)
    }

    /// Proposes commands that are applied in order, as one entry. If any of them needs a format that the cluster does not use yet, all are
    /// rejected and none reaches the log, because a node running the previous release would stop at that entry.
    pub async fn propose_many(&self, commands: &[Command]) -> Result<Vec<Applied>, ProposeError> {
        if self.inner.config.needs_raised_formats && self.view().state.is_outdated() {
            self.until_raised().await?;
        }
        let view = self.view();
        if let Some(rejection) = commands.iter().find_map(|command| view.state.check_formats(command).err()) {
            let rejected = || Applied { index: view.index, outcome: Err(rejection.clone()) };
            return Ok(commands.iter().map(|_| rejected()).collect());
        }
        // The view would keep an old state alive until the commit.
        drop(view);
        self.inner.proposer.propose(commands).await
    }

    /// This node's current view of the state.
    pub fn view(&self) -> Arc<View> {
        self.inner.published.view()
    }

    /// Subscribes to new views. A slow reader sees only the latest one.
    pub fn watch(&self) -> watch::Receiver<Arc<View>> {
        self.inner.published.subscribe()
    }

    /// Returns a view that includes every write acknowledged on any node before the call.
    pub async fn linearizable_view(&self) -> Result<Arc<View>, ReadError> {
        self.linearizable_view_within(self.inner.config.propose_timeout()).await
    }

    /// Like [`Self::linearizable_view`], for a node that may be far behind.
    pub async fn linearizable_view_within(&self, patience: Duration) -> Result<Arc<View>, ReadError> {
        let asked_at = Instant::now();
        let deadline = asked_at + patience;
        let mut by_terms = pin!(async {
            let view = term_check::linearizable_view(&self.inner, patience).await?;
            self.inner.reads.lock().by_terms += 1;
            Some(view)
        });
        let view = match timeout(TERM_CHECK_PATIENCE.min(patience), &mut by_terms).await {
            Ok(Some(view)) => Ok(view),
            Ok(None) => self.view_by_heartbeats(deadline).await,
            Err(_slow) => tokio::select! {
                biased;
                Some(view) = by_terms => Ok(view),
                view = self.view_by_heartbeats(deadline) => view,
            },
        }?;
        let view = self.inner.gate.pass(view, deadline).await?;
        self.note_confirmation(asked_at);
        Ok(view)
    }

    /// A linearizable read for which the primary itself has contacted a majority. The [`ContactAges`] of the nodes then show it.
    pub(crate) async fn view_by_heartbeats(&self, deadline: Instant) -> Result<Arc<View>, ReadError> {
        let Inner { raft, config, transport, published, reads, .. } = &*self.inner;
        let view = read::linearizable_view(raft, config.node, transport.as_ref(), published, deadline).await?;
        reads.lock().by_heartbeats += 1;
        Ok(view)
    }

    pub fn read_counts(&self) -> ReadCounts {
        *self.inner.reads.lock()
    }

    /// Digests of the state at selected past indices, oldest first. All nodes have the same digest at the same index.
    pub fn checkpoints(&self) -> Vec<Checkpoint> {
        self.inner.published.checkpoints()
    }

    /// Closely spaced digests for the most recent entries, for an immediate comparison with other nodes.
    pub fn recent_digests(&self) -> Vec<Checkpoint> {
        self.inner.published.recent()
    }

    /// Replaces this node's state with another node's state at `index`, and returns the index that the new state was advanced to. This
    /// neither writes to the log nor depends on a write. A snapshot is started immediately, because the one on disk may be as wrong as the
    /// old state; see [`Consensus::replacement_saved`].
    pub async fn replace_state(&self, index: u64, state: State) -> Result<u64, ReplaceError> {
        let inner = &self.inner;
        let reached = timeout(REPLACE_TIMEOUT, inner.published.view_at(index)).await;
        reached.map_err(|_| ReplaceError::Behind { index, applied: inner.published.view().index })?;
        let replaced = inner.raft.with_state_machine(move |machine| Box::pin(machine.replace(index, state))).await;
        replaced.map_err(|_| ReplaceError::Shutdown)?
    }

    /// Waits until the state from [`Consensus::replace_state`] survives a restart, or returns the reason why its snapshot has failed.
    pub async fn replacement_saved(&self) -> Result<(), FailureText> {
        self.inner.published.replacements.saved().await
    }

    /// Reads the state that another node wrote, for [`Consensus::replace_state`]. This call blocks.
    pub fn read_state(&self, reader: &mut dyn std::io::Read) -> Result<State, flotilla_model::SnapshotError> {
        self.inner.payloads.read_state(reader)
    }

    /// The size in bytes of the event data that this node keeps in files instead of memory (`EventQueue.memoryBytes`).
    pub fn stored_payload_bytes(&self) -> u64 {
        self.inner.payloads.bytes()
    }

    /// This node's role and its progress through the log.
    pub fn status(&self) -> Status {
        let inner = &self.inner;
        status::status(&inner.raft, !inner.right.is_full(), inner.log.syncs(), inner.log.failure())
    }

    /// How long ago this node last had contact with primaries and with its peers. `term` is that of a [`Consensus::status`] read earlier.
    pub fn contact_ages(&self, term: u64) -> ContactAges {
        self.inner.contact.times.ages(term)
    }

    /// Whether this node stood for election in `term` because the previous primary asked it to.
    pub fn began_with_handover(&self, term: u64) -> bool {
        self.inner.contact.times.began_with_handover(term)
    }

    /// The reason why snapshots are failing on this node, if any. The node keeps the previous snapshot and the log, and retries.
    pub fn snapshot_failure(&self) -> Option<String> {
        self.inner.published.snapshot_failure()
    }

    /// Subscribes to changes of [`Consensus::status`].
    pub fn watch_status(&self) -> StatusWatch {
        StatusWatch::new(&self.inner.raft)
    }

    /// Subscribes to changes of term, primary, role and membership.
    pub fn watch_role(&self) -> RoleWatch {
        self.inner.roles.subscribe()
    }

    /// The reason why this node cannot follow the primary, if any. This happens when the node has applied entries that the primary's log
    /// lacks, because its own data or the other nodes' data was restored from a copy. The node can only continue with an empty directory,
    /// which it then fills from the primary.
    pub fn divergence(&self) -> Option<String> {
        self.inner.divergence.reason()
    }

    /// Waits until there is a [`Consensus::divergence`].
    pub async fn diverged(&self) -> String {
        self.inner.divergence.happened().await
    }

    /// Handles a call from another node. `from` is the caller as authenticated by the mesh.
    pub async fn handle(&self, from: NodeId, class: TrafficClass, request: Bytes) -> Bytes {
        // Tracked from here on, so that shutdown waits for the call.
        match self.inner.tasks.track_future(self.answer(from, class, &request)).await {
            Ok(answer) => answer,
            Err(refusal) => {
                tracing::debug!(%from, reason = refusal.0, "refused a request");
                wire::refuse(refusal)
            }
        }
    }

    async fn answer(&self, from: NodeId, class: TrafficClass, request: &Bytes) -> Result<Bytes, Refusal> {
        if self.inner.stop.is_cancelled() {
            return Err(Refusal("the node is stopping".to_owned()));
        }
        let (kind, body) = wire::accept_request(request)?;
        if matches!(kind, RequestKind::Forward | RequestKind::ReadIndex) {
            self.inner.contact.times.on_request(from);
        }
        match (class, kind) {
            (TrafficClass::Control, RequestKind::Forward) => self.inner.forward_server.handle(from, body).await,
            (TrafficClass::Control, RequestKind::ReadIndex) => {
                read::handle(&self.inner.raft, from, &self.inner.awaited, &self.inner.losses).await
            }
            (TrafficClass::Control, RequestKind::CommitPosition) => {
                term_check::handle(&self.inner.raft, from, &self.inner.awaited).await
            }
            (TrafficClass::Control, RequestKind::Situation) => {
                wire::answer(&Situation::of(&self.inner.raft, &self.inner.log.reader(), &self.inner.right))
            }
            (TrafficClass::Raft, kind) => self.inner.raft_server.handle(from, kind, body).await,
            (TrafficClass::Control, _) => Err(Refusal("wrong lane".to_owned())),
        }
    }

    /// Whether this node belongs to a cluster.
    pub async fn is_initialized(&self) -> Result<bool, MembershipError> {
        self.inner.raft.is_initialized().await.map_err(|_| MembershipError::Shutdown)
    }

    /// Makes this node the first, and only, voter of a new cluster.
    pub async fn initialize(&self, address: PeerAddress) -> Result<(), MembershipError> {
        membership::initialize(&self.inner.raft, self.inner.config.node, address).await
    }

    /// Adds a non-voting member, or changes a member's address. Like all membership changes, this only works on the primary.
    pub async fn add_learner(&self, node: NodeId, address: PeerAddress) -> Result<(), MembershipError> {
        membership::set_member(&self.inner.raft, node, address).await
    }

    /// Sets the voters. A new voter must already be a learner.
    pub async fn change_voters(&self, voters: &BTreeSet<NodeId>) -> Result<(), MembershipError> {
        membership::change_voters(&self.inner.raft, self.inner.transport.as_ref(), voters).await
    }

    /// Removes a member permanently.
    pub async fn remove(&self, node: NodeId) -> Result<(), MembershipError> {
        membership::remove(&self.inner.raft, self.inner.transport.as_ref(), node).await
    }

    /// Sets this node's position in the promotion order; 0 is first.
    pub fn set_rank(&self, rank: u32) {
        self.inner.contact.set_rank(rank);
    }

    /// Reports evidence that the primary is dead: its connection was reset and a redial was refused. `next` is the first survivor in
    /// promotion order. Every survivor that has this evidence calls this method.
    pub async fn suspect_dead(&self, primary: NodeId, next: Option<NodeId>) {
        let inner = &self.inner;
        let may_stand = inner.right.is_full();
        election::suspect_dead(&inner.raft, &inner.contact, inner.config.node, may_stand, primary, next).await;
    }

    /// Transfers leadership. Only works on the primary; returns once the transfer has started.
    pub async fn transfer_leadership(&self, to: NodeId) -> Result<(), MembershipError> {
        // Raft would reject writes while waiting for the successor, and would wait forever if there is no other voter to elect.
        if to == self.inner.config.node {
            return Ok(());
        }
        if !self.status().voters.contains_key(&to) {
            return Err(MembershipError::NotAVoter(to));
        }
        self.inner.raft.trigger().transfer_leader(to.0).await.map_err(|_| MembershipError::Shutdown)
    }

    /// Requests a snapshot soon, even if little has changed since the last one.
    pub async fn trigger_snapshot(&self) -> Result<(), ReadError> {
        self.inner.raft.trigger().snapshot().await.map_err(|_| ReadError::Shutdown)
    }

    /// Shuts down: rejects new proposals, answers those in progress and syncs the log. A snapshot that is being written may continue
    /// briefly; the disk is released once it has finished and the last handle is dropped.
    pub async fn shutdown(&self) {
        let inner = &self.inner;
        inner.stop.cancel();
        inner.tasks.close();
        // Without a majority, groups in progress do not finish until Raft shuts down.
        let _ = timeout(CALLS_BUDGET, inner.tasks.wait()).await;
        if let Err(error) = inner.raft.shutdown().await {
            tracing::error!(%error, "Raft did not shut down cleanly");
        }
        inner.closed.cancel();
        inner.tasks.wait().await;
        if let Err(error) = inner.log.close().await {
            tracing::error!(%error, "the log could not be flushed");
        }
    }
}
