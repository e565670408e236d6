//! Time comes through a port, so that cores and simulation choose it.

use std::time::Instant;

/// One moment, on both clocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Now {
    /// Milliseconds since the Unix epoch.
    pub unix_ms: u64,
    /// Milliseconds that never go back, for delays.
    pub monotonic_ms: u64,
}

/// A node's clocks.
pub trait Clock: Send + Sync + 'static {
    /// This moment, by the cluster's time.
    fn now(&self) -> Now {
        Now { unix_ms: self.unix_ms(), monotonic_ms: self.monotonic_ms() }
    }

    /// This moment by the machine's clock, which may be wrong and may jump: to be compared with others, and with certificates.
    fn machine_now(&self) -> Now {
        Now { unix_ms: self.machine_ms(), monotonic_ms: self.monotonic_ms() }
    }

    /// The cluster's time in milliseconds since the Unix epoch, for what goes into the log.
    fn unix_ms(&self) -> u64;
    /// The time by the machine's clock, in milliseconds since the Unix epoch.
    fn machine_ms(&self) -> u64;
    /// The clocks were compared: this is the cluster's time.
    fn set_unix_ms(&self, unix_ms: u64);
    /// Milliseconds since some moment of this process; never goes back.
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

    fn monotonic_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}
