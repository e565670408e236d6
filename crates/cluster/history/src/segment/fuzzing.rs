//! The entry point for the fuzz target. It computes the checksums again, so that mutations reach the decoders behind them.

use flotilla_model::{BlobId, Record, Segment, State, Stream};

use super::format::{Block, FOOTER_BYTES};
use super::writer::append_table;
use super::{MemoryStore, SegmentError, SegmentReader, SegmentWriter, Written};

/// For tests: all records of a segment with these bytes.
pub fn read(stream: Stream, records: u8, mut bytes: Vec<u8>) -> Result<Vec<Record>, SegmentError> {
    if let Some((body, footer)) = bytes.split_last_chunk_mut::<{ FOOTER_BYTES as usize }>() {
        let table_bytes = u32::from_le_bytes([footer[0], footer[1], footer[2], footer[3]]) as usize;
        footer[4..8].copy_from_slice(&crc32fast::hash(&body[body.len().saturating_sub(table_bytes)..]).to_le_bytes());
    }
    let Written { segment, .. } = SegmentWriter::new(stream).finish()?;
    let segment = Segment { contents: BlobId(1), length: bytes.len() as u64, records: records.into(), ..segment };
    let store = MemoryStore::default();
    let state = State::default();
    store.insert(segment.contents, bytes);
    SegmentReader::open(&store, &state, &segment)?.into_records(&store, &state).collect()
}

/// For tests: a segment whose one block has these bytes before compression.
pub fn with_block(stream: Stream, records: u8, clear: &[u8]) -> Result<Vec<u8>, SegmentError> {
    let mut bytes = zstd::bulk::compress(clear, 1).map_err(SegmentError::Unreachable)?;
    let length = bytes.len() as u32;
    let clear_length = clear.len() as u32;
    let checksum = crc32fast::hash(&bytes);
    let any = Block { records: records.into(), last_key: u64::MAX, newest_ms: u64::MAX, ..Block::default() };
    append_table(&mut bytes, &[Block { length, clear_length, checksum, ..any }], stream)?;
    Ok(bytes)
}
