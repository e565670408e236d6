//! Copies of memory at the processor's speed.
//!
//! AMD's processors since Zen 3 say that `rep movsb` copies fast, and the C library copies what is larger than some kilobytes
//! with it. Where source and destination lie a few bytes apart in their pages, as a record of TLS and its plain text do, it is
//! twenty times slower than a loop (glibc's bug 30994, mended in later releases). From which size on the library uses it is
//! read from the environment when a process starts, and at no other time.

use std::env;
use std::ffi::{OsStr, OsString};
use std::hint::black_box;
use std::time::{Duration, Instant};

use crate::restart;

const TUNABLES: &str = "GLIBC_TUNABLES";
/// Set for the second start. A program with capabilities of its own gets no tunables: it would start again for ever.
const STARTED_AGAIN: &str = "FLOTILLA_STARTED_AGAIN";
const THRESHOLD: &str = "glibc.cpu.x86_rep_movsb_threshold";
/// Larger than anything that is copied at once.
const NEVER_BYTES: u64 = 1 << 30;

const PAGE_BYTES: usize = 4096;
const COPIED_BYTES: usize = 4 * PAGE_BYTES;
/// The fastest of them counts: others may have been interrupted.
const TRIES: usize = 8;
const TIMES_SLOWER: u32 = 4;

/// Starts this program again in this process, with another setting of the C library, if copies of memory are slow. Returns if
/// they are not, if the setting is made already, and if that cannot be.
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

/// The tunables with the threshold; nothing if they name it already.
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
    let (alike, apart) = (2 * COPIED_BYTES - PAGE_BYTES + 5, 2 * COPIED_BYTES - PAGE_BYTES / 2 + 5);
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
    fn other_tunables_stay_and_an_own_threshold_is_respected() {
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
