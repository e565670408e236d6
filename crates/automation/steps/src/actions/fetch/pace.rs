//! Decides how many files the next round takes, from the site's behaviour in this attempt.

use std::time::Duration;

/// The files of a round wait for each other, so a round should take about this long at most.
const ROUND_TIME: Duration = Duration::from_secs(5);
/// A link of 10 kB/s transfers this within the default timeout.
const BYTES_MIN: u64 = 256 << 10;
/// Beyond this size, the bytes take longer than the round trips, so further files gain little.
const BYTES_MAX: u64 = 32 << 20;

/// The state of a file at the site, right after its download.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Whereabouts {
    Kept,
    Dropped,
    Unknown,
}

pub(super) struct Pace {
    /// A mailbox hands each file out once, so an interruption would lose all files in flight. Until the site has kept a file that was read,
    /// a round has one file.
    keeps_files: bool,
    files_max: usize,
    bytes_max: u64,
    /// The longest file that exceeded its listed size. Every other file may be as long.
    assumed_bytes: u64,
    round_files: usize,
    round_bytes: u64,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self {
            keeps_files: false,
            files_max: usize::MAX,
            bytes_max: BYTES_MIN,
            assumed_bytes: 0,
            round_files: 0,
            round_bytes: 0,
        }
    }

    /// Returns how many of the files with these listed lengths the round takes. It always takes the first one.
    pub(super) fn begin_round(&mut self, files_in_flight: usize, lengths: impl Iterator<Item = u64>) -> usize {
        let files_max = if self.keeps_files { self.files_max.min(files_in_flight) } else { 1 };
        let mut bytes = 0_u64;
        let fitting = lengths.take(files_max).take_while(|length| {
            bytes = bytes.saturating_add(self.assumed_bytes.max(*length));
            bytes <= self.bytes_max
        });
        self.round_files = fitting.count().max(1);
        self.round_bytes = 0;
        self.round_files
    }

    pub(super) fn downloaded(&mut self, listed_bytes: u64, bytes: u64, whereabouts: Whereabouts) {
        self.round_bytes += bytes;
        if bytes > listed_bytes {
            self.assumed_bytes = self.assumed_bytes.max(bytes);
        }
        match whereabouts {
            // A mailbox that drops a file at its last byte may keep an empty one.
            Whereabouts::Kept => self.keeps_files |= bytes > 0,
            Whereabouts::Dropped => self.files_max = 1,
            Whereabouts::Unknown => {}
        }
    }

    /// The site may not accept as many files as this round has.
    pub(super) fn narrow(&mut self) {
        if self.round_files > 1 {
            self.files_max = self.files_max.min(self.round_files / 2);
        }
    }

    pub(super) fn end_round(&mut self, elapsed: Duration) {
        let bytes = u128::from(self.round_bytes) * ROUND_TIME.as_millis() / elapsed.as_millis().max(1);
        self.bytes_max = bytes.clamp(BYTES_MIN.into(), BYTES_MAX.into()) as u64;
    }
}

#[cfg(test)]
mod tests {
    use std::iter::repeat;

    use super::Whereabouts::{Dropped, Kept, Unknown};
    use super::*;

    const KIB: u64 = 1 << 10;
    const MIB: u64 = 1 << 20;

    fn after_first_file(listed_bytes: u64, bytes: u64, whereabouts: Whereabouts, elapsed_ms: u64) -> Pace {
        let mut pace = Pace::new();
        assert_eq!(pace.begin_round(32, repeat(listed_bytes)), 1);
        pace.downloaded(listed_bytes, bytes, whereabouts);
        pace.end_round(Duration::from_millis(elapsed_ms));
        pace
    }

    #[test]
    fn the_second_round_depends_on_the_first_file() {
        for (case, listed_bytes, bytes, whereabouts, elapsed_ms, files) in [
            ("small files", 4 * KIB, 4 * KIB, Kept, 400, 32),
            ("small files on a slow link", 4 * KIB, 4 * KIB, Kept, 20_000, 32),
            ("a mailbox", 4 * KIB, 4 * KIB, Dropped, 400, 1),
            ("a server without stat", 4 * KIB, 4 * KIB, Unknown, 400, 1),
            ("an empty file", 0, 0, Kept, 400, 1),
            ("large files on a fast link", 8 * MIB, 8 * MIB, Kept, 400, 4),
            ("large files under a rate limit", MIB, MIB, Kept, 2500, 2),
            ("large files on a slow link", MIB, MIB, Kept, 60_000, 1),
            ("very large files", 100 * MIB, 100 * MIB, Kept, 0, 1),
            ("large files without listed sizes", 0, 8 * MIB, Kept, 400, 4),
        ] {
            let mut pace = after_first_file(listed_bytes, bytes, whereabouts, elapsed_ms);
            assert_eq!(pace.begin_round(32, repeat(listed_bytes)), files, "{case}");
        }
    }

    #[test]
    fn a_round_ends_before_a_large_file() {
        let mut pace = after_first_file(KIB, KIB, Kept, 400);
        assert_eq!(pace.begin_round(32, [KIB, KIB, u64::MAX, KIB].into_iter()), 2);
    }

    #[test]
    fn a_round_with_failures_halves_later_rounds_and_a_dropped_file_ends_them() {
        let mut pace = after_first_file(KIB, KIB, Kept, 400);
        for files in [32, 16, 8] {
            assert_eq!(pace.begin_round(32, repeat(KIB)), files);
            pace.narrow();
            pace.narrow();
        }
        pace.downloaded(KIB, KIB, Dropped);
        pace.downloaded(KIB, KIB, Kept);
        assert_eq!(pace.begin_round(32, repeat(KIB)), 1);
    }
}
