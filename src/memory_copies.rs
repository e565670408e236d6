//! Works around slow memory copies on AMD processors.
//!
//! AMD processors since Zen 3 advertise a fast `rep movsb`, so the C library uses it for copies larger than a few kilobytes. When the page
//! offsets of source and destination differ by a few bytes, as they do for a TLS record and its plain text, it is twenty times slower than
//! a loop (glibc bug 30994, fixed in later releases). The library reads the size threshold from the environment only at process start.

use std::env;
use std::ffi::{OsStr, OsString};
use std::hint::black_box;
use std::time::{Duration, Instant};

use crate::restart;

const TUNABLES: &str = "GLIBC_TUNABLES";
/// Set for the re-executed process. A program with file capabilities gets no tunables, and would otherwise restart forever.
const STARTED_AGAIN: &str = "FLOTILLA_STARTED_AGAIN";
const THRESHOLD: &str = "glibc.cpu.x86_rep_movsb_threshold";
/// Larger than any single copy.
const NEVER_BYTES: u64 = 1 << 30;

const PAGE_BYTES: usize = 4096;
const COPIED_BYTES: usize = 4 * PAGE_BYTES;
/// Only the fastest attempt counts, since the others may have been interrupted.
const TRIES: usize = 8;
const TIMES_SLOWER: u32 = 4;

/// Re-executes this program with a different C library tunable if memory copies are slow. Returns if they are fast, if the tunable is
/// already set, or if the restart fails.
pub(crate) fn speed_up() {
    if env::var_os(STARTED_AGAIN).is_some() {
        return;
    }
    let present = env::var_os(TUNABLES);
    let Some(tunables) = with_threshold(present.as_deref()) else { return };
    if !is_slow() {
        return;
    }
    // This call returns only on failure, which is harmless: slow copies are still correct.
    let _ = restart::again(|command| {
        command.env(TUNABLES, tunables).env(STARTED_AGAIN, "1");
    });
}

/// The tunables with the threshold added, or `None` if they already set it.
fn with_threshold(present: Option<&OsStr>) -> Option<OsString> {
    let mut tunables = present.filter(|text| !text.is_empty()).map(OsStr::to_owned).unwrap_or_default();
    if tunables.to_string_lossy().contains(THRESHOLD) {
        return None;
    }
    if !tunables.is_empty() {
        tunables.push(":");
    }
    tunables.push(format!("{THRESHOLD}={NEVER_BYTES}"));
    Some(tunables)
}

fn is_slow() -> bool {
    let mut memory = vec![1_u8; 3 * COPIED_BYTES];
    let alike = 2 * COPIED_BYTES - PAGE_BYTES + 5;
    let apart = 2 * COPIED_BYTES - PAGE_BYTES / 2 + 5;
    time_of_copy(&mut memory, alike) > time_of_copy(&mut memory, apart) * TIMES_SLOWER
}

fn time_of_copy(memory: &mut [u8], to: usize) -> Duration {
    let copy = |_| {
        let begun = Instant::now();
        black_box(&mut *memory).copy_within(..COPIED_BYTES, black_box(to));
        begun.elapsed()
    };
    (0..TRIES).map(copy).min().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_tunables_are_kept_and_an_explicit_threshold_is_respected() {
        let ours = format!("{THRESHOLD}={NEVER_BYTES}");
        for (present, expected) in [
            (None, Some(ours.clone())),
            (Some(""), Some(ours.clone())),
            (Some("glibc.malloc.check=3"), Some(format!("glibc.malloc.check=3:{ours}"))),
            (Some("glibc.cpu.x86_rep_movsb_threshold=2048"), None),
            (Some(&*ours), None),
        ] {
            assert_eq!(with_threshold(present.map(OsStr::new)), expected.map(OsString::from), "{present:?}");
        }
    }
}
