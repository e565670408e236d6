//! States that release 0.8 accepted but could not read back. The two samples were written by its code.

use flotilla_model::*;

use crate::automation::{action, apply, route};
use crate::common::*;
use crate::folders::{begin, sent};
use crate::limits::{before_the_upgrade, chain, make, reloaded, relocate, remove};
use crate::snapshots::{encoded, version_of};

fn sample(mut bytes: &[u8], needs_repairs: bool) -> State {
    assert_eq!(State::check_snapshot(&mut { bytes }).is_err(), needs_repairs);
    let state = State::decode_snapshot(&mut bytes).unwrap();
    assert_eq!(state.was_read_with_repairs(), needs_repairs);
    state.check_invariants().unwrap();
    assert!(!reloaded(&state).was_read_with_repairs());
    state
}

fn files(state: &State) -> Vec<(String, u128)> {
    state.files.iter().map(|(_, path, file)| (path.to_string(), file.blob.0)).collect()
}

/// A chain of 260 folders containing a file was moved to the end of another such chain.
#[test]
fn a_snapshot_is_usable_after_a_folder_was_moved_too_deep() {
    let mut state = sample(include_bytes!("../golden/snapshot-v16-moved-down.bin"), false);
    let folder = format!("{}/{}", chain("b", 260), chain("a", 260));
    assert_eq!(files(&state), [(format!("{folder}/file"), 1)]);
    assert!(version_of(&encoded(&state)) > 16, "release 0.8 could not read it in any form");
    apply(&mut state, [begin(), sent("b", &format!("{folder}/file"), 2, 5)]);
    apply(&mut state, [relocate(&format!("{folder}/file"), &format!("{folder}/other")), relocate("b", "renamed")]);
    assert_eq!(state.apply(&relocate("renamed", "x/y")), Err(PathTooDeep { limit: 500 }.into()));
    apply(&mut state, [relocate(&format!("renamed/{}/a", chain("b", 259)), "a"), remove("renamed")]);
    assert_eq!((files(&state), state.check_limits()), (vec![(format!("{}/other", chain("a", 260)), 2)], Ok(())));
}

/// Folder 500 of a chain was moved to the top with names such as `a/b/one`. Then a second `a/b/one` and a file `c` were uploaded there.
#[test]
fn a_snapshot_keeps_all_files_after_a_deep_folder_was_moved_up() {
    let state = sample(include_bytes!("../golden/snapshot-v16-moved-up.bin"), true);
    let expected = [("top/a/b/one", 1), ("top/a/b/one (2)", 3), ("top/c/two", 2), ("top/c (2)", 4)];
    assert_eq!(files(&state), expected.map(|(path, blob)| (path.to_owned(), blob)));
    assert!(state.folder_exists(&name("b"), "top/e/f/g"));
}

#[test]
fn a_wrong_digest_is_rejected_in_the_current_version() {
    let mut state = before_the_upgrade();
    apply(&mut state, [begin(), make("a/b/c")]);
    let mut bytes = encoded(&state);
    *bytes.last_mut().unwrap() ^= 1;
    assert!(matches!(State::decode_snapshot(&mut bytes.as_slice()), Err(SnapshotError::Digest { .. })));
}

/// A node replays such commands from a release 0.8 log.
#[test]
fn deeply_nested_folders_need_little_stack_and_produce_a_small_snapshot() {
    let replay = || {
        let mut state = before_the_upgrade();
        state.apply(&sent("b", "top/file", 1, 5)).unwrap();
        for _ in 0..20 {
            for command in [relocate("top", &format!("new/{}", chain("d", 2000))), relocate("new", "top")] {
                state.apply(&command).unwrap();
            }
        }
        assert_eq!(state.files.usage(&name("b")).folders, 40_001);
        assert!(encoded(&state).len() < 1_000_000);
        for mut state in [reloaded(&state), state] {
            apply(&mut state, [remove("top")]);
            assert!(state.contents.is_empty());
        }
    };
    std::thread::Builder::new().stack_size(512 << 10).spawn(replay).unwrap().join().unwrap();
}

#[test]
fn a_row_larger_than_64_mib_can_be_read() {
    let mut state = before_the_upgrade();
    let long = Step::Log { message: "m".repeat(65 << 20) };
    state.apply(&route("a", "file.received", vec![action(ActionKind::Move), long])).unwrap();
    assert_eq!(State::decode_snapshot(&mut encoded(&state).as_slice()).unwrap().digest(), state.digest());
}
