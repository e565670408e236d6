//! Access to an event's subject, such as its file, in the forms that steps need.

use bytes::Bytes;
use flotilla_files::{BlobDigest, ByteRange, StreamError};
use flotilla_model::{EventRecord, FileSubject, Payload};
use futures::{StreamExt, TryStreamExt};

use super::{StepFailure, Steps};

impl Steps {
    /// The event's file, for a step that requires one.
    pub(super) fn need_file<'a>(&self, event: &'a EventRecord) -> Result<&'a FileSubject, StepFailure> {
        event.file().ok_or_else(|| StepFailure::permanent("the event has no file"))
    }

    /// A key that is unique to one step of one event, and stays the same across attempts and restores.
    pub(super) fn idempotency_key(&self, event: &EventRecord, step: u32) -> String {
        flotilla_routes::idempotency_key(&self.log.view().state, event.id, step, event.file())
    }

    /// The whole contents, verified as they are read.
    pub(super) async fn read(&self, file: &FileSubject) -> Result<flotilla_files::Download, StepFailure> {
        if let Some(chunks) = self.test_store.as_ref().and_then(|store| store.read(file.blob, 0)) {
            let chunks = chunks.map_err(|error| StreamError::Aborted(error.to_string())).boxed();
            return Ok(flotilla_files::Download { length: file.length, chunks });
        }
        let digest = BlobDigest::clear(file.sha256, file.length);
        let location = self.files.locate(&self.log.view().state, file.blob, digest);
        self.files.read_contents(location, ByteRange::ALL).await.map_err(StepFailure::internal)
    }

    /// The data of an application event, as it was published. If its key was retired after the claim, the next attempt gets the new data.
    pub(super) async fn data(&self, data: &Payload) -> Result<Bytes, StepFailure> {
        let bytes = if data.is_in_memory() {
            data.open(self.files.keyring())
        } else {
            let data = data.clone();
            let files = self.files.clone();
            tokio::task::spawn_blocking(move || data.open(files.keyring())).await.map_err(StepFailure::internal)?
        };
        bytes.map_err(|error| StepFailure::internal(format!("the event's data cannot be read: {error}")))
    }
}
