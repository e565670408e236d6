//! Holds the files whose twins may have expired while the cluster's time was ahead. The doubt ends when they would have expired anyway.

use super::decision::Judgement;
use crate::parameter_names::{CLOCK_CORRECTION, GUARDS_EARLY_EXPIRY};
use crate::parameters;
use crate::state::State;
use crate::text::in_utc;

struct EarlyExpiry {
    /// The latest time by which the guards have forgotten files.
    wrong_ms: u64,
    /// The true time at that moment.
    true_ms: u64,
    /// The true time now.
    now_ms: u64,
}

/// The latest time by which the guards have forgotten files, and the time of its correction.
fn wrong_and_true_ms(state: &State) -> Option<(u64, u64)> {
    let row = state.parameters.effective(GUARDS_EARLY_EXPIRY, None)?;
    Some((row.value.parse().ok()?, row.changed_ms))
}

/// The distance by which the time was last set forward, if the clocks now contradict that.
fn doubted_jump_ms(state: &State) -> Option<u64> {
    if !state.may_clock_be_ahead() || !state.formats().has(crate::Feature::BalancedDays) {
        return None;
    }
    let row = state.parameters.effective(CLOCK_CORRECTION, None)?;
    row.changed_ms.checked_sub(row.value.parse().ok()?).filter(|jump_ms| *jump_ms > 0)
}

/// Call this after the time was set back from `from_ms`.
pub(crate) fn note_early_expiry(state: &mut State, from_ms: u64) {
    if state.formats().has(crate::Feature::BalancedDays) && crate::routes::guarded_routes(state) > 0 {
        let wrong_ms = wrong_and_true_ms(state).map_or(from_ms, |(earlier_ms, _)| earlier_ms.max(from_ms));
        let now_ms = state.clock_ms();
        parameters::set_without_history(state, GUARDS_EARLY_EXPIRY, wrong_ms.to_string(), "cluster", now_ms);
    }
}

impl Judgement<'_> {
    pub(super) fn judge_early_expiry(&mut self, index: usize) {
        let clock_ms = self.state.clock_ms();
        let after_jump = doubted_jump_ms(self.state).and_then(|jump_ms| {
            let now_ms = clock_ms.saturating_sub(jump_ms);
            let doubt = EarlyExpiry { wrong_ms: clock_ms, true_ms: now_ms, now_ms };
            self.finding_about(&doubt, "and correct the time with `flotilla clock confirm`")
        });
        let finding = after_jump.or_else(|| {
            let (wrong_ms, true_ms) = wrong_and_true_ms(self.state)?;
            let doubt = EarlyExpiry { wrong_ms, true_ms, now_ms: clock_ms };
            self.finding_about(&doubt, "or end these holds with `flotilla guard trust`")
        });
        if let Some(finding) = finding {
            self.add_objection(index, &finding);
        }
    }

    /// `None` if the guard would have forgotten all those files by now anyway.
    fn finding_about(&self, doubt: &EarlyExpiry, remedy: &str) -> Option<String> {
        let period_ms = self.check.period_ms;
        let from_ms = doubt.now_ms.saturating_sub(period_ms).max(self.state.header.cluster.created_ms);
        let until_ms = doubt.wrong_ms.saturating_sub(period_ms).min(doubt.true_ms);
        (from_ms < until_ms && self.check.compares_files()).then(|| {
            format!(
                "may repeat a file from {} to {}, which the guards forgot while the cluster's time was ahead: \
                 ask the sender, {remedy}",
                in_utc(from_ms),
                in_utc(until_ms)
            )
        })
    }
}
