//! The records that are still in the state: in their logs, or on their way into a segment.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use flotilla_model::{Activity, Record, State, Stream, Transfer, TransferId, history, transfers};

use super::{Order, Query};

/// The number of an activity is the log's time in microseconds, or higher. Its own time comes from a node's clock, which may be this much
/// ahead.
const CLOCK_TOLERANCE_MS: u64 = 600_000;

#[derive(Clone, Copy)]
pub(super) enum Row<'a> {
    Transfer(&'a Transfer),
    Activity(&'a Activity),
}

type Rows<'a> = Box<dyn Iterator<Item = (u64, Row<'a>)> + 'a>;

impl<'a> Row<'a> {
    /// The row of a record that has left its log, unless the record is erased, or has expired.
    pub(super) fn if_kept(record: &'a Record, state: &State, expired_before_ms: u64) -> Option<Self> {
        let row = match record {
            Record::Transfer(row) => Self::Transfer(row),
            Record::Activity { row, .. } => Self::Activity(row),
            _ => return None,
        };
        (record.touched_ms() >= expired_before_ms && !state.history.is_erased(record)).then_some(row)
    }

    /// Whether the row has the query's period and owner.
    pub(super) fn is_asked_for(self, query: &Query) -> bool {
        let (at_ms, account, is_own) = match self {
            Self::Transfer(row) => (row.stored_ms, &row.account, !row.is_run()),
            Self::Activity(row) => (row.at_ms, &row.account, !row.is_refusal()),
        };
        query.overlaps(at_ms, at_ms) && query.owner.as_ref().is_none_or(|owner| is_own && owner == account)
    }
}

/// The rows in the query's order.
pub(super) fn rows<'a>(state: &'a State, stream: Stream, query: &'a Query, keys: RangeInclusive<u64>) -> Rows<'a> {
    let unwritten = unwritten(state, stream, query, &keys);
    let logged = if stream == Stream::Transfers {
        logged_transfers(state, query, keys)
    } else {
        logged_activity(state, query, keys)
    };
    Box::new(merged(logged, unwritten, query.order).filter(move |(_, row)| row.is_asked_for(query)))
}

fn logged_transfers<'a>(state: &'a State, query: &'a Query, keys: RangeInclusive<u64>) -> Rows<'a> {
    let ids = TransferId(*keys.start())..=TransferId(*keys.end());
    let order = query.order;
    let keyed = |row: &'a Transfer| (row.id.0, Row::Transfer(row));
    let logged = match &query.owner {
        Some(owner) => {
            let own = state.transfers.of_account(owner, TransferId(keys.end().saturating_add(1)));
            from_newest(Box::new(own.map(keyed)), *keys.start(), order)
        }
        None => in_order(state.transfers.range(ids.clone()).map(move |(_, row)| keyed(row)), order),
    };
    let waiting = transfers::waiting_transfers(state).range(ids).map(move |(_, row)| keyed(row));
    merged(logged, in_order(waiting, order), order)
}

fn logged_activity<'a>(state: &'a State, query: &'a Query, keys: RangeInclusive<u64>) -> Rows<'a> {
    let earliest = query.since_ms.unwrap_or(0).saturating_sub(CLOCK_TOLERANCE_MS).saturating_mul(1000);
    let lowest = earliest.clamp(*keys.start(), *keys.end());
    let highest = *keys.end();
    match &query.owner {
        Some(owner) => {
            let own = state.tracking.actions_of(owner, highest.saturating_add(1));
            from_newest(Box::new(own.map(|(number, row)| (number, Row::Activity(row)))), lowest, query.order)
        }
        None => {
            let rows = state.tracking.activity().range(lowest..=highest);
            in_order(rows.map(|(number, row)| (*number, Row::Activity(row))), query.order)
        }
    }
}

fn unwritten<'a>(state: &'a State, stream: Stream, query: &Query, keys: &RangeInclusive<u64>) -> Rows<'a> {
    let mut records: Vec<_> =
        state.history.unwritten(stream).rev().filter(|record| keys.contains(&record.key())).collect();
    // The sort is stable, so the latest version of a transfer comes first.
    records.sort_by_key(|record| Reverse(query.order.rank(record.key())));
    records.dedup_by_key(|record| record.key());
    let expired_before_ms = history::expired_before_ms(state, stream);
    let keyed = move |record: &'a Record| Some((record.key(), Row::if_kept(record, state, expired_before_ms)?));
    Box::new(records.into_iter().filter_map(keyed))
}

fn in_order<'a>(oldest_first: impl DoubleEndedIterator<Item = (u64, Row<'a>)> + 'a, order: Order) -> Rows<'a> {
    if order == Order::OldestFirst { Box::new(oldest_first) } else { Box::new(oldest_first.rev()) }
}

fn from_newest<'a>(newest_first: Rows<'a>, lowest: u64, order: Order) -> Rows<'a> {
    let rows = newest_first.take_while(move |(key, _)| *key >= lowest);
    if order == Order::NewestFirst {
        return Box::new(rows);
    }
    let mut rows: Vec<_> = rows.collect();
    rows.reverse();
    Box::new(rows.into_iter())
}

/// If both lists have a key, the first list's row wins.
fn merged<'a>(first: Rows<'a>, second: Rows<'a>, order: Order) -> Rows<'a> {
    let mut first = first.peekable();
    let mut second = second.peekable();
    Box::new(std::iter::from_fn(move || {
        let Some(key) = first.peek().map(|(key, _)| *key) else { return second.next() };
        second.next_if(|(other, _)| *other == key);
        second.next_if(|(other, _)| order.rank(*other) > order.rank(key)).or_else(|| first.next())
    }))
}
