//! Uploads whose node has died. The node that was receiving the copy stores it as the part that the client resumes.
//!
//! Nothing is spent on this while all nodes live, except one row in the log for each long upload. The row has the id of the contents, by which
//! the other node finds it.

use std::future::pending;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use flotilla_files::{Remains, StoredBlob, UploadRequest};
use flotilla_model::{
    AppendToUpload, BlobId, Command, FilePath, LENGTH_UNKNOWN, Member, PartialUpload, State, UploadId,
};
use futures::{Stream, StreamExt};
use tokio::time::sleep;

use super::parts::expires_ms;
use super::{Beginning, Partner, Seen};
use crate::admission::Copies;
use crate::partners::{Partners, new_id, now_ms};
use crate::problem::Problem;
use crate::storage::{IncomingFile, NewFile, receive, record};

/// Shorter uploads are not worth an entry of the log.
const NOTED_AFTER: Duration = Duration::from_secs(1);
/// How long after the loss of a node clients wait for a rescue. The most impatient ones give up after 15 s.
pub(super) const RESCUE_PATIENCE: Duration = Duration::from_secs(10);

impl Partner {
    /// Stores the bytes of a file, `beginning` included. A long upload is noted in the log, where it also hides an older file: if this node dies,
    /// the client must not add the rest to that one.
    pub async fn receive<E: Into<Box<dyn std::error::Error + Send + Sync>>>(
        &self,
        (path, former, beginning): (&FilePath, &Seen, &Beginning),
        file: &NewFile,
        incoming: &mut IncomingFile,
        bytes: impl Stream<Item = Result<Bytes, E>>,
    ) -> Result<StoredBlob, Problem> {
        let (id, passed) = (UploadId(incoming.blob.0), AtomicU64::new(0));
        let bytes = bytes.inspect(|piece| {
            passed.fetch_add(piece.as_ref().map_or(0, Bytes::len) as u64, Ordering::Relaxed);
        });
        let noting = async {
            sleep(NOTED_AFTER).await;
            // Until then, the part that is being resumed is the better one.
            while passed.load(Ordering::Relaxed) < beginning.length() {
                sleep(NOTED_AFTER).await;
            }
            if (matches!(former, Seen::File(_)) || self.partners.state().has_spare_uploads(&self.account))
                && let Err(problem) = self.note(id, path).await
            {
                tracing::debug!(%problem, "an upload is not noted in the log");
            }
            pending().await
        };
        let stored = tokio::select! {
            stored = receive(&self.partners, file, incoming, bytes) => stored,
            never = noting => never,
        };
        if stored.is_err() && !matches!(former, Seen::File(_)) {
            self.cancel(id).await;
        }
        stored
    }

    /// Whether another node may be storing the bytes of this upload now.
    pub(super) fn may_be_rescued(&self, state: &State, part: &PartialUpload) -> bool {
        let since_ms = now_ms().saturating_sub(RESCUE_PATIENCE.as_millis() as u64).max(part.created_ms);
        let is_lost = |member: &Member| {
            member.changed_ms >= since_ms || member.is_up() && !self.partners.files.reaches(member.id)
        };
        part.parts.is_empty() && state.members.values().any(is_lost)
    }
}

/// Makes the remains of a copy the first part of its upload, if the log has a row for it.
pub async fn rescue(partners: &Partners, remains: Remains) {
    let id = UploadId(remains.blob.0);
    let state = partners.state();
    let row = state.uploads.iter().find(|((_, of), row)| *of == id && row.length == LENGTH_UNKNOWN);
    let Some(((account, _), row)) = row.filter(|(_, row)| row.parts.is_empty()) else { return };
    let (account, path, length) = (account.clone(), row.path.clone(), remains.length);
    let has_room = state.check_target(&account, &path, length);
    let copies = has_room.map_err(Problem::from).and_then(|_| Copies::plan(&state, partners.node));
    drop(state);
    let stored = async {
        let (blob, copies) = (BlobId(new_id()), copies?);
        let (replicas, candidates) = (copies.replicas, copies.rotated(blob));
        let request = UploadRequest {
            blob,
            length: Some(length),
            sha256: None,
            limit_bytes: length,
            replicas,
            candidates,
            gathered_max: 0,
        };
        let mut stored = partners.files.upload(request, remains.chunks()).await?;
        let (expires_ms, now_ms) = (expires_ms(partners), now_ms());
        let append = |stored: &StoredBlob| {
            Command::AppendToUpload(AppendToUpload {
                account: account.clone(),
                id,
                offset: 0,
                blob,
                length,
                sha256: stored.sha256,
                holders: stored.nodes.clone(),
                expires_ms,
                now_ms,
            })
        };
        record(partners, blob, &mut stored, append).await
    };
    match stored.await {
        Ok(_) => tracing::info!(%account, %path, length, "an upload that another node was receiving can be resumed"),
        Err(problem) => tracing::info!(%account, %path, %problem, "an upload that another node was receiving is lost"),
    }
}
