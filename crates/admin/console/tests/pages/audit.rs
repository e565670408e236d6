//! The audit log's page: the signature, and the record of removed rows.

use flotilla_api::sign_audit_log;
use flotilla_model::Command;

use crate::forms::Console;
use crate::scenes::upgraded;

#[actix_web::test]
async fn the_audit_page_shows_the_signature_and_who_shortened_the_log() {
    let harness = upgraded().await;
    let client = harness.local();
    let key = client.replace_audit_key().await.unwrap();
    let change = sign_audit_log(&harness.log.state(), &harness.secrets.current(), 1).unwrap().unwrap();
    harness.log.apply(Command::ChangeAuditLog { change, now_ms: 1 });
    let root = Console::of(&harness, "root").await;
    let page = root.read("/console/audit").await;
    for wanted in [key.fingerprint.as_str(), "up to row 1", "later rows are not signed yet", "for 400 days"] {
        assert!(page.contains(wanted), "{wanted}: {page}");
    }
    assert!(!page.contains("Rows are missing"));

    for _ in 0..101 {
        client.set_parameter("Audit.maxRecords", Some("100"), None).await.unwrap();
    }
    let page = root.read("/console/audit").await;
    for wanted in ["Rows are missing", "<strong>local</strong> lowered Audit.maxRecords from 100000 to 100"] {
        assert!(page.contains(wanted), "{wanted}: {page}");
    }
    harness.stop().await;
}
