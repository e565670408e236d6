//! Reads a snapshot file, bypassing the page cache, which could return bytes that are not on the disk.

use std::io::{self, Read};

use crate::disk::{Aligned, BLOCK_BYTES, DiskFile};

const PIECE_BYTES: u64 = 1 << 20;

/// Reads everything but the checksum at the end of the file, and computes the checksum of what it reads.
pub(super) struct ChecksummedReader<'a> {
    file: &'a dyn DiskFile,
    /// The offset of the next piece.
    offset: u64,
    content_bytes: u64,
    piece: Aligned,
    filled: usize,
    taken: usize,
    hasher: crc32fast::Hasher,
    /// The bytes after the content.
    stored_checksum: Vec<u8>,
}

impl<'a> ChecksummedReader<'a> {
    pub(super) fn new(file: &'a dyn DiskFile, content_bytes: u64) -> Self {
        let piece = Aligned::default();
        let hasher = crc32fast::Hasher::new();
        Self { file, offset: 0, content_bytes, piece, filled: 0, taken: 0, hasher, stored_checksum: Vec::new() }
    }

    /// Returns `false` at the end of the file.
    fn fill(&mut self) -> io::Result<bool> {
        let left = self.content_bytes.saturating_sub(self.offset);
        let wanted = (left + 1).next_multiple_of(BLOCK_BYTES as u64).min(PIECE_BYTES);
        let piece = self.piece.piece(wanted as usize);
        let count = self.file.read_at(self.offset, piece)?;
        let (content, behind) = piece[..count].split_at(left.min(count as u64) as usize);
        self.hasher.update(content);
        self.stored_checksum.extend_from_slice(behind);
        self.filled = content.len();
        self.taken = 0;
        self.offset += count as u64;
        Ok(count > 0)
    }

    /// Reads the rest of the file, and returns whether its checksum is correct.
    pub(super) fn finish(mut self) -> io::Result<bool> {
        while self.stored_checksum.len() < size_of::<u32>() && self.fill()? {}
        Ok(self.stored_checksum == self.hasher.finalize().to_le_bytes())
    }
}

impl Read for ChecksummedReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.taken == self.filled && self.offset < self.content_bytes {
            self.fill()?;
        }
        let count = (&self.piece.held(self.filled)[self.taken..]).read(buffer)?;
        self.taken += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{DirectoryDisk, Disk};

    #[test]
    fn the_checksum_is_found_on_either_side_of_a_piece_boundary() {
        let folder = tempfile::tempdir().unwrap();
        let disk = DirectoryDisk::open(folder.path()).unwrap();
        let piece = PIECE_BYTES as usize;
        for length in [0, 1, BLOCK_BYTES - 2, BLOCK_BYTES, piece - 4, piece - 2, piece, piece + 1] {
            let content = vec![7; length];
            for (checksum, is_right) in [(crc32fast::hash(&content), true), (1, false)] {
                disk.create("file").unwrap().write_at(0, &[&content[..], &checksum.to_le_bytes()].concat()).unwrap();
                let file = disk.open_direct("file").unwrap();
                let mut reader = ChecksummedReader::new(file.as_ref(), length as u64);
                let mut read = Vec::new();
                reader.read_to_end(&mut read).unwrap();
                assert!(read == content, "{length} bytes");
                assert_eq!(reader.finish().unwrap(), is_right, "{length} bytes");
            }
        }
    }
}
