//! Implements openraft's log storage interface.

use std::io;
use std::sync::Arc;

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::index::{Gap, Index};
use super::operation::{Operation, Request};
use super::recovery::recover;
use super::shared::Shared;
use super::writer::Writer;
use super::writer_task::{QUEUE_OPERATIONS, WriterTask};
use super::{LogError, LogReader, ProgressMark};
use crate::disk::Disk;
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// Size settings for the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogSettings {
    /// Size of a segment. Purging frees whole segments.
    pub(crate) segment_bytes: u64,
    /// Size of the in-memory cache of recent entries.
    pub(crate) cache_bytes: usize,
}

/// The extent of the log at startup.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FoundLog {
    /// The number of frames that were ever written, including purged ones.
    pub(crate) frames: u64,
    /// Whether nothing was written after the last clean stop.
    pub(crate) was_closed: bool,
}

/// A cloneable handle to the log. The writer exits when the last handle is dropped.
#[derive(Clone)]
pub(crate) struct LogStore {
    pub(crate) found: FoundLog,
    shared: Arc<Shared>,
    queue: mpsc::Sender<Request>,
    pump: Arc<Mutex<Option<WriterTask>>>,
}

impl LogStore {
    /// Recovers the log from `disk`, blocking while it reads. Also returns the size of any torn write that was discarded.
    pub(crate) fn open(disk: Arc<dyn Disk>, settings: LogSettings) -> Result<(Self, u64), LogError> {
        let mut recovered = recover(disk.as_ref(), Index::new(settings.cache_bytes), settings.segment_bytes)?;
        let cut_bytes = recovered.cut_bytes;
        let closed_frames = recovered.manifest.map_or(0, |manifest| manifest.frames);
        let found = FoundLog { frames: recovered.next_frame, was_closed: closed_frames == recovered.next_frame };
        let shared = Arc::new(Shared::new(std::mem::take(&mut recovered.index)));
        let writer = Writer::new(Arc::clone(&disk), Arc::clone(&shared), recovered, settings.segment_bytes);
        let (queue, receiver) = mpsc::channel(QUEUE_OPERATIONS);
        let pump = WriterTask::start(disk.as_ref(), writer, receiver)
            .map_err(LogError::io("start the writer of", "the log"))?;
        Ok((Self { found, shared, queue, pump: Arc::new(Mutex::new(Some(pump))) }, cut_bytes))
    }

    pub(crate) fn reader(&self) -> LogReader {
        LogReader::new(Arc::clone(&self.shared))
    }

    pub(crate) fn progress(&self) -> &ProgressMark {
        &self.shared.progress
    }

    /// Why the log can no longer be written, if it has failed.
    pub(crate) fn failure(&self) -> Option<String> {
        self.shared.failure()
    }

    /// How many times the log was synced.
    pub(crate) fn syncs(&self) -> u64 {
        self.shared.syncs()
    }

    /// Index of the last purged entry.
    pub(crate) fn purged_index(&self) -> Option<u64> {
        self.shared.index().purged.map(|id| id.index)
    }

    /// See [`Operation::Renew`].
    pub(crate) async fn renew(&self) -> io::Result<()> {
        self.ask(|done| Operation::Renew { done }).await
    }

    /// The index up to which the log must be purged so that all stale segments are deleted; `None` if there are none.
    pub(crate) fn last_stale_index(&self) -> Option<u64> {
        self.shared.last_stale_index()
    }

    /// Makes everything durable and waits for the writer to exit. Nothing can be written afterwards.
    pub(crate) async fn close(&self) -> io::Result<()> {
        let Some(pump) = self.pump.lock().take() else { return Ok(()) };
        let flushed = self.ask(|done| Operation::Close { done }).await;
        pump.ended().await;
        flushed
    }

    async fn send(&self, operation: Operation) -> io::Result<()> {
        let committed = self.shared.index().committed;
        self.queue.send(Request { operation, committed }).await.map_err(|_| ended())
    }

    async fn ask(&self, operation: impl FnOnce(oneshot::Sender<io::Result<()>>) -> Operation) -> io::Result<()> {
        let (done, result) = oneshot::channel();
        self.send(operation(done)).await?;
        result.await.map_err(|_| ended())?
    }
}

fn ended() -> io::Error {
    io::Error::other("the log writer has stopped")
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let index = self.shared.index();
        Ok(LogState { last_purged_log_id: index.purged, last_log_id: index.last_log_id() })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        self.reader()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.shared.index().vote = Some(*vote);
        self.ask(|done| Operation::SaveVote { vote: *vote, done }).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.shared.index().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.shared.index().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        self.shared.check()?;
        {
            let mut index = self.shared.index();
            for entry in &entries {
                let pushed = index.push_new(entry.clone());
                pushed.map_err(|Gap { expected }| io::Error::other(format!("entry {expected} is missing")))?;
            }
        }
        self.send(Operation::Append { entries, callback }).await
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        self.shared.index().truncate_after(last_log_id);
        self.send(Operation::TruncateAfter(last_log_id)).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.shared.index().purge(log_id);
        self.send(Operation::Purge(log_id)).await
    }
}
