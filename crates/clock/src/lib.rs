//! The cluster's time.
//!
//! Expiries, locks, delays and time stamps are compared with the log's time, which is what most nodes' clocks say. The clock of one
//! machine may be hours off, and may jump. A node that went by it would let things expire too early, or stamp them with a wrong time.
//!
//! So [`now_ms`] is the one place to ask for the time: the ticker of the node compares the clocks several times a second and keeps it right.
//! In between, time passes by the monotonic clock, which does not jump. `clippy.toml` forbids to read the machine's clock anywhere else.
//!
//! One clock for the whole process, as the machine has one: with a second one at hand, somebody would ask the wrong one.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The comparison is not more exact than this. Following it would only make short times that are measured wrong.
const INEXACTNESS_US: u64 = 5_000;

/// A time that was set, and has passed since.
#[derive(Debug)]
struct Clock {
    started: Instant,
    /// The time at `started`, in microseconds; 0: it was never set.
    base_us: AtomicU64,
}

impl Clock {
    fn new() -> Self {
        Self { started: Instant::now(), base_us: AtomicU64::new(0) }
    }

    fn set(&self, now_ms: u64) {
        let now_us = now_ms.saturating_mul(1000);
        if self.now_us().is_none_or(|known_us| known_us.abs_diff(now_us) > INEXACTNESS_US) {
            // Not 0, whatever is set.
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

/// The cluster's time in milliseconds since the Unix epoch. In a process that is no node, and until a node has compared the clocks, that of
/// this machine.
pub fn now_ms() -> u64 {
    CLUSTER.now_us().map_or_else(machine_ms, |now_us| now_us / 1000)
}

/// The same as a time of the system.
pub fn now() -> SystemTime {
    CLUSTER.now_us().map_or_else(machine_time, |now_us| UNIX_EPOCH + Duration::from_micros(now_us))
}

/// The clocks were compared: this is the cluster's time.
pub fn set_now_ms(now_ms: u64) {
    CLUSTER.set(now_ms);
}

/// The time by this machine's clock, in milliseconds since the Unix epoch: to be compared with other clocks, or with certificates,
/// which TLS judges by the same clock.
pub fn machine_ms() -> u64 {
    machine_time().duration_since(UNIX_EPOCH).map_or(0, |since| micros(since) / 1000)
}

/// The same as a time of the system.
#[expect(clippy::disallowed_methods, reason = "the one place that reads the machine's clock")]
pub fn machine_time() -> SystemTime {
    SystemTime::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_goes_on_from_where_it_was_set() {
        let clock = Clock::new();
        assert_eq!(clock.now_us(), None, "nobody has compared the clocks");
        for set_ms in [machine_ms() + 86_400_000, machine_ms() - 86_400_000, 0] {
            clock.set(set_ms);
            let (first_us, second_us) = (clock.now_us().unwrap(), clock.now_us().unwrap());
            assert!(first_us <= second_us, "it does not go back by itself");
            assert!((set_ms..set_ms + 60_000).contains(&(first_us / 1000)), "{set_ms}: {first_us}");
        }
    }

    #[test]
    fn a_comparison_that_agrees_changes_nothing() {
        let clock = Clock::new();
        clock.set(1_000_000);
        let base_us = clock.base_us.load(Ordering::Relaxed);
        clock.set(clock.now_us().unwrap() / 1000);
        assert_eq!(clock.base_us.load(Ordering::Relaxed), base_us);
    }

    #[test]
    fn a_process_that_is_no_node_goes_by_its_machine() {
        assert!(now_ms().abs_diff(machine_ms()) < 60_000);
        assert!(now().duration_since(UNIX_EPOCH).unwrap().as_millis().abs_diff(machine_ms().into()) < 60_000);
    }
}
