//! Switching encryption on, and rotating and retiring data keys.

use flotilla_api::{DataKeyState, EncryptionView, FindingLevel};
use flotilla_model::Release;

use crate::harness::{Harness, PASSWORD, code};

fn states(view: &EncryptionView) -> Vec<(u32, DataKeyState)> {
    view.keys.iter().map(|key| (key.number, key.state)).collect()
}

async fn upgraded() -> Harness {
    let harness = Harness::start().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "test", flotilla_clock::now_ms()));
    harness
}

#[actix_web::test]
async fn encryption_is_no_problem_while_off() {
    let harness = Harness::start().await;
    let client = harness.local();
    assert!(!client.encryption().await.unwrap().is_on);
    let findings = client.examine(None).await.unwrap().items;
    let finding = findings.iter().find(|finding| finding.check == "encryption").unwrap();
    assert!(finding.level == FindingLevel::Ok && finding.detail.starts_with("off"), "{finding:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn only_administrators_change_keys_and_each_change_is_audited() {
    let harness = upgraded().await;
    let [root, operator, auditor] = ["root", "operator", "auditor"].map(|name| harness.with_password(name, PASSWORD));
    assert_eq!(code(operator.enable_encryption().await), "forbidden");
    assert_eq!(code(root.rotate_data_key().await), "wrong-state");
    for _ in 0..2 {
        assert_eq!(states(&root.enable_encryption().await.unwrap()), [(1, DataKeyState::Current)]);
    }
    assert_eq!(code(root.retire_data_key(1).await), "wrong-state");
    assert_eq!(code(root.retire_data_key(2).await), "not-found");
    assert_eq!(code(operator.rotate_data_key().await), "forbidden");
    assert_eq!(states(&root.rotate_data_key().await.unwrap()), [(1, DataKeyState::Former), (2, DataKeyState::Current)]);
    assert_eq!(code(operator.retire_data_key(1).await), "forbidden");
    root.retire_data_key(1).await.unwrap();

    let view = auditor.encryption().await.unwrap();
    assert_eq!((view.keys[0].state, view.is_finished), (DataKeyState::Retiring, false));
    let state = harness.log.state();
    let operations = state.audit.values().map(|row| row.operation.as_str());
    let operations: Vec<&str> = operations.filter(|name| name.starts_with("encryption.")).collect();
    assert_eq!(operations, ["encryption.enable", "encryption.rotate", "encryption.retire"]);
    harness.stop().await;
}
