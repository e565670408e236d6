//! How the state tracks attempts to upload a file over SFTP or FTPS.
//!
//! These clients have no upload id: they ask for a file's size and send the rest. An attempt that has not become a file must therefore be
//! visible under its name, or the client would append its bytes to an older file. An attempt is a set of upload rows with the same
//! `created_ms`. `docs/design/appending-and-resuming.md` describes the full model.

use crate::command::PutCondition;
use crate::folder::Entry;
use crate::ids::BlobId;
use crate::names::{AccountName, FilePath};
use crate::state::State;
use crate::upload::{LENGTH_UNKNOWN, PartialUpload, UploadId};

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
    /// All rows of the account's attempts, current or not.
    pub fn attempt_rows<'a>(
        &'a self,
        account: &'a AccountName,
    ) -> impl Iterator<Item = (UploadId, &'a PartialUpload)> + 'a {
        self.uploads_of(account).filter(|(_, row)| match row.condition {
            PutCondition::Attempt(_) => true,
            PutCondition::Any => row.length == LENGTH_UNKNOWN && row.transfer.is_none() && self.is_from_before(row),
            _ => false,
        })
    }

    /// Before the cluster recorded attempts, their rows looked like tus uploads without a length.
    fn is_from_before(&self, row: &PartialUpload) -> bool {
        !self.has_full_records() || self.attempts_since_ms().is_some_and(|since_ms| row.created_ms < since_ms)
    }

    /// Whether the name is free, or still refers to the file that an attempt started to replace.
    pub fn is_free_or_has(&self, account: &AccountName, path: &str, replaced: Option<BlobId>) -> bool {
        self.entry(account, path).is_none_or(|entry| entry.file().is_some_and(|file| Some(file.blob) == replaced))
    }

    /// The partial upload that the account sees in place of a file: the longest row of the newest attempt, unless a newer file has the
    /// name.
    pub fn shown_part<'a>(&'a self, account: &'a AccountName, path: &str) -> Option<&'a PartialUpload> {
        let rows = self.attempt_rows(account).map(|(_, row)| row).filter(|row| row.path.as_str() == path);
        let is_current = |row: &&PartialUpload| match (row.condition, self.entry(account, path)) {
            (PutCondition::Attempt(replaced), _) => self.is_free_or_has(account, path, replaced),
            (_, Some(Entry::File(file))) => row.created_ms >= file.arrived_ms,
            (_, entry) => entry.is_none(),
        };
        rows.max_by_key(|row| (row.created_ms, row.parts_bytes())).filter(is_current)
    }

    /// Whether any account has started to replace the file, however long ago. Its client may return to resume, even after the folder was
    /// renamed or through another share, so only the contents and the last path component have to match.
    pub fn is_being_replaced(&self, account: &AccountName, path: &FilePath) -> bool {
        let Some(file) = self.file(account, path).filter(|file| file.length > 0) else { return false };
        let first = (file.blob, AccountName::lowest(), UploadId(0));
        let attempts = self.attempts_by_replaced.range(first..).take_while(|(blob, ..)| *blob == file.blob);
        let mut rows = attempts.filter_map(|(_, account, id)| self.upload(account, *id));
        rows.any(|row| row.path.file_name() == path.file_name())
    }
}
