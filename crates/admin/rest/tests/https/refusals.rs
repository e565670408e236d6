//! Administrators' refused logins and refused changes appear in the activity log.

use std::time::Duration;

use flotilla_api::{ActivityQuery, AdministratorCertificateRequest, AdministratorChange, BASE_PATH};
use flotilla_client::{Client, Login};
use flotilla_model::{AdministratorRole, Command, Protocol, Release};
use flotilla_replicated_log::{RefusalKind, RefusalLog, RefusedAttempt};

use crate::client_certificates::{certificate, client};
use crate::harness::{Harness, PASSWORD, code, expire_api_tokens, wait_for_refusal, wait_until};

fn upgrade(harness: &Harness) {
    let now_ms = flotilla_clock::now_ms();
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "test", now_ms));
    harness.log.apply(Command::Tick { now_ms });
}

#[actix_web::test]
async fn refused_credentials_of_every_kind_are_recorded_without_their_secrets() {
    let harness = Harness::start().await;
    upgrade(&harness);
    let local = harness.local();
    let root = harness.with_password("root", PASSWORD);
    let refused = async |client: Client| assert_eq!(code(client.cluster().await), "bad-credentials");
    let request = flotilla_api::ApiTokenRequest {
        name: "nightly".to_owned(),
        role: AdministratorRole::Auditor,
        lifetime_s: Some(3600),
        description: None,
        owner: None,
    };
    let token = root.create_api_token(&request).await.unwrap().token;
    expire_api_tokens(&harness.log);
    refused(harness.client(Login::Token(token.clone().into()))).await;
    refused(harness.client(Login::Token("secret guess".to_owned().into()))).await;
    refused(harness.with_password("nobody", "secret guess")).await;

    let shown = certificate("backup", Duration::from_secs(3600));
    let request = AdministratorCertificateRequest { certificate_pem: shown.chain_pem(), description: None };
    let registered = local.add_administrator_certificate("auditor", &request).await.unwrap();
    refused(client(&harness, &certificate("other", Duration::from_secs(3600)))).await;
    local.set_administrator_enabled("auditor", false).await.unwrap();
    refused(client(&harness, &shown)).await;
    refused(harness.with_password("auditor", PASSWORD)).await;

    local.set_parameter("Access.maxLoginFailures", Some("1"), None).await.unwrap();
    refused(harness.with_password("root", "secret guess")).await;
    wait_until("root is locked", || !harness.log.state().administrators.login_failures().is_empty()).await;
    refused(root).await;
    for (who, reason, credential) in [
        ("administrator root", "the token has expired", "token nightly"),
        ("administrator (no name)", "the token is unknown", ""),
        ("administrator nobody", "no administrator has this name", ""),
        ("administrator (no name)", "not registered to any administrator", "certificate "),
        ("administrator auditor", "is disabled", registered.fingerprint.as_str()),
        ("administrator auditor", "the administrator is disabled", ""),
        ("administrator root", "wrong password", ""),
        ("administrator root", "is locked", ""),
    ] {
        wait_for_refusal(&harness, who, reason, credential).await;
    }
    let table = String::from_utf8(local.export_activity(&ActivityQuery::default()).await.unwrap().0).unwrap();
    assert!(!table.contains("secret guess") && !table.contains(&token), "{table}");
    assert_eq!(table.lines().count(), 9, "{table}");
    harness.stop().await;
}

#[actix_web::test]
async fn missing_and_wrong_codes_are_recorded() {
    let harness = Harness::start().await;
    upgrade(&harness);
    crate::second_factor::enrolled(&harness).await;
    for code in [None, Some("abcdef")] {
        assert_eq!(crate::second_factor::log_in(&harness, code).await.status(), 401);
    }
    wait_for_refusal(&harness, "administrator root", "a one-time code is needed", "").await;
    wait_for_refusal(&harness, "administrator root", "the one-time code is wrong", "").await;
    harness.stop().await;
}

#[actix_web::test]
async fn refused_changes_are_recorded_but_refused_reads_are_not() {
    let (harness, dora) = crate::scenes::scene().await;
    upgrade(&harness);
    assert_eq!(code(dora.cluster().await), "forbidden");
    let operator = harness.with_password("operator", PASSWORD);
    assert_eq!(code(operator.set_parameter("Files.replicas", Some("1"), None).await), "forbidden");
    wait_for_refusal(&harness, "administrator operator", "has the role operator", BASE_PATH).await;
    let rows = harness.local().activity(&ActivityQuery::default()).await.unwrap().items;
    assert_eq!(rows.iter().map(|row| row.kind.as_str()).collect::<Vec<_>>(), ["refused-change"]);
    harness.stop().await;
}

#[actix_web::test]
async fn an_administrator_is_not_confused_with_a_partner_of_the_same_name() {
    let (harness, dora) = crate::scenes::scene().await;
    upgrade(&harness);
    let namesake = AdministratorChange {
        password: Some(PASSWORD.to_owned()),
        role: Some(AdministratorRole::Auditor),
        ..AdministratorChange::default()
    };
    harness.local().put_administrator("ann", &namesake).await.unwrap();
    let refusals = RefusalLog::new(harness.log.clone());
    let partner = RefusalKind::PartnerLogin;
    let administrator = RefusalKind::AdministratorLogin;
    for (kind, name) in [(partner, "ann"), (partner, "bob"), (partner, "nobody"), (administrator, "ann")] {
        let name = Some(name);
        let address = [192, 0, 2, 7].into();
        let protocol = Protocol::Https;
        refusals.record(RefusedAttempt { kind, name, address, protocol, reason: "wrong password", detail: None });
    }
    refusals.flush().await;
    let names = async |client: &Client, account: Option<&str>, succeeded| {
        let account = account.map(str::to_owned);
        let kind = Some("login".to_owned());
        let page = client.activity(&ActivityQuery { account, kind, succeeded, ..Default::default() }).await.unwrap();
        page.items.into_iter().map(|row| row.account + &row.path).collect::<Vec<_>>()
    };
    let local = harness.local();
    assert_eq!(names(&local, None, Some(false)).await, ["administrator ann", "nobody", "bob", "ann"]);
    assert!(names(&local, None, Some(true)).await.is_empty());
    assert_eq!(names(&local, Some("ann"), None).await, ["ann"]);
    assert_eq!(names(&dora, None, None).await, ["ann"]);
    assert!(names(&dora, Some("administrator ann"), None).await.is_empty());
    harness.stop().await;
}
