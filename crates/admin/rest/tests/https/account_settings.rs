//! Every setting of the table can be stored, read and removed.

use flotilla_api::account_settings::{ALL, HasSettings};
use flotilla_api::{AccountChange, BASE_PATH, MERGE_PATCH};
use flotilla_model::{Command, Integration, PutIntegration};
use serde_json::{Value, json};

use crate::harness::{Harness, NOW_MS, PASSWORD};
use crate::partner_settings::document;
use crate::scenes::upgraded;

/// A server with the account `ann`, and with the resources that the examples name.
async fn scene() -> Harness {
    let harness = upgraded().await;
    let client = harness.local();
    for name in ["ann", "bank"] {
        client.put_account(name, &document(json!({"password": PASSWORD})), None).await.unwrap();
    }
    client.put_group("banks", &document(json!({})), None).await.unwrap();
    let scanner = json!({"urls": ["clamd://127.0.0.1:1"], "service": {"scanner": {}}});
    client.put_integration("clamav", &document(scanner)).await.unwrap();
    for (name, kind) in [("ann-sftp", Integration::SITE), ("ann-pgp", Integration::PGP_KEY)] {
        let name = name.parse().unwrap();
        let integration = Integration { kind: kind.to_owned(), ..Integration::default() };
        harness.log.apply(Command::Integrations(PutIntegration {
            name,
            integration,
            expected_version: None,
            now_ms: NOW_MS,
        }));
    }
    harness
}

#[actix_web::test]
async fn a_setting_is_stored_and_inherited_as_the_table_declares() {
    let harness = scene().await;
    let client = harness.local();
    for setting in ALL {
        let name = setting.name;
        let value = setting.kind.parse(setting.example).unwrap();
        let change = json!({name: value});
        if setting.accounts {
            client.put_account("ann", &document(change.clone()), None).await.unwrap();
        }
        let account = json!(client.account("ann").await.unwrap());
        assert_eq!(account.get(name), setting.accounts.then_some(&value), "{name}");

        let for_group = if setting.groups { change } else { json!({}) };
        client.put_group(name, &document(for_group), None).await.unwrap();
        let group = json!(client.group(name).await.unwrap());
        assert_eq!(group.get(name), setting.groups.then_some(&value), "{name}");

        client.put_account("bank", &document(json!({"groups": [name]})), None).await.unwrap();
        let in_force = json!(client.account("bank").await.unwrap().in_force);
        assert_eq!(in_force.get(name), setting.in_force.then_some(&value), "{name}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_patch_with_null_removes_only_nullable_settings() {
    let harness = scene().await;
    let client = harness.local();
    for setting in AccountChange::settings() {
        let name = setting.name;
        let value = setting.kind.parse(setting.example).unwrap();
        client.put_account("ann", &document(json!({name: value})), None).await.unwrap();
        let request = harness.raw().patch(format!("{}{BASE_PATH}/accounts/ann", harness.url()));
        let request = request.bearer_auth(harness.token.expose()).header("content-type", MERGE_PATCH);
        let status = request.body(json!({name: null}).to_string()).send().await.unwrap().status().as_u16();
        let stored = json!(client.account("ann").await.unwrap())[name].take();
        let expected = if setting.kind.is_nullable() { (200, Value::Null) } else { (400, value) };
        assert_eq!((status, stored), expected, "{name}");
    }
    harness.stop().await;
}
