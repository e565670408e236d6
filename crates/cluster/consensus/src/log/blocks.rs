//! Writes the tail of a segment in whole blocks.
//!
//! Frames can end anywhere, but a disk writes whole blocks. So the block in which the last frame ended is kept in memory and rewritten,
//! with the same leading bytes, when the next frame arrives. Those bytes are already durable, and a torn write leaves them intact because a
//! device writes whole sectors. The rest of a frame's last block is zero.

use std::io;

use super::sectors::Sectors;
use crate::disk::{BLOCK_BYTES, DiskFile};

/// The buffer is kept for the next frame unless it has grown beyond this.
const KEPT_BYTES: usize = 8 << 20;

/// Buffered bytes, starting at a block boundary. Between writes, the buffer holds less than one block.
#[derive(Default)]
pub(super) struct Blocks {
    /// Reused, because faulting in new pages costs more than filling them.
    bytes: Vec<u8>,
    /// The file offset of `bytes`.
    start: u64,
    /// Checksums of the file's sectors, if they have been tracked since the segment began.
    sectors: Option<Sectors>,
}

impl Blocks {
    /// Resumes writing at offset `end`. `last` holds the bytes before `end`, and must cover at least the final partial block.
    pub(super) fn resume(&mut self, end: u64, last: &[u8]) {
        let partial = end as usize % BLOCK_BYTES;
        self.bytes.clear();
        self.bytes.extend_from_slice(&last[last.len() - partial..]);
        self.start = end - partial as u64;
        self.sectors = None;
    }

    /// Starts a new file whose contents match `sectors`, reusing the previous file's buffer.
    pub(super) fn begin(mut self, sectors: Sectors) -> Self {
        self.bytes.clear();
        Self { bytes: self.bytes, start: 0, sectors: Some(sectors) }
    }

    /// Takes the checksums of the file's sectors, if known. Nothing is written to the file afterwards.
    pub(super) fn take_sectors(&mut self) -> Option<Sectors> {
        self.sectors.take()
    }

    /// The file offset of the next byte.
    pub(super) fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// The file offset of the first byte of [`Blocks::buffer`].
    pub(super) fn start(&self) -> u64 {
        self.start
    }

    /// The write buffer. Callers may only append to it.
    pub(super) fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    /// Writes the appended bytes.
    pub(super) fn write(&mut self, file: &dyn DiskFile) -> io::Result<()> {
        let length = self.bytes.len();
        self.bytes.resize(length.next_multiple_of(BLOCK_BYTES), 0);
        file.write_at(self.start, &self.bytes)?;
        if let Some(sectors) = &mut self.sectors {
            sectors.note(self.start, &self.bytes);
        }
        let whole = length - length % BLOCK_BYTES;
        self.bytes.truncate(length);
        self.bytes.drain(..whole);
        self.bytes.shrink_to(KEPT_BYTES);
        self.start += whole as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk, read_all};
    use crate::sim::SimDisk;

    #[test]
    fn pieces_of_any_length_are_written_back_to_back() {
        let disk = SimDisk::new();
        let file = disk.create("segment").unwrap();
        let mut blocks = Blocks::default();
        let mut expected = Vec::new();
        for (number, length) in [64, 1, 4031, 4096, 10_000, 0, 8191, 5].into_iter().enumerate() {
            let piece = vec![number as u8 + 1; length];
            blocks.buffer().extend_from_slice(&piece);
            expected.extend_from_slice(&piece);
            assert_eq!(blocks.end(), expected.len() as u64);
            blocks.write(file.as_ref()).unwrap();
            let contents = read_all(file.as_ref()).unwrap();
            assert!(contents.len().is_multiple_of(BLOCK_BYTES) && contents.starts_with(&expected));
            assert!(contents[expected.len()..].iter().all(|byte| *byte == 0));
            // The same is true after a restart and in the next file.
            let used = Blocks { bytes: piece, start: 7, sectors: None };
            assert_eq!(used.begin(Sectors::of_zeros(0)).end(), 0);
            let mut resumed = Blocks::default();
            resumed.resume(expected.len() as u64, &expected);
            assert_eq!((resumed.start, &resumed.bytes), (blocks.start, &blocks.bytes));
        }
    }
}
