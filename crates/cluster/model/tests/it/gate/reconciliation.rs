//! The facts that deliveries and decisions leave, and the figures that they add up to.

use flotilla_model::reconciliation::{
    Addressee, ExceptionKind, Reconciler, Reconciliation, ReconciliationScope, RecordGapKind, gaps_of_missing,
    kept_values, record_gaps, recorded_deliveries,
};

use super::*;

fn between(state: &State, since_ms: u64, until_ms: u64) -> Reconciliation {
    let scope = ReconciliationScope { since_ms, until_ms, ..ReconciliationScope::default() };
    let mut reconciler = Reconciler::new(scope.clone());
    state.transfers.values().for_each(|row| reconciler.add(row));
    record_gaps(state, &scope, until_ms).into_iter().for_each(|gap| reconciler.add_gap(gap));
    reconciler.finish()
}

pub(crate) fn so_far(state: &State) -> Reconciliation {
    between(state, 0, state.clock_ms() + 1)
}

/// In the order of the equation.
pub(crate) fn counts(result: &Reconciliation) -> [u64; 6] {
    let all = &result.total;
    [&all.open_before, &all.received, &all.delivered_once, &all.delivered_again, &all.ended, &all.still_open]
        .map(|tally| tally.count)
}

fn kinds(result: &Reconciliation) -> Vec<ExceptionKind> {
    result.exceptions.iter().map(|one| one.kind).collect()
}

pub(crate) fn open_ids(state: &State) -> Vec<TransferId> {
    let scope = ReconciliationScope { until_ms: u64::MAX, ..ReconciliationScope::default() };
    state.history.open_transfer_ids(&scope).collect()
}

/// The gaps of the present millisecond.
fn gaps_now(state: &State) -> Vec<RecordGapKind> {
    between(state, state.clock_ms(), state.clock_ms() + 1).gaps.iter().map(|gap| gap.kind).collect()
}

pub(super) fn decide(state: &mut State, id: EventId, action: EventAction) {
    apply(state, [attributed("session", &operate(id, action))]);
    claimed(state, 1, 1);
}

#[test]
fn a_released_twin_is_delivered_again_by_every_kind_of_step() {
    let webhook = Step::Webhook(Webhook { url: "http://key@127.0.0.1/secret".to_owned(), ..Webhook::default() });
    for (delivery, destination) in [
        (send(), "site"),
        (Step::Publish { account: name("b"), folder: String::new(), replaces: false }, "account:b"),
        (step(ActionKind::Copy, r#""account":"b""#), "account:b"),
        (webhook, "webhook:127.0.0.1"),
        (crate::golden::command_step(false, false), "program:p"),
    ] {
        let mut state = cluster(guarded_with(delivery));
        let first = payment(&mut state, 1);
        assert!(deliver(&mut state, first));
        let second = payment(&mut state, 2);
        assert_eq!(kinds(&so_far(&state)), [ExceptionKind::Held], "{destination}");

        let consent = DecisionRequest { comment: "a second order".to_owned(), ..decision(&state, second, 1) };
        decide(&mut state, second, EventAction::Release(consent));
        assert!(deliver(&mut state, second));
        let result = so_far(&state);
        assert!(result.balances(), "{result:?}");
        assert_eq!(counts(&result), [0, 2, 1, 1, 0, 0], "{destination}");
        let repetition = &result.exceptions[0];
        assert_eq!(repetition.destination, Addressee::parse(destination));
        assert_eq!(repetition.earlier, Some(TransferId(1)));
        let decided = repetition.decided.as_ref().unwrap();
        assert_eq!([decided.by.as_str(), decided.comment.as_str()], ["ada", "a second order"]);
    }
}

#[test]
fn a_step_that_replaces_a_failed_send_is_no_delivery_to_its_site() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "pay", 1);
    propose(&mut state, id, RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: vec![path("x")] });
    ended(&mut state, id, failed());
    let publish = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    apply(&mut state, [route("a", "file.received", vec![publish])]);
    assert!(resume(&mut state, id, EventAction::RetryWithCurrentRoute) && deliver(&mut state, id));

    let day = so_far(&state);
    let delivered = ["site", "account:b"].map(|to| day.destinations[&Addressee::parse(to)].delivered_once.count);
    assert_eq!(delivered, [0, 1]);
}

#[test]
fn a_past_day_keeps_its_figures_and_the_next_begins_with_its_open_files() {
    let mut state = cluster(guarded_with(send()));
    let first = payment(&mut state, 1);
    ended(&mut state, first, failed());
    let second = payment(&mut state, 2);
    let midnight_ms = state.clock_ms() + 1;
    let monday = between(&state, 0, midnight_ms);
    assert_eq!(kinds(&monday), [ExceptionKind::Held, ExceptionKind::Failed]);

    passes(&mut state, 1000);
    let rejection = EventAction::Reject(decision(&state, second, 0));
    decide(&mut state, second, rejection);
    retry(&mut state, first);
    assert!(deliver(&mut state, first));
    assert_eq!(between(&state, 0, midnight_ms), monday);
    let tuesday = between(&state, midnight_ms, state.clock_ms() + 1);
    assert_eq!(counts(&tuesday), [2, 0, 1, 0, 1, 0]);
    assert_eq!(kinds(&tuesday), [ExceptionKind::Rejected]);
}

#[test]
fn an_unknown_outcome_is_open_until_a_person_answers() {
    for (answer, copies) in [(ResolveAnswer::Happened, 1), (ResolveAnswer::DoItAgain, 0)] {
        let mut state = cluster(vec![send()]);
        let id = arrives(&mut state, "pay", 1);
        change(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
        ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 0, reason: "silence".to_owned() });
        assert_eq!(kinds(&so_far(&state)), [ExceptionKind::OutcomeUnknown]);

        decide(&mut state, id, EventAction::Resolve(answer));
        let result = so_far(&state);
        assert_eq!(counts(&result), [0, 1, copies, 0, 0, 1 - copies]);
        assert_eq!(kinds(&result).last(), Some(&ExceptionKind::Settled));
        assert_eq!(recorded_deliveries(state.transfer(TransferId(1)).unwrap()).len() as u64, copies);
    }
}

#[test]
fn a_repetition_says_if_only_a_person_has_confirmed_the_first_copy() {
    for is_vouched in [true, false] {
        let mut state = cluster(vec![send()]);
        let id = arrives(&mut state, "pay1", 1);
        if is_vouched {
            change(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
            ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 0, reason: "silence".to_owned() });
            decide(&mut state, id, EventAction::Resolve(ResolveAnswer::Happened));
            claimed(&mut state, 1, 1).into_iter().for_each(|id| ended(&mut state, id, WorkEnd::Done));
        } else {
            assert!(deliver(&mut state, id));
        }
        let again = batch(&mut state, send());
        assert!(deliver(&mut state, again));

        let repetition = so_far(&state).exceptions.remove(0);
        assert_eq!(repetition.kind, ExceptionKind::DeliveredAgain);
        assert_eq!(repetition.reason.contains("only a person had confirmed"), is_vouched);
    }
}

#[test]
fn a_confirmed_arrival_keeps_the_time_of_its_attempt() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "pay", 1);
    change(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 0, reason: "silence".to_owned() });
    let sent_ms = state.clock_ms();

    passes(&mut state, 1000);
    decide(&mut state, id, EventAction::Resolve(ResolveAnswer::Happened));
    let deliveries = recorded_deliveries(state.transfer(TransferId(1)).unwrap());
    assert!(deliveries[0].is_certain && deliveries[0].at_ms <= sent_ms, "{deliveries:?}");
}

#[test]
fn a_message_is_dated_by_the_wait_for_its_receipt() {
    for (cause, is_sent_before) in [("waiting for the receipt of site for pay", true), ("site is busy", false)] {
        let mut state = cluster(vec![send()]);
        let id = arrives(&mut state, "pay", 1);
        ended(&mut state, id, WorkEnd::Waiting { reason: format!("send: {cause}"), delay_ms: 500 });
        let waiting_ms = state.clock_ms();

        passes(&mut state, 1000);
        claimed(&mut state, 1, 1);
        assert!(deliver(&mut state, id));
        let deliveries = recorded_deliveries(state.transfer(TransferId(1)).unwrap());
        assert_eq!(deliveries[0].at_ms <= waiting_ms, is_sent_before, "{cause}");
    }
}

#[test]
fn a_message_that_replaces_a_refused_one_has_its_own_date() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "pay", 1);
    let wait = |state: &mut State| {
        let reason = "send: waiting for the receipt of site for pay".to_owned();
        ended(state, id, WorkEnd::Waiting { reason, delay_ms: 500 });
        let waiting_ms = state.clock_ms();
        passes(state, 1000);
        claimed(state, 1, 1);
        waiting_ms
    };
    wait(&mut state);
    ended(&mut state, id, failed());
    passes(&mut state, 1000);
    retry(&mut state, id);
    let second_ms = wait(&mut state);

    assert!(deliver(&mut state, id));
    assert_eq!(recorded_deliveries(state.transfer(TransferId(1)).unwrap())[0].at_ms, second_ms);
}

#[test]
fn a_success_without_its_delivery_does_not_balance() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "pay", 1);
    ended(&mut state, id, WorkEnd::Done);
    let result = so_far(&state);
    assert!(!result.total.holds() && !result.balances());
    assert_eq!(kinds(&result), [ExceptionKind::Unexplained]);
}

#[test]
fn a_file_with_parts_is_delivered_once_with_its_last_part() {
    let mut state = cluster(vec![action(ActionKind::Decompress), send()]);
    let id = arrives(&mut state, "pay", 1);
    for one in [result("one", 11), result("two", 12), RunChange::ReleaseResults { inputs: Inputs::Removed }] {
        change(&mut state, id, one);
    }
    for (position, expected) in [(0, [0, 1, 0, 0, 0, 1]), (1, [0, 1, 1, 0, 0, 0])] {
        send_file(&mut state, id, position);
        assert_eq!(counts(&so_far(&state)), expected);
    }
}

#[test]
fn sums_are_exact_and_keep_their_currencies_apart() {
    let read = step(ActionKind::Read, r#""from":"xml","values":["id=MsgId","debits=sum(Amt)","currency=Ccy"]"#);
    let mut state = cluster(vec![read, send()]);
    for (blob, amount, currency) in [(1, "0.10", "EUR"), (2, "0.2", "EUR"), (3, "7", "USD")] {
        let id = arrives(&mut state, &format!("pay{blob}"), blob);
        let values = [("id", "42"), ("debits", amount), ("currency", currency)];
        let values = NamedValues::from(values.map(|(name, text)| (name.to_owned(), text.to_owned())));
        change(&mut state, id, RunChange::SetValues(RunValues::new(values.clone(), Vec::new())));
        assert_eq!(kept_values(state.transfers.upload_of(BlobId(blob)).unwrap()), values);
    }
    let sums = so_far(&state).total.still_open.sums;
    let lines = sums.into_iter().map(|(key, sum)| format!("{} {sum} {}", key.name, key.currency.unwrap()));
    assert_eq!(lines.collect::<Vec<_>>(), ["debits 0.30 EUR", "debits 7 USD"]);
}

/// `pay1` waits for a schedule, and `letter` lies in a mailbox.
fn with_waiting_file() -> State {
    let mut state = cluster(Vec::new());
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
    apply(&mut state, [route("a", "file.scheduled.s", steps), stored("a", "pay1", 1, 1), stored("b", "letter", 2, 1)]);
    state
}

#[test]
fn a_file_is_open_at_its_schedules_site_until_it_is_deleted_and_a_mailbox_is_never_open() {
    let mut state = with_waiting_file();
    let result = so_far(&state);
    assert_eq!(result.destinations[&Addressee::parse("site")].still_open.count, 1);
    assert_eq!(result.destinations[&Addressee::Mailbox].delivered_once.count, 1);

    apply(&mut state, [RemoveFile { account: name("a"), path: path("pay1"), expected: None }.into()]);
    assert_eq!(kinds(&so_far(&state)), [ExceptionKind::Deleted]);
}

#[test]
fn an_open_file_is_remembered_outside_the_log_and_its_waiting_fact_is_a_gap() {
    let mut state = with_waiting_file();
    let begin = BeginHistory { now_ms: CREATED_MS }.into();
    apply(&mut state, [begin, set("TransferLog.maxRecords", 1), stored("b", "other", 3, 1)]);
    assert_eq!(open_ids(&state), [TransferId(1)]);
    reloaded(&state);

    apply(&mut state, [RemoveFile { account: name("a"), path: path("pay1"), expected: None }.into()]);
    assert_eq!(so_far(&state).gaps[0].kind, RecordGapKind::Pending);
    apply(&mut state, [AmendTransfers { written: 0, rows: vec![(TransferId(1), None)] }.into()]);
    assert!(open_ids(&state).is_empty());
}

#[test]
fn a_file_from_before_the_upgrade_is_a_gap_unless_its_outcome_is_certain() {
    for is_delivered in [true, false] {
        let mut state = three_nodes();
        let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
        apply(&mut state, [formats, route("a", "file.received", vec![send()])]);
        let id = arrives(&mut state, "pay", 1);
        if is_delivered {
            deliver(&mut state, id);
        }
        state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
        let result = so_far(&state);
        assert_eq!(result.balances(), is_delivered);
        assert_eq!(result.total.delivered_once.count, u64::from(is_delivered));
    }
}

#[test]
fn a_file_that_has_waited_since_before_the_upgrade_is_a_gap_on_later_days() {
    let mut state = three_nodes();
    let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
    apply(&mut state, [formats, route("a", "file.received", Vec::new())]);
    apply(&mut state, [route("a", "file.scheduled.s", steps), stored("a", "pay1", 1, 1)]);
    state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
    passes(&mut state, DAY_MS);
    assert_eq!(gaps_now(&state), [RecordGapKind::Unrecorded]);
    apply(&mut state, [RemoveFile { account: name("a"), path: path("pay1"), expected: None }.into()]);
    passes(&mut state, 1);
    assert!(gaps_now(&state).is_empty());
}

#[test]
fn an_open_file_without_its_record_is_a_gap_until_it_is_deleted() {
    let erase = Command::from(EraseRecords { account: name("a"), before_ms: None, now_ms: CREATED_MS });
    for (cause, kind) in [
        (erase, RecordGapKind::Erased),
        (set(parameter_names::HISTORY_RETENTION, 86_400), RecordGapKind::Expired),
        (DiscardSegment { contents: BlobId(90) }.into(), RecordGapKind::Lost),
    ] {
        let mut state = with_waiting_file();
        apply(&mut state, [crate::history::begin(), set("TransferLog.maxRecords", 1), stored("b", "other", 3, 1)]);
        apply(&mut state, [crate::history::segment(Stream::Transfers, 1, 90, SegmentStep::Whole, CREATED_MS), cause]);
        passes(&mut state, 2 * DAY_MS);
        let scope = ReconciliationScope { until_ms: u64::MAX, ..ReconciliationScope::default() };
        assert_eq!(gaps_of_missing(&state, &scope, open_ids(&state).into_iter())[0].kind, kind);

        apply(&mut state, [RemoveFile { account: name("a"), path: path("pay1"), expected: None }.into()]);
        apply(&mut state, [AmendTransfers { written: 1, rows: vec![(TransferId(1), None)] }.into()]);
        assert_eq!(gaps_now(&reloaded(&state)), [kind]);
        passes(&mut state, 1);
        assert!(open_ids(&state).is_empty() && gaps_now(&state).is_empty(), "{kind:?}");
    }
}

#[test]
fn a_lost_record_is_a_gap_on_the_day_of_its_delivery() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "pay", 1);
    ended(&mut state, id, failed());
    passes(&mut state, DAY_MS);
    retry(&mut state, id);
    assert!(deliver(&mut state, id));
    apply(
        &mut state,
        [crate::history::begin(), set("TransferLog.maxRecords", 1), set(parameter_names::HISTORY_UNWRITTEN, 1)],
    );
    apply(&mut state, [stored("b", "x", 2, 1), stored("b", "y", 3, 1)]);
    assert_eq!(gaps_now(&state), [RecordGapKind::Lost]);
}

#[test]
fn a_corrected_clock_marks_its_period_as_revised() {
    let mut state = with_waiting_file();
    apply(&mut state, [crate::history::begin()]);
    passes(&mut state, 3 * DAY_MS);
    state.apply(&Command::SetClockBack { now_ms: state.clock_ms(), by_ms: 2 * DAY_MS }).unwrap();
    assert_eq!(gaps_now(&state), [RecordGapKind::Revised]);
    passes(&mut state, 1);
    assert!(gaps_now(&state).is_empty());
}

#[test]
fn a_long_outage_leaves_no_gap_once_the_clock_is_confirmed() {
    for has_work in [false, true] {
        let mut state = with_waiting_file();
        apply(&mut state, [crate::history::begin()]);
        let stopped_ms = state.clock_ms();
        let doubt = Some(flotilla_model::ClockDoubt::Behind);
        apply(&mut state, [Command::SetClockDoubt { doubt, now_ms: stopped_ms }]);
        assert_eq!(gaps_now(&state), [RecordGapKind::Clock]);
        if has_work {
            apply(&mut state, [RemoveFile { account: name("a"), path: path("pay1"), expected: None }.into()]);
        }

        apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms: stopped_ms + 3 * DAY_MS }]);
        assert!(between(&state, stopped_ms, stopped_ms + 2 * DAY_MS).gaps.is_empty());
        assert_eq!(gaps_now(&state), []);
    }
}

#[test]
fn two_outages_before_one_confirmation_leave_a_gap() {
    let mut state = with_waiting_file();
    apply(&mut state, [crate::history::begin()]);
    let stopped_ms = state.clock_ms();
    crate::clock_correction::outage(&mut state, DAY_MS);
    crate::clock_correction::outage(&mut state, 3 * DAY_MS);
    apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms: stopped_ms + 3 * DAY_MS }]);
    assert!(!between(&state, stopped_ms + DAY_MS, stopped_ms + 2 * DAY_MS).gaps.is_empty());
}

#[test]
fn a_shared_file_is_delivered_once_to_its_links() {
    let mut state = crate::links::cluster(vec![action(ActionKind::Share)]);
    let id = arrives(&mut state, "pay", 2);
    passes(&mut state, 1);
    assert!(deliver(&mut state, id));
    let result = between(&state, state.clock_ms(), state.clock_ms() + 1);
    assert_eq!(counts(&result), [1, 0, 1, 0, 0, 0]);
    assert!(result.destinations.keys().eq([&Addressee::Links]));
}

#[test]
fn a_retry_repeats_a_failure_step_only_at_the_same_destination() {
    let copy = step(ActionKind::Copy, r#""account":"b""#);
    let publish = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    for (delivery, again) in [(send(), 0), (publish, 1)] {
        let mut state = cluster(vec![delivery, Step::OnFailure, copy.clone()]);
        let id = arrives(&mut state, "pay", 1);
        ended(&mut state, id, failed());
        assert_eq!(claimed(&mut state, 1, 1), [id]);
        assert!(deliver(&mut state, id));
        assert_eq!(counts(&so_far(&state)), [0, 2, 1, 0, 0, 1]);
        retry(&mut state, id);
        if again > 0 {
            assert!(!deliver(&mut state, id) && release(&mut state, id, 1));
        }
        assert!(deliver(&mut state, id));
        assert_eq!(counts(&so_far(&state)), [0, 2, 2 - again, again, 0, 0]);
    }
}

#[test]
fn a_repeated_part_is_reported_although_its_run_is_discarded() {
    let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Decompress), send()]);
    for blob in [10, 20] {
        let id = payment(&mut state, blob);
        assert!(blob == 10 || release(&mut state, id, 1));
        for mut part in [result("one", blob + 1), result("two", blob + 2)] {
            if let RunChange::HoldResult { result, .. } = &mut part {
                result.file.transfer = state.last_transfer();
            }
            change(&mut state, id, part);
        }
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
        assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
        ended(&mut state, id, failed());
        apply(&mut state, [operate(id, EventAction::Discard)]);
    }
    assert!(so_far(&state).has_repetitions());
}

#[test]
fn a_delivery_that_is_retried_shows_the_refusal() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "pay", 1);
    ended(&mut state, id, WorkEnd::Failed { reason: "452 no space".to_owned(), retryable: true });
    let result = so_far(&state);
    assert_eq!(kinds(&result), [ExceptionKind::Open]);
    assert!(result.exceptions[0].reason.ends_with("452 no space"), "{result:?}");
}

#[test]
fn a_waiting_file_from_before_the_upgrade_is_looked_up_in_the_history() {
    use flotilla_model::reconciliation::{gap_of_old_row, old_stored_files};

    let mut state = three_nodes();
    let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
    apply(&mut state, [formats, route("a", "file.received", Vec::new())]);
    apply(&mut state, [route("a", "file.scheduled.s", steps), stored("a", "pay1", 1, 1)]);
    let row = state.transfer(TransferId(1)).unwrap().clone();
    state.apply(&state.use_formats(Release::newest(), "test", state.clock_ms())).unwrap();
    apply(&mut state, [crate::history::begin(), set("TransferLog.maxRecords", 1), stored("a", "pay2", 3, 1)]);
    apply(&mut state, [crate::history::segment(Stream::Transfers, 1, 90, SegmentStep::Whole, CREATED_MS)]);

    let scope = ReconciliationScope { until_ms: u64::MAX, ..ReconciliationScope::default() };
    assert_eq!(old_stored_files(&state, &scope), [row.id]);
    assert!(gap_of_old_row(&state, &scope, &row).is_some());

    let earlier = ReconciliationScope { until_ms: 1, ..ReconciliationScope::default() };
    assert!(old_stored_files(&state, &earlier).is_empty());
}

#[test]
fn a_stopped_repetition_does_not_tell_the_sender_that_its_file_is_undelivered() {
    let mut state = cluster(guarded_with(send()));
    let first = payment(&mut state, 1);
    assert!(deliver(&mut state, first));
    let midnight_ms = state.clock_ms() + 1;
    passes(&mut state, 1000);
    apply(&mut state, [crate::guards::resubmit(1)]);
    let again = claimed(&mut state, 1, 1)[0];
    change(&mut state, again, RunChange::Guard(Box::new(with_id("2"))));
    assert!(!deliver(&mut state, again));
    let mail = RunChange::NoteMail { about: again, person: crate::outcomes::clerk() };
    let notifier = arrives(&mut state, "other", 2);
    change(&mut state, notifier, mail);
    ended(&mut state, notifier, WorkEnd::Done);
    let rejection = EventAction::Reject(decision(&state, again, 0));
    decide(&mut state, again, rejection);

    let tuesday = between(&state, midnight_ms, state.clock_ms() + 1);
    assert_eq!([tuesday.total.ended.count, tuesday.by_file.ended.count], [1, 0]);
    let line = tuesday.exceptions.iter().find(|one| one.transfer == TransferId(1)).unwrap();
    assert!(line.misleads_sender() && line.reason.ends_with("the destination has the file"), "{line:?}");
    passes(&mut state, 5000);
    assert_eq!(crate::outcomes::closing_mails(&state), [outcomes::FileOutcome::Accepted]);
}

#[test]
fn an_unknown_outcome_that_is_discarded_stays_unknown_on_that_day() {
    let mut state = cluster(guarded_with(send()));
    let id = payment(&mut state, 1);
    propose(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 1, reason: "no reply".to_owned() });
    decide(&mut state, id, EventAction::Discard);
    let result = so_far(&state);
    assert_eq!(counts(&result), [0, 1, 0, 0, 1, 0]);
    assert!(result.has_unknown_outcomes(), "{result:?}");
    assert!(!between(&state, state.clock_ms() + 1, state.clock_ms() + 2).has_unknown_outcomes());
}
