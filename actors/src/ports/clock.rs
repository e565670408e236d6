//! The clock port, which lets tests of the cores and the simulation control time.

use std::time::Instant;

/// One instant, on both the wall clock and the monotonic clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Now {
    /// Milliseconds since the Unix epoch.
    pub unix_ms: u64,
    /// Monotonic milliseconds, for measuring delays.
    pub monotonic_ms: u64,
}

/// A node's clocks.
pub trait Clock: Send + Sync + 'static {
    /// The current instant in cluster time.
    fn now(&self) -> Now {
        Now { unix_ms: self.unix_ms(), monotonic_ms: self.monotonic_ms() }
    }

    /// The current instant on the machine's clock, which may be wrong and may jump. Used for comparisons with other clocks and with
    /// certificates.
    fn machine_now(&self) -> Now {
        Now { unix_ms: self.machine_ms(), monotonic_ms: self.monotonic_ms() }
    }

    /// The cluster time in milliseconds since the Unix epoch, for timestamps in the log.
    fn unix_ms(&self) -> u64;
    /// The time on the machine's clock, in milliseconds since the Unix epoch.
    fn machine_ms(&self) -> u64;
    /// Sets the cluster time, as determined by comparing the nodes' clocks.
    fn set_unix_ms(&self, unix_ms: u64);
    /// Tells this node's steps whether the cluster time may be wrong.
    fn set_in_doubt(&self, _is_in_doubt: bool) {}
    /// Monotonic milliseconds since an arbitrary point in this process.
    fn monotonic_ms(&self) -> u64;
}

/// The machine's clocks.
#[derive(Debug, Clone, Copy)]
pub struct SystemClock {
    start: Instant,
}

impl Default for SystemClock {
    fn default() -> Self {
        Self { start: Instant::now() }
    }
}

impl Clock for SystemClock {
    fn unix_ms(&self) -> u64 {
        flotilla_clock::now_ms()
    }

    fn machine_ms(&self) -> u64 {
        flotilla_clock::machine_ms()
    }

    fn set_unix_ms(&self, unix_ms: u64) {
        flotilla_clock::set_now_ms(unix_ms);
    }

    fn set_in_doubt(&self, is_in_doubt: bool) {
        flotilla_clock::set_in_doubt(is_in_doubt);
    }

    fn monotonic_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}
