//! Dry runs of routes, and resubmission of transfers.

use flotilla_api::{ChecksumStep, DryRunRequest, Password, PublishStep, StepChange, WebhookStep};
use flotilla_model::{
    AccountName, AuditRecord, BlobId, Command, FilePath, FileStored, NodeId, Outcome, Protocol, PutCondition, Sha256,
    Step, TransferId,
};
use flotilla_replicated_log::MemoryLog;

use crate::harness::{Harness, NOW_MS, PASSWORD, code};
use crate::queue::add_account;

/// Stores a file for `ann`.
fn store(log: &MemoryLog, path: &str, blob: u128) -> TransferId {
    store_from(log, path, blob, Protocol::Https, "10.0.0.9:5555", NOW_MS)
}

pub(crate) fn store_from(
    log: &MemoryLog,
    path: &str,
    blob: u128,
    protocol: Protocol,
    remote: &str,
    now_ms: u64,
) -> TransferId {
    let stored = log.apply(Command::from(FileStored {
        account: AccountName::parse("ann").unwrap(),
        path: FilePath::parse(path).unwrap(),
        blob: BlobId(blob),
        length: 10,
        sha256: Sha256([3; 32]),
        holders: vec![NodeId(1), NodeId(2)],
        node: NodeId(2),
        protocol,
        remote: remote.to_owned(),
        condition: PutCondition::Any,
        started_ms: now_ms,
        now_ms,
    }));
    let Outcome::FileStored { transfer, .. } = stored else { panic!("{stored:?}") };
    transfer
}

fn set_route(log: &MemoryLog, steps: Vec<Step>) {
    let account = AccountName::parse("ann").unwrap();
    log.apply(Command::put_file_route(account, steps));
}

fn on(transfer: TransferId) -> DryRunRequest {
    DryRunRequest { transfer: Some(transfer), ..DryRunRequest::default() }
}

#[actix_web::test]
async fn a_dry_run_describes_each_step_and_predicts_failures() {
    let harness = Harness::start().await;
    let client = harness.with_password("auditor", PASSWORD);
    for name in ["ann", "bob"] {
        add_account(&harness.log, name);
    }
    let bob = AccountName::parse("bob").unwrap();
    set_route(
        &harness.log,
        vec![Step::CHECKSUM, Step::Publish { account: bob, folder: "in".to_owned(), replaces: false }],
    );
    let transfer = store(&harness.log, "a.csv", 1);
    let index = harness.log.index();
    let events = harness.log.state().queue.events().len();
    let found = client.dry_run_route("ann", &on(transfer)).await.unwrap();
    let does: Vec<_> = found.steps.iter().map(|step| step.does.as_str()).collect();
    assert!(does[0].starts_with("reports the SHA-256") && does[1] == "gives the file to bob as in/a.csv", "{does:?}");
    assert!(found.steps.iter().all(|step| step.problem.is_none() && step.is_repeatable), "{found:?}");

    let steps = vec![
        StepChange::Webhook(WebhookStep {
            key: Some(Password::new("hush")),
            timeout_ms: 1000,
            ..WebhookStep::new("https://example.org/")
        }),
        StepChange::Publish(PublishStep::to_account("bob", "a/../b")),
        StepChange::Checksum(ChecksumStep { reads_file: true }),
    ];
    let found = client.dry_run_route("ann", &DryRunRequest { steps: Some(steps), ..on(transfer) }).await.unwrap();
    let sends = found.steps[0].sends.clone().unwrap_or_default();
    assert!(found.steps[2].does.starts_with("reads 10 bytes"), "{found:?}");
    assert!(sends.contains(r#""path":"a.csv""#) && !format!("{found:?}").contains("hush"), "{found:?}");
    assert!(!found.steps[0].is_repeatable && found.steps[1].problem.is_some(), "{found:?}");
    assert_eq!(
        (harness.log.index(), harness.log.state().queue.events().len()),
        (index + 1, events),
        "only the read is recorded"
    );
    assert_eq!(harness.log.state().audit.last().unwrap().1.operation, AuditRecord::READ);

    assert_eq!(code(client.dry_run_route("bob", &on(transfer)).await), "not-found");
    assert_eq!(code(client.dry_run_route("ann", &DryRunRequest::default()).await), "invalid-value");
    set_route(&harness.log, Vec::new());
    assert_eq!(code(client.dry_run_route("ann", &on(transfer)).await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn an_operator_can_resubmit_a_transfer() {
    let harness = Harness::start().await;
    add_account(&harness.log, "ann");
    let transfer = store(&harness.log, "a.csv", 1);
    let auditor = harness.with_password("auditor", PASSWORD);
    let operator = harness.with_password("operator", PASSWORD);
    assert_eq!(
        code(auditor.resubmit_transfer(transfer.0, &flotilla_api::ResubmissionQuery::default()).await),
        "forbidden"
    );
    assert_eq!(
        code(operator.resubmit_transfer(transfer.0, &flotilla_api::ResubmissionQuery::default()).await),
        "wrong-state"
    );
    assert_eq!(code(operator.resubmit_transfer(99, &flotilla_api::ResubmissionQuery::default()).await), "not-found");
    set_route(&harness.log, vec![Step::CHECKSUM]);
    let done = operator.resubmit_transfer(transfer.0, &flotilla_api::ResubmissionQuery::default()).await.unwrap();
    assert_eq!(operator.transfer(transfer.0).await.unwrap().event, Some(done.event));
    // The transfer is still being processed.
    assert_eq!(
        code(operator.resubmit_transfer(transfer.0, &flotilla_api::ResubmissionQuery::default()).await),
        "wrong-state"
    );
    harness.stop().await;
}

#[actix_web::test]
async fn a_disabled_administrator_gets_the_same_response_as_an_unknown_one() {
    let harness = Harness::start().await;
    let chief = harness.local();
    let operator = harness.with_password("operator", PASSWORD);
    operator.cluster().await.unwrap();
    assert_eq!(code(operator.set_administrator_enabled("auditor", false).await), "forbidden");
    chief.set_administrator_enabled("operator", false).await.unwrap();
    assert_eq!(code(operator.cluster().await), "bad-credentials");
    let rows = chief.administrators().await.unwrap();
    let enabled: Vec<_> = rows.iter().filter(|row| !row.is_enabled).map(|row| row.name.as_str()).collect();
    assert_eq!(enabled, ["operator"]);
    chief.set_administrator_enabled("operator", true).await.unwrap();
    operator.cluster().await.unwrap();
    harness.stop().await;
}
