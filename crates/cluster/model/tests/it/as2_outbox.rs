//! Sent AS2 messages: what a receipt does in each state of the run, and when envelopes and receipts are removed.

use flotilla_model::DeliveryState::{Delivered, InDoubt, NotDelivered};
use flotilla_model::*;

use crate::automation::{action, apply, change, change_of, failed, operate, route};
use crate::backlog::run_of;
use crate::common::*;
use crate::limits::reloaded;
use crate::transfer_status::{sending, story};

/// The position of `send` in the route of [`sending`].
const STEP: u32 = 1;
const FIRST: As2DispatchId = As2DispatchId(9100);
const CONFIRMED: As2Result = As2Result::Confirmed { warning: None };

/// The envelope's blob has the number of the message.
fn seal(state: &mut State, event: EventId, id: As2DispatchId, position: u32) {
    let sealed = As2Sealed {
        partner: name("bob"),
        settings_version: 1,
        message_id: format!("{}@us", id.local_part()),
        name: path("order.edi"),
        protection: "signed".to_owned(),
        mic: "AA==, sha-256".to_owned(),
        requests_signature: true,
    };
    let envelope = As2Envelope { headers: "A: b".to_owned(), blob: BlobId(id.0), length: 9, sha256: Sha256([2; 32]) };
    let holders = vec![NodeId(1), NodeId(2)];
    report(state, event, id, As2Change::Sealed { position, sealed, envelope, holders });
}

fn report(state: &mut State, event: EventId, id: As2DispatchId, news: As2Change) {
    change(state, event, RunChange::As2 { id, change: Box::new(news) });
}

fn answer(result: As2Result) -> As2Answer {
    As2Answer { result, document: Some(b"receipt".to_vec()), received_ms: CREATED_MS }
}

fn receipt(id: As2DispatchId, result: As2Result) -> Command {
    RecordAs2Receipt { id, answer: Box::new(answer(result)) }.into()
}

fn refused(text: &str) -> As2Result {
    As2Result::Refused(text.to_owned())
}

pub(crate) fn samples() -> [Command; 1] {
    [receipt(FIRST, refused("no"))]
}

/// Adds a row to both tables, and leaves the file's state as it is. Event 2 is leased.
pub(crate) fn fill(state: &mut State) {
    seal(state, EventId(2), FIRST, 0);
    apply(state, [receipt(FIRST, refused("no"))]);
}

pub(crate) fn is_filled(state: &State) -> bool {
    state.as2.dispatch(FIRST).is_some()
}

/// A run of one file, whose message is about to be posted.
fn posting() -> (State, EventId) {
    let mut state = sending();
    let event = run_of(&mut state, 1..2);
    seal(&mut state, event, FIRST, 0);
    (state, event)
}

fn waiting() -> WorkEnd {
    WorkEnd::Waiting { reason: "for the receipt".to_owned(), delay_ms: 3_600_000 }
}

fn unknown() -> WorkEnd {
    WorkEnd::OutcomeUnknown { step: STEP, reason: "no receipt".to_owned() }
}

fn state_of(state: &State, event: EventId) -> DeliveryState {
    reloaded(state).runs.deliveries(event, STEP).state_of(0)
}

#[test]
fn a_receipt_continues_the_run_whether_it_arrives_before_or_after_the_attempt_ends() {
    for (end, held_as) in [(waiting(), "waiting"), (unknown(), "outcome-unknown"), (failed(), "outcome-unknown")] {
        let (mut state, event) = posting();
        ended(&mut state, event, end);
        assert_eq!((state_name(&state, event), state_of(&state, event)), (held_as, InDoubt));
        apply(&mut state, [receipt(FIRST, CONFIRMED), receipt(FIRST, CONFIRMED), receipt(FIRST, refused("late"))]);
        assert_eq!((state_name(&state, event), state_of(&state, event)), ("ready", Delivered));
        assert_eq!(story(&state, 1).iter().filter(|(name, _)| *name == "sent").count(), 1);
        assert!(!state.contents.contains(&BlobId(FIRST.0)), "the envelope was kept");
    }
    for end in [waiting(), unknown()] {
        let (mut state, event) = posting();
        apply(&mut state, [receipt(FIRST, CONFIRMED)]);
        // The worker has not seen the receipt.
        report(&mut state, event, FIRST, As2Change::Repeating);
        let mut state = reloaded(&state);
        ended(&mut state, event, end);
        assert_eq!((state_name(&state, event), state_of(&state, event)), ("ready", Delivered));
    }
}

#[test]
fn a_message_is_unconfirmed_from_its_acceptance_until_its_receipt() {
    let (mut state, event) = posting();
    let count =
        |state: &State| reconciliation::unconfirmed_messages(state, state.transfer(TransferId(1)).unwrap()).len();
    assert_eq!(count(&state), 0);
    report(&mut state, event, FIRST, As2Change::Awaiting(As2Wait { until_ms: u64::MAX, reason: String::new() }));
    ended(&mut state, event, waiting());
    assert_eq!(count(&state), 1);
    apply(&mut state, [receipt(FIRST, CONFIRMED)]);
    assert_eq!(count(&state), 0);
}

#[test]
fn a_failed_message_is_replaced_only_after_its_event_has_failed() {
    for result in [refused("decryption-failed"), As2Result::WrongMic("BB==, sha-256".to_owned())] {
        let (mut state, event) = posting();
        report(&mut state, event, FIRST, As2Change::Answered(answer(result)));
        let next =
            |state: &State| As2Next::decide(state_of(state, event), state.as2.open_dispatch(event, STEP, 0), true, 0);
        assert!(matches!(next(&state), As2Next::Fail(_)), "{:?}", next(&state));
        ended(&mut state, event, failed());
        assert_eq!((state_name(&state, event), next(&state)), ("dead", As2Next::Seal));
        apply(&mut state, [operate(event, EventAction::Discard)]);
        let kept: Vec<_> = reloaded(&state).as2.dispatches(TransferId(1)).map(|(id, _)| id).collect();
        assert_eq!(kept, [FIRST]);
    }
}

#[test]
fn a_refused_repetition_stays_in_doubt_unless_the_first_copy_must_have_failed_too() {
    for (is_repeated, text, expected) in [
        (true, "error: Duplicate-Document", InDoubt),
        (true, "error: unexpected-processing-error (already processed)", InDoubt),
        (true, "error: Decryption-Failed", NotDelivered),
        (false, "duplicate", NotDelivered),
    ] {
        let (mut state, event) = posting();
        if is_repeated {
            report(&mut state, event, FIRST, As2Change::Repeating);
        }
        apply(&mut state, [receipt(FIRST, refused(text))]);
        assert_eq!(state_of(&state, event), expected, "{text}");
        apply(&mut state, [receipt(FIRST, CONFIRMED)]);
        assert_eq!(state_of(&state, event), Delivered, "{text}");
    }
}

#[test]
fn a_message_that_has_not_arrived_before_is_no_repetition() {
    let (mut state, event) = posting();
    change(&mut state, event, RunChange::Deliveries { files: vec![(0, NotDelivered)] });
    // If the command is applied twice, the message counts as repeated, which errs towards doubt.
    let posted_again = change_of(&state, event, RunChange::As2 { id: FIRST, change: Box::new(As2Change::Repeating) });
    apply(&mut state, [posted_again, receipt(FIRST, refused("error: other"))]);
    assert_eq!(state_of(&state, event), NotDelivered);
}

#[test]
fn an_inconclusive_receipt_is_kept_until_a_better_one_arrives() {
    for (better, expected) in [(CONFIRMED, Delivered), (refused("no"), NotDelivered)] {
        let (mut state, event) = posting();
        ended(&mut state, event, waiting());
        let inconclusive = || receipt(FIRST, As2Result::Inconclusive("no MIC".to_owned()));
        apply(&mut state, [inconclusive()]);
        assert_eq!((state_name(&state, event), state_of(&state, event)), ("ready", InDoubt));
        let next = |delivery| As2Next::decide(delivery, state.as2.open_dispatch(event, STEP, 0), true, 0);
        assert!(matches!(next(InDoubt), As2Next::AskOperator(reason) if reason.contains("no MIC")));
        // An operator has asked for the file to be sent again.
        assert_eq!(next(NotDelivered), As2Next::Seal);
        apply(&mut state, [receipt(FIRST, better), inconclusive()]);
        assert_eq!(state_of(&state, event), expected);
    }
}

#[test]
fn the_next_action_follows_from_the_doubt_and_the_message() {
    let (state, _) = posting();
    let sealed = state.as2.dispatch(FIRST).unwrap().clone();
    let awaited = As2Dispatch { wait: Some(As2Wait { until_ms: 10, reason: "late".to_owned() }), ..sealed.clone() };
    let overdue = As2Next::AskOperator(format!("message {}: late", sealed.sealed.message_id));
    for (delivery, row, is_current, now_ms, expected) in [
        (NotDelivered, None, false, 0, As2Next::Seal),
        (NotDelivered, Some(&sealed), true, 0, As2Next::Repeat(FIRST)),
        (NotDelivered, Some(&sealed), false, 0, As2Next::Seal),
        (InDoubt, Some(&sealed), false, 0, As2Next::Repeat(FIRST)),
        (InDoubt, Some(&awaited), true, 9, As2Next::Wait { until_ms: 10 }),
        (InDoubt, Some(&awaited), true, 10, overdue),
        // An operator has asked for a repetition.
        (NotDelivered, Some(&awaited), true, 10, As2Next::Repeat(FIRST)),
        (Delivered, Some(&awaited), true, 10, As2Next::Nothing),
    ] {
        assert_eq!(As2Next::decide(delivery, row.map(|row| (FIRST, row)), is_current, now_ms), expected);
    }
    assert!(matches!(As2Next::decide(InDoubt, None, false, 0), As2Next::AskOperator(_)));
    assert_eq!(As2DispatchId::of_message_id(&sealed.sealed.message_id.to_uppercase()), Some(FIRST));
}

#[test]
fn only_closed_messages_are_removed_to_keep_the_limit() {
    let mut state = sending();
    let event = run_of(&mut state, 1..4);
    apply(&mut state, [set(parameter_names::MAX_AS2_RECEIPTS, 1)]);
    let ids = [0, 1, 2].map(|position| As2DispatchId(FIRST.0 + position));
    for (position, id) in (0..).zip(ids) {
        seal(&mut state, event, id, position);
    }
    apply(&mut state, [receipt(ids[1], CONFIRMED), receipt(ids[2], CONFIRMED)]);
    passes(&mut state, 1000);
    assert_eq!(ids.map(|id| state.as2.dispatch(id).is_some()), [true, false, true]);
    assert_eq!(state.apply(&receipt(ids[1], CONFIRMED)), Err(Rejection::ConditionFailed));
}

#[test]
fn a_run_that_is_given_up_names_the_message_in_doubt() {
    let (mut state, event) = posting();
    ended(&mut state, event, failed());
    let EventState::OutcomeUnknown { reason, .. } = &state.queue.events().get(&event).unwrap().state else {
        panic!("not held")
    };
    assert!(reason.starts_with(&format!("order.edi (Message-ID <{}@us>) may have", FIRST.local_part())), "{reason}");
}

#[test]
fn no_retry_repeats_a_guarded_file_that_a_receipt_shows_as_processed() {
    use crate::automation::{arrives, cluster};
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    let mut state = cluster(vec![action(ActionKind::Guard), send]);
    let event = arrives(&mut state, "pay", 1);
    change(&mut state, event, RunChange::Guard(Box::new(crate::guards::with_id("1"))));
    seal(&mut state, event, FIRST, 0);

    let mut garbled = state.clone();
    apply(&mut garbled, [receipt(FIRST, As2Result::WrongMic("BB==, sha-256".to_owned()))]);
    assert_eq!(state_of(&garbled, event), InDoubt);

    report(&mut state, event, FIRST, As2Change::Answered(answer(refused("no"))));
    ended(&mut state, event, failed());
    apply(&mut state, [receipt(FIRST, CONFIRMED)]);
    assert_eq!(state_of(&state, event), Delivered);
}

#[test]
fn a_message_is_reconciled_as_delivered_once_with_its_first_receipt() {
    use crate::gate::reconciliation::{counts, so_far};

    let mut state = crate::automation::cluster(Vec::new());
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    let steps = vec![action(ActionKind::Select), send];
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    let event = run_of(&mut state, 1..2);
    seal(&mut state, event, FIRST, 0);
    ended(&mut state, event, unknown());
    assert_eq!(counts(&so_far(&state)), [0, 1, 0, 0, 0, 1]);
    apply(&mut state, [receipt(FIRST, CONFIRMED), receipt(FIRST, CONFIRMED)]);
    let result = so_far(&state);
    assert_eq!(counts(&result), [0, 1, 1, 0, 0, 0]);
    assert!(result.balances() && result.exceptions.is_empty(), "{result:?}");
}

#[test]
fn a_late_receipt_unbalances_the_day_only_if_it_contradicts_the_record() {
    use crate::gate::reconciliation::so_far;

    let mut sent = crate::automation::cluster(Vec::new());
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    apply(&mut sent, [route("a", "file.scheduled.s", vec![action(ActionKind::Select), send])]);
    let event = run_of(&mut sent, 1..2);
    seal(&mut sent, event, FIRST, 0);

    for (result, balances) in [(CONFIRMED, true), (refused("no"), false)] {
        let mut state = sent.clone();
        ended(&mut state, event, unknown());
        apply(&mut state, [attributed("session", &operate(event, EventAction::Resolve(ResolveAnswer::Happened)))]);
        claimed(&mut state, 1, 1);
        ended(&mut state, event, WorkEnd::Done);
        apply(&mut state, [receipt(FIRST, result)]);
        assert_eq!(so_far(&state).balances(), balances);
    }

    report(&mut sent, event, FIRST, As2Change::Answered(answer(refused("no"))));
    ended(&mut sent, event, failed());
    apply(&mut sent, [operate(event, EventAction::Discard), receipt(FIRST, CONFIRMED)]);
    let result = so_far(&sent);
    assert!(!result.balances() && result.exceptions[0].reason.contains("late AS2 receipt"), "{result:?}");
}

#[test]
fn the_gate_counts_a_message_that_is_confirmed_after_its_discard() {
    use crate::automation::{arrives, cluster};
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    let mut state = cluster(vec![action(ActionKind::Guard), send]);
    let first = arrives(&mut state, "pay", 1);
    change(&mut state, first, RunChange::Guard(Box::new(crate::guards::with_id("1"))));
    seal(&mut state, first, FIRST, 0);
    report(&mut state, first, FIRST, As2Change::Answered(answer(refused("no"))));
    let run = state.queue.events().get(&first).unwrap().clone();
    ended(&mut state, first, failed());
    apply(&mut state, [operate(first, EventAction::Discard)]);
    assert!(!gate::is_closed(&state, &run, STEP, CREATED_MS));

    apply(&mut state, [receipt(FIRST, CONFIRMED)]);
    assert!(gate::is_closed(&reloaded(&state), &run, STEP, CREATED_MS));
}

#[test]
fn a_refusal_after_an_operators_confirmation_fails_the_transfer() {
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    let mut state = crate::automation::cluster(vec![action(ActionKind::Guard), send]);
    let event = crate::automation::arrives(&mut state, "pay", 1);
    change(&mut state, event, RunChange::Guard(Box::new(crate::guards::with_id("1"))));
    seal(&mut state, event, FIRST, 0);
    ended(&mut state, event, unknown());
    apply(&mut state, [attributed("session", &operate(event, EventAction::Resolve(ResolveAnswer::Happened)))]);
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(state.transfer(TransferId(1)).unwrap().standing().state, TransferState::Processed);

    apply(&mut state, [receipt(FIRST, refused("no"))]);
    let mut state = reloaded(&state);
    let row = state.transfer(TransferId(1)).unwrap();
    assert_eq!(row.standing().state, TransferState::FailedSubtransmission);
    assert!(deliveries_of(&state, row).iter().all(|one| one.status.name() == "given-up"));
    assert!(transfers::sites_despite_problem(&state, row).is_empty());

    apply(&mut state, [receipt(FIRST, CONFIRMED)]);
    assert_eq!(state.transfer(TransferId(1)).unwrap().standing().state, TransferState::Processed);
}

#[test]
fn a_late_refusal_corrects_the_answer_the_gate_and_the_day() {
    use crate::gate::reconciliation::{counts, so_far};
    use crate::outcomes::{answer_route, answered, open_answers};
    use flotilla_model::outcomes::FileOutcome::{Accepted, Failed, Rejected};

    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    let mut state = crate::automation::cluster(vec![action(ActionKind::Guard), send]);
    apply(&mut state, [answer_route("a")]);
    let event = crate::automation::arrives(&mut state, "pay", 1);
    change(&mut state, event, RunChange::Guard(Box::new(crate::guards::with_id("1"))));
    seal(&mut state, event, FIRST, 0);
    let run = state.queue.events().get(&event).unwrap().clone();
    ended(&mut state, event, unknown());
    assert_eq!(answered(&mut state), [Failed]);
    apply(&mut state, [attributed("session", &operate(event, EventAction::Resolve(ResolveAnswer::Happened)))]);
    claimed(&mut state, 1, 1);

    let mut early = state.clone();
    apply(&mut early, [receipt(FIRST, refused("no"))]);
    ended(&mut early, event, WorkEnd::Done);
    assert_eq!(answered(&mut early), [Rejected]);

    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(answered(&mut state), [Accepted]);
    apply(&mut state, [receipt(FIRST, refused("no")), receipt(FIRST, refused("no"))]);
    assert_eq!(answered(&mut state), [Rejected]);
    assert_eq!(counts(&so_far(&state)), [0, 1, 0, 0, 1, 0]);
    assert!(!gate::is_closed(&state, &run, STEP, CREATED_MS));

    apply(&mut state, [receipt(FIRST, CONFIRMED)]);
    assert_eq!(open_answers(&state)[0].label(), "accepted2");
    assert!(gate::is_closed(&state, &run, STEP, CREATED_MS));
}

#[test]
fn a_late_refusal_of_a_successor_corrects_the_answer_to_the_first_sender() {
    use crate::outcomes::{answered, with_successor_in};
    use flotilla_model::outcomes::FileOutcome::{Accepted, Failed, Rejected};

    let (mut state, event) = with_successor_in(guarded_cluster());
    seal(&mut state, event, FIRST, 0);
    ended(&mut state, event, unknown());
    assert_eq!(answered(&mut state), [Failed]);
    apply(&mut state, [attributed("session", &operate(event, EventAction::Resolve(ResolveAnswer::Happened)))]);
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(answered(&mut state), [Accepted]);

    apply(&mut state, [receipt(FIRST, refused("no"))]);
    assert_eq!(answered(&mut state), [Rejected]);
    apply(&mut state, [receipt(FIRST, CONFIRMED)]);
    assert_eq!(answered(&mut state), [Accepted]);
}

fn guarded_cluster() -> State {
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    crate::automation::cluster(vec![action(ActionKind::Guard), send])
}

fn payment(state: &mut State, blob: u128) -> EventId {
    let event = crate::automation::arrives(state, &format!("pay{blob}"), blob);
    change(state, event, RunChange::Guard(Box::new(crate::guards::with_id("1"))));
    event
}

#[test]
fn a_late_refusal_is_neither_a_certain_delivery_nor_a_decision() {
    let mut state = guarded_cluster();
    let event = payment(&mut state, 1);
    change(
        &mut state,
        event,
        RunChange::NameAtSite { site: "bob".to_owned(), first: 0, paths: vec![path("order.edi")] },
    );
    vouch(&mut state, event, 0);
    apply(&mut state, [receipt(FIRST, refused("no"))]);

    let earlier = transfers::earlier_deliveries(&state, TransferId(1), None).listed;
    assert_eq!(earlier.iter().map(|one| one.is_in_doubt).collect::<Vec<_>>(), [true]);
    let exceptions = crate::gate::reconciliation::so_far(&state).exceptions;
    assert!(exceptions.iter().any(|one| one.reason.contains("receipt refuses") && one.decided.is_none()));
}

/// Ends the run with a person's word for the message `FIRST`.
fn vouch(state: &mut State, event: EventId, position: u32) {
    let step = state.queue.events().get(&event).unwrap().next_step;
    seal(state, event, FIRST, position);
    ended(state, event, WorkEnd::OutcomeUnknown { step, reason: "no receipt".to_owned() });
    apply(state, [attributed("session", &operate(event, EventAction::Resolve(ResolveAnswer::Happened)))]);
    claimed(state, 1, 1);
    ended(state, event, WorkEnd::Done);
}

#[test]
fn the_twin_of_a_refused_file_is_no_repetition() {
    use crate::gate::reconciliation::{counts, so_far};
    let mut state = guarded_cluster();
    let first = payment(&mut state, 1);
    vouch(&mut state, first, 0);
    let twin = payment(&mut state, 2);
    ended(&mut state, twin, WorkEnd::Returned);
    let attempts = vec![state.runs.hold(twin).unwrap().attempt];
    let consent = DecisionRequest { attempts, copies: 1, ..DecisionRequest::default() };
    apply(&mut state, [operate(twin, EventAction::Release(consent))]);
    claimed(&mut state, 1, 1);
    change(&mut state, twin, RunChange::Deliveries { files: vec![(0, Delivered)] });
    ended(&mut state, twin, WorkEnd::Done);
    assert_eq!(counts(&so_far(&state)), [0, 2, 1, 1, 0, 0]);

    apply(&mut state, [receipt(FIRST, refused("no"))]);
    assert_eq!(counts(&so_far(&reloaded(&state))), [0, 2, 1, 0, 1, 0]);
}

#[test]
fn the_operators_learn_of_a_wrong_answer() {
    use flotilla_model::outcomes::{AnswerEnd, ClosingMail, FileOutcome};
    for (on, end) in [(r#""accepted""#, AnswerEnd::Disproved), ("", AnswerEnd::Corrected)] {
        let mut state = guarded_cluster();
        let step = Step::Action { kind: ActionKind::Answer, settings: format!(r#"{{"type":"answer","on":[{on}]}}"#) };
        apply(
            &mut state,
            [route("a", "file.received.answers", vec![step]), crate::automation::service(Integration::MAIL)],
        );
        for (name, value) in [("Mail.server", Integration::MAIL), ("Mail.operators", "ann@example.org")] {
            let value = Some(value.to_owned());
            let setting = ParameterChange { name: name.to_owned(), node: None, value, expected_version: None };
            apply(&mut state, [Command::set_parameter(setting, String::new(), CREATED_MS)]);
        }
        let event = payment(&mut state, 1);
        vouch(&mut state, event, 0);
        assert_eq!(crate::outcomes::answered(&mut state).last(), Some(&FileOutcome::Accepted));

        apply(&mut state, [receipt(FIRST, refused("no")), receipt(FIRST, refused("no"))]);
        let mails = state.queue.events().values().filter_map(ClosingMail::of);
        assert_eq!(mails.map(|mail| mail.answer_end).collect::<Vec<_>>(), [Some(end)]);
    }
}

#[test]
fn a_late_refusal_takes_back_only_its_part_of_a_split_file() {
    use crate::automation::{cluster, result};
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bob"}"#.to_owned() };
    let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Decompress), send]);
    let event = payment(&mut state, 1);
    for one in [result("one", 10), result("two", 11), RunChange::ReleaseResults { inputs: Inputs::Left }] {
        change(&mut state, event, one);
    }
    change(&mut state, event, RunChange::Deliveries { files: vec![(0, Delivered)] });
    vouch(&mut state, event, 1);
    assert_eq!(gate::own_copies(&state, TransferId(1)), Some(2));

    apply(&mut state, [receipt(FIRST, refused("no"))]);
    assert_eq!(gate::own_copies(&reloaded(&state), TransferId(1)), Some(1));
}
