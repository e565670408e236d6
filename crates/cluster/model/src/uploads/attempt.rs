//! How the state tracks attempts to upload a file over SFTP or FTPS.
//!
//! These clients have no upload id: they ask for a file's size and send the rest. An attempt that has not become a file must therefore be
//! visible under its name, or the client would append its bytes to an older file. An attempt is a set of upload rows with the same
//! `created_ms`. `docs/design/appending-and-resuming.md` describes the full model.

use super::parts::{cancel_upload, drop_upload};
use super::upload::{LENGTH_UNKNOWN, PartialUpload};
use crate::files::Entry;
use crate::ids::{BlobId, UploadId};
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{PutCondition, TooManyUploads, legacy};

/// How often to check whether a lapsed attempt's old file still exists.
const LAPSED_CHECK_MS: u64 = 3_600_000;

impl PartialUpload {
    /// The contents that the row's attempt is, or was, going to replace.
    pub(crate) fn replaced(&self) -> Option<BlobId> {
        match self.condition {
            PutCondition::Attempt(replaced) => replaced,
            PutCondition::Lapsed(replaced) => Some(replaced),
            _ => None,
        }
    }

    /// Whether the row is a mark: it has no bytes, and only prevents resuming clients from appending to an older file.
    pub(crate) fn is_mark(&self) -> bool {
        self.parts.is_empty() && self.replaced().is_some()
    }
}

impl State {
    /// The partial upload that the account sees in place of a file: the longest row of the newest attempt, unless a newer file has the
    /// name.
    pub fn shown_part<'a>(&'a self, account: &'a AccountName, path: &str) -> Option<&'a PartialUpload> {
        let rows = attempt_rows(self, account).map(|(_, row)| row).filter(|row| row.path.as_str() == path);
        let is_current = |row: &&PartialUpload| match (row.condition, crate::files::occupant(self, account, path)) {
            (PutCondition::Attempt(replaced), _) => is_free_or_has(self, account, path, replaced),
            (_, Some(Entry::File(file))) => row.created_ms >= file.arrived_ms,
            (_, entry) => entry.is_none(),
        };
        rows.max_by_key(|row| (row.created_ms, row.parts_bytes())).filter(is_current)
    }
}

/// All rows of the account's attempts, current or not.
pub fn attempt_rows<'a>(
    state: &'a State,
    account: &'a AccountName,
) -> impl Iterator<Item = (UploadId, &'a PartialUpload)> + 'a {
    state.uploads.of_account(account).filter(|(_, row)| match row.condition {
        PutCondition::Attempt(_) => true,
        PutCondition::Any => row.length == LENGTH_UNKNOWN && row.transfer.is_none() && is_from_before(state, row),
        _ => false,
    })
}

/// Before the cluster recorded attempts, their rows looked like tus uploads without a length.
fn is_from_before(state: &State, row: &PartialUpload) -> bool {
    !legacy::has_full_records(state)
        || legacy::attempts_since_ms(state).is_some_and(|since_ms| row.created_ms < since_ms)
}

/// Whether the name is free, or still refers to the file that an attempt started to replace.
pub fn is_free_or_has(state: &State, account: &AccountName, path: &str, replaced: Option<BlobId>) -> bool {
    crate::files::occupant(state, account, path)
        .is_none_or(|entry| entry.file().is_some_and(|file| Some(file.blob) == replaced))
}

/// Whether any account has started to replace the file, however long ago. Its client may return to resume, even after the folder was
/// renamed or through another share, so only the contents and the last path component have to match.
pub fn is_being_replaced(state: &State, account: &AccountName, path: &FilePath) -> bool {
    let Some(file) = state.file(account, path).filter(|file| file.length > 0) else { return false };
    let first = (file.blob, AccountName::lowest(), UploadId(0));
    let attempts = state.uploads.attempts_by_replaced.range(first..).take_while(|(blob, ..)| *blob == file.blob);
    let mut rows = attempts.filter_map(|(_, account, id)| state.uploads.upload(account, *id));
    rows.any(|row| row.path.file_name() == path.file_name())
}

/// Finds room for one more mark. Marks have their own limit, since every overwrite in progress has one. Returns a mark to evict, if
/// needed: one with the same name, one whose file is gone, or the oldest lapsed one.
pub(super) fn check_marks(
    state: &State,
    account: &AccountName,
    path: &FilePath,
) -> Result<Option<UploadId>, Rejection> {
    let marks = || state.uploads.of_account(account).filter(|(_, row)| row.is_mark());
    if marks().count() < state.limits.marks {
        return Ok(None);
    }
    let is_gone = |row: &PartialUpload| row.replaced().is_some_and(|blob| !state.has_live_contents(blob));
    let useless = marks().find(|(_, row)| row.path == *path || is_gone(row));
    let lapsed = || marks().find(|(_, row)| matches!(row.condition, PutCondition::Lapsed(_)));
    let full = Rejection::Uploads(TooManyUploads { limit: state.limits.marks as u64 });
    useless.or_else(lapsed).map(|(id, _)| Some(id)).ok_or(full)
}

/// Ends the attempts on a path that now has a file. An attempt survives only if the file that it was going to replace has been put
/// back.
pub(crate) fn end_attempts(state: &mut State, account: &AccountName, path: &FilePath) {
    if state.uploads.is_empty() || !legacy::has_full_records(state) {
        return;
    }
    let lapsed = state.uploads.of_account(account).filter(|(_, row)| matches!(row.condition, PutCondition::Lapsed(_)));
    let Some(blob) = state.file(account, path).map(|file| file.blob) else { return };
    let rows =
        attempt_rows(state, account).chain(lapsed).filter(|(_, row)| row.path == *path && row.replaced() != Some(blob));
    for id in rows.map(|(id, _)| id).collect::<Vec<_>>() {
        drop_upload(state, account, id);
    }
}

/// A cancelled attempt lapses instead of being removed, because its client may still resume. Cancelling a lapsed attempt removes it.
pub(crate) fn cancel_for_administrator(
    state: &mut State,
    account: &AccountName,
    id: UploadId,
) -> Result<Outcome, Rejection> {
    let is_attempt =
        state.uploads.upload(account, id).is_some_and(|row| matches!(row.condition, PutCondition::Attempt(_)));
    let lapsed = lapsed(state, account, id).filter(|_| is_attempt);
    let outcome = cancel_upload(state, account, id)?;
    if let Some(row) = lapsed {
        state.uploads.put(account, id, row);
    }
    Ok(outcome)
}

/// The row that remains when an upload expires: a mark without bytes, if the contents that it was going to replace still exist.
pub(super) fn lapsed(state: &State, account: &AccountName, id: UploadId) -> Option<PartialUpload> {
    let row = state.uploads.upload(account, id)?;
    let replaced =
        row.replaced().filter(|blob| state.contents.clear_digest(*blob).is_some_and(|(length, _)| length > 0))?;
    Some(PartialUpload {
        condition: PutCondition::Lapsed(replaced),
        expires_ms: state.header.clock_ms + LAPSED_CHECK_MS,
        parts: Vec::new(),
        ..row.clone()
    })
}
