//! Reads of partners' data are rows of the audit log.

use flotilla_api::{ApiTokenRequest, BASE_PATH};
use flotilla_model::AdministratorRole;
use flotilla_rest::server::REST_READS;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use crate::browser::Browser;
use crate::harness::{Harness, PASSWORD, wait_until};
use crate::queue::{event, publish};
use crate::scenes::scene;

/// The first segments of the `GET` operations that show only settings, figures and the cluster itself.
const WITHOUT_PARTNER_DATA: [&str; 43] = [
    "",
    "accounts",
    "acmeCertificates",
    "administrators",
    "api-tokens",
    "approvals",
    "certificateAuthorities",
    "certificates",
    "changes",
    "cluster",
    "configurations",
    "doctor",
    "expectations",
    "four-eyes",
    "grants",
    "groups",
    "guards",
    "integrations",
    "lanes",
    "livez",
    "metrics",
    "migration",
    "openapi.json",
    "problems",
    "reader.css",
    "readyz",
    "reviews",
    "routeVersions",
    "routes",
    "schedules",
    "servers",
    "sessions",
    "sharedRoutes",
    "sshHostKeys",
    "statistics",
    "status",
    "sync",
    "transactionManager",
    "events/ids",
    "events/statistics",
    "logs/audit/status",
    "logs/erasures",
    "logs/receiptCertificate",
];

/// The accounts `ann` and `bob`, with the events 1 and 2 and the transfers 1 and 2.
async fn with_data() -> Harness {
    let (harness, _) = scene().await;
    harness
}

fn get(harness: &Harness, path: &str) -> RequestBuilder {
    harness.raw().get(format!("{}{BASE_PATH}/{path}", harness.url()))
}

async fn read_locally(harness: &Harness, path: &str) -> u16 {
    get(harness, path).bearer_auth(harness.token.expose()).send().await.unwrap().status().as_u16()
}

/// Each row as `who, the first word of the credential: subject`.
fn reads(harness: &Harness) -> Vec<String> {
    let state = harness.log.state();
    let rows = state.audit.values().filter(|row| row.operation == "data.read");
    let first_word = |text: &Option<String>| text.as_deref().unwrap().split(' ').next().unwrap().to_owned();
    rows.map(|row| format!("{}, {}: {}", row.origin.who, first_word(&row.credential), row.subject)).collect()
}

#[actix_web::test]
async fn reading_data_is_recorded_with_every_kind_of_login() {
    let harness = with_data().await;
    let name = "ci".to_owned();
    let role = AdministratorRole::Auditor;
    let request = ApiTokenRequest { name, role, lifetime_s: None, description: None, owner: None };
    let token = harness.with_password("root", PASSWORD).create_api_token(&request).await.unwrap().token;
    let browser = Browser::of(&harness, "root").await;
    let dry_run = browser.change(Method::POST, "routes/bob/operations/dry-run", &json!({"event": 2})).await;
    assert_eq!(dry_run.status(), 200);
    for (request, status) in [
        (get(&harness, "events/1").basic_auth("auditor", Some(PASSWORD)), 200),
        (get(&harness, "events/1").basic_auth("auditor", Some(PASSWORD)), 200),
        (get(&harness, "%65vents/1").bearer_auth(&token), 200),
        (get(&harness, "events/2").basic_auth("dora", Some(PASSWORD)), 404),
        (get(&harness, "logs/transfers?account=ann").basic_auth("dora", Some(PASSWORD)), 200),
        (browser.request(Method::GET, "configurations/file"), 200),
        (get(&harness, "logs/activity/export").bearer_auth(harness.token.expose()), 200),
        (get(&harness, "logs/transfers/export?account=ann").basic_auth("dora", Some(PASSWORD)), 200),
        (get(&harness, "tracking").bearer_auth(&token), 200),
        (get(&harness, "logs/audit").bearer_auth(&token), 200),
        (get(&harness, "logs/audit/1").bearer_auth(&token), 200),
    ] {
        assert_eq!(request.send().await.unwrap().status(), status);
    }
    assert_eq!(
        reads(&harness),
        [
            "root, session: the data of event 2 of bob",
            "auditor, password: the data of event 1 of ann",
            "root, token: the data of event 1 of ann",
            "dora, password: the transfer log of ann",
            "root, session: an export of the configuration",
            "local, local: an export of the activity log",
            "dora, password: an export of the transfer log of ann",
            "root, token: the tracking feed",
            "root, token: the audit log",
            "root, token: audit row 1",
        ]
    );
    harness.stop().await;
}

#[actix_web::test]
async fn many_reads_share_rows_and_none_is_lost_when_the_node_stops() {
    let harness = with_data().await;
    let ids = publish(&harness.log, "ann", vec![event("x"); 60], 0);
    let http = harness.raw();
    for id in &ids {
        let request = http.get(format!("{}{BASE_PATH}/events/{id}", harness.url()));
        assert_eq!(request.bearer_auth(harness.token.expose()).send().await.unwrap().status(), 200);
    }
    let log = harness.log.clone();
    harness.stop().await;
    let state = log.state();
    let rows: Vec<_> = state.audit.values().filter(|row| row.operation == "data.read").collect();
    assert!(rows.len() < 32 && rows.last().unwrap().subject.ends_with(&format!("{} of ann", ids[59])), "{rows:?}");
}

#[actix_web::test]
async fn data_is_served_without_a_majority_and_recorded_afterwards() {
    let (harness, _) = scene().await;
    assert_eq!(read_locally(&harness, "events/1").await, 200);
    wait_until("the read is recorded", || reads(&harness).len() == 1).await;

    harness.log.cut_off(true);
    assert_eq!((read_locally(&harness, "events/2").await, reads(&harness).len()), (200, 1));
    harness.log.cut_off(false);
    wait_until("the read is recorded", || reads(&harness).len() == 2).await;
    assert_eq!(reads(&harness)[1], "local, local: the data of event 2 of bob");
    assert!(harness.log.state().audit.last().unwrap().1.after.as_ref().unwrap().starts_with("read at 20"));
    harness.stop().await;
}

#[actix_web::test]
async fn every_get_operation_is_recorded_or_shows_no_data_of_partners() {
    let harness = Harness::start().await;
    let bytes = get(&harness, "openapi.json").send().await.unwrap().bytes().await.unwrap();
    let document: Value = serde_json::from_slice(&bytes).unwrap();
    let paths = document["paths"].as_object().unwrap();
    let operations = |path: &str| paths.get(path).or_else(|| paths.get(&format!("{BASE_PATH}{path}")));
    for (method, path, _) in REST_READS {
        assert!(
            operations(path).is_some_and(|item| item.get(method.to_lowercase()).is_some()),
            "{method} {path} does not exist"
        );
    }
    for path in paths.iter().filter(|(_, item)| item.get("get").is_some()).map(|(path, _)| path) {
        let path = path.strip_prefix(BASE_PATH).unwrap_or(path);
        let begins_with = |start: &&str| format!("{path}/").starts_with(&format!("/{start}/"));
        let is_decided =
            REST_READS.iter().any(|(_, recorded, _)| *recorded == path) || WITHOUT_PARTNER_DATA.iter().any(begins_with);
        assert!(is_decided || path.is_empty(), "decide whether a read of {path} is recorded");
    }
    harness.stop().await;
}
