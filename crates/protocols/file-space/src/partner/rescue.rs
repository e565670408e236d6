//! Rescues uploads whose node has died. The node that was receiving the copy stores it as a part that the client can resume.
//!
//! While all nodes are up, the only cost is one row in the log per long upload. The row has the blob's id, which is how the other node
//! finds it.

use std::time::Duration;

use flotilla_files::{PartialCopy, StoredBlob, UploadRequest};
use flotilla_model::{BlobId, LENGTH_UNKNOWN, Member, UploadId, uploads};

use super::attempt::rows_of;
use crate::admission::ReplicaPlan;
use crate::authority::Permit;
use crate::partners::{Partners, new_id, now_ms};
use crate::problem::Problem;
use crate::space::parts::{expires_ms, part};
use crate::space::storage::record;

/// How long clients are kept waiting for a rescue after a node is lost. The shortest client timeout is 15 s.
pub(super) const RESCUE_PATIENCE: Duration = Duration::from_secs(10);

/// Whether another node may currently be storing the bytes of the attempt at this path.
pub(super) fn may_be_rescued(permit: &Permit) -> bool {
    let (state, files) = (permit.state(), &permit.caller().partners.files);
    let Some((_, newest)) = rows_of(state, permit).max_by_key(|(id, row)| (row.created_ms, *id)) else { return false };
    let since_ms = now_ms().saturating_sub(RESCUE_PATIENCE.as_millis() as u64).max(newest.created_ms);
    let is_lost = |member: &Member| member.changed_ms >= since_ms || member.is_up() && !files.reaches(member.id);
    newest.parts.is_empty() && state.members.values().filter(|member| !member.is_reserve()).any(is_lost)
}

/// Stores an incomplete copy as the first part of its upload, if the log has a row for it.
pub async fn rescue(partners: &Partners, remains: PartialCopy) {
    let id = UploadId(remains.blob.0);
    let state = partners.state();
    let row = state.uploads.iter().find(|((_, of), row)| *of == id && row.length == LENGTH_UNKNOWN);
    let is_waiting = |account| uploads::attempt_rows(&state, account).any(|(of, row)| of == id && row.parts.is_empty());
    let Some(((account, _), row)) = row.filter(|((account, _), _)| is_waiting(account)) else { return };
    let (account, path) = (account.clone(), row.path.clone());
    let (length, chunks) = match partners.files.open_partial_copy(remains).await {
        Ok(opened) => opened,
        Err(error) => {
            return tracing::info!(%account, %path, %error, "an upload that another node was receiving is lost");
        }
    };
    let has_room = state.check_target(&account, &path, length);
    let blob = BlobId(new_id());
    let plan = ReplicaPlan::plan(&state, partners.node, blob);
    drop(state);
    let stored = async {
        has_room.map_err(Problem::from)?;
        let ReplicaPlan { replicas, candidates } = plan?;
        let request = UploadRequest {
            blob,
            length: Some(length),
            sha256: None,
            limit_bytes: length,
            replicas,
            candidates,
            gathered_max: 0,
        };
        let mut stored = partners.files.upload(request, chunks).await?;
        let expires_ms = expires_ms(partners);
        let append = |stored: &StoredBlob| part(&account, id, 0, blob, stored, expires_ms);
        record(partners, None, blob, &mut stored, append).await
    };
    match stored.await {
        Ok(_) => tracing::info!(%account, %path, length, "an upload that another node was receiving can be resumed"),
        Err(problem) => tracing::info!(%account, %path, %problem, "an upload that another node was receiving is lost"),
    }
}
