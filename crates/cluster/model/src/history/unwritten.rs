//! Records that wait for their segment. If no segment can be written, the oldest ones are given up at a bound, and the loss is recorded.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::retention::{expired_before_ms, note_expiry};
use super::{As2Detail, As2Record, HistoryTables, Record, RecordFlaw, Stream, note_flaw};
use crate::correction::Correction;
use crate::ids::TransferId;
use crate::parameter_names::{FEED_KEPT, FEED_MAX, HISTORY_UNWRITTEN, MAX_ACTIVITY, MAX_AS2_RECEIPTS, MAX_TRANSFERS};
use crate::state::State;
use crate::transfers::{Transfer, redate_transfer};

/// A segment is due at this number of records, however high the limits on rows are.
const DUE_MAX: u64 = 4096;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct UnwrittenRecord {
    since_ms: u64,
    pub(super) record: Record,
}

impl UnwrittenRecord {
    pub(super) fn redate(&mut self, by: Correction) {
        by.redate(&mut self.since_ms);
        match &mut self.record {
            Record::Transfer(row) => redate_transfer(Arc::make_mut(row), by),
            Record::Activity { row, .. } => by.redate(&mut Arc::make_mut(row).at_ms),
            Record::As2(row) => {
                let row = Arc::make_mut(row);
                by.redate(&mut row.at_ms);
                by.redate(&mut row.touched_ms);
            }
            Record::Feed { .. } => {}
        }
    }
}

/// Records that are gone before their time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LostRecords {
    pub records: u64,
    pub oldest_ms: u64,
    pub newest_ms: u64,
    /// The range of sequence numbers.
    pub first: u64,
    pub last: u64,
    pub cause: LossCause,
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LossCause {
    /// More than `History.maxUnwritten` records waited for a segment.
    Overflow,
    /// An administrator has discarded a damaged segment.
    Discarded,
}

/// Records that wait for a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backlog {
    pub records: u64,
    /// Since when the oldest one waits. `None` for the feed, whose entries wait for as long as it has room.
    pub since_ms: Option<u64>,
    /// Records are lost beyond this number.
    pub limit: u64,
}

/// The backlog of the stream that is nearest to its limit, and the longest wait in any stream.
pub fn backlog(state: &State) -> Backlog {
    let all = Stream::ALL.map(|stream| backlog_of(state, stream));
    let fullest = all.into_iter().max_by_key(|one| one.records * 1_000_000 / one.limit).unwrap_or(all[0]);
    Backlog { since_ms: all.iter().filter_map(|one| one.since_ms).min(), ..fullest }
}

pub fn backlog_of(state: &State, stream: Stream) -> Backlog {
    let history = &state.history;
    let limit = unwritten_max(state, stream);
    if stream == Stream::Feed && history.is_begun() {
        let records = state.tracking.feed_position().saturating_sub(history.written(stream));
        return Backlog { records: records.min(state.tracking.feed().len() as u64), since_ms: None, limit };
    }
    let since_ms = history.unwritten_rows(stream).next().map(|(_, row)| row.since_ms);
    Backlog { records: history.totals(stream).unwritten, since_ms, limit }
}

/// The number of unwritten records at which a segment is due. The limits on rows thereby still decide how much stays in memory.
pub fn due_records(state: &State, stream: Stream) -> u64 {
    let number = |name: &str, default: u64| state.parameters.number(name, default);
    let due = match stream {
        Stream::Transfers => number(MAX_TRANSFERS, 200_000) / 10,
        Stream::Activity => number(MAX_ACTIVITY, 100_000) / 10,
        // These records may have a receipt of several kilobytes.
        Stream::As2 => number(MAX_AS2_RECEIPTS, 50_000) / 50,
        // The feed keeps this many entries anyway, so a cluster with fewer needs no segment.
        Stream::Feed => return number(FEED_KEPT, 10_000).min(number(FEED_MAX, 1_000_000)).clamp(100, 4 * DUE_MAX),
    };
    due.clamp(1, DUE_MAX)
}

pub(crate) fn unwritten_max(state: &State, stream: Stream) -> u64 {
    let limit = state.parameters.number(HISTORY_UNWRITTEN, 1_000_000).max(1);
    if stream == Stream::Feed { limit.max(state.parameters.number(FEED_MAX, 1_000_000)) } else { limit }
}

impl HistoryTables {
    /// Oldest first. Empty for the feed.
    pub fn unwritten(&self, stream: Stream) -> impl DoubleEndedIterator<Item = &Record> {
        self.numbered_unwritten(stream).map(|(_, record)| record)
    }

    /// Like [`Self::unwritten`], with the sequence numbers.
    pub fn numbered_unwritten(&self, stream: Stream) -> impl DoubleEndedIterator<Item = (u64, &Record)> {
        self.unwritten_rows(stream).map(|(sequence, row)| (sequence, &row.record))
    }

    pub fn unwritten_transfer(&self, id: TransferId) -> Option<&Transfer> {
        let row = self.unwritten.get(&(Stream::Transfers, *self.unwritten_transfers.get(&id)?))?;
        if let Record::Transfer(row) = &row.record { Some(row) } else { None }
    }

    /// In the order in which they were recorded.
    pub fn losses(&self, stream: Stream) -> impl DoubleEndedIterator<Item = &LostRecords> {
        self.losses.range((stream, 0)..=(stream, u64::MAX)).map(|(_, row)| row)
    }

    fn unwritten_rows(&self, stream: Stream) -> impl DoubleEndedIterator<Item = (u64, &UnwrittenRecord)> {
        self.unwritten.range((stream, 0)..=(stream, u64::MAX)).map(|((_, sequence), row)| (*sequence, row))
    }

    pub(super) fn index_unwritten(&mut self, sequence: u64, record: &Record) {
        self.totals[record.stream() as usize].unwritten += 1;
        if let Record::Transfer(row) = record {
            self.unwritten_transfers.insert(row.id, sequence);
        }
    }

    fn take_unwritten(&mut self, stream: Stream, sequence: u64) -> Option<Arc<UnwrittenRecord>> {
        let row = self.unwritten.remove(&(stream, sequence))?;
        self.totals[stream as usize].unwritten -= 1;
        if let Record::Transfer(transfer) = &row.record {
            self.unwritten_transfers.remove(&transfer.id);
        }
        Some(row)
    }

    /// Removes the oldest unwritten record, unless its sequence number is above `last`.
    pub(super) fn take_oldest(&mut self, stream: Stream, last: u64) -> Option<(u64, Arc<UnwrittenRecord>)> {
        let sequence = self.unwritten_rows(stream).next().map(|(sequence, _)| sequence).filter(|one| *one <= last)?;
        Some((sequence, self.take_unwritten(stream, sequence)?))
    }

    /// Records the loss of one record from this period. The losses of one outage share a row.
    pub(crate) fn note_overflow(&mut self, stream: Stream, sequence: u64, oldest_ms: u64, newest_ms: u64) {
        let written = self.written(stream);
        let newest = self.losses.range((stream, 0)..=(stream, u64::MAX)).next_back();
        let ongoing = newest.filter(|(_, row)| row.cause == LossCause::Overflow && row.last >= written);
        if let Some(key) = ongoing.map(|(key, _)| *key) {
            self.losses.update(&key, |row| {
                row.records += 1;
                row.last = row.last.max(sequence);
                row.oldest_ms = row.oldest_ms.min(oldest_ms);
                row.newest_ms = row.newest_ms.max(newest_ms);
            });
        } else {
            let first = sequence;
            let last = sequence;
            let loss = LostRecords { records: 1, oldest_ms, newest_ms, first, last, cause: LossCause::Overflow };
            self.add_loss(stream, loss);
        }
    }

    pub(super) fn add_loss(&mut self, stream: Stream, loss: LostRecords) {
        let last = self.losses.range((stream, 0)..=(stream, u64::MAX)).next_back().map_or(0, |(key, _)| key.1);
        self.losses.insert((stream, last + 1), loss);
    }
}

/// Takes over a row that has left its table.
pub(crate) fn keep(state: &mut State, record: Record) {
    if let Record::Activity { number, .. } = &record {
        state.history.heads.update(&(), |head| head.last_activity = head.last_activity.max(*number));
    }
    if !state.history.is_begun() || state.history.is_erased(&record) {
        return;
    }
    let stream = record.stream();
    if record.touched_ms() < expired_before_ms(state, stream) {
        return note_expiry(&mut state.history, stream, record.touched_ms() + 1);
    }
    let limit = unwritten_max(state, stream);
    let since_ms = state.header.clock_ms;
    let history = &mut state.history;
    if let Record::Transfer(row) = &record
        && let Some(earlier) = history.unwritten_transfers.get(&row.id).copied()
    {
        history.take_unwritten(stream, earlier);
    }
    let sequence = history.stream_head(stream).last + 1;
    history.change_stream_head(stream, |head| head.last = sequence);
    history.index_unwritten(sequence, &record);
    history.unwritten.insert((stream, sequence), UnwrittenRecord { since_ms, record });
    // Two at a time, so that the table shrinks gradually under a lowered limit.
    for _ in 0..history.totals(stream).unwritten.saturating_sub(limit).min(2) {
        if let Some((sequence, row)) = state.history.take_oldest(stream, u64::MAX) {
            state.history.note_overflow(stream, sequence, row.record.at_ms(), row.record.at_ms());
            if stream == Stream::Transfers {
                note_flaw(state, RecordFlaw::Lost, None, row.record.at_ms()..=row.record.touched_ms());
            }
        }
    }
}

/// Takes over the newest version of a transfer that is not in the log.
pub(crate) fn keep_transfer(state: &mut State, row: Arc<Transfer>) {
    if state.history.is_begun() {
        crate::links::note_requested_file(state, &row);
        let has_upload = state.has_live_contents(row.blob);
        state.history.note_departure(&row, has_upload);
        if state.history.is_erased_at(&row.account, row.stored_ms) {
            note_flaw(state, RecordFlaw::Erased, Some(&row.account), 0..=row.touched_ms());
        }
        keep(state, Record::Transfer(row));
    }
}

/// Takes over an AS2 message of a transfer that is still in the log.
pub(crate) fn keep_as2(state: &mut State, transfer: TransferId, mut detail: As2Detail) {
    let Some(row) = state.transfers.get(&transfer) else { return };
    if let As2Detail::Dispatch(_, message) = &mut detail {
        message.transfers = vec![transfer];
        message.envelope = None;
    }
    let account = row.account.clone();
    let at_ms = row.stored_ms;
    let touched_ms = row.touched_ms();
    keep(state, Record::As2(Arc::new(As2Record { transfer, account, at_ms, touched_ms, detail })));
}
