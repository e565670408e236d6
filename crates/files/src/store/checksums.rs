//! Checksums of the pieces of a large blob. They lie behind its contents in the same file, so that whatever part is read can be checked
//! before it leaves the store: its SHA-256 says nothing of a part, and costs more than reading does.
//!
//! A checksum that is damaged itself does not match its piece: they need no further one. Whether a file has them is seen by its length:
//! an older build wrote the contents alone.

use std::{fs::File, io, mem, ops::Range, os::unix::fs::FileExt};

/// Bytes under one checksum, as it is on disk. The least that is read of a blob, while a terabyte has 16 MiB of checksums.
pub(crate) const PIECE_BYTES: u64 = 256 << 10;
const CHECKSUM_BYTES: u64 = 4;

/// The size in bytes of the checksums for a blob of this length.
pub(crate) fn checksums_length(length: u64) -> u64 {
    length.div_ceil(PIECE_BYTES) * CHECKSUM_BYTES
}

/// The whole pieces around a part of a blob of this length.
pub(crate) fn pieces_around(part: &Range<u64>, length: u64) -> Range<u64> {
    part.start - part.start % PIECE_BYTES..part.end.next_multiple_of(PIECE_BYTES).min(length)
}

/// The checksums that were written for whole pieces of a blob of this length.
pub(crate) fn read_checksums(file: &File, length: u64, pieces: &Range<u64>) -> io::Result<Vec<u8>> {
    let mut checksums = vec![0; checksums_length(pieces.end - pieces.start) as usize];
    file.read_exact_at(&mut checksums, length + checksums_length(pieces.start))?;
    Ok(checksums)
}

/// Made while the contents pass.
#[derive(Default)]
pub(crate) struct Checksums {
    finished: Vec<u8>,
    piece: crc32fast::Hasher,
    piece_bytes: usize,
}

impl Checksums {
    pub(crate) fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(PIECE_BYTES as usize - self.piece_bytes));
            self.piece.update(part);
            self.piece_bytes += part.len();
            if self.piece_bytes == PIECE_BYTES as usize {
                self.end_piece();
            }
            bytes = rest;
        }
    }

    fn end_piece(&mut self) {
        self.finished.extend(mem::take(&mut self.piece).finalize().to_le_bytes());
        self.piece_bytes = 0;
    }

    pub(crate) fn of(pieces: &[u8]) -> Vec<u8> {
        let mut checksums = Self::default();
        checksums.update(pieces);
        checksums.finish()
    }

    /// As they are written behind the contents.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        if self.piece_bytes > 0 {
            self.end_piece();
        }
        self.finished
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_piece_has_its_crc_32_however_the_bytes_come() {
        let bytes: Vec<u8> = (0..PIECE_BYTES * 2 + 9).map(|at| (at % 251) as u8).collect();
        let pieces = bytes.chunks(PIECE_BYTES as usize);
        let expected: Vec<u8> = pieces.flat_map(|piece| crc32fast::hash(piece).to_le_bytes()).collect();
        assert_eq!(expected.len() as u64, checksums_length(bytes.len() as u64));
        for chunk in [7_777, PIECE_BYTES as usize, bytes.len()] {
            let mut checksums = Checksums::default();
            bytes.chunks(chunk).for_each(|chunk| checksums.update(chunk));
            assert_eq!(checksums.finish(), expected, "{chunk}");
        }
    }

    #[test]
    fn a_part_is_read_with_all_its_pieces() {
        const PIECE: u64 = PIECE_BYTES;
        for (part, expected) in [
            (0..1, 0..PIECE),
            (PIECE - 1..PIECE + 1, 0..2 * PIECE),
            (PIECE..2 * PIECE, PIECE..2 * PIECE),
            (2 * PIECE + 5..2 * PIECE + 6, 2 * PIECE..2 * PIECE + 9),
        ] {
            assert_eq!(pieces_around(&part, 2 * PIECE + 9), expected, "{part:?}");
        }
    }
}
