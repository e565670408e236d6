//! The results that a recovery or a doubt about the time may have made wrong. Lists and mails show the reason beside the state.

use serde::{Deserialize, Serialize};

use super::expectation::Expectation;
use super::watch::{Deadline, DeadlineState, DeadlineWatch};
use crate::formats::Feature;
use crate::parameter_names::{RECOVERY_REPORT, UNCERTAIN_DEADLINES};
use crate::parameters;
use crate::state::State;

const AFTER_RECOVERY: &str = "this result is uncertain, because files that may belong to the deadline before a recovery are not \
                              counted: check the account's transfers";
const AFTER_DOUBT: &str = "this result is uncertain, because files from the time when the cluster's time was in doubt may count for \
                           another deadline or for none: check the account's transfers";

/// Beyond this number, the two oldest periods become one.
const EARLIER_PERIODS_MAX: usize = 8;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct UncertainPeriod {
    after_ms: u64,
    until_ms: u64,
    /// The periods that no watch needs any more, for the monthly reports. Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier_ms: Vec<(u64, u64)>,
}

impl UncertainPeriod {
    fn of(state: &State) -> Option<Self> {
        serde_json::from_str(&state.parameters.effective(UNCERTAIN_DEADLINES, None)?.value).ok()
    }

    fn into_periods(self) -> Vec<(u64, u64)> {
        let mut periods = self.earlier_ms;
        periods.push((self.after_ms, self.until_ms));
        if periods.len() > EARLIER_PERIODS_MAX {
            periods[1].0 = periods[0].0;
            periods.remove(0);
        }
        periods
    }

    fn concerns(&self, deadline: &Deadline) -> bool {
        deadline.times.closes_ms > self.after_ms && deadline.times.opens_ms <= self.until_ms
    }

    fn concerns_any_watch(&self, state: &State) -> bool {
        let watches = state.expectations.watches().values();
        watches.flat_map(|watch| watch.passed.iter().chain(&watch.next)).any(|deadline| self.concerns(deadline))
    }
}

/// Records a doubt that began after `after_ms` and has just ended. An earlier one stays while a watch has one of its deadlines.
pub(crate) fn note_uncertain_deadlines(state: &mut State, after_ms: u64) {
    let until_ms = state.clock_ms();
    let period = match UncertainPeriod::of(state) {
        None => UncertainPeriod { after_ms, until_ms, earlier_ms: Vec::new() },
        Some(former) if former.concerns_any_watch(state) => UncertainPeriod { until_ms, ..former },
        Some(former) => UncertainPeriod { after_ms, until_ms, earlier_ms: former.into_periods() },
    };
    // Encoding cannot fail: the row has only numbers.
    let value = serde_json::to_string(&period).unwrap_or_default();
    parameters::set_without_history(state, UNCERTAIN_DEADLINES, value, "cluster", until_ms);
}

/// The first and last times of the doubts that have made results uncertain.
pub fn uncertain_periods_ms(state: &State) -> Vec<(u64, u64)> {
    UncertainPeriod::of(state).map(UncertainPeriod::into_periods).unwrap_or_default()
}

/// Whether a recovery may have dropped the deadline before this one. After an edit, any recovery since the expectation began may have.
fn may_follow_dropped(state: &State, expectation: &Expectation, watch: &DeadlineWatch, due_ms: u64) -> bool {
    let report = state.parameters.effective(RECOVERY_REPORT, None);
    let has_seen_recovery =
        report.is_some_and(|row| expectation.first_version < row.version && row.changed_ms <= due_ms);
    let is_dropped = watch.dropped_until_ms(expectation).is_some();
    watch.is_first(due_ms) && (is_dropped || (has_seen_recovery && watch.predates_edit(expectation)))
}

/// Why the state of this deadline of the watch may be wrong.
pub fn deadline_uncertainty(
    state: &State,
    expectation: &Expectation,
    watch: &DeadlineWatch,
    deadline: &Deadline,
) -> Option<&'static str> {
    if deadline.state == DeadlineState::Waiting || !state.formats().has(Feature::SafeRecovery) {
        return None;
    }
    if deadline.state != DeadlineState::Met && may_follow_dropped(state, expectation, watch, deadline.times.due_ms) {
        return Some(AFTER_RECOVERY);
    }
    UncertainPeriod::of(state)?.concerns(deadline).then_some(AFTER_DOUBT)
}
