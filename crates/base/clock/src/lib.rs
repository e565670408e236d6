//! Cluster time.
//!
//! Expiries, locks, delays and timestamps are compared with the log's time, which follows the clocks of the majority of nodes. A single
//! machine's clock may be hours off, and may jump. A node that relied on it would expire things too early or give them wrong timestamps.
//!
//! [`now_ms`] is therefore the only source of time. The node's ticker compares the clocks several times a second and corrects the cluster
//! time. Between corrections, the time advances with the monotonic clock, which does not jump. `clippy.toml` forbids reading the machine's
//! clock anywhere else.
//!
//! The clock is global to the process, like the machine's clock. If there were two instances, the wrong one would be used sooner or later.

mod steps;
mod timestamps;

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

pub use steps::since_step;
pub use timestamps::{from_ms, from_us, to_ms, to_us};

/// The accuracy of the clock comparison. Applying smaller corrections would only distort measurements of short durations.
const INEXACTNESS_US: u64 = 5_000;

/// A clock that can be set and then advances monotonically.
#[derive(Debug)]
struct Clock {
    started: Instant,
    /// The time at `started`, in microseconds; 0 if the clock was never set.
    base_us: AtomicU64,
}

impl Clock {
    fn new() -> Self {
        Self { started: Instant::now(), base_us: AtomicU64::new(0) }
    }

    fn set(&self, now_ms: u64) {
        let now_us = now_ms.saturating_mul(1000);
        if self.now_us().is_none_or(|known_us| known_us.abs_diff(now_us) > INEXACTNESS_US) {
            // Never store 0, which means "not set".
            self.base_us.store(now_us.saturating_sub(micros(self.started.elapsed())).max(1), Ordering::Relaxed);
        }
    }

    fn now_us(&self) -> Option<u64> {
        let base_us = self.base_us.load(Ordering::Relaxed);
        (base_us > 0).then(|| base_us.saturating_add(micros(self.started.elapsed())))
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

static CLUSTER: LazyLock<Clock> = LazyLock::new(Clock::new);
/// The microseconds from the start of [`CLUSTER`] to the beginning of the present doubt; 0 without one.
static DOUBT_BEGAN_US: AtomicU64 = AtomicU64::new(0);

/// The cluster time in milliseconds since the Unix epoch. Falls back to this machine's time until the node has compared clocks, and in
/// processes that are not nodes.
pub fn now_ms() -> u64 {
    CLUSTER.now_us().map_or_else(machine_ms, |now_us| now_us / 1000)
}

/// [`now_ms`] as a `SystemTime`.
pub fn now() -> SystemTime {
    CLUSTER.now_us().map_or_else(machine_time, |now_us| UNIX_EPOCH + Duration::from_micros(now_us))
}

/// Sets the cluster time after a clock comparison.
pub fn set_now_ms(now_ms: u64) {
    CLUSTER.set(now_ms);
    // A step must be dated now, and not when the next file arrives.
    since_step();
}

/// Whether the last comparison has found that the cluster time may be wrong. Read this before the time.
pub fn is_in_doubt() -> bool {
    DOUBT_BEGAN_US.load(Ordering::Acquire) > 0
}

/// How long [`is_in_doubt`] has been true.
pub fn age_of_doubt() -> Option<Duration> {
    let began_us = DOUBT_BEGAN_US.load(Ordering::Acquire);
    (began_us > 0).then(|| CLUSTER.started.elapsed().saturating_sub(Duration::from_micros(began_us)))
}

/// Sets the result of [`is_in_doubt`]. Call this after [`set_now_ms`].
pub fn set_in_doubt(is_in_doubt: bool) {
    if is_in_doubt != self::is_in_doubt() {
        let began_us = if is_in_doubt { micros(CLUSTER.started.elapsed()).max(1) } else { 0 };
        DOUBT_BEGAN_US.store(began_us, Ordering::Release);
    }
}

/// This machine's time, if the cluster time is uncertain and earlier, as after an outage. One-time codes and identity providers follow
/// the true time, so a login that fails by [`now_ms`] gets a second check by this one. Otherwise nobody could log in to confirm the time.
pub fn later_machine_ms() -> Option<u64> {
    is_in_doubt().then(machine_ms).filter(|machine_ms| *machine_ms > now_ms())
}

/// The time by which access ends on a date, such as that of an account or a key. An unconfirmed outage must not prolong access.
pub fn access_time_ms() -> u64 {
    later_machine_ms().unwrap_or_else(now_ms)
}

/// This machine's time in milliseconds since the Unix epoch. Use it for comparisons with other clocks, and for certificates, which TLS
/// validates against the same clock.
pub fn machine_ms() -> u64 {
    machine_time().duration_since(UNIX_EPOCH).map_or(0, |since| micros(since) / 1000)
}

/// [`machine_ms`] as a `SystemTime`.
#[expect(clippy::disallowed_methods, reason = "the one place that reads the machine's clock")]
pub fn machine_time() -> SystemTime {
    SystemTime::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_advances_from_the_value_that_was_set() {
        let clock = Clock::new();
        assert_eq!(clock.now_us(), None, "nobody has compared the clocks");
        for set_ms in [machine_ms() + 86_400_000, machine_ms() - 86_400_000, 0] {
            clock.set(set_ms);
            let first_us = clock.now_us().unwrap();
            let second_us = clock.now_us().unwrap();
            assert!(first_us <= second_us, "it does not go back by itself");
            assert!((set_ms..set_ms + 60_000).contains(&(first_us / 1000)), "{set_ms}: {first_us}");
        }
    }

    #[test]
    fn a_correction_within_the_tolerance_is_ignored() {
        let clock = Clock::new();
        clock.set(1_000_000);
        let base_us = clock.base_us.load(Ordering::Relaxed);
        clock.set(clock.now_us().unwrap() / 1000);
        assert_eq!(clock.base_us.load(Ordering::Relaxed), base_us);
    }

    #[test]
    fn a_process_that_is_not_a_node_uses_the_machine_clock() {
        assert!(now_ms().abs_diff(machine_ms()) < 60_000);
        assert!(now().duration_since(UNIX_EPOCH).unwrap().as_millis().abs_diff(machine_ms().into()) < 60_000);
    }
}
