//! Which schedules fire, and how many of them the planner reads.

use flotilla_model::{
    ActionKind, ChangeEvents, ChangeSharedRoutes, ClockDoubt, EventAction, PutAccount, PutKindRoute, Step, routes,
};

use super::*;
use crate::test_states::{START_MS, account, apply, with_accounts};

const MINUTE: u64 = 60_000;
const NODES: [NodeId; 1] = [NodeId(1)];
const EVERY_MINUTE: &str = r#"{"type":"schedule","cron":"* * * * *"}"#;

fn kind() -> KindPattern {
    KindPattern::parse("file.scheduled.look").unwrap()
}

fn steps(settings: &str) -> Vec<Step> {
    vec![Step::Action { kind: ActionKind::Schedule, settings: settings.to_owned() }]
}

fn own(number: usize, settings: &str) -> Command {
    let account = account(number);
    let kind = kind();
    let steps = steps(settings);
    Command::Routes(PutKindRoute { account, kind, steps, lane: None, priority: None, expected_version: None })
}

fn shared(accounts: std::ops::Range<usize>) -> Command {
    let route = Route { steps: steps(EVERY_MINUTE), ..Route::default() };
    let accounts = accounts.map(account).collect();
    let change = SharedRouteChange::Put { kind: kind(), route, groups: Vec::new(), accounts, expected_version: None };
    ChangeSharedRoutes { change, now_ms: START_MS }.into()
}

fn end_runs(state: &mut State) {
    let active = state.routes.schedules().values().filter_map(|row| routes::active_run(state, row));
    let cancel =
        |event| Command::Queue(ChangeEvents { events: vec![event], action: EventAction::Cancel, now_ms: START_MS });
    let commands: Vec<_> = active.map(|event| cancel(event.id)).collect();
    apply(state, commands);
}

/// Applies one batch at the given time since the start. Returns whether each command skips firings.
fn fire(planner: &mut SchedulePlanner, state: &mut State, since_start_ms: u64) -> Vec<bool> {
    let planned = planner.commands(state, &NODES, START_MS + since_start_ms, 500);
    apply(state, planned.iter().map(|one| one.command.clone()));
    planned.iter().map(|one| one.skips_firings).collect()
}

#[test]
fn two_thousand_schedules_fire_in_four_batches_and_are_not_read_in_between() {
    let mut state = with_accounts(2000);
    let mut planner = SchedulePlanner::default();
    apply(&mut state, (0..1000).map(|number| own(number, EVERY_MINUTE)).chain([shared(1000..2000)]));
    assert!(fire(&mut planner, &mut state, 0).is_empty());
    for minute in 1..=2 {
        let before = planner.reads_total;
        let batches = [(); 5].map(|()| fire(&mut planner, &mut state, minute * MINUTE));
        assert_eq!(batches.each_ref().map(Vec::len), [500, 500, 500, 500, 0]);
        assert!(!batches.concat().contains(&true));
        end_runs(&mut state);
        for second in 1..60 {
            assert!(fire(&mut planner, &mut state, minute * MINUTE + second * 1000).is_empty());
        }
        assert_eq!(planner.reads_total - before, 2 * 2000, "once to fire, and once to find the next time");
        assert!(state.routes.schedules().values().all(|row| row.runs_total == minute));
    }
}

#[test]
fn a_lost_command_is_planned_again() {
    let mut state = with_accounts(1);
    let mut planner = SchedulePlanner::default();
    apply(&mut state, [own(0, EVERY_MINUTE)]);
    assert_eq!(planner.commands(&state, &NODES, START_MS + MINUTE, 500).len(), 1);
    assert!(planner.commands(&state, &[], START_MS + MINUTE, 500).is_empty(), "no node is up");
    assert_eq!(fire(&mut planner, &mut state, MINUTE + 1000), [false]);
}

#[test]
fn a_schedule_behind_a_long_run_is_overdue_and_reports_skipped_firings() {
    for (missed, skips_firings) in [("once", true), ("skip", true), ("all", false)] {
        let mut state = with_accounts(1);
        let mut planner = SchedulePlanner::default();
        apply(&mut state, [own(0, &format!(r#"{{"type":"schedule","cron":"* * * * *","missed":"{missed}"}}"#))]);
        assert_eq!(fire(&mut planner, &mut state, MINUTE), [false]);
        for (since_start_ms, overdue) in [(2 * MINUTE, 0), (3 * MINUTE, 0), (3 * MINUTE + 1, 1)] {
            assert!(fire(&mut planner, &mut state, since_start_ms).is_empty());
            assert_eq!(planner.overdue(START_MS + since_start_ms), overdue, "{missed} {since_start_ms}");
        }
        end_runs(&mut state);
        assert_eq!(fire(&mut planner, &mut state, 3 * MINUTE + 1000), [skips_firings], "{missed}");
        assert!(fire(&mut planner, &mut state, 3 * MINUTE + 2000).is_empty());
        assert_eq!(planner.overdue(START_MS + 3 * MINUTE + 2000), 0, "{missed}");
    }
}

#[test]
fn changes_of_schedules_and_accounts_apply_immediately() {
    let enabled =
        |enabled| Command::Partners(PutAccount(PutAccount { enabled, ..PutAccount::new(account(0), START_MS) }));
    let mut state = with_accounts(1);
    let mut planner = SchedulePlanner::default();
    for (change, firings) in [
        (own(0, r#"{"type":"schedule","cron":"0 6 * * *"}"#), 0),
        (own(0, r#"{"type":"schedule","cron":"* * * * *","paused":true}"#), 0),
        (own(0, EVERY_MINUTE), 1),
        (enabled(Some(false)), 0),
        (enabled(Some(true)), 1),
    ] {
        apply(&mut state, [change.clone()]);
        assert_eq!(planner.commands(&state, &NODES, START_MS + MINUTE, 500).len(), firings, "{change:?}");
    }
}

#[test]
fn the_row_of_a_former_account_of_a_shared_schedule_is_dropped_after_its_run() {
    let mut state = with_accounts(2);
    let mut planner = SchedulePlanner::default();
    apply(&mut state, [shared(0..2)]);
    assert_eq!(fire(&mut planner, &mut state, MINUTE).len(), 2);
    apply(&mut state, [shared(0..1)]);
    assert!(fire(&mut planner, &mut state, MINUTE + 1000).is_empty());
    end_runs(&mut state);
    assert_eq!(fire(&mut planner, &mut state, MINUTE + 2000).len(), 1);
    assert_eq!(state.routes.schedules().len(), 1);
    assert!(fire(&mut planner, &mut state, MINUTE + 3000).is_empty());
}

#[test]
fn a_change_of_an_account_reads_only_its_own_schedules() {
    let mut state = with_accounts(20);
    let mut planner = SchedulePlanner::default();
    apply(&mut state, [shared(0..20)]);
    assert!(fire(&mut planner, &mut state, 0).is_empty());
    for (enabled, firings) in [(false, 19), (true, 20), (true, 20)] {
        let change = PutAccount { enabled: Some(enabled), ..PutAccount::new(account(3), START_MS) };
        let before = planner.reads_total;
        apply(&mut state, [Command::Partners(PutAccount(change))]);
        assert!(fire(&mut planner, &mut state, 0).is_empty());
        assert_eq!(planner.reads_total, before + 1);
        assert_eq!(planner.commands(&state, &NODES, START_MS + MINUTE, 500).len(), firings);
    }
}

#[test]
fn a_firing_waits_for_the_end_of_a_doubt() {
    let mut state = with_accounts(1);
    let mut planner = SchedulePlanner::default();
    apply(&mut state, [own(0, EVERY_MINUTE)]);
    let under_way = planner.commands(&state, &NODES, START_MS + MINUTE, 1).remove(0).command;
    apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Jumped), now_ms: START_MS }]);
    assert!(state.apply(&under_way).is_err());
    assert!(fire(&mut planner, &mut state, 3 * MINUTE).is_empty());
    assert_eq!(planner.overdue(START_MS + 3 * MINUTE), 1);
    apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms: START_MS + 60 * MINUTE }]);
    assert_eq!(fire(&mut planner, &mut state, 60 * MINUTE), [true]);
}

#[test]
fn a_schedule_that_has_run_by_a_wrong_time_is_overdue_until_it_is_saved_again() {
    for save in [own(0, EVERY_MINUTE), shared(0..1)] {
        let mut state = with_accounts(1);
        let mut planner = SchedulePlanner::default();
        apply(&mut state, [Command::Tick { now_ms: START_MS + 60 * MINUTE }, save.clone()]);
        let now_ms = START_MS + 61 * MINUTE;
        apply(&mut state, [Command::Tick { now_ms }]);
        assert_eq!(fire(&mut planner, &mut state, 61 * MINUTE).len(), 1);
        end_runs(&mut state);
        apply(&mut state, [Command::SetClockBack { now_ms, by_ms: 60 * MINUTE }]);
        assert!(fire(&mut planner, &mut state, 61 * MINUTE).is_empty());
        assert_eq!(planner.overdue(now_ms), 1);
        apply(&mut state, [save]);
        assert_eq!(fire(&mut planner, &mut state, 2 * MINUTE).len(), 1);
    }
}
