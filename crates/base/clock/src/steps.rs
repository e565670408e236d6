//! Notices that the machine's clock has jumped ahead of the monotonic clock, as after a suspension. The comparison of all nodes' clocks
//! takes about a second longer.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The cluster follows a shorter step without a doubt.
const STEP_MIN_MS: u64 = 60_000;
/// Smaller changes come from reading the two clocks one after the other.
const DRIFT_MS: u64 = 1_000;

#[derive(Default)]
struct Steps {
    /// The machine's time minus the monotonic time; 0 before the first look.
    offset_ms: AtomicU64,
    /// One more than the monotonic time at which the last step was noticed; 0 without a step.
    noticed_ms: AtomicU64,
}

impl Steps {
    fn look(&self, machine_ms: u64, monotonic_ms: u64) -> Option<Duration> {
        let offset_ms = machine_ms.saturating_sub(monotonic_ms);
        let former_ms = self.offset_ms.load(Ordering::SeqCst);
        if former_ms > 0 && offset_ms > former_ms.saturating_add(STEP_MIN_MS) {
            self.noticed_ms.store(monotonic_ms + 1, Ordering::SeqCst);
        }
        if offset_ms.abs_diff(former_ms) > DRIFT_MS {
            self.offset_ms.store(offset_ms, Ordering::SeqCst);
        }
        let noticed_ms = self.noticed_ms.load(Ordering::SeqCst).checked_sub(1)?;
        Some(Duration::from_millis(monotonic_ms.saturating_sub(noticed_ms)))
    }
}

/// The time since this machine's clock has last jumped ahead. `None` if it never has.
pub fn since_step() -> Option<Duration> {
    static STARTED: LazyLock<Instant> = LazyLock::new(Instant::now);
    static STEPS: LazyLock<Steps> = LazyLock::new(Steps::default);
    let monotonic_ms = crate::micros(STARTED.elapsed()) / 1000;
    STEPS.look(crate::machine_ms(), monotonic_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_step_forward_is_noticed() {
        const START_MS: u64 = 1_800_000_000_000;
        const HOUR_MS: u64 = 3_600_000;
        let steps = Steps::default();
        let looks = [
            (START_MS, 0, None),
            (START_MS + 2 * HOUR_MS, 2 * HOUR_MS, None),
            (START_MS + 2 * HOUR_MS + STEP_MIN_MS, 2 * HOUR_MS, None),
            (START_MS, 2 * HOUR_MS, None),
            (START_MS + HOUR_MS, 2 * HOUR_MS, Some(0)),
            (START_MS + HOUR_MS + 700, 2 * HOUR_MS + 700, Some(700)),
        ];
        for (machine_ms, monotonic_ms, expected) in looks {
            assert_eq!(steps.look(machine_ms, monotonic_ms), expected.map(Duration::from_millis), "{machine_ms}");
        }
    }
}
