//! Distinguishes a write torn by a crash from later damage.
//!
//! A device writes whole sectors. In a torn write, at least one sector (or the write's share of one) was therefore never written: it is
//! zero, or still holds data from before the file was reused. A bad frame without such a gap was written in full.

use super::sectors::{SECTOR_BYTES, Sectors};

/// A segment, and the checksums of its file's previous contents unless those were zeros.
#[derive(Clone, Copy)]
pub(super) struct SegmentBaseline<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) before: Option<&'a Sectors>,
    /// Whether a write may have been extending the file.
    pub(super) may_grow: bool,
}

impl SegmentBaseline<'_> {
    /// Whether `start..end` looks like a torn write. The range may extend past the end of the file.
    pub(super) fn is_torn(&self, start: usize, end: usize) -> bool {
        if end > self.bytes.len() && self.may_grow {
            return true;
        }
        let end = end.min(self.bytes.len());
        let mut at = start;
        while at < end {
            let border = ((at / SECTOR_BYTES + 1) * SECTOR_BYTES).min(end);
            if self.is_unwritten(at, border) {
                return true;
            }
            at = border;
        }
        false
    }

    /// The number of bytes from `start` to the last byte that was written.
    pub(super) fn written_behind(&self, start: usize) -> usize {
        let mut end = self.bytes.len();
        while end > start {
            let sector = ((end - 1) / SECTOR_BYTES * SECTOR_BYTES).max(start);
            if !self.is_unwritten(sector, end) {
                let last = self.bytes[sector..end].iter().rposition(|byte| *byte != 0);
                return sector + last.map_or(0, |last| last + 1) - start;
            }
            end = sector;
        }
        0
    }

    /// Whether a range within one sector was never written: it holds zeros, or the sector still has its previous contents.
    fn is_unwritten(&self, start: usize, end: usize) -> bool {
        if self.bytes[start..end].iter().all(|byte| *byte == 0) {
            return true;
        }
        let sector = start - start % SECTOR_BYTES;
        let whole = self.bytes.get(sector..sector + SECTOR_BYTES);
        self.before.zip(whole).is_some_and(|(before, whole)| before.is_as_noted(sector, whole))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ground(bytes: &[u8]) -> SegmentBaseline<'_> {
        SegmentBaseline { bytes, before: None, may_grow: false }
    }

    #[test]
    fn a_gap_of_zeros_indicates_a_torn_write() {
        let mut bytes = vec![7_u8; 2048];
        assert!(!ground(&bytes).is_torn(100, 1900));
        assert!(!ground(&bytes).is_torn(100, 2049), "nothing is written past the end of the file");
        assert!(SegmentBaseline { may_grow: true, ..ground(&bytes) }.is_torn(100, 2049));
        bytes[600] = 0;
        assert!(!ground(&bytes).is_torn(100, 1900), "a zero byte is no gap");
        bytes[512..1024].fill(0);
        assert!(ground(&bytes).is_torn(100, 1900));
        assert!(ground(&bytes).is_torn(1000, 1900), "the part of the sector that belongs to the write");
        assert!(!ground(&bytes).is_torn(1024, 1900));
    }

    #[test]
    fn an_unchanged_sector_indicates_a_torn_write() {
        let old: Vec<u8> = (0..2048).map(|position| (position / 3) as u8 | 1).collect();
        let mut before = Sectors::of_zeros(2048);
        before.note(0, &old);
        let mut bytes = old.clone();
        assert_eq!(SegmentBaseline { bytes: &bytes, before: Some(&before), may_grow: false }.written_behind(0), 0);
        bytes[..1100].fill(9);
        let ground = SegmentBaseline { bytes: &bytes, before: Some(&before), may_grow: false };
        assert!(!ground.is_torn(100, 1536));
        assert!(ground.is_torn(100, 1537));
        assert_eq!(ground.written_behind(100), 1436);
        assert_eq!(ground.written_behind(1536), 0);
    }

    #[test]
    fn written_data_ends_at_the_last_non_zero_byte() {
        let mut bytes = vec![0_u8; 2048];
        assert_eq!(ground(&bytes).written_behind(100), 0);
        bytes[700] = 1;
        assert_eq!(ground(&bytes).written_behind(100), 601);
        assert_eq!(ground(&bytes).written_behind(700), 1);
        assert_eq!(ground(&bytes).written_behind(701), 0);
    }
}
