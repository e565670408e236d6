//! Implements openraft's state machine interface: applies entries, publishes views, and builds and installs snapshots.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use flotilla_model::{NodeId, State};
use flotilla_replicated_log::View;
use futures::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine, Snapshot};
use openraft::{OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::disk::{run_blocking, run_giving_way};
use crate::log::LogReader;
use crate::machine::{Checkpoint, Machine};
use crate::payloads::PayloadStore;
use crate::replace::{self, ReplaceError, Replacements};
use crate::snapshot::{Failure, SnapshotFile, SnapshotStore};
use crate::types::{Entry, EntryPayload, LogId, SnapshotMeta, StoredMembership, TypeConfig};

type RaftSnapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotFile>;

/// When many entries are applied in one call, a view is published at least this often.
const ENTRIES_PER_VIEW: usize = 64;
/// A node asks for a read index every second, so an older one does not show that a majority still responds.
const READ_INDEX_AGE_MAX: Duration = Duration::from_secs(2);

/// The view and counters that the state machine publishes to the rest of the crate.
pub(crate) struct PublishedState {
    view: watch::Sender<Arc<View>>,
    checkpoints: Mutex<Vec<Checkpoint>>,
    recent: Mutex<Vec<Checkpoint>>,
    voters: Mutex<Vec<NodeId>>,
    /// Entries applied since the last snapshot.
    log_entries: AtomicU64,
    log_bytes: AtomicU64,
    /// Size of the last snapshot's file.
    snapshot_bytes: AtomicU64,
    is_writing_snapshot: AtomicBool,
    /// When a requested snapshot becomes due, regardless of how much the log has grown.
    snapshot_ordered: Mutex<Option<Instant>>,
    snapshots: SnapshotStore,
    /// Why the primary's last snapshot was refused, and the index applied at that time.
    refused_snapshot: Mutex<Option<(u64, String)>>,
    /// The latest read index that a majority has confirmed, and when it arrived.
    read_index: Mutex<Option<(u64, Instant)>>,
    pub(crate) replacements: Replacements,
    /// Notified after each apply step. Unlike a watch channel, it wakes this crate's waiters in order.
    moved: Notify,
    /// Like `moved`, but for the task that schedules snapshots.
    pub(crate) applied: Notify,
    /// Notified when a snapshot has become the current one.
    pub(crate) snapshot_made: Notify,
}

impl PublishedState {
    fn new(machine: &Machine, snapshots: SnapshotStore) -> Self {
        Self {
            view: watch::Sender::new(Arc::new(machine.view())),
            checkpoints: Mutex::new(machine.checkpoints()),
            recent: Mutex::default(),
            voters: Mutex::new(machine.membership().voter_ids().map(NodeId).collect()),
            log_entries: AtomicU64::new(0),
            log_bytes: AtomicU64::new(0),
            snapshot_bytes: AtomicU64::new(0),
            is_writing_snapshot: AtomicBool::new(false),
            snapshot_ordered: Mutex::new(snapshots.failure().map(|_| Instant::now())),
            snapshots,
            refused_snapshot: Mutex::default(),
            read_index: Mutex::default(),
            replacements: Replacements::default(),
            moved: Notify::new(),
            applied: Notify::new(),
            snapshot_made: Notify::new(),
        }
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<View>> {
        self.view.subscribe()
    }

    pub(crate) fn view(&self) -> Arc<View> {
        Arc::clone(&self.view.borrow())
    }

    pub(crate) fn note_read_index(&self, index: u64) {
        *self.read_index.lock() = Some((index, Instant::now()));
    }

    /// Whether a majority has just confirmed entries that this node has yet to apply.
    pub(crate) fn is_busy(&self) -> bool {
        let latest = *self.read_index.lock();
        latest.is_some_and(|(index, at)| at.elapsed() < READ_INDEX_AGE_MAX && self.view().index < index)
    }

    /// Waits for a view that has reached `index`.
    pub(crate) async fn view_at(&self, index: u64) -> Arc<View> {
        self.view_where(|view| view.index >= index).await
    }

    /// Waits for a view that meets a condition.
    pub(crate) async fn view_where(&self, is_wanted: impl Fn(&View) -> bool) -> Arc<View> {
        loop {
            let moved = self.moved.notified();
            let view = self.view();
            if is_wanted(&view) {
                return view;
            }
            moved.await;
        }
    }

    pub(crate) fn checkpoints(&self) -> Vec<Checkpoint> {
        self.checkpoints.lock().clone()
    }

    pub(crate) fn recent(&self) -> Vec<Checkpoint> {
        self.recent.lock().clone()
    }

    /// The voters as of the last applied entry.
    pub(crate) fn voters(&self) -> Vec<NodeId> {
        self.voters.lock().clone()
    }

    /// Entries and bytes applied since the last snapshot.
    pub(crate) fn log_since_snapshot(&self) -> (u64, u64) {
        (self.log_entries.load(Ordering::Relaxed), self.log_bytes.load(Ordering::Relaxed))
    }

    /// The size of the last snapshot's file: a measure of the cost of writing one.
    pub(crate) fn snapshot_bytes(&self) -> u64 {
        self.snapshot_bytes.load(Ordering::Relaxed)
    }

    /// The last entry in the current snapshot.
    pub(crate) fn snapshot_index(&self) -> Option<u64> {
        self.snapshots.current()?.0.last_log_id.map(|id| id.index)
    }

    pub(crate) fn is_writing_snapshot(&self) -> bool {
        self.is_writing_snapshot.load(Ordering::Relaxed)
    }

    /// When the requested snapshot is due, if one was requested and has not started yet.
    pub(crate) fn snapshot_ordered(&self) -> Option<Instant> {
        *self.snapshot_ordered.lock()
    }

    /// Requests a snapshot. An earlier request stays in effect.
    fn order_snapshot(&self, from: Instant) {
        let mut ordered = self.snapshot_ordered.lock();
        *ordered = Some(ordered.map_or(from, |earlier| earlier.min(from)));
        self.applied.notify_one();
    }

    /// Requests another snapshot if the current one is older than a snapshot that failed before the restart.
    fn keep_trying(&self) {
        if self.failed_snapshot().is_some() && self.snapshot_ordered().is_none() {
            self.order_snapshot(Instant::now());
        }
    }

    /// The error of this node's last failed snapshot. Cleared when a snapshot succeeds.
    pub(crate) fn failed_snapshot(&self) -> Option<Failure> {
        self.snapshots.failure()
    }

    /// The error, if this node failed to build a snapshot or to store one from the primary.
    pub(crate) fn snapshot_failure(&self) -> Option<String> {
        let applied = self.view().index;
        // A node that needs the primary's snapshot applies nothing until it has one.
        let refused = self.refused_snapshot.lock().clone().filter(|(index, _)| *index == applied);
        refused.map(|(_, reason)| reason).or_else(|| Some(self.failed_snapshot()?.reason))
    }

    pub(crate) fn refuse_snapshot(&self, reason: &str) {
        let refused = (self.view().index, format!("the snapshot from the primary cannot be stored: {reason}"));
        let former = self.refused_snapshot.lock().replace(refused.clone());
        if former != Some(refused) {
            tracing::error!(
                reason,
                "the primary's snapshot cannot be stored; the previous snapshot and the log are kept"
            );
        }
    }

    fn note_snapshot(&self, snapshot: &SnapshotFile) {
        self.snapshot_bytes.store(snapshot.file.length().unwrap_or(0), Ordering::Relaxed);
        self.snapshot_made.notify_one();
    }

    fn count(&self, entry: &Entry) {
        let bytes = if let EntryPayload::Normal(payload) = &entry.payload { payload.0.len() } else { 0 };
        self.log_entries.fetch_add(1, Ordering::Relaxed);
        self.log_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Resets the counters: everything applied so far is in a snapshot, or will be.
    fn count_from_zero(&self) {
        *self.snapshot_ordered.lock() = None;
        self.log_entries.store(0, Ordering::Relaxed);
        self.log_bytes.store(0, Ordering::Relaxed);
    }

    fn publish(&self, machine: &Machine) {
        *self.checkpoints.lock() = machine.checkpoints();
        *self.recent.lock() = machine.recent();
        *self.voters.lock() = machine.membership().voter_ids().map(NodeId).collect();
        self.view.send_replace(Arc::new(machine.view()));
        self.moved.notify_waiters();
        self.applied.notify_one();
    }
}

pub(crate) struct StateMachine {
    /// Boxed, because the state has many tables and openraft's futures hold this struct by value.
    machine: Box<Machine>,
    log: LogReader,
    snapshots: SnapshotStore,
    payloads: PayloadStore,
    published: Arc<PublishedState>,
}

impl StateMachine {
    pub(crate) fn new(machine: Machine, log: LogReader, snapshots: SnapshotStore, payloads: PayloadStore) -> Self {
        let published = Arc::new(PublishedState::new(&machine, snapshots.clone()));
        if let Some((_, snapshot)) = snapshots.current() {
            published.note_snapshot(&snapshot);
        }
        Self { machine: Box::new(machine), log, snapshots, payloads, published }
    }

    /// Replaces the state, which must have reached `index`, and returns the index that the new state was advanced to. A new snapshot is
    /// taken as soon as possible, because the snapshot on disk and any snapshot in progress may be as wrong as the old state.
    pub(crate) async fn replace(&mut self, index: u64, state: State) -> Result<u64, ReplaceError> {
        *self.machine = replace::caught_up(&self.machine, index, state, &mut self.log, &self.payloads).await?;
        self.published.replacements.count_one();
        self.published.order_snapshot(Instant::now());
        self.published.publish(&self.machine);
        Ok(self.machine.applied().map_or(0, |id| id.index))
    }

    pub(crate) fn published(&self) -> Arc<PublishedState> {
        Arc::clone(&self.published)
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.machine.applied(), self.machine.membership().clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut unpublished = 0;
        let mut answers = Vec::new();
        loop {
            let item = entries.next().await.transpose()?;
            let is_last = item.is_none();
            if let Some((entry, responder)) = item {
                let reply = self.machine.apply(&entry, &self.payloads, &self.log).map_err(io::Error::other)?;
                self.published.count(&entry);
                unpublished += 1;
                answers.extend(responder.map(|responder| (responder, reply)));
            }
            // A proposer gets its result only after a view that includes its command has been published.
            if unpublished > 0 && (is_last || unpublished >= ENTRIES_PER_VIEW) {
                self.published.publish(&self.machine);
                answers.drain(..).for_each(|(responder, reply)| responder.send(reply));
                unpublished = 0;
            }
            if is_last {
                return Ok(());
            }
        }
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        self.published.count_from_zero();
        let published = Arc::clone(&self.published);
        let replacements = published.replacements.count();
        SnapshotBuilder {
            machine: Machine::clone(&self.machine),
            snapshots: self.snapshots.clone(),
            published,
            replacements,
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> Result<(), io::Error> {
        let snapshots = self.snapshots.clone();
        let copy = meta.clone();
        let view = self.published.view();
        let install = move || snapshots.install(&copy, snapshot, &view.state).map_err(io::Error::other);
        let state = run_blocking(self.snapshots.disk().as_ref(), install).await?;
        *self.machine = Machine::from_snapshot(meta, state);
        self.published.replacements.note_snapshot(self.published.replacements.count(), Ok(()));
        self.published.count_from_zero();
        self.published.keep_trying();
        if let Some((_, snapshot)) = self.snapshots.current() {
            self.published.note_snapshot(&snapshot);
        }
        self.published.publish(&self.machine);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot>, io::Error> {
        Ok(self.snapshots.current().map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// Writes a snapshot of the state as it was when the builder was created.
pub(crate) struct SnapshotBuilder {
    machine: Machine,
    snapshots: SnapshotStore,
    published: Arc<PublishedState>,
    /// How often the state had been replaced when the builder was created.
    replacements: u64,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot, io::Error> {
        let machine = self.machine.clone();
        let snapshots = self.snapshots.clone();
        let published = Arc::clone(&self.published);
        let build = move || {
            let built = snapshots.build(&machine.meta(), machine.state());
            Ok(built.inspect(|snapshot| published.note_snapshot(snapshot)))
        };
        self.published.is_writing_snapshot.store(true, Ordering::Relaxed);
        let built = match run_giving_way(self.snapshots.disk().as_ref(), "snapshot", build).await {
            Ok(Ok(snapshot)) => {
                self.published.replacements.note_snapshot(self.replacements, Ok(()));
                Ok(Snapshot { meta: self.machine.meta(), snapshot })
            }
            Ok(Err(error)) => self.keep_former(error.reason(), error.is_full()).await,
            Err(error) => self.keep_former(format!("cannot write a snapshot: {error}"), false).await,
        };
        self.published.keep_trying();
        self.published.is_writing_snapshot.store(false, Ordering::Relaxed);
        built
    }
}

impl SnapshotBuilder {
    /// Schedules another attempt and returns the previous snapshot. Raft stops on any error, but it ignores a snapshot that is not newer
    /// than its own, and therefore keeps the log.
    async fn keep_former(&self, reason: String, is_disk_full: bool) -> Result<RaftSnapshot, io::Error> {
        let snapshots = self.snapshots.clone();
        let index = self.machine.applied().map_or(0, |id| id.index);
        let give_up = move || Ok(snapshots.give_up(index, reason));
        let failure = run_blocking(self.snapshots.disk().as_ref(), give_up).await?;
        let pause = failure.pause(is_disk_full);
        tracing::error!(
            reason = failure.reason,
            index,
            retry_seconds = pause.as_secs(),
            "a snapshot failed; the previous snapshot and the log are kept"
        );
        self.published.order_snapshot(Instant::now() + pause);
        self.published.replacements.note_snapshot(self.replacements, Err(failure.reason.as_str().into()));
        let (meta, snapshot) =
            self.snapshots.current().unwrap_or_else(|| (SnapshotMeta::default(), SnapshotFile::none()));
        Ok(Snapshot { meta, snapshot })
    }
}
