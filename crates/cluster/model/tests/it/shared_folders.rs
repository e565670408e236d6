//! Folders that one account shares with others.

use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::common::{CREATED_MS, account, name, path, three_nodes};
use crate::folders::{begin, sent};

pub(crate) fn shared(called: &str, owner: &str, folder: &str) -> SharedFolder {
    let rights = vec![Right::List, Right::Read, Right::Write];
    SharedFolder { name: path(called), owner: name(owner), folder: path(folder), rights }
}

/// `bank` shares `out/prices` as `prices` with `ann` and `bob`.
fn sharing() -> State {
    let mut state = three_nodes();
    state.apply(&begin()).unwrap();
    state.apply(&account("bank")).unwrap();
    let folders = StoredSetting::SharedFolders(vec![shared("prices", "bank", "out/prices")]);
    state.apply(&group("dealers", vec![folders])).unwrap();
    for member in ["ann", "bob"] {
        state.apply(&with(member, vec![StoredSetting::Groups(vec![name("dealers")])])).unwrap();
    }
    state
}

fn names(state: &State, account: &str, folder: &str) -> Vec<String> {
    state.list_folder(&name(account), folder, None).map(|(name, _)| name.to_owned()).collect()
}

fn move_to(account: &str, from: &str, to: &str) -> Command {
    let account = name(account);
    let replaces = Replaces::FileOrFolder;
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

#[test]
fn a_file_uploaded_by_one_member_is_visible_to_all() {
    let mut state = sharing();
    state.apply(&sent("ann", "a", 1, 10)).unwrap();
    state.apply(&sent("ann", "z", 2, 10)).unwrap();
    state.apply(&sent("ann", "prices/today", 3, 30)).unwrap();
    assert_eq!(names(&state, "ann", ""), ["a", "prices", "z"]);
    assert_eq!(names(&state, "bob", ""), ["prices"]);
    assert_eq!(names(&state, "bob", "prices"), ["today"]);
    assert_eq!(state.file(&name("bob"), &path("prices/today")).unwrap().blob, BlobId(3));
    assert_eq!(state.file(&name("bank"), &path("out/prices/today")).unwrap().blob, BlobId(3));
    // The owner's quota applies, and the log names the account that sent the file.
    let used = ["bank", "ann", "bob"].map(|account| state.files.usage(&name(account)).bytes);
    assert_eq!(used, [30, 20, 0]);
    let transfer = state.transfers.last().unwrap().1;
    assert_eq!((transfer.account.as_str(), transfer.path.as_str()), ("ann", "prices/today"));

    // Files move into the shared folder and out of it.
    state.apply(&move_to("ann", "a", "prices/a")).unwrap();
    state.apply(&move_to("bob", "prices/today", "mine")).unwrap();
    assert_eq!(names(&state, "bank", "out/prices"), ["a"]);
    assert_eq!(names(&state, "bob", ""), ["mine", "prices"]);
    state.check_invariants().unwrap();

    // An account that leaves the group loses the folder.
    state.apply(&with("ann", vec![StoredSetting::Groups(Vec::new())])).unwrap();
    assert_eq!(names(&state, "ann", ""), ["z"]);
}

#[test]
fn an_existing_folder_hides_a_share_with_the_same_name() {
    let mut state = sharing();
    state.apply(&account("eve")).unwrap();
    state.apply(&sent("eve", "prices/mine", 1, 10)).unwrap();
    state.apply(&with("eve", vec![StoredSetting::Groups(vec![name("dealers")])])).unwrap();
    assert_eq!(
        (names(&state, "eve", ""), names(&state, "eve", "prices")),
        (vec!["prices".into()], vec!["mine".into()])
    );
    assert!(state.allows(&name("eve"), Right::Delete, "prices/mine"));
    assert!(state.hidden_share_warnings(&name("eve")).concat().starts_with("eve has its own /prices,"));
    state.apply(&move_to("eve", "prices", "old")).unwrap();
    assert!(state.hidden_share_warnings(&name("eve")).is_empty());
    assert_eq!(
        (names(&state, "eve", ""), names(&state, "eve", "prices")),
        (vec!["old".into(), "prices".into()], vec![])
    );
}

#[test]
fn a_shared_folder_cannot_be_moved_or_removed() {
    let mut state = sharing();
    let remove = |account: &str, folder: &str| {
        Command::Files(RemoveFolder {
            account: name(account),
            path: path(folder),
            with_contents: true,
            now_ms: CREATED_MS,
        })
    };
    state.apply(&sent("ann", "x/y", 1, 10)).unwrap();
    for refused in [
        remove("ann", "prices"),
        remove("bank", "out"),
        remove("bank", "out/prices"),
        move_to("ann", "prices", "mine"),
        move_to("bank", "out", "old"),
        move_to("ann", "x", "prices"),
        Command::Partners(RemoveAccount { name: name("bank") }),
    ] {
        let refusal = state.apply(&refused).unwrap_err();
        assert!(matches!(refusal, Rejection::Files(FolderShared { .. })), "{refused:?}: {refusal}");
    }
    // A folder cannot be moved into itself through another share either.
    state.apply(&sent("ann", "prices/sub/f", 2, 10)).unwrap();
    let folders = vec![shared("prices", "bank", "out/prices"), shared("all", "bank", "out")];
    state.apply(&group("dealers", vec![StoredSetting::SharedFolders(folders)])).unwrap();
    assert_eq!(state.apply(&move_to("ann", "prices/sub", "all/prices/sub/below")), Err(IntoItself.into()));
    state.apply(&group("dealers", vec![StoredSetting::SharedFolders(Vec::new())])).unwrap();
    state.apply(&move_to("bank", "out", "old")).unwrap();
    state.check_invariants().unwrap();
}

#[test]
fn both_share_rights_and_account_rights_apply() {
    let mut state = sharing();
    let ann = name("ann");
    let may = |state: &State, right, path| state.allows(&ann, right, path);
    assert!(may(&state, Right::Write, "prices/x") && !may(&state, Right::Delete, "prices/x"));
    assert!(may(&state, Right::Delete, "x") && !state.allows_within(&ann, Right::Delete, "prices"));
    let rights = vec![FolderRights { folder: "prices".to_owned(), rights: vec![Right::List, Right::Delete] }];
    state.apply(&with("ann", vec![StoredSetting::Rights(rights)])).unwrap();
    assert!(!may(&state, Right::Write, "prices/x") && !may(&state, Right::Delete, "prices/x"));
    assert!(may(&state, Right::List, "prices/x"));
}

#[test]
fn a_lock_applies_to_all_members() {
    let mut state = sharing();
    state.apply(&sent("ann", "prices/today", 3, 30)).unwrap();
    let lock = |path: &str| Lock {
        path: path.to_owned(),
        is_deep: true,
        is_shared: false,
        owner: "me".to_owned(),
        expires_ms: CREATED_MS + 60_000,
    };
    let put = |account: &str, token, path| {
        Command::Files(LockEntry {
            account: name(account),
            token: LockToken(token),
            lock: lock(path),
            now_ms: CREATED_MS,
        })
    };
    state.apply(&put("ann", 1, "prices/today")).unwrap();
    assert!(matches!(state.apply(&put("bob", 2, "prices")), Err(Rejection::Files(Locked { .. }))));
    let seen = |state: &State, account: &str| -> Vec<String> {
        state.locks_of(&name(account)).map(|(_, lock)| lock.path.clone()).collect()
    };
    assert_eq!(seen(&state, "bob"), ["prices/today"]);
    assert_eq!(seen(&state, "bank"), ["out/prices/today"]);
    let unlock =
        |account: &str| Command::Files(Unlock { account: name(account), token: LockToken(1), now_ms: CREATED_MS });
    state.apply(&unlock("bob")).unwrap();
    assert_eq!(state.apply(&unlock("ann")), Err(NoSuchLock.into()));
    state.apply(&put("bank", 3, "")).unwrap();
    assert_eq!(seen(&state, "ann"), ["prices"]);
}

#[test]
fn a_folder_that_cannot_be_shared_is_refused() {
    let mut state = sharing();
    state.apply(&sent("bank", "f", 1, 10)).unwrap();
    let put = |folder| group("others", vec![StoredSetting::SharedFolders(vec![folder])]);
    let no_account = Err(Rejection::Partners(NoSuchAccount { name: name("x") }));
    assert_eq!(state.apply(&put(shared("a", "x", "a"))), no_account);
    assert!(matches!(state.apply(&put(shared("a", "bank", "f"))), Err(Rejection::Files(ParentIsFile { .. }))));
    assert!(matches!(state.apply(&put(shared("a", "bank", "f/g"))), Err(Rejection::Files(ParentIsFile { .. }))));
    // Ann cannot share a folder that belongs to the bank.
    assert!(matches!(state.apply(&put(shared("a", "ann", "prices"))), Err(Rejection::Files(NoSuchFolder { .. }))));
    let own = with("ann", vec![StoredSetting::SharedFolders(vec![shared("a", "bank", "a")])]);
    assert_eq!(state.apply(&own), Err(Rejection::NestedCommand));
}
