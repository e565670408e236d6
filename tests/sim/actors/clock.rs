//! A node's clocks in simulated time.

use flotilla_actors::ports::{Clock, Now};
use parking_lot::Mutex;
use tokio::time::Instant;

pub(crate) struct SimClock {
    start: Instant,
    /// The machine's time at `start`: each machine's clock is a little off.
    machine_start_ms: u64,
    /// The cluster's time when it was last set.
    cluster: Mutex<Option<Now>>,
}

impl SimClock {
    pub(crate) fn new(machine_start_ms: u64, start: Instant) -> Self {
        Self { start, machine_start_ms, cluster: Mutex::default() }
    }
}

impl Clock for SimClock {
    fn unix_ms(&self) -> u64 {
        match *self.cluster.lock() {
            Some(set) => set.unix_ms + self.monotonic_ms() - set.monotonic_ms,
            None => self.machine_ms(),
        }
    }

    fn machine_ms(&self) -> u64 {
        self.machine_start_ms + self.monotonic_ms()
    }

    fn set_unix_ms(&self, unix_ms: u64) {
        *self.cluster.lock() = Some(Now { unix_ms, monotonic_ms: self.monotonic_ms() });
    }

    fn monotonic_ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }
}
