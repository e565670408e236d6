//! Retry scheduling for the certificates actor. Pure.
//!
//! Certificates usually last for months, but in a test of renewal they may last only seconds. Pauses are therefore fractions of the
//! lifetime, with an upper bound.

use flotilla_model::CLOCK_TOLERANCE_MS;

use crate::ports::Now;

/// Tracks the attempts at one job, with a longer pause after each failure.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    pub(super) failures: u32,
    from_ms: u64,
    /// The wall-clock time of the monotonic clock's origin, as computed at the last success.
    began_unix_ms: i64,
}

impl Attempts {
    pub(super) fn is_due(&self, now: Now) -> bool {
        // After the wall clock has jumped, the last successful result may no longer be valid.
        let has_jumped = began_unix_ms(now).abs_diff(self.began_unix_ms) > CLOCK_TOLERANCE_MS;
        now.monotonic_ms >= self.from_ms || (self.failures == 0 && has_jumped)
    }

    pub(super) fn failed(&mut self, pauses: Pauses, now: Now) {
        self.failures += 1;
        self.from_ms = now.monotonic_ms + pauses.after(self.failures);
    }

    pub(super) fn succeeded(&mut self, pause_ms: u64, now: Now) {
        *self = Self { failures: 0, from_ms: now.monotonic_ms + pause_ms, began_unix_ms: began_unix_ms(now) };
    }
}

fn began_unix_ms(now: Now) -> i64 {
    now.unix_ms as i64 - now.monotonic_ms as i64
}

/// Pauses that double from `first_ms` up to `longest_ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Pauses {
    pub(super) first_ms: u64,
    pub(super) longest_ms: u64,
}

/// Pause after a refused publication, a failed read of the store or a failed proposal. Changed settings are tried immediately.
pub(super) const PUBLISH: Pauses = Pauses { first_ms: 1_000, longest_ms: 60_000 };

impl Pauses {
    pub(super) fn after(self, failures: u32) -> u64 {
        let factor = 1_u64 << failures.saturating_sub(1).min(16);
        (self.first_ms * factor).min(self.longest_ms)
    }

    /// The pauses after failed renewals. They allow at least ten attempts in the last third of the lifetime.
    pub(super) fn of_renewals(life_ms: u64) -> Self {
        Self { first_ms: (life_ms / 100).clamp(100, 60_000), longest_ms: (life_ms / 30).clamp(100, 3_600_000) }
    }
}

/// The pause after a renewal, which prevents a loop if the renewal changed nothing.
pub(super) fn after_renewal_ms(life_ms: u64) -> u64 {
    (life_ms / 10).min(3_600_000)
}

/// How long it takes for all running nodes to trust a new CA once the log lists it.
pub(super) fn settling_ms(life_ms: u64) -> u64 {
    (life_ms / 20).min(2_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_scale_with_the_lifetime() {
        let pauses: Vec<u64> = (1..9).map(|failures| PUBLISH.after(failures)).collect();
        assert_eq!(pauses, [1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000]);
        let of_a_year = Pauses::of_renewals(365 * 86_400_000);
        assert_eq!((of_a_year.after(1), of_a_year.after(30)), (60_000, 3_600_000));
        // With a lifetime of ten seconds, the pauses are short enough to make full use of the last third.
        let of_seconds = Pauses::of_renewals(10_000);
        assert_eq!((of_seconds.after(1), of_seconds.after(30)), (100, 333));
        assert_eq!((after_renewal_ms(10_000), settling_ms(10_000)), (1_000, 500));
    }
}
