//! The totals of past deadlines, by account. They outlive their expectations, because reports cover past months.

use serde::{Deserialize, Serialize};

use super::Expectations;
use super::watch::DeadlineState;
use crate::names::AccountName;
use crate::state::State;
use crate::table::Table;

const DAY_MS: u64 = 86_400_000;
/// Results are kept for two years, unless [`crate::Limits::deadline_results`] is reached first.
const KEPT_DAYS: u64 = 731;

/// How many deadlines ended in each way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DeadlineCounts {
    pub met: u64,
    pub late: u64,
    pub missing: u64,
}

impl DeadlineCounts {
    fn change(&mut self, state: DeadlineState, by: i64) {
        let count = match state {
            DeadlineState::Met => &mut self.met,
            DeadlineState::Late => &mut self.late,
            DeadlineState::Missing => &mut self.missing,
            DeadlineState::Waiting | DeadlineState::AtRisk => return,
        };
        *count = count.saturating_add_signed(by);
    }
}

#[derive(Clone, Default)]
pub(crate) struct DeadlineResults {
    /// By day in UTC, account and deadline. The first row is among the oldest, and an account's month takes 31 lookups.
    pub(crate) counts: Table<(u64, AccountName, u64), DeadlineCounts>,
    /// At most one row: the end of the latest day that has lost a result.
    pub(crate) known_since: Table<(), u64>,
}

impl Expectations {
    /// The time from which [`deadline_counts`] is complete; 0 if no result was ever dropped.
    pub fn deadlines_known_since_ms(&self) -> u64 {
        self.results.known_since.get(&()).copied().unwrap_or(0)
    }
}

/// The results of the account's deadlines from `from_ms` up to, but not including, `until_ms`. A deadline counts once it has passed.
pub fn deadline_counts(state: &State, account: &AccountName, from_ms: u64, until_ms: u64) -> DeadlineCounts {
    let rows = &state.expectations.results.counts;
    let mut sum = DeadlineCounts::default();
    // An earlier account with the same name may have left results.
    let from_ms = from_ms.max(state.partners.accounts().get(account).map_or(0, |row| row.created_ms));
    let Some(((first, _), (last, _))) = rows.first().zip(rows.last()).filter(|_| from_ms < until_ms) else {
        return sum;
    };
    for day in first.0.max(from_ms / DAY_MS)..=last.0.min(until_ms / DAY_MS) {
        for (_, counts) in rows.range((day, account.clone(), from_ms)..(day, account.clone(), until_ms)) {
            sum.met += counts.met;
            sum.late += counts.late;
            sum.missing += counts.missing;
        }
    }
    sum
}

/// Records a deadline's result, in place of its `former` one.
pub(super) fn record_deadline_result(
    state: &mut State,
    account: &AccountName,
    due_ms: u64,
    former: Option<DeadlineState>,
    deadline_state: DeadlineState,
) {
    let key = (due_ms / DAY_MS, account.clone(), due_ms);
    let mut counts = state.expectations.results.counts.get(&key).copied().unwrap_or_default();
    if let Some(former) = former {
        counts.change(former, -1);
    }
    counts.change(deadline_state, 1);
    state.expectations.results.counts.insert(key, counts);
    let oldest_day = (state.header.clock_ms / DAY_MS).saturating_sub(KEPT_DAYS);
    // Dropping two rows for each new one shrinks the table gradually.
    for _ in 0..2 {
        let is_full = state.expectations.results.counts.len() > state.limits.deadline_results;
        let first = state.expectations.results.counts.first().map(|(key, _)| key.clone());
        let Some(key) = first.filter(|key| is_full || key.0 < oldest_day) else { return };
        let since_ms = (key.0 + 1).saturating_mul(DAY_MS).max(state.expectations.deadlines_known_since_ms());
        state.expectations.results.counts.remove(&key);
        state.expectations.results.known_since.insert((), since_ms);
    }
}
