//! Rights on folders that were taken away by hand.

use proptest::prelude::*;

use super::*;

#[test]
fn only_the_opening_of_a_folder_that_was_declared_by_hand_is_an_emergency() {
    let declaring = |folders: &[(&str, &str)]| setting(declaring(folders));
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

const PATHS: [&str; 4] = ["", "x", "x/s", "y"];

/// A drawn value of `rights` or `folders` for the account or its group, or the account's membership.
fn drawn_change() -> impl Strategy<Value = Command> {
    let rights = prop::sample::select(vec![json!([]), json!(["list"]), json!(["list", "write"]), json!(Right::ALL)]);
    let rules = prop::collection::btree_map(prop::sample::select(&PATHS[..]), rights, 0..3).prop_map(|rules| {
        let rows = rules.into_iter().map(|(folder, rights)| json!({"folder": folder, "rights": rights}));
        json!({"rights": rows.collect::<Vec<_>>()})
    });
    let direction = prop::sample::select(&FolderDirection::ALL[..]);
    let folders = prop::collection::btree_map(prop::sample::select(&PATHS[1..]), direction, 0..3).prop_map(|folders| {
        let rows =
            folders.into_iter().map(|(path, way)| json!({"path": path, "direction": way, "title": "", "names": []}));
        json!({"folders": rows.collect::<Vec<_>>()})
    });
    let value = prop_oneof![rules, folders];
    let groups = prop::sample::select(vec![json!({"groups": []}), json!({"groups": ["g"]})]);
    prop_oneof![3 => value.clone().prop_map(setting), 3 => value.prop_map(group), 1 => groups.prop_map(setting)]
}

/// The commands of a file that describes the account and the group as they are in `state`.
fn export_of(state: &State) -> Vec<Command> {
    let own = state.settings_of(&name("a")).without_groups();
    let shared = state.settings_of_group(state.partners.groups().get(&name::<GroupName>("g")).unwrap());
    vec![
        group(json!({"rights": shared.rights()})),
        group(json!({"folders": shared.own_folders()})),
        setting(json!({"rights": own.rights()})),
        setting(json!({"folders": own.own_folders()})),
        setting(json!({"groups": own.groups()})),
    ]
}

/// The rights of the account, and those of the group, that `state` has and `other` lacks.
fn rights_beyond(state: &State, other: &State) -> [Vec<(Right, &'static str)>; 2] {
    let settings = |state| -> [AccountSettings<'_>; 2] {
        let row = State::settings_of_group(state, state.partners.groups().get(&name::<GroupName>("g")).unwrap());
        [State::settings_of(state, &name("a")), row]
    };
    let places = || PATHS.into_iter().flat_map(|path| Right::ALL.map(|right| (right, path)));
    [0, 1].map(|of| {
        let has = |state, (right, path): (Right, &str)| settings(state)[of].allows(right, path);
        places().filter(|place| has(state, *place) && !has(other, *place)).collect()
    })
}

fn file_stops(state: &State, file: &[Command]) -> bool {
    let after = after(state, file);
    let review = ManualReview::new(state, &after, NOW_MS);
    let items = [ConfigurationItem::Account(name("a")), ConfigurationItem::Group(name("g"))];
    items.iter().flat_map(|item| review.of(item)).any(|change| change.is_emergency)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn a_file_stops_exactly_if_it_gives_back_a_right(
        start in prop::collection::vec(drawn_change(), 0..6),
        hand in drawn_change(),
        edit in drawn_change(),
    ) {
        let mut former = upgraded();
        by_file(&mut former, &[&[group(json!({"folders": []})), setting(json!({"groups": ["g"]}))], &start[..]].concat());
        let mut state = former.clone();
        by_hand(&mut state, &hand);
        let taken = rights_beyond(&former, &state);
        let mut file = export_of(&former);
        prop_assert_eq!(file_stops(&state, &file), taken.iter().any(|rights| !rights.is_empty()));

        file.push(edit);
        let gained = rights_beyond(&after(&state, &file), &state);
        let is_given_back = taken.iter().zip(&gained).any(|(taken, gained)| gained.iter().any(|one| taken.contains(one)));
        prop_assert!(is_given_back || !file_stops(&state, &file));
    }
}

#[test]
fn a_file_may_open_a_new_folder_below_a_restriction_that_it_keeps() {
    let rules = |rows: &[(&str, &str)]| {
        let rows = rows.iter().map(|(folder, right)| json!({"folder": folder, "rights": [right]}));
        setting(json!({"rights": rows.collect::<Vec<_>>()}))
    };
    let mut state = upgraded();
    by_file(&mut state, &[rules(&[("", "write"), ("x", "write")])]);
    by_hand(&mut state, &rules(&[("", "list")]));
    assert!(!stops(&state, &rules(&[("", "list"), ("y", "write")])));
    assert!(stops(&state, &rules(&[("", "list"), ("x", "write")])));
    assert!(stops(&state, &rules(&[("", "read"), ("y", "write")])));
}

#[test]
fn a_staged_file_does_not_reopen_a_folder_that_its_group_closes_meanwhile() {
    let declared = |way: &str| json!({"folders": [{"path": "x", "direction": way, "title": "", "names": []}]});
    let mut state = upgraded();
    by_file(&mut state, &[group(declared("both")), setting(json!({"groups": ["g"]}))]);
    let commit = staged_file(&mut state, &[setting(declared("both"))]);
    by_hand(&mut state, &group(declared("collect")));
    let refusal = state.apply(&commit).unwrap_err().to_string();
    assert!(refusal.contains("was changed by hand after the file was compared"), "{refusal}");
}

fn declaring(folders: &[(&str, &str)]) -> Value {
    let rows = folders.iter().map(|(path, way)| json!({"path": path, "direction": way, "title": "", "names": []}));
    json!({"folders": rows.collect::<Vec<_>>()})
}

fn only_listing() -> Value {
    json!({"rights": [{"folder": "", "rights": ["list"]}]})
}

#[test]
fn a_file_may_widen_a_group_that_a_member_has_joined_by_hand() {
    let mut state = upgraded();
    by_file(&mut state, &[group(only_listing()), group(declaring(&[("x", "collect")]))]);
    by_hand(&mut state, &setting(json!({"groups": ["g"]})));
    assert!(!stops(&state, &group(declaring(&[("x", "both")]))));
    assert!(stops(&state, &setting(json!({"groups": []}))));
}

#[test]
fn a_removed_folder_is_not_reopened_through_its_parent() {
    let mut state = upgraded();
    by_file(&mut state, &[setting(only_listing()), setting(declaring(&[("x/s", "both")]))]);
    by_hand(&mut state, &setting(declaring(&[])));
    assert!(stops(&state, &setting(declaring(&[("x", "both")]))));
    assert!(stops(&state, &setting(json!({"rights": []}))));
    assert!(!stops(&state, &setting(declaring(&[("y", "both")]))));
}
