//! Reserves, their reports, and the hand-over to one.

use flotilla_model::members;
use flotilla_model::*;

use crate::common::*;
use crate::limits::reloaded;

const RESERVE: NodeId = NodeId(4);
const CLOSED: Result<Outcome, Rejection> = Err(Rejection::Members(HandedOver { reserve: RESERVE }));

fn change(change: ReserveChange) -> Command {
    ChangeReserve { change, now_ms: CREATED_MS }.into()
}

fn begin() -> Command {
    change(ReserveChange::BeginHandOver { reserve: RESERVE })
}

fn cancel() -> Command {
    attributed("password", &change(ReserveChange::CancelHandOver))
}

pub(crate) fn samples() -> Vec<Command> {
    vec![begin()]
}

fn admit_reserve(state: &mut State, number: u64) -> Result<Outcome, Rejection> {
    let secret_hash = Sha256([number as u8; 32]);
    let expires_ms = CREATED_MS + 60_000;
    let token = Command::Members(CreateJoinToken {
        secret_hash,
        expires_ms,
        created_by: String::new(),
        now_ms: CREATED_MS,
        host: None,
    });
    state.apply(&token).unwrap();
    let Command::Members(AdmitMember(member)) = admit(number, Some(secret_hash)) else { unreachable!() };
    state.apply(&Command::Members(AdmitMember(AdmitMember { role: MemberRole::Reserve, ..member })))
}

fn with_reserve() -> State {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    admit_reserve(&mut state, 4).unwrap();
    state.apply(&started(4, 4)).unwrap();
    state
}

/// Adds node 5 as a reserve with a report, and begins a hand-over to it, for the sample of a snapshot.
pub(crate) fn fill(state: &mut State) {
    let reserve = NodeId(5);
    admit_reserve(state, reserve.0).unwrap();
    answer(state, reserve, None);
    state
        .apply(&Command::Trust(FinishRotation { fingerprint: "new".to_owned(), force: true, now_ms: CREATED_MS }))
        .unwrap();
    state.apply(&change(ReserveChange::BeginHandOver { reserve })).unwrap();
}

/// Ends a hand-over, if there is one, so that the site accepts changes again.
pub(crate) fn reopen(state: &mut State) {
    let Some(row) = state.members.hand_over().cloned() else { return };
    state.apply(&change(ReserveChange::CancelHandOver)).unwrap();
    answer(state, row.reserve, Some(ReserveAnswer::StaysReserve(row.number)));
}

fn lose(state: &mut State, node: u64) {
    let session = SessionId(node);
    let node = NodeId(node);
    state.apply(&NodeLost { node, session, reason: String::new(), now_ms: CREATED_MS }.into()).unwrap();
}

fn answer(state: &mut State, node: NodeId, answer: Option<ReserveAnswer>) {
    state.apply(&change(ReserveChange::Report { node, report: ReserveReport::default(), answer })).unwrap();
    state.check_invariants().unwrap();
}

fn phase(state: &State) -> Option<HandOverPhase> {
    state.members.hand_over().map(|row| row.phase)
}

fn remove(node: NodeId) -> Command {
    attributed("password", &Command::Members(RemoveMember { node, now_ms: CREATED_MS }))
}

#[test]
fn a_reserve_counts_for_no_copy_no_quorum_and_no_work() {
    let mut state = with_reserve();
    assert_eq!(state.promotion_order(), [NodeId(1), NodeId(2), NodeId(3)]);
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("a", "f", 1, 1) else { unreachable!() };
    let on_reserve = Command::from(FileStored { holders: vec![NodeId(1), RESERVE], ..file });
    assert_eq!(state.apply(&on_reserve), Err(TooFewReplicas { copies: 1, needed: 2 }.into()));
    state.apply(&stored("b", "g", 2, 1)).unwrap();
    let copied = Command::Contents(ReplicaAdded { blob: BlobId(2), node: RESERVE });
    assert_eq!(state.apply(&copied), Err(Rejection::ConditionFailed));
    published(&mut state, "a", 4, vec![new_event("order.paid")]);
    assert_eq!(claimed(&mut state, 4, 1), []);

    lose(&mut state, 3);
    let refused = Rejection::Members(WouldLoseQuorum { node: NodeId(2), up: 1, members: 2 });
    assert_eq!(state.apply(&remove(NodeId(2))), Err(refused));
    lose(&mut state, 2);
    assert_eq!(state.needed_replicas(), 2, "unlike a witness, a reserve does not lower the number of copies");
    state.apply(&remove(RESERVE)).unwrap();
}

#[test]
fn the_possible_loss_is_zero_only_while_the_reserve_is_in_contact_and_has_everything() {
    let mut state = with_reserve();
    state.apply(&stored("b", "f", 1, 1)).unwrap();
    let data_digest = members::data_digest(&state);
    let newest_blob = Some(BlobId(1));
    let report = ReserveReport { contact_ms: 5000, complete_ms: 5000, data_digest, newest_blob, ..Default::default() };
    answer(&mut state, RESERVE, None);
    passes(&mut state, 1000);
    assert_eq!((report.possible_loss_ms(&state, 7000), report.missing(&state)), (0, (0, 0)));
    assert_eq!(report.possible_loss_ms(&state, 65_000), 60_000);
    let behind = ReserveReport { missing_files: 1, complete_ms: 1000, ..report.clone() };
    assert_eq!(behind.possible_loss_ms(&state, 7000), 6000);

    state.apply(&stored("b", "g", 2, 1)).unwrap();
    assert_eq!((report.possible_loss_ms(&state, 7000), report.missing(&state)), (2000, (1, 12)));
}

#[test]
fn a_change_without_an_audit_row_or_a_version_is_a_possible_loss() {
    let mut state = with_reserve();
    let data_digest = members::data_digest(&state);
    let report = ReserveReport { contact_ms: 5000, complete_ms: 5000, data_digest, ..Default::default() };
    state.apply(&MoveMember { node: NodeId(3), position: 0 }.into()).unwrap();
    assert_eq!(report.possible_loss_ms(&state, 7000), 2000);
}

#[test]
fn a_conversion_waits_for_a_reserve_that_is_silent_or_far_behind() {
    let mut state = with_reserve();
    for (missing_files, missing_bytes, now_ms, expected) in [
        (1000, 256 << 20, 5000, None),
        (1001, 0, 5000, Some(RESERVE)),
        (1, 1 << 30, 5000, Some(RESERVE)),
        (0, 0, 5001 + RESERVE_SILENCE_MS, Some(RESERVE)),
    ] {
        let report = ReserveReport { contact_ms: 5000, missing_files, missing_bytes, ..Default::default() };
        state.apply(&change(ReserveChange::Report { node: RESERVE, report, answer: None })).unwrap();
        assert_eq!(
            members::reserve_delaying_conversion(&state, now_ms),
            expected,
            "{missing_files} {missing_bytes} {now_ms}"
        );
    }
}

#[test]
fn a_late_report_and_a_report_of_another_role_are_rejected() {
    let mut state = with_reserve();
    let report = |node, applied_index| {
        let report = ReserveReport { applied_index, ..Default::default() };
        change(ReserveChange::Report { node, report, answer: None })
    };
    state.apply(&report(RESERVE, 9)).unwrap();
    assert_eq!(state.apply(&report(RESERVE, 8)), Err(Rejection::ConditionFailed));
    assert_eq!(state.apply(&report(NodeId(1), 9)), Err(NotReserve { node: NodeId(1) }.into()));
    assert_eq!(reloaded(&state).members.reserve_report(RESERVE).unwrap().applied_index, 9);
}

#[test]
fn a_closed_site_rejects_changes_also_after_a_restart() {
    let mut state = with_reserve();
    state.apply(&stored("b", "f", 1, 1)).unwrap();
    state.apply(&attributed("password", &begin())).unwrap();
    assert_eq!(state.audit.values().next_back().unwrap().operation, "reserve.hand-over");
    let mut state = reloaded(&state);
    let digest = state.digest();
    let contents = Payload::new(&[0; 12]);
    for command in [
        stored("b", "g", 2, 1),
        Command::WithContents {
            ciphertext: None,
            carried: Some(contents),
            command: EncodedCommand::new(&stored("b", "g", 2, 1)),
        },
        Command::Files(RemoveFile { account: name("b"), path: path("f"), expected: None }),
        publish("a", 1, vec![new_event("order.paid")]),
        attributed("password", &account("c")),
        attributed("password", &set("Files.replicas", 1)),
        remove(RESERVE),
    ] {
        assert_eq!(state.apply(&command), CLOSED, "{command:?}");
    }
    assert_eq!(state.digest(), digest);
}

#[test]
fn the_reserve_is_ready_only_after_the_last_running_event() {
    let mut state = with_reserve();
    let events = published(&mut state, "a", 1, vec![new_event("order.created"), new_event("order.paid")]);
    assert_eq!(claimed(&mut state, 1, 1), events[..1]);
    state.apply(&begin()).unwrap();
    let number = state.members.hand_over().unwrap().number;
    assert_eq!((claimed(&mut state, 1, 1), members::is_closed_for(&state, RESERVE)), (vec![], None));
    answer(&mut state, RESERVE, Some(ReserveAnswer::HasEverything(number)));
    assert_eq!(phase(&state), Some(HandOverPhase::Draining));

    ended(&mut state, events[0], WorkEnd::Done);
    assert_eq!(members::is_closed_for(&state, RESERVE), Some(number));
    answer(&mut state, RESERVE, Some(ReserveAnswer::HasEverything(number)));
    assert_eq!(phase(&state), Some(HandOverPhase::Ready));

    state.settle(&crate::restored::home(true)).unwrap();
    state.check_invariants().unwrap();
    assert_eq!((phase(&state), state_name(&state, events[1])), (None, "ready"));
}

#[test]
fn a_cancellation_opens_the_site_only_when_that_reserve_confirms_it() {
    let mut state = with_reserve();
    admit_reserve(&mut state, 5).unwrap();
    assert_eq!(state.apply(&cancel()), Err(NoHandOver.into()));
    state.apply(&begin()).unwrap();
    let first = state.members.hand_over().unwrap().number;
    state.apply(&cancel()).unwrap();
    assert_eq!(state.apply(&change(ReserveChange::BeginHandOver { reserve: NodeId(5) })), CLOSED);
    state.apply(&begin()).unwrap();
    state.apply(&cancel()).unwrap();
    let second = state.members.hand_over().unwrap().number;

    answer(&mut state, RESERVE, Some(ReserveAnswer::StaysReserve(first)));
    answer(&mut state, RESERVE, Some(ReserveAnswer::HasEverything(second)));
    answer(&mut state, NodeId(5), Some(ReserveAnswer::StaysReserve(second)));
    assert_eq!((state.apply(&stored("b", "f", 1, 1)), members::is_closed_for(&state, RESERVE)), (CLOSED, None));
    answer(&mut state, RESERVE, Some(ReserveAnswer::StaysReserve(second)));
    state.apply(&stored("b", "f", 1, 1)).unwrap();
}

#[test]
fn removing_a_dead_reserve_after_a_cancellation_opens_the_site() {
    let mut state = with_reserve();
    state.apply(&begin()).unwrap();
    answer(&mut state, RESERVE, None);
    state.apply(&cancel()).unwrap();
    assert_eq!(state.apply(&remove(NodeId(3))), CLOSED);
    state.apply(&remove(RESERVE)).unwrap();
    state.apply(&stored("b", "f", 1, 1)).unwrap();
    state.check_invariants().unwrap();
}

#[test]
fn reports_keep_their_encoding() {
    let report = ReserveReport {
        contact_ms: 1,
        applied_index: 2,
        complete_ms: 3,
        missing_files: 4,
        missing_bytes: 5,
        obstacle: Some("x".to_owned()),
        data_digest: 6,
        newest_blob: Some(BlobId(7)),
    };
    let report = ReserveChange::Report { node: RESERVE, report, answer: Some(ReserveAnswer::StaysReserve(8)) };
    assert_eq!(postcard::to_vec(&report).unwrap(), [2, 4, 1, 2, 3, 4, 5, 1, 1, b'x', 6, 1, 7, 1, 1, 8]);
}
