//! The facts that cause an alert, and the nodes that stay silent.

use flotilla_api::{VerifiedBackup, from_ms};
use flotilla_clock::now_ms;
use flotilla_model::{
    AdmitMember, ChangeAlerts, ChangeReserve, Command, CreateJoinToken, MemberRole, NodeId, ParameterChange,
    ReserveChange, Sha256, State, parameter_names,
};
use flotilla_rest::alerts::{AlertMonitor, AlertSettings, StatusAnswers, check_cluster};
use serde_json::json;

use crate::configuration::request;
use crate::harness::{Harness, PASSWORD, admit};
use crate::partner_settings::document;
use crate::scenes::upgraded;

const PRIMARY: NodeId = NodeId(1);
const RESERVE: NodeId = NodeId(3);

async fn with_operators() -> Harness {
    let harness = upgraded().await;
    let file = r#"version = 1
        parameters = { "Mail.server" = "relay", "Mail.operators" = "ops@bank.example" }
        mail_servers.relay = { urls = ["smtp://127.0.0.1:1"], from = "files@example.org" }"#;
    harness.local().apply_configuration(&request(file)).await.unwrap();
    harness
}

/// The subjects of the mails that an hour with these answers causes.
fn mails_of_an_hour(harness: &Harness, answers: &StatusAnswers) -> Vec<String> {
    let earlier = harness.log.state().reviews.alerts().outbox.len();
    let mut monitor = AlertMonitor::default();
    for minute in 0..60 {
        let state = harness.log.state();
        let settings = AlertSettings::of(&state, PRIMARY).unwrap();
        let checks = check_cluster(&state, PRIMARY, answers);
        for change in monitor.observe(&checks, state.reviews.alerts(), &settings, minute * 60_000) {
            harness.log.apply(Command::Reviews(ChangeAlerts { change }));
        }
    }
    harness.log.state().reviews.alerts().outbox[earlier..].iter().map(|mail| mail.subject.clone()).collect()
}

#[actix_web::test]
async fn an_overdue_backup_and_a_full_disk_each_cause_one_alert_and_one_recovery() {
    let harness = with_operators().await;
    let mut status = harness.local().status().await.unwrap();
    let healthy = StatusAnswers::from([(PRIMARY, Ok(status.clone()))]);
    status.files.store_fault = Some("the disk is full".to_owned());
    let full = StatusAnswers::from([(PRIMARY, Ok(status))]);

    assert_eq!(mails_of_an_hour(&harness, &healthy), ["harbour: the backup is overdue"]);
    assert_eq!(mails_of_an_hour(&harness, &full), ["harbour: the disk of node 1 (node-1) is full or failing"]);

    harness.log.apply(Command::Tick { now_ms: now_ms() });
    let state = harness.log.state();
    let backup =
        VerifiedBackup { cluster_id: format!("{:032x}", state.cluster().id), taken_at: from_ms(state.clock_ms()) };
    harness.local().record_backup(&backup).await.unwrap();
    assert_eq!(mails_of_an_hour(&harness, &full), ["harbour: resolved: a new backup is verified"]);
    assert_eq!(
        mails_of_an_hour(&harness, &healthy),
        ["harbour: resolved: the disk of node 1 (node-1) accepts files again"]
    );

    let index = harness.log.index();
    assert!(mails_of_an_hour(&harness, &healthy).is_empty());
    assert_eq!(harness.log.index(), index, "a healthy cluster writes nothing");
    harness.stop().await;
}

#[actix_web::test]
async fn reserves_isolated_copies_and_closed_sites_send_no_alerts() {
    let harness = with_operators().await;
    let now_ms = harness.log.state().clock_ms();
    let secret_hash = Sha256([3; 32]);
    let token =
        CreateJoinToken { secret_hash, expires_ms: now_ms + 60_000, created_by: "init".to_owned(), now_ms, host: None };
    harness.log.apply(Command::Members(token));
    let Command::Members(AdmitMember(member)) = admit(Some(secret_hash), "node-3") else { unreachable!() };
    harness.log.apply(Command::Members(AdmitMember(AdmitMember { role: MemberRole::Reserve, ..member })));
    let state = harness.log.state();
    assert!(state.members.is_reserve(RESERVE));
    assert_eq!([PRIMARY, RESERVE].map(|node| AlertSettings::of(&state, node).is_some()), [true, false]);

    let isolation = ParameterChange {
        name: parameter_names::ISOLATED.to_owned(),
        node: None,
        value: Some("true".to_owned()),
        expected_version: None,
    };
    let hand_over = ChangeReserve { change: ReserveChange::BeginHandOver { reserve: RESERVE }, now_ms };
    for command in [Command::set_parameter(isolation, String::new(), now_ms), hand_over.into()] {
        let mut silent = State::clone(&state);
        silent.apply(&command).unwrap();
        assert!(AlertSettings::of(&silent, PRIMARY).is_none(), "{command:?}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn logins_that_a_leaver_closes_cause_one_alert_and_one_recovery() {
    let harness = with_operators().await;
    let root = harness.local();
    let mails = || mails_of_an_hour(&harness, &StatusAnswers::new());
    root.set_parameter(parameter_names::REFUSE_LEAVER_CREDENTIALS, Some("true"), None).await.unwrap();
    root.put_administrator("lea", &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();
    let lea = harness.with_password("lea", PASSWORD);
    lea.put_account("ann", &document(json!({"password": PASSWORD})), None).await.unwrap();
    assert!(!mails().concat().contains("staff"));

    root.set_administrator_enabled("lea", false).await.unwrap();
    assert_eq!(mails(), ["harbour: partners are locked out after staff left"]);
    root.put_account("ann", &document(json!({"password": "violet tractor marmalade"})), None).await.unwrap();
    assert_eq!(mails(), ["harbour: resolved: no partner is locked out after staff left"]);
    harness.stop().await;
}
