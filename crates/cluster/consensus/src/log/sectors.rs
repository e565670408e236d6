//! A checksum for each sector of a segment file.
//!
//! A reused file is overwritten without being zeroed, so a gap of zeros cannot reveal a torn write there. Instead, the head of such a
//! segment records a checksum of each sector's previous contents. A sector that still matches has not been written since.

use std::io;

use super::record::read_u32;
use crate::disk::{Aligned, DiskFile, fill_at};

/// The smallest unit that a device writes atomically.
pub(super) const SECTOR_BYTES: usize = 512;

const CHECKSUM_BYTES: usize = 4;

/// A file is read in pieces of this size.
const PIECE_BYTES: u64 = 1 << 20;

/// The checksum of each sector, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sectors(Vec<u32>);

impl Sectors {
    /// The checksums of a file filled with zeros.
    pub(super) fn of_zeros(file_bytes: u64) -> Self {
        Self(vec![crc32fast::hash(&[0; SECTOR_BYTES]); file_bytes as usize / SECTOR_BYTES])
    }

    /// Records that the file was extended with zeros to `file_bytes`.
    pub(super) fn grow(&mut self, file_bytes: u64) {
        self.0.resize(file_bytes as usize / SECTOR_BYTES, crc32fast::hash(&[0; SECTOR_BYTES]));
    }

    /// Computes the checksums of the first `length` bytes of a file.
    pub(super) fn read(file: &dyn DiskFile, length: u64) -> io::Result<Self> {
        let mut sectors = Self(vec![0; length as usize / SECTOR_BYTES]);
        let mut memory = Aligned::default();
        for offset in (0..length).step_by(PIECE_BYTES as usize) {
            let piece = memory.piece((length - offset).min(PIECE_BYTES) as usize);
            fill_at(file, offset, piece)?;
            sectors.note(offset, piece);
        }
        Ok(sectors)
    }

    /// Updates the checksums for a write of whole sectors. Sectors past the file's original end are ignored.
    pub(super) fn note(&mut self, offset: u64, bytes: &[u8]) {
        let first = offset as usize / SECTOR_BYTES;
        for (checksum, sector) in self.0.iter_mut().skip(first).zip(bytes.chunks(SECTOR_BYTES)) {
            *checksum = crc32fast::hash(sector);
        }
    }

    /// Whether the sector at `offset` still matches its recorded checksum.
    pub(super) fn is_as_noted(&self, offset: usize, sector: &[u8]) -> bool {
        self.0.get(offset / SECTOR_BYTES).is_some_and(|checksum| *checksum == crc32fast::hash(sector))
    }

    /// The encoded size of `count` checksums.
    pub(super) fn stored_bytes(count: u32) -> usize {
        if count == 0 { 0 } else { (count as usize + 1) * CHECKSUM_BYTES }
    }

    pub(super) fn count(&self) -> u32 {
        self.0.len() as u32
    }

    /// Encoding: the checksums, then a checksum over them, each a little-endian u32.
    pub(super) fn encode(&self, buffer: &mut Vec<u8>) {
        let start = buffer.len();
        buffer.reserve(Self::stored_bytes(self.count()));
        self.0.iter().for_each(|checksum| buffer.extend_from_slice(&checksum.to_le_bytes()));
        let checksum = crc32fast::hash(&buffer[start..]);
        buffer.extend_from_slice(&checksum.to_le_bytes());
    }

    /// Returns `None` if the bytes are incomplete or damaged.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (sums, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
        if crc32fast::hash(sums).to_le_bytes() != *checksum {
            return None;
        }
        Some(Self(sums.as_chunks::<CHECKSUM_BYTES>().0.iter().map(|bytes| read_u32(bytes, 0)).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_round_trip_and_damage_is_detected() {
        let mut sectors = Sectors::of_zeros(4 * SECTOR_BYTES as u64);
        sectors.note(SECTOR_BYTES as u64, &[7; 2 * SECTOR_BYTES]);
        let mut bytes = Vec::new();
        sectors.encode(&mut bytes);
        assert_eq!(bytes.len(), Sectors::stored_bytes(sectors.count()));
        assert_eq!(Sectors::decode(&bytes), Some(sectors));
        for position in 0..bytes.len() {
            bytes[position] ^= 4;
            assert_eq!(Sectors::decode(&bytes), None, "byte {position}");
            bytes[position] ^= 4;
        }
    }

    #[test]
    fn a_sector_matches_its_most_recently_recorded_contents() {
        let mut sectors = Sectors::of_zeros(4 * SECTOR_BYTES as u64);
        let zeros = [0; SECTOR_BYTES];
        let sevens = [7; SECTOR_BYTES];
        // The last sector is past the end of the file.
        sectors.note(3 * SECTOR_BYTES as u64, &[7; 2 * SECTOR_BYTES]);
        let holds = |contents: &[u8]| [0, 3, 4].map(|number| sectors.is_as_noted(number * SECTOR_BYTES, contents));
        assert_eq!(holds(&zeros), [true, false, false]);
        assert_eq!(holds(&sevens), [false, true, false]);
    }
}
