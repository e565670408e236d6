//! The next version of a file that was left at its site.

use super::*;
use crate::automation::fetched;

#[test]
fn a_new_version_of_an_old_fetch_is_held_unless_its_contents_are_known_to_differ() {
    for is_known in [true, false] {
        let mut state = three_nodes();
        let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
        let fetching = route("a", "file.received", vec![action(ActionKind::Fetch)]);
        apply(&mut state, [formats, fetching, set("TransferLog.maxRecords", 1)]);
        let run = arrives(&mut state, "start", 1);
        change(&mut state, run, fetched(1, 2));
        ended(&mut state, run, WorkEnd::Done);
        if !is_known {
            apply(&mut state, (3..9).map(|blob| stored("b", "got", blob, 1)));
        }
        state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
        passes(&mut state, DAY_MS);

        apply(&mut state, [route("b", "file.received", vec![send()])]);
        let run = arrives(&mut state, "again", 10);
        change(&mut state, run, fetched(2, 11));
        let id = claimed(&mut state, 1, 1)[0];
        assert_eq!(deliver(&mut state, id), is_known);
        if !is_known {
            assert!(reason(&state, id).contains("only a new time"));
            assert_eq!(state.runs.hold(id).unwrap().earlier_transfer(), None);
            assert!(release(&mut state, id, 1) && deliver(&mut state, id));
        }
    }
}

#[test]
fn a_new_version_with_the_same_contents_is_held_if_the_last_one_was_left_at_the_site() {
    // Blobs 2 and 258 have the same checksum.
    for (when_in_doubt, fate, blob, is_held) in [
        ("ask", RemoteFate::Present, 258, true),
        ("ask", RemoteFate::Missing, 258, true),
        ("ask", RemoteFate::Deleted, 258, false),
        ("ask", RemoteFate::Present, 3, false),
        ("deliver", RemoteFate::Present, 258, false),
    ] {
        let mut state = super::continuations::cluster_that(when_in_doubt, vec![action(ActionKind::Fetch)]);
        let run = arrives(&mut state, "start", 1);
        change(&mut state, run, fetched(1, 2));
        let RunChange::Fetched { source, name, .. } = fetched(1, 2) else { unreachable!() };
        change(&mut state, run, RunChange::SeenAtSite { source, files: vec![(name, BlobId(2))], fate });

        apply(&mut state, [route("b", "file.received", vec![send()])]);
        change(&mut state, run, fetched(2, blob));
        let id = claimed(&mut state, 1, 1)[0];
        assert_eq!(deliver(&mut state, id), !is_held, "{when_in_doubt} {fate:?} {blob}");
        if is_held {
            assert!(reason(&state, id).contains("only a new time"));
            assert!(release(&mut state, id, 1) && deliver(&mut state, id));
        }
    }
}

#[test]
fn a_download_that_the_step_has_marked_is_held() {
    let mut state = cluster(vec![action(ActionKind::Fetch)]);
    apply(&mut state, [route("b", "file.received", vec![send()])]);
    let run = arrives(&mut state, "start", 1);
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("b", "got", 2, 1) else { unreachable!() };
    let source = FetchedFile::UNCERTAIN_DOWNLOADS;
    change(&mut state, run, RunChange::MarkAtSite { source, name: file.sha256, value: source });
    change(&mut state, run, fetched(1, 2));
    let id = claimed(&mut state, 1, 1)[0];
    assert!(!deliver(&mut state, id) && reason(&state, id).contains("earlier download"));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
}

#[test]
fn a_file_with_a_known_name_contents_and_time_is_held_wherever_it_lies() {
    for (when_in_doubt, second_ms, is_held) in [("ask", 5400, true), ("ask", 6000, false), ("deliver", 5000, false)] {
        let mut state = super::continuations::cluster_that(when_in_doubt, vec![action(ActionKind::Fetch)]);
        let run = arrives(&mut state, "start", 1);
        apply(&mut state, [route("b", "file.received", vec![send()])]);
        // Blobs 2 and 258 have the same checksum.
        for (place, blob, at_ms, is_held) in [(1, 2, 5000, false), (2, 258, second_ms, is_held)] {
            let RunChange::Fetched { name, version, file, .. } = fetched(1, blob) else { unreachable!() };
            let source = Sha256([place; 32]);
            change(&mut state, run, RunChange::Fetched { source, name, version, modified_ms: Some(at_ms), file });
            let id = claimed(&mut state, 1, 1)[0];
            assert_eq!(deliver(&mut state, id), !is_held, "{when_in_doubt} {at_ms}");
        }
    }
}

#[test]
fn known_contents_with_an_amount_are_held_unless_no_route_has_taken_the_first_file() {
    let mut state = super::continuations::cluster_that("ask", vec![action(ActionKind::Fetch)]);
    let run = arrives(&mut state, "start", 1);
    for (day, has_amount, is_held) in
        [(0, true, None), (1, true, Some(false)), (2, true, Some(true)), (3, false, Some(false))]
    {
        // These blobs have the same checksum.
        let blob = 2 + 256 * u128::from(day);
        let Command::Files(StoreFile(StoreFile { file, .. })) = stored("b", "got", blob, 1) else { unreachable!() };
        if has_amount {
            let source = FetchedFile::DOWNLOADS_WITH_AMOUNTS;
            change(&mut state, run, RunChange::MarkAtSite { source, name: file.sha256, value: source });
        }
        let RunChange::Fetched { source, version, file, .. } = fetched(1, blob) else { unreachable!() };
        let name = Sha256([day; 32]);
        change(&mut state, run, RunChange::Fetched { source, name, version, modified_ms: None, file });
        let Some(is_held) = is_held else {
            apply(&mut state, [route("b", "file.received", vec![send()])]);
            continue;
        };

        let id = claimed(&mut state, 1, 1)[0];
        assert_eq!(deliver(&mut state, id), !is_held, "day {day}");
        if is_held {
            assert!(release(&mut state, id, 1) && deliver(&mut state, id));
        }
    }
}
