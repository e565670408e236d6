//! The values from which `{counter}` continues after a restore.
//!
//! A backup cannot record how many numbers the original cluster used after it was taken. Ids can skip billions of values, but a counter has
//! to fit its width. So each counter skips a generous estimate, which is reported to the operator.

use std::collections::BTreeMap;

use flotilla_model::recovery::{self, SkippedCounter, estimate_counter_gap, highest_counter};
use flotilla_model::{AccountName, Command, NodeId, RecoveryCommand, State, Step, routes};

use crate::Naming;
use crate::destinations::single_steps;

const DAY_MS: u64 = 86_400_000;
/// The gap after copied disks grows this many times faster than its counter was used.
const GROWTH_FACTOR: u64 = 4;

/// One counter of a restored cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CounterGap {
    pub account: AccountName,
    pub pattern: String,
    /// The last number used according to the backup.
    pub last: u64,
    /// The last number that is skipped.
    pub skipped_until: u64,
    /// Whether the next number has more digits than the pattern specifies.
    pub exceeds_width: bool,
}

/// Computes the gaps for all counters in a backup's state. `chosen` lets the operator override the estimate.
pub fn counter_gaps(state: &State, now_ms: u64, chosen: Option<u64>) -> Vec<CounterGap> {
    let elapsed_ms = now_ms.saturating_sub(state.clock_ms());
    gaps(state, |last, highest, per_day| {
        chosen.unwrap_or_else(|| estimate_counter_gap(last, highest, per_day, elapsed_ms))
    })
}

/// The last number of each counter, by account and pattern. Counters that a route has yet to use have 0.
pub fn known_counters(state: &State) -> BTreeMap<(AccountName, String), u64> {
    let mut counters: BTreeMap<_, _> = state.runs.counters().iter().map(|(key, last)| (key.clone(), *last)).collect();
    // A counter may have been used for the first time after the backup.
    let routes = state
        .routes
        .file_routes()
        .iter()
        .chain(state.routes.kind_routes().iter().map(|((account, _), route)| (account, route)));
    let shared = state
        .routes
        .shared_routes()
        .values()
        .flat_map(|row| routes::accounts_of_route(state, row).map(move |account| (account, &row.route)));
    for (account, route) in routes.chain(shared) {
        let steps = crate::steps_for_partner(state, account, &route.steps);
        for pattern in steps.iter().flat_map(single_steps).filter_map(|step| Naming::of(&step, 1).counter()) {
            counters.entry((account.clone(), pattern)).or_insert(0);
        }
    }
    counters
}

/// A warning about the first account in which these steps begin a counter beside a used one, as after a change of the pattern.
pub fn new_counter_warning(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    let counters = state.runs.counters();
    accounts.iter().find_map(|account| {
        let later = counters.range((account.clone(), String::new())..);
        let mut used = later.take_while(|((owner, _), _)| owner == account).peekable();
        used.peek()?;
        let own = crate::steps_for_partner(state, account, steps);
        let patterns: Vec<String> =
            own.iter().flat_map(single_steps).filter_map(|step| Naming::of(&step, 1).counter()).collect();
        let has_new = patterns.iter().any(|pattern| !counters.contains(&(account.clone(), pattern.clone())));
        let (_, last) = used.find(|((_, pattern), _)| has_new && !patterns.contains(pattern))?;
        Some(format!(
            "this route begins a new counter for {account}, and another pattern has reached {last}: \
             to continue its numbers, use 'flotilla route set-counter'"
        ))
    })
}

/// `gap_of` gets a counter's last number, its highest one and its daily use.
fn gaps(state: &State, gap_of: impl Fn(u64, Option<u64>, u64) -> u64) -> Vec<CounterGap> {
    // In the formats of earlier releases, a counter knows only its average use.
    let mut last_day: BTreeMap<&AccountName, u64> = BTreeMap::new();
    if !state.formats().has(flotilla_model::Feature::SafeRecovery) {
        for transfer in state.transfers.values().filter(|row| row.stored_ms.saturating_add(DAY_MS) > state.clock_ms()) {
            *last_day.entry(&transfer.account).or_default() += 1;
        }
    }
    let continued = |((account, pattern), last): ((AccountName, String), u64)| {
        let recent = last_day.get(&account).map_or(0, |files| last.min(*files));
        let per_day = recent.max(recovery::daily_counter_use(state, &account, &pattern));
        let highest = highest_counter(&pattern);
        let gap = gap_of(last, highest, per_day);
        let skipped_until = last.saturating_add(gap);
        let exceeds_width = highest.is_some_and(|highest| skipped_until >= highest);
        CounterGap { account, pattern, last, skipped_until, exceeds_width }
    };
    known_counters(state).into_iter().map(continued).collect()
}

/// Copies keep no note of an earlier start, so their gap grows with the time, and faster than the counter is likely to be used.
fn growing_gap(last: u64, highest: Option<u64>, per_day: u64, elapsed_ms: u64) -> u64 {
    let gap = estimate_counter_gap(last, highest, per_day, elapsed_ms);
    let daily = per_day.saturating_mul(GROWTH_FACTOR).max(recovery::usual_counter_gap(highest) / 10);
    let room = highest.and_then(|highest| highest.checked_sub(last.saturating_add(gap)));
    let growth = daily.saturating_mul(elapsed_ms) / DAY_MS;
    gap.saturating_add(room.map_or(growth, |left| growth.min(left / 2)))
}

/// The command that continues a cluster whose nodes have started from copies. `lineage` is random.
pub fn continue_from_copies(state: &State, term: u64, node: NodeId, lineage: u128, now_ms: u64) -> Command {
    let skipped =
        |gap: CounterGap| SkippedCounter { account: gap.account, pattern: gap.pattern, last: gap.skipped_until };
    let elapsed_ms = now_ms.saturating_sub(recovery::copied_ms(state));
    let gap_of = |last, highest, per_day| growing_gap(last, highest, per_day, elapsed_ms);
    let counters = gaps(state, gap_of).into_iter().map(skipped).collect();
    RecoveryCommand::ContinueFromCopies { term, node, lineage, counters, now_ms }.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_pattern_gets_a_warning_until_its_counter_is_set() {
        let accounts = [AccountName::parse("a").unwrap()];
        let steps = crate::afterwards::tests::steps("rename name=P{counter:6}");
        let mut state = State::default();
        assert_eq!(new_counter_warning(&state, &steps, &accounts), None);
        state.runs.continue_counter(&accounts[0], "P{counter:4}", 17);
        assert!(new_counter_warning(&state, &steps, &accounts).unwrap().contains("has reached 17"));
        state.runs.continue_counter(&accounts[0], "P{counter:6}", 17);
        assert_eq!(new_counter_warning(&state, &steps, &accounts), None);
    }

    #[test]
    fn a_later_start_from_the_same_copies_skips_further() {
        let after = |days: u64| growing_gap(7, Some(9_999), 1, days * DAY_MS);
        assert_eq!([0, 1, 2, 1_000].map(after), [1_000, 1_100, 1_200, 6_996]);
    }

    #[test]
    fn the_gap_covers_the_estimated_usage_and_keeps_the_width_if_possible() {
        for (pattern, last, per_day, hours, expected) in [
            ("{counter}", 0, 0, 1, 10_000),
            ("{counter:20}", 7, 1, 1, 10_000),
            ("{counter:6}", 7, 1, 1, 10_000),
            ("{counter:6}", 50_000, 5_000, 49, 60_000),
            ("{counter:4}", 7, 1, 1, 1_000),
            ("{counter:6}/{counter:4}", 7, 1, 1, 1_000),
            ("{counter:4}", 9_000, 10, 24, 499),
            ("{counter:4}", 9_000, 600, 24, 1_200),
            ("{counter:4}", 9_995, 1, 1, 10),
            ("{counter:4}", 12_000, 1, 1, 1_000),
            ("{counter:2}", 3, 1, 1, 10),
        ] {
            assert_eq!(
                estimate_counter_gap(last, highest_counter(pattern), per_day, hours * 3_600_000),
                expected,
                "{pattern} at {last}"
            );
        }
    }
}
