//! Checks whether the disk still accepts writes, and how fast. A primary that cannot write must hand over its role.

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
use tokio::runtime::Handle;

use crate::{BlobStore, DiskGate, DiskOperation, StoreError};

/// Writes and syncs one block in a dedicated file. Only one probe runs at a time, so a hung disk ties up only one thread.
#[derive(Clone)]
pub struct DiskProbe {
    path: std::path::PathBuf,
    gate: Arc<dyn DiskGate>,
    running: Arc<AtomicBool>,
    runtime: Handle,
}

impl DiskProbe {
    pub fn new(store: &BlobStore) -> Self {
        Self {
            path: store.directory().join("probe"),
            gate: store.gate(),
            running: Arc::new(AtomicBool::new(false)),
            runtime: store.runtime(),
        }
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
        let (path, gate, running) = (self.path.clone(), Arc::clone(&self.gate), ProbeGuard(Arc::clone(&self.running)));
        let probing = self.runtime.spawn_blocking(move || {
            let begin = Instant::now();
            let result = write_block(&path, gate.as_ref());
            drop(running);
            result.map(|()| begin.elapsed())
        });
        probing.await.map_err(|_| StoreError::Closed)?.map_err(StoreError::io("probe the disk"))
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
