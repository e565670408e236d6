//! Receivers that a `publish` step finds in a group, and the routes that it starts for them.

use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::automation::{action, apply, change, change_of, cluster, failed, names, operate, route};
use crate::backlog::run_of;
use crate::common::*;
use crate::limits::reloaded;

fn customer(account: &str, number: &str) -> Command {
    let variables = StoredSetting::Variables(vec![format!("number={number}"), "country=DE".to_owned()]);
    with(account, vec![StoredSetting::Groups(vec![name("banks")]), variables])
}

fn remove(account: &str) -> Command {
    Command::Partners(RemoveAccount { name: name(account) })
}

/// Leaves a vacancy.
pub(crate) fn fill(state: &mut State) {
    apply(state, [customer("c", "7"), with("c", vec![StoredSetting::Groups(Vec::new())])]);
}

/// The account `a` has these steps. The accounts `ann` and `bob` have the numbers 1 and 2.
fn bank(steps: Vec<Step>) -> State {
    let mut state = cluster(steps);
    apply(&mut state, [group("banks", Vec::new()), customer("ann", "1"), customer("bob", "2")]);
    state
}

fn found(state: &State, key: ReceiverKey, since_ms: u64) -> String {
    found_in(state, Some(&name("banks")), key, since_ms)
}

fn found_in(state: &State, group: Option<&GroupName>, key: ReceiverKey, since_ms: u64) -> String {
    match reloaded(state).partners.find_receiver(group, &key, since_ms) {
        Ok(row) => row.name.to_string(),
        Err(ReceiverError::Unknown { .. }) => "unknown".to_owned(),
        Err(ReceiverError::Ambiguous { accounts, .. }) => format!("ambiguous: {accounts}"),
        Err(ReceiverError::Disabled { .. }) => "disabled".to_owned(),
        Err(ReceiverError::TakenOver { .. }) => "taken over".to_owned(),
    }
}

fn number(value: &str) -> ReceiverKey {
    ReceiverKey::Variable(format!("number={value}"))
}

fn file_for(state: &State, position: u32, account: &str, file: &str) -> PublishedFile {
    let incarnation = state.partners.accounts().get(&name(account)).unwrap().incarnation();
    PublishedFile { position, account: name(account), incarnation, path: path(file), replaces: false }
}

fn starting(state: &State, account: &str) -> RunChange {
    RunChange::Publish { files: vec![file_for(state, 0, account, "s.xml")], starts_route: true }
}

fn publishing() -> Vec<Step> {
    vec![action(ActionKind::Publish)]
}

fn upload(state: &mut State, blob: u128) -> EventId {
    apply(state, [stored("a", "s.xml", blob, 1)]);
    claimed(state, 1, 1)[0]
}

#[test]
fn only_one_enabled_account_of_the_group_is_a_receiver() {
    let mut state = bank(Vec::new());
    let outsider = with("b", vec![StoredSetting::Variables(vec!["number=1".to_owned()])]);
    let Command::Partners(PutAccount(put)) = customer("cy", "3") else { unreachable!() };
    apply(&mut state, [outsider, Command::Partners(PutAccount(PutAccount { enabled: Some(false), ..put }))]);
    for (key, expected) in [
        (number("1"), "ann"),
        (number("01"), "unknown"),
        (number("3"), "disabled"),
        (ReceiverKey::Name("BOB".to_owned()), "bob"),
        (ReceiverKey::Name("b".to_owned()), "unknown"),
        (ReceiverKey::Name("number=1".to_owned()), "unknown"),
        (ReceiverKey::Variable("country=DE".to_owned()), "ambiguous: ann, bob, cy"),
    ] {
        assert_eq!(found(&state, key.clone(), CREATED_MS), expected, "{key}");
    }
    assert_eq!(found_in(&state, None, ReceiverKey::Name("b".to_owned()), CREATED_MS), "b");
    assert_eq!(found_in(&state, None, number("1"), CREATED_MS), "ambiguous: ann, b");
}

#[test]
fn a_waiting_file_follows_a_correction_but_reaches_no_successor() {
    let ann = || ReceiverKey::Name("ann".to_owned());
    let cases = [
        ("a new partner", vec![], vec![customer("cy", "3")], number("3"), "cy"),
        ("a corrected number", vec![], vec![customer("bob", "3")], number("3"), "bob"),
        ("a removed duplicate", vec![customer("cy", "1")], vec![remove("cy")], number("1"), "taken over"),
        (
            "two duplicates",
            vec![customer("bob", "1"), customer("cy", "1")],
            vec![remove("bob"), remove("cy")],
            number("1"),
            "taken over",
        ),
        ("a restored number", vec![], vec![customer("ann", "9"), customer("ann", "1")], number("1"), "ann"),
        ("a new successor", vec![], vec![remove("ann"), customer("cy", "1")], number("1"), "taken over"),
        ("an early successor", vec![], vec![customer("cy", "1"), remove("ann")], number("1"), "taken over"),
        ("an old successor", vec![], vec![remove("ann"), customer("bob", "1")], number("1"), "taken over"),
        (
            "a successor that was changed",
            vec![],
            vec![customer("ann", "9"), customer("bob", "1"), customer("bob", "8"), customer("bob", "1")],
            number("1"),
            "taken over",
        ),
        ("an early old successor", vec![], vec![customer("bob", "1"), remove("ann")], number("1"), "taken over"),
        ("a vacancy and a new account", vec![remove("ann")], vec![customer("cy", "1")], number("1"), "taken over"),
        ("a vacancy and an old account", vec![remove("ann")], vec![customer("bob", "1")], number("1"), "taken over"),
        ("a corrected duplicate", vec![], vec![customer("bob", "1"), customer("bob", "2")], number("1"), "taken over"),
        ("a reused name", vec![], vec![remove("ann"), customer("ann", "5")], ann(), "taken over"),
    ];
    for (case, before, after, key, expected) in cases {
        let mut state = bank(Vec::new());
        apply(&mut state, before);
        passes(&mut state, 10);
        let since_ms = state.clock_ms();
        passes(&mut state, 10);
        apply(&mut state, after);
        assert_eq!(found(&state, key.clone(), since_ms), expected, "{case}");
        assert_eq!(found_in(&state, None, key.clone(), since_ms), expected, "{case}, without a group");
        assert_ne!(found(&state, key, state.clock_ms() + 1), "taken over", "a later file after {case}");
    }
}

#[test]
fn a_retry_publishes_only_the_files_that_are_left() {
    let mut state = bank(Vec::new());
    let event = run_of(&mut state, 1..4);
    let all =
        [("ann", 0), ("ann", 1), ("bob", 2)].map(|(account, position)| file_for(&state, position, account, "s.xml"));
    change(&mut state, event, RunChange::Publish { files: vec![all[0].clone(), all[2].clone()], starts_route: false });
    ended(&mut state, event, failed());
    let fetched = Command::Files(RemoveFile { account: name("bob"), path: path("s.xml"), expected: None });
    apply(&mut state, [fetched, operate(event, EventAction::Retry { steps: None })]);
    assert_eq!(claimed(&mut state, 1, 1), [event]);
    change(&mut state, event, RunChange::Publish { files: all.to_vec(), starts_route: false });
    assert_eq!(names(&state, "ann"), ["s (2).xml", "s.xml"]);
    assert!(names(&state, "bob").is_empty());
    assert_eq!(state.transfers.len(), 3);
}

#[test]
fn a_receiver_gets_one_transfer_and_one_run_of_its_own() {
    let mut state = bank(publishing());
    apply(&mut state, [route("ann", "file.received", vec![Step::CHECKSUM])]);
    let event = upload(&mut state, 1);
    let wanted = starting(&state, "ann");
    change(&mut state, event, wanted);
    ended(&mut state, event, WorkEnd::Done);
    let mut state = reloaded(&state);
    let [own] = claimed(&mut state, 1, 5)[..] else { panic!("not exactly one run") };
    ended(&mut state, own, failed());
    state.check_invariants().unwrap();
    let [sent, got] = [1, 2].map(|id| state.transfers.get(&TransferId(id)).unwrap());
    assert_eq!((sent.standing().state, &sent.receivers()[0].account), (TransferState::Processed, &name("ann")));
    assert_eq!((got.standing().state, got.published_from()), (TransferState::FailedSubtransmission, Some(sent.id)));
    let figures = state.transfers.monthly_figures(&name("ann"), Month::containing(CREATED_MS));
    assert_eq!([figures.received.files, figures.provided.files, figures.failed.files], [0, 1, 1]);
    let repeated = state.apply(&stored("a", "s.xml", 1, 1));
    assert!(matches!(repeated, Ok(Outcome::FileStored { transfer: TransferId(1), .. })), "{repeated:?}");
}

#[test]
fn the_rejection_of_a_published_file_stays_in_a_full_log() {
    let mut state = bank(publishing());
    apply(&mut state, [route("ann", "file.received", crate::holds::payment_steps())]);
    let event = upload(&mut state, 1);
    let wanted = starting(&state, "ann");
    change(&mut state, event, wanted);
    ended(&mut state, event, WorkEnd::Done);
    let own = claimed(&mut state, 1, 1)[0];
    crate::holds::holds(&mut state, own, "why");
    apply(&mut state, [crate::holds::reject(own, 1), set("TransferLog.maxRecords", 1)]);
    apply(&mut state, (2..6).map(|blob| stored("b", "other", blob, 1)));
    state.check_invariants().unwrap();
    assert!(!state.transfers.contains(&TransferId(1)) && state.transfers.get(&TransferId(2)).unwrap().is_rejected());

    // Files without a route do not displace the rejection.
    let selector = Box::new(Selector { folder: "elsewhere".to_owned(), ..Selector::default() });
    let steps = vec![Step::When { selector, settings: "{}".to_owned() }, action(ActionKind::Send)];
    apply(&mut state, [route("bob", "file.received", steps)]);
    for blob in 10..112 {
        let event = upload(&mut state, blob);
        let files = vec![file_for(&state, 0, "bob", &blob.to_string())];
        change(&mut state, event, RunChange::Publish { files, starts_route: true });
        ended(&mut state, event, WorkEnd::Done);
    }
    assert!(state.transfers.contains(&TransferId(2)));
}

#[test]
fn a_published_file_without_a_route_stays_listed_in_a_full_log() {
    let mut state = bank(publishing());
    let selector = Box::new(Selector { folder: "elsewhere".to_owned(), ..Selector::default() });
    let steps = vec![Step::When { selector, settings: "{}".to_owned() }, action(ActionKind::Send)];
    apply(&mut state, [route("ann", "file.received", steps)]);
    let event = upload(&mut state, 1);
    let wanted = starting(&state, "ann");
    change(&mut state, event, wanted);
    ended(&mut state, event, WorkEnd::Done);
    apply(&mut state, [set("TransferLog.maxRecords", 1)]);
    apply(&mut state, (2..6).map(|blob| stored("b", "other", blob, 1)));
    assert!(transfers::waiting_files(&state).any(|(row, _)| row.id == TransferId(2)));
}

#[test]
fn a_route_that_has_handled_the_file_does_not_start_again() {
    let mut state = bank(publishing());
    apply(&mut state, [route("ann", "file.received", publishing())]);
    let first = upload(&mut state, 1);
    let own = state.apply(&change_of(&state, first, starting(&state, "a")));
    assert_eq!(own, Err(Rejection::Runs(PublishLoop { accounts: "a, a".to_owned() })));
    let wanted = starting(&state, "ann");
    change(&mut state, first, wanted);
    let second = claimed(&mut state, 1, 1)[0];
    let back = state.apply(&change_of(&state, second, starting(&state, "a")));
    assert_eq!(back, Err(Rejection::Runs(PublishLoop { accounts: "a, ann, a".to_owned() })));
    assert_eq!((state.transfers.len(), names(&state, "a").len()), (2, 1));
}

#[test]
fn a_loop_ends_although_its_route_keeps_changing() {
    let mut state = bank(publishing());
    let mut event = upload(&mut state, 1);
    for _ in 0..8 {
        apply(&mut state, [route("ann", "file.received", publishing())]);
        let wanted = starting(&state, "ann");
        change(&mut state, event, wanted);
        event = claimed(&mut state, 1, 1)[0];
    }
    let ninth = state.apply(&change_of(&state, event, starting(&state, "bob")));
    assert_eq!(ninth, Err(Rejection::Runs(TooManyPublications { limit: 8 })));
}

#[test]
fn a_receiver_that_was_replaced_after_the_search_gets_nothing() {
    let mut state = bank(publishing());
    let event = upload(&mut state, 1);
    let command = change_of(&state, event, starting(&state, "ann"));
    apply(&mut state, [remove("ann"), customer("ann", "1")]);
    assert_eq!(state.apply(&command), Err(Rejection::Partners(FormerAccount { name: name("ann") })));
}

#[test]
fn a_group_stays_while_a_route_finds_its_receivers_in_it() {
    let step =
        Step::Action { kind: ActionKind::Publish, settings: r#"{"account":"{part:2}","group":"empty"}"#.to_owned() };
    assert!(step.references().is_empty());
    let mut state = cluster(vec![step]);
    apply(&mut state, [group("empty", Vec::new())]);
    let refusal = state.apply(&Command::Partners(RemovePartnerGroup { name: name("empty"), expected_version: None }));
    assert!(refusal.unwrap_err().to_string().contains("the route of a finds its receivers in it"));
}

#[test]
fn a_file_that_has_started_its_receivers_route_is_not_resent_and_a_resubmission_is_listed() {
    let mut state = bank(publishing());
    apply(&mut state, [with("a", vec![StoredSetting::ArchiveDays(Some(10))])]);
    let transfer = TransferId(1);
    let node = NodeId(1);
    let again =
        |archived| Command::Queue(ResubmitTransfer { transfer, archived, recorded: None, node, now_ms: CREATED_MS });
    let publish = |state: &mut State, event| {
        let published = starting(state, "ann");
        change(state, event, published);
        ended(state, event, WorkEnd::Done);
        passes(state, 1000);
    };
    let first = upload(&mut state, 1);
    publish(&mut state, first);
    assert_eq!(state.apply(&again(vec![2])), Err(NotOneDelivery { transfer }.into()));
    apply(&mut state, [again(Vec::new())]);
    let second = claimed(&mut state, 1, 1)[0];
    publish(&mut state, second);
    assert_eq!(deliveries_of(&state, state.transfers.get(&transfer).unwrap()).len(), 2);
}
