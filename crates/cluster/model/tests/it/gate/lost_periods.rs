//! Deliveries after a recovery.

use super::*;
use crate::promoted::{site, with_reserve};
use crate::restored::{from_copies, home};

#[test]
fn a_further_recovery_of_each_kind_asks_again() {
    let mut answered = cluster(vec![send()]);
    let id = arrives(&mut answered, "pay", 1);
    let mut answered = with_reserve(answered);
    apply(&mut answered, [from_copies(1), operate(id, EventAction::Resolve(ResolveAnswer::DoItAgain))]);
    assert_eq!(state_name(&answered, id), "ready");

    let [mut copied, mut promoted, mut restored, mut moved] = [(); 4].map(|()| answered.clone());
    apply(&mut copied, [from_copies(2)]);
    promoted.promote(&site(&answered, true, &[])).unwrap();
    restored.settle(&home(false)).unwrap();
    moved.settle(&home(true)).unwrap();
    assert_eq!(state_name(&moved, id), "ready");
    moved.settle(&NewHome { cluster_id: 9, way: recovery::Way::Recover, ..home(false) }).unwrap();
    assert_eq!([copied, promoted, restored, moved].map(|state| state_name(&state, id)), ["outcome-unknown"; 4]);
}

#[test]
fn a_schedule_asks_about_an_old_file_once_for_each_recovery() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("a", "pay1", 1, 1)]);
    for term in [1, 2] {
        apply(&mut state, [from_copies(term)]);
        let id = batch(&mut state, send());
        assert!(!deliver(&mut state, id));
        assert!(reason(&state, id).contains("before the recovery"));
        assert!(release(&mut state, id, 1) && deliver(&mut state, id));

        let id = batch(&mut state, send());
        assert!(deliver(&mut state, id));
    }
}

#[test]
fn a_new_guarded_file_needs_a_release_of_its_own_until_the_guards_are_trusted() {
    let mut state = cluster(guarded_with(send()));
    apply(&mut state, [from_copies(1)]);
    let id = payment(&mut state, 1);
    assert!(!deliver(&mut state, id));
    assert!(reason(&state, id).contains("lost in a recovery"));
    // A bulk release names no copies.
    assert!(!release(&mut state, id, 0));

    state.apply(&recovery::trust_guards(&state, "ada", CREATED_MS).unwrap()).unwrap();
    assert!(release(&mut state, id, 0) && deliver(&mut state, id));
    let next = arrives(&mut state, "next", 2);
    change(&mut state, next, RunChange::Guard(Box::new(with_id("2"))));
    assert!(deliver(&mut state, next));
}

#[test]
fn a_restore_without_a_lost_period_keeps_an_earlier_doubt() {
    let mut state = cluster(guarded_with(send()));
    apply(&mut state, [from_copies(1)]);
    state.settle(&home(true)).unwrap();
    assert_eq!(recovery::guards_doubt(&state).unwrap().continued_ms, CREATED_MS + 1);
}

#[test]
fn a_fetched_file_waits_if_the_former_cluster_would_have_left_it_at_the_site() {
    for (settings, after_ms, may_pass) in [
        (r#""deletes":false"#, 5, false),
        (r#""deletes":false"#, 11, true),
        (r#""deletes":true"#, 5, true),
        (r#""move_to":"done""#, 5, true),
    ] {
        let mut state = cluster(vec![step(ActionKind::Fetch, settings)]);
        apply(&mut state, [route("b", "file.received", vec![send()]), from_copies(10)]);
        let run = arrives(&mut state, "start", 1);
        change(&mut state, run, RunChange::ResumeFetch { left_out: Vec::new() });
        let mut file = crate::automation::fetched(1, 2);
        let RunChange::Fetched { modified_ms, .. } = &mut file else { unreachable!() };
        *modified_ms = Some(CREATED_MS + after_ms);
        change(&mut state, run, file);

        let id = claimed(&mut state, 1, 1)[0];
        assert_eq!(deliver(&mut state, id), may_pass, "{settings} after {after_ms} ms");
        assert!(may_pass || (release(&mut state, id, 1) && deliver(&mut state, id)));
    }
}

#[test]
fn a_file_that_a_program_makes_after_the_recovery_is_new() {
    let mut state = cluster(Vec::new());
    let steps = vec![action(ActionKind::Schedule), crate::golden::command_step(true, true), send()];
    apply(&mut state, [from_copies(1)]);
    passes(&mut state, 1_000);
    apply(&mut state, [route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
    let id = claimed(&mut state, 1, 1)[0];

    let mut made = result("report", 1);
    let RunChange::HoldResult { result: one, .. } = &mut made else { unreachable!() };
    one.file.transfer = TransferId(0);
    for one in [made, RunChange::ReleaseResults { inputs: Inputs::Removed }] {
        let Command::Runs(ChangeRun(command)) = change_of(&state, id, one) else { unreachable!() };
        let command = ChangeRun { step: 1, now_ms: state.clock_ms(), ..command };
        apply(&mut state, [Command::Runs(ChangeRun(command))]);
    }
    assert!(deliver(&mut state, id));
}

#[test]
fn a_new_counter_skips_numbers_only_soon_after_a_recovery() {
    for (days, chosen, expected) in [(0, None, 1001), (0, Some(5), 6), (36, None, 1)] {
        let mut state = cluster(vec![send()]);
        apply(&mut state, [from_copies(1)]);
        recovery::choose_counter_gap(&mut state, chosen);
        passes(&mut state, days * DAY_MS);
        let id = arrives(&mut state, "pay", 1);
        change(&mut state, id, RunChange::TakeNumbers { pattern: "{counter:4}".to_owned(), count: 1 });
        assert_eq!(state.runs.step_progress(id, 0).first_number, Some(expected));
    }
}

#[test]
fn each_file_that_the_first_fetch_after_a_recovery_finds_waits_whatever_its_time() {
    // The fetched file has the name 2.
    let cases = [(None, 1, false), (Some(2), 1, false), (Some(3), 1, true), (Some(3), 2, false)];
    for time_ms in [None, Some(CREATED_MS + 50)] {
        for (left_out, term, may_pass) in cases {
            let mut state = cluster(vec![step(ActionKind::Fetch, r#""deletes":false"#)]);
            apply(&mut state, [route("b", "file.received", vec![send()]), from_copies(1)]);
            let first = arrives(&mut state, "first", 3);
            if let Some(name) = left_out {
                change(&mut state, first, RunChange::ResumeFetch { left_out: vec![Sha256([name; 32])] });
            }
            ended(&mut state, first, WorkEnd::Done);
            apply(&mut state, [from_copies(term)]);

            let run = arrives(&mut state, "start", 1);
            let mut file = crate::automation::fetched(1, 2);
            let RunChange::Fetched { modified_ms, .. } = &mut file else { unreachable!() };
            *modified_ms = time_ms;
            change(&mut state, run, file);
            let id = claimed(&mut state, 1, 1)[0];
            assert_eq!(deliver(&mut state, id), may_pass, "{time_ms:?} {left_out:?} {term}");
        }
    }
}

#[test]
fn a_pending_publication_is_held_in_every_cluster_and_names_no_earlier_file() {
    let mut state = cluster(vec![Step::Publish { account: name("b"), folder: String::new(), replaces: false }]);
    apply(&mut state, [stored("a", "pay", 1, 1), from_copies(1)]);
    let id = claimed(&mut state, 1, 1)[0];
    assert!(!state.parameters.asks_when_in_doubt() && !deliver(&mut state, id));
    assert_eq!(state.runs.hold(id).unwrap().earlier_transfer(), None);
    assert!(!release(&mut state, id, 0));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
}

#[test]
fn a_follow_up_is_held_if_a_recovery_lies_between_it_and_its_file() {
    for (settings, position) in [(r#""site":"site","trigger":"go""#, 1), (r#""site":"site","after":["SITE GO"]"#, 2)] {
        let mut state = cluster(vec![step(ActionKind::Send, settings)]);
        let id = arrives(&mut state, "pay", 1);
        let follow_up = || RunChange::Deliveries { files: vec![(position, DeliveryState::InDoubt)] };
        let recover = |state: &mut State, term| {
            apply(state, [from_copies(term)]);
            assert!(resume(state, id, EventAction::Resolve(ResolveAnswer::DoItAgain)));
        };
        recover(&mut state, 1);
        assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
        assert_eq!(propose(&mut state, id, follow_up()), Outcome::Done);
        reloaded(&state);

        recover(&mut state, 2);
        assert!(gate::is_closed(&state, event(&state, id), 0, 0));
        assert_eq!(propose(&mut state, id, follow_up()), STOPPED);
        ended(&mut state, id, WorkEnd::Returned);
        assert!(reason(&state, id).contains("may follow another file"));
        assert!(!release(&mut state, id, 0) && release(&mut state, id, 1));
        assert_eq!(propose(&mut state, id, follow_up()), Outcome::Done);
    }
}

#[test]
fn the_lost_period_of_a_copy_lasts_until_its_isolation_ends() {
    for (days, is_waived, last) in [(0, false, 7), (40, false, 1007), (40, true, 7)] {
        let mut state = cluster(guarded_with(send()));
        state.runs.continue_counter(&name("a"), "{counter:4}", 7);
        state.settle(&NewHome { is_stopped: true, ..home(is_waived) }).unwrap();
        passes(&mut state, days * DAY_MS);
        state.apply(&recovery::end_of_isolation(&state, "ada", state.clock_ms()).unwrap()).unwrap();

        let until_ms = recovery::guards_doubt(&state).map(|doubt| doubt.continued_ms);
        assert_eq!(until_ms, (!is_waived).then_some(state.clock_ms()));
        assert_eq!(state.runs.counters().get(&(name("a"), "{counter:4}".to_owned())), Some(&last));
    }
}

#[test]
fn the_lost_period_of_a_restore_can_be_extended_without_moving_the_time() {
    let mut state = cluster(guarded_with(send()));
    state.runs.continue_counter(&name("a"), "{counter:4}", 7);
    state.settle(&home(false)).unwrap();
    let restored_ms = state.clock_ms();
    let started_ms = restored_ms + 40 * DAY_MS;
    recovery::extend_lost_period(&mut state, started_ms);

    assert_eq!(recovery::guards_doubt(&state).map(|doubt| doubt.continued_ms), Some(started_ms));
    assert_eq!(state.runs.counters().get(&(name("a"), "{counter:4}".to_owned())), Some(&1127));
    assert_eq!(state.clock_ms(), restored_ms);
}

#[test]
fn the_lost_period_of_a_host_whose_clock_was_behind_lasts_until_the_correction() {
    // The state is two days old. The last column has the days by which the doubt ends before the correction.
    for (host_days, worked_days, days_before) in [(1, 0, Some(0)), (3, 0, Some(0)), (3, 7, Some(7)), (3, 8, None)] {
        let mut state = cluster(guarded_with(send()));
        let now_ms = state.clock_ms() + host_days * DAY_MS;
        passes(&mut state, 2 * DAY_MS);
        state.settle(&NewHome { now_ms, ..home(false) }).unwrap();
        passes(&mut state, worked_days * DAY_MS);

        let true_ms = state.clock_ms() + 40 * DAY_MS;
        let doubt = Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms: state.clock_ms() };
        apply(&mut state, [doubt, Command::SetClockDoubt { doubt: None, now_ms: true_ms }]);
        assert_eq!(recovery::guards_doubt(&state).map(|doubt| (true_ms - doubt.continued_ms) / DAY_MS), days_before);
        let (_, until_ms) = recovery::restore_gaps_ms(&state)[0];
        assert_eq!((true_ms - until_ms) / DAY_MS, days_before.unwrap_or(48));
    }
}

#[test]
fn the_gap_in_the_records_lasts_until_a_late_start_also_after_another_restore() {
    let mut state = cluster(guarded_with(send()));
    let left_ms = state.clock_ms();
    state.settle(&NewHome { now_ms: left_ms + DAY_MS, ..home(false) }).unwrap();
    recovery::extend_lost_period(&mut state, left_ms + 35 * DAY_MS);
    let stored = &state.parameters.effective(parameter_names::LATE_GAP_ENDS, None).unwrap().value;
    assert_eq!(*stored, format!(r#"{{"0":{}}}"#, left_ms + 35 * DAY_MS));

    state.settle(&NewHome { now_ms: left_ms + 36 * DAY_MS, ..home(false) }).unwrap();
    assert_eq!(recovery::restore_gaps_ms(&state)[0], (left_ms, left_ms + 35 * DAY_MS));
}

#[test]
fn a_late_first_fetch_passes_only_files_that_are_much_newer_than_the_recovery() {
    for (day, may_pass) in [(None, false), (Some(1), false), (Some(39), true)] {
        let mut state = cluster(vec![step(ActionKind::Fetch, r#""deletes":false"#)]);
        apply(&mut state, [route("b", "file.received", vec![send()]), from_copies(1)]);
        passes(&mut state, 40 * DAY_MS);
        let run = arrives(&mut state, "start", 1);
        let mut file = crate::automation::fetched(1, 2);
        let RunChange::Fetched { modified_ms, .. } = &mut file else { unreachable!() };
        *modified_ms = day.map(|day: u64| CREATED_MS + day * DAY_MS);
        change(&mut state, run, file);
        let id = claimed(&mut state, 1, 1)[0];
        assert_eq!(deliver(&mut state, id), may_pass, "{day:?}");
    }
}

#[test]
fn a_withdrawn_file_is_no_mere_failure_and_keeps_the_doubt_of_a_recovery() {
    let mut state = cluster(guarded_with(step(ActionKind::Send, r#""sites":["site","copy"]"#)));
    let first = payment(&mut state, 1);
    let twin = payment(&mut state, 2);
    for id in crate::destinations::start(&mut state, first) {
        ended(&mut state, id, failed());
    }
    let request = DecisionRequest { withdraws_earlier: true, ..decision(&state, twin, 0) };
    apply(&mut state, [operate(twin, EventAction::Release(request))]);
    assert!(state.transfer(TransferId(1)).unwrap().is_rejected());

    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let first = payment(&mut state, 1);
    ended(&mut state, first, WorkEnd::Done);
    apply(&mut state, [from_copies(1)]);
    let twin = payment(&mut state, 2);
    let request = DecisionRequest { withdraws_earlier: true, ..decision(&state, twin, 1) };
    apply(&mut state, [operate(twin, EventAction::Release(request))]);
    let shown = state.transfer(TransferId(1)).unwrap().undelivered().unwrap();
    assert!(shown.reason.contains("may have both"), "{}", shown.reason);
}

#[test]
fn no_commands_follow_a_file_that_was_only_confirmed_after_the_recovery() {
    let mut state = cluster(vec![step(ActionKind::Send, r#""site":"site","after":["SITE GO"]"#)]);
    let id = arrives(&mut state, "pay", 1);
    let mark = |position| RunChange::Deliveries { files: vec![(position, DeliveryState::InDoubt)] };
    change(&mut state, id, mark(0));
    apply(&mut state, [from_copies(1)]);
    apply(&mut state, [operate(id, EventAction::Resolve(ResolveAnswer::Happened))]);
    assert_eq!(event(&state, id).next_step, 1);
}

#[test]
fn a_hold_names_every_destination_that_its_release_covers() {
    let mut steps = guarded_with(step(ActionKind::Send, r#""sites":["site","copy"]"#));
    steps.push(step(ActionKind::Copy, r#""account":"b""#));
    let mut state = cluster(steps);
    apply(&mut state, [from_copies(1)]);
    let run = payment(&mut state, 1);
    let first = crate::destinations::start(&mut state, run)[0];
    assert!(!deliver(&mut state, first));
    let lines = gate::earlier_copies(&state, event(&state, first)).lines;
    assert!(lines.last().unwrap().ends_with("ask each: copy, site, the account b"), "{lines:?}");
}

#[test]
fn trust_does_not_let_other_bytes_pass_a_file_that_has_failed_before_its_guard() {
    let mut state = cluster(guarded_with(send()));
    let stalled = arrives(&mut state, "original", 1);
    ended(&mut state, stalled, failed());
    apply(&mut state, [from_copies(1)]);
    state.apply(&recovery::trust_guards(&state, "ada", CREATED_MS).unwrap()).unwrap();

    let mut discarded = state.clone();
    let twin = payment(&mut state, 2);
    assert!(!deliver(&mut state, twin));
    assert!(reason(&state, twin).ends_with("has reached its guard"));

    apply(&mut discarded, [operate(stalled, EventAction::Discard)]);
    assert_eq!(recovery::doubted_senders(&discarded), Some([name("a")].into()));
    let mut trusted = discarded.clone();
    trusted.apply(&recovery::trust_guards(&discarded, "ada", CREATED_MS).unwrap()).unwrap();
    for (mut state, passes) in [(discarded, false), (trusted, true)] {
        let twin = payment(&mut state, 2);
        assert_eq!(deliver(&mut state, twin), passes);
    }
}

#[test]
fn trust_does_not_cover_a_file_that_has_yet_to_reach_a_collecting_account() {
    for (settings, doubted, may_pass) in [
        (r#""account":"a","starts_route":true"#, Some([name("a")].into()), false),
        (r#""account":"{part:1}","starts_route":true"#, None, false),
        (r#""account":"a""#, None, true),
    ] {
        let mut state = cluster(guarded_with(send()));
        let steps = vec![step(ActionKind::Publish, settings)];
        apply(&mut state, [route("b", "file.received", steps), stored("b", "original", 1, 1)]);
        let stalled = claimed(&mut state, 1, 1)[0];
        ended(&mut state, stalled, failed());
        apply(&mut state, [from_copies(1)]);
        state.apply(&recovery::trust_guards(&state, "ada", CREATED_MS).unwrap()).unwrap();

        let mut discarded = state.clone();
        apply(&mut discarded, [operate(stalled, EventAction::Discard)]);
        assert_eq!(recovery::doubted_senders(&discarded), doubted);
        for mut state in [state, discarded] {
            let twin = payment(&mut state, 2);
            assert_eq!(deliver(&mut state, twin), may_pass, "{settings}");
        }
    }
}

#[test]
fn the_doubt_about_a_collector_holds_a_file_that_its_sender_has_judged() {
    let mut state = cluster(guarded_with(send()));
    let stalled = arrives(&mut state, "original", 1);
    ended(&mut state, stalled, failed());
    apply(&mut state, [from_copies(1)]);
    state.apply(&recovery::trust_guards(&state, "ada", CREATED_MS).unwrap()).unwrap();
    apply(&mut state, [operate(stalled, EventAction::Discard)]);

    let steps = guarded_with(Step::Publish { account: name("a"), folder: String::new(), replaces: false });
    apply(&mut state, [route("b", "file.received", steps), stored("b", "pay1", 2, 1)]);
    let id = claimed(&mut state, 1, 1)[0];
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    assert!(deliver(&mut state, id));

    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), action(ActionKind::Guard), send()];
    apply(&mut state, [route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
    let id = claimed(&mut state, 1, 1)[0];
    let select = RunChange::Select { files: vec![(path("pay1"), BlobId(2))], adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(&state, id, select) else { unreachable!() };
    apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    assert!(!deliver(&mut state, id));
    assert!(reason(&state, id).contains("lost in a recovery"));
}

#[test]
fn a_file_that_a_later_run_marks_in_a_dated_folder_waits_whatever_its_time() {
    // The fetched file has the name 2.
    for (marked, may_pass) in [(2, false), (3, true)] {
        let mut state = cluster(vec![step(ActionKind::Fetch, r#""folder":"{date}""#)]);
        apply(&mut state, [route("b", "file.received", vec![send()]), from_copies(1)]);
        let run = arrives(&mut state, "start", 1);
        change(&mut state, run, RunChange::ResumeFetch { left_out: Vec::new() });
        let source = recovery::lost_fetches(&state, state.queue.events().get(&run).unwrap(), 0).unwrap().source;
        change(&mut state, run, RunChange::MarkAtSite { source, name: Sha256([marked; 32]), value: source });
        change(&mut state, run, crate::automation::fetched(1, 2));
        let id = claimed(&mut state, 1, 1)[0];
        assert_eq!(deliver(&mut state, id), may_pass);
    }
}

#[test]
fn a_discarded_run_renews_the_doubt_about_the_guard_of_a_later_schedule() {
    for (last, doubted) in [(guarded_with(send()), Some([name("a")].into())), (vec![send()], None)] {
        let mut state = cluster(vec![action(ActionKind::Move)]);
        let steps = [vec![action(ActionKind::Schedule), action(ActionKind::Select)], last].concat();
        apply(&mut state, [route("a", "file.scheduled.s", steps)]);
        let stalled = arrives(&mut state, "original", 1);
        ended(&mut state, stalled, failed());
        apply(&mut state, [from_copies(1)]);
        if let Some(trust) = recovery::trust_guards(&state, "ada", CREATED_MS) {
            state.apply(&trust).unwrap();
        }

        apply(&mut state, [operate(stalled, EventAction::Discard)]);
        assert_eq!(recovery::doubted_senders(&state), doubted);
    }
}

#[test]
fn a_release_covers_only_the_destinations_that_its_hold_has_listed() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("a", "pay1", 1, 1), from_copies(1)]);
    let id = batch(&mut state, send());
    assert!(!deliver(&mut state, id));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));

    for (delivery, is_held) in [(send(), false), (crate::golden::command_step(true, false), true)] {
        let mut state = reloaded(&state);
        let id = batch(&mut state, delivery);
        assert_eq!(gate::is_closed(&state, event(&state, id), 2, 0), is_held);
    }
}

#[test]
fn a_release_does_not_cover_a_route_that_was_added_during_its_hold() {
    let mut state = cluster(guarded_with(send()));
    apply(&mut state, [from_copies(1)]);
    let id = payment(&mut state, 1);
    assert!(!deliver(&mut state, id));

    let added = crate::golden::command_step(true, false);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), added.clone()];
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    let mut state = reloaded(&state);
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));

    let id = batch(&mut state, added);
    assert!(gate::is_closed(&state, event(&state, id), 2, 0));
}

#[test]
fn a_released_upload_is_held_again_before_a_later_run_takes_it_elsewhere() {
    let mut state = cluster(guarded_with(send()));
    apply(&mut state, [from_copies(1)]);
    let id = payment(&mut state, 1);
    assert!(!deliver(&mut state, id));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));

    let id = batch(&mut state, crate::golden::command_step(true, false));
    assert!(gate::is_closed(&state, event(&state, id), 2, 0));
}

#[test]
fn a_new_file_waits_for_the_oldest_inherited_run_that_can_still_reach_its_guard() {
    let mut state = cluster(guarded_with(send()));
    apply(&mut state, [stored("a", "first", 1, 1), stored("a", "second", 2, 1), from_copies(1)]);
    state.apply(&recovery::trust_guards(&state, "ada", CREATED_MS).unwrap()).unwrap();
    let inherited = claimed(&mut state, 1, 2);
    assert_eq!(inherited.len(), 2);

    let twin = payment(&mut state, 3);
    for id in inherited {
        let wait = Some(format!("waiting for event {id} to reach its guard"));
        assert_eq!(send_file(&mut state.clone(), twin, 0), Outcome::Stopped { wait });
        ended(&mut state, id, failed());
    }
    assert!(!deliver(&mut state, twin));
    assert!(reason(&state, twin).contains("has reached its guard"));
}

#[test]
fn an_inherited_run_of_another_account_counts_however_its_settings_are_spelled() {
    for (kind, settings, may_pass) in [
        (ActionKind::Copy, r#""account":"a","starts_route":true"#, false),
        (ActionKind::Copy, r#""\u0061ccount":"a","starts_route":true"#, false),
        (ActionKind::Copy, r#""folder":"done""#, true),
        (ActionKind::Guard, r#""memory":"bank""#, false),
        (ActionKind::Guard, r#""\u006demory":"bank""#, false),
        (ActionKind::Guard, r#""memory":"other""#, true),
    ] {
        let mut state = cluster(vec![step(ActionKind::Guard, r#""memory":"bank""#), send()]);
        apply(&mut state, [route("b", "file.received", vec![step(kind, settings)]), stored("b", "original", 1, 1)]);
        let stalled = claimed(&mut state, 1, 1)[0];
        ended(&mut state, stalled, failed());
        apply(&mut state, [from_copies(1)]);
        state.apply(&recovery::trust_guards(&state, "ada", CREATED_MS).unwrap()).unwrap();

        let twin = payment(&mut state, 2);
        assert_eq!(deliver(&mut state, twin), may_pass, "{settings}");
    }
}
