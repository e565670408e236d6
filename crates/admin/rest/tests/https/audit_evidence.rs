//! The audit log's key, and the reports about its signature and its removed rows.

use flotilla_api::sign_audit_log;
use flotilla_model::{ChangeAuditLog, Command, Release};

use crate::harness::{Harness, NOW_MS, PASSWORD, code};

fn sign(harness: &Harness) {
    let change = sign_audit_log(&harness.log.state(), &harness.secrets.current(), NOW_MS).unwrap().unwrap();
    harness.log.apply(Command::Audit(ChangeAuditLog { change, now_ms: NOW_MS }));
}

fn finish_upgrade(harness: &Harness) {
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
}

#[actix_web::test]
async fn an_administrator_replaces_the_key_and_an_auditor_reads_it() {
    let harness = Harness::start().await;
    let client = harness.local();
    let auditor = harness.with_password("auditor", PASSWORD);
    finish_upgrade(&harness);
    assert_eq!(code(auditor.replace_audit_key().await), "forbidden");
    let key = client.replace_audit_key().await.unwrap();
    assert!(auditor.audit_status().await.unwrap().is_signature_outdated);
    sign(&harness);
    let status = auditor.audit_status().await.unwrap();
    assert_eq!((status.key.as_ref(), status.signed_row, status.is_signature_outdated), (Some(&key), Some(1), false));
    let row = auditor.audit_row(1).await.unwrap();
    assert_eq!((row.operation.as_str(), &row.subject), ("audit.replace-key", &key.fingerprint));
    assert_eq!(row.signature.as_ref().unwrap().check(&row).unwrap().1, key.fingerprint);
    harness.stop().await;
}

#[actix_web::test]
async fn the_doctor_and_the_metrics_report_early_removals_and_missing_signatures() {
    let harness = Harness::start().await;
    let client = harness.local();
    let warnings = async || {
        let all = client.examine(None).await.unwrap().items.into_iter();
        all.filter(|one| one.check == "audit" && one.remedy.is_some()).map(|one| one.detail).collect::<Vec<_>>()
    };
    let pass_days = |days: u64| {
        harness.log.apply(Command::Tick { now_ms: harness.log.state().clock_ms() + days * 86_400_000 });
    };
    finish_upgrade(&harness);
    client.replace_audit_key().await.unwrap();
    pass_days(1);
    assert_eq!(warnings().await, ["rows of the audit log have had no signature for 86400 s"]);
    for _ in 0..102 {
        client.set_parameter("Audit.maxRecords", Some("100"), None).await.unwrap();
    }
    sign(&harness);
    let found = warnings().await;
    let [early, full] = &found[..] else { panic!("{found:?}") };
    assert!(early.contains("4 rows up to row 5") && early.contains("local lowered Audit.maxRecords"), "{early}");
    assert_eq!(full, "the audit log has 100 rows, and Audit.maxRecords is 100");
    let metrics = client.metrics().await.unwrap();
    for wanted in ["flotilla_audit_early_removed_rows_total 4\n", "flotilla_audit_lowerings_total 1\n"] {
        assert!(metrics.contains(wanted), "{wanted}");
    }

    client.set_parameter("Audit.maxRecords", Some("1000"), None).await.unwrap();
    client.set_parameter("Audit.retention", Some("7776000"), None).await.unwrap();
    sign(&harness);
    pass_days(31);
    assert_eq!(warnings().await, ["the audit log is kept for only 90 days"]);
    harness.stop().await;
}
