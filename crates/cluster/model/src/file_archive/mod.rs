//! The archive: references to the contents of received and sent files, which outlive the files' names and their transfers.
//!
//! ZIP files and backups are called archives too, and have nothing to do with this one. See `docs/design/file-archive.md`.
//!
//! | file | subject |
//! |---|---|
//! | `archived_file` | the rows |
//! | `keeping` | the arrivals and deliveries that add rows |
//! | `removal` | expiry, and removal by an administrator |
//! | `resending` | sending archived files to their destination again |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod archived_file;
mod keeping;
mod removal;
mod resending;
pub(crate) mod snapshot;

use std::ops::Deref;

use crate::ids::{BlobId, EventId, TransferId};
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::state::State;
use crate::table::Table;
use crate::transfers::Volume;

use crate::correction::Correction;
pub use archived_file::{ARCHIVE_DAYS_MAX, ArchivedArrival, ArchivedAs, ArchivedDelivery, ArchivedFile};
use keeping::OutgoingName;
pub(crate) use keeping::{keep_arrival, keep_late, keep_received, keep_sent, note_outgoing};
pub use removal::ArchiveSelection;
pub(crate) use removal::{ArchiveRemoval, drop_rejected, expire, note_release, remove_selected, work_on_removal};
pub use resending::last_sent_to;
pub(crate) use resending::resend;

/// The archived files, readable as a table by their numbers.
#[derive(Clone, Default)]
pub struct FileArchive {
    /// Each row holds one reference to its contents.
    rows: Table<u64, ArchivedFile>,
    /// At most one row. A number is never used again, so a request that waits for approval cannot hit another file.
    last_number: Table<(), u64>,
    /// The files that steps are about to send, by event, step and position.
    outgoing: Table<(EventId, u32, u32), OutgoingName>,
    // Derived from the tables, and not stored.
    index: ArchiveIndex,
}

#[derive(Clone, Default, PartialEq)]
struct ArchiveIndex {
    /// The second part is `true` for a sent file, so the received file of a transfer comes first.
    by_transfer: OrderedSet<(TransferId, bool, u64)>,
    by_expiry: OrderedSet<(u64, u64)>,
    references: OrderedMap<BlobId, u32>,
    volume: Volume,
}

impl ArchiveIndex {
    fn of(rows: &Table<u64, ArchivedFile>) -> Self {
        let mut index = Self::default();
        rows.iter().for_each(|(number, row)| index.add(*number, row));
        index
    }

    fn add(&mut self, number: u64, row: &ArchivedFile) {
        self.by_transfer.insert((row.transfer, row.delivery().is_some(), number));
        self.by_expiry.insert((row.promised_until_ms(), number));
        *self.references.get_or_default(&row.blob) += 1;
        self.volume = self.volume.plus(Volume::of_file(row.length));
    }

    fn remove(&mut self, number: u64, row: &ArchivedFile) {
        self.by_transfer.remove(&(row.transfer, row.delivery().is_some(), number));
        self.by_expiry.remove(&(row.promised_until_ms(), number));
        if let Some(count) = self.references.remove(&row.blob).filter(|count| *count > 1) {
            self.references.insert(row.blob, count - 1);
        }
        self.volume = self.volume.minus(Volume::of_file(row.length));
    }
}

impl FileArchive {
    /// The number of archived files, and the sum of their lengths. Contents that several rows share are stored only once.
    pub fn volume(&self) -> Volume {
        self.index.volume
    }

    /// The received file of a transfer, and then its sent files in the order of their delivery.
    pub fn of_transfer(&self, id: TransferId) -> impl DoubleEndedIterator<Item = (u64, &ArchivedFile)> {
        let numbers = self.index.by_transfer.range((id, false, 0)..=(id, true, u64::MAX));
        numbers.filter_map(|(.., number)| Some((*number, self.rows.get(number)?)))
    }

    pub fn received(&self, id: TransferId) -> Option<(u64, &ArchivedFile)> {
        self.of_transfer(id).next().filter(|(_, row)| row.delivery().is_none())
    }

    /// The number of rows that refer to these contents.
    pub(crate) fn references_to(&self, contents: BlobId) -> u32 {
        self.index.references.get(&contents).copied().unwrap_or(0)
    }

    /// Stores a row. The caller keeps the references to contents right.
    fn put(&mut self, number: u64, row: ArchivedFile) {
        self.take(number);
        self.index.add(number, &row);
        self.rows.insert(number, row);
    }

    fn take(&mut self, number: u64) -> Option<BlobId> {
        let row = self.rows.remove(&number)?;
        self.index.remove(number, &row);
        Some(row.blob)
    }

    pub(crate) fn skip_numbers(&mut self, skipped: impl FnOnce(u64) -> u64) {
        let last = self.last_number.get(&()).copied().unwrap_or(0);
        self.last_number.insert((), skipped(last));
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.rows.change_all(|row| by.redate(&mut row.at_ms));
        self.index = ArchiveIndex::of(&self.rows);
    }
}

impl Deref for FileArchive {
    type Target = Table<u64, ArchivedFile>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl State {
    /// Whether anything but the archive refers to these contents. Otherwise their file has been deleted or replaced.
    pub fn has_live_contents(&self, contents: BlobId) -> bool {
        self.contents.row_of(contents).is_some_and(|row| row.references > self.archive.references_to(contents))
    }
}

pub(crate) fn archive_violation(state: &State) -> Option<String> {
    let archive = &state.archive;
    let has_contents = |row: &ArchivedFile| state.contents.clear_digest(row.blob) == Some((row.length, row.sha256));
    let problem = if archive.index != ArchiveIndex::of(&archive.rows) {
        "the indexes of the archive are wrong"
    } else if !archive.values().all(has_contents) {
        "the contents of an archived file are missing"
    } else if !archive.outgoing.iter().all(|((event, ..), _)| state.runs.rows().contains(event)) {
        "the archive awaits the delivery of a run that has ended"
    } else {
        return None;
    };
    Some(problem.to_owned())
}
