//! Reads a segment, and collects the positions of the records for each term, in bounded memory.

use std::io;

use flotilla_model::{Record, Segment, State, transfers};
use roaring::{RoaringBitmap, RoaringTreemap};

use super::file::{Page, PageWriter};
use super::terms::{self, Field, TEXT_FIELDS};
use crate::folded;
use crate::segment::{SegmentError, SegmentReader, SegmentStore};

/// A full segment with ordinary names needs about half of this. Partners choose the names, so there has to be a limit.
const MEMORY_BYTES_MAX: usize = 128 << 20;
/// The memory of a set that has one member.
const SET_BYTES: usize = 200;
/// The bits of a record's position, which is packed with a term.
const POSITION_BITS: u32 = 24;

pub(super) struct Builder {
    /// The position of the current record.
    position: u32,
    /// For each text field and two bytes: where their 256 entries in `triples` end, or 0. Two tables are several times as fast as hashing.
    pairs: Vec<u32>,
    /// For each third byte: the length of `trigrams` after its set was added, or 0.
    triples: Vec<u32>,
    trigrams: Vec<(u64, RoaringBitmap)>,
    /// The other terms, each with a position. Most of them belong to one record only.
    words: Vec<u64>,
    /// The key of the record at each position.
    keys: Vec<u64>,
    transfer_ids: RoaringTreemap,
    memory_left: usize,
}

impl Builder {
    pub(super) fn read(store: &dyn SegmentStore, state: &State, segment: &Segment) -> Result<Self, SegmentError> {
        let records = SegmentReader::open(store, state, segment)?.into_records(store, state);
        let mut builder = Self::new(MEMORY_BYTES_MAX);
        let undelivered_kind = transfers::undelivered_kinds(state);
        for record in records {
            let record = record?;
            let key = record.key();
            match record {
                Record::Transfer(row) => {
                    builder.transfer_ids.insert(row.id.0);
                    terms::add_transfer(&mut builder, &row, undelivered_kind(&row).is_some());
                }
                Record::Activity { row, .. } => terms::add_activity(&mut builder, &row),
                _ => {}
            }
            builder.end_record(key);
        }
        Ok(builder)
    }

    pub(super) fn new(memory_bytes: usize) -> Self {
        Self {
            position: 0,
            pairs: vec![0; TEXT_FIELDS << 16],
            triples: Vec::new(),
            trigrams: Vec::new(),
            words: Vec::new(),
            keys: Vec::new(),
            transfer_ids: RoaringTreemap::new(),
            memory_left: memory_bytes,
        }
    }

    pub(super) fn end_record(&mut self, key: u64) {
        self.keys.push(key);
        if self.memory_left == 0 {
            self.push_word(Field::Overflow.term(0));
        }
        self.position += 1;
    }

    pub(super) fn add_term(&mut self, term: u64) {
        if self.memory_left > 0 {
            self.push_word(term);
            self.memory_left = self.memory_left.saturating_sub(size_of::<u64>());
        }
    }

    fn push_word(&mut self, term: u64) {
        self.words.push((term << POSITION_BITS) | u64::from(self.position));
    }

    /// The text is padded, so that each of its bytes begins a trigram. A shorter part is then found as a range of terms.
    pub(super) fn add_text(&mut self, field: Field, text: &str) {
        if text.is_empty() || self.memory_left == 0 {
            return;
        }
        let lower = folded(text);
        let mut used = 0;
        let bytes = lower.as_bytes();
        let pairs = &mut self.pairs[(field as usize - 1) << 16..];
        let byte_at = |at: usize| bytes.get(at).map_or(0, |byte| usize::from(*byte));
        let mut trigram = (byte_at(0) << 8) | byte_at(1);
        for at in 0..bytes.len() {
            trigram = ((trigram << 8) | byte_at(at + 2)) & 0xff_ffff;
            let end = &mut pairs[trigram >> 8];
            if *end == 0 {
                self.triples.resize(self.triples.len() + 256, 0);
                *end = self.triples.len() as u32;
                used += 256 * size_of::<u32>();
            }
            let slot = &mut self.triples[*end as usize - 256 + (trigram & 0xff)];
            if *slot == 0 {
                self.trigrams.push((field.term(trigram as u32), RoaringBitmap::new()));
                *slot = self.trigrams.len() as u32;
                used += SET_BYTES;
            }
            // The push fails if the record has had this trigram before.
            if self.trigrams[*slot as usize - 1].1.try_push(self.position).is_ok() {
                used += size_of::<u16>();
            }
        }
        self.memory_left = self.memory_left.saturating_sub(used);
    }

    /// The contents of the index file, in the order of their keys.
    pub(super) fn into_pages(self) -> io::Result<Vec<Page>> {
        let Self { mut trigrams, mut words, keys, transfer_ids, .. } = self;
        let mut writer = PageWriter::new(transfer_ids)?;
        trigrams.sort_unstable_by_key(|(term, _)| *term);
        for (term, positions) in trigrams {
            writer.add_set(term, positions)?;
        }
        words.sort_unstable();
        words.dedup();
        let position = |word: &u64| (word & ((1 << POSITION_BITS) - 1)) as u32;
        for group in words.chunk_by(|one, other| one >> POSITION_BITS == other >> POSITION_BITS) {
            let term = group[0] >> POSITION_BITS;
            match group {
                [word] => writer.add_one(term, position(word))?,
                _ => writer.add_set(term, group.iter().map(position).collect())?,
            }
        }
        for (key, position) in keys.into_iter().zip(0..) {
            writer.add_one(terms::of_key(key), position)?;
        }
        Ok(writer.finish())
    }
}
