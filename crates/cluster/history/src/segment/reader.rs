//! Reads the blocks of a segment. No length in a segment is believed before it has been checked against a limit.

use std::ops::Range;

use flotilla_model::{BlobId, Record, Segment, State, Stream};

use super::format::SegmentError::{self, Damaged};
use super::format::{BLOCK_BYTES_MAX, BLOCK_RECORDS_MAX, Block, FOOTER_BYTES, MAGIC, TABLE_BYTES_MAX, VERSION};
use super::store::SegmentStore;

/// A reader of all records asks for this much at a time, because each request to an object store takes tens of milliseconds.
const READ_AHEAD_BYTES: u64 = 1 << 20;

/// The table of one segment.
pub struct SegmentReader {
    contents: BlobId,
    stream: Stream,
    blocks: Vec<Block>,
    /// The start of each block, and the end of the last one.
    offsets: Vec<u64>,
}

fn read_exactly(
    store: &dyn SegmentStore,
    state: &State,
    contents: BlobId,
    range: Range<u64>,
) -> Result<Vec<u8>, SegmentError> {
    let length = range.end - range.start;
    let bytes = store.read(state, contents, range)?;
    if bytes.len() as u64 == length { Ok(bytes) } else { Err(Damaged("it ends early")) }
}

impl SegmentReader {
    pub fn open(store: &dyn SegmentStore, state: &State, segment: &Segment) -> Result<Self, SegmentError> {
        let Segment { contents, stream, length, .. } = *segment;
        let table_end = length.checked_sub(FOOTER_BYTES).ok_or(Damaged("it ends early"))?;
        let footer = read_exactly(store, state, contents, table_end..length)?;
        let number = |at: usize| u32::from_le_bytes([footer[at], footer[at + 1], footer[at + 2], footer[at + 3]]);
        if footer[10..] != MAGIC {
            return Err(Damaged("it has no footer"));
        }
        if footer[9] != VERSION {
            return Err(SegmentError::Version(footer[9]));
        }
        let table_bytes = u64::from(number(0));
        if footer[8] != stream as u8 || !(1..=TABLE_BYTES_MAX.min(table_end)).contains(&table_bytes) {
            return Err(Damaged("its footer is wrong"));
        }
        let table = read_exactly(store, state, contents, table_end - table_bytes..table_end)?;
        if crc32fast::hash(&table) != number(4) {
            return Err(Damaged("its table has a wrong checksum"));
        }
        let Ok((blocks, [])) = postcard::take_from_bytes::<Vec<Block>>(&table) else {
            return Err(Damaged("its table cannot be decoded"));
        };
        let mut offsets = vec![0];
        let mut end = 0;
        let mut records = 0;
        let mut last_key = 0;
        for block in &blocks {
            let is_bounded = (1..=BLOCK_RECORDS_MAX).contains(&block.records)
                && block.length > 0
                && block.length.max(block.clear_length) as usize <= BLOCK_BYTES_MAX;
            if !is_bounded || block.first_key < last_key || block.last_key < block.first_key {
                return Err(Damaged("its table is inconsistent"));
            }
            (end, records, last_key) =
                (end + u64::from(block.length), records + u64::from(block.records), block.last_key);
            offsets.push(end);
        }
        if end != table_end - table_bytes || records != segment.records {
            return Err(Damaged("its table does not match its row"));
        }
        Ok(Self { contents, stream, blocks, offsets })
    }

    pub fn blocks(&self) -> &[Block] {
        &self.blocks
    }

    /// The indexes of the blocks that may have this key.
    pub fn blocks_with(&self, key: u64) -> Range<usize> {
        self.blocks_from(key).start..self.blocks.partition_point(|block| block.first_key <= key)
    }

    /// The indexes of the blocks that have this key or a higher one.
    pub fn blocks_from(&self, key: u64) -> Range<usize> {
        self.blocks.partition_point(|block| block.last_key < key)..self.blocks.len()
    }

    /// The records of one block, sorted by their keys.
    pub fn read_block(
        &self,
        store: &dyn SegmentStore,
        state: &State,
        index: usize,
    ) -> Result<Vec<Record>, SegmentError> {
        let block = self.blocks.get(index).ok_or(Damaged("it lacks a block"))?;
        self.decode(block, &read_exactly(store, state, self.contents, self.offsets[index]..self.offsets[index + 1])?)
    }

    /// All records, in the order of their keys. The caller must stop at the first error.
    pub fn into_records<'a>(
        self,
        store: &'a dyn SegmentStore,
        state: &'a State,
    ) -> impl Iterator<Item = Result<Record, SegmentError>> + 'a {
        let mut buffer = Vec::new();
        let mut buffered = 0..0;
        let indexes = 0..self.blocks.len();
        let mut read = move |index: usize| -> Result<Vec<Record>, SegmentError> {
            let start = self.offsets[index];
            let end = self.offsets[index + 1];
            if end > buffered.end {
                let range = start..end.max(self.offsets[self.blocks.len()].min(start + READ_AHEAD_BYTES));
                buffer = read_exactly(store, state, self.contents, range.clone())?;
                buffered = range;
            }
            self.decode(
                &self.blocks[index],
                &buffer[(start - buffered.start) as usize..(end - buffered.start) as usize],
            )
        };
        indexes.flat_map(move |index| {
            let (records, error) =
                read(index).map_or_else(|error| (Vec::new(), Some(error)), |records| (records, None));
            records.into_iter().map(Ok).chain(error.map(Err))
        })
    }

    fn decode(&self, block: &Block, frame: &[u8]) -> Result<Vec<Record>, SegmentError> {
        if crc32fast::hash(frame) != block.checksum {
            return Err(Damaged("a block has a wrong checksum"));
        }
        let clear = zstd::bulk::decompress(frame, block.clear_length as usize);
        let clear = clear.map_err(|_| Damaged("a block cannot be decompressed"))?;
        let mut rest = clear.as_slice();
        let mut records = Vec::<Record>::with_capacity(block.records as usize);
        for _ in 0..block.records {
            let (record, after) = postcard::take_from_bytes(rest).map_err(|_| Damaged("a record cannot be decoded"))?;
            records.push(record);
            rest = after;
        }
        let fits = |record: &Record| {
            record.stream() == self.stream
                && (block.first_key..=block.last_key).contains(&record.key())
                && (block.oldest_ms..=block.newest_ms).contains(&record.at_ms())
        };
        let is_sound = rest.is_empty() && records.iter().all(fits) && records.is_sorted_by_key(Record::key);
        if is_sound { Ok(records) } else { Err(Damaged("a block does not match the table")) }
    }
}
