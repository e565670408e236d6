//! Files fetched from sites. Each version is stored only once.

use super::run::{DOWNLOADS_MAX, RemoteFate};
use super::{FetchedFile, Runs};
use crate::command::EncodedCommand;
use crate::files::{self, Numbering, WayIn};
use crate::ids::{BlobId, EventId, Sha256};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventRecord, EventState};
use crate::state::State;
use crate::table::Table;
use crate::text::shortened_to;
use crate::{FileStored, encryption, legacy};

/// The number of rows examined for each fetched file. Old rows are thus removed faster than new ones are added.
const EXAMINED_ROWS: usize = 8;
/// A monthly schedule needs the row of a deleted file at its next run, to recognise the file in a recycle bin.
const DELETED_ROW_AGE_MS: u64 = 35 * 86_400_000;
/// Longer than a year, so that a name is also protected if its files are annual.
const UNSEEN_NAME_AGE_MS: u64 = 400 * 86_400_000;
/// Longer than any path on a site.
const DOWNLOAD_PATH_BYTES_MAX: usize = 2048;

impl Runs {
    pub(crate) fn has_recent_fetch(&self, key: Sha256, now_ms: u64) -> bool {
        self.fetched
            .get(&(FetchedFile::RECENT_FILES, key))
            .is_some_and(|row| now_ms < row.since_ms + DELETED_ROW_AGE_MS)
    }

    pub(crate) fn remember_fetch(&mut self, key: Sha256, row: FetchedFile) {
        let key = (FetchedFile::RECENT_FILES, key);
        self.fetched.insert(key, row);
        self.forget_deleted_files(key, row.since_ms, true);
    }

    /// A folder that is named after a date is never listed again, so listings cannot remove its rows. Keys are hashes, so any hash is a
    /// random starting point for this search.
    fn forget_deleted_files(&mut self, start: (Sha256, Sha256), now_ms: u64, has_long_memory: bool) {
        let is_old = |row: &FetchedFile| {
            if has_long_memory { row.since_ms + DELETED_ROW_AGE_MS <= now_ms } else { row.is_long_gone(now_ms) }
        };
        let rows = self.fetched.range(start..).chain(self.fetched.range(..start)).take(EXAMINED_ROWS);
        let old = rows.filter(|(_, row)| row.fate == RemoteFate::Deleted && is_old(row));
        for key in old.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.fetched.remove(&key);
        }
    }

    pub(super) fn seen_at_site(&mut self, source: Sha256, files: &[(Sha256, BlobId)], fate: RemoteFate, since_ms: u64) {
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

    /// A mark is a row without contents. No listing uses its source, so only marks of unseen names and open removals are ever forgotten.
    pub(super) fn mark_at_site(&mut self, key: (Sha256, Sha256), version: Sha256, now_ms: u64) {
        let row = FetchedFile { version, blob: BlobId(0), fate: RemoteFate::Present, since_ms: 0, checksum: None };
        let is_temporary = [FetchedFile::UNSEEN_NAMES, FetchedFile::OPEN_REMOVALS].contains(&key.0);
        if is_temporary && version == FetchedFile::FREE_NAME {
            self.take_mark(key.0, key.1);
        } else if key.0 != FetchedFile::UNSEEN_NAMES {
            self.fetched.insert(key, row);
        } else {
            let version = self.user_of_unseen_name(key.1, now_ms).unwrap_or(version);
            self.forget_unseen_names(key.1, now_ms);
            self.fetched.insert(key, FetchedFile { version, since_ms: now_ms, ..row });
        }
    }

    /// The value of the mark that keeps this name.
    pub fn user_of_unseen_name(&self, name: Sha256, now_ms: u64) -> Option<Sha256> {
        let row = self.fetched.get(&(FetchedFile::UNSEEN_NAMES, name))?;
        (now_ms < row.since_ms + UNSEEN_NAME_AGE_MS).then_some(row.version)
    }

    fn forget_unseen_names(&mut self, start: Sha256, now_ms: u64) {
        let rows = self.fetched.range((FetchedFile::UNSEEN_NAMES, start)..).take(EXAMINED_ROWS);
        let old =
            rows.filter(|(key, row)| key.0 == FetchedFile::UNSEEN_NAMES && row.since_ms + UNSEEN_NAME_AGE_MS <= now_ms);
        for key in old.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.fetched.remove(&key);
        }
    }

    /// Removes a mark that counts for one file, and returns whether it existed.
    pub(crate) fn take_mark(&mut self, source: Sha256, name: Sha256) -> bool {
        let exists = self.fetched.contains(&(source, name));
        if exists {
            self.fetched.remove(&(source, name));
        }
        exists
    }

    pub(crate) fn note_late_fetch(&mut self, key: (Sha256, Sha256), row: FetchedFile) -> Result<(), Rejection> {
        match self.fetched.get(&key) {
            Some(own) if key.0 != FetchedFile::RECENT_FILES && own.version == row.version && own.blob != row.blob => {
                return Err(Rejection::ConditionFailed);
            }
            // The new site has fetched a later version.
            Some(own) if own.since_ms > row.since_ms => {}
            _ => self.fetched.insert(key, row),
        }
        Ok(())
    }

    pub(crate) fn forget_all_downloads(&mut self) {
        self.downloads = Table::default();
    }
}

impl State {
    /// Whether the gate holds the [repetitions](FetchedFile::is_repeated_by) that this run fetches. Files that are passed on start no route.
    pub fn holds_repeated_fetches(&self, event: &EventRecord) -> bool {
        self.parameters.asks_when_in_doubt() && !event.route.passes_on()
    }
}

pub(super) fn store_fetched(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    key: (Sha256, Sha256),
    version: Sha256,
    modified_ms: Option<u64>,
    file: &EncodedCommand,
) -> Result<(), Rejection> {
    let Some((mut command, None)) = file.decode_file() else { return Err(Rejection::NestedCommand) };
    let is_compared = command.length > 0
        && state.holds_repeated_fetches(event)
        && state.formats().has(crate::Feature::OutsideServers);
    let may_have_amount = state.runs.take_mark(FetchedFile::DOWNLOADS_WITH_AMOUNTS, command.sha256);
    let listed = is_compared.then(|| command.clone());
    let FileStored { account, path, blob, sha256, length, .. } = &mut command;
    // The file is only certain to be new if the attempt that saw it started after the deletion.
    let is_sent_again = |row: &FetchedFile| {
        row.fate == RemoteFate::Deleted
            && matches!(event.state, EventState::Leased(lease) if lease.granted_ms > row.since_ms)
    };
    if state.runs.fetched.get(&key).is_some_and(|row| row.version == version && !is_sent_again(row)) {
        return Ok(());
    }
    let earlier = state.runs.fetched.get(&key);
    let earlier_blob = earlier.map(|row| row.blob);
    let may_repeat = earlier.is_some_and(|row| crate::gate::may_repeat_old_fetch(state, row, *sha256));
    let is_held_repetition =
        earlier.is_some_and(|row| row.is_repeated_by(*sha256, *length)) && state.holds_repeated_fetches(event);
    let has_long_memory = state.formats().has(crate::Feature::OutsideServers);
    state.runs.forget_deleted_files((version, version), state.header.clock_ms, has_long_memory);
    let checksum = legacy::has_gate(state).then_some(*sha256);
    let since_ms = state.header.clock_ms;
    state.runs.fetched.insert(key, FetchedFile { version, blob: *blob, fate: RemoteFate::Present, since_ms, checksum });
    // The route is chosen by the name that the file has at its source.
    let account = account.clone();
    let wanted = path.clone();
    let way = if event.route.passes_on() { WayIn::PassOn } else { WayIn::Fetch };
    // The old server may write the same name every day. A file that the partner has not collected must not be lost by that.
    let is_collected = || state.file(&account, &wanted).is_some_and(|file| super::is_collected(state, &account, file));
    // An equal one takes the place of its last version, so that the partner does not get it twice.
    let equal = || {
        let numbered = earlier_blob.and_then(|blob| state.transfers.upload_of(blob)).map(|row| &row.path);
        let is_equal = |name: &&_| state.file(&account, name).is_some_and(|file| file.sha256 == *sha256);
        numbered.into_iter().chain([&wanted]).find(is_equal).cloned()
    };
    *path = if let Some(equal) = (way == WayIn::PassOn && has_long_memory).then(equal).flatten() {
        equal
    } else if way == WayIn::PassOn && is_collected() {
        wanted.clone()
    } else if legacy::has_arrivals(state) {
        files::free_name(state, &account, &wanted)?
    } else {
        files::unused_name(state, &mut Numbering::default(), &account, &wanted, *blob)?
    };
    if way == WayIn::PassOn {
        command.protocol = crate::Protocol::PassOn;
    }
    let target = files::check_file(state, &command, way, &wanted, 0, false)?;
    let listed_ms = modified_ms;
    let modified_ms = modified_ms.filter(|time_ms| files::check_time(state, Some(*time_ms)).is_ok());
    let stored = files::record_file(state, &command, target.modified_at(modified_ms));
    if let Outcome::FileStored { transfer, .. } = stored {
        let is_marked = state.runs.take_mark(FetchedFile::UNCERTAIN_DOWNLOADS, command.sha256);
        let is_recent = listed
            .is_some_and(|file| crate::gate::note_recent_fetch(state, transfer, &file, listed_ms, may_have_amount));
        if may_repeat || ((is_held_repetition || is_recent) && !is_marked) {
            crate::gate::note_old_fetch(&mut state.gate, transfer, command.blob);
        }
        if is_marked {
            crate::gate::note_uncertain_download(&mut state.gate, transfer, command.blob);
        }
        let is_doubted = crate::recovery::take_fetch_doubt(state, event, step, key.1, modified_ms);
        if is_doubted {
            crate::gate::note_refetched_file(&mut state.gate, transfer, command.blob);
        }
    }
    Ok(())
}

/// The row has one path on each line. Paths on a site contain no control characters.
pub(super) fn note_downloads<'a>(
    state: &mut State,
    event: EventId,
    files: impl Iterator<Item = (&'a String, Option<BlobId>)>,
) {
    let is_stored = |blob| state.contents.has_contents(blob) || encryption::was_committed(state, blob);
    let open = files.filter(|(_, blob)| !blob.is_some_and(is_stored)).take(DOWNLOADS_MAX);
    let paths: Vec<_> = open.map(|(path, _)| shortened_to(path.clone(), DOWNLOAD_PATH_BYTES_MAX)).collect();
    if paths.is_empty() {
        state.runs.downloads.remove(&event);
    } else {
        state.runs.downloads.insert(event, paths.join("\n"));
    }
}
