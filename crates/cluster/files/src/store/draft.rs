//! Contents that are still being changed at any offset. A blob is written once and in order, so they become one only when they are final.
//!
//! The newest blocks stay in memory. The others go to a file without a name, which not even a killed node leaves behind. They are
//! encrypted under a key that exists only in memory, and each write of a block has its own random salt.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use flotilla_cipher::{DataKey, decrypt, encrypt, stored_length};
use futures::{Stream, stream};

use super::blob_store::StoreParts;
use crate::{MemoryCharge, StoreError};

const BLOCK_BYTES: u64 = 128 << 10;
/// A ZIP writer alternates between two places, so a few blocks save most disk accesses.
const CACHED_BLOCKS_MAX: usize = 8;

/// A file with random access, on this node only. Discard it after an error, because a block may be lost.
pub struct Draft {
    parts: Arc<StoreParts>,
    /// The most recently used block is the last.
    cache: Vec<Block>,
    /// One for each place in the cache after the first.
    charges: Vec<MemoryCharge>,
    spill: Option<Arc<Spill>>,
    /// The start and end of each written range, with a gap between any two.
    written: BTreeMap<u64, u64>,
}

struct Block {
    start: u64,
    bytes: Vec<u8>,
    is_changed: bool,
}

/// The file for the blocks that do not fit into the cache.
struct Spill {
    file: File,
    key: DataKey,
}

impl Draft {
    pub(super) fn new(parts: Arc<StoreParts>) -> Self {
        Self { parts, cache: Vec::new(), charges: Vec::new(), spill: None, written: BTreeMap::new() }
    }

    /// The end of the last byte that was written.
    pub fn length(&self) -> u64 {
        self.written.last_key_value().map_or(0, |(_, end)| *end)
    }

    /// The number of separate ranges that were written. Each takes memory, so the caller must limit it.
    pub fn range_count(&self) -> usize {
        self.written.len()
    }

    /// The offset of the first byte that was never written, although a later one was.
    pub fn first_gap(&self) -> Option<u64> {
        let complete = self.written.get(&0).copied().unwrap_or(0);
        (complete < self.length()).then_some(complete)
    }

    pub async fn write(&mut self, mut offset: u64, mut bytes: &[u8]) -> Result<(), StoreError> {
        while !bytes.is_empty() {
            let (block, at) = self.block_at(offset).await?;
            let (piece, rest) = bytes.split_at(bytes.len().min(block.bytes.len() - at));
            block.bytes[at..at + piece.len()].copy_from_slice(piece);
            block.is_changed = true;
            let end = offset.saturating_add(piece.len() as u64);
            self.note_written(offset, end);
            offset = end;
            bytes = rest;
        }
        Ok(())
    }

    /// Bytes that were never written are zeros.
    pub async fn read(&mut self, offset: u64, length: usize) -> Result<Bytes, StoreError> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let (block, at) = self.block_at(offset.saturating_add(bytes.len() as u64)).await?;
            let end = block.bytes.len().min(at + length - bytes.len());
            bytes.extend_from_slice(&block.bytes[at..end]);
        }
        Ok(bytes.into())
    }

    /// Drops the bytes from this offset on.
    pub async fn truncate(&mut self, length: u64) -> Result<(), StoreError> {
        if length >= self.length() {
            return Ok(());
        }
        let (block, at) = self.block_at(length).await?;
        block.bytes[at..].fill(0);
        block.is_changed = true;
        self.cache.retain(|block| block.start < length);
        self.written.retain(|start, _| *start < length);
        if let Some(end) = self.written.values_mut().next_back() {
            *end = length.min(*end);
        }
        Ok(())
    }

    pub fn into_chunks(self) -> impl Stream<Item = Result<Bytes, StoreError>> + Send {
        stream::try_unfold((self, 0), |(mut draft, offset): (Self, u64)| async move {
            let length = BLOCK_BYTES.min(draft.length() - offset);
            if length == 0 {
                return Ok(None);
            }
            let chunk = draft.read(offset, length as usize).await?;
            Ok(Some((chunk, (draft, offset + length))))
        })
    }

    fn note_written(&mut self, mut start: u64, mut end: u64) {
        while let Some((&other_start, &other_end)) = self.written.range(..=end).next_back()
            && other_end >= start
        {
            self.written.remove(&other_start);
            start = start.min(other_start);
            end = end.max(other_end);
        }
        self.written.insert(start, end);
    }

    /// The block that contains the offset, and the offset within it.
    async fn block_at(&mut self, offset: u64) -> Result<(&mut Block, usize), StoreError> {
        let start = offset - offset % BLOCK_BYTES;
        let cached = self.cache.iter().position(|block| block.start == start);
        let block = match cached {
            Some(position) => self.cache.remove(position),
            None => {
                self.make_room().await?;
                Block { start, bytes: self.load(start).await?, is_changed: false }
            }
        };
        let position = self.cache.len();
        self.cache.push(block);
        Ok((&mut self.cache[position], (offset - start) as usize))
    }

    async fn load(&self, start: u64) -> Result<Vec<u8>, StoreError> {
        let before_end = self.written.range(..start.saturating_add(BLOCK_BYTES)).next_back();
        let is_written = before_end.is_some_and(|(_, end)| *end > start);
        match self.spill.clone() {
            Some(spill) if is_written => {
                self.parts.blocking(move || spill.read(start).map_err(StoreError::io("read an open file"))).await
            }
            _ => Ok(vec![0; BLOCK_BYTES as usize]),
        }
    }

    async fn make_room(&mut self) -> Result<(), StoreError> {
        if self.cache.len() <= self.charges.len() {
            return Ok(());
        }
        let memory = self.parts.shared.pool.uploads();
        if self.cache.len() < CACHED_BLOCKS_MAX && memory.has_room_for_idle_bytes() {
            self.charges.push(memory.charge(BLOCK_BYTES as usize));
            return Ok(());
        }
        let block = self.cache.remove(0);
        if !block.is_changed {
            return Ok(());
        }
        let shared = Arc::clone(&self.parts.shared);
        let spill = self.spill.take();
        let writing = self.parts.blocking(move || {
            let _reservation = shared.space.take(stored_length(BLOCK_BYTES))?;
            let create = || {
                let key = DataKey::generate(0).map_err(io::Error::other)?;
                tempfile::tempfile_in(&shared.config.directory).map(|file| Arc::new(Spill { file, key }))
            };
            let spill = spill.map_or_else(create, Ok).map_err(StoreError::io("create a file"))?;
            spill.write(&block).map_err(StoreError::io("write an open file"))?;
            Ok(spill)
        });
        self.spill = Some(writing.await?);
        Ok(())
    }
}

impl Spill {
    fn position(start: u64) -> u64 {
        (start / BLOCK_BYTES).saturating_mul(stored_length(BLOCK_BYTES))
    }

    fn write(&self, block: &Block) -> io::Result<()> {
        let stored = encrypt(&self.key, &block.start.to_be_bytes(), &block.bytes).map_err(io::Error::other)?;
        self.file.write_all_at(&stored, Self::position(block.start))
    }

    fn read(&self, start: u64) -> io::Result<Vec<u8>> {
        let mut stored = vec![0; stored_length(BLOCK_BYTES) as usize];
        self.file.read_exact_at(&mut stored, Self::position(start))?;
        decrypt(&self.key, &start.to_be_bytes(), &stored).map_err(io::Error::other)
    }
}
