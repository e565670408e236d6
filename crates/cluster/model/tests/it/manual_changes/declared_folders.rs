//! Declared folders that were closed by hand.

use super::*;

#[test]
fn only_the_opening_of_a_folder_that_was_declared_by_hand_is_an_emergency() {
    let declaring = |folders: &[(&str, &str)]| {
        let rows = folders.iter().map(|(path, way)| json!({"path": path, "direction": way, "title": "", "names": []}));
        setting(json!({"folders": rows.collect::<Vec<_>>()}))
    };
    for (added, plan, is_emergency) in [
        (("x", "collect"), [("in", "send"), ("x", "both")], true),
        (("x", "collect"), [("in", "both"), ("x", "collect")], false),
        (("x", "both"), [("in", "both"), ("y", "both")], false),
    ] {
        let mut state = upgraded();
        by_file(&mut state, &[declaring(&[("in", "send")])]);
        by_hand(&mut state, &declaring(&[("in", "send"), added]));
        let found = overwritten(&state, &declaring(&plan));
        assert_eq!(found.iter().any(|one| one.is_emergency), is_emergency, "{plan:?}: {found:?}");
    }
}

#[test]
fn a_member_does_not_reopen_a_folder_that_its_group_has_closed() {
    let declared = |way: &str| json!({"folders": [{"path": "x", "direction": way, "title": "", "names": []}]});
    for (top, is_emergency) in [(json!(["list", "read", "write"]), true), (json!(["list"]), false)] {
        let mut state = upgraded();
        let rights = setting(json!({"rights": [{"folder": "", "rights": top}]}));
        by_file(&mut state, &[group(json!({"folders": []})), setting(json!({"groups": ["g"]})), rights]);
        by_hand(&mut state, &group(declared("collect")));
        let found = overwritten(&state, &setting(declared("both")));
        assert_eq!(found.iter().any(|one| one.is_emergency), is_emergency, "{top}: {found:?}");
    }
}

#[test]
fn a_folder_of_a_group_stays_closed_for_one_member() {
    let declared = |way: &str| json!({"folders": [{"path": "x", "direction": way, "title": "", "names": []}]});
    let top = json!({"folder": "", "rights": ["list"]});
    for (file, hand) in [
        (json!({"folders": []}), declared("collect")),
        (json!({"rights": [top]}), json!({"rights": [top, {"folder": "x", "rights": ["list"]}]})),
    ] {
        let mut state = upgraded();
        let member = [setting(json!({"groups": ["g"]})), setting(json!({"rights": [top]}))];
        by_file(&mut state, &[&[group(declared("both"))][..], &member].concat());
        by_hand(&mut state, &setting(hand));
        let found = overwritten(&state, &setting(file));
        assert!(found.iter().any(|one| one.is_emergency), "{found:?}");
    }
}
