//! Further logins: their names, their limits, their sessions and their records.

use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::common::*;
use crate::ssh::put_key;

pub(crate) fn put(of: &str, called: &str) -> PutAccount {
    let login = Some(LoginOf { account: name(of), kind: LoginKind::Program });
    PutAccount { login, ..PutAccount::new(name(called), CREATED_MS) }
}

fn login(of: &str, called: &str, settings: Vec<StoredSetting>) -> Command {
    PutAccount(PutAccount { settings, ..put(of, called) }).into()
}

fn removal(of: &str, called: &str) -> Command {
    RemoveLogin { account: name(of), name: name(called) }.into()
}

fn logged_in(of: &str, by: &str, key: Option<&str>, at_ms: u64) -> Command {
    let row = Activity {
        account: name(of),
        kind: ActivityKind::Login,
        protocol: Protocol::Sftp,
        remote: "192.0.2.7".to_owned(),
        path: String::new(),
        target: key.map(str::to_owned),
        bytes: 0,
        fetched: None,
        failure: None,
        at_ms,
        login: None,
        client: None,
        file: None,
    };
    RecordActivity { rows: vec![row.by(&name(by))], now_ms: at_ms }.into()
}

fn sent_by(by: &str, file: Command) -> Command {
    let Command::Files(StoreFile(store)) = file else { panic!("{file:?}") };
    StoreFile(StoreFile { login: Some(name(by)), ..store }).into()
}

/// Applies each command as it comes out of the log.
#[track_caller]
fn apply(state: &mut State, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        let read = EncodedCommand::new(&command).decode().unwrap();
        assert_eq!(read, command);
        state.apply(&read).unwrap();
    }
}

pub(crate) fn fill(state: &mut State) {
    apply(state, [login("a", "erp@a", Vec::new()), logged_in("a", "erp@a", None, state.clock_ms())]);
}

/// The account `c` has the further logins `erp@c` and `ann@c`, and each of the three has a session.
fn cluster() -> State {
    let mut state = three_nodes();
    apply(
        &mut state,
        [crate::folders::begin(), account("c"), login("c", "erp@c", vec![]), login("c", "ann@c", vec![])],
    );
    for (number, who) in (1..).zip(["c", "erp@c", "ann@c"]) {
        let version = state.login(&name(who)).unwrap().row.version;
        apply(&mut state, [partner_session(who, number, version)]);
    }
    state
}

fn rights(folders: &[(&str, &[Right])]) -> StoredSetting {
    let rule =
        |(folder, rights): &(&str, &[Right])| FolderRights { folder: (*folder).to_owned(), rights: rights.to_vec() };
    StoredSetting::Rights(folders.iter().map(rule).collect())
}

#[test]
fn no_login_has_the_name_of_an_account_or_of_another_login() {
    let mut state = cluster();
    let taken = Rejection::from(LoginNameTaken { name: name("erp@c") });
    for (command, rejection) in [
        (account("erp@c"), taken.clone()),
        (account("ERP@c"), taken.clone()),
        (login("b", "erp@c", vec![]), taken.clone()),
        (login("c", "Erp@C", vec![]), taken.clone()),
        (login("c", "B", vec![]), SimilarAccount { name: name("b") }.into()),
        (login("erp@c", "x", vec![]), NoSuchAccount { name: name("erp@c") }.into()),
        (login("c", "x", vec![StoredSetting::SessionsMax(Some(1))]), NotOfLogin.into()),
        (RemoveAccount { name: name("erp@c") }.into(), NoSuchAccount { name: name("erp@c") }.into()),
        (removal("b", "erp@c"), NoSuchLogin { account: name("b"), name: name("erp@c") }.into()),
        (removal("c", "c"), NoSuchLogin { account: name("c"), name: name("c") }.into()),
    ] {
        assert_eq!(state.apply(&command), Err(rejection), "{command:?}");
    }
    let imported = NewAccount {
        name: name("ERP@C"),
        password_hash: Some("$argon2id$".to_owned()),
        enabled: true,
        quota_bytes: None,
        quota_files: None,
        settings: Vec::new(),
        keys: Vec::new(),
    };
    assert_eq!(partners::with_accounts(&state, &[imported], CREATED_MS).1, [(0, taken)]);
    assert_eq!(state.login_named(&name("ERP@C")).unwrap().name().as_str(), "erp@c");

    apply(&mut state, (2..partners::LOGINS_MAX).map(|number| login("c", &format!("n{number}"), vec![])));
    assert_eq!(state.apply(&login("c", "last", vec![])), Err(TooManyLogins { limit: 100 }.into()));
    state.check_invariants().unwrap();
}

#[test]
fn a_change_of_one_login_ends_only_its_sessions_and_the_account_covers_all() {
    let password = Some(Password::Hash("new".to_owned()));
    let of_account = PutAccount::new(name("c"), CREATED_MS);
    let disabling = |who: &str| cluster().login(&name(who)).unwrap().disabling(CREATED_MS);
    let cases: [(Command, &[&str]); 7] = [
        (PutAccount(PutAccount { password: password.clone(), ..put("c", "erp@c") }).into(), &["c", "ann@c"]),
        (PutAccount(disabling("erp@c")).into(), &["c", "ann@c"]),
        (removal("c", "erp@c"), &["c", "ann@c"]),
        (PutAccount(PutAccount { password, ..of_account.clone() }).into(), &["erp@c", "ann@c"]),
        (PutAccount(disabling("c")).into(), &["erp@c", "ann@c"]),
        (PutAccount(PutAccount { enabled: Some(false), ..of_account }).into(), &[]),
        (RemoveAccount { name: name("c") }.into(), &[]),
    ];
    for (command, left) in cases {
        let mut state = cluster();
        apply(&mut state, [command.clone()]);
        let names: Vec<_> = state.partners.sessions().values().map(|row| row.account.as_str()).collect();
        assert_eq!(names, left, "{command:?}");
        state.check_invariants().unwrap();
    }
}

#[test]
fn a_later_login_with_the_same_name_inherits_nothing() {
    for end in [removal("c", "erp@c"), RemoveAccount { name: name("c") }.into()] {
        let mut state = cluster();
        apply(&mut state, [put_key("erp@c", "one", ""), logged_in("c", "erp@c", Some("one"), CREATED_MS)]);
        let former = state.login(&name("erp@c")).unwrap().row.incarnation();
        // The second row is late, and belongs to the former login.
        apply(&mut state, [end, login("b", "erp@c", vec![]), logged_in("c", "erp@c", None, CREATED_MS)]);
        let later = state.login(&name("erp@c")).unwrap();
        assert!(later.row.incarnation() > former && later.last_use().is_none() && state.partners.ssh_keys().is_empty());
    }
}

#[test]
fn a_login_has_only_what_its_account_and_the_groups_allow() {
    use Right::{List, Read, Write};
    let mut state = cluster();
    let of_group = vec![
        rights(&[("", &[List]), ("in", &[List, Write]), ("out", &[List, Read])]),
        StoredSetting::ExpiresMs(Some(9)),
    ];
    let of_account = vec![
        StoredSetting::Groups(vec![name("banks")]),
        StoredSetting::Protocols(vec![Protocol::Https, Protocol::Sftp]),
        StoredSetting::CodeProtocols(vec![Protocol::Https]),
    ];
    let own = vec![
        rights(&[("", &Right::ALL), ("in", &[])]),
        StoredSetting::Protocols(vec![Protocol::Sftp, Protocol::Ftps]),
        StoredSetting::CodeProtocols(vec![Protocol::Sftp]),
        StoredSetting::ExpiresMs(Some(99)),
    ];
    apply(&mut state, [group("banks", of_group), with("c", of_account), login("c", "erp@c", own)]);
    let [erp, ann] = ["erp@c", "ann@c"].map(|who| state.login(&name(who)).unwrap());
    for (right, at, expected) in
        [(Read, "out/a", [true, true]), (Write, "out/a", [false, false]), (Write, "in/a", [false, true])]
    {
        assert_eq!([erp, ann].map(|login| login.allows(right, at)), expected, "{right:?} {at}");
    }
    assert_eq!([erp, ann].map(|login| login.allows_within(List, "")), [false, true]);
    assert_eq!((erp.protocols(), erp.expires_ms()), (vec![Protocol::Sftp], Some(9)));
    assert!(partners::asks_for_code(&state, erp.name(), Protocol::Https));
}

#[test]
fn a_folder_that_only_a_logins_rule_names_exists() {
    let mut state = cluster();
    apply(&mut state, [login("c", "ann@c", vec![rights(&[("", &[]), ("people/ann", &Right::ALL)])])]);
    let ann = state.login(&name("ann@c")).unwrap();
    let folders = partners::folders_of(&state, &name("c"), &|right, at| ann.allows(right, at));
    assert_eq!(folders.iter().map(|folder| folder.path.as_str()).collect::<Vec<_>>(), ["people/ann"]);
    apply(&mut state, [removal("c", "ann@c")]);
    assert!(!state.folder_exists(&name("c"), "people"));
}

#[test]
fn only_one_plain_address_counts_as_a_mail_address() {
    let mut state = cluster();
    for (contact, mail) in [
        ("ann@example.org", Some("ann@example.org")),
        ("Lee, Ann <ann@example.org>", Some("ann@example.org")),
        ("Ann Lee", None),
        ("ann@example.org, bob@example.org", None),
        ("Ann <ann@example.org>, Bob <bob@example.org>", None),
    ] {
        apply(&mut state, [login("c", "ann@c", vec![StoredSetting::Contact(contact.to_owned())])]);
        assert_eq!(state.login(&name("ann@c")).unwrap().mail(), mail);
    }
}

#[test]
fn records_name_the_login_and_survive_a_snapshot() {
    let mut state = cluster();
    let Command::Files(StoreFile(mut store)) = sent_by("erp@c", stored("c", "late", 2, 1)) else { unreachable!() };
    let later_ms = CREATED_MS + 7_200_000;
    store.file.protocol = Protocol::Sftp;
    store.file.now_ms = later_ms;
    apply(
        &mut state,
        [
            put_key("erp@c", "one", ""),
            logged_in("c", "erp@c", Some("one"), CREATED_MS),
            logged_in("c", "c", None, CREATED_MS),
        ],
    );
    apply(&mut state, [stored("c", "own", 3, 1), sent_by("ann@c", stored("c", "x", 1, 1)), StoreFile(store).into()]);
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    let read = State::decode_snapshot(&mut bytes.as_slice()).unwrap();
    assert_eq!(read.digest(), state.digest());

    let senders: Vec<_> = read.transfers.values().map(|row| row.login().map(AccountName::as_str)).collect();
    assert_eq!(senders, [None, Some("ann@c"), Some("erp@c")]);
    let actors: Vec<_> =
        read.tracking.activity().values().map(|row| (row.who(), row.login().map(AccountName::as_str))).collect();
    assert_eq!(actors, [("c", Some("erp@c")), ("c", None)]);
    let uses: Vec<_> =
        read.logins_of(&name("c")).map(|login| login.last_use().map(|last| (last.means, last.at_ms))).collect();
    assert_eq!(uses, [Some((LoginMeans::Password, CREATED_MS)), None, Some((LoginMeans::Key, later_ms))]);
    assert_eq!(read.partners.ssh_keys_of(&name("erp@c")).next().unwrap().used_ms, Some(CREATED_MS));
}

#[test]
fn the_audit_log_names_the_login_its_account_and_what_goes_with_it() {
    let mut state = cluster();
    for (command, operation, heading, text) in [
        (login("c", "bob@c", vec![]), "login.put", "Adds login bob@c of c.", "program"),
        (put_key("bob@c", "SHA256:k", ""), "ssh-key.put", "Adds SSH key SHA256:k of bob@c.", "10.0.0.0/8"),
        (removal("c", "bob@c"), "login.remove", "Removes login bob@c of c.", "SHA256:k"),
        (RemoveAccount { name: name("c") }.into(), "account.remove", "Removes account c.", "erp@c"),
    ] {
        state.apply(&attributed("password", &command)).unwrap();
        let row = state.audit.last().unwrap().1;
        assert_eq!((row.operation.as_str(), row.changes[0].heading().as_str()), (operation, heading));
        assert_eq!(row.changes[0].partners.accounts, ["c"]);
        assert!(format!("{:?}", row.changes[0].fields).contains(text), "{row:?}");
    }
}
