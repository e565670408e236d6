//! Retention of partner activity. When the log is full, the account with the most rows loses its oldest row. Refusals only displace other
//! refusals.

use super::activity::Activity;
use super::feed::add_to_feed;
use crate::history::{self, Record, Stream};
use crate::state::State;
use crate::{legacy, parameter_names};

pub(crate) const ACTIVITY_RETENTION_DEFAULT_S: u64 = 90 * 86_400;

pub(crate) fn add_activity(state: &mut State, row: Activity) {
    // A node may have collected the row before an erasure.
    if row.owner().is_some_and(|account| state.history.is_erased_at(account, row.at_ms)) {
        return;
    }
    // Row numbers track the clock, so that none is reused even after all rows have been removed.
    let last = state.tracking.activity.last().map_or(0, |(number, _)| *number);
    let number = (last.max(state.history.last_activity()) + 1).max(state.header.clock_ms * 1000);
    state.tracking.activity_index.add(number, &row);
    state.tracking.activity.insert(number, row);
    if let Some(row) = state.tracking.activity.shared(&number).cloned() {
        add_to_feed(state, crate::FeedFact::Activity { number, row });
    }
}

/// The maximum number of records, and the time of the oldest row that is kept.
fn activity_limits(state: &State) -> (usize, u64) {
    let limit = state.parameters.number(parameter_names::MAX_ACTIVITY, 100_000) as usize;
    let retention_ms =
        state.parameters.number(parameter_names::ACTIVITY_RETENTION, ACTIVITY_RETENTION_DEFAULT_S).saturating_mul(1000);
    let expired_ms = history::expired_before_ms(state, Stream::Activity);
    (limit, state.header.clock_ms.saturating_sub(retention_ms).max(expired_ms))
}

/// The time from which the log has every row; 0 if it has dropped none. A full log may have dropped a row of any age.
pub(crate) fn activity_complete_since_ms(state: &State) -> u64 {
    match activity_limits(state) {
        (limit, _) if state.tracking.activity_index.is_full(limit) => state.header.clock_ms,
        (_, oldest_ms) if oldest_ms > state.header.cluster.created_ms => oldest_ms,
        _ => 0,
    }
}

/// Moves a row to the history.
pub(crate) fn evict_activity(state: &mut State, number: u64) {
    if let Some(row) = state.tracking.activity.remove(&number) {
        state.tracking.activity_index.remove(number, &row);
        history::keep(state, Record::Activity { number, row });
    }
}

/// Removes up to `most` rows that are too old or over the limit.
pub(crate) fn forget_activity(state: &mut State, most: usize) {
    if state.tracking.activity.is_empty() {
        return;
    }
    let (limit, oldest_ms) = activity_limits(state);
    let has_limits = legacy::has_limits(state);
    for _ in 0..most {
        let Some((oldest, row)) = state.tracking.activity.first() else { break };
        let number = if row.at_ms < oldest_ms {
            Some(*oldest)
        } else if has_limits {
            state.tracking.activity_index.surplus(limit)
        } else {
            (state.tracking.activity.len() > limit).then_some(*oldest)
        };
        let Some(number) = number else { break };
        evict_activity(state, number);
    }
}
