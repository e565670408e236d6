//! An upload that replaces a file or resumes an earlier upload, and its rows in the log.
//!
//! When an upload replaces a file, the first row is written before the client gets a response. A new name needs no row until the upload has
//! run for a second or is interrupted. An attempt that was superseded by a newer attempt or file never gets another row.

use std::sync::atomic::{AtomicBool, Ordering};

use flotilla_model::{
    AccountName, BlobId, CancelUpload, Command, LENGTH_UNKNOWN, NoSuchUpload, PartialUpload, PutCondition, Rejection,
    State, TransferId, UploadId, uploads,
};
use parking_lot::Mutex;

use crate::authority::Permit;
use crate::commit::{CommitError, Repeat, commit};
use crate::partners::now_ms;
use crate::problem::Problem;
use crate::space::NewUpload;

pub(super) struct UploadAttempt {
    /// Identifies the attempt across resumptions. A later attempt has a later time.
    pub(super) began_ms: u64,
    /// The blob stored under the name when the attempt began.
    replaced: Option<BlobId>,
    /// The newest transfer when the attempt began.
    after: TransferId,
    /// The rows that the log has accepted. The log removes them when a newer file takes the name.
    rows: Mutex<Vec<UploadId>>,
    /// A newer attempt on this node has taken the name.
    pub(super) is_overtaken: AtomicBool,
}

impl UploadAttempt {
    pub(super) fn new(permit: &Permit) -> Self {
        let state = permit.state();
        let file = permit.entry().ok().and_then(|entry| entry.file());
        // Node clocks may differ.
        let after_rows = rows_of(state, permit).map(|(_, row)| row.created_ms + 1).max();
        Self {
            began_ms: now_ms().max(after_rows.unwrap_or(0)),
            replaced: file.map(|file| file.blob),
            after: state.transfers.last().map_or(TransferId(0), |(id, _)| *id),
            rows: Mutex::default(),
            is_overtaken: AtomicBool::new(false),
        }
    }

    pub(super) fn resumed(permit: &Permit, part: &PartialUpload) -> Self {
        let rows = rows_of(permit.state(), permit).filter(|(_, row)| row.created_ms == part.created_ms);
        Self { began_ms: part.created_ms, rows: Mutex::new(rows.map(|(id, _)| id).collect()), ..Self::new(permit) }
    }

    /// Whether the name has not been claimed by a newer attempt or file.
    pub(super) fn is_current(&self, state: &State, account: &AccountName, path: &str) -> bool {
        self.is_current_by(&self.rows(), state, account, path)
    }

    fn is_current_by(&self, rows: &[UploadId], state: &State, account: &AccountName, path: &str) -> bool {
        let is_newer = |row: &PartialUpload| row.path.as_str() == path && row.created_ms > self.began_ms;
        // A route may have moved the newer file away already.
        let is_untouched = || match rows {
            [] => {
                let mut later = state.transfers.range(TransferId(self.after.0 + 1)..);
                !later.any(|(_, transfer)| transfer.account == *account && transfer.path.as_str() == path)
            }
            rows => uploads::attempt_rows(state, account).any(|(id, _)| rows.contains(&id)),
        };
        !self.is_overtaken.load(Ordering::Relaxed)
            && uploads::is_free_or_has(state, account, path, self.replaced)
            && !uploads::attempt_rows(state, account).any(|(_, row)| is_newer(row))
            && is_untouched()
    }

    pub(super) fn rows(&self) -> Vec<UploadId> {
        self.rows.lock().clone()
    }

    /// Writes or renews a row. Returns `false`, and leaves no row, if the attempt is not the current one.
    pub(super) async fn note(&self, permit: &Permit, id: UploadId) -> Result<bool, Problem> {
        let partners = &permit.caller().partners;
        let before = self.rows();
        let state = partners.state();
        if !self.is_current_by(&before, &state, permit.account(), permit.path()) {
            return Ok(false);
        }
        let condition = PutCondition::Attempt(self.replaced);
        permit
            .open_upload(NewUpload { id, length: LENGTH_UNKNOWN, sha256: None, condition, created_ms: self.began_ms })
            .await?;
        // This node has now applied every entry before the row.
        if !self.is_current_by(&before, &partners.state(), permit.account(), permit.path()) {
            drop_rows(permit, [id]).await?;
            return Ok(false);
        }
        if !before.contains(&id) {
            self.rows.lock().push(id);
        }
        Ok(true)
    }
}

/// The rows of all attempts at the permit's path.
pub(super) fn rows_of<'a>(state: &'a State, permit: &'a Permit) -> impl Iterator<Item = (UploadId, &'a PartialUpload)> {
    uploads::attempt_rows(state, permit.account()).filter(|(_, row)| row.path.as_str() == permit.path())
}

pub(super) fn row_ids(state: &State, permit: &Permit) -> Vec<UploadId> {
    rows_of(state, permit).map(|(id, _)| id).collect()
}

/// Removes any of these rows that still exist.
pub(super) async fn drop_rows(permit: &Permit, rows: impl IntoIterator<Item = UploadId>) -> Result<(), Problem> {
    let partners = &permit.caller().partners;
    let account = permit.account();
    for id in rows {
        if partners.state().uploads.upload(account, id).is_none() {
            continue;
        }
        match commit(partners, Command::Uploads(CancelUpload { account: account.clone(), id }), Repeat::Harmless).await
        {
            Ok(_) | Err(CommitError::Rejected { rejection: Rejection::Uploads(NoSuchUpload { .. }), .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Like [`drop_rows`], but ignores failures, for rows that are harmless until they expire.
pub(super) async fn tidy_rows(permit: &Permit, rows: Vec<UploadId>) {
    if let Err(problem) = drop_rows(permit, rows).await {
        tracing::debug!(%problem, path = permit.path(), "leaving the rows of an upload to expire");
    }
}
