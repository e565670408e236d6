//! Tracks blobs that are known to be damaged, until they are replaced by a good copy or removed. They are never served, but they stay on
//! disk because a damaged copy may be the only one left.

use std::collections::BTreeSet;

use flotilla_model::BlobId;
use parking_lot::Mutex;

/// Kept in memory only; after a restart, re-reading finds the damage again.
#[derive(Default)]
pub(crate) struct Damaged(Mutex<BTreeSet<BlobId>>);

impl Damaged {
    /// Returns whether the blob was newly added.
    pub(crate) fn add(&self, blob: BlobId) -> bool {
        self.0.lock().insert(blob)
    }

    pub(crate) fn forget(&self, blob: BlobId) {
        self.0.lock().remove(&blob);
    }

    pub(crate) fn contains(&self, blob: BlobId) -> bool {
        self.0.lock().contains(&blob)
    }

    pub(crate) fn all(&self) -> BTreeSet<BlobId> {
        self.0.lock().clone()
    }
}
