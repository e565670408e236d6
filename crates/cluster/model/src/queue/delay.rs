//! How long a failed event waits before its next attempt. Computed by the state machine, so that every node gets the same result.

use crate::ids::EventId;
use crate::mix::mixed;
use crate::parameter_names;
use crate::parameters::Parameters;

/// Retry delays vary by up to this much in either direction, so that events that failed together are not retried together.
const JITTER_PER_MILLE: u64 = 100;
/// The longest delay that a receiver can request, so that a misconfigured receiver cannot hold events for years.
const POSTPONED_MAX_MS: u64 = 24 * 3600 * 1000;

/// The cause of a retry, which determines its delay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The step's receiver failed, or the step found a problem.
    Step,
    /// A problem in this cluster, such as a disk failure, a missing copy or no quorum.
    Internal,
    /// The step's receiver requested a delay.
    Postponed { delay_ms: u64 },
}

impl Parameters {
    /// The delay before attempt number `failures + 1`. The first delay comes from the parameter, and each later one is multiplied by the
    /// factor, up to the maximum.
    pub(crate) fn retry_delay_ms(&self, id: EventId, failures: u32, cause: Cause) -> u64 {
        let name = match cause {
            Cause::Step | Cause::Postponed { .. } => parameter_names::RETRY_DELAY,
            Cause::Internal => parameter_names::INTERNAL_RETRY_DELAY,
        };
        let first_ms = self.number(name, 120).saturating_mul(1000);
        let factor = self.number(parameter_names::RETRY_BACKOFF, 2).max(1);
        let longest_ms = self.number(parameter_names::MAX_RETRY_DELAY, 3600).saturating_mul(1000).max(first_ms);
        let grown_ms = first_ms.saturating_mul(factor.saturating_pow(failures.saturating_sub(1)));
        let own_ms = spread(grown_ms.min(longest_ms), id, failures);
        match cause {
            Cause::Postponed { delay_ms } => own_ms.max(spread_later(delay_ms.min(POSTPONED_MAX_MS), id, failures)),
            Cause::Step | Cause::Internal => own_ms,
        }
    }
}

/// Adds jitter derived from a hash of the event and the attempt.
fn spread(delay_ms: u64, id: EventId, failures: u32) -> u64 {
    let per_mille = 1000 - JITTER_PER_MILLE + hash(id, failures) % (2 * JITTER_PER_MILLE + 1);
    delay_ms.saturating_mul(per_mille) / 1000
}

/// Like [`spread`], but never shortens the delay: retrying before the time that the receiver requested is pointless.
fn spread_later(delay_ms: u64, id: EventId, failures: u32) -> u64 {
    delay_ms.saturating_mul(1000 + hash(id, failures) % (JITTER_PER_MILLE + 1)) / 1000
}

fn hash(id: EventId, failures: u32) -> u64 {
    mixed(id.0.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(u64::from(failures)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::State;

    #[test]
    fn jitter_spreads_delays_within_a_narrow_range() {
        let delays: Vec<_> = (0..1000).map(|id| spread(10_000, EventId(id), 1)).collect();
        assert!(delays.iter().all(|delay| (9_000..=11_000).contains(delay)));
        assert!(delays.iter().any(|delay| *delay < 9_300) && delays.iter().any(|delay| *delay > 10_700));
        assert_eq!(spread(0, EventId(1), 1), 0);
        assert!(spread(u64::MAX, EventId(1), 1) > 0);
    }

    #[test]
    fn delays_grow_up_to_the_maximum() {
        let state = State::default();
        let near = |failures, expected_ms: u64| {
            let delay_ms = state.parameters.retry_delay_ms(EventId(7), failures, Cause::Step);
            assert!(delay_ms.abs_diff(expected_ms) <= expected_ms / 10, "{failures}: {delay_ms}");
        };
        near(1, 120_000);
        near(2, 240_000);
        near(3, 480_000);
        near(9, 3_600_000);
        near(u32::MAX, 3_600_000);
    }

    #[test]
    fn a_receiver_can_lengthen_the_delay_but_not_shorten_it() {
        let state = State::default();
        let delay_ms = |failures, asked_ms| {
            state.parameters.retry_delay_ms(EventId(7), failures, Cause::Postponed { delay_ms: asked_ms })
        };
        let own_ms = |failures| state.parameters.retry_delay_ms(EventId(7), failures, Cause::Step);
        for asked_ms in [0, 1000, 60_000] {
            assert_eq!(delay_ms(1, asked_ms), own_ms(1), "{asked_ms}");
        }
        assert!((7_200_000..=7_920_000).contains(&delay_ms(1, 7_200_000)));
        for forever in [POSTPONED_MAX_MS * 2, u64::MAX] {
            assert!((POSTPONED_MAX_MS..=POSTPONED_MAX_MS / 10 * 11).contains(&delay_ms(1, forever)));
        }
    }
}
