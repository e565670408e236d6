//! Four eyes over REST: what a held change looks like, which credentials approve, and the emergency header.

use std::time::Duration;

use flotilla_api::{
    AdministratorCertificateRequest, ApiTokenRequest, ApprovalsQuery, AuditQuery, BASE_PATH, EMERGENCY_HEADER,
    FourEyesChange, REQUEST_REASON_HEADER,
};
use flotilla_client::{Client, ClientError, Login};
use flotilla_model::{
    ActionKind, AdministratorRole, ApprovalStatus, ChangeKind, Command, GrantCommand, NodeId, NodeStarted,
    ParameterChange, SessionId, Step, approvals,
};
use flotilla_openpgp::PublicKey;
use flotilla_rest::resources::{approval_mail, pgp_keys};
use serde_json::json;

use crate::client_certificates::{certificate, client};
use crate::configuration::{GOLDEN, with_secrets};
use crate::harness::{Harness, PASSWORD, code, started};
use crate::partner_settings::document;
use crate::scenes::upgraded;

/// Adds the administrator bob, and returns the clients of root and bob.
async fn two_administrators() -> (Harness, Client, Client) {
    with_two_administrators(upgraded().await).await
}

async fn with_two_administrators(harness: Harness) -> (Harness, Client, Client) {
    let bob = document(json!({"password": PASSWORD, "role": "administrator"}));
    harness.local().put_administrator("bob", &bob).await.unwrap();
    let root = harness.with_password("root", PASSWORD);
    let bob = harness.with_password("bob", PASSWORD);
    (harness, root, bob)
}

async fn switch_on(client: &Client) {
    assert!(
        client.put_four_eyes(&FourEyesChange { enabled: true, kinds: None, lifetime_s: None }).await.unwrap().enabled
    );
}

#[track_caller]
pub(crate) fn held<T>(result: Result<T, ClientError>) -> u64 {
    let error = result.err().expect("the change was made without approval");
    let problem = error.problem().unwrap();
    assert_eq!((problem.status, problem.code.as_str()), (428, "approval-required"), "{error}");
    let request = problem.approval.unwrap();
    assert!(problem.detail.contains(&format!("request {request}")), "{error}");
    request
}

fn token(name: &str, owner: &str, role: AdministratorRole) -> ApiTokenRequest {
    ApiTokenRequest {
        name: name.to_owned(),
        role,
        lifetime_s: Some(600),
        description: None,
        owner: Some(owner.to_owned()),
    }
}

#[actix_web::test]
async fn a_token_counts_as_its_owner_and_approves_only_if_its_owner_made_it() {
    use AdministratorRole::{Administrator, Auditor};
    let (harness, root, bob) = two_administrators().await;
    let made = async |by: &Client, request: ApiTokenRequest| {
        harness.client(Login::Token(by.create_api_token(&request).await.unwrap().token.into()))
    };
    let of_root = made(&root, token("ci", "root", Administrator)).await;
    let planted = made(&harness.local(), token("planted", "bob", Administrator)).await;
    let reading = made(&bob, token("reads", "bob", Auditor)).await;
    let of_bob = made(&bob, token("own", "bob", Administrator)).await;
    switch_on(&root).await;

    let request = held(of_root.set_parameter("Files.replicas", Some("1"), None).await);
    for client in [&root, &of_root, &planted, &reading, &harness.local(), &harness.with_password("operator", PASSWORD)]
    {
        assert_eq!(code(client.approve(request).await), "forbidden");
    }
    assert!(bob.approval(request).await.unwrap().changes[0].sentences.concat().contains("Its meaning: "));
    let replicas = || harness.log.state().parameters.effective("Files.replicas", None).map(|row| row.value.clone());
    assert_ne!(replicas().as_deref(), Some("1"));
    assert_eq!(of_bob.approve(request).await.unwrap().status, ApprovalStatus::Applied);
    assert_eq!(replicas().as_deref(), Some("1"));

    let request = held(planted.set_parameter("Files.replicas", Some("2"), None).await);
    let first = root.approve(request).await.unwrap();
    assert_eq!((first.status, first.approvals_needed), (ApprovalStatus::Waiting, 2));
    assert_eq!(bob.approve(request).await.unwrap().status, ApprovalStatus::Applied);
    harness.stop().await;
}

#[actix_web::test]
async fn switching_on_names_older_credentials_and_a_given_password_counts_until_it_is_replaced() {
    let (harness, root, _) = two_administrators().await;
    root.put_administrator("cy", &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();
    harness.local().create_api_token(&token("planted", "bob", AdministratorRole::Operator)).await.unwrap();
    let join = root.create_join_token(&document(json!({}))).await.unwrap();
    let on = FourEyesChange { enabled: true, kinds: None, lifetime_s: None };
    let warnings = root.put_four_eyes(&on).await.unwrap().warnings.join("\n");
    for part in [&join.id, "token planted of bob", "password of cy may be held by root", "password of bob was set on"] {
        assert!(warnings.contains(part), "{warnings}");
    }

    let request = held(root.set_parameter("Files.replicas", Some("1"), None).await);
    let given = harness.with_password("cy", PASSWORD);
    let own = harness.with_password("cy", "a password of my own");
    assert_eq!(code(given.approve(request).await), "forbidden");
    given.put_administrator("cy", &document(json!({"password": "a password of my own"}))).await.unwrap();
    // Otherwise root could do this, and cy would never notice.
    assert_eq!(code(own.put_administrator("cy", &document(json!({"password": PASSWORD}))).await), "invalid-value");
    assert_eq!(own.approve(request).await.unwrap().status, ApprovalStatus::Applied);
    harness.stop().await;
}

/// A new parameter in a group with logins, or in a new group, appears here until `approval/account_access.rs` of the model lists it.
#[actix_web::test]
async fn the_parameters_that_open_accounts_wait_as_a_change_of_accounts() {
    let harness = upgraded().await;
    let state = harness.log.state();
    let opens_accounts = |name: &&str| {
        let name = (*name).to_owned();
        let changed_by = String::new();
        let set = Command::set_parameter(
            ParameterChange { name, node: None, value: None, expected_version: None },
            changed_by,
            0,
        );
        approvals::kinds_of_change(&state, &set, Some("root")).contains(&ChangeKind::Accounts)
    };
    assert_eq!(
        flotilla_config::parameters::names().filter(opens_accounts).collect::<Vec<_>>(),
        [
            "Directories.refreshInterval",
            "Gateway.allowedOrigins",
            "Gateway.publicUrl",
            "Links.enabled",
            "Mail.server",
            "Sftp.certificateAuthorities",
            "Sheet.ftpsAddress",
            "Sheet.sftpAddress"
        ]
    );
    harness.stop().await;
}

#[actix_web::test]
async fn a_configuration_file_waits_as_a_whole_and_shows_no_secret() {
    let (harness, root, bob) = two_administrators().await;
    switch_on(&root).await;
    let empty = root.export_configuration().await.unwrap().text;
    let request = held(root.apply_configuration(&with_secrets(GOLDEN, PASSWORD)).await);
    assert_eq!(root.export_configuration().await.unwrap().text, empty);
    let shown = bob.approval(request).await.unwrap();
    let text = json!(shown).to_string();
    assert!(shown.changes.len() > 5 && shown.changes.iter().all(|change| !change.values.is_empty()), "{text}");
    assert!(text.contains("hidden") && !text.contains(PASSWORD) && !text.contains("$argon2"), "{text}");
    assert!(root.metrics().await.unwrap().contains("flotilla_approvals_waiting 1"));
    bob.approve(request).await.unwrap();
    assert_eq!(root.export_configuration().await.unwrap().text, GOLDEN);
    harness.stop().await;
}

#[actix_web::test]
async fn secrets_leave_the_cluster_only_after_an_approval() {
    let (harness, root, bob) = two_administrators().await;
    crate::permits::give_file_right(&harness, "root").await;
    switch_on(&root).await;
    let wanted = token("ci", "root", AdministratorRole::Auditor);
    let join = document(json!({}));
    let requests = [
        held(root.export_secret().await),
        held(root.begin_backup().await),
        held(root.create_api_token(&wanted).await),
        held(root.create_join_token(&join).await),
    ];
    held(root.remove_server(NodeId(1)).await);
    held(root.rotate_secret(None).await);
    assert!(!harness.log.state().members.is_leaving(NodeId(1)));
    let chosen = flotilla_pki::ClusterSecret::generate().unwrap().to_text().to_string();
    assert_eq!(code(root.rotate_secret(Some(chosen)).await), "wrong-state");
    for request in requests {
        assert_eq!(bob.approve(request).await.unwrap().status, ApprovalStatus::Granted);
    }
    root.export_secret().await.unwrap();
    let cluster_id = root.begin_backup().await.unwrap().cluster_id;
    root.create_join_token(&join).await.unwrap();
    let made = root.create_api_token(&wanted).await.unwrap();
    harness.client(Login::Token(made.token.into())).cluster().await.unwrap();
    held(root.export_secret().await);
    // The record of a backup needs no further approval.
    let state = harness.log.state();
    harness.log.apply(state.use_formats(flotilla_model::Release::newest(), "", state.clock_ms()));
    let taken_at = flotilla_api::from_ms(harness.log.state().clock_ms());
    root.record_backup(&flotilla_api::VerifiedBackup { cluster_id, taken_at }).await.unwrap();
    assert_eq!(root.cluster().await.unwrap().backup.unwrap().taken_at, Some(taken_at));
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_sees_and_withdraws_only_their_own_requests() {
    let (harness, root, _) = two_administrators().await;
    crate::queue::add_account(&harness.log, "ann");
    let dora = document(json!({"password": PASSWORD, "role": "delegate", "accounts": ["ann"]}));
    root.put_administrator("dora", &dora).await.unwrap();
    switch_on(&root).await;
    let dora = harness.with_password("dora", PASSWORD);
    let change = document(json!({"password": "another long password"}));
    let own = held(dora.put_account("ann", &change, None).await);
    let other = held(root.export_secret().await);
    let listed = dora.approvals(&ApprovalsQuery { all: true }).await.unwrap().items;
    assert_eq!(listed.iter().map(|row| row.id).collect::<Vec<_>>(), [own]);
    assert_eq!([code(dora.approval(other).await), code(dora.withdraw(other).await)], ["not-found", "not-found"]);
    assert_eq!(dora.withdraw(own).await.unwrap().status, ApprovalStatus::Withdrawn);
    harness.stop().await;
}

#[actix_web::test]
async fn only_the_local_token_can_declare_an_emergency() {
    let (harness, root, _) = two_administrators().await;
    switch_on(&root).await;
    let export = || {
        let url = format!("{}{BASE_PATH}/cluster/secret/export", harness.url());
        harness.raw().post(url).header(EMERGENCY_HEADER, "INC%207")
    };
    assert_eq!(export().basic_auth("root", Some(PASSWORD)).send().await.unwrap().status(), 403);
    held(harness.local().export_secret().await);
    assert_eq!(export().bearer_auth(harness.token.expose()).send().await.unwrap().status(), 200);
    let row = root.audit_log(&AuditQuery::default()).await.unwrap().items.remove(0);
    assert_eq!(row.operation, "four-eyes.emergency");
    assert_eq!(row.credential.as_deref(), Some("EMERGENCY (INC 7), local token"));
    harness.stop().await;
}

#[actix_web::test]
async fn whoever_registered_a_certificate_cannot_approve_its_requests() {
    let (harness, root, bob) = two_administrators().await;
    let cy = document(json!({"password": PASSWORD, "role": "administrator"}));
    root.put_administrator("cy", &cy).await.unwrap();
    let shown = certificate("planted", Duration::from_secs(3600));
    let registration = AdministratorCertificateRequest { certificate_pem: shown.chain_pem(), description: None };
    let registered = root.add_administrator_certificate("cy", &registration).await.unwrap();
    switch_on(&root).await;
    let as_cy = client(&harness, &shown);
    let first = held(as_cy.set_parameter("Files.replicas", Some("1"), None).await);
    let second = held(as_cy.set_parameter("EventQueue.maxRetryCount", Some("7"), None).await);
    assert_eq!(code(root.approve(first).await), "forbidden");
    assert_eq!(bob.approve(first).await.unwrap().status, ApprovalStatus::Applied);
    // The removal needs no approval, and must not erase the trace.
    root.remove_administrator_certificate("cy", &registered.fingerprint).await.unwrap();
    assert_eq!(code(root.approve(second).await), "wrong-state");
    harness.stop().await;
}

#[actix_web::test]
async fn the_difference_shows_fingerprints_and_invisible_characters() {
    let (harness, root, bob) = two_administrators().await;
    let public_key = |user| flotilla_api::IntegrationRequest { password: None, ..pgp_keys::generated(user).unwrap() };
    let [old, new] = ["old <a@example.org>", "new <a@example.org>"].map(public_key);
    root.put_integration("partner", &old).await.unwrap();
    switch_on(&root).await;
    let request = held(root.put_integration("partner", &new).await);
    let first = bob.approval(request).await.unwrap().changes.remove(0).values.remove(0);
    assert_eq!(first.name, "fingerprint");
    for (shown, key) in [(first.before, old), (first.after, new)] {
        let Some(flotilla_api::Service::PgpKey(settings)) = key.service else { panic!("not a key") };
        let fingerprint = PublicKey::parse(settings.public_key.as_bytes()).unwrap().fingerprint();
        assert!(shown.unwrap().starts_with(&fingerprint));
    }

    let account = document(json!({"password": PASSWORD, "notes": "a\u{202e}b\u{200b}ä"}));
    let request = held(root.put_account("ann", &account, None).await);
    let values = bob.approval(request).await.unwrap().changes.remove(0).values;
    assert!(values.iter().any(|value| value.after.as_deref() == Some(r"a\u{202e}b\u{200b}ä")), "{values:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn approvers_and_then_the_requester_get_one_mail_each() {
    let (harness, root, bob) = two_administrators().await;
    let relay = json!({"urls": ["smtp://127.0.0.1:2525"], "service": {"mail": {"from": "files@bank.example"}}});
    root.put_integration("relay", &document(relay)).await.unwrap();
    let addresses = "root=root@bank.example, bob=bob@bank.example";
    for (name, value) in [("Mail.server", "relay"), ("Access.administratorMail", addresses)] {
        root.set_parameter(name, Some(value), None).await.unwrap();
    }
    switch_on(&root).await;
    let mails = || {
        let state = harness.log.state();
        let mail = |command: Command| {
            harness.log.apply(&command);
            let Command::Grants(GrantCommand::SendMail { to, subject, body, .. }) = command else { panic!("no mail") };
            format!("{to}\n{subject}\n{body}")
        };
        approval_mail::due(&state, "https://ft1:8444", state.clock_ms()).into_iter().map(mail).collect::<Vec<_>>()
    };
    let assert_mail = |parts: &[&str]| {
        let sent = mails();
        assert!(sent.len() == 1 && parts.iter().all(|part| sent[0].contains(part)), "{sent:?}");
        assert_eq!(mails(), [""; 0]);
    };

    let change = harness.raw().put(format!("{}{BASE_PATH}/accounts/ann", harness.url()));
    let change = change.basic_auth("root", Some(PASSWORD)).header(REQUEST_REASON_HEADER, "CHG%207");
    let body = json!({"password": "a password of ann", "contact": "Ann Lee"}).to_string();
    assert_eq!(change.header("content-type", "application/json").body(body).send().await.unwrap().status(), 428);
    assert_mail(&[
        "bob@bank.example\n",
        "Request 1 waits for your approval: Add the partner ann\n",
        "Reason: CHG 7\nAffects: 1 partner: ann\n",
        "  - Contact: Ann Lee.\n  - Password is set.\n",
        "https://ft1:8444/console/approvals/1\n",
    ]);
    assert_eq!(code(bob.explain_request(1, &document(json!({"reason": "mine"}))).await), "forbidden");
    assert_eq!(code(root.explain_request(1, &document(json!({"reason": "a\nb"}))).await), "invalid-value");
    bob.reject(1, &document(json!({"reason": "no such ticket"}))).await.unwrap();
    assert_mail(&["root@bank.example\n", "Request 1 is rejected", "(by bob: no such ticket). Nothing was changed."]);
    harness.stop().await;
}

#[actix_web::test]
async fn the_end_of_an_upgrade_cannot_be_approved_after_a_node_has_gone_back() {
    let (harness, root, bob) = with_two_administrators(Harness::start().await).await;
    let start = |node: u64, session: u64, version: &str| {
        let Command::Members(NodeStarted(usual)) = started(node, SessionId(session)) else { unreachable!() };
        harness.log.apply(Command::Members(NodeStarted(NodeStarted { version: version.to_owned(), ..usual })));
    };
    start(1, 11, env!("CARGO_PKG_VERSION"));
    start(2, 12, env!("CARGO_PKG_VERSION"));
    switch_on(&root).await;
    let request = held(root.finish_upgrade().await);

    start(2, 13, "0.10.0");
    let refusal = bob.approve(request).await.unwrap_err().to_string();
    assert!(refusal.contains("node-2 (0.10.0)"), "{refusal}");
    assert!(!bob.upgrade().await.unwrap().is_finished);

    start(2, 14, env!("CARGO_PKG_VERSION"));
    bob.approve(request).await.unwrap();
    assert!(bob.upgrade().await.unwrap().is_finished);
    harness.stop().await;
}

#[actix_web::test]
async fn the_doctor_offers_held_files_once_a_route_can_hold_one() {
    let (harness, root, _) = two_administrators().await;
    root.put_four_eyes(&FourEyesChange { enabled: true, kinds: Some(vec![ChangeKind::Keys]), lifetime_s: None })
        .await
        .unwrap();
    let is_offered =
        async || json!(root.examine(None).await.unwrap()).to_string().contains("--kinds access,keys,held-files");
    assert!(!is_offered().await);
    crate::queue::add_publisher(&harness.log, "ann", None);
    let hold = Step::Action { kind: ActionKind::Hold, settings: r#"{"type":"hold","reason":"why"}"#.to_owned() };
    harness.log.apply(Command::put_file_route(crate::queue::account("ann"), vec![hold]));
    assert!(is_offered().await);
    harness.stop().await;
}

#[actix_web::test]
async fn mails_name_partners_and_settings_as_the_console_does() {
    let (harness, root, _) = two_administrators().await;
    let relay = json!({"urls": ["smtp://127.0.0.1:2525"], "service": {"mail": {"from": "files@bank.example"}}});
    root.put_integration("relay", &document(relay)).await.unwrap();
    for (name, value) in [("Mail.server", "relay"), ("Access.administratorMail", "bob=bob@bank.example")] {
        root.set_parameter(name, Some(value), None).await.unwrap();
    }
    let ann = json!({"password": "a password of ann", "display_name": "Ann Ltd"});
    root.put_account("ann", &document(ann), None).await.unwrap();
    root.put_four_eyes(&document(json!({"enabled": true, "kinds": ["accounts", "parameters"]}))).await.unwrap();
    held(root.put_account("ann", &document(json!({"contact": "ann@example.org"})), None).await);
    held(root.set_parameter("PartnerPage.company", Some("Bank"), None).await);

    let state = harness.log.state();
    let mut text = String::new();
    for command in approval_mail::due(&state, "https://ft1:8444", state.clock_ms()) {
        let Command::Grants(GrantCommand::SendMail { body, .. }) = command else { panic!("no mail") };
        text += &body;
    }
    for part in ["Change the partner Ann Ltd (ann)", "1 partner: Ann Ltd (ann)", "the setting “Company name”"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    harness.stop().await;
}
