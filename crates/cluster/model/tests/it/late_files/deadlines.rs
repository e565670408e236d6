//! Late files count for the deadlines that they have met at the old site.

use super::*;
use crate::expectations::{judge_for, put};

const DAY_MS: u64 = 86_400_000;

/// Both sites expect one file of `b` by each midnight, and the old site has had it.
fn sites_with_file(kind: ExpectationKind) -> Sites {
    let mut state = payments();
    apply(&mut state, [put("b", ExpectedFiles { kind, count: 1, ..ExpectedFiles::default() })]);
    judge_for(&mut state, "b", "b");
    let mut sites = Sites::parting_at(state, &[]);
    judge_for(&mut sites.new, "b", "b");
    upload(&mut sites.old, "b", "daily", 1, 1);
    super::metadata::download(&mut sites.old, "daily", 1);
    sites
}

#[test]
fn a_late_upload_or_download_meets_its_own_deadline_however_late_it_is_restored() {
    for kind in [ExpectationKind::Arrive, ExpectationKind::Fetch] {
        for hours in [1, 25, 40, 60] {
            let mut sites = sites_with_file(kind);
            passes(&mut sites.new, hours * DAY_MS / 24);
            judge_for(&mut sites.new, "b", "b");
            assert_eq!(sites.restore(), Report::default());
            assert!(sites.old_site().uncounted_downloads(&sites.new).is_empty());

            apply(&mut sites.new, [Command::Tick { now_ms: 3 * DAY_MS + 1 }]);
            judge_for(&mut sites.new, "b", "b");
            let counts = |until_ms| expectations::deadline_counts(&sites.new, &name("b"), 0, until_ms);
            let all = counts(4 * DAY_MS);
            assert_eq!((counts(DAY_MS + 1).met, all.met, all.late, all.missing), (1, 1, 0, 2), "{kind:?} {hours}");
        }
    }
}

/// The primary's first plan after a recovery on the second day.
fn plan_second_day(state: &mut State) {
    let (key, row) = state.expectations.iter().next().map(|(key, row)| (key.clone(), row.clone())).unwrap();
    let times = DeadlineTimes { opens_ms: 0, at_risk_ms: None, due_ms: 2 * DAY_MS, closes_ms: 2 * DAY_MS };
    let plan = Some(DeadlinePlan { versions: (row.version, 0), after_ms: 0, times: Some(times) });
    let advance = AdvanceDeadlines { account: name("b"), key, plan, node: RESERVE, now_ms: state.clock_ms() };
    apply(state, [Command::Expectations(advance)]);
}

/// The time of the next deadline, and the number of its files.
fn next_deadline(state: &State) -> (u64, usize) {
    let next = state.expectations.watches().values().next().unwrap().next.as_ref().unwrap();
    (next.times.due_ms, next.files.len())
}

fn expecting_one() -> State {
    let mut state = payments();
    apply(&mut state, [put("b", ExpectedFiles { count: 1, ..ExpectedFiles::default() })]);
    judge_for(&mut state, "b", "b");
    state
}

#[test]
fn a_deadline_that_is_ahead_keeps_its_files_through_a_recovery() {
    let mut state = expecting_one();
    upload(&mut state, "b", "daily", 1, 1);
    assert_eq!(next_deadline(&Sites::parting_at(state, &[]).new), (DAY_MS, 1));
}

#[test]
fn a_file_that_may_be_late_for_a_dropped_deadline_does_not_meet_the_next_one() {
    for (was_met, hours, counted) in [(false, 1, 0), (false, 13, 1), (true, 1, 1)] {
        let mut state = expecting_one();
        if was_met {
            upload(&mut state, "b", "first", 1, 1);
        }
        let mut new = Sites::promoted_after(state, &[], DAY_MS).new;
        plan_second_day(&mut new);
        passes(&mut new, hours * DAY_MS / 24);
        upload(&mut new, "b", "second", 2, 2);
        assert_eq!(next_deadline(&new), (2 * DAY_MS, counted), "{was_met} {hours}");
    }
}

fn caveats(sites: &Sites) -> Vec<expectations::DeadlineCaveat> {
    sites.plan().items.iter().filter_map(|item| item.caveat).collect()
}

#[test]
fn the_file_of_a_dropped_deadline_does_not_meet_the_next_one() {
    for is_tardy in [false, true] {
        let state = expecting_one();
        let mut sites = Sites::promoted_after(state, &[], DAY_MS);
        if is_tardy {
            apply(&mut sites.old, [Command::Tick { now_ms: DAY_MS + 1000 }]);
            judge_for(&mut sites.old, "b", "b");
        }
        upload(&mut sites.old, "b", "daily", 1, 1);

        plan_second_day(&mut sites.new);
        sites.restore();
        assert_eq!(next_deadline(&sites.new), (2 * DAY_MS, 0), "{is_tardy}");
        assert_eq!(caveats(&sites), [expectations::DeadlineCaveat::Uncounted]);
    }
}

#[test]
fn an_upload_with_a_lagging_time_does_not_meet_a_missed_deadline() {
    for hours in [25, 49] {
        let state = expecting_one();
        let mut sites = Sites::parting_at(state, &[]);
        judge_for(&mut sites.new, "b", "b");
        let now_ms = sites.old.clock_ms();
        apply(&mut sites.old, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms }]);
        upload(&mut sites.old, "b", "daily", 1, 1);
        passes(&mut sites.new, hours * DAY_MS / 24);
        judge_for(&mut sites.new, "b", "b");
        sites.restore();

        judge_for(&mut sites.new, "b", "b");
        let counts = expectations::deadline_counts(&sites.new, &name("b"), 0, 4 * DAY_MS);
        assert_eq!((counts.met, counts.late), (0, 1), "{hours}");
        assert_eq!(caveats(&sites), [expectations::DeadlineCaveat::TimeInDoubt]);
    }
}

#[test]
fn only_the_first_missed_deadline_after_a_dropped_one_is_uncertain() {
    let mut new = Sites::promoted_after(expecting_one(), &[], DAY_MS).new;
    plan_second_day(&mut new);
    upload(&mut new, "b", "early", 1, 1);
    for (days, expected) in [(2, (true, 1)), (3, (false, 1))] {
        apply(&mut new, [Command::Tick { now_ms: days * DAY_MS + 1 }]);
        judge_for(&mut new, "b", "b");
        assert_eq!(crate::expectations::doubts::uncertain(&new), expected, "{days}");
    }
}
