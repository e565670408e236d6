//! The contents that a test creates, one after another in a file without a name.
//!
//! The operating system frees such a file when its last handle closes, so not even a killed node leaves decrypted data in its folder.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use flotilla_files::{StoreError, UploadError};
use flotilla_model::{BlobId, Sha256};
use flotilla_sites::Chunks;
use futures::StreamExt;
use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::spawn_blocking;

const CHUNK_BYTES: u64 = 256 << 10;

/// The private store of one test.
pub struct TestStore {
    file: File,
    bytes_max: u64,
    used_bytes: AtomicU64,
    /// The place of each blob in the file.
    places: Mutex<BTreeMap<BlobId, Range<u64>>>,
    /// Set when the limit was reached, which says nothing about a real run.
    is_full: AtomicBool,
    /// The slot is free only when the last thread of the test has let go of the file.
    _slot: OwnedSemaphorePermit,
}

impl TestStore {
    pub(super) fn open(folder: &Path, bytes_max: u64, slot: OwnedSemaphorePermit) -> io::Result<Self> {
        std::fs::create_dir_all(folder)?;
        let file = tempfile::tempfile_in(folder)?;
        Ok(Self {
            file,
            bytes_max,
            places: Mutex::default(),
            used_bytes: AtomicU64::new(0),
            is_full: AtomicBool::new(false),
            _slot: slot,
        })
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Returns the length and the checksum. A test stores one blob at a time.
    pub(crate) async fn put(
        self: &Arc<Self>,
        blob: BlobId,
        limit_bytes: u64,
        mut chunks: Chunks,
    ) -> Result<(u64, Sha256), UploadError> {
        let start = self.used_bytes.load(Ordering::Relaxed);
        let (mut end, mut context) = (start, Context::new(&SHA256));
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|error| UploadError::Source(error.into()))?;
            let (store, offset) = (Arc::clone(self), end);
            end += chunk.len() as u64;
            if end - start > limit_bytes {
                return Err(UploadError::TooLarge { limit_bytes });
            }
            if end > self.bytes_max {
                self.is_full.store(true, Ordering::Relaxed);
                return Err(UploadError::TooLarge { limit_bytes: self.bytes_max });
            }
            let writing = spawn_blocking(move || {
                context.update(&chunk);
                store.file.write_all_at(&chunk, offset).map(|()| context)
            });
            let written = writing.await.map_err(io::Error::other).and_then(|written| written);
            context = written.map_err(|error| StoreError::Io { step: "write the copy", source: Arc::new(error) })?;
        }
        self.places.lock().insert(blob, start..end);
        self.used_bytes.store(end, Ordering::Relaxed);
        let mut sha256 = Sha256([0; 32]);
        sha256.0.copy_from_slice(context.finish().as_ref());
        Ok((end - start, sha256))
    }

    /// Returns `None` if the test has not created the blob.
    pub(crate) fn read(self: &Arc<Self>, blob: BlobId, offset: u64) -> Option<Chunks> {
        let Range { start, end } = self.places.lock().get(&blob)?.clone();
        let (store, starts) = (Arc::clone(self), (start.saturating_add(offset)..end).step_by(CHUNK_BYTES as usize));
        let chunk = move |at: u64| Arc::clone(&store).chunk(at, CHUNK_BYTES.min(end - at));
        Some(futures::stream::iter(starts).then(chunk).boxed())
    }

    async fn chunk(self: Arc<Self>, offset: u64, length: u64) -> io::Result<Bytes> {
        let reading = spawn_blocking(move || {
            let mut bytes = vec![0; length as usize];
            self.file.read_exact_at(&mut bytes, offset).map(|()| Bytes::from(bytes))
        });
        reading.await.map_err(io::Error::other)?
    }
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt;
    use tokio::sync::Semaphore;

    use super::*;

    fn chunks(bytes: &[u8]) -> Chunks {
        let parts: Vec<io::Result<Bytes>> = bytes.chunks(1000).map(|part| Ok(Bytes::copy_from_slice(part))).collect();
        futures::stream::iter(parts).boxed()
    }

    #[tokio::test]
    async fn blobs_are_read_back_within_the_limit_and_leave_no_file() {
        let (folder, slots) = (tempfile::tempdir().unwrap(), Arc::new(Semaphore::new(1)));
        let slot = Arc::clone(&slots).try_acquire_owned().unwrap();
        let store = Arc::new(TestStore::open(folder.path(), 700_000, slot).unwrap());
        let long: Vec<u8> = (0..600_000_u32).map(|number| (number % 251) as u8).collect();
        store.put(BlobId(9), u64::MAX, chunks(b"first")).await.unwrap();
        let (length, sha256) = store.put(BlobId(1), u64::MAX, chunks(&long)).await.unwrap();
        assert_eq!((length, &sha256.0[..]), (600_000, ring::digest::digest(&SHA256, &long).as_ref()));
        store.put(BlobId(5), u64::MAX, chunks(b"last")).await.unwrap();
        for (blob, offset, expected) in [(9, 0, &b"first"[..]), (1, 7, &long[7..]), (5, 0, &b"last"[..])] {
            let read: Vec<Bytes> = store.read(BlobId(blob), offset).unwrap().try_collect().await.unwrap();
            assert!(read.concat() == expected, "blob {blob}");
        }

        assert!(store.put(BlobId(2), 3, chunks(b"four")).await.is_err());
        assert!(!store.is_full(), "a real run has this limit too");
        assert!(store.put(BlobId(3), u64::MAX, chunks(&long)).await.is_err());
        assert!(store.is_full() && store.read(BlobId(3), 0).is_none());

        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
        let reader = store.read(BlobId(1), 0);
        drop(store);
        assert_eq!(slots.available_permits(), 0, "a reader still has the file");
        drop(reader);
        assert_eq!(slots.available_permits(), 1);
    }
}
