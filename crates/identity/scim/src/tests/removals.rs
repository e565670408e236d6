//! Lock-outs by staff, which neither a removal nor the provider may lift.

use flotilla_model::{
    AddAdministratorCertificate, EncodedCommand, Origin, RemovalLiftsLockOut, RemoveAccount, RemoveIntegration,
    SetAdministratorEnabled, StoredSetting,
};

use super::*;

fn ann() -> AccountName {
    "ann".parse().unwrap()
}

fn disable_ann(company: &Company) {
    company.log.apply(Command::Partners(PutAccount(PutAccount { enabled: Some(false), ..PutAccount::new(ann(), 1) })));
    company.log.apply(Command::from(SetAdministratorEnabled { name: ann(), is_enabled: false, now_ms: 1 }));
}

fn removals(company: &Company) -> [Result<(), flotilla_model::Rejection>; 2] {
    let commands = [Command::from(RemoveAccount { name: ann() }), RemoveAdministrator { name: ann() }.into()];
    commands.map(|command| State::clone(&company.log.state()).apply(&command).map(drop))
}

fn assert_refused(company: &Company, has_scim_user: bool) {
    let refusal = Err(RemovalLiftsLockOut { name: ann(), provider: company.name.clone(), has_scim_user }.into());
    assert_eq!(removals(company), [refusal.clone(), refusal]);
}

#[tokio::test]
async fn a_disabled_person_can_be_removed_only_after_the_provider_has_reported_their_leaving() {
    for (method, body) in [
        ("DELETE", Value::Null),
        ("PUT", json!({"userName": "ann", "active": false})),
        ("PUT", json!({"userName": "ann", "externalId": "namesake", "active": true})),
    ] {
        let company = Company::new();
        let user = company.user("ann").await;
        let group = json!({"displayName": "Partners", "externalId": "7f-ops", "members": [member(&user)]});
        company.create("Groups", group).await;
        assert_eq!(removals(&company), [Ok(()), Ok(())]);

        disable_ann(&company);
        assert_refused(&company, true);
        company.call(method, &user, body).await;
        assert_eq!(removals(&company), [Ok(()), Ok(())]);
    }
}

#[tokio::test]
async fn without_scim_a_disabled_person_can_be_removed_once_detached_from_the_provider() {
    let password = Some(Password::Hash("x".to_owned()));
    let local_passwords = vec![
        Command::Partners(PutAccount(PutAccount { password: password.clone(), ..PutAccount::new(ann(), 1) })),
        Command::from(PutAdministrator {
            name: ann(),
            password,
            role: None,
            accounts: None,
            groups: Vec::new(),
            must_change_password: false,
            handles_files: None,
            now_ms: 1,
        }),
    ];
    let no_provider = vec![RemoveIntegration { name: "corp".parse().unwrap(), expected_version: None }.into()];
    let person = Person {
        dn: String::new(),
        id: "s-ann".to_owned(),
        name: "ann".to_owned(),
        groups: vec!["partners".to_owned(), "7f-ops".to_owned()],
        public_keys: Vec::new(),
        refusal: None,
    };
    for commands in [local_passwords, no_provider] {
        let company = Company::new();
        for side in [Side::Partners, Side::Administrators] {
            company.provider().sign_on(&company.log, side, &person, None, false).await.unwrap();
        }
        disable_ann(&company);
        assert_refused(&company, false);

        for command in commands {
            company.log.apply(command);
        }
        let state = company.log.state();
        assert!(!state.partners.accounts().get(&ann()).unwrap().enabled);
        assert!(!state.administrators.get(&ann()).unwrap().enabled);
        assert_eq!(removals(&company), [Ok(()), Ok(())]);
    }
}

#[tokio::test]
async fn an_expiry_or_a_disabled_first_login_also_prevents_the_removal() {
    for limit in [StoredSetting::LoginsOnly(true), StoredSetting::ExpiresMs(Some(1))] {
        let company = Company::new();
        company.log_in("s-ann", "ann", false).await;
        company
            .log
            .apply(Command::Partners(PutAccount(PutAccount { settings: vec![limit], ..PutAccount::new(ann(), 1) })));
        let [of_account, _] = removals(&company);
        assert!(of_account.unwrap_err().to_string().starts_with("ann is locked out here"));
    }
}

#[tokio::test]
async fn an_expiry_that_the_clusters_time_has_not_reached_yet_prevents_the_removal() {
    for (ahead_ms, is_refused) in [(70_000, true), (3_600_000, false)] {
        let company = Company::new();
        company.log_in("s-ann", "ann", false).await;
        let settings = vec![StoredSetting::ExpiresMs(Some(company.log.state().clock_ms() + ahead_ms))];
        company.log.apply(Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(ann(), 1) })));
        let [of_account, _] = removals(&company);
        assert_eq!(of_account.is_err(), is_refused);
    }
}

#[tokio::test]
async fn one_command_locks_out_an_administrator_who_is_gone() {
    let company = Company::new();
    let (user, _) = operator_who_has_left(&company).await;
    company.log.apply(Command::Attributed {
        origin: Origin { who: "ada".to_owned(), remote: String::new() },
        credential: "password".to_owned(),
        command: EncodedCommand::new(&SetAdministratorEnabled { name: ann(), is_enabled: false, now_ms: 1 }.into()),
        now_ms: 1,
    });
    company.patch(&user, json!([{"op": "replace", "path": "active", "value": true}])).await;
    assert!(!company.log.state().administrators.get(&ann()).unwrap().enabled);
}

#[tokio::test]
async fn an_administrator_who_leaves_while_locked_out_loses_their_certificates() {
    let company = Company::new();
    let user = company.user("ann").await;
    let operators = json!({"displayName": "Operators", "externalId": "7f-ops", "members": [member(&user)]});
    company.create("Groups", operators).await;
    company.log.apply(Command::Administrators(AddAdministratorCertificate(AddAdministratorCertificate {
        administrator: ann(),
        fingerprint: flotilla_model::Sha256([1; 32]),
        subject: "CN=ann".to_owned(),
        description: String::new(),
        not_before_ms: 0,
        not_after_ms: u64::MAX,
        created_by: "ann".to_owned(),
        now_ms: 1,
    })));
    company.log.apply(Command::from(SetAdministratorEnabled { name: ann(), is_enabled: false, now_ms: 1 }));

    for (is_active, certificates) in [(true, 1), (false, 0)] {
        company.patch(&user, json!([{"op": "replace", "path": "active", "value": is_active}])).await;
        assert_eq!(company.log.state().administrators.certificates().len(), certificates);
    }
}
