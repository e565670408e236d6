//! When the planner reads all deadlines, and that reading fewer changes no command.

use flotilla_model::{ExpectationName, ExpectationOwner, ExpectedFiles, PutExpectation};

use super::*;
use crate::test_states::{START_MS, account, apply, with_accounts};

const NODES: [NodeId; 1] = [NodeId(1)];

fn expect(number: usize, by: &str) -> Command {
    let owner = ExpectationOwner::Account(account(number));
    let key = ExpectationKey { owner, name: ExpectationName::parse("daily").unwrap() };
    let files = ExpectedFiles { count: 1, ..ExpectedFiles::default() };
    let rule = DeadlineRule { by: Some(by.to_owned()), warn_before_ms: Some(30_000), ..DeadlineRule::default() };
    let expectation = Box::new(Expectation { files, rule, ..Expectation::default() });
    PutExpectation { key, expectation, expected_version: None, now_ms: START_MS }.into()
}

/// Judges at the given second, and compares the commands with those of a new planner. Returns their number.
fn judge(planner: &mut DeadlinePlanner, state: &mut State, second: u64) -> usize {
    let now_ms = START_MS + second * 1000 + 1;
    apply(state, [Command::Tick { now_ms }]);
    let commands = planner.commands(state, &NODES, now_ms, 250);
    assert_eq!(commands, DeadlinePlanner::default().commands(state, &NODES, now_ms, 250), "second {second}");
    let count = commands.len();
    apply(state, commands);
    count
}

#[test]
fn deadlines_are_read_only_when_one_is_due() {
    let mut state = with_accounts(20);
    let mut planner = DeadlinePlanner::default();
    apply(&mut state, (0..20).map(|number| expect(number, if number == 0 { "00:05" } else { "06:00" })));
    let busy: Vec<u64> = (0..600).filter(|second| judge(&mut planner, &mut state, *second) > 0).collect();
    assert_eq!(busy, [0, 270, 300], "the first plans, the warning and the deadline");
    assert_eq!(planner.reads_total, 2 * (20 + 1 + 1), "one reading finds the commands, and the next one finds none");
}

#[test]
fn a_changed_rule_and_the_commands_of_another_primary_are_noticed() {
    let mut state = with_accounts(1);
    let mut planner = DeadlinePlanner::default();
    apply(&mut state, [expect(0, "06:00")]);
    assert_eq!([0, 1].map(|second| judge(&mut planner, &mut state, second)), [1, 0]);
    apply(&mut state, [expect(0, "00:01")]);
    assert_eq!([2, 3].map(|second| judge(&mut planner, &mut state, second)), [1, 0]);

    // Another primary's clock is ahead, and its warning changes the row.
    assert_eq!(judge(&mut DeadlinePlanner::default(), &mut state, 30), 1);
    let reads = planner.reads_total;
    assert_eq!(judge(&mut planner, &mut state, 4), 0);
    assert_eq!(planner.reads_total, reads + 1, "a changed row is read on its own");
    assert_eq!(judge(&mut planner, &mut state, 60), 1);
}

#[test]
fn a_change_of_an_account_reads_only_that_account() {
    let mut state = with_accounts(20);
    let mut planner = DeadlinePlanner::default();
    apply(&mut state, (0..20).map(|number| expect(number, "06:00")));
    assert_eq!([0, 1].map(|second| judge(&mut planner, &mut state, second)), [20, 0]);
    let before = planner.reads_total;
    let change = flotilla_model::PutAccount::new(account(3), START_MS);
    apply(&mut state, [Command::Partners(flotilla_model::PutAccount(change))]);
    assert_eq!((judge(&mut planner, &mut state, 2), planner.reads_total), (0, before + 1));
}

#[test]
fn a_deadline_is_judged_only_after_a_doubt() {
    let mut state = with_accounts(1);
    let mut planner = DeadlinePlanner::default();
    apply(&mut state, [expect(0, "00:01")]);
    assert_eq!(judge(&mut planner, &mut state, 0), 1);
    for (doubt, commands) in [(Some(flotilla_model::ClockDoubt::Ahead), 0), (None, 1)] {
        apply(&mut state, [Command::SetClockDoubt { doubt, now_ms: START_MS }]);
        assert_eq!(judge(&mut planner, &mut state, 60), commands);
    }
}

#[test]
fn an_expectation_from_the_last_moment_before_an_outage_has_its_deadlines() {
    let mut state = with_accounts(1);
    apply(&mut state, [expect(0, "06:00")]);
    for (doubt, now_ms) in [(Some(flotilla_model::ClockDoubt::Behind), START_MS), (None, START_MS + 31 * 3_600_000)] {
        apply(&mut state, [Command::SetClockDoubt { doubt, now_ms }]);
    }
    while judge(&mut DeadlinePlanner::default(), &mut state, 31 * 3600) > 0 {}
    assert_eq!(expectations::deadline_counts(&state, &account(0), 0, u64::MAX).missing, 2);
}

#[test]
fn the_first_deadline_of_an_old_expectation_opens_at_the_one_before_it() {
    let mut state = with_accounts(1);
    apply(&mut state, [expect(0, "06:00")]);
    judge(&mut DeadlinePlanner::default(), &mut state, 31 * 3600);
    let times = state.expectations.watches().values().next().unwrap().next.as_ref().unwrap().times;
    assert_eq!(times.due_ms - times.opens_ms, 86_400_000);
}

#[test]
fn files_that_may_be_late_for_an_unknown_deadline_do_not_count_after_a_recovery() {
    let mut state = with_accounts(1);
    apply(&mut state, [expect(0, "06:00")]);
    let row = state.expectations.values().next().unwrap();
    let hour_ms = 3_600_000;
    for (dropped_hour, opens_hour) in [(30, 30), (6, 42)] {
        let due_ms = START_MS + 54 * hour_ms;
        let times = Some(DeadlineTimes { opens_ms: 0, at_risk_ms: None, due_ms, closes_ms: due_ms });
        let mut plan = DeadlinePlan { versions: (row.version, 0), after_ms: 0, times };
        let dropped_until_ms = Some(START_MS + dropped_hour * hour_ms);
        DeadlinePlanner::default().open_first_deadline(&state, &account(0), row, dropped_until_ms, &mut plan);
        assert_eq!(plan.times.unwrap().opens_ms, START_MS + opens_hour * hour_ms);
    }
}
