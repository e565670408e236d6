//! Writes a segment in memory.

use flotilla_model::{BlobId, Record, Segment, Stream};

use super::format::{
    BLOCK_BYTES, BLOCK_BYTES_MAX, BLOCK_RECORDS_MAX, Block, MAGIC, SegmentError, TABLE_BYTES_MAX, VERSION,
};

/// Most of a record is a checksum and an id, so higher levels save little.
const COMPRESSION_LEVEL: i32 = 5;

/// A finished segment. The caller sets the row's contents and its sequence numbers.
pub struct Written {
    pub bytes: Vec<u8>,
    pub segment: Segment,
}

pub struct SegmentWriter {
    bytes: Vec<u8>,
    blocks: Vec<Block>,
    /// The open block, and its encoded records.
    block: Block,
    clear: Vec<u8>,
    segment: Segment,
    compressor: Option<zstd::bulk::Compressor<'static>>,
    /// The first failure, which [`Self::finish`] returns.
    failure: Option<SegmentError>,
}

impl SegmentWriter {
    pub fn new(stream: Stream) -> Self {
        let segment = Segment {
            stream,
            contents: BlobId(0),
            length: 0,
            first: 0,
            last: 0,
            records: 0,
            first_key: u64::MAX,
            last_key: 0,
            oldest_ms: u64::MAX,
            newest_ms: 0,
            first_touched_ms: u64::MAX,
            last_touched_ms: 0,
            erasure: 0,
            damage: None,
        };
        let (bytes, blocks, clear) = Default::default();
        Self { bytes, blocks, block: Block::default(), clear, segment, compressor: None, failure: None }
    }

    /// Adds a record of the segment's stream. The keys must not descend.
    pub fn push(&mut self, record: &Record) {
        if self.failure.is_none() {
            self.failure = self.add(record).err();
        }
    }

    fn add(&mut self, record: &Record) -> Result<(), SegmentError> {
        let key = record.key();
        let at_ms = record.at_ms();
        let touched_ms = record.touched_ms();
        let all = &mut self.segment;
        if record.stream() != all.stream || key < all.last_key {
            return Err(SegmentError::Damaged("its records are out of order"));
        }
        self.clear = postcard::serialize_with_flavor(record, std::mem::take(&mut self.clear))
            .map_err(|_| SegmentError::TooLarge)?;
        all.records += 1;
        all.first_key = all.first_key.min(key);
        all.last_key = key;
        all.oldest_ms = all.oldest_ms.min(at_ms);
        all.newest_ms = all.newest_ms.max(at_ms);
        all.first_touched_ms = all.first_touched_ms.min(touched_ms);
        all.last_touched_ms = all.last_touched_ms.max(touched_ms);
        let block = &mut self.block;
        if block.records == 0 {
            block.first_key = key;
            block.oldest_ms = at_ms;
        }
        block.records += 1;
        block.last_key = key;
        block.oldest_ms = block.oldest_ms.min(at_ms);
        block.newest_ms = block.newest_ms.max(at_ms);
        if block.records == BLOCK_RECORDS_MAX || self.clear.len() >= BLOCK_BYTES { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> Result<(), SegmentError> {
        let mut compressor = match self.compressor.take() {
            Some(compressor) => compressor,
            None => zstd::bulk::Compressor::new(COMPRESSION_LEVEL).map_err(SegmentError::Unreachable)?,
        };
        let frame = compressor.compress(&self.clear).map_err(SegmentError::Unreachable)?;
        if frame.len().max(self.clear.len()) > BLOCK_BYTES_MAX {
            return Err(SegmentError::TooLarge);
        }
        let length = frame.len() as u32;
        let clear_length = self.clear.len() as u32;
        let checksum = crc32fast::hash(&frame);
        self.blocks.push(Block { length, clear_length, checksum, ..std::mem::take(&mut self.block) });
        self.bytes.extend_from_slice(&frame);
        self.clear.clear();
        self.compressor = Some(compressor);
        Ok(())
    }

    pub fn finish(mut self) -> Result<Written, SegmentError> {
        self.failure.take().map_or(Ok(()), Err)?;
        if self.block.records > 0 {
            self.end_block()?;
        }
        append_table(&mut self.bytes, &self.blocks, self.segment.stream)?;
        Ok(Written { segment: Segment { length: self.bytes.len() as u64, ..self.segment }, bytes: self.bytes })
    }
}

/// Ends a segment with its table and its footer.
pub(super) fn append_table(bytes: &mut Vec<u8>, blocks: &[Block], stream: Stream) -> Result<(), SegmentError> {
    let table = postcard::to_vec(blocks).ok().filter(|table| table.len() as u64 <= TABLE_BYTES_MAX);
    let table = table.ok_or(SegmentError::TooLarge)?;
    bytes.extend_from_slice(&table);
    bytes.extend_from_slice(&(table.len() as u32).to_le_bytes());
    bytes.extend_from_slice(&crc32fast::hash(&table).to_le_bytes());
    bytes.extend_from_slice(&[stream as u8, VERSION]);
    bytes.extend_from_slice(&MAGIC);
    Ok(())
}
