//! Starts and ends upload attempts; see [`crate::attempt`].

use crate::command::PutCondition;
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::upload::{PartialUpload, UploadId};

/// How often to check whether a lapsed attempt's old file still exists.
const LAPSED_CHECK_MS: u64 = 3_600_000;

impl State {
    /// Finds room for one more mark. Marks have their own limit, since every overwrite in progress has one. Returns a mark to evict, if
    /// needed: one with the same name, one whose file is gone, or the oldest lapsed one.
    pub(super) fn check_marks(&self, account: &AccountName, path: &FilePath) -> Result<Option<UploadId>, Rejection> {
        let marks = || self.uploads_of(account).filter(|(_, row)| row.is_mark());
        if marks().count() < self.limits.marks {
            return Ok(None);
        }
        let is_gone = |row: &PartialUpload| row.replaced().is_some_and(|blob| !self.blobs.has_contents(blob));
        let useless = marks().find(|(_, row)| row.path == *path || is_gone(row));
        let lapsed = || marks().find(|(_, row)| matches!(row.condition, PutCondition::Lapsed(_)));
        let full = Rejection::TooManyUploads { limit: self.limits.marks as u64 };
        useless.or_else(lapsed).map(|(id, _)| Some(id)).ok_or(full)
    }

    /// Ends the attempts on a path that now has a file. An attempt survives only if the file that it was going to replace has been put
    /// back.
    pub(super) fn end_attempts(&mut self, account: &AccountName, path: &FilePath) {
        if self.uploads.is_empty() || !self.has_full_records() {
            return;
        }
        let lapsed = self.uploads_of(account).filter(|(_, row)| matches!(row.condition, PutCondition::Lapsed(_)));
        let Some(blob) = self.file(account, path).map(|file| file.blob) else { return };
        let rows = self
            .attempt_rows(account)
            .chain(lapsed)
            .filter(|(_, row)| row.path == *path && row.replaced() != Some(blob));
        for id in rows.map(|(id, _)| id).collect::<Vec<_>>() {
            self.drop_upload(account, id);
        }
    }

    /// A cancelled attempt lapses instead of being removed, because its client may still resume. Cancelling a lapsed attempt removes it.
    pub(super) fn cancel_for_administrator(
        &mut self,
        account: &AccountName,
        id: UploadId,
    ) -> Result<Outcome, Rejection> {
        let is_attempt = self.upload(account, id).is_some_and(|row| matches!(row.condition, PutCondition::Attempt(_)));
        let lapsed = self.lapsed(account, id).filter(|_| is_attempt);
        let outcome = self.cancel_upload(account, id)?;
        if let Some(row) = lapsed {
            self.put_upload(account, id, row);
        }
        Ok(outcome)
    }

    /// The row that remains when an upload expires: a mark without bytes, if the contents that it was going to replace still exist.
    pub(super) fn lapsed(&self, account: &AccountName, id: UploadId) -> Option<PartialUpload> {
        let row = self.upload(account, id)?;
        let replaced =
            row.replaced().filter(|blob| self.blobs.clear_digest(*blob).is_some_and(|(length, _)| length > 0))?;
        Some(PartialUpload {
            condition: PutCondition::Lapsed(replaced),
            expires_ms: self.header.clock_ms + LAPSED_CHECK_MS,
            parts: Vec::new(),
            ..row.clone()
        })
    }
}
