//! The decisions of `guard` steps, and their memory.

use std::collections::BTreeMap;

use flotilla_model::*;
use proptest::prelude::*;

use crate::automation::{action, apply, change, change_of, cluster, failed, operate, route};
use crate::common::*;
use crate::limits::reloaded;

const DAY_MS: u64 = 86_400_000;

fn steps() -> Vec<Step> {
    vec![action(ActionKind::Guard), action(ActionKind::Send)]
}

pub(crate) fn guarded() -> State {
    let mut state = cluster(steps());
    apply(&mut state, [route("b", "file.received", steps())]);
    state
}

fn series_of(account: &str) -> SeriesKey {
    SeriesKey { memory: GuardMemory::Account(name(account)), name: String::new() }
}

fn set_series(account: &str, next_number: Option<u64>, usual_size: Option<u64>) -> Command {
    Command::Guards(SetGuardSeries { key: series_of(account), next_number, usual_size, now_ms: CREATED_MS })
}

pub(crate) fn samples() -> Vec<Command> {
    vec![set_series("a", Some(7), Some(300))]
}

/// Adds a row to each table of the guards.
pub(crate) fn fill(state: &mut State) {
    apply(state, [account("payer"), route("payer", "file.received", steps()), stored("payer", "pay", 9170, 1)]);
    let event = state.queue.events().values().last().unwrap().id;
    let leased = claimed(state, 1, 100);
    decide(state, event, GuardCheck { compares_contents: true, prefixes: vec![(0, vec![7])], ..numbered(1) });
    for one in leased {
        ended(state, one, if one == event { WorkEnd::Done } else { WorkEnd::Returned });
    }
}

pub(crate) fn resubmit(transfer: u64) -> Command {
    Command::Queue(ResubmitTransfer {
        transfer: TransferId(transfer),
        archived: Vec::new(),
        recorded: None,
        node: NodeId(1),
        now_ms: CREATED_MS,
    })
}

fn plain() -> GuardCheck {
    GuardCheck { period_ms: DAY_MS, files: vec![GuardedFile::default()], ..GuardCheck::default() }
}

pub(crate) fn by_contents() -> GuardCheck {
    GuardCheck { compares_contents: true, ..plain() }
}

pub(crate) fn with_id(id: &str) -> GuardCheck {
    GuardCheck { files: vec![GuardedFile { id: Some(id.to_owned()), ..GuardedFile::default() }], ..plain() }
}

pub(crate) fn numbered(number: u64) -> GuardCheck {
    GuardCheck { files: vec![GuardedFile { id: None, series: Some(String::new()), number: Some(number) }], ..plain() }
}

/// Stores a file whose contents are known by their length.
fn upload(state: &mut State, account: &str, file: &str, length: u64) {
    let Command::Files(StoreFile(StoreFile { file: like, .. })) = stored(account, file, 1, 1) else { unreachable!() };
    let blob = BlobId(u128::from(state.last_transfer().0) + 1);
    let sha256 = Sha256([length as u8; 32]);
    let now_ms = state.clock_ms();
    let holders = state.servers().to_vec();
    let node = state.servers()[0];
    apply(state, [Command::from(FileStored { blob, length, sha256, holders, node, now_ms, ..like })]);
}

fn next_event(state: &mut State) -> EventId {
    let node = state.servers()[0].0;
    claimed(state, node, 1)[0]
}

/// Returns the reason of the hold, or an empty text.
pub(crate) fn decide(state: &mut State, event: EventId, check: GuardCheck) -> String {
    change(state, event, RunChange::Guard(Box::new(check)));
    state.runs.hold(event).map(|hold| hold.reason.clone()).unwrap_or_default()
}

/// Uploads a file, and runs it until it is delivered or held.
pub(crate) fn judged(state: &mut State, account: &str, file: &str, length: u64, check: GuardCheck) -> String {
    upload(state, account, file, length);
    let event = next_event(state);
    let reason = decide(state, event, check);
    ended(state, event, if reason.is_empty() { WorkEnd::Done } else { WorkEnd::Returned });
    reason
}

fn answer(state: &mut State, event: EventId, answer: fn(DecisionRequest) -> EventAction) {
    let request = DecisionRequest { attempts: vec![state.runs.hold(event).unwrap().attempt], ..Default::default() };
    apply(state, [operate(event, answer(request))]);
    assert!(state.runs.hold(event).is_none());
}

#[test]
fn a_decision_on_a_number_wakes_only_the_next_file_of_its_route() {
    let mut state = guarded();
    let [first, foreign, second, third] = [("a", 1), ("b", 2), ("a", 3), ("a", 4)].map(|(account, length)| {
        upload(&mut state, account, &format!("file-{length}"), length);
        next_event(&mut state)
    });
    for event in [foreign, second, third] {
        ended(&mut state, event, WorkEnd::Waiting { reason: "in line".to_owned(), delay_ms: DAY_MS });
    }
    assert_eq!(decide(&mut state, first, numbered(1)), "");
    assert_eq!([foreign, second, third].map(|event| state_name(&state, event)), ["waiting", "ready", "waiting"]);
}

#[test]
fn a_duplicate_is_held_with_all_reasons_after_the_transfer_log_has_dropped_the_original() {
    let mut state = guarded();
    apply(&mut state, [set(parameter_names::MAX_TRANSFERS, 1)]);
    let check = || GuardCheck { compares_contents: true, compares_names: true, ..with_id("M1") };
    assert_eq!(judged(&mut state, "a", "in/pay.xml", 10, check()), "");
    assert_eq!(judged(&mut state, "a", "other.xml", 11, by_contents()), "");
    state = reloaded(&state);
    let objections = vec!["it is late".to_owned()];
    assert_eq!(
        judged(&mut state, "a", "PAY.xml", 10, GuardCheck { objections, ..check() }),
        "it is late; PAY.xml has the same contents and name and id \"M1\" as pay.xml (transfer 1, passed 1970-01-01 00:16:40 UTC)"
    );
    assert!(!state.transfers.contains(&TransferId(1)));
    assert_eq!(state.runs.hold(EventId(3)).unwrap().earlier, Some(TransferId(1)));
    assert_eq!(state_name(&state, EventId(3)), "held");
}

#[test]
fn a_rejection_forgets_nothing_and_the_file_that_passed_is_named_first() {
    let mut state = guarded();
    judged(&mut state, "a", "first", 10, by_contents());
    judged(&mut state, "a", "second", 10, by_contents());
    answer(&mut state, EventId(2), EventAction::Reject);
    let reason = judged(&mut state, "a", "third", 10, by_contents());
    assert!(reason.starts_with("third has the same contents as first (transfer 1, passed"), "{reason}");
    assert!(reason.contains("second (transfer 2, held"), "{reason}");
}

#[test]
fn a_reason_tells_a_released_file_from_a_rejected_one() {
    let mut state = guarded();
    for file in ["first", "second"] {
        judged(&mut state, "a", file, 10, GuardCheck { objections: vec!["late".to_owned()], ..by_contents() });
    }
    answer(&mut state, EventId(2), EventAction::Reject);
    answer(&mut state, EventId(1), EventAction::Release);
    let released = next_event(&mut state);
    ended(&mut state, released, WorkEnd::Done);
    let reason = judged(&mut state, "a", "third", 10, by_contents());
    assert!(reason.contains("then released), second (") && reason.ends_with("then rejected)"), "{reason}");
    assert_eq!(state.runs.hold(EventId(3)).unwrap().earlier, Some(TransferId(1)));
}

#[test]
fn a_retry_passes_but_a_resubmission_is_held() {
    let mut state = guarded();
    let check = || GuardCheck { compares_contents: true, ..numbered(5) };
    upload(&mut state, "a", "pay", 10);
    let event = next_event(&mut state);
    for _ in 0..2 {
        assert_eq!(decide(&mut state, event, check()), "");
        ended(&mut state, event, failed());
        apply(&mut state, [operate(event, EventAction::Retry { steps: Some(steps()) })]);
        assert_eq!(next_event(&mut state), event);
    }
    ended(&mut state, event, failed());
    apply(&mut state, [resubmit(1)]);
    let again = next_event(&mut state);
    let reason = decide(&mut state, again, check());
    assert!(reason.starts_with("pay is being processed again (earlier check: passed "), "{reason}");
    assert!(!reason.contains(';'), "{reason}");
}

#[test]
fn a_resubmitted_rejection_names_only_other_files_as_duplicates() {
    let mut state = guarded();
    judged(&mut state, "a", "first", 10, by_contents());
    judged(&mut state, "a", "second", 10, by_contents());
    answer(&mut state, EventId(2), EventAction::Reject);
    apply(&mut state, [resubmit(2)]);
    let again = next_event(&mut state);
    let reason = decide(&mut state, again, by_contents());
    assert!(
        reason.starts_with("second has the same contents as first (") && !reason.contains("transfer 2"),
        "{reason}"
    );
    assert!(reason.contains("; second is being processed again") && reason.ends_with("then rejected)"), "{reason}");
}

#[test]
fn files_in_another_memory_are_found_although_both_are_in_use() {
    let mut state = guarded();
    for (account, memory) in [("a", "old"), ("b", "new")] {
        let check = GuardCheck { shared_memory: Some(memory.to_owned()), ..by_contents() };
        assert_eq!(judged(&mut state, account, "pay", 10, check), "");
    }

    let has_files_outside = |memory: GuardMemory| state.guards.has_files_outside(&name("a"), &memory);
    assert!(has_files_outside(GuardMemory::Shared("new".to_owned())));
    assert!(has_files_outside(GuardMemory::Account(name("a"))));
    assert!(!has_files_outside(GuardMemory::Shared("old".to_owned())));
}

#[test]
fn a_memory_is_the_accounts_own_unless_it_is_shared_and_outlasts_the_account() {
    let mut state = guarded();
    let shared = || GuardCheck { shared_memory: Some("a".to_owned()), ..by_contents() };
    for (account, check) in [("a", by_contents()), ("b", by_contents()), ("b", shared())] {
        assert_eq!(judged(&mut state, account, "pay", 10, check), "");
    }
    assert!(judged(&mut state, "a", "pay", 10, shared()).contains("as pay of b (transfer 3,"));
    apply(&mut state, [Command::Files(RemoveFile { account: name("b"), path: path("pay"), expected: None })]);
    apply(&mut state, [Command::Partners(RemoveAccount { name: name("b") }), account("b")]);
    apply(&mut state, [route("b", "file.received", steps())]);
    assert!(judged(&mut state, "b", "pay", 10, by_contents()).contains("as a removed account's file (transfer 2,"));
}

#[test]
fn the_files_of_one_run_are_compared_with_each_other_and_sorted_by_number() {
    let mut state = cluster(Vec::new());
    let event = crate::backlog::run_of(&mut state, 1..4);
    let file = |(id, number): (&str, u64)| GuardedFile { id: Some(id.to_owned()), ..numbered(number).files[0].clone() };
    let files = [("x", 9), ("y", 7), ("x", 8)].map(file).to_vec();
    let wrong = change_of(&state, event, RunChange::Guard(Box::new(plain())));
    assert_eq!(state.apply(&wrong), Err(Rejection::ConditionFailed));
    assert_eq!(decide(&mut state, event, GuardCheck { files, ..plain() }), "3 has the same id \"x\" as 1 in this run");
    assert_eq!(state.guards.series().get(&series_of("a")).unwrap().next_number(), Some(10));
}

#[test]
fn a_file_counts_for_its_period_and_is_then_forgotten() {
    let mut state = guarded();
    judged(&mut state, "a", "pay", 10, by_contents());
    passes(&mut state, DAY_MS - 1);
    // A step with a shorter period ignores the first file, and does not hide its own behind it.
    let hourly = || GuardCheck { period_ms: 3_600_000, ..by_contents() };
    assert_eq!(judged(&mut state, "a", "again", 10, hourly()), "");
    assert!(judged(&mut state, "a", "third", 10, hourly()).contains("as again ("));
    assert!(judged(&mut state, "a", "fourth", 10, by_contents()).contains("pay (transfer 1"));
    passes(&mut state, 1);
    assert_eq!(state.guards.usage().files, 3);
    passes(&mut state, DAY_MS);
    assert_eq!((state.guards.usage().files, state.guards.memories().count()), (0, 0));
    assert_eq!(judged(&mut state, "a", "pay", 10, by_contents()), "");
}

#[test]
fn a_full_memory_holds_new_files_and_forgets_none() {
    let mut state = guarded();
    apply(&mut state, [set("Guards.maxEntriesPerAccount", 2), set("Guards.maxEntries", 3)]);
    for (account, length) in [("a", 1), ("a", 2), ("b", 1)] {
        assert_eq!(judged(&mut state, account, "pay", length, by_contents()), "");
    }
    assert!(judged(&mut state, "b", "pay", 2, by_contents()).contains("raise Guards.maxEntries,"));
    let reason = judged(&mut state, "a", "pay", 1, by_contents());
    assert!(reason.contains("raise Guards.maxEntriesPerAccount, and release the file to have it checked"), "{reason}");
    assert_eq!(state.guards.usage().files, 3);
}

#[test]
fn the_usual_size_follows_only_the_files_that_pass() {
    let mut state = guarded();
    let files = vec![GuardedFile { series: Some(String::new()), ..GuardedFile::default() }];
    let mut sized = |length| {
        judged(&mut state, "a", "pay", length, GuardCheck { size_factor: Some(3), files: files.clone(), ..plain() })
    };
    assert_eq!([100, 9, 100, 110, 90, 300, 34].map(&mut sized).concat(), "");
    for _ in 0..12 {
        assert_eq!(sized(33), "pay has 33 bytes, but the usual size is 100 bytes");
    }
    assert!(sized(301).contains("usual") && sized(1).contains("usual"));
    apply(&mut state, [attributed("password", &set_series("a", None, Some(30)))]);
    assert_eq!(judged(&mut state, "a", "pay", 33, GuardCheck { size_factor: Some(3), files, ..plain() }), "");
}

#[test]
fn an_operator_continues_a_sequence_that_the_partner_has_restarted() {
    let mut state = guarded();
    let numbers = NumberRange { first: None, last: Some(9999) };
    let send = |state: &mut State, number| judged(state, "a", "pay", 1, GuardCheck { numbers, ..numbered(number) });
    assert_eq!(send(&mut state, 41), "");
    assert_eq!(send(&mut state, 44), "pay has the number 44, but 42 to 43 are missing");
    assert_eq!(send(&mut state, 42), "");
    assert_eq!(state.guards.series().get(&series_of("a")).unwrap().gaps(), [(43, 43)]);
    assert_eq!(send(&mut state, 0), "pay has the number 0, which is outside its sequence");
    assert_eq!(send(&mut state, 1), "pay steps back to the number 1, but the next one is 43");
    apply(&mut state, [attributed("password", &set_series("a", Some(2), None))]);
    assert_eq!(state.audit.last().unwrap().1.operation, "guard.set");
    assert_eq!([send(&mut state, 2), send(&mut state, 3)], ["", ""]);
    assert!(state.apply(&set_series("nobody", Some(2), None)).is_err());
}

#[test]
fn a_delivery_after_the_cut_off_is_held_once() {
    let mut state = guarded();
    upload(&mut state, "a", "pay", 10);
    let event = next_event(&mut state);
    assert_eq!(decide(&mut state, event, GuardCheck { cut_off_ms: Some(CREATED_MS + 1), ..plain() }), "");
    let is_closed =
        |state: &State, now_ms| gate::is_closed(state, state.queue.events().get(&event).unwrap(), 1, now_ms);
    assert_eq!([is_closed(&state, CREATED_MS), is_closed(&state, CREATED_MS + 1)], [false, true]);
    passes(&mut state, 1);
    change(&mut state, event, RunChange::AskGate { now_ms: CREATED_MS + 1 });
    ended(&mut state, event, WorkEnd::Returned);
    answer(&mut state, event, EventAction::Release);
    assert_eq!((state.queue.events().get(&event).unwrap().next_step, is_closed(&state, u64::MAX)), (1, false));
}

#[derive(Clone, Debug)]
enum Move {
    Upload(u64),
    Claim(u64),
    Decide(usize),
    End(usize, WorkEnd),
    Retry(usize),
    Resubmit(u64),
    Lose(u64),
    Reload,
}

fn any_move() -> impl Strategy<Value = Move> {
    let end = prop_oneof![Just(WorkEnd::Returned), Just(failed())];
    prop_oneof![
        3 => (1..4_u64).prop_map(Move::Upload),
        4 => (1..4_u64).prop_map(Move::Claim),
        5 => (0..9_usize).prop_map(Move::Decide),
        3 => (0..9_usize, end).prop_map(|(event, end)| Move::End(event, end)),
        2 => (0..9_usize).prop_map(Move::Retry),
        1 => (1..9_u64).prop_map(Move::Resubmit),
        1 => (2..4_u64).prop_map(Move::Lose),
        1 => Just(Move::Reload),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn of_all_runs_with_the_same_contents_exactly_the_first_passes(moves in prop::collection::vec(any_move(), 1..60)) {
        let mut state = guarded();
        let now_ms = CREATED_MS;
        // By contents, the runs that have been judged.
        let mut seen: BTreeMap<u64, Vec<EventId>> = BTreeMap::new();
        for one in moves {
            let is_leased = |row: &&EventRecord| matches!(row.state, EventState::Leased(_));
            let leased: Vec<EventRecord> = state.queue.events().values().filter(is_leased).cloned().collect();
            let pick = |index: usize| leased.get(index % leased.len().max(1));
            match one {
                Move::Upload(length) => upload(&mut state, "a", &format!("pay{length}"), length),
                Move::Claim(node) => {
                    let session = SessionId(node);
                    let node = NodeId(node);
                    drop(state.apply(&Command::Queue(Claim { node, session, count: 1, steal_after_ms: 0, now_ms })));
                }
                Move::Decide(index) => {
                    let Some(row) = pick(index).filter(|row| row.next_step == 0) else { continue };
                    let runs = seen.entry(row.file().unwrap().length).or_default();
                    let is_alone = runs.iter().all(|run| *run == row.id);
                    runs.push(row.id);
                    prop_assert_eq!(decide(&mut state, row.id, by_contents()).is_empty(), is_alone);
                }
                Move::End(index, end) => {
                    let Some(row) = pick(index) else { continue };
                    let is_held = state.runs.hold(row.id).is_some();
                    ended(&mut state, row.id, end);
                    prop_assert_eq!(state_name(&state, row.id) == "held", is_held);
                }
                Move::Retry(event) => {
                    drop(state.apply(&operate(EventId(event as u64), EventAction::Retry { steps: Some(steps()) })));
                }
                Move::Resubmit(id) => drop(state.apply(&resubmit(id))),
                Move::Lose(node) => {
                    let own = state.queue.leased_to(NodeId(node)).map(|row| row.id);
                    let held: Vec<_> = own.filter(|id| state.runs.hold(*id).is_some()).collect();
                    drop(state.apply(&Command::Members(NodeLost { node: NodeId(node), session: SessionId(node), reason: String::new(), now_ms })));
                    prop_assert!(held.iter().all(|id| state_name(&state, *id) == "held"));
                }
                Move::Reload => state = reloaded(&state),
            }
            state.check_invariants().unwrap();
        }
    }
}

#[test]
fn a_whole_file_is_held_at_the_gate_only_if_its_beginning_was_delivered() {
    let mark = |state| RunChange::Deliveries { files: vec![(0, state)] };
    for (was_delivered, digest, is_held) in [(true, 10, true), (true, 11, false), (false, 10, false)] {
        let mut state = guarded();
        upload(&mut state, "a", "pay", 10);
        let first = next_event(&mut state);
        upload(&mut state, "a", "pay", 20);
        let second = next_event(&mut state);
        let whole = state.queue.events().get(&second).unwrap().clone();
        assert_eq!(guards::unjudged_beginning(&state, &whole, &by_contents()), Some(first));
        decide(&mut state, first, by_contents());
        assert_eq!(guards::unjudged_beginning(&state, &whole, &by_contents()), None);
        if was_delivered {
            change(&mut state, first, mark(DeliveryState::InDoubt));
            change(&mut state, first, mark(DeliveryState::Delivered));
            ended(&mut state, first, WorkEnd::Done);
        }
        state = reloaded(&state);
        let files = state.runs.work_files(&whole);
        assert_eq!(guards::beginnings_to_hash(&state, &whole, &by_contents(), &files), [(0, 10)]);
        let check = GuardCheck { beginnings: vec![(0, Sha256([digest; 32]))], ..by_contents() };
        let command = change_of(&state, second, RunChange::Guard(Box::new(check.clone())));
        assert!(command.feature().is_some());
        assert_eq!(Command::decode(&command.encode(Vec::new()).unwrap()).unwrap().0, command);
        assert_eq!(decide(&mut state, second, check), "");
        state.apply(&change_of(&state, second, mark(DeliveryState::InDoubt))).unwrap();
        assert_eq!(state.runs.hold(second).is_some(), is_held, "{was_delivered}, {digest}");
    }
}

#[test]
fn the_first_report_of_a_daily_series_says_how_to_notice_a_missing_last_file() {
    let mut state = guarded();
    upload(&mut state, "a", "pay", 10);
    let id = next_event(&mut state);
    let event = state.queue.events().get(&id).unwrap().clone();
    let mut daily = numbered(1);
    daily.files[0].series = Some("2027-01-04".to_owned());
    let advises =
        |state: &State, check: &GuardCheck| guards::blind_spots(state, &event, check).concat().contains("--count");
    assert!(advises(&state, &daily) && !advises(&state, &numbered(1)));
    decide(&mut state, id, daily.clone());
    assert!(!advises(&state, &daily));
}

#[test]
fn a_new_account_inherits_neither_names_nor_numbers() {
    let mut state = guarded();
    let check = || GuardCheck { compares_names: true, ..numbered(5) };
    assert_eq!(judged(&mut state, "b", "pay", 10, check()), "");
    apply(&mut state, [Command::Files(RemoveFile { account: name("b"), path: path("pay"), expected: None })]);
    apply(&mut state, [Command::Partners(RemoveAccount { name: name("b") }), account("b")]);
    apply(&mut state, [route("b", "file.received", steps())]);
    assert_eq!(judged(&mut state, "b", "pay", 11, check()), "");
    assert!(judged(&mut state, "b", "pay", 12, check()).contains("same name as pay (transfer 2,"));
}

#[test]
fn an_erasure_of_records_takes_the_names_but_still_holds_a_repetition() {
    let mut state = guarded();
    for account in ["a", "b"] {
        assert_eq!(judged(&mut state, account, "salaries", 10, by_contents()), "");
    }
    apply(&mut state, [EraseRecords { account: name("a"), before_ms: None, now_ms: CREATED_MS }.into()]);
    while flotilla_model::history::can_advance_erasures(&state) {
        apply(&mut state, [AdvanceErasures { now_ms: CREATED_MS }.into()]);
        state = reloaded(&state);
    }
    assert!(judged(&mut state, "a", "again", 10, by_contents()).contains("as an erased file ("));
    assert!(judged(&mut state, "b", "again", 10, by_contents()).contains("as salaries ("));
}

#[test]
fn a_duplicate_is_held_after_a_change_of_memory() {
    let mut state = guarded();
    let former = GuardCheck { shared_memory: Some("old".to_owned()), ..with_id("M1") };
    assert_eq!(judged(&mut state, "a", "pay", 10, former), "");
    assert_eq!(judged(&mut state, "a", "other", 11, with_id("M2")), "");
    assert!(judged(&mut state, "a", "again", 12, with_id("M1")).starts_with("again repeats pay (transfer 1,"));
}

#[test]
fn another_senders_duplicate_is_held_after_a_shared_memory_is_renamed() {
    let shared = |memory: &str| GuardCheck { shared_memory: Some(memory.to_owned()), ..by_contents() };
    let mut state = guarded();
    assert_eq!(judged(&mut state, "b", "pay", 10, shared("old")), "");

    let guard = Step::Action { kind: ActionKind::Guard, settings: r#"{"type":"guard","memory":"new"}"#.to_owned() };
    apply(&mut state, [route("b", "file.received", vec![guard, action(ActionKind::Send)])]);
    assert!(judged(&mut state, "a", "pay", 10, shared("new")).contains("another account's file"));
}

#[test]
fn an_account_without_files_is_warned_when_it_leaves_a_shared_memory() {
    let mut before = guarded();
    let check = GuardCheck { shared_memory: Some("all".to_owned()), ..by_contents() };
    assert_eq!(judged(&mut before, "b", "pay", 10, check), "");
    let guard = Step::Action { kind: ActionKind::Guard, settings: r#"{"type":"guard","memory":"all"}"#.to_owned() };
    apply(&mut before, [route("a", "file.received", vec![guard, action(ActionKind::Send)])]);

    let mut after = before.clone();
    assert_eq!(after.left_memory_warning(&before, &name("a")), None);
    apply(&mut after, [route("a", "file.received", steps())]);
    assert!(after.left_memory_warning(&before, &name("a")).is_some());
    assert_eq!(before.left_memory_warning(&after, &name("a")), None);
}
