//! Folders that the settings declare or give rights on, and delegates for groups.

use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::common::{CREATED_MS, account, finish_upload, name, open_upload, path, three_nodes};
use crate::folders::{begin, sent};

pub(crate) fn declared(at: &str, direction: FolderDirection, names: &[&str]) -> DeclaredFolder {
    let names = names.iter().map(ToString::to_string).collect();
    DeclaredFolder { path: path(at), direction, title: at.to_uppercase(), names }
}

fn rule(folder: &str, rights: &[Right]) -> FolderRights {
    FolderRights { folder: folder.to_owned(), rights: rights.to_vec() }
}

/// `ann` gets `in` from her group, and declares `out/2026` herself.
fn declaring() -> State {
    let mut state = three_nodes();
    let of_group = vec![
        StoredSetting::Folders(vec![declared("in", FolderDirection::Send, &["*.pgp", "?.zip"])]),
        StoredSetting::Rights(vec![rule("", &[Right::List]), rule("hidden", &[]), rule("work", &Right::ALL)]),
    ];
    let own = vec![
        StoredSetting::Groups(vec![name("payers")]),
        StoredSetting::Folders(vec![declared("out/2026", FolderDirection::Collect, &[])]),
    ];
    crate::automation::apply(&mut state, [begin(), group("payers", of_group), with("ann", own)]);
    state
}

fn names(state: &State, folder: &str, after: Option<&str>) -> Vec<String> {
    state.list_folder(&name("ann"), folder, after).map(|(name, _)| name.to_owned()).collect()
}

fn move_to(from: &str, to: &str) -> Command {
    let account = name("ann");
    let replaces = Replaces::Nothing;
    Command::Files(MoveEntry(MoveEntry {
        account,
        from: path(from),
        to: path(to),
        replaces,
        now_ms: CREATED_MS,
        expected: None,
        source_sha256: None,
    }))
}

fn is_refused(state: &mut State, command: &Command) -> bool {
    matches!(state.apply(command), Err(Rejection::Files(NameNotAccepted { .. })))
}

#[test]
fn named_folders_exist_without_being_stored() {
    let mut state = declaring();
    let ann = name("ann");
    assert_eq!(names(&state, "", None), ["in", "out", "work"]);
    assert_eq!(names(&state, "out", None), ["2026"]);
    assert_eq!(state.files.usage(&ann).folders, 0);
    assert!(matches!(state.apply(&sent("ann", "out", 1, 1)), Err(Rejection::Files(PathIsFolder { .. }))));
    assert!(matches!(state.apply(&move_to("work", "more")), Err(Rejection::Files(NoSuchFile { .. }))));

    state.apply(&sent("ann", "in/a.pgp", 1, 1)).unwrap();
    state.apply(&sent("ann", "notes", 2, 1)).unwrap();
    assert_eq!(names(&state, "", None), ["in", "notes", "out", "work"]);
    assert_eq!(names(&state, "", Some("notes")), ["out", "work"]);
    let account = ann.clone();
    let properties = Vec::new();
    let touch = ChangeProperties {
        account,
        path: "out".to_owned(),
        client_modified_ms: Some(7),
        properties,
        now_ms: CREATED_MS,
    };
    state.apply(&Command::Files(ChangeProperties(touch))).unwrap();
    assert_eq!(state.folder(&ann, "out").unwrap().record().modified_ms, 7);

    // Only what was stored outlives the settings.
    state.apply(&with("ann", vec![StoredSetting::Groups(Vec::new()), StoredSetting::Folders(Vec::new())])).unwrap();
    assert_eq!(names(&state, "", None), ["in", "notes", "out"]);
    state.check_invariants().unwrap();
}

#[test]
fn a_stored_file_or_another_spelling_hides_a_named_folder() {
    let mut state = three_nodes();
    let rights = StoredSetting::Rights(vec![rule("in/new", &Right::ALL), rule("\u{e4}", &Right::ALL)]);
    let commands = [begin(), account("ann"), sent("ann", "in", 1, 1), sent("ann", "a\u{308}/x", 2, 1)];
    crate::automation::apply(&mut state, commands);
    state.apply(&with("ann", vec![rights])).unwrap();
    assert_eq!(names(&state, "", None), ["a\u{308}", "in"]);
    assert!(state.file(&name("ann"), &path("in")).is_some() && !state.folder_exists(&name("ann"), "in/new"));
}

#[test]
fn a_rule_can_name_a_file_or_the_new_name_of_a_folder() {
    let mut state = declaring();
    let rights = vec![rule("work", &Right::ALL), rule("state/now.txt", &Right::ALL)];
    state.apply(&with("ann", vec![StoredSetting::Rights(rights)])).unwrap();
    assert_eq!(names(&state, "", None), ["in", "out", "state", "work"]);
    assert!(names(&state, "state", None).is_empty());
    crate::automation::apply(&mut state, [sent("ann", "state/now.txt", 1, 1), sent("ann", "tmp/a", 2, 1)]);
    assert!(matches!(state.apply(&move_to("tmp", "out")), Err(Rejection::ConditionFailed)));
    state.apply(&move_to("tmp", "work")).unwrap();
    assert_eq!(names(&state, "work", None), ["a"]);
    state.check_invariants().unwrap();
}

#[test]
fn a_file_does_not_slip_into_an_implied_folder_of_its_own_name() {
    let mut state = declaring();
    state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
    assert!(matches!(state.apply(&sent("ann", "work/work", 1, 1)), Err(Rejection::Routes(NotRouted { .. }))));
    crate::automation::apply(&mut state, [sent("ann", "work/a", 2, 1), sent("ann", "work/work", 3, 1)]);

    let rights = StoredSetting::Rights(vec![rule("pay/pay", &Right::ALL)]);
    crate::automation::apply(&mut state, [with("ann", vec![rights]), sent("ann", "pay/pay", 4, 1)]);
}

#[test]
fn a_file_takes_the_name_of_a_folder_that_only_a_rule_implies() {
    let mut state = declaring();
    let ann = name::<flotilla_model::AccountName>("ann");
    let ruled = ["stored", "moved", "copied", "parent/below"].map(|folder| rule(folder, &Right::ALL));
    let rights = with("ann", vec![StoredSetting::Rights(ruled.to_vec())]);
    crate::automation::apply(&mut state, [rights, sent("ann", "a", 1, 1)]);
    let copy = CopyEntry {
        account: ann.clone(),
        from: path("a"),
        to: path("copied"),
        replaces: Replaces::Nothing,
        is_shallow: false,
        now_ms: CREATED_MS,
        source_sha256: None,
    };
    for (file, command) in [
        ("stored", sent("ann", "stored", 2, 1)),
        ("parent", sent("ann", "parent", 3, 1)),
        ("copied", Command::Files(CopyEntry(copy))),
        ("moved", move_to("a", "moved")),
    ] {
        assert!(state.folder_exists(&ann, file), "{file}");
        state.apply(&command).unwrap();
        assert!(state.file(&ann, &path(file)).is_some(), "{file}");
    }
    state.check_invariants().unwrap();
}

#[test]
fn no_folder_is_implied_while_older_nodes_apply_the_log() {
    let mut state = three_nodes();
    state.apply(&with("ann", vec![StoredSetting::Rights(vec![rule("in", &Right::ALL)])])).unwrap();
    assert!(names(&state, "", None).is_empty());
    state.apply(&begin()).unwrap();
    assert_eq!(names(&state, "", None), ["in"]);
}

#[test]
fn a_direction_gives_rights_unless_a_rule_names_the_folder() {
    let mut state = declaring();
    let ann = name("ann");
    let shown = |state: &State| -> Vec<String> {
        let folders = partners::folders_of(state, &ann, &|right, path| state.allows(&ann, right, path));
        folders.iter().map(|one| format!("{} {:?} {}", one.path, one.rights, one.group.is_some())).collect()
    };
    assert_eq!(
        shown(&state),
        ["out/2026 [List, Read] false", "in [List, Write] true", "work [List, Read, Write, Delete, Rename] false"]
    );
    state.apply(&with("ann", vec![StoredSetting::Rights(vec![rule("", &[]), rule("in", &[Right::Write])])])).unwrap();
    assert_eq!(shown(&state), ["in [Write] true"]);
}

#[test]
fn a_folder_refuses_other_names_on_every_way_of_the_partner() {
    let mut state = declaring();
    for (blob, (file, is_accepted)) in (1..).zip([
        ("in/A.PGP", true),
        ("in/ab.zip", false),
        ("in/sub/a.csv", false),
        ("in/b.part", true),
        ("work/d/a", true),
    ]) {
        assert_eq!(is_refused(&mut state, &sent("ann", file, blob, 1)), !is_accepted, "{file}");
    }
    for (from, to) in
        [("in/b.part", "in/b.csv"), ("in/A.PGP", "in/a.csv"), ("work/d/a", "in/a"), ("work/d", "in/d.pgp")]
    {
        assert!(is_refused(&mut state, &move_to(from, to)), "{to}");
    }
    for (from, to) in [("in/b.part", "in/sub/b.pgp"), ("in/sub", "in/other"), ("in/other", "work/other")] {
        state.apply(&move_to(from, to)).unwrap();
    }
    state.apply(&open_upload("ann", 1, "in/c.csv", 0)).unwrap();
    assert!(is_refused(&mut state, &finish_upload("ann", 1, "in/c.csv", 0, 9)));

    // The names of an owner also bind the accounts with which it shares the folder.
    let share = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("box", "ann", "in")]);
    state.apply(&group("senders", vec![share])).unwrap();
    state.apply(&with("bob", vec![StoredSetting::Groups(vec![name("senders")])])).unwrap();
    assert!(is_refused(&mut state, &sent("bob", "box/a.csv", 10, 1)));
    state.apply(&sent("bob", "box/a.pgp", 10, 1)).unwrap();
    state.check_invariants().unwrap();
}

#[test]
fn a_delegate_loses_a_removed_group() {
    let mut state = three_nodes();
    let corp = name::<GroupName>("corp");
    let mut delegate = crate::people_of_accounts::delegate("dora", &[]);
    if let Command::Administrators(PutAdministrator { groups, .. }) = &mut delegate {
        groups.push(corp.clone());
    }
    assert_eq!(EncodedCommand::new(&delegate).decode().as_ref(), Some(&delegate));
    state.apply(&begin()).unwrap();
    assert!(matches!(state.apply(&delegate), Err(Rejection::Partners(NoSuchGroup { .. }))));
    let member = |groups| with("ann", vec![StoredSetting::Groups(groups)]);
    crate::automation::apply(&mut state, [group("corp", Vec::new()), delegate, member(vec![corp.clone()])]);
    assert!(state.administrators.delegated_groups(&name("dora")).contains(&corp));
    assert_eq!(state.partners.accounts_in(&corp).count(), 1);

    let removal = Command::Partners(RemovePartnerGroup { name: corp, expected_version: None });
    crate::automation::apply(&mut state, [member(Vec::new()), removal, group("corp", Vec::new())]);
    assert!(state.administrators.delegated_groups(&name("dora")).is_empty());
}
