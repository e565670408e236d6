//! Merges the records of the state with those of the segments.
//!
//! The ranges of ids overlap, because records do not leave the state in order. A heap holds a bound for each segment, before which it has
//! no candidate. A segment is touched only when its bound is the next, so a full first page reads nothing old.

use std::collections::{BinaryHeap, HashMap, HashSet};
use std::ops::{ControlFlow, RangeInclusive};
use std::time::{Duration, Instant};

use flotilla_model::{Record, Segment, State, Stream, TransferId, history};

use super::cursor::Cursor;
use super::recent::{self, Row};
use super::versions::TransferIds;
use super::{Coverage, Gap, GapCause, Hint, History, Order, Query};
use crate::index::Plan;
use crate::segment::SegmentReader;

/// These limits bound the memory of a search. An open segment takes up to 200 KiB, and a set of ids usually a few.
const OPEN_SEGMENTS_MAX: usize = 256;
const ID_SETS_MAX: usize = 4096;
/// The rows of the state between two looks at the clock.
const TIMED_ROWS: u64 = 65_536;
/// After a read that took this long, as from an object store, several blocks are read at the same time.
const SLOW_READ: Duration = Duration::from_millis(10);
const CONCURRENT_READS: usize = 16;

pub(super) struct Search<'a> {
    history: &'a History,
    state: &'a State,
    stream: Stream,
    query: &'a Query,
    keys: RangeInclusive<u64>,
    plan: Plan,
    expired_before_ms: u64,
    /// Oldest first. The maps below are keyed by positions in this list.
    segments: Vec<&'a Segment>,
    cursors: HashMap<usize, Cursor<'a>>,
    transfer_ids: HashMap<usize, TransferIds>,
    /// The segments that are read in place of their index, and the records that further ones may have.
    unindexed: HashSet<usize>,
    unindexed_records_left: u64,
    are_reads_slow: bool,
    coverage: Coverage,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        history: &'a History,
        state: &'a State,
        stream: Stream,
        query: &'a Query,
        keys: RangeInclusive<u64>,
    ) -> Self {
        let owner = query.owner.as_ref().map_or(Hint::Any, |owner| Hint::Account(owner.to_string()));
        let has_keys = |segment: &&Segment| segment.first_key <= *keys.end() && segment.last_key >= *keys.start();
        Self {
            history,
            state,
            stream,
            query,
            plan: Plan::all(vec![Plan::of(&owner), Plan::of(&query.hint)]),
            expired_before_ms: history::expired_before_ms(state, stream),
            segments: state.history.segments(stream).filter(has_keys).collect(),
            keys,
            cursors: HashMap::new(),
            transfer_ids: HashMap::new(),
            unindexed: HashSet::new(),
            unindexed_records_left: history.unindexed_records_max,
            are_reads_slow: false,
            coverage: Coverage::of_period(state, stream, query),
        }
    }

    pub(super) fn run(mut self, visit: &mut dyn FnMut(u64, Row<'_>) -> ControlFlow<()>) -> Coverage {
        let order = self.query.order;
        let started = Instant::now();
        let mut recent = recent::rows(self.state, self.stream, self.query, self.keys.clone()).peekable();
        let mut bounds = self.first_bounds();
        let mut previous_rank = None;
        let mut rows = 0_u64;
        loop {
            let next = bounds.pop();
            while let Some((key, row)) = recent.next_if(|(key, _)| next.is_none_or(|(rank, _)| order.rank(*key) > rank))
            {
                if visit(key, row).is_break() {
                    return self.coverage;
                }
                rows += 1;
                if rows.is_multiple_of(TIMED_ROWS) && started.elapsed() >= self.history.search_time {
                    return Coverage { resume_after: Some(key), ..self.coverage };
                }
            }
            let Some((rank, position)) = next else { return self.coverage };
            // The search ends only between two ids, and only after it has passed one, so that a repetition always makes progress.
            if previous_rank.is_some_and(|previous| rank < previous) && started.elapsed() >= self.history.search_time {
                return Coverage { resume_after: Some(order.rank(rank + 1)), ..self.coverage };
            }
            previous_rank = Some(rank);
            let (record, bound) = self.advance(position, order.rank(rank));
            if let Some(record) = record
                && let Some(row) = self.row_to_offer(position, &record)
                && visit(record.key(), row).is_break()
            {
                return self.coverage;
            }
            bounds.extend(bound.map(|key| (order.rank(key).min(rank), position)));
        }
    }

    /// The rank of each segment's bound, and the segment's position.
    fn first_bounds(&self) -> BinaryHeap<(u64, usize)> {
        let order = self.query.order;
        let mut bounds = BinaryHeap::new();
        for (position, segment) in self.segments.iter().enumerate() {
            if segment.last_touched_ms >= self.expired_before_ms
                && self.query.overlaps(segment.oldest_ms, segment.newest_ms)
            {
                let first = order.first_of(segment.first_key, segment.last_key);
                bounds.push((order.rank(first.clamp(*self.keys.start(), *self.keys.end())), position));
            }
        }
        bounds
    }

    /// Takes one step in the segment whose bound is `key`: opens it, reads blocks, or takes a candidate. Also returns the new bound.
    fn advance(&mut self, position: usize, key: u64) -> (Option<Record>, Option<u64>) {
        let Some(cursor) = self.cursors.get_mut(&position) else { return (None, self.open(position, key)) };
        let record = cursor.take();
        if record.is_none() {
            let started = Instant::now();
            cursor.read(&*self.history.store, self.state, if self.are_reads_slow { CONCURRENT_READS } else { 1 });
            self.are_reads_slow = started.elapsed() >= SLOW_READ;
        }
        let bound = cursor.bound();
        let gap = cursor.gap.clone().filter(|_| record.is_none());
        if let Some(gap) = gap {
            self.report(gap);
        }
        if bound.is_none() {
            self.cursors.remove(&position);
        }
        (record, bound)
    }

    /// Opens a segment from `key` on, and returns its new bound. The segment itself is read only if the index has candidates.
    fn open(&mut self, position: usize, key: u64) -> Option<u64> {
        let segment = self.segments[position];
        let order = self.query.order;
        let index = self.history.index.as_deref();
        // One record that has left the state late is enough to stretch a segment's range over many others.
        if let Some(index) = index.filter(|_| key != order.first_of(segment.first_key, segment.last_key)) {
            let bound = index.bound_from(segment, key, order).filter(|bound| self.keys.contains(bound))?;
            if bound != key {
                return Some(bound);
            }
        }
        let mut candidates = None;
        if !matches!(self.plan, Plan::Everything) && !self.unindexed.contains(&position) {
            candidates = index.and_then(|index| index.candidates(segment, &self.plan));
            match &candidates {
                Some(set) if set.is_empty() => return None,
                Some(_) => {}
                None if segment.records <= self.unindexed_records_left => {
                    self.unindexed_records_left -= segment.records;
                    self.unindexed.insert(position);
                }
                None => {
                    let cause = index.and_then(|index| index.obstacle(segment));
                    self.coverage.add(Gap::of(segment, cause.unwrap_or(GapCause::Indexing)));
                    return None;
                }
            }
        }
        let opened = SegmentReader::open(&*self.history.store, self.state, segment);
        let reader = opened.map_err(|error| self.report(Gap::of(segment, GapCause::of(&error)))).ok()?;
        let keys = if order == Order::NewestFirst { *self.keys.start()..=key } else { key..=*self.keys.end() };
        let cursor = Cursor::new(segment, reader, self.query, keys, candidates);
        let bound = cursor.bound()?;
        if self.cursors.len() >= OPEN_SEGMENTS_MAX {
            self.close_furthest();
        }
        self.cursors.insert(position, cursor);
        Some(bound)
    }

    /// The segment's bound stays in the heap, so it is opened again from there.
    fn close_furthest(&mut self) {
        let rank = |cursor: &Cursor<'_>| cursor.bound().map(|key| self.query.order.rank(key));
        if let Some(position) =
            self.cursors.iter().min_by_key(|(_, cursor)| rank(cursor)).map(|(position, _)| *position)
        {
            self.cursors.remove(&position);
        }
    }

    fn row_to_offer<'r>(&mut self, position: usize, record: &'r Record) -> Option<Row<'r>> {
        let row = Row::if_kept(record, self.state, self.expired_before_ms)?;
        let is_offered = row.is_asked_for(self.query)
            && (self.stream != Stream::Transfers || !self.has_later_version(position, record.key()));
        is_offered.then_some(row)
    }

    fn has_later_version(&mut self, position: usize, id: u64) -> bool {
        let history = self.history;
        let state = self.state;
        if state.transfer(TransferId(id)).is_some() || state.history.unwritten_transfer(TransferId(id)).is_some() {
            return true;
        }
        for later in position + 1..self.segments.len() {
            let segment = self.segments[later];
            if (segment.first_key..=segment.last_key).contains(&id) {
                match self.ids_of(later).contains(&*history.store, state, segment, id) {
                    Ok(true) => return true,
                    Ok(false) => {}
                    Err(error) => self.report(Gap::of(segment, GapCause::of(&error))),
                }
            }
        }
        false
    }

    fn ids_of(&mut self, position: usize) -> &mut TransferIds {
        let history = self.history;
        let segment = self.segments[position];
        if self.transfer_ids.len() > ID_SETS_MAX {
            self.transfer_ids.clear();
        }
        self.transfer_ids.entry(position).or_insert_with(|| TransferIds::of(history, segment))
    }

    fn report(&mut self, gap: Gap) {
        if let Some(index) = self.history.index.as_ref().filter(|_| gap.cause == GapCause::Damaged) {
            index.note_damaged_segment(gap.segment);
        }
        self.coverage.add(gap);
    }
}
