//! The erasure of an account's records. From the request on, readers hide those in the history, and no segment takes them. The primary then
//! removes them from the tables and rewrites the segments, and the last stage is an [erasure of the disks](crate::Erasure).

use serde::{Deserialize, Serialize};

use super::recording::drop_staged;
use super::{HistoryTables, Record, Stream};
use crate::command::Command;
use crate::ids::TransferId;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::table::Table;
use crate::{files, guards, tracking, transfers};

/// The rows of a table that one command looks at.
const VISITED_MAX: usize = 2048;

/// The latest erasure of the records under one name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordErasure {
    /// Counted from 1, over all accounts.
    pub number: u64,
    /// The records up to and including this time are erased.
    pub until_ms: u64,
    pub requested_ms: u64,
    /// The transfers that stay in the state, because their files are in progress, held or waiting. They never reach a segment.
    pub kept: u64,
    pub stage: ErasureStage,
    /// The last sequence number of each stream at the request.
    sequences: [u64; 4],
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErasureStage {
    /// The key of the next row to look at, in the transfer log, the waiting transfers and the activity log.
    Transfers(u64),
    Waiting(u64),
    Activity(u64),
    Segments,
    /// The number of the erasure of the disks.
    Disks(u64),
    /// The next position in the guards' judged and imported files. These stages come before `Segments`.
    JudgedNames(u64),
    ImportedNames(u64),
}

impl HistoryTables {
    pub fn erasures(&self) -> &Table<AccountName, RecordErasure> {
        &self.erasures
    }

    /// The number of the latest erasure; 0 if there has been none.
    pub fn last_erasure(&self) -> u64 {
        self.heads.get(&()).map_or(0, |head| head.last_erasure)
    }

    pub fn is_erased(&self, record: &Record) -> bool {
        record.owner().is_some_and(|(account, at_ms)| self.is_erased_at(account, at_ms))
    }

    pub fn is_erased_at(&self, account: &AccountName, at_ms: u64) -> bool {
        self.erasures.get(account).is_some_and(|row| at_ms <= row.until_ms)
    }

    /// The sequence number up to which a stream must be written, so that the open erasures can finish.
    pub fn erased_sequence(&self, stream: Stream) -> u64 {
        let latest = self.open_erasures.last().and_then(|(_, account)| self.erasures.get(account));
        latest.map_or(0, |row| row.sequences[stream as usize])
    }

    /// Entries up to this position leave the feed as soon as they are written.
    pub(crate) fn erased_position(&self) -> u64 {
        self.heads.get(&()).map_or(0, |head| head.erased_position)
    }
}

/// Whether no node and no object store has a byte of the records any more, apart from the [kept](RecordErasure::kept) transfers.
pub fn is_erasure_finished(state: &State, row: &RecordErasure) -> bool {
    matches!(row.stage, ErasureStage::Disks(number) if state.encryption.is_erased(number))
}

/// Whether downloads of a transfer's file may have been erased with the records of another account: a receiver, or any account if the
/// file may have been in a shared folder.
pub fn may_lack_erased_downloads(state: &State, row: &transfers::Transfer) -> bool {
    let history = &state.history;
    let receivers = row.receivers();
    let mut owners = receivers.iter().map(|receiver| &receiver.account).chain([&row.account]);
    receivers.iter().any(|receiver| history.is_erased_at(&receiver.account, receiver.at_ms))
        || (history.erasures.values().any(|erasure| erasure.until_ms >= row.stored_ms)
            && owners.any(|owner| files::shares_folder(state, owner)))
}

pub(super) fn erase_records(
    state: &mut State,
    account: &AccountName,
    before_ms: Option<u64>,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    super::retention::begin(state, now_ms)?;
    state.advance_clock(now_ms);
    let requested_ms = state.header.clock_ms;
    let position = state.tracking.feed_position();
    let former = state.history.erasures.get(account).cloned();
    let until_ms = before_ms.map_or(requested_ms, |before_ms| before_ms.saturating_sub(1).min(requested_ms));
    let until_ms = until_ms.max(former.as_ref().map_or(0, |row| row.until_ms));
    let history = &mut state.history;
    let number = history.last_erasure() + 1;
    history.heads.update(&(), |head| (head.last_erasure, head.erased_position) = (number, position));
    let last = |stream: Stream| if stream == Stream::Feed { position } else { history.stream_head(stream).last };
    let sequences = Stream::ALL.map(last);
    let stage = ErasureStage::Transfers(0);
    let row = RecordErasure { number, until_ms, requested_ms, kept: 0, stage, sequences };
    history.erasures.insert(account.clone(), row);
    if let Some(former) = former {
        history.open_erasures.remove(&former.number);
    }
    history.open_erasures.insert(number, account.clone());
    super::flawed_periods::note_erased_work(state, account, until_ms);
    drop_staged(state, u64::MAX);
    // Advance the clock, so that the account's next record is later than the erasure.
    state.header.clock_ms += 1;
    Ok(Outcome::Version(number))
}

/// Whether only the disks still have the erased records.
fn has_left_segments(state: &State, row: &RecordErasure) -> bool {
    let history = &state.history;
    let feed = state.tracking.feed();
    let is_clear = |stream: Stream| {
        let sequence = row.sequences[stream as usize];
        history.numbered_unwritten(stream).next().is_none_or(|(oldest, _)| oldest > sequence)
            && history.segments_to_erase(stream).next().is_none_or(|segment| segment.erasure >= row.number)
    };
    // The newest entry never leaves the feed. After a request, that is at least the request's own audit row.
    let has_left_feed =
        feed.len() <= 1 || feed.first().is_some_and(|(first, _)| *first > row.sequences[Stream::Feed as usize]);
    has_left_feed && Stream::ALL.into_iter().all(is_clear)
}

/// The oldest erasure that can make progress.
fn next_erasure(state: &State) -> Option<(&AccountName, &RecordErasure)> {
    let open = state.history.open_erasures.values();
    let mut rows = open.filter_map(|account| Some((account, state.history.erasures.get(account)?)));
    rows.find(|(_, row)| row.stage != ErasureStage::Segments || has_left_segments(state, row))
}

/// Whether [`AdvanceErasures`](crate::HistoryCommand::AdvanceErasures) would do anything.
pub fn can_advance_erasures(state: &State) -> bool {
    next_erasure(state).is_some()
}

pub(super) fn advance_erasures(state: &mut State, now_ms: u64) -> Result<Outcome, Rejection> {
    let Some((account, mut row)) = next_erasure(state).map(|(account, row)| (account.clone(), row.clone())) else {
        return Ok(Outcome::Done);
    };
    let until_ms = row.until_ms;
    let is_meant = |owner: Option<&AccountName>, at_ms: u64| owner == Some(&account) && at_ms <= until_ms;
    let is_own = |row: &transfers::Transfer| is_meant(Some(&row.account), row.stored_ms);
    row.stage = match row.stage {
        ErasureStage::Transfers(from) => {
            let (found, next) = look_at(state.transfers.range(TransferId(from)..).map(|(id, row)| (id.0, is_own(row))));
            let staying = found.into_iter().filter(|id| !transfers::evict_if_finished(state, TransferId(*id)));
            row.kept += staying.count() as u64;
            next.map_or(ErasureStage::Waiting(0), ErasureStage::Transfers)
        }
        ErasureStage::Waiting(from) => {
            let rows = transfers::waiting_transfers(state).range(TransferId(from)..);
            let (found, next) = look_at(rows.map(|(id, row)| (id.0, is_own(row))));
            row.kept += found.len() as u64;
            next.map_or(ErasureStage::Activity(0), ErasureStage::Waiting)
        }
        ErasureStage::Activity(from) => {
            let rows = state.tracking.activity().range(from..);
            let (found, next) = look_at(rows.map(|(number, row)| (*number, is_meant(row.owner(), row.at_ms))));
            found.into_iter().for_each(|number| tracking::evict_activity(state, number));
            let after =
                if guards::has_names_to_erase(state) { ErasureStage::JudgedNames(0) } else { ErasureStage::Segments };
            next.map_or(after, ErasureStage::Activity)
        }
        ErasureStage::JudgedNames(from) => guards::erase_judged_names(state, &account, until_ms, from)
            .map_or(ErasureStage::ImportedNames(0), ErasureStage::JudgedNames),
        ErasureStage::ImportedNames(from) => guards::erase_imported_names(&mut state.guards, &account, until_ms, from)
            .map_or(ErasureStage::Segments, ErasureStage::ImportedNames),
        ErasureStage::Segments | ErasureStage::Disks(_) => {
            state.dispatch(&Command::erase(now_ms))?;
            state.history.open_erasures.remove(&row.number);
            ErasureStage::Disks(state.encryption.erasure().number)
        }
    };
    state.history.erasures.insert(account, row);
    Ok(Outcome::Done)
}

/// Returns the keys that are meant among the first rows, and the key at which to continue.
fn look_at(mut rows: impl Iterator<Item = (u64, bool)>) -> (Vec<u64>, Option<u64>) {
    let found = rows.by_ref().take(VISITED_MAX).filter(|(_, is_meant)| *is_meant).map(|(key, _)| key).collect();
    (found, rows.next().map(|(key, _)| key))
}
