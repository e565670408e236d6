//! Uploads that broke off: the log knows them, so that the client can resume them on any node.

use flotilla_files::StoredBlob;
use flotilla_model::{
    AppendToUpload, BlobId, Command, FilePath, LENGTH_UNKNOWN, OpenUpload, PutCondition, Rejection, State, UploadId,
};

use super::{Beginning, Partner, unfinished};
use crate::codes;
use crate::commit::{Repeat, commit};
use crate::partners::{Partners, new_id, now_ms};
use crate::problem::Problem;
use crate::storage::{discard, record};

/// An upload that cannot become a file.
pub fn incomplete(detail: String) -> Problem {
    Problem::new(&codes::BODY_CUT_OFF, detail)
}

pub(super) fn expires_ms(partners: &Partners) -> u64 {
    let state = partners.state();
    now_ms().saturating_add(partners.parameters(&state).files_upload_lifetime().as_millis() as u64)
}

impl Partner {
    /// A row of the log that stands for an unfinished upload. Proposed again with the same id it changes nothing.
    pub async fn note(&self, id: UploadId, path: &FilePath) -> Result<(), Problem> {
        let command = Command::OpenUpload(OpenUpload {
            account: self.account.clone(),
            id,
            path: path.clone(),
            length: LENGTH_UNKNOWN,
            sha256: None,
            condition: PutCondition::Any,
            expires_ms: expires_ms(&self.partners),
            now_ms: now_ms(),
        });
        commit(&self.partners, command, Repeat::Harmless).await?;
        Ok(())
    }

    /// Removes a row if it exists. If that fails, the row expires by itself.
    pub(super) async fn cancel(&self, id: UploadId) {
        if self.partners.state().upload(&self.account, id).is_some() {
            let command = Command::CancelUpload { account: self.account.clone(), id };
            let _ = commit(&self.partners, command, Repeat::Harmless).await;
        }
    }

    /// Older parts usually go after the bytes that replace them are recorded. They go before if the quota has no room for both.
    pub async fn make_room(&self, path: &FilePath, length: u64) {
        let state = self.partners.state();
        let older = unfinished(&state, &self.account).filter(|(_, part)| part.path == *path && !part.parts.is_empty());
        for id in older.map(|(id, _)| id).collect::<Vec<_>>() {
            if matches!(state.check_target(&self.account, path, length), Err(Rejection::QuotaBytes { .. })) {
                self.cancel(id).await;
            }
        }
    }

    /// Keeps the bytes that came in place of those that came before, and returns them as the beginning of the rest.
    pub async fn keep(&self, path: &FilePath, blob: BlobId, mut stored: StoredBlob) -> Result<Beginning, Problem> {
        let partners = &*self.partners;
        let former = partners.state();
        // The row that was noted for these bytes, unless a node that has lost its link to this one has filled it.
        let is_filled = former.upload(&self.account, UploadId(blob.0)).is_some_and(|row| !row.parts.is_empty());
        let id = UploadId(if is_filled { new_id() } else { blob.0 });
        let former = unfinished(&former, &self.account).filter(|(old, part)| part.path == *path && *old != id);
        let former: Vec<UploadId> = former.map(|(old, _)| old).collect();
        self.note(id, path).await?;
        if stored.length == 0 {
            discard(partners, blob, &stored).await;
        } else {
            self.make_room(path, stored.length).await;
            let (expires_ms, now_ms) = (expires_ms(&self.partners), now_ms());
            record(partners, blob, &mut stored, |stored| {
                Command::AppendToUpload(AppendToUpload {
                    account: self.account.clone(),
                    id,
                    offset: 0,
                    blob,
                    length: stored.length,
                    sha256: stored.sha256,
                    holders: stored.nodes.clone(),
                    expires_ms,
                    now_ms,
                })
            })
            .await?;
        }
        for old in former {
            self.cancel(old).await;
        }
        let state = partners.state();
        let part = state.upload(&self.account, id).cloned();
        part.map(|part| Beginning::OfPart(part, stored.length))
            .ok_or_else(|| incomplete("the upload was given up".to_owned()))
    }

    /// Gives up what broke off under a name.
    pub async fn forget_parts(&self, state: &State, path: &str) -> Result<(), Problem> {
        let parts = unfinished(state, &self.account).filter(|(_, part)| part.path.as_str() == path);
        let parts: Vec<_> = parts.map(|(id, _)| id).collect();
        for id in parts {
            let command = Command::CancelUpload { account: self.account.clone(), id };
            if let Err(error) = commit(&self.partners, command, Repeat::Harmless).await {
                let problem = Problem::from(error);
                if !problem.is_of(&codes::NO_SUCH_UPLOAD) {
                    return Err(problem);
                }
            }
        }
        Ok(())
    }

    /// Older parts of an upload go when the complete file has appeared: they would hide it.
    pub async fn forget_older_parts(&self, path: &FilePath) {
        let state = self.partners.state();
        if unfinished(&state, &self.account).any(|(_, part)| part.path == *path)
            && let Err(problem) = self.forget_parts(&state, path.as_str()).await
        {
            tracing::debug!(%problem, %path, "what broke off before expires by itself");
        }
    }
}
