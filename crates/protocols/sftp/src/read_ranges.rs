//! The parts of a file that a client has read. SFTP has no request for a range, so only the reads show whether a download was whole,
//! resumed or interrupted.

use std::ops::Range;

/// The maximum number of separate ranges. Reads that would exceed it are not counted, so the download may appear interrupted.
const RANGES_MAX: usize = 256;

#[derive(Default)]
pub(crate) struct ReadRanges {
    /// Sorted, with a gap between any two.
    ranges: Vec<Range<u64>>,
}

impl ReadRanges {
    /// Returns the number of bytes that were not read before.
    pub(crate) fn add(&mut self, read: Range<u64>) -> u64 {
        let first = self.ranges.partition_point(|range| range.end < read.start);
        let last = self.ranges.partition_point(|range| range.start <= read.end);
        if read.is_empty() || (first == last && self.ranges.len() >= RANGES_MAX) {
            return 0;
        }
        let mut joined = read;
        let mut known_bytes = 0;
        for range in self.ranges.drain(first..last) {
            known_bytes += range.end - range.start;
            joined = joined.start.min(range.start)..joined.end.max(range.end);
        }
        let new_bytes = joined.end - joined.start - known_bytes;
        self.ranges.insert(first, joined);
        new_bytes
    }

    /// Whether every byte of a file with this length has been read.
    pub(crate) fn covers(&self, length: u64) -> bool {
        self.ranges.first().is_some_and(|range| range.start == 0 && range.end >= length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_counts_once_in_any_order() {
        let mut ranges = ReadRanges::default();
        let reads =
            [(20..30, 10), (20..30, 0), (50..60, 10), (7..7, 0), (0..5, 5), (25..55, 20), (5..20, 15), (0..61, 1)];
        for (read, new_bytes) in reads {
            assert_eq!(ranges.add(read.clone()), new_bytes, "{read:?}");
        }
        assert_eq!(ranges.ranges.len(), 1);
    }

    #[test]
    fn a_file_is_covered_only_when_its_last_gap_is_read() {
        let mut ranges = ReadRanges::default();
        for (read, is_covered) in [(5..10, false), (0..4, false), (4..5, true)] {
            ranges.add(read);
            assert_eq!(ranges.covers(10), is_covered);
        }
    }

    #[test]
    fn scattered_reads_use_bounded_memory() {
        let mut ranges = ReadRanges::default();
        let counted: u64 = (0..1000).map(|number| ranges.add(number * 2..number * 2 + 1)).sum();
        assert_eq!((counted, ranges.ranges.len()), (RANGES_MAX as u64, RANGES_MAX));
        assert_eq!(counted + ranges.add(0..2000), 2000);
    }
}
