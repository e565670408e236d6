//! Password resets.

use super::*;

#[test]
fn rule_12_a_reset_keeps_the_second_factor_ends_sessions_and_other_resets_and_tells_the_contacts() {
    let mut state = cluster();
    let login = name::<AccountName>("erp@a");
    let secret = Sealed(vec![1]);
    let put = PutAccount {
        login: Some(LoginOf { account: name("a"), kind: LoginKind::Person }),
        password: Some(Password::Hash("old".to_owned())),
        settings: vec![StoredSetting::Contact("erp@example.org".to_owned())],
        ..PutAccount::new(login.clone(), CREATED_MS)
    };
    let factor =
        [SshAccessChange::EnrolFactor { secret: secret.clone() }, SshAccessChange::SpendCode { secret, step: 1 }];
    apply(&mut state, [Command::Partners(PutAccount(put))]);
    apply(&mut state, factor.map(|change| crate::ssh::change("erp@a", change)));
    let earlier = mailed(&mut state, &reset("ERP@a"), 1);
    assert!(matches!(state.apply(&reset("erp@a")), Err(Rejection::Grants(TooManyMails { .. }))));
    passes(&mut state, 600_000);
    let id = entered(&mut state, &reset("erp@a"), 2);
    let version = state.login(&login).unwrap().row.version;
    apply(&mut state, [partner_session("erp@a", 1, version)]);
    assert_eq!(state.apply(&give(id, 2, GivenCredential::SshKeys(vec![crate::ssh::key("SHA256:k", "")]))), CLOSED);
    apply(&mut state, [give(id, 2, password("new"))]);
    assert_eq!(state.login(&login).unwrap().row.password.hash(), Some("new"));
    assert!(state.partners.second_factor(&login).is_some() && state.partners.sessions().is_empty());
    assert_eq!(
        (status(&state, earlier), state.apply(&give(id, 2, password("again")))),
        (GrantStatus::Cancelled, CLOSED)
    );
    let told: Vec<_> =
        mails(&state).into_iter().filter(|mail| mail.topic == MailTopic::Used(id)).map(|mail| mail.to).collect();
    assert_eq!(told, ["erp@example.org", "ann@example.org"]);
}

#[test]
fn rule_12_administrators_directory_users_and_logins_without_a_password_get_no_reset() {
    let person = DirectoryPerson { directory: name("corp"), id: "1".to_owned(), is_gone: false };
    let change = |put: PutAccount| Command::Partners(PutAccount(put));
    let of_a = || PutAccount::new(name("a"), CREATED_MS);
    for exclusion in [
        change(PutAccount { password: Some(Password::Directory(person)), ..of_a() }),
        change(PutAccount { password: Some(Password::None), ..of_a() }),
        change(PutAccount { enabled: Some(false), ..of_a() }),
        with("a", StoredSetting::KeysOnly(true)),
        with("a", StoredSetting::ExpiresMs(Some(CREATED_MS - 1))),
        contact("a", "ann@example.org, bob@example.org"),
        set_text("Passwords.partnerReset", "false"),
    ] {
        let mut state = cluster();
        mailed(&mut state, &reset("a"), 1);
        apply(&mut state, [exclusion.clone(), administrator("ada", AdministratorRole::Administrator)]);
        passes(&mut state, 600_000);
        assert_eq!([reset("a"), reset("ada"), enter(1, 1)].map(|one| state.apply(&one)), [CLOSED; 3], "{exclusion:?}");
    }
}
