//! The permissions of delegates: they see and change the resources of their own accounts, and nothing else.

use flotilla_api::{
    AccountChange, AdministratorChange, ApiTokenRequest, ChecksumStep, EventQuery, StatisticsQuery, StepChange,
    TransferQuery,
};
use flotilla_model::{AccountName, AdministratorRole, AuditRecord, Command, PutAdministrator, TransferId};

use crate::harness::{NOW_MS, code};
use crate::scenes::scene;

#[actix_web::test]
async fn lists_show_a_delegate_only_their_own_accounts() {
    let (harness, dora) = scene().await;
    let names: Vec<_> = dora.accounts().await.unwrap().into_iter().map(|row| row.name).collect();
    assert_eq!(names, ["ann"]);
    let transfers = dora.transfers(&TransferQuery::default()).await.unwrap().items;
    assert_eq!(transfers.iter().map(|row| row.account.as_str()).collect::<Vec<_>>(), ["ann"]);
    let events = dora.events(&EventQuery::default()).await.unwrap().items;
    assert!(!events.is_empty() && events.iter().all(|row| row.account == "ann"), "{events:?}");
    let routes = dora.routes(None).await.unwrap();
    assert!(!routes.is_empty() && routes.iter().all(|row| row.account == "ann"), "{routes:?}");
    let of_all_times = StatisticsQuery { since: Some(flotilla_api::from_ms(1)), ..StatisticsQuery::default() };
    let counted = dora.statistics(&of_all_times);
    let counted = counted.await.unwrap();
    assert!(counted.transfers.count == 1 && counted.items.iter().all(|row| row.account == "ann"), "{counted:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_cannot_access_resources_of_other_accounts() {
    let (harness, dora) = scene().await;
    let all = harness.local().transfers(&TransferQuery::default()).await.unwrap().items;
    let of = |account: &str| all.iter().find(|row| row.account == account).unwrap().id;
    let TransferId(of_ann) = of("ann");
    dora.transfer(of_ann).await.unwrap();
    assert_eq!(code(dora.transfer(of("bob").0).await), "not-found");
    dora.event(1).await.unwrap();
    assert_eq!(code(dora.event(2).await), "not-found");
    for name in ["bob", "nobody"] {
        assert_eq!(code(dora.account(name).await), "forbidden", "whether it is there is not told");
        assert_eq!(code(dora.route(name, None).await), "forbidden");
        let of_one = StatisticsQuery { account: Some(name.to_owned()), ..StatisticsQuery::default() };
        assert_eq!(code(dora.statistics(&of_one).await), "forbidden");
    }
    assert_eq!(code(dora.cluster().await), "forbidden");
    assert_eq!(code(dora.administrator("root").await), "forbidden");
    assert_eq!(dora.administrator("dora").await.unwrap().accounts, Some(vec!["ann".to_owned()]));
    harness.stop().await;
}

#[actix_web::test]
async fn delegates_control_only_the_events_of_their_accounts() {
    let (harness, dora) = scene().await;
    let changed = dora.retry_events(&[1, 2, 99], None).await.unwrap();
    let refused: Vec<_> = changed.refused.iter().map(|one| (one.id.0, one.code.as_str())).collect();
    assert_eq!((changed.changed, refused), (1, vec![(2, "not-found"), (99, "not-found")]));
    assert_eq!(harness.local().event(1).await.unwrap().state, "ready");
    assert_eq!(harness.local().event(2).await.unwrap().state, "dead");
    let refused = dora.discard_events(&[2]).await.unwrap();
    assert_eq!((refused.changed, refused.refused[0].code.as_str()), (0, "not-found"), "as of several");
    assert_eq!(code(dora.cancel_event(2).await), "not-found");
    assert_eq!(
        code(dora.retry_events(&[1], Some(vec![StepChange::Checksum(ChecksumStep::default())])).await),
        "forbidden",
        "a route of their own"
    );
    let state = harness.log.state();
    let changes: Vec<_> = state.audit.values().filter(|row| row.operation != AuditRecord::READ).collect();
    let row = changes.last().unwrap();
    assert_eq!((row.origin.who.as_str(), row.operation.as_str()), ("dora", "event.retry"));
    harness.stop().await;
}

#[actix_web::test]
async fn delegates_can_change_only_the_password_of_an_account() {
    let (harness, dora) = scene().await;
    let password = AccountChange { password: Some("another password".to_owned()), ..AccountChange::default() };
    dora.put_account("ann", &password, None).await.unwrap();
    assert_eq!(code(dora.put_account("bob", &password, None).await), "forbidden");
    assert_eq!(code(dora.put_account("new", &password, None).await), "forbidden");
    for change in [
        AccountChange { is_enabled: Some(false), ..password.clone() },
        AccountChange { quota_bytes: Some(None), ..AccountChange::default() },
        AccountChange { quota_files: Some(Some(1)), ..AccountChange::default() },
        AccountChange { password_hash: Some("$argon2id$".to_owned()), ..AccountChange::default() },
    ] {
        assert_eq!(code(dora.put_account("ann", &change, None).await), "forbidden", "{change:?}");
    }
    assert_eq!(code(dora.delete_account("ann").await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn delegates_cannot_extend_their_own_permissions() {
    let (harness, dora) = scene().await;
    let change = |accounts: Option<&[&str]>, role| AdministratorChange {
        accounts: accounts.map(|accounts| accounts.iter().map(|name| (*name).to_owned()).collect()),
        role,
        ..AdministratorChange::default()
    };
    assert_eq!(code(dora.put_administrator("dora", &change(Some(&["ann", "bob"]), None)).await), "forbidden");
    assert_eq!(
        code(dora.put_administrator("dora", &change(None, Some(AdministratorRole::Operator))).await),
        "forbidden"
    );
    let token =
        |role| ApiTokenRequest { name: format!("t{role:?}"), role, lifetime_s: None, description: None, owner: None };
    assert_eq!(code(dora.create_api_token(&token(AdministratorRole::Auditor)).await), "forbidden");
    let made = dora.create_api_token(&token(AdministratorRole::Delegate)).await.unwrap();
    let program = harness.client(flotilla_client::Login::Token(made.token.into()));
    assert_eq!(program.accounts().await.unwrap().len(), 1);
    // A change to their accounts applies immediately, even to the token.
    let root = harness.local();
    assert_eq!(code(root.put_administrator("root", &change(Some(&["ann"]), None)).await), "invalid-value");
    root.put_administrator("dora", &change(Some(&["bob"]), None)).await.unwrap();
    let names: Vec<_> = program.accounts().await.unwrap().into_iter().map(|row| row.name).collect();
    assert_eq!(names, ["bob"]);
    assert_eq!(code(program.account("ann").await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn a_password_change_by_a_delegate_leaves_their_account_list_unchanged() {
    let (harness, dora) = scene().await;
    assert_eq!(code(dora.put_administrator("dora", &AdministratorChange::default()).await), "forbidden");
    let password =
        AdministratorChange { password: Some("another password".to_owned()), ..AdministratorChange::default() };
    // An administrator removes the account concurrently, so the node's view is stale.
    harness.log.overtake(Command::Administrators(PutAdministrator {
        handles_files: None,
        name: AccountName::parse("dora").unwrap(),
        password: None,
        role: Some(AdministratorRole::Delegate),
        accounts: Some(Vec::new()),
        groups: Vec::new(),
        must_change_password: false,
        now_ms: NOW_MS,
    }));
    dora.put_administrator("dora", &password).await.unwrap();
    assert_eq!(harness.local().administrator("dora").await.unwrap().accounts, Some(Vec::new()));
    harness.with_password("dora", "another password").accounts().await.unwrap();
    harness.stop().await;
}
