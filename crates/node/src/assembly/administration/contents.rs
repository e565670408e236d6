//! Reads file contents for a backup or from the archive, from this node's disk or another node's, and stores those of late files.

use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_file_space::admission::ReplicaPlan;
use flotilla_file_space::new_id;
use flotilla_files::{BlobDigest, ByteRange, Files, Location, ReadRequest, UploadError, UploadRequest};
use flotilla_model::{BlobId, Command, NodeId, RecoveryCommand, StageLateContents};
use flotilla_replicated_log::ReplicatedLog;
use flotilla_rest::error::ApiError;
use flotilla_rest::problems::Code;
use flotilla_rest::{ContentSource, ContentStream, NewContent, WantedContent};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};

pub(super) struct Contents {
    pub(super) files: Files,
    pub(super) log: Arc<dyn ReplicatedLog>,
    pub(super) node: NodeId,
}

fn not_stored(error: UploadError) -> ApiError {
    match error {
        UploadError::Source(_)
        | UploadError::WrongLength { .. }
        | UploadError::WrongChecksum { .. }
        | UploadError::TooLarge { .. } => ApiError::new(Code::InvalidBody, error.to_string()),
        _ => ApiError::new(Code::Unavailable, format!("the contents cannot be stored: {error}")),
    }
}

impl ContentSource for Contents {
    fn open<'a>(&'a self, content: &'a WantedContent) -> BoxFuture<'a, std::io::Result<ContentStream>> {
        Box::pin(async move {
            let request = ReadRequest {
                blob: content.id,
                digest: BlobDigest { hash: content.hash, length: content.length },
                range: ByteRange { start: content.from, end: None },
                holders: content.holders.clone(),
            };
            let download =
                self.files.read_copy(request, content.skipped_copies).await.map_err(std::io::Error::other)?;
            Ok(download.chunks.map_err(std::io::Error::other).boxed())
        })
    }

    fn open_clear(&self, contents: BlobId) -> BoxFuture<'_, std::io::Result<ContentStream>> {
        Box::pin(async move {
            let location = Location::of(&self.log.view().state, contents);
            let location = location.ok_or_else(|| std::io::Error::other("the file was deleted"))?;
            let download = self.files.read_contents(location, ByteRange { start: 0, end: None }).await;
            Ok(download.map_err(std::io::Error::other)?.chunks.map_err(std::io::Error::other).boxed())
        })
    }

    fn restore<'a>(&'a self, content: &'a NewContent, bytes: ContentStream) -> BoxFuture<'a, Result<u64, ApiError>> {
        Box::pin(async move {
            let &NewContent { id, sha256, length } = content;
            let state = self.log.latest().await?.state;
            if state.contents.clear_digest(id).is_some_and(|known| known != (length, sha256)) {
                return Err(flotilla_model::Rejection::Contents(flotilla_model::BlobTaken { blob: id }).into());
            }
            // An id must never stand for two ciphertexts.
            let blob = if state.encryption.current_data_key().is_some() { BlobId(new_id()) } else { id };
            let ReplicaPlan { replicas, candidates } =
                ReplicaPlan::plan(&state, self.node, blob).map_err(not_stored)?;
            let request = UploadRequest {
                blob,
                length: Some(length),
                sha256: Some(sha256),
                limit_bytes: length,
                replicas,
                candidates,
                gathered_max: 0,
            };
            let stored = self.files.upload(request, bytes).await.map_err(not_stored)?;
            let encrypted = stored.encryption.as_ref().map(|one| (blob, one.ciphertext));
            let holders = stored.nodes.clone();
            let staged = StageLateContents { contents: id, length, sha256, encrypted, holders, now_ms: now_ms() };
            Ok(self.log.propose(Command::Recovery(RecoveryCommand::StageLateContents(staged))).await?.index)
        })
    }
}
