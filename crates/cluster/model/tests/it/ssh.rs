//! Partners' keys and second factors, and the cluster's host keys.

use flotilla_model::*;

use crate::common::{CREATED_MS, account, name, three_nodes};

/// A cluster whose upgrade is finished.
fn newest() -> State {
    let mut state = three_nodes();
    state.apply(&crate::folders::begin()).unwrap();
    state
}

pub(crate) fn key(fingerprint: &str, label: &str) -> SshKey {
    SshKey {
        fingerprint: fingerprint.to_owned(),
        public: "ssh-ed25519 AAAA".to_owned(),
        label: label.to_owned(),
        expires_ms: None,
        networks: vec!["10.0.0.0/8".to_owned()],
        added_by: "admin".to_owned(),
        added_ms: CREATED_MS,
        used_ms: None,
    }
}

pub(crate) fn change(of: &str, change: SshAccessChange) -> Command {
    ChangeSshAccess { account: name(of), change, now_ms: CREATED_MS }.into()
}

pub(crate) fn put_key(of: &str, fingerprint: &str, label: &str) -> Command {
    change(of, SshAccessChange::PutKey(key(fingerprint, label)))
}

/// The account `a` logs in with the key `one`.
pub(crate) fn login_with_key() -> Command {
    let login = Activity {
        account: name("a"),
        kind: ActivityKind::Login,
        protocol: Protocol::Sftp,
        remote: "192.0.2.7".to_owned(),
        path: String::new(),
        target: Some("one".to_owned()),
        bytes: 0,
        fetched: None,
        failure: None,
        at_ms: CREATED_MS + 5,
        login: None,
        client: None,
        file: None,
    };
    RecordActivity { rows: vec![login], now_ms: CREATED_MS + 5 }.into()
}

pub(crate) fn host_key(algorithm: &str, private: u8) -> SshHostKey {
    SshHostKey {
        algorithm: algorithm.to_owned(),
        fingerprint: format!("SHA256:{private}"),
        public: format!("{algorithm} AAAA"),
        private: Sealed(vec![private]),
        added_by: "admin".to_owned(),
        added_ms: CREATED_MS,
    }
}

#[test]
fn keys_are_scoped_to_their_account() {
    let mut state = newest();
    for command in
        [account("a"), account("b"), put_key("a", "one", "x"), put_key("a", "two", "y"), put_key("b", "one", "z")]
    {
        state.apply(&command).unwrap();
    }
    state.apply(&login_with_key()).unwrap();
    state.apply(&put_key("a", "one", "new label")).unwrap();
    let labels = |of: &str| {
        state.partners.ssh_keys_of(&name(of)).map(|key| (key.label.clone(), key.used_ms)).collect::<Vec<_>>()
    };
    let used = Some(CREATED_MS + 5);
    assert_eq!(labels("a"), [("new label".to_owned(), used), ("y".to_owned(), None)], "the time of its use stays");
    assert_eq!(labels("b"), [("z".to_owned(), None)]);
    state.apply(&RemoveAccount { name: name("a") }.into()).unwrap();
    assert_eq!(
        (state.partners.ssh_keys_of(&name("a")).count(), state.partners.ssh_keys_of(&name("b")).count()),
        (0, 1)
    );
    state.check_invariants().unwrap();
    let missing = change("b", SshAccessChange::RemoveKey { fingerprint: "two".to_owned() });
    assert_eq!(state.apply(&missing), Err(NoSuchSshKey { fingerprint: "two".to_owned() }.into()));
    let long = put_key("b", "three", &"x".repeat(9000));
    assert!(matches!(state.apply(&long), Err(Rejection::Partners(SshKeyTooLong { .. }))));
}

#[test]
fn a_code_works_only_once_and_the_first_one_confirms_the_factor() {
    let mut state = newest();
    let secret = Sealed(vec![1]);
    let spend = |step| change("a", SshAccessChange::SpendCode { secret: Sealed(vec![1]), step });
    for command in [account("a"), change("a", SshAccessChange::EnrolFactor { secret: secret.clone() })] {
        state.apply(&command).unwrap();
    }
    assert!(state.partners.second_factor(&name("a")).is_none(), "not confirmed");
    state.apply(&spend(7)).unwrap();
    assert!(state.partners.second_factor(&name("a")).is_some());
    assert_eq!(state.apply(&spend(7)), Err(CodeUsed.into()));
    assert_eq!(state.apply(&spend(6)), Err(CodeUsed.into()));
    let again = change("a", SshAccessChange::EnrolFactor { secret: Sealed(vec![2]) });
    assert_eq!(state.apply(&again), Err(SecondFactorExists { name: name("a") }.into()));
    state.apply(&change("a", SshAccessChange::SealFactor { former: secret, secret: Sealed(vec![3]) })).unwrap();
    assert_eq!(state.apply(&spend(8)), Err(NoSecondFactor { name: name("a") }.into()), "under the former secret");
    state.apply(&change("a", SshAccessChange::RemoveFactor)).unwrap();
    assert!(state.partners.second_factor(&name("a")).is_none());
}

#[test]
fn only_the_host_keys_from_the_first_node_are_kept() {
    let mut state = newest();
    let mut change = |change| state.apply(&ChangeSshHostKeys { change, now_ms: CREATED_MS }.into());
    change(SshHostKeyChange::Begin(vec![host_key("ssh-ed25519", 1)])).unwrap();
    change(SshHostKeyChange::Begin(vec![host_key("ssh-ed25519", 2), host_key("ssh-rsa", 2)])).unwrap();
    let remove = |algorithm: &str| SshHostKeyChange::Remove { algorithm: algorithm.to_owned() };
    assert_eq!(change(remove("ssh-ed25519")), Err(LastSshHostKey.into()));
    change(SshHostKeyChange::Put(host_key("ssh-rsa", 3))).unwrap();
    change(SshHostKeyChange::Seal { former: Sealed(vec![3]), secret: Sealed(vec![4]) }).unwrap();
    change(remove("ssh-ed25519")).unwrap();
    let left: Vec<_> =
        state.trust.ssh_host_keys().values().map(|key| (key.algorithm.as_str(), key.private.0[0])).collect();
    assert_eq!(left, [("ssh-rsa", 4)]);
}
