//! Checks whether the disk still accepts writes, and how fast. A node that cannot write must step aside.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use flotilla_disk_memory::BLOCK_BYTES;
use rustix::fs::Access;
use tokio::time::timeout;

use crate::error::cause_of;
use crate::{BlobStore, DiskGate, DiskOperation, StoreError, StoreFault, StoreSample};

/// A probe that takes longer counts as failed. A healthy disk under load takes less than a second.
const SAMPLE_DEADLINE: Duration = Duration::from_secs(10);
/// The number of blobs in a row that the disk must fail to store. A probe does not meet every fault, because it always writes the same
/// block.
const FAILED_WRITES_MIN: u32 = 3;

/// Writes and syncs one block in a dedicated file. Only one probe runs at a time, so a hung disk ties up only one thread.
#[derive(Clone)]
pub struct DiskProbe {
    path: std::path::PathBuf,
    store: BlobStore,
    running: Arc<AtomicBool>,
}

impl DiskProbe {
    pub fn new(store: &BlobStore) -> Self {
        Self { path: store.directory().join("probe"), store: store.clone(), running: Arc::new(AtomicBool::new(false)) }
    }

    /// The probe's file.
    pub fn path(&self) -> &std::path::Path {
        &self.path
    }

    /// Measures one write plus sync. Callers apply their own timeout. Fails while an earlier probe is still hanging.
    pub async fn measure(&self) -> Result<Duration, StoreError> {
        if self.running.swap(true, Ordering::AcqRel) {
            return Err(StoreError::io("probe the disk while an earlier probe is hanging")(
                io::ErrorKind::TimedOut.into(),
            ));
        }
        let path = self.path.clone();
        let gate = self.store.gate();
        let running = ProbeGuard(Arc::clone(&self.running));
        let folders = self.store.folders();
        let probing = self.store.runtime().spawn_blocking(move || {
            let begin = Instant::now();
            let is_writable = |folder| rustix::fs::access(folder, Access::WRITE_OK).map_err(io::Error::from);
            let result = folders.iter().try_for_each(is_writable).and_then(|()| write_block(&path, gate.as_ref()));
            drop(running);
            result.map(|()| begin.elapsed())
        });
        probing.await.map_err(|_| StoreError::Closed)?.map_err(StoreError::io("probe the disk"))
    }

    /// Probes the disk and measures its room.
    pub async fn sample(&self) -> StoreSample {
        let probed = timeout(SAMPLE_DEADLINE, self.measure()).await;
        let probed = probed.unwrap_or_else(|_| Err(StoreError::io("probe the disk")(io::ErrorKind::TimedOut.into())));
        let mut refused = self.store.take_failed_writes(FAILED_WRITES_MIN);
        let ((room_bytes, room_inodes), probe_failure) = match probed.and_then(|_| self.store.room()) {
            Ok(room) => (room, None),
            Err(error @ StoreError::Exhausted { .. }) => {
                refused = Some(error);
                ((u64::MAX, u64::MAX), None)
            }
            Err(StoreError::Io { source, .. }) => ((u64::MAX, u64::MAX), Some(cause_of(&source))),
            Err(error) => ((u64::MAX, u64::MAX), Some(error.to_string())),
        };
        StoreSample {
            room_bytes,
            room_inodes,
            probe_failure,
            refusal: refused.as_ref().map(StoreFault::of_failed_writes),
        }
    }
}

/// Marks a probe as running until dropped, including by a panic.
struct ProbeGuard(Arc<AtomicBool>);

impl Drop for ProbeGuard {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

fn write_block(path: &std::path::Path, gate: &dyn DiskGate) -> io::Result<()> {
    gate.before(DiskOperation::Write, BLOCK_BYTES as u64)?;
    let file = File::options().create(true).truncate(false).write(true).open(path)?;
    file.write_all_at(&[0x5a; BLOCK_BYTES], 0)?;
    gate.before(DiskOperation::Sync, 0)?;
    file.sync_data()
}
