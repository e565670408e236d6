//! The history: records that have left the state's tables, and the segments that hold them. See `docs/design/history.md`.
//!
//! A record is in one of three places: its own table, the *unwritten* records, or a segment. One command moves it from each place to the
//! next, so no failure can lose or double it. A segment is an ordinary blob.
//!
//! | file | subject |
//! |---|---|
//! | `command` | the commands |
//! | `record` | the records, and their streams |
//! | `unwritten` | records that wait for their segment, and the bound on them |
//! | `segment`, `recording` | the rows of segments; adding, replacing and discarding them |
//! | `amendments` | changes to transfers that have left the log |
//! | `open_transfers` | transfers that have left the log before their delivery |
//! | `flawed_periods` | periods whose deliveries are no longer on record as they were |
//! | `retention` | expiry by age, and the time from which the records are complete |
//! | `erasure` | the erasure of an account's records |
//! | `misdated` | the wrong dates that segments keep after a correction of the time |
//! | `snapshot` | the tables in a snapshot, their digests and their invariants |

mod amendments;
mod command;
mod erasure;
mod flawed_periods;
mod misdated;
mod open_transfers;
mod record;
mod recording;
mod retention;
mod segment;
pub(crate) mod snapshot;
mod unwritten;

use serde::{Deserialize, Serialize};

use crate::correction::Correction;
use crate::ids::{BlobId, TransferId};
use crate::names::AccountName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::table::Table;

pub use amendments::AMENDED_MAX;
pub(crate) use amendments::{Amendment, amend, amend_later, apply_amendments, recall};
pub use command::HistoryCommand;
pub use erasure::{ErasureStage, RecordErasure, can_advance_erasures, is_erasure_finished, may_lack_erased_downloads};
pub(crate) use flawed_periods::{RecordFlaw, note_corrected_clock, note_flaw};
pub use record::{As2Detail, As2Record, Record, Stream};
pub(crate) use recording::give_up_segment;
pub use recording::{NewSegment, SegmentChange, SegmentFinding, SegmentStep, WRITTEN_MAX, is_known_as_deleted};
pub(crate) use retention::expire;
pub use retention::{CoverageStart, StartCause, coverage_start, expired_before_ms, retention_ms};
pub(crate) use retention::{may_recall, predates_history};
pub use segment::{Segment, StreamTotals};
pub use unwritten::{Backlog, LossCause, LostRecords, backlog, backlog_of, due_records};
pub(crate) use unwritten::{keep, keep_as2, keep_transfer, unwritten_max};

/// The tables of the history. All are empty until [`HistoryCommand::BeginHistory`].
#[derive(Clone, Default)]
pub struct HistoryTables {
    /// At most one row.
    heads: Table<(), Head>,
    /// By sequence number. The feed's unwritten entries stay in the feed.
    unwritten: Table<(Stream, u64), unwritten::UnwrittenRecord>,
    /// By [`Segment::last`].
    segments: Table<(Stream, u64), Segment>,
    /// Blobs that wait for the reserves before they become segments, each with its time.
    staged: Table<BlobId, u64>,
    /// The contents of the latest segments that were replaced. See [`HistoryTables::has_replaced`].
    replaced: Table<u64, BlobId>,
    losses: Table<(Stream, u64), LostRecords>,
    amendments: Table<(TransferId, u64), Amendment>,
    erasures: Table<AccountName, RecordErasure>,
    open_transfers: crate::indexed_table::IndexedTable<TransferId, open_transfers::OpenTransfer>,
    flawed_periods: Table<flawed_periods::FlawKey, flawed_periods::FlawedPeriod>,
    // Derived from the tables, and not stored.
    totals: [StreamTotals; 4],
    by_contents: OrderedMap<BlobId, (Stream, u64)>,
    by_erasure: OrderedSet<(Stream, u64, u64)>,
    unwritten_transfers: OrderedMap<TransferId, u64>,
    open_erasures: OrderedMap<u64, AccountName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Head {
    begun_ms: u64,
    streams: [StreamHead; 4],
    last_erasure: u64,
    /// The feed's position at the latest erasure. Entries up to it leave the feed as soon as they are written.
    erased_position: u64,
    /// The highest number of an activity row that has left its table.
    last_activity: u64,
    /// Why the primary cannot write.
    failure: Option<String>,
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    misdated: misdated::MisdatedPeriods,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StreamHead {
    /// The last sequence number that was assigned. The feed uses its positions instead.
    last: u64,
    /// No record up to this sequence number waits for a segment.
    written: u64,
    /// A limit on rows may have dropped records before this time, when there was no history yet.
    limited_ms: u64,
    /// Records before this time have expired.
    expired_ms: u64,
}

impl HistoryTables {
    pub fn is_begun(&self) -> bool {
        !self.heads.is_empty()
    }

    /// Why the primary's last attempt to write a segment failed.
    pub fn failure(&self) -> Option<&str> {
        self.heads.get(&())?.failure.as_deref()
    }

    /// The sequence number up to which no record waits for a segment.
    pub fn written(&self, stream: Stream) -> u64 {
        self.stream_head(stream).written
    }

    pub fn totals(&self, stream: Stream) -> StreamTotals {
        self.totals[stream as usize]
    }

    /// No new activity row may take this number or a lower one, even if the clock was set back.
    pub(crate) fn last_activity(&self) -> u64 {
        self.heads.get(&()).map_or(0, |head| head.last_activity)
    }

    fn stream_head(&self, stream: Stream) -> StreamHead {
        self.heads.get(&()).map(|head| head.streams[stream as usize]).unwrap_or_default()
    }

    fn change_stream_head(&mut self, stream: Stream, change: impl FnOnce(&mut StreamHead)) {
        self.heads.update(&(), |head| change(&mut head.streams[stream as usize]));
    }

    /// The records in segments keep their dates.
    pub(crate) fn redate(&mut self, by: Correction) {
        self.heads.change_all(|head| {
            by.redate(&mut head.begun_ms);
            for stream in &mut head.streams {
                by.redate(&mut stream.limited_ms);
                // A time that was computed from the wrong clock must not hide the records that are still to come.
                stream.expired_ms = stream.expired_ms.min(by.to_ms);
            }
        });
        self.unwritten.change_all(|row| row.redate(by));
        self.open_transfers.change_all(|row| {
            by.redate(&mut row.stored_ms);
            by.redate(&mut row.touched_ms);
        });
        self.flawed_periods.change_all(|row| {
            by.redate(&mut row.first_ms);
            by.redate(&mut row.last_ms);
        });
        self.amendments.change_all(|row| {
            if let Amendment::Note(crate::transfers::TransferNote::Fact(fact)) = row {
                fact.redate(by);
            }
        });
        self.staged.change_all(|since_ms| by.redate(since_ms));
        self.erasures.change_all(|row| {
            by.redate(&mut row.until_ms);
            by.redate(&mut row.requested_ms);
        });
    }
}
