//! Settings of partners and their groups.

use flotilla_model::*;

use crate::common::{CREATED_MS, account, name, three_nodes};

pub(crate) fn with(of: &str, settings: Vec<StoredSetting>) -> Command {
    let Command::Partners(PutAccount(put)) = account(of) else { unreachable!() };
    Command::Partners(PutAccount(PutAccount { settings, ..put }))
}

pub(crate) fn contact(text: &str) -> StoredSetting {
    StoredSetting::Contact(text.to_owned())
}

pub(crate) fn group(of: &str, settings: Vec<StoredSetting>) -> Command {
    Command::Partners(PutPartnerGroup(PutPartnerGroup {
        name: name(of),
        settings,
        quota_bytes: Some(Some(1_000_000)),
        quota_files: None,
        expected_version: None,
        now_ms: CREATED_MS,
    }))
}

#[test]
fn an_account_and_its_settings_are_created_atomically() {
    let mut state = three_nodes();
    let ann = with("ann", vec![contact("Ann"), StoredSetting::ExpiresMs(Some(7))]);
    state.apply(&crate::folders::begin()).unwrap();

    let long = with("ann", vec![StoredSetting::Notes("x".repeat(20_000))]);
    assert!(matches!(state.apply(&long), Err(Rejection::Partners(AccountSettingsTooLong { .. }))));
    assert!(!state.partners.accounts().contains(&name("ann")));

    state.apply(&ann).unwrap();
    state.apply(&with("ann", vec![contact("Bob")])).unwrap();
    let settings = state.settings_of(&name("ann"));
    assert_eq!((settings.contact(), settings.expires_ms()), (Some("Bob"), Some(7)));
    state.check_invariants().unwrap();

    // A new account with the same name has none of the settings.
    state.apply(&RemoveAccount { name: name("ann") }.into()).unwrap();
    state.apply(&account("ann")).unwrap();
    assert_eq!(state.settings_of(&name("ann")).contact(), None);
    state.check_invariants().unwrap();
}

#[test]
fn the_audit_log_records_what_was_changed() {
    let mut state = three_nodes();
    state.apply(&crate::folders::begin()).unwrap();
    let rights = vec![FolderRights { folder: "out".to_owned(), rights: vec![Right::List, Right::Read] }];
    let command = with("ann", vec![StoredSetting::Rights(rights), StoredSetting::Protocols(vec![Protocol::Sftp])]);
    let origin = Origin { who: "root".to_owned(), remote: "::1".to_owned() };
    let command = EncodedCommand::new(&command);
    let credential = "password".to_owned();
    state.apply(&Command::Attributed { origin, credential, command, now_ms: CREATED_MS }).unwrap();
    let row = state.audit.last().unwrap().1;
    assert_eq!((row.operation.as_str(), row.subject.as_str()), ("account.put-with-password", "ann"));
    assert!(
        row.after.as_ref().unwrap().ends_with("protocols: sftp; rights: (folder=out rights=[list, read])"),
        "{:?}",
        row.after
    );
}

#[test]
fn an_account_inherits_unset_settings_from_its_groups() {
    let mut state = three_nodes();
    state.apply(&crate::folders::begin()).unwrap();
    let within = |groups: &[&str]| StoredSetting::Groups(groups.iter().map(|group| name(group)).collect());
    let missing = with("ann", vec![within(&["banks"])]);
    assert_eq!(state.apply(&missing), Err(NoSuchGroup { name: name("banks") }.into()));
    state.apply(&group("banks", vec![StoredSetting::ExpiresMs(Some(5)), contact("desk")])).unwrap();
    state
        .apply(&group("all", vec![StoredSetting::ExpiresMs(Some(6)), StoredSetting::Protocols(vec![Protocol::Sftp])]))
        .unwrap();
    state.apply(&with("ann", vec![within(&["banks", "all"])])).unwrap();

    let settings = state.settings_of(&name("ann"));
    assert_eq!(
        (settings.expires_ms(), settings.protocols(), settings.contact()),
        (Some(5), &[Protocol::Sftp][..], None)
    );
    assert_eq!(settings.without_groups().expires_ms(), None);
    assert_eq!((state.quota_bytes(&name("ann")), state.quota_files(&name("ann"))), (Some(1_000_000), None));
    assert_eq!(state.partners.accounts_in(&name("all")).collect::<Vec<_>>(), [&name("ann")]);
    state.apply(&with("ann", vec![StoredSetting::ExpiresMs(Some(7))])).unwrap();
    assert_eq!(state.settings_of(&name("ann")).expires_ms(), Some(7));

    let remove =
        |group: &str, expected_version| Command::Partners(RemovePartnerGroup { name: name(group), expected_version });
    let in_use = Rejection::Partners(GroupInUse { name: name("all"), account: name("ann") });
    assert_eq!(state.apply(&remove("all", None)), Err(in_use));
    assert_eq!(state.apply(&group("x", vec![within(&["all"])])), Err(Rejection::NestedCommand));
    state.apply(&with("ann", vec![within(&["banks"])])).unwrap();
    assert!(matches!(state.apply(&remove("all", Some(0))), Err(Rejection::VersionConflict { .. })));
    state.apply(&remove("all", None)).unwrap();
    state.check_invariants().unwrap();
}

#[test]
fn a_keys_only_account_needs_no_password() {
    let mut state = three_nodes();
    let without_password =
        |of, settings| Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name(of), CREATED_MS) }));
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();

    state.apply(&group("machines", vec![StoredSetting::KeysOnly(true)])).unwrap();
    state.apply(&without_password("ann", vec![StoredSetting::KeysOnly(true)])).unwrap();
    state.apply(&without_password("bob", vec![StoredSetting::Groups(vec![name("machines")])])).unwrap();
    state.apply(&without_password("a", vec![StoredSetting::KeysOnly(true)])).unwrap();
    for (of, hash) in [("ann", Password::None), ("bob", Password::None), ("a", Password::Hash("$argon2id$".to_owned()))]
    {
        assert!(state.settings_of(&name(of)).is_keys_only(), "{of}");
        assert_eq!(state.partners.accounts().get(&name(of)).unwrap().password, hash, "{of}");
    }
    let lifted = |of| without_password(of, vec![StoredSetting::KeysOnly(false)]);
    assert_eq!(state.apply(&lifted("carol")), Err(PasswordMissing.into()));
    for (of, stays) in [("ann", false), ("bob", true)] {
        state.apply(&lifted(of)).unwrap();
        assert_eq!(state.settings_of(&name(of)).is_keys_only(), stays, "{of}");
    }
}

#[test]
fn only_sftp_admits_a_login_that_requires_a_key_and_a_password() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    let strict = group("strict", vec![StoredSetting::RequiresKeyAndPassword(true)]);
    assert_eq!(strict.feature(), Some(Feature::OutsideServers));
    state.apply(&strict).unwrap();
    let own = vec![StoredSetting::Groups(vec![name("strict")]), StoredSetting::RequiresKeyAndPassword(false)];
    state.apply(&with("ann", own)).unwrap();
    let login = state.login(&name("ann")).unwrap();
    assert_eq!(login.protocols(), [Protocol::Sftp]);
    for protocol in [Protocol::Https, Protocol::Sftp, Protocol::Ftps, Protocol::Ftp, Protocol::As2] {
        let client = partners::Client { address: [192, 0, 2, 7].into(), protocol };
        assert_eq!(login.denial_reason(client, CREATED_MS).is_none(), protocol == Protocol::Sftp, "{protocol:?}");
    }
}
