//! Decides when a failed actor restarts. Pure: time and randomness are passed as arguments.

use std::{collections::VecDeque, time::Duration};

/// Back-off and budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestartPolicy {
    /// The number of restarts allowed in one window. One more failure in that window exhausts the budget.
    pub restarts_in_window: u32,
    /// The sliding window in which failures are counted.
    pub window: Duration,
    /// Delay before the first restart; doubles with each failure in the window.
    pub first_backoff: Duration,
    /// The delay never exceeds this.
    pub longest_backoff: Duration,
}

impl Default for RestartPolicy {
    /// Ten restarts a minute, with delays from 10 ms to 5 s. An actor survives a transient fault, but the supervisor gives up on a broken
    /// actor within seconds, so that the other nodes can take over.
    fn default() -> Self {
        Self {
            restarts_in_window: 10,
            window: Duration::from_secs(60),
            first_backoff: Duration::from_millis(10),
            longest_backoff: Duration::from_secs(5),
        }
    }
}

/// The supervisor's response to a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    /// Start a new incarnation after this time.
    RestartAfter(Duration),
    /// The budget is used up.
    GiveUp,
}

/// The recent failures that count against the restart budget.
#[derive(Debug)]
pub(super) struct Budget {
    policy: RestartPolicy,
    failures_ms: VecDeque<u64>,
}

impl Budget {
    pub(super) fn new(policy: RestartPolicy) -> Self {
        Self { policy, failures_ms: VecDeque::new() }
    }

    /// Decides how to respond to a failure at `now_ms`. `jitter`, in 0..1, shortens the delay by up to half, so that actors that failed
    /// together do not restart together.
    pub(super) fn on_failure(&mut self, now_ms: u64, jitter: f64) -> Decision {
        let window_ms = u64::try_from(self.policy.window.as_millis()).unwrap_or(u64::MAX);
        while self.failures_ms.front().is_some_and(|at_ms| now_ms.saturating_sub(*at_ms) >= window_ms) {
            self.failures_ms.pop_front();
        }
        let earlier = u32::try_from(self.failures_ms.len()).unwrap_or(u32::MAX);
        if earlier >= self.policy.restarts_in_window {
            return Decision::GiveUp;
        }
        self.failures_ms.push_back(now_ms);
        let factor = 1_u32.checked_shl(earlier.min(20)).unwrap_or(u32::MAX);
        let full = self.policy.first_backoff.saturating_mul(factor).min(self.policy.longest_backoff);
        Decision::RestartAfter(full.div_f64(2.0) + full.div_f64(2.0).mul_f64(jitter.clamp(0.0, 1.0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy() -> RestartPolicy {
        RestartPolicy {
            restarts_in_window: 3,
            window: Duration::from_secs(1),
            first_backoff: Duration::from_millis(100),
            longest_backoff: Duration::from_millis(300),
        }
    }

    #[test]
    fn delays_double_up_to_the_maximum() {
        let mut budget = Budget::new(policy());
        let delays: Vec<_> = (0..3).map(|at_ms| budget.on_failure(at_ms, 1.0)).collect();
        let expected = [100, 200, 300].map(|ms| Decision::RestartAfter(Duration::from_millis(ms)));
        assert_eq!(delays, expected);
    }

    #[test]
    fn jitter_shortens_a_delay_by_at_most_half() {
        let mut budget = Budget::new(policy());
        assert_eq!(budget.on_failure(0, 0.0), Decision::RestartAfter(Duration::from_millis(50)));
    }

    #[test]
    fn the_budget_runs_out_and_recovers_as_the_window_slides() {
        let mut budget = Budget::new(policy());
        for at_ms in [0, 10, 20] {
            assert!(matches!(budget.on_failure(at_ms, 1.0), Decision::RestartAfter(_)));
        }
        assert_eq!(budget.on_failure(30, 1.0), Decision::GiveUp);
        assert!(matches!(budget.on_failure(1000, 1.0), Decision::RestartAfter(_)), "the failure at 0 no longer counts");
        assert_eq!(budget.on_failure(1001, 1.0), Decision::GiveUp);
    }
}
