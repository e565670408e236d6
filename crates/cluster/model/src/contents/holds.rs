//! Rows that last as long as their contents: holds for a scanner, and the transfers of waiting files that have left the log.

use super::Contents;
use crate::ids::BlobId;
use crate::names::IntegrationName;
use crate::transfers::Transfer;

impl Contents {
    /// Whether contents are waiting for a scanner or were rejected by it. Partners and later steps cannot access them.
    pub fn is_held(&self, blob: BlobId) -> bool {
        self.held.contains(&blob)
    }

    /// Withholds contents from partners until the scanner releases them.
    pub(crate) fn hold(&mut self, blob: BlobId, scanner: IntegrationName) {
        self.held.insert(blob, scanner);
    }

    /// Returns whether the contents were held.
    pub(crate) fn end_hold(&mut self, blob: BlobId) -> bool {
        self.held.remove(&blob).is_some()
    }

    /// Keeps the row of a waiting file for as long as its contents exist.
    pub(crate) fn keep_waiting_transfer(&mut self, row: Transfer) {
        self.waiting.insert(row);
    }

    /// Counts the file of a row that leaves the log, if the file `waits` and its row has no room.
    pub(crate) fn note_departed_row(&mut self, row: &Transfer, waits: bool) {
        if waits && self.waiting.is_full_for(&row.account) {
            self.waiting.omit(row);
        } else {
            self.waiting.forget_omitted(row.blob);
        }
    }

    /// Call this when work on a file without a row begins.
    pub(crate) fn forget_omitted(&mut self, contents: BlobId) {
        self.waiting.forget_omitted(contents);
    }

    pub(crate) fn take_waiting_transfer(&mut self, contents: BlobId) -> Option<Transfer> {
        self.waiting.remove(contents)
    }
}
