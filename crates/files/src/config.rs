//! The numbers of this crate, each with its reason.

use std::{path::PathBuf, sync::Arc, time::Duration};

use flotilla_loops::Loops;
use flotilla_model::{BlobId, Payload};

use crate::{DiskGate, OpenGate};

/// Where and how one node keeps its blobs.
#[derive(Clone)]
pub struct BlobStoreConfig {
    pub directory: PathBuf,
    /// Blobs up to this size share segments: one sync for many. Beyond it the bytes dominate the sync.
    pub small_limit_bytes: u64,
    /// A segment is sealed at this size. Small enough to be rewritten when much of it is dead, large enough that a million
    /// blobs of 64 KiB are 500 files.
    pub segment_bytes: u64,
    /// Threads that append to segments, each to its own: while one waits for its sync, another fills.
    pub appenders: usize,
    /// Small blobs waiting for an appender; further writers wait (the source is slowed down).
    pub appender_queue: usize,
    /// New blobs are refused below this, so that log and state can still be written. Compaction may use half of it for a moment,
    /// or a full disk would not get free.
    pub reserve_bytes: u64,
    /// Contents are written past the page cache, since what the kernel writes back by itself stands before the syncs that people wait for;
    /// and read past it when nobody has read them lately.
    pub direct_io: bool,
    /// Idle buffers kept for reuse; memory touched for the first time costs as much as the write itself.
    pub idle_buffer_bytes: usize,
    /// Injects disk failures in tests.
    pub gate: Arc<dyn DiskGate>,
    /// Where the store's threads show that they were started again.
    pub loops: Loops,
}

impl BlobStoreConfig {
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            small_limit_bytes: 256 << 10,
            segment_bytes: 128 << 20,
            appenders: 2,
            appender_queue: 256,
            reserve_bytes: 192 << 20,
            direct_io: true,
            idle_buffer_bytes: 32 << 20,
            gate: Arc::new(OpenGate),
            loops: Loops::default(),
        }
    }
}

/// How copies move between nodes.
#[derive(Clone)]
pub struct FilesConfig {
    /// A replica that takes no bytes for so long is given up and another candidate is used.
    pub replica_stall_timeout: Duration,
    /// A replica that has all bytes must confirm its sync within this time.
    pub replica_finish_timeout: Duration,
    /// When it has not confirmed after this time, a spare node gets a copy, too; the first to confirm counts.
    pub replica_patience: Duration,
    /// Chunks queued for one replica. Two keep the link busy; more would only be memory.
    pub replica_queue_chunks: usize,
    /// Gives a small content that the log carries and its holders have not written to disk yet.
    pub carried: Arc<dyn Fn(BlobId) -> Option<Payload> + Send + Sync>,
    /// Asked when no node gives a blob.
    pub objects: Option<Arc<dyn crate::ObjectSource>>,
    /// Bytes per second of repair and scrub together on this node. Read for each chunk, so that a change holds immediately.
    pub background_bytes_per_second: Arc<dyn Fn() -> u64 + Send + Sync>,
}

impl Default for FilesConfig {
    fn default() -> Self {
        Self {
            replica_stall_timeout: Duration::from_secs(5),
            replica_finish_timeout: Duration::from_secs(15),
            replica_patience: Duration::from_millis(750),
            replica_queue_chunks: 2,
            carried: Arc::new(|_| None),
            objects: None,
            background_bytes_per_second: Arc::new(|| 64 << 20),
        }
    }
}
