//! Decides how many events to prefetch, so that workers do not have to wait for the log.
//!
//! Without prefetching, a worker that finishes an event waits one round trip of the log for the next. For short work, that wait dominates
//! the cost. For long work, it is worse to hold events that other nodes could run now. The prefetch count is therefore derived from
//! measured times: as many events as the workers finish in two slow round trips, and a few more if the work is so short that an event waits
//! no longer here than on any other node.

/// The prefetch limit. It bounds memory use and the number of events that a lost node delays.
const PREFETCH_MAX: u32 = 512;
/// How long a prefetched event may wait just to smooth the load: workers that start together also finish together, and all need an event at
/// the same time. This is half as long as an event is reserved for the node that received it.
const PATIENCE_US: f64 = 100_000.0;
/// The weight of the newest measurement.
const NEWEST: f64 = 0.1;
/// The work time assumed before the first measurement, chosen so that long-running events are not prefetched by mistake.
const FIRST_WORK_US: f64 = 20_000.0;
const FIRST_ROUND_US: f64 = 5_000.0;

/// Moving averages of one pool.
#[derive(Debug, Clone)]
pub(crate) struct PrefetchEstimator {
    work_us: f64,
    round_us: f64,
    /// The mean deviation of the round time, as TCP computes it (RFC 6298). It keeps the workers supplied when a round waits for the disk
    /// or for a large group commit.
    round_deviation_us: f64,
}

impl Default for PrefetchEstimator {
    fn default() -> Self {
        Self { work_us: FIRST_WORK_US, round_us: FIRST_ROUND_US, round_deviation_us: 0.0 }
    }
}

impl PrefetchEstimator {
    pub(crate) fn worked(&mut self, duration_us: u64) {
        self.work_us += (duration_us.max(1) as f64 - self.work_us) * NEWEST;
    }

    pub(crate) fn proposed(&mut self, duration_us: u64) {
        let distance_us = duration_us.max(1) as f64 - self.round_us;
        self.round_us += distance_us * NEWEST;
        self.round_deviation_us += (distance_us.abs() - self.round_deviation_us) * NEWEST;
    }

    pub(crate) fn work_us(&self) -> u64 {
        self.work_us as u64
    }

    pub(crate) fn round_us(&self) -> u64 {
        self.round_us as u64
    }

    /// How many events to prefetch for `workers` workers. This is as many as they finish in two slow rounds (the round already in flight
    /// when an event finishes, and the round that claims the next), or one per worker if the wait would be short.
    pub(crate) fn prefetch(&self, workers: u32) -> u32 {
        let slow_round_us = self.round_us + 2.0 * self.round_deviation_us;
        let ended = f64::from(workers) * 2.0 * slow_round_us / self.work_us;
        let spare = f64::from(workers) * (PATIENCE_US / self.work_us).min(1.0);
        // `as` saturates. A ratio below one means that the events are long-running.
        (ended.max(spare) as u32).min(PREFETCH_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pace(work_us: f64, round_us: f64) -> PrefetchEstimator {
        PrefetchEstimator { work_us, round_us, round_deviation_us: 0.0 }
    }

    #[test]
    fn only_quick_events_are_prefetched() {
        for (work_us, round_us, workers, expected) in [
            (1_000.0, 5_000.0, 4, 40),
            (5_000.0, 5_000.0, 4, 8),
            (1_000_000.0, 5_000.0, 4, 0),
            (1_000_000.0, 5_000.0, 1000, 100),
            (50_000.0, 5_000.0, 128, 128),
            (400_000.0, 5_000.0, 128, 32),
            (10.0, 50_000.0, 1000, PREFETCH_MAX),
        ] {
            assert_eq!(pace(work_us, round_us).prefetch(workers), expected, "{work_us} {round_us} {workers}");
        }
    }

    #[test]
    fn uneven_round_times_increase_the_prefetch() {
        let mut pace = pace(10_000.0, 10_000.0);
        let even = pace.prefetch(128);
        for round in 0..200 {
            pace.proposed(if round % 2 == 0 { 5_000 } else { 15_000 });
        }
        assert!((9_000..11_000).contains(&pace.round_us()));
        assert!(pace.prefetch(128) > even * 3 / 2, "{even} {}", pace.prefetch(128));
    }

    #[test]
    fn the_prefetch_follows_the_measurements() {
        let mut pace = PrefetchEstimator::default();
        for _ in 0..200 {
            pace.worked(100);
            pace.proposed(2_000);
        }
        assert!((100..110).contains(&pace.work_us()));
        assert!((2_000..2_010).contains(&pace.round_us()));
    }
}
