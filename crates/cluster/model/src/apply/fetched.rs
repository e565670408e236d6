//! Files fetched from sites. Each version is stored only once.

use crate::arrival::WayIn;
use crate::command::EncodedCommand;
use crate::command::FileStored;
use crate::event::{EventRecord, EventState};
use crate::ids::{BlobId, EventId, Sha256};
use crate::outcome::Rejection;
use crate::route_run::{DOWNLOADS_MAX, FetchedFile, RemoteFate};
use crate::state::State;

use super::numbering::Numbering;

/// The number of rows examined for each fetched file. Old rows are thus removed faster than new ones are added.
const EXAMINED_ROWS: usize = 8;
/// Longer than any path on a site.
const DOWNLOAD_PATH_BYTES_MAX: usize = 2048;

impl State {
    pub(super) fn store_fetched(
        &mut self,
        event: &EventRecord,
        key: (Sha256, Sha256),
        version: Sha256,
        modified_ms: Option<u64>,
        file: &EncodedCommand,
    ) -> Result<(), Rejection> {
        let Some(mut command) = file.decode_file() else { return Err(Rejection::NestedCommand) };
        let FileStored { account, path, blob, .. } = &mut command;
        // The file is only certain to be new if the attempt that saw it started after the deletion.
        let is_sent_again = |row: &FetchedFile| {
            row.fate == RemoteFate::Deleted
                && matches!(event.state, EventState::Leased(lease) if lease.granted_ms > row.since_ms)
        };
        if self.fetched.get(&key).is_some_and(|row| row.version == version && !is_sent_again(row)) {
            return Ok(());
        }
        self.forget_deleted_files(version);
        self.fetched.insert(
            key,
            FetchedFile { version, blob: *blob, fate: RemoteFate::Present, since_ms: self.header.clock_ms },
        );
        // The route is chosen by the name that the file has at its source.
        let (account, wanted) = (account.clone(), path.clone());
        *path = if self.has_arrivals() {
            self.free_name(&account, &wanted)?
        } else {
            self.unused_name(&mut Numbering::default(), (&account, &wanted), *blob)?
        };
        let target = self.check_file(&command, (WayIn::Fetch, &wanted), 0, false)?;
        let modified_ms = modified_ms.filter(|time_ms| self.check_time(Some(*time_ms)).is_ok());
        self.record_file(&command, target.modified_at(modified_ms));
        Ok(())
    }

    /// A folder that is named after a date is never listed again, so listings cannot remove its rows. Keys are hashes, so any hash is a
    /// random starting point for this search.
    fn forget_deleted_files(&mut self, place: Sha256) {
        let rows = self.fetched.range((place, place)..).chain(self.fetched.range(..(place, place))).take(EXAMINED_ROWS);
        let old = rows.filter(|(_, row)| row.fate == RemoteFate::Deleted && row.is_long_gone(self.header.clock_ms));
        for key in old.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.fetched.remove(&key);
        }
    }

    /// The row has one path on each line. Paths on a site contain no control characters.
    pub(super) fn note_downloads<'a>(
        &mut self,
        event: EventId,
        files: impl Iterator<Item = (&'a String, Option<BlobId>)>,
    ) {
        let is_stored = |blob| self.blobs.has_contents(blob) || self.was_committed(blob);
        let open = files.filter(|(_, blob)| !blob.is_some_and(is_stored)).take(DOWNLOADS_MAX);
        let paths: Vec<_> =
            open.map(|(path, _)| crate::audit::shortened_to(path.clone(), DOWNLOAD_PATH_BYTES_MAX)).collect();
        if paths.is_empty() {
            self.downloads.remove(&event);
        } else {
            self.downloads.insert(event, paths.join("\n"));
        }
    }

    pub(super) fn seen_at_site(&mut self, source: Sha256, files: &[(Sha256, BlobId)], fate: RemoteFate) {
        let since_ms = self.header.clock_ms;
        for (name, blob) in files {
            let key = (source, *name);
            let Some(row) = self.fetched.get(&key).copied().filter(|row| row.blob == *blob) else { continue };
            if fate == RemoteFate::Missing && row.is_long_gone(since_ms) {
                self.fetched.remove(&key);
            } else if row.fate != fate && row.fate != RemoteFate::Deleted {
                self.fetched.insert(key, FetchedFile { fate, since_ms, ..row });
            }
        }
    }
}
