//! The numbers that a recovery skips, because the former cluster may have used them.

use super::counters::{daily_counter_use, skip_counter};
use super::lost_period::{LostPeriod, lost_period};
use super::notes::{read_note, write_note};
use super::report::Way;
use super::routine::Gap;
use crate::formats::Feature;
use crate::parameter_names::COUNTER_GAP;
use crate::parameters::{ROUND_IDS, end_of_skipped_ids, former_clusters};
use crate::state::{Header, State};

const DAY_MS: u64 = 86_400_000;
/// A nearly exhausted counter still skips this many, even if the numbers gain a digit.
const LEAST_GAP: u64 = 10;
/// The days after the backup are assumed to be at most this many times busier than the days before it.
const PEAK_FACTOR: u64 = 4;
/// The margin of the first estimate covers an isolation of this length.
const SHORT_ISOLATION_MS: u64 = 3_600_000;
/// An upper bound on the number of ids of one kind that a cluster can assign per millisecond.
const IDS_PER_MS: u64 = 100;
/// The same bound, as an average over the whole life of a restored cluster.
const LASTING_IDS_PER_MS: u64 = 10;
/// Even a rarely used counter skips a tenth of its range, up to this limit.
const USUAL_COUNTER_GAP: u64 = 10_000;
/// A route that gets its first file this soon after a recovery may be one of the lost period that was set again.
pub(super) const LOST_ROUTES_RETURN_MS: u64 = 35 * 86_400_000;

pub(super) fn skip_ids(header: &mut Header, gap: &Gap) {
    header.last_event = skipped_id(header, gap, header.last_event);
    header.last_transfer = skipped_id(header, gap, header.last_transfer);
    header.last_version = skipped_id(header, gap, header.last_version);
}

/// The last id after `last` that another cluster with this state may have assigned.
pub(super) fn skipped_id(header: &Header, gap: &Gap, last: u64) -> u64 {
    let given_out = gap.now_ms.saturating_sub(header.clock_ms).saturating_mul(IDS_PER_MS);
    let round = end_of_skipped_ids(last.saturating_add(given_out));
    // After an earlier recovery, another descendant of the same state may have promoted a reserve too.
    if matches!(gap.way, Way::PlannedSwitch | Way::ForcedPromotion) && last < ROUND_IDS {
        return round;
    }

    // A backup can be restored twice, so the later cluster begins further on. The second half of each round stays free for its growth.
    let age_ms = gap.now_ms.saturating_sub(header.cluster.created_ms);
    let offset = age_ms.saturating_mul(LASTING_IDS_PER_MS) / 1000 * 1000;
    let half = ROUND_IDS / 2;
    round.saturating_add((offset / half).saturating_mul(ROUND_IDS)).saturating_add(offset % half)
}

/// The highest number that fits every `{counter:N}` of the pattern.
pub fn highest_counter(pattern: &str) -> Option<u64> {
    let widths =
        pattern.split("{counter:").skip(1).filter_map(|rest| rest.split(['}', '@']).next()?.parse::<u32>().ok());
    Some(10_u64.checked_pow(widths.min()?)? - 1)
}

pub fn usual_counter_gap(highest: Option<u64>) -> u64 {
    highest.map_or(USUAL_COUNTER_GAP, |highest| highest.div_ceil(10).min(USUAL_COUNTER_GAP))
}

/// The numbers that a counter skips, if it was used `per_day` times a day.
pub fn estimate_counter_gap(last: u64, highest: Option<u64>, per_day: u64, elapsed_ms: u64) -> u64 {
    let usual = usual_counter_gap(highest);
    let at_peak = per_day.saturating_mul(PEAK_FACTOR);
    let generous = usual.max(at_peak.saturating_mul(elapsed_ms.div_ceil(DAY_MS).max(1)));
    // The safety margin uses at most half of the remaining numbers. Numbers that were probably used are always skipped, because a
    // duplicate is worse than a longer name.
    let room = highest.and_then(|highest| highest.checked_sub(last)).map_or(u64::MAX, |left| left / 2);
    let likely = per_day.saturating_mul(2).saturating_mul(elapsed_ms).div_ceil(DAY_MS);
    generous.min(room).max(likely).max(LEAST_GAP)
}

/// Skips the numbers that the original cluster may have used since its copy was restored, unless the operator has chosen the gap.
pub(super) fn skip_counters_again(state: &mut State, period: LostPeriod, now_ms: u64) {
    let elapsed_ms = now_ms.saturating_sub(period.continued_ms);
    if elapsed_ms <= SHORT_ISOLATION_MS || read_note::<u64>(state, COUNTER_GAP).is_some() {
        return;
    }
    skip_estimated_numbers(state, elapsed_ms);
}

/// Replaces the operator's gap with an estimate, because the former cluster has worked for longer than the operator knew.
pub(super) fn withdraw_counter_gap(state: &mut State, period: LostPeriod) {
    if read_note::<u64>(state, COUNTER_GAP).is_some() {
        choose_counter_gap(state, None);
        skip_estimated_numbers(state, period.continued_ms.saturating_sub(period.left_ms));
    }
}

fn skip_estimated_numbers(state: &mut State, elapsed_ms: u64) {
    let counters: Vec<_> = state.runs.counters().iter().map(|(key, last)| (key.clone(), *last)).collect();
    for ((account, pattern), last) in counters {
        let per_day = daily_counter_use(state, &account, &pattern);
        let gap = estimate_counter_gap(last, highest_counter(&pattern), per_day, elapsed_ms);
        skip_counter(state, &account, &pattern, last.saturating_add(gap));
    }
}

/// Records the operator's gap for the counters that the state does not know. Call this only as part of a recovery.
pub fn choose_counter_gap(state: &mut State, chosen: Option<u64>) {
    match chosen {
        Some(gap) => write_note(state, COUNTER_GAP, &gap),
        None => state.parameters.unset_without_history(COUNTER_GAP),
    }
}

/// The last number that a new counter skips.
pub(super) fn start_of_new_counter(state: &State, pattern: &str) -> u64 {
    let Some(period) = lost_period(state).filter(|_| state.formats().has(Feature::SafeRecovery)) else { return 0 };
    if period.continued_ms.saturating_add(LOST_ROUTES_RETURN_MS) <= state.clock_ms() {
        return 0;
    }

    // The former cluster may have skipped numbers too, after its own recovery.
    let recent = former_clusters(state)
        .filter(|one| one.holds_steps && one.left_ms.saturating_add(2 * LOST_ROUTES_RETURN_MS) > period.left_ms);
    read_note(state, COUNTER_GAP).unwrap_or_else(|| usual_counter_gap(highest_counter(pattern)) * recent.count() as u64)
}
