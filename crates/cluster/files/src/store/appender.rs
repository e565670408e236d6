//! Group commit for small blobs: all pending blobs form one batch, which is written with one call and made durable with one sync.
//!
//! Each thread appends to its own segment, and all threads read from one bounded queue. While one thread waits for its sync, the next batch
//! accumulates for another.

use std::{
    io, mem,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    thread,
    time::Duration,
};

use bytes::Bytes;
use flotilla_disk_memory::BLOCK_BYTES;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{
    active_segment::ActiveSegment,
    append_queue::AppendQueue,
    batch::BatchBuffer,
    free_space::{FreeSpace, SpaceReservation},
    index::{BlobLocation, IndexEntry},
    record::{RECORD_ALIGNMENT, RecordHeader, record_span},
    shared::Shared,
};
use crate::{Counters, DiskOperation, StoreError};

/// The maximum batch size. For larger batches, the write takes longer than the sync.
const BATCH_BYTES: usize = 2 << 20;
/// The longest time for which concurrent blobs gather. The log groups its commands at the same pace.
const PACE: Duration = Duration::from_millis(2);

/// The largest blob in a segment. Earlier releases have no room for a larger one when they compact.
pub(crate) const SMALL_LIMIT_BYTES_MAX: u64 = 1 << 20;

/// How a finished blob is added to the index.
#[derive(Clone, Debug)]
pub(crate) enum IndexInsertion {
    /// An identical existing blob is kept; a different one is a conflict.
    New,
    /// The blob replaces a damaged copy.
    Replacing,
    /// Compaction moved the blob; this applies only if the blob is still at the given place.
    Moved(BlobLocation),
}

pub(crate) struct Append {
    pub(crate) header: RecordHeader,
    pub(crate) parts: Vec<Bytes>,
    pub(crate) entering: IndexInsertion,
    pub(crate) reply: oneshot::Sender<Result<(), StoreError>>,
    /// Reserved disk space. `None` for a blob moved by compaction, which reserves space itself.
    room: Option<SpaceReservation>,
}

pub(crate) struct Appenders {
    queue: Arc<AppendQueue<Append>>,
    threads: Mutex<Vec<thread::JoinHandle<()>>>,
    next_generation: AtomicU32,
    space: Arc<FreeSpace>,
    open_segments: Vec<OpenSegment>,
}

/// The segment that one thread appends to. The thread holds the lock during a batch; between batches, compaction may seal the segment.
type OpenSegment = Arc<Mutex<Option<ActiveSegment>>>;

impl Appenders {
    /// `next_generation` must be higher than every generation on disk.
    pub(crate) fn start(shared: &Arc<Shared>, next_generation: u32) -> io::Result<Self> {
        let appenders = Self {
            queue: Arc::new(AppendQueue::new(shared.config.appender_queue.max(1), BATCH_BYTES, PACE)),
            threads: Mutex::default(),
            next_generation: next_generation.into(),
            space: Arc::clone(&shared.space),
            open_segments: (0..shared.config.appenders.max(1)).map(|_| Arc::default()).collect(),
        };
        for (number, segment) in appenders.open_segments.iter().cloned().enumerate() {
            let shared = Arc::clone(shared);
            let queue = Arc::clone(&appenders.queue);
            let loops = shared.config.loops.clone();
            let name = format!("blob-append-{number}");
            let thread = thread::Builder::new().name(name.clone()).spawn(move || {
                let mut appender = Appender::new(shared);
                loops.keep_blocking(&name, || appender.run(&queue, &segment));
            })?;
            appenders.threads.lock().push(thread);
        }
        Ok(appenders)
    }

    /// Returns when the blob is durable and in the index.
    pub(crate) async fn append(
        &self,
        mut header: RecordHeader,
        parts: Vec<Bytes>,
        entering: IndexInsertion,
    ) -> Result<(), StoreError> {
        let room = match entering {
            IndexInsertion::Moved(_) => None,
            // If the blob is alone in its batch, it occupies whole blocks.
            _ => Some(self.space.take(record_span(header.length.into()).next_multiple_of(BLOCK_BYTES as u64))?),
        };
        if !matches!(entering, IndexInsertion::New) {
            header.generation = self.next_generation.fetch_add(1, Ordering::Relaxed);
        }
        let (reply, answer) = oneshot::channel();
        let size_bytes = record_span(header.length.into()) as usize;
        self.queue.push(Append { header, parts, entering, reply, room }, size_bytes).await?;
        answer.await.map_err(|_| StoreError::Closed)?
    }

    /// Seals any of these segments that are open, so that their space can be freed. This call blocks.
    pub(crate) fn seal(&self, shared: &Shared, numbers: &[u32]) {
        for open in &self.open_segments {
            let taken = open.lock().take_if(|segment| numbers.contains(&segment.number()));
            seal(taken, shared);
        }
    }

    /// Finishes pending appends, seals the segments and stops the threads. This call blocks.
    pub(crate) fn close(&self) {
        self.queue.close();
        for thread in mem::take(&mut *self.threads.lock()) {
            if thread.join().is_err() {
                tracing::error!("an appender of the blob store panicked");
            }
        }
    }
}

impl Drop for Appenders {
    fn drop(&mut self) {
        self.queue.close();
    }
}

struct Appender {
    shared: Arc<Shared>,
    buffer: BatchBuffer,
}

impl Appender {
    fn new(shared: Arc<Shared>) -> Self {
        let record_bytes = record_span(SMALL_LIMIT_BYTES_MAX) as usize;
        Self { shared, buffer: BatchBuffer::new(BATCH_BYTES + record_bytes) }
    }

    /// Runs until the queue is closed and empty.
    fn run(&mut self, queue: &AppendQueue<Append>, open: &OpenSegment) {
        // If the previous run panicked, it left a segment whose contents are unknown.
        seal_after_failure(open.lock().take(), &self.shared);
        while let Some(batch) = queue.next_batch() {
            let mut segment = open.lock();
            let stored = self.store(&mut segment, &batch);
            if let Err(error) = &stored {
                tracing::warn!(%error, blobs = batch.len(), "could not append small blobs");
                // After a failed write or sync the segment's contents are unknown: stop appending to it.
                seal_after_failure(segment.take(), &self.shared);
            }
            for (position, append) in batch.into_iter().enumerate() {
                let result = match &stored {
                    Ok(offsets) => self.enter(segment.as_mut(), &append, offsets[position]),
                    Err(error) => Err(error.clone()),
                };
                // Free the reservation before replying: the caller may need the space immediately.
                drop(append.room);
                // If the receiver is gone, the upload was abandoned and the sweep will remove the blob.
                let _ = append.reply.send(result);
            }
            seal(segment.take_if(|segment| segment.length() >= self.shared.config.segment_bytes), &self.shared);
        }
        seal(open.lock().take(), &self.shared);
    }

    /// Writes and syncs a batch, and returns the offsets of its records in order.
    fn store(&mut self, segment: &mut Option<ActiveSegment>, batch: &[Append]) -> Result<Vec<u32>, StoreError> {
        let segment = match segment {
            Some(segment) => segment,
            None => {
                let failed = self.shared.space.naming_failure("create a segment");
                segment.insert(ActiveSegment::create(&self.shared).map_err(failed)?)
            }
        };
        self.buffer.clear();
        let mut offsets = Vec::with_capacity(batch.len());
        for append in batch {
            offsets.push(segment.length() as u32 + self.buffer.len() as u32);
            self.buffer.push(&append.header.encode(segment.salt()));
            append.parts.iter().for_each(|part| self.buffer.push(part));
            self.buffer.pad_to(RECORD_ALIGNMENT);
        }
        self.buffer.pad_to(BLOCK_BYTES);
        let gate = &self.shared.config.gate;
        gate.before(DiskOperation::Write, self.buffer.len() as u64)
            .and_then(|()| segment.write(self.buffer.bytes()))
            .map_err(StoreError::io("write to a segment"))?;
        gate.before(DiskOperation::Sync, 0).and_then(|()| segment.sync()).map_err(StoreError::io("sync a segment"))?;
        let counters = &self.shared.counters;
        Counters::add(&counters.segment_syncs, 1);
        Counters::add(&counters.segment_appends, batch.len() as u64);
        self.shared.index.segment_written(segment.number(), segment.length(), false);
        Ok(offsets)
    }

    /// Adds a durable record to the store's index and, if it is accepted there, to its segment's index.
    fn enter(&self, segment: Option<&mut ActiveSegment>, append: &Append, offset: u32) -> Result<(), StoreError> {
        let segment = segment.ok_or(StoreError::Closed)?;
        let header = &append.header;
        let location = BlobLocation::Segment { number: segment.number(), offset };
        let entry =
            IndexEntry { length: header.length.into(), created_ms: header.created_ms, location: location.clone() };
        let entered = match &append.entering {
            IndexInsertion::New => self.shared.enter_new(header.blob, entry, &header.digest()),
            IndexInsertion::Replacing => Ok(self.shared.enter_replacing(header.blob, entry)),
            IndexInsertion::Moved(from) => Ok(self.shared.index.relocate(header.blob, from, location)),
        };
        if !matches!(entered, Ok(true)) {
            self.shared.index.set_remains(segment.number(), true);
        }
        let entered = entered?;
        if entered {
            segment.record(header, offset);
        }
        if entered && !matches!(append.entering, IndexInsertion::Moved(_)) {
            Counters::add(&self.shared.counters.blobs_written, 1);
            Counters::add(&self.shared.counters.bytes_written, header.length.into());
        }
        Ok(())
    }
}

fn seal(segment: Option<ActiveSegment>, shared: &Shared) {
    if let Some(segment) = segment {
        segment.seal(shared);
    }
}

fn seal_after_failure(segment: Option<ActiveSegment>, shared: &Shared) {
    if let Some(segment) = segment {
        shared.index.set_remains(segment.number(), true);
        segment.seal(shared);
    }
}
