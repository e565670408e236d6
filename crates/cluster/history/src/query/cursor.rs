//! Reads the candidates of one segment, a block at a time and in the query's order.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::panic::resume_unwind;
use std::thread;

use flotilla_model::{Record, Segment, State};
use roaring::RoaringBitmap;

use super::{Gap, GapCause, Order, Query};
use crate::segment::{SegmentError, SegmentReader, SegmentStore};

/// After this many blocks that no source has served, the rest of the segment is not tried, because each try may take seconds.
const UNREACHABLE_BLOCKS_MAX: u32 = 3;

pub(super) struct Cursor<'a> {
    segment: &'a Segment,
    reader: SegmentReader,
    order: Order,
    keys: RangeInclusive<u64>,
    /// Positions in the segment. `None` stands for all.
    candidates: Option<RoaringBitmap>,
    /// The unread blocks with candidates, each with the position of its first record.
    blocks: VecDeque<(usize, u32)>,
    records: VecDeque<Record>,
    unreachable_blocks: u32,
    /// The blocks that could not be read.
    pub(super) gap: Option<Gap>,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(
        segment: &'a Segment,
        reader: SegmentReader,
        query: &Query,
        keys: RangeInclusive<u64>,
        candidates: Option<RoaringBitmap>,
    ) -> Self {
        let mut blocks = VecDeque::new();
        let mut start = 0;
        let order = query.order;
        for (number, block) in reader.blocks().iter().enumerate() {
            let end = start + block.records;
            let is_wanted = block.first_key <= *keys.end()
                && block.last_key >= *keys.start()
                && query.overlaps(block.oldest_ms, block.newest_ms)
                && candidates.as_ref().is_none_or(|set| set.range(start..end).next().is_some());
            match order {
                Order::NewestFirst if is_wanted => blocks.push_front((number, start)),
                Order::OldestFirst if is_wanted => blocks.push_back((number, start)),
                _ => {}
            }
            start = end;
        }
        let records = VecDeque::new();
        Self { segment, reader, order, keys, candidates, blocks, records, unreachable_blocks: 0, gap: None }
    }

    /// No further candidate comes before this key. `None` at the end.
    pub(super) fn bound(&self) -> Option<u64> {
        self.records.front().map(Record::key).or_else(|| {
            let block = &self.reader.blocks()[self.blocks.front()?.0];
            Some(self.order.first_of(block.first_key, block.last_key))
        })
    }

    /// The next candidate, if its block has been read.
    pub(super) fn take(&mut self) -> Option<Record> {
        self.records.pop_front()
    }

    /// Reads up to `count` blocks at the same time.
    pub(super) fn read(&mut self, store: &dyn SegmentStore, state: &State, count: usize) {
        let batch: Vec<_> = self.blocks.drain(..count.min(self.blocks.len())).collect();
        let reader = &self.reader;
        let results: Vec<_> = match batch[..] {
            [(number, _)] => vec![reader.read_block(store, state, number)],
            _ => thread::scope(|scope| {
                let mut threads = Vec::new();
                for &(number, _) in &batch {
                    threads.push(scope.spawn(move || reader.read_block(store, state, number)));
                }
                threads.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
            }),
        };
        for ((number, start), result) in batch.into_iter().zip(results) {
            match result {
                Ok(records) => self.add(start, records),
                Err(error) => self.fail(number, &error),
            }
        }
    }

    fn add(&mut self, start: u32, mut records: Vec<Record>) {
        let mut position = start;
        records.retain(|record| {
            position += 1;
            self.keys.contains(&record.key()) && self.candidates.as_ref().is_none_or(|set| set.contains(position - 1))
        });
        if self.order == Order::NewestFirst {
            records.reverse();
        }
        self.records.extend(records);
    }

    fn fail(&mut self, number: usize, error: &SegmentError) {
        let cause = GapCause::of(error);
        self.skip(number, cause);
        self.unreachable_blocks += u32::from(cause == GapCause::Unreachable);
        if self.unreachable_blocks >= UNREACHABLE_BLOCKS_MAX {
            for (number, _) in std::mem::take(&mut self.blocks) {
                self.skip(number, cause);
            }
        }
    }

    fn skip(&mut self, number: usize, cause: GapCause) {
        let block = &self.reader.blocks()[number];
        let segment = self.segment.contents;
        let gap = self.gap.get_or_insert(Gap { segment, from_ms: u64::MAX, until_ms: 0, records: 0, cause });
        gap.from_ms = gap.from_ms.min(block.oldest_ms);
        gap.until_ms = gap.until_ms.max(block.newest_ms);
        gap.records += u64::from(block.records);
        if cause == GapCause::Damaged {
            gap.cause = cause;
        }
    }
}
