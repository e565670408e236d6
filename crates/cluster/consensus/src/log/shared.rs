//! State shared by the writer, the readers and the store.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};

use super::index::Index;
use super::progress::ProgressMark;

pub(super) struct Shared {
    index: Mutex<Index>,
    failure: Mutex<Option<(io::ErrorKind, String)>>,
    syncs: AtomicU64,
    pub(super) progress: ProgressMark,
    last_stale_index: Mutex<Option<u64>>,
}

impl Shared {
    pub(super) fn new(index: Index) -> Self {
        Self {
            index: Mutex::new(index),
            failure: Mutex::new(None),
            syncs: AtomicU64::new(0),
            progress: ProgressMark::default(),
            last_stale_index: Mutex::new(None),
        }
    }

    /// Locks the index. Hold the lock only briefly, and never across I/O.
    pub(super) fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock()
    }

    pub(super) fn set_failure(&self, kind: io::ErrorKind, message: &str) {
        *self.failure.lock() = Some((kind, message.to_owned()));
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.failure.lock().as_ref().map(|(_, message)| message.clone())
    }

    /// Returns the stored error if the log has failed.
    pub(super) fn check(&self) -> io::Result<()> {
        match &*self.failure.lock() {
            Some((kind, message)) => Err(io::Error::new(*kind, message.clone())),
            None => Ok(()),
        }
    }

    pub(super) fn set_last_stale_index(&self, index: Option<u64>) {
        *self.last_stale_index.lock() = index;
    }

    pub(super) fn last_stale_index(&self) -> Option<u64> {
        *self.last_stale_index.lock()
    }

    pub(super) fn count_sync(&self) {
        self.syncs.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Relaxed)
    }
}
