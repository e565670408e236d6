//! Files and steps that both sites have handled.

use super::guarded::send_to_bank;
use super::*;

#[test]
fn a_file_that_was_sent_again_is_not_doubled_and_its_new_run_waits_if_the_old_site_delivered_it() {
    let mut sites = Sites::parting_at(payments(), &[]);
    let delivered = arrives(&mut sites.old, "delivered", 1);
    sends(&mut sites.old, delivered, &[(0, Delivered)]);
    upload(&mut sites.old, "a", "waiting", 2, 2);
    upload(&mut sites.new, "a", "delivered", 11, 1);
    upload(&mut sites.new, "a", "waiting", 12, 2);
    let twins: Vec<_> =
        sites.new.queue.events().values().map(|event| (event.id, event.file().unwrap().transfer)).collect();
    let again = |file: &str, at: usize| (file.to_owned(), LateRemark::SentAgain(twins[at].1));
    assert_eq!(sites.restore().remarks, [again("delivered", 0), again("waiting", 1)]);
    assert_eq!(
        (files(&sites.new), sites.new.queue.events().len()),
        (vec!["a/delivered=11".to_owned(), "a/waiting=12".to_owned()], 2)
    );
    assert_eq!([0, 1].map(|at| sites.run(twins[at].0).2), [vec![0, 1], vec![]]);
}

#[test]
fn a_message_id_and_a_fetched_version_bring_their_file_once() {
    let mut sites = busy_sites();
    sites.restore();
    let Command::As2(As2Command::StoreAs2Message(mut message)) = crate::as2_inbox::samples()[0].clone() else {
        unreachable!()
    };
    message.file.file.blob = BlobId(71);
    message.file.file.holders = vec![RESERVE];
    let repeated = Command::As2(As2Command::StoreAs2Message(message));
    assert_eq!(sites.new.apply(&repeated), Err(Rejection::ConditionFailed));
    assert_eq!(sites.new.runs.fetched_from(Sha256([1; 32])).map(|(_, row)| row.blob).collect::<Vec<_>>(), [BlobId(4)]);
    assert_eq!(
        sites.new.queue.events().values().filter(|event| event.route.steps[0].kind() == "as2-receipt").count(),
        1
    );

    // The partner repeats the message before the restore.
    let mut sites = busy_sites();
    apply(&mut sites.new, [repeated]);
    assert!(matches!(sites.restore().remarks[..], [(_, LateRemark::SentAgain(_))]));
    assert_eq!(files(&sites.new).iter().filter(|file| file.contains("order")).collect::<Vec<_>>(), ["b/order.edi=71"]);
}

/// Claims the next event, and releases it if the gate holds it because of the promotion.
pub(super) fn claimed_past_gate(state: &mut State, node: u64) -> EventId {
    let event = claimed(state, node, 1)[0];
    change(state, event, RunChange::AskGate { now_ms: CREATED_MS });
    if let Some(attempt) = state.runs.hold(event).map(|hold| hold.attempt) {
        ended(state, event, WorkEnd::Returned);
        let request = DecisionRequest { attempts: vec![attempt], copies: 1, ..DecisionRequest::default() };
        apply(state, [operate(event, EventAction::Release(request))]);
        assert_eq!(claimed(state, node, 1), [event]);
    }
    event
}

#[test]
fn a_published_file_appears_once_even_if_both_sites_published_it() {
    for (is_collected_there, is_collected_here) in [(false, false), (false, true), (true, false)] {
        let mut state = cluster(vec![Step::Publish { account: name("b"), folder: "in".to_owned(), replaces: false }]);
        upload(&mut state, "a", "pay", 1, 1);
        let mut sites = Sites::parting_at(state, &[]);
        for (state, node, is_collected) in
            [(&mut sites.old, 1, is_collected_there), (&mut sites.new, 4, is_collected_here)]
        {
            let event = claimed_past_gate(state, node);
            let attempt = state.queue.events().get(&event).unwrap().attempt;
            let now_ms = state.clock_ms();
            let session = SessionId(node);
            let node = NodeId(node);
            let target_account = name("b");
            let target_path = path("in/pay");
            let publish = PublishFile { event, attempt, node, session, target_account, target_path, now_ms };
            apply(state, [Command::Runs(PublishFile(publish))]);
            ended(state, event, WorkEnd::Done);
            if is_collected {
                delete(state, "b", "in/pay");
            }
        }
        delete(&mut sites.old, "a", "pay");
        assert_eq!(sites.restore(), Report::default());
        assert_eq!(sites.new.files.len(), usize::from(!is_collected_there && !is_collected_here));
    }
}

#[test]
fn a_receiver_gets_one_run_whichever_site_has_started_it() {
    for (is_late, is_published_here) in [(true, false), (false, false), (false, true)] {
        let mut state = cluster(vec![action(ActionKind::Publish)]);
        apply(&mut state, [route("b", "file.received", vec![action(ActionKind::Send)])]);
        if !is_late {
            upload(&mut state, "a", "pay", 1, 1);
        }
        let mut sites = Sites::parting_at(state, &[]);
        if is_late {
            upload(&mut sites.old, "a", "pay", 1, 1);
        }
        for (state, node) in
            [(&mut sites.old, 1), (&mut sites.new, 4)].into_iter().take(1 + usize::from(is_published_here))
        {
            let event = claimed(state, node, 1)[0];
            let incarnation = state.partners.accounts().get(&name("b")).unwrap().incarnation();
            let file =
                PublishedFile { position: 0, account: name("b"), incarnation, path: path("pay"), replaces: false };
            change(state, event, RunChange::Publish { files: vec![file], starts_route: true });
            ended(state, event, WorkEnd::Done);
        }
        assert_eq!(sites.restore().omitted, Vec::<String>::new());
        let owners: Vec<_> = sites.new.queue.events().values().map(|event| event.account.as_str()).collect();
        assert_eq!(owners, ["b"], "late: {is_late}, published here: {is_published_here}");
        assert_eq!(files(&sites.new), ["a/pay=1", "b/pay=1"]);
    }
}

#[test]
fn a_step_that_both_sites_ran_leaves_one_result_or_is_named() {
    let moves = |state: &mut State, node: u64, to: &str| {
        let event = claimed(state, node, 1)[0];
        change(state, event, RunChange::Place { account: None, paths: vec![path(to)], moves: true, replaces: false });
        ended(state, event, WorkEnd::Done);
    };
    type Progress = fn(&mut State);
    let cases: [(Progress, &str, &[&str], Option<LateRemark>); 4] = [
        (|_| (), "out/1", &["a/out/1=1"], None),
        (|old| delete(old, "a", "out/1"), "out/1", &[], None),
        (|old| rename(old, "a", "out/1", "sent"), "out/1", &["a/sent=1"], None),
        (|_| (), "out/2", &["a/out/1=1", "a/out/2=1"], Some(LateRemark::ProcessedAtBothSites)),
    ];
    for (progress, name_here, expected, remark) in cases {
        for knows_base in [true, false] {
            let mut state = cluster(vec![action(ActionKind::Move)]);
            upload(&mut state, "a", "pay", 1, 1);
            let mut sites = Sites { knows_base, ..Sites::parting_at(state, &[]) };
            moves(&mut sites.old, 1, "out/1");
            progress(&mut sites.old);
            moves(&mut sites.new, 4, name_here);
            assert_eq!(sites.restore().remarks, Vec::from_iter(remark.map(|remark| ("out/1".to_owned(), remark))));
            assert_eq!(files(&sites.new), expected, "{knows_base}");
        }
    }
}

#[test]
fn the_same_bytes_under_another_name_hold_the_late_file() {
    for other in ["pay.part", "pay-2"] {
        let mut sites = Sites::parting_at(payments(), &[]);
        upload(&mut sites.old, "a", "pay", 1, 1);
        upload(&mut sites.new, "a", other, 2, 1);
        assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::SameBytes)]);
        assert_eq!(sites.run(EventId(1)).0, "outcome-unknown");
    }
}

#[test]
fn a_file_that_both_sites_may_have_sent_is_named_after_its_row_has_left_the_log() {
    let mut state = payments();
    let event = arrives(&mut state, "pay", 1);
    let mut sites = Sites::parting_at(state, &[]);
    sends(&mut sites.old, event, &[(0, Delivered)]);
    ended(&mut sites.old, event, WorkEnd::Done);
    apply(&mut sites.new, [operate(event, EventAction::Resolve(ResolveAnswer::DoItAgain))]);
    assert_eq!(claimed(&mut sites.new, 4, 1), [event]);
    ended(&mut sites.new, event, WorkEnd::Done);
    delete(&mut sites.new, "a", "pay");
    apply(&mut sites.new, [set(parameter_names::MAX_TRANSFERS, 1)]);
    (30..50).for_each(|blob| upload(&mut sites.new, "b", "filler", blob, blob));
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::DeliveryUnlogged)]);
}

#[test]
fn a_copy_that_no_run_holds_suspends_the_schedules_of_its_account() {
    let mut sites = Sites::parting_at(payments(), &[]);
    let delivered = arrives(&mut sites.old, "pay", 1);
    sends(&mut sites.old, delivered, &[(0, Delivered)]);
    upload(&mut sites.new, "a", "pay", 11, 1);
    let event = sites.new.queue.events().values().next().unwrap().id;
    let steps = vec![action(ActionKind::Select), action(ActionKind::Send)];
    apply(&mut sites.new, [operate(event, EventAction::Cancel), route("a", "file.scheduled.s", steps)]);
    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    let now_ms = sites.new.clock_ms();
    let fire = FireSchedule { account: name("a"), kind, firing: Firing::Now, node: RESERVE, now_ms };
    apply(&mut sites.new, [Command::Routes(fire)]);
    let queued = sites.new.queue.events().values().next().unwrap().id;

    assert!(sites.restore().remarks.contains(&("pay".to_owned(), LateRemark::CopyNotHeld)));
    assert!(sites.new.routes.schedules().values().any(|row| row.is_suspended));
    assert_eq!(sites.run(queued).2, [1]);
}

#[test]
fn a_later_trigger_waits_only_if_it_selects_a_copy_that_the_old_site_has_delivered() {
    for (copy, file, blob, held) in
        [("pay", "pay", 11, vec![1]), ("twin", "twin", 11, vec![1]), ("twin", "go", 12, vec![])]
    {
        let mut sites = Sites::parting_at(payments(), &[]);
        let delivered = arrives(&mut sites.old, "pay", 1);
        sends(&mut sites.old, delivered, &[(0, Delivered)]);
        upload(&mut sites.new, "a", copy, 11, 1);
        let event = sites.new.queue.events().values().next().unwrap().id;
        let steps = vec![action(ActionKind::Select), action(ActionKind::Send)];
        apply(&mut sites.new, [operate(event, EventAction::Cancel), route("a", "file.received", steps)]);
        sites.restore();

        upload(&mut sites.new, "a", "go", 12, 2);
        let trigger = claimed(&mut sites.new, 4, 1)[0];
        change(&mut sites.new, trigger, RunChange::Select { files: vec![(path(file), BlobId(blob))], adds: false });
        assert_eq!(sites.run(trigger).2, held);
    }
}

#[test]
fn a_run_waits_if_it_selects_a_file_that_a_schedule_may_have_sent_after_the_old_log() {
    for (is_complete, held) in [(true, vec![]), (false, vec![1])] {
        let mut state = payments();
        let steps = vec![action(ActionKind::Select), action(ActionKind::Send)];
        apply(&mut state, [route("a", "file.received", vec![Step::CHECKSUM])]);
        let mut sites = Sites { is_complete, ..Sites::parting_at(state, &[]) };
        let late = arrives(&mut sites.old, "pay", 1);
        ended(&mut sites.old, late, WorkEnd::Done);
        sites.restore();

        apply(&mut sites.new, [route("a", "file.received", steps)]);
        upload(&mut sites.new, "a", "go", 12, 2);
        let trigger = claimed(&mut sites.new, 4, 1)[0];
        change(&mut sites.new, trigger, RunChange::Select { files: vec![(path("pay"), BlobId(1))], adds: false });
        assert_eq!(sites.run(trigger).2, held);
    }
}

#[test]
fn the_same_bytes_under_another_name_wait_if_the_old_site_has_delivered_them() {
    let mut sites = Sites::parting_at(payments(), &[]);
    let delivered = arrives(&mut sites.old, "pay", 1);
    sends(&mut sites.old, delivered, &[(0, Delivered)]);
    upload(&mut sites.new, "a", "pay-2", 11, 1);
    let again = sites.new.queue.events().values().next().unwrap().id;

    assert!(sites.restore().remarks.contains(&("pay".to_owned(), LateRemark::SameBytes)));
    assert!(!sites.run(again).2.is_empty());
}

#[test]
fn an_archive_gets_the_members_that_the_old_site_has_made() {
    let settings = r#"{"type":"publish","as_members":true}"#.to_owned();
    let mut state = cluster(vec![action(ActionKind::Decompress), Step::Action { kind: ActionKind::Publish, settings }]);
    let selector = Box::new(Selector { folder: "in".to_owned(), ..Selector::default() });
    let steps = vec![Step::When { selector, settings: "{}".to_owned() }, action(ActionKind::Send)];
    apply(&mut state, [route("a", "file.received.payments", steps)]);
    let incarnation = state.partners.accounts().get(&name("a")).unwrap().incarnation();
    let archive = arrives(&mut state, "day.zip", 1);
    let mut sites = Sites::parting_at(state, &[]);

    let file = PublishedFile { position: 0, account: name("a"), incarnation, path: path("in/pay"), replaces: false };
    change(&mut sites.old, archive, crate::automation::result("pay", 10));
    change(&mut sites.old, archive, RunChange::ReleaseResults { inputs: Inputs::Left });
    change(&mut sites.old, archive, RunChange::Publish { files: vec![file], starts_route: false });
    ended(&mut sites.old, archive, WorkEnd::Done);

    assert!(sites.restore().omitted.is_empty());
    assert_eq!(Vec::from_iter(sites.new.transfer(TransferId(1)).unwrap().members()), [TransferId(2)]);
    assert_eq!(sites.new.transfer(TransferId(2)).unwrap().member_of(), Some(TransferId(1)));
}

pub(super) fn ends_in_doubt(state: &mut State, event: EventId) {
    sends(state, event, &[(0, InDoubt)]);
    ended(state, event, WorkEnd::OutcomeUnknown { step: 0, reason: "no reply".to_owned() });
}

pub(super) fn decides(state: &mut State, event: EventId, action: EventAction) {
    apply(state, [attributed("session", &operate(event, action))]);
}

#[test]
fn only_an_attempt_of_the_new_site_can_double_the_old_sites_delivery() {
    for is_repeated in [false, true] {
        let mut state = cluster(vec![send_to_bank()]);
        let event = arrives(&mut state, "pay", 1);
        ends_in_doubt(&mut state, event);
        let mut sites = Sites::parting_at(state, &[]);
        decides(&mut sites.old, event, EventAction::Resolve(ResolveAnswer::Happened));
        claimed(&mut sites.old, 1, 1);

        passes(&mut sites.new, 60_000);
        let answer = if is_repeated { ResolveAnswer::DoItAgain } else { ResolveAnswer::Happened };
        decides(&mut sites.new, event, EventAction::Resolve(answer));
        if is_repeated {
            claimed_past_gate(&mut sites.new, 4);
            ends_in_doubt(&mut sites.new, event);
            decides(&mut sites.new, event, EventAction::Discard);
        }
        let remarks = Vec::from_iter(is_repeated.then(|| ("pay".to_owned(), LateRemark::DeliveredAtBothSites)));
        assert_eq!(sites.restore().remarks, remarks);
    }
}

#[test]
fn a_delivery_of_a_file_that_the_old_site_has_rejected_is_named() {
    let mut state = cluster(vec![action(ActionKind::Hold), send_to_bank()]);
    let event = arrives(&mut state, "pay", 1);
    crate::holds::holds(&mut state, event, "large");
    let mut sites = Sites::parting_at(state, &[]);
    apply(&mut sites.old, [crate::holds::reject(event, 1)]);

    passes(&mut sites.new, 60_000);
    apply(&mut sites.new, [crate::holds::release(event, 1)]);
    claimed_past_gate(&mut sites.new, 4);
    sends(&mut sites.new, event, &[(0, InDoubt)]);
    sends(&mut sites.new, event, &[(0, Delivered)]);
    ended(&mut sites.new, event, WorkEnd::Done);
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::RefusedAtOldSite)]);
}
