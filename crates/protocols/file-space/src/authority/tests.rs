//! Tests each operation under each kind of rule. `tests/cluster/rules` combines the rules with the protocols.

use flotilla_model::{
    AccountName, ActionKind, AdmitMember, Authority, BlobId, Command, CreateCluster, FilePath, FileStored,
    FolderRights, Lock, LockEntry, LockToken, MemberRole, NodeId, Password, Protocol, PutAccount, PutCondition,
    PutKindRoute, PutPartnerGroup, Release, Replaces, Right, Sha256, SharedFolder, State, Step, StoredSetting,
    parameter_names,
};

use super::rights::Rights;
use super::{Operation, contents, locks};

fn ann() -> AccountName {
    AccountName::parse("ann").unwrap()
}

fn path(text: &str) -> FilePath {
    FilePath::parse(text).unwrap()
}

fn stored(account: AccountName, file: &str, blob: u128) -> Command {
    let now_ms = 1000;
    Command::from(FileStored {
        account,
        path: path(file),
        blob: BlobId(blob),
        length: 10,
        sha256: Sha256([0; 32]),
        holders: vec![NodeId(1)],
        node: NodeId(1),
        protocol: Protocol::Sftp,
        remote: String::new(),
        condition: PutCondition::Any,
        started_ms: now_ms,
        now_ms,
    })
}

/// A state with the account `ann`, some files, and rules such as `in=lw` (one letter per right).
fn state(rules: &str) -> State {
    let rule = |rule: &str| {
        let (folder, letters) = rule.split_once('=').unwrap();
        let rights = Right::ALL.into_iter().zip("lrwdm".chars()).filter(|(_, letter)| letters.contains(*letter));
        FolderRights { folder: folder.to_owned(), rights: rights.map(|(right, _)| right).collect() }
    };
    let parameters = vec![(parameter_names::FORMATS.to_owned(), Release::newest().to_string())];
    let now_ms = 1000;
    let enabled = None;
    let quota_bytes = Some(Some(100));
    let quota_files = None;
    let expected_version = None;
    let password_hash = Some("hash".to_owned());
    let account = PutAccount {
        password: password_hash.map(Password::Hash),
        enabled,
        quota_bytes,
        quota_files,
        expected_version,
        ..PutAccount::new(ann(), now_ms)
    };
    let mut commands = vec![
        Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters, now_ms }),
        Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: "one".to_owned(),
            role: MemberRole::Full,
            mesh_address: "one:1".to_owned(),
            admin_url: String::new(),
            transfer_url: String::new(),
            authority: Authority {
                fingerprint: "one".to_owned(),
                certificate_pem: String::new(),
                node: None,
                added_ms: now_ms,
            },
            zone: None,
            now_ms,
        })),
        Command::Partners(PutAccount(PutAccount {
            settings: vec![StoredSetting::Rights(rules.split_whitespace().map(rule).collect())],
            ..account
        })),
    ];
    let files = ["in/a", "in/a.tmp", "in/old/b", "out/c", "Vertr\u{e4}ge/d"];
    commands.extend((1..).zip(files).map(|(blob, file)| stored(ann(), file, blob)));
    let mut state = State::default();
    for command in &commands {
        state.apply(command).unwrap();
    }
    state
}

fn operation(text: &str) -> Operation {
    let words: Vec<&str> = text.split(' ').collect();
    let from = words[1].to_owned();
    let replaces = if words.len() > 3 { Replaces::FileOrFolder } else { Replaces::File };
    match words[0] {
        "inspect" => Operation::Inspect(from),
        "enter" => Operation::Enter(from),
        "list" => Operation::List(from),
        "read" => Operation::Read(from),
        "zip" => Operation::ReadTrees { folder: String::new(), names: vec![from] },
        "write" => {
            Operation::Write { path: path(&from), length: words.get(2).map_or(0, |bytes| bytes.parse().unwrap()) }
        }
        "piece" => Operation::SendPiece { path: path(&from), length: 0 },
        "mkdir" => Operation::MakeFolder(path(&from)),
        "remove" => Operation::Remove(path(&from)),
        "move" => Operation::Move { from: path(&from), to: path(words[2]), replaces },
        "copy" => Operation::Copy { from: path(&from), to: path(words[2]), replaces, is_shallow: false },
        "date" => Operation::Annotate(from),
        "lock" => Operation::Lock { path: from, is_deep: true },
        other => panic!("{other}"),
    }
}

fn decide(state: &State, text: &str, named: &[LockToken]) -> &'static str {
    let account = &ann();
    let operation = operation(text).normalised(state, &ann()).unwrap();
    let checked = Rights::of(state, state.login(account).unwrap())
        .check(&operation)
        .and_then(|()| contents::check(state, account, &operation));
    let checked = checked.and_then(|()| locks::check(state, account, &operation, named));
    checked.map_or_else(|problem| problem.code().code, |()| "allowed")
}

#[test]
fn an_operation_needs_rights_on_everything_that_it_touches() {
    for (rules, operation, expected) in [
        ("in=", "inspect in", "allowed"),
        ("in=", "inspect in/a", "no-right"),
        ("in=", "inspect in/missing", "no-right"),
        ("in=", "remove in/missing", "no-right"),
        ("in=l", "remove in/missing", "not-found"),
        ("in=", "enter in", "no-right"),
        ("= in/old=w", "enter in", "allowed"),
        ("in=w", "inspect in/a", "allowed"),
        ("in=rw", "list in", "no-right"),
        ("in=lw", "read in/a", "no-right"),
        ("in=r", "zip in/a", "allowed"),
        ("in=r", "zip in", "no-right"),
        ("in/old=l", "zip in", "no-right"),
        ("in=r", "copy in x", "no-right"),
        ("in=lr", "copy in x", "allowed"),
        ("in=lr", "write in/x", "no-right"),
        ("in=lr", "date in/a", "no-right"),
        ("in=lr", "mkdir in/old", "folder-exists"),
        ("in=", "mkdir in/old", "no-right"),
        ("new=lw", "mkdir new", "allowed"),
        ("new=lr", "mkdir new", "folder-exists"),
        ("new=lrwdm", "remove new", "no-right"),
        ("new=lrwdm", "move new old", "no-right"),
        ("new=lw", "write new", "allowed"),
        ("in/old=lr", "lock in", "no-right"),
        ("=lr in=w", "piece x", "allowed"),
        ("=lr", "piece x", "no-right"),
        ("in/old=lrwm", "remove in", "no-right"),
        ("in=lw", "move in/a.tmp in/a", "allowed"),
        ("in=lw", "move in/a in/b", "no-right"),
        ("in=lw", "move in/a.tmp out/a", "no-right"),
        ("in=lw", "move in/a.tmp in/old folders", "no-right"),
        ("in=lw", "copy out/c in/old folders", "no-right"),
        ("in=lwd", "copy out/c in/old folders", "allowed"),
        ("in=lm", "move in/a in/b", "allowed"),
        ("in=lm", "move in/a.tmp in/a", "no-right"),
        ("in=lwm", "move in/a out/a", "no-right"),
        ("in=lwm out=w", "move in/a out/a", "allowed"),
        ("in=rwm", "move in/old out/old", "no-right"),
        ("Vertra\u{308}ge=", "read Vertr\u{e4}ge/d", "no-right"),
        ("Vertr\u{e4}ge=", "write Vertra\u{308}ge/e", "no-right"),
        ("", "write x 50", "allowed"),
        ("", "write x 51", "quota-exceeded"),
        ("", "write in/a 60", "allowed"),
    ] {
        assert_eq!(decide(&state(rules), operation, &[]), expected, "{operation} under {rules}");
    }
}

#[test]
fn commands_replace_no_more_than_the_rights_allow() {
    for (rules, expected) in [("", Replaces::FileOrFolder), ("in=w", Replaces::File), ("in=m", Replaces::Nothing)] {
        let state = state(rules);
        assert_eq!(
            Rights::of(&state, state.login(&ann()).unwrap()).limit(&path("in/x"), Replaces::FileOrFolder),
            expected
        );
    }
}

#[test]
fn a_lock_blocks_every_change_unless_its_token_is_supplied() {
    let mut state = state("");
    let token = LockToken(1);
    let lock =
        Lock { path: "in/a".to_owned(), is_deep: false, is_shared: false, owner: String::new(), expires_ms: 9000 };
    state.apply(&Command::Files(LockEntry { account: ann(), token, lock, now_ms: 1000 })).unwrap();
    for change in
        ["write in/a", "date in/a", "remove in/a", "remove in", "move in x", "move out/c in/a", "copy out/c in/a"]
    {
        assert_eq!([decide(&state, change, &[]), decide(&state, change, &[token])], ["locked", "allowed"], "{change}");
    }
    for other in ["read in/a", "copy in/a x", "write in/b"] {
        assert_eq!(decide(&state, other, &[]), "allowed", "{other}");
    }
}

/// `ann` shares `in/old` as `ours` with `bob` and `eve`. `bob` has uploaded `ours/pay`, and his guard has not run yet.
fn with_unchecked_file() -> State {
    let share = SharedFolder { name: path("ours"), owner: ann(), folder: path("in/old"), rights: Right::ALL.to_vec() };
    let group = Command::Partners(PutPartnerGroup(PutPartnerGroup {
        name: "team".parse().unwrap(),
        settings: vec![StoredSetting::SharedFolders(vec![share])],
        quota_bytes: None,
        quota_files: None,
        expected_version: None,
        now_ms: 1000,
    }));
    let member = |name: &str| {
        Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("hash".to_owned())),
            settings: vec![StoredSetting::Groups(vec!["team".parse().unwrap()])],
            ..PutAccount::new(name.parse().unwrap(), 1000)
        }))
    };
    let route = Command::Routes(PutKindRoute {
        account: "bob".parse().unwrap(),
        kind: flotilla_model::KindPattern::parse("file.received").unwrap(),
        steps: vec![Step::Action { kind: ActionKind::Guard, settings: "{}".to_owned() }],
        lane: None,
        priority: None,
        expected_version: None,
    });
    let mut state = state("");
    for command in [group, member("bob"), member("eve"), route, stored("bob".parse().unwrap(), "ours/pay", 9)] {
        state.apply(&command).unwrap();
    }
    state
}

#[test]
fn only_its_sender_gets_an_unchecked_file_from_a_shared_folder() {
    let state = with_unchecked_file();
    for (account, text, is_refused) in [
        ("bob", "read ours/pay", false),
        ("bob", "zip ours", false),
        ("eve", "read ours/pay", true),
        ("eve", "copy ours/pay x", true),
        ("eve", "move ours/pay x", true),
        ("eve", "zip ours", true),
        ("eve", "read ours/b", false),
        ("eve", "list ours", false),
        ("ann", "read in/old/pay", true),
        ("ann", "copy in x", true),
        ("ann", "zip out", false),
        ("ann", "remove in/old/pay", false),
    ] {
        let refusal = contents::check(&state, &account.parse().unwrap(), &operation(text)).err();
        assert_eq!(refusal.map(|problem| problem.code().code), is_refused.then_some("file-held"), "{account}: {text}");
    }
}
