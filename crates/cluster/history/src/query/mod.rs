//! The one query over the state and the segments. It offers each record once, in its newest version and in the order of ids.
//!
//! | file | subject |
//! |---|---|
//! | `request`, `coverage` | what a query asks for, and what its answer lacks |
//! | `recent` | the records that are still in the state |
//! | `search` | merges them with the segments, within a bound on work |
//! | `cursor` | reads the candidates of one segment |
//! | `period` | reads all transfers of a period, for a reconciliation |
//! | `versions` | finds out whether a later segment has a transfer too |

mod coverage;
mod cursor;
mod period;
mod recent;
mod request;
mod search;
mod versions;

use std::io;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{Activity, As2Record, Record, State, Stream, Transfer, TransferId};
use flotilla_pki::SecretHandle;

pub use self::coverage::{Coverage, Gap, GapCause};
use self::recent::Row;
pub use self::request::{Hint, Order, Query};
use self::search::Search;
use crate::index::{Index, IndexStatus};
use crate::segment::{self, MemoryStore, SegmentStore};

/// The time after which a search of segments ends and says how to continue.
const SEARCH_TIME: Duration = Duration::from_secs(3);
/// The records of segments without an index that one query reads instead. A new or merged segment therefore leaves no gap.
const UNINDEXED_RECORDS_MAX: u64 = 400_000;

/// A node's access to all records. Cheap to clone. The default has no segments, and reads the state alone.
///
/// All methods that read records block, so they must not run on an async thread.
#[derive(Clone)]
pub struct History {
    store: Arc<dyn SegmentStore>,
    index: Option<Arc<Index>>,
    search_time: Duration,
    unindexed_records_max: u64,
}

impl Default for History {
    fn default() -> Self {
        Self {
            store: Arc::new(MemoryStore::default()),
            index: None,
            search_time: SEARCH_TIME,
            unindexed_records_max: UNINDEXED_RECORDS_MAX,
        }
    }
}

impl History {
    /// Keeps the index in `folder`. Reads only its key, so that the size of the history does not delay a node's start.
    pub fn new(store: Arc<dyn SegmentStore>, folder: PathBuf, secrets: SecretHandle) -> io::Result<Self> {
        Ok(Self { store, index: Some(Arc::new(Index::new(folder, secrets)?)), ..Self::default() })
    }

    /// For tests: replaces the bounds on the work of a query.
    pub fn with_bounds(self, search_time: Duration, unindexed_records_max: u64) -> Self {
        Self { search_time, unindexed_records_max, ..self }
    }

    /// The source of the segments' bytes, for the readers of the feed. `None` if only the state can be read.
    pub fn segment_store(&self) -> Option<Arc<dyn SegmentStore>> {
        self.index.as_ref().map(|_| Arc::clone(&self.store))
    }

    /// Offers transfers until `visit` breaks.
    pub fn transfers(
        &self,
        state: &State,
        query: &Query,
        mut visit: impl FnMut(&Transfer) -> ControlFlow<()>,
    ) -> Coverage {
        self.search(state, Stream::Transfers, query, query.keys(), &mut |_, row| match row {
            Row::Transfer(row) => visit(row),
            Row::Activity(_) => ControlFlow::Continue(()),
        })
    }

    /// Offers logins, downloads and other activity with their numbers, until `visit` breaks.
    pub fn activity(
        &self,
        state: &State,
        query: &Query,
        mut visit: impl FnMut(u64, &Activity) -> ControlFlow<()>,
    ) -> Coverage {
        self.search(state, Stream::Activity, query, query.keys(), &mut |number, row| match row {
            Row::Activity(row) => visit(number, row),
            Row::Transfer(_) => ControlFlow::Continue(()),
        })
    }

    /// If the transfer is not found, the coverage gives the possible reasons.
    pub fn transfer(&self, state: &State, id: TransferId) -> (Option<Transfer>, Coverage) {
        if let Some(row) = state.transfer(id) {
            return (Some(row.clone()), Coverage::default());
        }
        let mut found = None;
        let coverage = self.look_up(state, Stream::Transfers, id.0, &mut |row| {
            if let Row::Transfer(row) = row {
                found = Some(row.clone());
            }
        });
        (found, coverage)
    }

    /// If the row is not found, the coverage gives the possible reasons.
    pub fn activity_row(&self, state: &State, number: u64) -> (Option<Activity>, Coverage) {
        if let Some(row) = state.tracking.activity().get(&number) {
            return (Some(row.clone()), Coverage::default());
        }
        let mut found = None;
        let coverage = self.look_up(state, Stream::Activity, number, &mut |row| {
            if let Row::Activity(row) = row {
                found = Some(row.clone());
            }
        });
        (found, coverage)
    }

    /// The AS2 messages of a transfer that have left the state's own tables.
    pub fn as2(&self, state: &State, transfer: &Transfer) -> (Vec<Arc<As2Record>>, Coverage) {
        let id = transfer.id;
        let losses = state.history.losses(Stream::As2);
        let losses = losses.filter(|lost| (lost.oldest_ms..=lost.newest_ms).contains(&transfer.stored_ms));
        let mut messages = Vec::new();
        let mut coverage = Coverage { losses: losses.cloned().collect(), ..Coverage::default() };
        match segment::find(&*self.store, state, Stream::As2, id.0) {
            Ok(records) => messages.extend(
                records.into_iter().filter_map(|record| if let Record::As2(row) = record { Some(row) } else { None }),
            ),
            Err(error) => {
                let asked =
                    state.history.segments(Stream::As2).filter(|one| (one.first_key..=one.last_key).contains(&id.0));
                coverage.gaps.extend(asked.map(|one| Gap::of(one, GapCause::of(&error))));
            }
        }
        (messages, coverage)
    }

    /// The progress of this node's index. Does not block.
    pub fn status(&self, state: &State) -> IndexStatus {
        self.index.as_ref().map(|index| index.status(state)).unwrap_or_default()
    }

    /// Deletes the index files of segments that are gone, and indexes the newest segment that needs it, if its file fits into
    /// `room_bytes`. Returns whether more may be left to do now. Several threads may call this at the same time.
    pub fn update_index(&self, state: &State, room_bytes: u64) -> bool {
        self.index.as_ref().is_some_and(|index| index.update(&*self.store, state, room_bytes))
    }

    /// For an erasure of the disks: succeeds only if the index has nothing of the segments that are gone.
    pub fn erase_obsolete_index(&self, state: &State) -> io::Result<()> {
        self.index.as_ref().map_or(Ok(()), |index| index.delete_obsolete_files(state))
    }

    fn look_up(&self, state: &State, stream: Stream, key: u64, take: &mut dyn FnMut(Row<'_>)) -> Coverage {
        let mut is_found = false;
        let mut stored_ms = 0;
        let mut coverage = self.search(state, stream, &Query::default(), Some(key..=key), &mut |_, row| {
            take(row);
            if let Row::Transfer(row) = row {
                stored_ms = row.stored_ms;
            }
            is_found = true;
            ControlFlow::Break(())
        });
        match (is_found, stream) {
            (false, _) => coverage,
            // A segment that cannot be read, or is lost, may have a later version.
            (true, Stream::Transfers) => {
                coverage.losses.retain(|lost| (lost.oldest_ms..=lost.newest_ms).contains(&stored_ms));
                Coverage { gaps: coverage.gaps, losses: coverage.losses, ..Coverage::default() }
            }
            (true, _) => Coverage::default(),
        }
    }

    fn search(
        &self,
        state: &State,
        stream: Stream,
        query: &Query,
        keys: Option<RangeInclusive<u64>>,
        visit: &mut dyn FnMut(u64, Row<'_>) -> ControlFlow<()>,
    ) -> Coverage {
        match keys {
            Some(keys) => Search::new(self, state, stream, query, keys).run(visit),
            None => Coverage::of_period(state, stream, query),
        }
    }
}

#[cfg(test)]
mod tests;
