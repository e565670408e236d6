//! The gate before and after the end of an upgrade.

use super::*;

#[test]
fn a_rename_to_another_account_leaves_rejected_files_alone_after_the_upgrade() {
    let mut state = three_nodes();
    let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
    let steps = guarded_with(step(ActionKind::Rename, r#""account":"b""#));
    apply(&mut state, [formats, route("a", "file.received", steps)]);
    payment(&mut state, 1);
    let twin = payment(&mut state, 2);
    let renaming = event(&state, twin).route.clone();
    state.apply(&operate(twin, EventAction::Reject(decision(&state, twin, 0)))).unwrap();
    assert!(!holds::is_withheld(&state, TransferId(2), Some(&renaming)));

    state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
    while state.has_backlog() {
        passes(&mut state, 1);
    }
    assert!(holds::is_withheld(&state, TransferId(2), Some(&renaming)));
}

#[test]
fn the_upgrade_adopts_twins_and_holds_a_file_whose_deliveries_are_unknown() {
    for (rows_max, expected) in [(100, "repeats or continues transfer 2"), (1, "of which there is no record")] {
        let mut state = three_nodes();
        let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
        apply(
            &mut state,
            [formats, route("a", "file.received", guarded_with(send())), set("TransferLog.maxRecords", rows_max)],
        );
        let first = overtaken(&mut state);
        apply(&mut state, (3..6).map(|blob| stored("b", "other", blob, 1)));
        state.set_limits(Limits { backlog_per_tick: 1, ..Limits::default() });
        state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
        retry(&mut state, first);
        assert!(matches!(send_file(&mut state, first, 0), Outcome::Stopped { wait: Some(_) }));
        while state.has_backlog() {
            reloaded(&state);
            passes(&mut state, 1);
        }
        assert!(!deliver(&mut state, first));
        assert!(reason(&state, first).contains(expected), "{}", reason(&state, first));
    }
}

#[test]
fn a_consent_is_refused_until_the_upgrade_is_finished_and_keeps_its_fields_in_the_log() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::PREVIOUS, "test", CREATED_MS)).unwrap();
    let release =
        |copies| operate(EventId(1), EventAction::Release(DecisionRequest { copies, ..DecisionRequest::default() }));
    assert_eq!(state.check_formats(&release(0)), Ok(()));
    assert!(matches!(state.check_formats(&release(1)), Err(Rejection::FeatureNotActive { .. })));
    assert_eq!(EncodedCommand::new(&release(1)).decode(), Some(release(1)));
}

#[test]
fn the_copy_of_a_payment_that_was_packed_before_the_upgrade_is_held() {
    let mut state = three_nodes();
    let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
    apply(&mut state, [formats, route("a", "file.received", vec![action(ActionKind::Guard)])]);
    for blob in [1, 2] {
        let id = arrives(&mut state, &format!("pay{blob}"), blob);
        change(&mut state, id, RunChange::Guard(Box::new(with_id(&blob.to_string()))));
        ended(&mut state, id, WorkEnd::Done);
    }
    apply(&mut state, [crate::folders::copy_in("a", "pay2", "out/copy")]);
    let id = batch(&mut state, action(ActionKind::Compress));
    change(&mut state, id, result("out/all", 3));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    ended(&mut state, id, WorkEnd::Done);
    state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
    while state.has_backlog() {
        passes(&mut state, 1);
    }

    apply(&mut state, [super::later_runs::schedule("out", vec![send()])]);
    for (file, leaves) in [("out/all", true), ("out/copy", false)] {
        let id = super::later_runs::run_with(&mut state, file);
        assert_eq!(deliver(&mut state, id), leaves, "{file}");
    }
}
