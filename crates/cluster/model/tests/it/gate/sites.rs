//! Temporary files, refused files, and two sites for one folder.

use super::*;

fn name_file(state: &mut State, id: EventId) {
    change(state, id, RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: vec![path("x")] });
}

fn earlier_deliveries_after_discard(mut state: State, id: EventId) -> usize {
    ended(&mut state, id, failed());
    apply(&mut state, [operate(id, EventAction::Discard)]);
    transfers::earlier_deliveries(&reloaded(&state), TransferId(1), None).count
}

#[test]
fn a_begun_upload_is_remembered_until_its_removal_or_an_answer() {
    let note = |generation, is_begun| RunChange::NoteUpload { position: 0, generation, is_begun };
    let mut state = cluster(guarded_with(send()));
    let id = payment(&mut state, 1);
    change(&mut state, id, note(1, true));
    change(&mut state, id, note(0, false));
    ended(&mut state, id, failed());
    retry(&mut state, id);
    name_file(&mut state, id);
    assert_eq!(gate::begun_upload(&reloaded(&state), id, 1, 0), Some(1));
    assert_eq!(earlier_deliveries_after_discard(state.clone(), id), 1);

    let mut removed = state.clone();
    change(&mut removed, id, note(1, false));
    assert_eq!(earlier_deliveries_after_discard(removed, id), 0);

    change(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::AwaitsOperator)] });
    ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 1, reason: "gone".to_owned() });
    assert!(resume(&mut state, id, EventAction::Resolve(ResolveAnswer::DoItAgain)));
    assert_eq!(gate::begun_upload(&state, id, 1, 0), None);
    assert!(deliver(&mut state, id));
}

#[test]
fn a_refused_file_without_a_guard_is_no_earlier_delivery() {
    for (last, count) in [(DeliveryState::NotDelivered, 0), (DeliveryState::InDoubt, 1)] {
        let mut state = cluster(vec![send()]);
        let id = arrives(&mut state, "pay", 1);
        name_file(&mut state, id);
        change(&mut state, id, RunChange::Deliveries { files: vec![(0, last)] });
        assert_eq!(earlier_deliveries_after_discard(state, id), count);
    }
}

pub(super) fn put_site(called: &str, url: &str, user: &str) -> Command {
    let integration = Integration {
        kind: Integration::SITE.to_owned(),
        urls: vec![url.to_owned()],
        settings: format!(r#"{{"site":{{"user":"{user}"}}}}"#),
        ..Integration::default()
    };
    Command::Integrations(PutIntegration {
        name: name(called),
        integration,
        expected_version: None,
        now_ms: CREATED_MS,
    })
}

#[test]
fn two_sites_for_one_folder_are_one_destination() {
    for (user, folder, is_held) in [("ann", "", true), ("bob", "", false), ("ann", "archive", false)] {
        let second = step(ActionKind::Send, &format!(r#""site":"other","folder":"{folder}""#));
        let mut state = cluster(vec![action(ActionKind::Guard), send(), second]);
        apply(&mut state, [put_site("site", "sftp://bank.example/in", "ann")]);
        apply(&mut state, [put_site("other", "sftp://Bank.example:22/in/", user)]);
        let id = payment(&mut state, 1);
        assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
        assert_eq!(gate::is_closed(&state, event(&state, id), 2, CREATED_MS), is_held, "{user} {folder}");
    }
}

#[test]
fn a_twin_through_a_site_that_may_reach_the_same_folder_is_a_repetition() {
    for (first, second, is_repeated) in
        [("", "/in", true), ("/top", "/top/in", true), ("/top/in", "", true), ("/top/in", "/top/out", false)]
    {
        let mut state = cluster(guarded_with(send()));
        let sites = [("site", first), ("other", second)];
        apply(&mut state, sites.map(|(site, root)| put_site(site, &format!("sftp://bank.example{root}"), "ann")));
        let id = payment(&mut state, 1);
        assert!(deliver(&mut state, id));

        let elsewhere = guarded_with(step(ActionKind::Send, r#""site":"other""#));
        apply(&mut state, [route("a", "file.received", elsewhere)]);
        let twin = payment(&mut state, 2);
        assert!(release(&mut state, twin, 1));
        let marks = [DeliveryState::InDoubt, DeliveryState::Delivered]
            .map(|now| RunChange::Deliveries { files: vec![(0, now)] });
        let name = RunChange::NameAtSite { site: "other".to_owned(), first: 0, paths: vec![path("x")] };
        for change in [name].into_iter().chain(marks) {
            assert_eq!(propose(&mut state, twin, change), Outcome::Done, "{first} {second}");
        }
        let day = super::reconciliation::so_far(&state);
        assert_eq!(day.has_repetitions(), is_repeated, "{first} {second}");
        assert!(day.exceptions.iter().all(|one| one.reason.contains("transfer 1, had reached this server")), "{day:?}");
    }
}

#[test]
fn a_failure_step_and_a_normal_step_share_a_folder_through_two_sites() {
    let other = step(ActionKind::Send, r#""site":"other""#);
    let normal = step(ActionKind::Send, r#""site":"site","folder":"in""#);
    let mut state = cluster(vec![normal, step(ActionKind::Send, r#""site":"main""#), Step::OnFailure, other]);
    apply(
        &mut state,
        [put_site("site", "sftp://bank.example", "ann"), put_site("other", "sftp://bank.example/in", "ann")],
    );
    let id = arrives(&mut state, "pay", 1);
    assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
    super::failure_steps::fail(&mut state, id);
    assert!(!deliver(&mut state, id) && release(&mut state, id, 1) && deliver(&mut state, id));
    assert!(super::later_runs::report(&state).has_repetitions());
}

#[test]
fn the_hold_of_a_twin_names_the_temporary_file_of_the_other_copy() {
    let mut state = cluster(guarded_with(send()));
    let first = payment(&mut state, 1);
    change(&mut state, first, RunChange::NoteUpload { position: 0, generation: 0, is_begun: true });
    name_file(&mut state, first);
    ended(&mut state, first, failed());
    let second = payment(&mut state, 2);
    let lines = gate::earlier_copies(&reloaded(&state), event(&state, second)).lines;
    assert_eq!(lines, ["transfer 1 has a temporary file at site, which the partner may have taken"]);
}

/// Returns two leased events for the same path, the first through `site` and the second through its alias `other`.
fn through_aliases(settings: &str) -> (State, [EventId; 2]) {
    let mut state = cluster(vec![send()]);
    let events = [("site", 1), ("other", 2)].map(|(site, blob)| {
        let steps = vec![step(ActionKind::Send, &format!(r#""site":"{site}",{settings}"#))];
        apply(&mut state, [put_site(site, "sftp://bank.example/in", "ann"), route("a", "file.received", steps)]);
        arrives(&mut state, site, blob)
    });
    change(&mut state, events[1], RunChange::NameAtSite { site: "other".to_owned(), first: 0, paths: vec![path("x")] });
    (state, events)
}

#[test]
fn versions_and_triggers_keep_their_order_across_aliases() {
    let mark = |now| RunChange::Deliveries { files: vec![(0, now)] };
    let (mut state, [first, second]) = through_aliases(r#""trigger":"go""#);
    assert_eq!(send_file(&mut state, first, 0), Outcome::Done);
    assert!(matches!(propose(&mut state, second, mark(DeliveryState::InDoubt)), Outcome::Stopped { wait: Some(_) }));
    reloaded(&state);

    let (mut state, [first, second]) = through_aliases(r#""replaces":true"#);
    change(&mut state, second, mark(DeliveryState::InDoubt));
    change(&mut state, second, mark(DeliveryState::Delivered));
    send_file(&mut state, first, 0);
    assert_eq!(gate::left_out(&state, first, 0)[&0], "transfer 2 has delivered a later version");
}

#[test]
fn the_place_of_a_file_is_known_until_its_trigger_has_followed() {
    let (mut state, [first, _]) = through_aliases(r#""trigger":"go""#);
    assert_eq!(send_file(&mut state, first, 0), Outcome::Done);
    for (site, file, is_elsewhere) in
        [("site", "x", false), ("other", "x", false), ("site", "y", true), ("new", "x", true)]
    {
        assert_eq!(
            gate::arrived_elsewhere(&state, first, 0, site, &[path(file)]).contains(&0),
            is_elsewhere,
            "{site} {file}"
        );
    }
}

#[test]
fn the_first_step_keeps_an_unseen_name_until_it_frees_it_or_a_year_has_passed() {
    let mut state = cluster(vec![send()]);
    let id = arrives(&mut state, "x", 1);
    let [name, first, second] = [1, 2, 3].map(|byte| Sha256([byte; 32]));
    let mut user_after = |value| {
        change(&mut state, id, RunChange::MarkAtSite { source: FetchedFile::UNSEEN_NAMES, name, value });
        state.runs.user_of_unseen_name(name, state.clock_ms())
    };
    assert_eq!(user_after(first), Some(first));
    assert_eq!(user_after(second), Some(first));
    assert_eq!(user_after(FetchedFile::FREE_NAME), None);
    assert_eq!(user_after(second), Some(second));

    let user_in = |days: u64| reloaded(&state).runs.user_of_unseen_name(name, state.clock_ms() + days * DAY_MS);
    assert_eq!([366, 400].map(user_in), [Some(second), None]);
}
