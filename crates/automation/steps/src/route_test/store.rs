//! The contents that a test creates, one after another in a file without a name.
//!
//! The operating system frees such a file when its last handle closes, so not even a killed node leaves it in its folder. The contents are
//! encrypted under a key that exists only in memory, so the freed disk blocks reveal nothing either.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use flotilla_cipher::{DataKey, decrypt, encrypt, stored_length};
use flotilla_files::{StoreError, UploadError};
use flotilla_model::{BlobId, Sha256};
use flotilla_sites::Chunks;
use futures::StreamExt;
use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::spawn_blocking;

/// Contents are encrypted in pieces of this size, each with its offset in the file as the context.
const CHUNK_BYTES: u64 = 256 << 10;

/// The private store of one test.
pub struct TestStore {
    file: File,
    key: DataKey,
    bytes_max: u64,
    /// The total length of the blobs in clear.
    used_bytes: AtomicU64,
    file_bytes: AtomicU64,
    /// The offset of each blob in the file, and its length in clear.
    places: Mutex<BTreeMap<BlobId, (u64, u64)>>,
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
            key: DataKey::generate(0).map_err(io::Error::other)?,
            file_bytes: AtomicU64::new(0),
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
        let used = self.used_bytes.load(Ordering::Relaxed);
        let start = self.file_bytes.load(Ordering::Relaxed);
        let mut length = 0;
        let mut end = start;
        let mut pending = Vec::new();
        let mut context = Context::new(&SHA256);
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|error| UploadError::Source(error.into()))?;
            length += chunk.len() as u64;
            if length > limit_bytes {
                return Err(UploadError::TooLarge { limit_bytes });
            }
            if used + length > self.bytes_max {
                self.is_full.store(true, Ordering::Relaxed);
                return Err(UploadError::TooLarge { limit_bytes: self.bytes_max });
            }
            pending.extend_from_slice(&chunk);
            while pending.len() >= CHUNK_BYTES as usize {
                let rest = pending.split_off(CHUNK_BYTES as usize);
                (end, context) = self.write(end, std::mem::replace(&mut pending, rest), context).await?;
            }
        }
        (end, context) = self.write(end, pending, context).await?;
        self.places.lock().insert(blob, (start, length));
        self.used_bytes.store(used + length, Ordering::Relaxed);
        self.file_bytes.store(end, Ordering::Relaxed);
        let mut sha256 = Sha256([0; 32]);
        sha256.0.copy_from_slice(context.finish().as_ref());
        Ok((length, sha256))
    }

    /// Hashes, encrypts and writes one piece. Returns the offset of the next.
    async fn write(
        self: &Arc<Self>,
        offset: u64,
        piece: Vec<u8>,
        mut context: Context,
    ) -> Result<(u64, Context), StoreError> {
        let store = Arc::clone(self);
        let writing = spawn_blocking(move || {
            context.update(&piece);
            let stored = encrypt(&store.key, &offset.to_be_bytes(), &piece).map_err(io::Error::other)?;
            store.file.write_all_at(&stored, offset).map(|()| (offset + stored.len() as u64, context))
        });
        let written = writing.await.map_err(io::Error::other).and_then(|written| written);
        written.map_err(|error| StoreError::Io { step: "write the copy", source: Arc::new(error) })
    }

    /// Returns `None` if the test has not created the blob.
    pub(crate) fn read(self: &Arc<Self>, blob: BlobId, offset: u64) -> Option<Chunks> {
        let (start, length) = *self.places.lock().get(&blob)?;
        let store = Arc::clone(self);
        let offset = offset.min(length);
        let piece = move |number: u64| {
            let at = start + number * stored_length(CHUNK_BYTES);
            let clear_at = number * CHUNK_BYTES;
            Arc::clone(&store).piece(at, CHUNK_BYTES.min(length - clear_at), offset.saturating_sub(clear_at))
        };
        Some(futures::stream::iter(offset / CHUNK_BYTES..length.div_ceil(CHUNK_BYTES)).then(piece).boxed())
    }

    /// The clear bytes of the piece at `offset`, without the first `skipped`.
    async fn piece(self: Arc<Self>, offset: u64, length: u64, skipped: u64) -> io::Result<Bytes> {
        let reading = spawn_blocking(move || {
            let mut stored = vec![0; stored_length(length) as usize];
            self.file.read_exact_at(&mut stored, offset)?;
            let clear = decrypt(&self.key, &offset.to_be_bytes(), &stored).map_err(io::Error::other);
            clear.map(|clear| Bytes::from(clear).slice(skipped as usize..))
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
        let folder = tempfile::tempdir().unwrap();
        let slots = Arc::new(Semaphore::new(1));
        let slot = Arc::clone(&slots).try_acquire_owned().unwrap();
        let store = Arc::new(TestStore::open(folder.path(), 700_000, slot).unwrap());
        let long: Vec<u8> = (0..600_000_u32).map(|number| (number % 251) as u8).collect();
        store.put(BlobId(9), u64::MAX, chunks(b"first")).await.unwrap();
        let (length, sha256) = store.put(BlobId(1), u64::MAX, chunks(&long)).await.unwrap();
        assert_eq!((length, &sha256.0[..]), (600_000, ring::digest::digest(&SHA256, &long).as_ref()));
        store.put(BlobId(5), u64::MAX, chunks(b"last")).await.unwrap();
        for (blob, offset, expected) in
            [(9, 0, &b"first"[..]), (1, 7, &long[7..]), (1, 300_000, &long[300_000..]), (5, 0, &b"last"[..])]
        {
            let read: Vec<Bytes> = store.read(BlobId(blob), offset).unwrap().try_collect().await.unwrap();
            assert!(read.concat() == expected, "blob {blob}");
        }
        let mut stored = vec![0; 1_000];
        store.file.read_exact_at(&mut stored, 0).unwrap();
        assert!(!stored.windows(5).any(|bytes| bytes == b"first"));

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
