//! Setting the log's time back after it has followed a clock that was 30 days ahead, and forward after an outage of 30 days.

mod access;
mod jumps;

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, names};
use crate::common::*;
use crate::guards::{by_contents, guarded, judged};

const DAY_MS: u64 = 86_400_000;
const ERROR_MS: u64 = 30 * DAY_MS;
/// The right time while the log's is wrong.
const RIGHT_MS: u64 = CREATED_MS + 3_600_000;
const WRONG_MS: u64 = RIGHT_MS + ERROR_MS;
const SET_BACK: Command = Command::SetClockBack { now_ms: WRONG_MS, by_ms: ERROR_MS };

const DOUBT: Command = Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms: CREATED_MS };

pub(crate) fn samples() -> [Command; 3] {
    [SET_BACK, DOUBT, Command::RecordClockLag { lag_ms: DAY_MS, is_after_outage: true }]
}

/// The primary's commands after an outage, by whose end the clocks are `lag_ms` ahead.
pub(crate) fn outage(state: &mut State, lag_ms: u64) {
    apply(state, [DOUBT, Command::RecordClockLag { lag_ms, is_after_outage: true }]);
}

fn ahead(steps: Vec<Step>) -> State {
    let mut state = cluster(steps);
    apply(&mut state, [stored("b", "early", 50, 1), Command::Tick { now_ms: WRONG_MS }]);
    state
}

fn stored_at(account: &str, file: &str, blob: u128, now_ms: u64) -> Command {
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored(account, file, blob, 1) else { unreachable!() };
    Command::from(FileStored { started_ms: now_ms, now_ms, ..file })
}

fn fired(state: &State, due_ms: u64) -> Command {
    let account: AccountName = name("a");
    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    let after_ms = state.schedule(&(account.clone(), kind.clone())).unwrap().0.settled_ms;
    Command::Routes(FireSchedule {
        account,
        kind,
        firing: Firing::Skipped { after_ms, due_ms },
        node: NodeId(1),
        now_ms: due_ms,
    })
}

#[test]
fn only_dates_from_the_time_of_the_error_move_back() {
    let mut state = ahead(vec![Step::CHECKSUM]);
    apply(&mut state, [stored_at("b", "in/late", 51, WRONG_MS), SET_BACK]);
    let arrived = |file| state.file(&name("b"), &path(file)).unwrap().arrived_ms;
    assert_eq!((state.clock_ms(), arrived("early"), arrived("in/late")), (RIGHT_MS, CREATED_MS, RIGHT_MS));
    assert_eq!(state.folder(&name("b"), "in").unwrap().record().modified_ms, RIGHT_MS);
    assert_eq!(state.transfers.values().map(|row| row.stored_ms).collect::<Vec<_>>(), [CREATED_MS, RIGHT_MS]);
    assert_eq!(state.transfers.monthly_figures(&name("b"), Month::containing(RIGHT_MS)).received.files, 2);
}

#[test]
fn dates_keep_their_order_if_the_error_has_lasted_longer_than_its_size() {
    let mut state = ahead(vec![Step::CHECKSUM]);
    apply(&mut state, [account("new")]);
    for (hours, blob) in [(1, 51), (20, 52), (21, 53), (34, 54)] {
        let now_ms = WRONG_MS + hours * 3_600_000;
        apply(&mut state, [Command::Tick { now_ms }, stored_at("new", &format!("f{blob}"), blob, now_ms)]);
    }
    let now_ms = state.clock_ms();
    apply(&mut state, [Command::SetClockBack { now_ms, by_ms: DAY_MS }]);
    let mut dates = vec![state.partners.accounts().get(&name("new")).unwrap().created_ms];
    dates.extend((51..=54).map(|blob| state.file(&name("new"), &path(&format!("f{blob}"))).unwrap().arrived_ms));
    assert!(dates.is_sorted_by(|earlier, later| earlier < later), "{dates:?}");
    assert_eq!((dates[1], dates[4]), (WRONG_MS + 3_600_000, state.clock_ms()));
}

#[test]
fn the_figures_of_a_future_month_join_the_current_one() {
    let mut state = ahead(vec![Step::CHECKSUM]);
    let next_month_ms = WRONG_MS + 2 * DAY_MS;
    apply(&mut state, [Command::Tick { now_ms: next_month_ms }, stored_at("b", "late", 51, next_month_ms)]);
    let received =
        |state: &State, at_ms| state.transfers.monthly_figures(&name("b"), Month::containing(at_ms)).received.files;
    assert_eq!((received(&state, RIGHT_MS), received(&state, next_month_ms)), (1, 1));
    apply(&mut state, [Command::SetClockBack { now_ms: next_month_ms, by_ms: next_month_ms - RIGHT_MS }]);
    assert_eq!((received(&state, RIGHT_MS), received(&state, next_month_ms)), (2, 0));
}

#[test]
fn a_kept_file_a_retry_and_a_lease_keep_their_durations() {
    let mut state = ahead(vec![action(ActionKind::Afterwards)]);
    apply(&mut state, [stored_at("a", "kept", 1, WRONG_MS)]);
    let kept = claimed(&mut state, 1, 1)[0];
    let conclusion = Conclusion { originals: OriginalFate::Kept, results: None, keep_ms: Some(DAY_MS) };
    change(&mut state, kept, RunChange::Conclude(conclusion));
    ended(&mut state, kept, WorkEnd::Done);
    let retried = arrives(&mut state, "retried", 2);
    ended(&mut state, retried, WorkEnd::Failed { reason: "later".to_owned(), retryable: true });
    let leased = arrives(&mut state, "leased", 3);
    let left_ms = |state: &State| {
        [retried, leased].map(|event| match state.queue.events().get(&event).unwrap().state {
            EventState::Waiting { not_before_ms } => not_before_ms - state.clock_ms(),
            EventState::Leased(lease) => lease.expires_ms - state.clock_ms(),
            ref other => panic!("{other:?}"),
        })
    };
    let before = left_ms(&state);
    apply(&mut state, [SET_BACK]);
    assert_eq!(left_ms(&state), before);
    passes(&mut state, DAY_MS - 1);
    assert_eq!(names(&state, "a"), ["kept", "leased", "retried"]);
    passes(&mut state, 1);
    assert_eq!(names(&state, "a"), ["leased", "retried"]);
}

#[test]
fn an_account_from_the_time_of_the_error_keeps_its_identity_and_owns_its_new_events() {
    let mut state = ahead(vec![Step::CHECKSUM]);
    apply(&mut state, [account("new"), SET_BACK, account("new"), stored_for("new", "x", 51, WRONG_MS)]);
    let row = state.partners.accounts().get(&name("new")).unwrap();
    assert!(row.has_published(RIGHT_MS) && !row.has_published(CREATED_MS));
    assert_eq!(row.incarnation(), WRONG_MS);
    assert!(serde_json::to_string(row).unwrap().contains(&format!(r#""first_created_ms":{WRONG_MS}"#)));
}

#[test]
fn schedules_continue_and_commands_that_were_on_their_way_do_not_bring_the_error_back() {
    let mut state = ahead(vec![Step::CHECKSUM]);
    let wrong = fired(&state, WRONG_MS);
    apply(&mut state, [wrong, SET_BACK, Command::Tick { now_ms: WRONG_MS + 200 }]);
    assert_eq!(state.clock_ms(), RIGHT_MS);
    for late in [fired(&state, WRONG_MS + 200), SET_BACK] {
        assert_eq!(state.apply(&late), Err(Rejection::ConditionFailed), "{late:?}");
    }
    let next = fired(&state, RIGHT_MS + 1_000);
    apply(&mut state, [next, Command::Tick { now_ms: RIGHT_MS + 61_000 }, Command::Tick { now_ms: WRONG_MS }]);
    assert_eq!(state.clock_ms(), WRONG_MS, "the former time is an ordinary one again");
}

fn confirmation() -> Command {
    attributed("password", &Command::Tick { now_ms: WRONG_MS })
}

fn keep_for_a_day(state: &mut State, event: EventId) {
    let conclusion = Conclusion { originals: OriginalFate::Kept, results: None, keep_ms: Some(DAY_MS) };
    change(state, event, RunChange::Conclude(conclusion));
    ended(state, event, WorkEnd::Done);
}

#[test]
fn periods_that_begin_during_a_doubt_keep_their_length() {
    for end in [confirmation(), Command::SetClockDoubt { doubt: None, now_ms: WRONG_MS }] {
        let mut state = cluster(vec![action(ActionKind::Afterwards)]);
        let old = arrives(&mut state, "old", 1);
        keep_for_a_day(&mut state, old);
        let pending = arrives(&mut state, "pending", 2);
        apply(&mut state, [DOUBT]);
        keep_for_a_day(&mut state, pending);
        let new = arrives(&mut state, "new", 3);
        keep_for_a_day(&mut state, new);
        apply(&mut state, [DOUBT, end, stored_at("b", "under-way", 4, CREATED_MS + 5)]);
        assert_eq!(state.clock_doubt(), None);
        assert_eq!(state.file(&name("b"), &path("under-way")).unwrap().arrived_ms, WRONG_MS);
        passes(&mut state, DAY_MS - 1);
        assert_eq!(names(&state, "a"), ["new", "pending"]);
        passes(&mut state, 1);
        assert!(names(&state, "a").is_empty());
    }
}

#[test]
fn no_file_expires_while_the_time_may_be_ahead() {
    let mut state = cluster(vec![action(ActionKind::Afterwards)]);
    let kept = arrives(&mut state, "kept", 1);
    keep_for_a_day(&mut state, kept);
    apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Ahead), now_ms: CREATED_MS }]);
    passes(&mut state, 2 * DAY_MS);
    assert_eq!(names(&state, "a"), ["kept"]);
}

#[test]
fn the_memory_of_guards_moves_in_both_directions() {
    for (error, correction) in [(DOUBT, confirmation()), (Command::Tick { now_ms: WRONG_MS }, SET_BACK)] {
        let mut state = guarded();
        apply(&mut state, [error]);
        assert_eq!(judged(&mut state, "a", "pay", 7, by_contents()), "");
        apply(&mut state, [correction]);
        passes(&mut state, DAY_MS - 1);
        assert_ne!(judged(&mut state.clone(), "a", "again", 7, by_contents()), "");
        passes(&mut state, 1);
        assert_eq!(state.guards.usage().files, 0);
    }
}

#[test]
fn a_cut_off_is_judged_only_by_a_time_that_is_not_in_doubt() {
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"site":"site"}"#.to_owned() };
    let mut state = ahead(vec![action(ActionKind::Guard), send]);
    let event = arrives(&mut state, "pay", 1);
    let check = GuardCheck { cut_off_ms: Some(WRONG_MS + 3_600_000), ..by_contents() };
    change(&mut state, event, RunChange::Guard(Box::new(check)));
    let end = |now_ms| Command::SetClockDoubt { doubt: None, now_ms };
    for (next, is_closed) in [(DOUBT, true), (end(WRONG_MS), false), (end(WRONG_MS + DAY_MS), true), (SET_BACK, true)] {
        let mut state = state.clone();
        apply(&mut state, [DOUBT, next.clone()]);
        let row = state.queue.events().get(&event).unwrap();
        assert_eq!(flotilla_model::gate::is_closed(&state, row, 1, state.clock_ms()), is_closed, "{next:?}");
    }
}

#[test]
fn a_failure_moves_to_the_month_of_its_new_date() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [DOUBT]);
    let event = arrives(&mut state, "bad", 1);
    ended(&mut state, event, WorkEnd::Failed { reason: "bad".to_owned(), retryable: false });
    let now_ms = CREATED_MS + 40 * DAY_MS;
    apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms }]);
    let failed = |at_ms| state.transfers.monthly_figures(&name("a"), Month::containing(at_ms)).failed.files;
    assert_eq!([CREATED_MS, now_ms].map(failed), [0, 1]);
}

#[test]
fn a_guard_forgets_nothing_while_the_time_may_be_ahead() {
    let mut state = guarded();
    assert_eq!(judged(&mut state, "a", "pay", 7, by_contents()), "");
    apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Ahead), now_ms: CREATED_MS }]);
    passes(&mut state, 2 * DAY_MS);
    assert_ne!(judged(&mut state, "a", "again", 7, by_contents()), "");
}

#[test]
fn a_restore_moves_the_files_of_a_doubt_before_any_expires() {
    let mut state = cluster(vec![action(ActionKind::Afterwards)]);
    apply(&mut state, [DOUBT]);
    let kept = arrives(&mut state, "kept", 1);
    keep_for_a_day(&mut state, kept);
    let left_ms = state.clock_ms();
    state.settle(&NewHome { now_ms: WRONG_MS, ..crate::restored::home(false) }).unwrap();
    assert_eq!(state.clock_doubt(), None);
    assert!(state.file(&name("a"), &path("kept")).unwrap().arrived_ms < WRONG_MS);
    assert_eq!(recovery::lost_periods(&state), [(left_ms, WRONG_MS)]);
}

#[test]
fn the_doubt_of_guards_moves_back_after_a_restore_by_a_wrong_clock() {
    let mut state = guarded();
    state.settle(&NewHome { now_ms: WRONG_MS, ..crate::restored::home(false) }).unwrap();
    apply(&mut state, [SET_BACK]);
    assert_eq!(recovery::guards_doubt(&state).unwrap().continued_ms, RIGHT_MS);
}

#[test]
fn the_gap_after_a_backup_with_a_wrong_date_begins_at_the_last_true_date() {
    let mut state = ahead(Vec::new());
    state.settle(&NewHome { now_ms: RIGHT_MS, ..crate::restored::home(false) }).unwrap();
    apply(&mut state, [SET_BACK]);
    assert_eq!(recovery::restore_gaps_ms(&state), [(CREATED_MS, RIGHT_MS)]);
    let stored = &state.parameters.effective("Cluster.correctedGaps", None).unwrap().value;
    assert_eq!(*stored, format!(r#"{{"0":[{CREATED_MS},{RIGHT_MS}]}}"#));
}

#[test]
fn a_further_login_stays_younger_than_earlier_records_whose_dates_merge() {
    let mut state = ahead(vec![Step::CHECKSUM]);
    for (hours, blob) in [(1, 51), (20, 52)] {
        let now_ms = WRONG_MS + hours * 3_600_000;
        apply(&mut state, [Command::Tick { now_ms }, stored_at("b", &format!("f{blob}"), blob, now_ms)]);
    }
    let login = Some(LoginOf { account: name("b"), kind: LoginKind::Person });
    let password = Some(Password::Hash("own".to_owned()));
    let put = PutAccount { login, password, ..PutAccount::new(name("erp"), state.clock_ms() + 1) };
    let now_ms = WRONG_MS + 34 * 3_600_000;
    apply(&mut state, [Command::Partners(PutAccount(put)), Command::Tick { now_ms }]);
    apply(&mut state, [Command::SetClockBack { now_ms, by_ms: DAY_MS }]);
    let created_ms = state.login(&name("erp")).unwrap().row.created_ms;
    assert!(state.transfers.values().all(|row| row.stored_ms < created_ms));
}

#[test]
fn files_are_held_while_a_twin_may_have_expired_too_early() {
    let mut state = guarded();
    assert_eq!(judged(&mut state, "a", "pay", 7, by_contents()), "");
    apply(&mut state, [Command::Tick { now_ms: WRONG_MS }, SET_BACK]);
    assert!(judged(&mut state.clone(), "a", "again", 7, by_contents()).contains("time was ahead"));

    let mut trusted = state.clone();
    apply(&mut trusted, [recovery::trust_guards(&state, "test", RIGHT_MS).unwrap()]);
    passes(&mut state, DAY_MS);
    for mut state in [trusted, state] {
        assert_eq!(judged(&mut state, "a", "next", 8, by_contents()), "");
    }
}

#[test]
fn files_are_held_while_the_clocks_contradict_a_confirmed_jump() {
    let mut state = guarded();
    assert_eq!(judged(&mut state, "a", "pay", 7, by_contents()), "");
    apply(&mut state, [DOUBT, confirmation(), Command::Tick { now_ms: WRONG_MS + 1000 }]);
    assert_eq!(judged(&mut state.clone(), "a", "again", 7, by_contents()), "", "the guard has forgotten the file");

    apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Ahead), now_ms: WRONG_MS + 1000 }]);
    assert!(judged(&mut state, "a", "again", 7, by_contents()).contains("clock confirm"));
}

#[test]
fn a_restore_reports_the_files_that_expire_by_its_clock() {
    for (days, is_stopped, count) in [(0, false, None), (2, false, Some(1)), (2, true, None)] {
        let mut state = cluster(vec![action(ActionKind::Afterwards)]);
        let kept = arrives(&mut state, "kept", 1);
        keep_for_a_day(&mut state, kept);
        let now_ms = state.clock_ms() + days * DAY_MS;
        state.settle(&NewHome { now_ms, is_stopped, ..crate::restored::home(false) }).unwrap();

        let lines = recovery::latest_report(&state).unwrap().consequences;
        assert_eq!(lines.iter().find(|line| line.subject == "expired-files").map(|line| line.count), count);
    }
}

#[test]
fn deliveries_that_another_cluster_may_have_made_wait_after_an_outage() {
    let send = action(ActionKind::Send);
    let select = action(ActionKind::Select);
    for (when_in_doubt, steps, expected) in [
        ("deliver", vec![send.clone()], [false, false]),
        ("ask", vec![send.clone()], [true, false]),
        ("ask", vec![select.clone(), send.clone()], [true, true]),
        ("strict", vec![send.clone()], [true, true]),
    ] {
        let mut state = cluster(steps);
        let change = ParameterChange {
            name: "Delivery.whenInDoubt".to_owned(),
            node: None,
            value: Some(when_in_doubt.to_owned()),
            expected_version: None,
        };
        apply(&mut state, [Command::set_parameter(change, "ada".to_owned(), CREATED_MS), stored("a", "pending", 1, 1)]);
        let waiting = |state: &State, step: &Step, is_node_in_doubt| -> Vec<bool> {
            state.queue.events().values().map(|event| state.waits_after_outage(event, step, is_node_in_doubt)).collect()
        };
        assert_eq!(waiting(&state, &send, false), [false]);
        assert_eq!(waiting(&state, &send, true), expected[..1], "the log has yet to record the doubt");

        apply(&mut state, [DOUBT]);
        let upload = stored_at("a", "new", 2, state.clock_ms());
        apply(&mut state, [upload]);
        assert_eq!(waiting(&state, &send, true), expected, "{when_in_doubt}");
        assert_eq!(waiting(&state, &select, true), [false; 2]);

        apply(&mut state, [confirmation()]);
        assert_eq!(waiting(&state, &send, false), [false; 2]);
    }
}

/// The end of a doubt, by clocks that are `lag_ms` ahead.
fn confirm(state: &mut State, lag_ms: u64) {
    let now_ms = state.clock_ms() + lag_ms;
    apply(state, [Command::SetClockDoubt { doubt: None, now_ms }, Command::Tick { now_ms }]);
}

/// States in which a period that `begin` starts during a doubt has seen a further outage: before the confirmation, and after it.
pub(crate) fn after_further_outage<T>(
    mut state: State,
    further_ms: u64,
    begin: impl FnOnce(&mut State) -> T,
) -> ([State; 2], T) {
    outage(&mut state, DAY_MS);
    let begun = begin(&mut state);
    outage(&mut state, DAY_MS + further_ms);
    let mut confirmed = state.clone();
    confirm(&mut confirmed, DAY_MS + further_ms);
    ([state, confirmed], begun)
}

/// The primary's command when it notices that all machines were suspended.
pub(crate) const JUMP: Command = Command::SetClockDoubt { doubt: Some(ClockDoubt::Jumped), now_ms: CREATED_MS };

#[test]
fn undoing_a_correction_back_keeps_the_memory_of_guards_and_prolongs_no_access() {
    let mut state = guarded();
    let role = AdministratorRole::Administrator;
    let now_ms = WRONG_MS;
    apply(&mut state, [Command::Tick { now_ms }]);
    apply(&mut state, [administrator("ada", role), api_token(1, "ada", role, Some(now_ms + DAY_MS))]);
    assert_eq!(judged(&mut state, "a", "pay", 7, by_contents()), "");
    let access_ends = |state: &State| {
        state.administrators.api_tokens().values().all(|token| token.has_expired(now_ms + DAY_MS + 60_000))
    };
    apply(&mut state, [SET_BACK]);
    passes(&mut state, 600_000);
    let stored = &state.parameters.effective("Cluster.clockSetback", None).unwrap().value;
    assert_eq!(*stored, format!(r#"{{"floor_ms":{},"from_ms":{now_ms},"to_ms":{RIGHT_MS}}}"#, CREATED_MS - 1));

    outage(&mut state, ERROR_MS);
    confirm(&mut state, ERROR_MS);
    assert!(judged(&mut state, "a", "again", 7, by_contents()).contains("as pay"));
    assert!(access_ends(&state));
    assert!(!expectations::uncertain_periods_ms(&state).is_empty());
}

#[test]
fn a_correction_back_can_be_undone_at_once_and_leaves_its_months_marked() {
    let mut state = ahead(Vec::new());
    apply(&mut state, [stored_at("a", "late", 7, WRONG_MS), SET_BACK, DOUBT]);
    apply(&mut state, [Command::Tick { now_ms: WRONG_MS }]);
    assert!(state.clock_ms() < WRONG_MS && state.misdated_months().is_empty(), "an outdated tick");

    let now_ms = WRONG_MS + 2 * DAY_MS;
    let mut next_month = state.clone();
    apply(&mut state, [confirmation()]);
    assert_eq!((state.clock_ms(), state.clock_doubt()), (WRONG_MS, None));

    let from_ms = next_month.clock_ms();
    apply(&mut next_month, [attributed("password", &Command::Tick { now_ms })]);
    assert_eq!(next_month.misdated_months(), [(Month::containing(RIGHT_MS), Month::containing(now_ms))]);
    let stored = &next_month.parameters.effective("Cluster.misdatedPeriods", None).unwrap().value;
    assert_eq!(*stored, format!("[[{from_ms},{now_ms}]]"));
}
