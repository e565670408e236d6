//! Stored contents as a source for sites, scanners and object stores.

use std::io;
use std::sync::Arc;

use flotilla_actors::ports::{Progress, ReplicatedLog, WorkPermit};
use flotilla_files::{BlobDigest, ByteRange, Files, Location, ReadRequest};
use flotilla_model::{BlobId, Sha256};
use flotilla_sites::{Chunks, Delivery, Source};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};

use crate::TestStore;

pub struct ContentReader {
    files: Files,
    log: Arc<dyn ReplicatedLog>,
    blob: BlobId,
    is_as_stored: bool,
    /// The progress of the step that reads the contents.
    progress: Option<Progress>,
    test_store: Option<Arc<TestStore>>,
}

impl ContentReader {
    pub fn new(files: &Files, log: &Arc<dyn ReplicatedLog>, blob: BlobId, progress: Option<Progress>) -> Self {
        Self { files: files.clone(), log: Arc::clone(log), blob, is_as_stored: false, progress, test_store: None }
    }

    /// Reads the stored bytes of a blob, without decrypting them.
    pub fn as_stored(files: &Files, log: &Arc<dyn ReplicatedLog>, blob: BlobId) -> Self {
        Self { is_as_stored: true, ..Self::new(files, log, blob, None) }
    }

    /// In a test of a route, contents are first looked for in its private store.
    pub(crate) fn with_test_store(self, test_store: Option<Arc<TestStore>>) -> Self {
        Self { test_store, ..self }
    }
}

impl Source for ContentReader {
    fn read_from(&self, offset: u64) -> BoxFuture<'_, io::Result<Chunks>> {
        Box::pin(async move {
            if let Some(chunks) = self.test_store.as_ref().and_then(|store| store.read(self.blob, offset)) {
                return Ok(chunks);
            }
            let state = self.log.view().state;
            let range = ByteRange { start: offset, end: None };
            let deleted = || io::Error::other("the file was deleted");
            let download = if self.is_as_stored {
                let row = state.contents.get(&self.blob).ok_or_else(deleted)?;
                let digest = BlobDigest::of(row);
                let holders = row.holders.clone();
                self.files.read(ReadRequest { blob: self.blob, digest, range, holders }).await
            } else {
                self.files.read_contents(Location::of(&state, self.blob).ok_or_else(deleted)?, range).await
            };
            let chunks = download.map_err(io::Error::other)?.chunks;
            let progress = self.progress.clone();
            // An HTTP client reads the body of a request in a task of its own.
            let permit = WorkPermit::current();
            let chunks = chunks.map_err(io::Error::other).map(move |chunk| permit.check().and(chunk));
            Ok(chunks.inspect(move |_| progress.iter().for_each(Progress::advanced)).boxed())
        })
    }

    /// The tags of encrypted contents tie each chunk to its blob and its position. Such contents never become clear again.
    fn is_authenticated(&self, delivery: &Delivery) -> bool {
        if self.is_as_stored || self.test_store.is_some() {
            return false;
        }
        let state = self.log.view().state;
        let contents = &state.contents;
        contents.key_of(contents.blob_of(self.blob)).is_some()
            && contents.clear_digest(self.blob) == Some((delivery.length, Sha256(delivery.hash.0)))
    }

    fn advanced(&self) {
        self.progress.iter().for_each(Progress::advanced);
    }
}
