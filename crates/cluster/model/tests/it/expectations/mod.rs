//! Expected files: which transfers count for a deadline, and that each state is reported once.

pub(crate) mod doubts;

use flotilla_model::expectations;
use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::activity::downloaded;
use crate::automation::{apply, arrives, change, cluster, failed, hold, operate, refused};
use crate::backlog::run_of;
use crate::common::*;
use crate::limits::reloaded;

use DeadlineState::{AtRisk, Late, Met, Missing, Waiting};

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;

fn daily(owner: &str) -> ExpectationKey {
    let owner = match owner {
        "banks" => ExpectationOwner::Group(name(owner)),
        _ => ExpectationOwner::Account(name(owner)),
    };
    ExpectationKey { owner, name: name("daily") }
}

fn csv(count: u32) -> ExpectedFiles {
    ExpectedFiles { folder: "in".to_owned(), names: vec!["*.csv".to_owned()], count, ..ExpectedFiles::default() }
}

pub(crate) fn put(owner: &str, files: ExpectedFiles) -> Command {
    let to = vec!["ops@example.org".to_owned()];
    let mail = Some(DeadlineMail { server: name("relay"), to, on: vec![AtRisk, Missing, Late] });
    let rule = DeadlineRule { by: Some("00:00".to_owned()), ..DeadlineRule::default() };
    let expectation = Box::new(Expectation { files, rule, mail, ..Expectation::default() });
    Command::Expectations(PutExpectation { key: daily(owner), expectation, expected_version: None, now_ms: CREATED_MS })
}

fn times(due_ms: u64) -> Option<DeadlineTimes> {
    Some(DeadlineTimes { opens_ms: 0, at_risk_ms: Some(due_ms - HOUR), due_ms, closes_ms: due_ms + 12 * HOUR })
}

fn advance(account: &str, owner: &str, plan: Option<DeadlinePlan>) -> Command {
    Command::Expectations(AdvanceDeadlines {
        account: name(account),
        key: daily(owner),
        plan,
        node: NodeId(1),
        now_ms: CREATED_MS,
    })
}

pub(crate) fn samples() -> [Command; 3] {
    let plan = DeadlinePlan { versions: (7, 0), after_ms: 1, times: times(DAY) };
    let remove = Command::Expectations(RemoveExpectation { key: daily("banks"), expected_version: Some(7) });
    [put("a", csv(2)), remove, advance("a", "banks", Some(plan))]
}

/// Adds an expectation and a deadline of `b`, without changing the log's time or the queue.
pub(crate) fn fill(state: &mut State) {
    let times = Some(DeadlineTimes { opens_ms: 0, at_risk_ms: None, due_ms: 1, closes_ms: 2 });
    let Command::Expectations(PutExpectation { key, mut expectation, .. }) = put("b", csv(1)) else { unreachable!() };
    expectation.mail = None;
    apply(
        state,
        [Command::Expectations(PutExpectation { key, expectation, expected_version: None, now_ms: CREATED_MS })],
    );
    let versions = (state.expectations.get(&daily("b")).unwrap().version, 0);
    apply(state, [advance("b", "b", Some(DeadlinePlan { versions, after_ms: 0, times }))]);
}

/// Does what the primary does for a deadline at each midnight, and repeats each command as a second primary would.
pub(crate) fn judge_for(state: &mut State, account: &str, owner: &str) -> DeadlineWatch {
    let key = (name(account), daily(owner));
    loop {
        let now_ms = state.clock_ms();
        let before = state.digest();
        let after_ms = state.expectations.watches().get(&key).map_or(0, |watch| watch.passed_ms(now_ms));
        let versions = (state.expectations.get(&key.1).unwrap().version, 0);
        let command = advance(account, owner, Some(DeadlinePlan { versions, after_ms, times: times(after_ms + DAY) }));
        apply(state, [command.clone(), command]);
        if state.digest() == before {
            return reloaded(state).expectations.watches().get(&key).unwrap().clone();
        }
    }
}

/// The number of files that an expectation counts if it is set after their arrival.
pub(crate) fn earlier_uploads(state: &State, account: &str) -> usize {
    let mut state = state.clone();
    apply(&mut state, [put(account, ExpectedFiles { count: 1, ..ExpectedFiles::default() })]);
    let versions = (state.expectations.get(&daily(account)).unwrap().version, 0);
    let times = times(DAY).map(|times| DeadlineTimes { opens_ms: 1, ..times });
    apply(&mut state, [advance(account, account, Some(DeadlinePlan { versions, after_ms: 0, times }))]);
    shown(&mut state, account).1
}

fn shown(state: &mut State, account: &str) -> (DeadlineState, usize) {
    let watch = judge_for(state, account, account);
    watch.shown(state.clock_ms()).map(|deadline| (deadline.state, deadline.files.len())).unwrap()
}

fn at(state: &mut State, now_ms: u64) {
    apply(state, [Command::Tick { now_ms }]);
}

/// An upload by `b`, which has no route. Equal `contents` give equal checksums.
fn file(file: &str, blob: u128, contents: u8, now_ms: u64) -> FileStored {
    let Command::Files(StoreFile(StoreFile { file: command, .. })) = stored("b", file, blob, 1) else { unreachable!() };
    FileStored { sha256: Sha256([contents; 32]), now_ms, ..command }
}

fn upload(state: &mut State, path: &str, blob: u128, contents: u8) {
    let command = Command::from(file(path, blob, contents, state.clock_ms()));
    apply(state, [command]);
}

fn rename(state: &mut State, from: &str, to: &str) {
    let account = name("b");
    let now_ms = state.clock_ms();
    apply(state, [Command::Files(MoveFile { account, from: path(from), to: path(to), overwrite: false, now_ms })]);
}

fn expecting(files: ExpectedFiles) -> State {
    let mut state = cluster(Vec::new());
    apply(&mut state, [put("b", files)]);
    assert_eq!(shown(&mut state, "b"), (Waiting, 0));
    state
}

fn reported(state: &State) -> Vec<DeadlineState> {
    let change = |entry: &FeedEntry| match &entry.fact {
        FeedFact::Deadline(change) | FeedFact::UncertainDeadline(change) => Some(change.state),
        _ => None,
    };
    state.tracking.feed().values().filter_map(change).collect()
}

fn counts(state: &State, account: &str) -> [u64; 3] {
    let DeadlineCounts { met, late, missing } =
        expectations::deadline_counts(&reloaded(state), &name(account), 0, u64::MAX);
    [met, late, missing]
}

#[test]
fn each_state_is_reported_and_mailed_once() {
    let mut state = expecting(csv(1));
    at(&mut state, DAY - HOUR);
    assert_eq!(shown(&mut state, "b"), (AtRisk, 0));
    at(&mut state, DAY + 1);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Missing, 0), [0, 0, 1]));
    upload(&mut state, "in/a.csv", 1, 1);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Late, 1), [0, 1, 0]));
    at(&mut state, DAY + 13 * HOUR);
    assert_eq!(shown(&mut state, "b"), (Waiting, 0), "the late file does not count again");
    upload(&mut state, "in/a.csv", 2, 2);
    assert_eq!(shown(&mut state, "b"), (Met, 1));
    at(&mut state, 2 * DAY + 1);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Waiting, 0), [1, 1, 0]));
    assert_eq!((reported(&state), state.queue.events().len()), (vec![AtRisk, Missing, Late, Met], 3));
    assert_eq!(expectations::deadline_counts(&state, &name("b"), DAY + 1, 2 * DAY), DeadlineCounts::default());
}

#[test]
fn only_different_complete_files_under_their_final_names_count() {
    let mut state = expecting(ExpectedFiles { names: Vec::new(), min_bytes: Some(0), ..csv(3) });
    let placeholder = FileStored { length: 0, ..file("in/locked.csv", 1, 1, CREATED_MS) };
    apply(&mut state, [Command::from(placeholder)]);
    upload(&mut state, "in/a.csv.part", 2, 2);
    upload(&mut state, "inbox/b.csv", 3, 3);
    assert_eq!(shown(&mut state, "b"), (Waiting, 0));
    rename(&mut state, "in/a.csv.part", "in/a.csv");
    upload(&mut state, "in/copy.csv", 4, 2);
    rename(&mut state, "in/copy.csv", "in/other.csv");
    upload(&mut state, "in/a.csv", 5, 5);
    assert_eq!(shown(&mut state, "b"), (Waiting, 1));
    rename(&mut state, "inbox/b.csv", "in/b.csv");
    let marker = FileStored { length: 0, protocol: Protocol::Sftp, ..file("in/done", 6, 6, CREATED_MS) };
    apply(&mut state, [Command::from(marker)]);
    assert_eq!(shown(&mut state, "b"), (Met, 3));
}

#[test]
fn a_file_that_is_replaced_with_the_wrong_size_stops_counting_until_its_deadline() {
    let length = file("in/a.csv", 1, 1, CREATED_MS).length;
    for wrong in [0, length + 1] {
        let mut state = expecting(ExpectedFiles { max_bytes: Some(length), ..csv(1) });
        let replace = |state: &mut State, blob: u128| {
            let command = FileStored { length: wrong, ..file("in/a.csv", blob, 9, state.clock_ms()) };
            apply(state, [Command::from(command)]);
        };
        upload(&mut state, "in/a.csv", 1, 1);
        assert_eq!(shown(&mut state, "b"), (Met, 1));
        replace(&mut state, 2);
        assert_eq!(shown(&mut state, "b"), (Waiting, 0), "{wrong} bytes");
        upload(&mut state, "in/a.csv", 8, 3);
        at(&mut state, DAY + 1);
        judge_for(&mut state, "b", "b");
        replace(&mut state, 4);
        judge_for(&mut state, "b", "b");
        assert_eq!(counts(&state, "b"), [1, 0, 0]);
    }
}

#[test]
fn an_old_file_does_not_meet_a_new_deadline() {
    let mut state = expecting(csv(1));
    upload(&mut state, "in/a.csv", 1, 1);
    at(&mut state, DAY + HOUR);
    assert_eq!(shown(&mut state, "b"), (Waiting, 0));
    upload(&mut state, "in/again.csv", 2, 1);
    at(&mut state, DAY + 20 * HOUR);
    rename(&mut state, "in/a.csv", "in/b.csv");
    assert_eq!(shown(&mut state, "b"), (Waiting, 0));
}

#[test]
fn deadlines_that_pass_during_an_outage_are_judged() {
    let mut state = expecting(csv(1));
    // The first upload comes before the first tick.
    apply(&mut state, [Command::from(file("in/a.csv", 1, 1, 3 * DAY + HOUR))]);
    at(&mut state, 3 * DAY + HOUR);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Late, 1), [0, 1, 2]));
    assert_eq!(reported(&state), [Missing, Missing, Late]);
}

#[test]
fn an_edit_keeps_matching_files_and_repeats_no_warning() {
    let mut state = expecting(csv(3));
    upload(&mut state, "in/a.csv", 1, 1);
    upload(&mut state, "in/b.csv", 2, 2);
    at(&mut state, DAY - 1);
    assert_eq!(shown(&mut state, "b"), (AtRisk, 2));
    apply(&mut state, [put("b", ExpectedFiles { names: vec!["a*".to_owned()], ..csv(2) })]);
    assert_eq!(shown(&mut state, "b"), (AtRisk, 1));
    apply(&mut state, [put("b", csv(1))]);
    assert_eq!((shown(&mut state, "b"), reported(&state)), ((Met, 1), vec![AtRisk, Met]));
}

#[test]
fn a_file_counts_only_while_no_scanner_objects() {
    for (is_held, before) in [(true, (Waiting, 0)), (false, (Met, 1))] {
        let mut state = cluster(vec![Step::Scan { scanner: name("scanner") }]);
        apply(&mut state, is_held.then(|| hold("a")).into_iter().chain([put("a", csv(1))]));
        let event = arrives(&mut state, "in/a.csv", 1);
        assert_eq!(shown(&mut state, "a"), before);
        change(&mut state, event, refused(1));
        ended(&mut state, event, failed());
        assert_eq!(shown(&mut state, "a"), (Waiting, 0));
        apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(1), releases: true })]);
        assert_eq!(shown(&mut state, "a"), (Met, 1));
    }
}

#[test]
fn only_the_first_complete_download_counts() {
    let mut state = expecting(ExpectedFiles { kind: ExpectationKind::Fetch, ..csv(1) });
    upload(&mut state, "in/a.csv", 1, 1);
    let download = |state: &mut State, fetched| {
        let now_ms = state.clock_ms();
        let rows = vec![Activity { fetched, ..downloaded("b", "in/a.csv", 1, now_ms) }];
        apply(state, [Command::Tracking(RecordActivity { rows, now_ms })]);
        shown(state, "b")
    };
    assert_eq!(download(&mut state, None), (Waiting, 0));
    assert_eq!(download(&mut state, Some(BlobId(1))), (Met, 1));
    at(&mut state, DAY + 20 * HOUR);
    assert_eq!(download(&mut state, Some(BlobId(1))), (Waiting, 0));
}

#[test]
fn an_administrators_link_meets_a_deadline_only_if_its_recipient_is_a_contact() {
    for (contact, expected) in [("Ann <Ann@example.org>", (Met, 1)), ("bob@example.org", (Waiting, 0))] {
        let mut state = crate::links::cluster(Vec::new());
        let files = ExpectedFiles { kind: ExpectationKind::Fetch, count: 1, ..ExpectedFiles::default() };
        let Command::Expectations(PutExpectation { key, mut expectation, .. }) = put("b", files) else {
            unreachable!()
        };
        expectation.mail = None;
        let settings =
            vec![StoredSetting::Links(Some(links::LinkPolicy::All)), crate::account_settings::contact(contact)];
        let expect = PutExpectation { key, expectation, expected_version: None, now_ms: CREATED_MS };
        apply(&mut state, [with("b", settings), expect.into()]);
        assert_eq!(shown(&mut state, "b"), (Waiting, 0));

        let new = links::NewLink { maker: links::LinkMaker::Host, ..crate::links::link_to_file(&state) };
        let grant = crate::grants::mailed(&mut state, &AddLink(Box::new(new)).into(), 1);
        let file = state.grants.get(&grant).unwrap().link().unwrap().files()[0].file.clone();
        let contents = DownloadedFile { transfer: file.transfer, length: file.length, sha256: file.sha256 };
        let link = Some(LinkDownload { grant, position: 0, is_made_by_staff: true });
        let now_ms = state.clock_ms();
        let row = Activity {
            protocol: Protocol::Link,
            bytes: file.length,
            fetched: None,
            file: Some(Box::new(ActivityFile { contents, start: 0, link })),
            ..downloaded("b", "out/x", 1, now_ms)
        };
        apply(&mut state, [RecordActivity { rows: vec![row], now_ms }.into()]);
        assert_eq!(shown(&mut state, "b"), expected, "{contact}");
    }
}

#[test]
fn a_delivery_counts_once_it_is_certain() {
    let mut state = crate::transfer_status::sending();
    apply(&mut state, [put("a", ExpectedFiles { kind: ExpectationKind::Deliver, count: 2, ..Default::default() })]);
    let event = run_of(&mut state, 1..3);
    change(&mut state, event, RunChange::Progress { done: 1, is_in_doubt: true });
    assert_eq!(shown(&mut state, "a"), (Waiting, 1));
    change(&mut state, event, RunChange::Progress { done: 2, is_in_doubt: false });
    assert_eq!(shown(&mut state, "a"), (Met, 2));
}

#[test]
fn each_member_of_a_group_has_its_own_deadline_until_it_leaves() {
    let mut state = cluster(Vec::new());
    let member = |account| with(account, vec![StoredSetting::Groups(vec![name("banks")])]);
    apply(&mut state, [group("banks", Vec::new()), member("b"), member("c"), put("banks", csv(1)), put("c", csv(1))]);
    upload(&mut state, "in/a.csv", 1, 1);
    at(&mut state, DAY + 1);
    for account in ["b", "c"] {
        judge_for(&mut state, account, "banks");
    }
    assert_eq!([counts(&state, "b"), counts(&state, "c")], [[1, 0, 0], [0, 0, 1]]);
    let leave = with("b", vec![StoredSetting::Groups(Vec::new())]);
    apply(
        &mut state,
        [Command::Partners(RemoveAccount { name: name("c") }), leave, advance("b", "banks", None), account("c")],
    );
    apply(&mut state, [Command::Partners(RemovePartnerGroup { name: name("banks"), expected_version: None })]);
    assert!(state.expectations.is_empty() && state.expectations.watches().is_empty());
    assert_eq!([counts(&state, "b"), counts(&state, "c")], [[1, 0, 0], [0, 0, 0]]);
}

#[test]
fn a_full_queue_delays_neither_the_state_nor_its_mail() {
    let mut state = expecting(csv(1));
    apply(&mut state, [set(parameter_names::MAX_EVENTS, 1)]);
    published(&mut state, "a", 1, vec![new_event("order.paid")]);
    at(&mut state, DAY + 1);
    let passed = judge_for(&mut state, "b", "b").passed.unwrap();
    assert_eq!(passed.state, Missing);
    assert!(state.queue.events().contains(&passed.mail.unwrap().unwrap()));
}

#[test]
fn dropped_results_are_admitted() {
    let mut state = expecting(csv(1));
    state.set_limits(Limits { deadline_results: 2, ..Limits::default() });
    for (days, kept, since_ms) in [(2, 2, 0), (3, 2, 2 * DAY)] {
        at(&mut state, days * DAY + 1);
        shown(&mut state, "b");
        assert_eq!(
            (counts(&state, "b")[2], reloaded(&state).expectations.deadlines_known_since_ms()),
            (kept, since_ms)
        );
    }
}

#[test]
fn expectations_need_an_owner_and_a_sensible_count() {
    let mut state = cluster(Vec::new());
    assert!(matches!(state.apply(&put("nobody", csv(1))), Err(Rejection::Partners(NoSuchAccount { .. }))));
    assert!(matches!(state.apply(&put("a", csv(101))), Err(Rejection::Expectations(ExpectationTooLarge { .. }))));
}

#[test]
fn only_the_main_destination_meets_a_deadline() {
    let settings = r#"{"type":"send","sites":["site","copy"],"main":"site"}"#.to_owned();
    let mut state = cluster(vec![Step::Action { kind: ActionKind::Send, settings }]);
    apply(&mut state, [put("a", ExpectedFiles { kind: ExpectationKind::Deliver, count: 1, ..Default::default() })]);
    let run = arrives(&mut state, "pay", 1);
    let [main, side] = crate::destinations::start(&mut state, run)[..] else { panic!() };
    crate::destinations::deliver(&mut state, side);
    assert_eq!(shown(&mut state, "a"), (Waiting, 0));
    crate::destinations::deliver(&mut state, main);
    assert_eq!(shown(&mut state, "a"), (Met, 1));
}

#[test]
fn without_a_main_destination_the_last_site_meets_a_deadline() {
    for (when_in_doubt, after_first) in [("ask", (Waiting, 0)), ("deliver", (Met, 1))] {
        let mut state = cluster(vec![crate::destinations::send_to_two()]);
        set_when_in_doubt(&mut state, when_in_doubt);
        apply(&mut state, [put("a", ExpectedFiles { kind: ExpectationKind::Deliver, count: 1, ..Default::default() })]);
        let run = arrives(&mut state, "pay", 1);
        let [one, two] = crate::destinations::start(&mut state, run)[..] else { panic!() };
        crate::destinations::deliver(&mut state, two);
        assert_eq!(shown(&mut state, "a"), after_first);
        crate::destinations::deliver(&mut state, one);
        assert_eq!(shown(&mut state, "a"), (Met, 1));
    }
}

#[test]
fn a_file_from_the_time_of_a_doubt_counts_for_the_deadline_of_its_true_date() {
    let mut state = expecting(csv(1));
    apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms: CREATED_MS }]);
    upload(&mut state, "in/a.csv", 1, 1);
    apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms: 2 * DAY + 13 * HOUR }]);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Met, 1), [0, 0, 2]));
}

#[test]
fn files_from_between_two_outages_count_by_the_clocks_of_their_time() {
    // Without a second outage, the first lag came from a wrong clock.
    for (is_after_outage, expected) in [(true, [1, 0, 2]), (false, [0, 0, 3])] {
        let mut state = expecting(csv(1));
        crate::clock_correction::outage(&mut state, DAY + 13 * HOUR);
        upload(&mut state, "in/a.csv", 1, 1);
        apply(&mut state, [Command::RecordClockLag { lag_ms: 3 * DAY + 13 * HOUR, is_after_outage }]);
        upload(&mut state, "in/a.csv", 2, 2);
        let now_ms = state.clock_ms() + 3 * DAY + 13 * HOUR;
        apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms }]);
        assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Met, 1), expected), "{is_after_outage}");
    }
}

#[test]
fn a_faulty_file_meets_no_deadline_until_it_is_retried() {
    for (fault, after_failure) in [(Some(FileFault::NotEncrypted), (Waiting, 0)), (None, (Met, 1))] {
        let mut state = cluster(vec![Step::CHECKSUM]);
        apply(&mut state, [put("a", csv(1))]);
        let event = arrives(&mut state, "in/a.csv", 1);
        assert_eq!(shown(&mut state, "a"), (Met, 1));
        if let Some(fault) = fault {
            change(&mut state, event, RunChange::NoteFault { fault });
        }
        ended(&mut state, event, failed());
        assert_eq!(shown(&mut state, "a"), after_failure);
        apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
        assert_eq!(shown(&mut state, "a"), (Met, 1));
    }
}

#[test]
fn a_new_expectation_counts_the_uploads_since_its_first_deadline_opened() {
    let mut state = cluster(Vec::new());
    upload(&mut state, "in/yesterday.csv", 1, 1);
    at(&mut state, 13 * HOUR);
    upload(&mut state, "in/today.csv", 2, 2);
    at(&mut state, 14 * HOUR);
    apply(&mut state, [put("b", csv(1))]);
    let versions = (state.expectations.get(&daily("b")).unwrap().version, 0);
    let times = times(DAY).map(|times| DeadlineTimes { opens_ms: 12 * HOUR, ..times });
    apply(&mut state, [advance("b", "b", Some(DeadlinePlan { versions, after_ms: 0, times }))]);
    assert_eq!(shown(&mut state, "b"), (Met, 1));
}

#[test]
fn a_download_in_parts_counts_once_when_no_byte_is_missing() {
    let mut state = expecting(ExpectedFiles { kind: ExpectationKind::Fetch, ..csv(1) });
    let read = DownloadedFile { transfer: TransferId(1), length: 30, sha256: Sha256([1; 32]) };
    let download = |state: &mut State, start: u64| {
        let now_ms = state.clock_ms();
        let file = Some(Box::new(ActivityFile { start, ..read.recorded() }));
        let failure = (start == 0).then(|| "interrupted".to_owned());
        let rows = vec![Activity { fetched: None, file, failure, ..downloaded("b", "in/a.csv", 1, now_ms) }];
        apply(state, [Command::Tracking(RecordActivity { rows, now_ms })]);
        shown(state, "b")
    };
    for start in [0, 20, 20] {
        assert_eq!(download(&mut state, start), (Waiting, 0));
    }
    let completed =
        |state: &State| expectations::ResumedDownloads::of(state, &name("b")).completed_ms(read.transfer, read.sha256);
    assert_eq!(completed(&state), None);
    assert_eq!(download(&mut state, 10), (Met, 1));
    assert_eq!(completed(&state), Some(state.clock_ms()));
    at(&mut state, DAY + 20 * HOUR);
    assert_eq!(download(&mut state, 10), (Waiting, 0));
}

#[test]
fn the_retry_of_a_late_file_does_not_meet_the_following_deadline() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [put("a", csv(1))]);
    at(&mut state, DAY + HOUR);
    assert_eq!(shown(&mut state, "a"), (Missing, 0));
    apply(&mut state, [Command::from(FileStored { account: name("a"), ..file("in/a.csv", 1, 1, DAY + HOUR) })]);
    let event = state.transfer(TransferId(1)).unwrap().event.unwrap();
    assert!(claimed(&mut state, 1, 2).contains(&event));
    ended(&mut state, event, failed());
    assert_eq!(shown(&mut state, "a"), (Late, 1));
    at(&mut state, 2 * DAY + HOUR);
    assert_eq!(shown(&mut state, "a"), (Missing, 0));
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    assert_eq!(shown(&mut state, "a"), (Missing, 0));
}

#[test]
fn a_new_expectation_counts_an_earlier_file_from_another_account() {
    let mut state = cluster(Vec::new());
    let event = run_of(&mut state, 1..2);
    let incarnation = state.partners.accounts().get(&name("b")).unwrap().incarnation();
    let given = PublishedFile { position: 0, account: name("b"), incarnation, path: path("in/a.csv"), replaces: false };
    change(&mut state, event, RunChange::Publish { files: vec![given], starts_route: false });
    ended(&mut state, event, WorkEnd::Done);
    at(&mut state, 14 * HOUR);
    apply(&mut state, [put("b", csv(1))]);
    let versions = (state.expectations.get(&daily("b")).unwrap().version, 0);
    let times = times(DAY).map(|times| DeadlineTimes { opens_ms: 1, ..times });
    apply(&mut state, [advance("b", "b", Some(DeadlinePlan { versions, after_ms: 0, times }))]);
    assert_eq!(shown(&mut state, "b"), (Met, 1));
}

#[test]
fn the_retry_of_a_faulty_file_meets_the_deadline_of_its_receiver_again() {
    let mut state = cluster(vec![crate::automation::action(ActionKind::Publish)]);
    apply(&mut state, [put("b", csv(1))]);
    let event = arrives(&mut state, "in/a.csv", 1);
    let incarnation = state.partners.accounts().get(&name("b")).unwrap().incarnation();
    let given = PublishedFile { position: 0, account: name("b"), incarnation, path: path("in/a.csv"), replaces: false };
    change(&mut state, event, RunChange::NoteFault { fault: FileFault::Refused });
    change(&mut state, event, RunChange::Publish { files: vec![given], starts_route: false });
    assert_eq!(shown(&mut state, "b"), (Met, 1));
    ended(&mut state, event, failed());
    assert_eq!(shown(&mut state, "b"), (Waiting, 0));
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    assert_eq!(shown(&mut state, "b"), (Met, 1));
}
