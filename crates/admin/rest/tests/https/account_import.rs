//! Account imports: the dry run performs every check, and the import is atomic.

use flotilla_api::{AccountImport, ImportResult};
use flotilla_credentials::{Limits, Passwords};
use flotilla_model::AccountName;
use flotilla_replicated_log::ProposalFault;
use serde_json::{Value, json};

use crate::harness::{PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::upgraded;

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

fn import(accounts: &Value, dry_run: bool) -> AccountImport {
    document(json!({"accounts": accounts, "dry_run": dry_run}))
}

/// Enough accounts to need several log entries.
fn many() -> Value {
    let settings = json!({"is_keys_only": true, "notes": "n".repeat(1500)});
    (0..800).map(|number| json!({"name": format!("p{number}"), "settings": settings, "public_keys": [KEY]})).collect()
}

#[actix_web::test]
async fn the_dry_run_refuses_everything_that_the_import_refuses() {
    let harness = upgraded().await;
    let client = harness.local();
    client.set_parameter("Passwords.minLength", Some("12"), None).await.unwrap();
    client.put_account("old", &document(json!({"password": PASSWORD})), None).await.unwrap();
    let accounts = json!([
        {"name": "good", "settings": {"password": PASSWORD}},
        {"name": "a", "settings": {"password": PASSWORD, "groups": ["nosuch"]}},
        {"name": "b", "settings": {"password": "ten letter"}},
        {"name": "c", "settings": {"is_keys_only": true, "networks": ["10.0.0.0/33"]}},
        {"name": "d", "settings": {"is_keys_only": true, "hold_until_scanned": "av"}},
        {"name": "e", "settings": {"is_keys_only": true}, "public_keys": [format!("form=\"::1\" {KEY}")]},
        {"name": "f"},
        {"name": "OLD", "settings": {"password": PASSWORD}},
        {"name": "Good", "settings": {"password": PASSWORD}},
    ]);
    let before = harness.log.index();
    for dry_run in [true, false] {
        let refusal = client.import_accounts(&import(&accounts, dry_run)).await.unwrap_err().to_string();
        for part in [
            "8 of 9 accounts",
            "a: there is no group nosuch",
            "b: password",
            "10.0.0.0/33",
            "no scanner av",
            "form=::1",
            "f: password",
            "OLD: an account named old",
            "Good: name",
        ] {
            assert!(refusal.contains(part), "{part}: {refusal}");
        }
    }
    assert_eq!(harness.log.index(), before);
    let operator = harness.with_password("operator", PASSWORD);
    assert_eq!(code(operator.import_accounts(&import(&json!([]), true)).await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn the_dry_run_shows_the_limits_that_the_import_sets() {
    let harness = upgraded().await;
    let client = harness.local();
    client.put_group("banks", &document(json!({"quota_files": 7, "is_keys_only": true})), None).await.unwrap();
    let accounts = json!([
        {"name": "ann", "settings": {"groups": ["banks"]}, "public_keys": [KEY]},
        {"name": "bob", "settings": {"password": PASSWORD}},
    ]);
    let planned = client.import_accounts(&import(&accounts, true)).await.unwrap();
    assert_eq!((planned[0].in_force.quota_files, planned[0].in_force.is_keys_only), (Some(7), true));
    assert!(client.accounts().await.unwrap().is_empty());
    let created = client.import_accounts(&import(&accounts, false)).await.unwrap();
    assert_eq!((planned[0].result, created[0].result), (ImportResult::WouldBeCreated, ImportResult::Created));
    assert_eq!(client.account("ann").await.unwrap().in_force, planned[0].in_force);
    let state = harness.log.state();
    let passwords = Passwords::new(Limits::default()).unwrap();
    for (name, is_right) in [("ann", false), ("bob", true)] {
        let hash = state.partners.accounts().get(&AccountName::parse(name).unwrap()).unwrap().password.hash();
        assert_eq!(passwords.verify(name, hash, PASSWORD).await, Ok(is_right), "{name}");
    }
    let stricter = json!([{"name": "bob", "settings": {"networks": ["192.0.2.7"]}}]);
    let again = client.import_accounts(&import(&stricter, false)).await.unwrap().remove(0);
    assert_eq!((again.result, again.in_force.networks.len()), (ImportResult::Exists, 0));
    assert!(again.remarks[0].contains("were not changed"), "{:?}", again.remarks);
    harness.stop().await;
}

#[actix_web::test]
async fn an_interrupted_import_creates_nothing_and_can_be_repeated() {
    let harness = upgraded().await;
    let client = harness.local();
    let request = import(&many(), false);
    // The node proposes a part up to three times.
    harness.log.trouble_next(&[ProposalFault::AnswerLost; 3]);
    assert_eq!(code(client.import_accounts(&request).await), "unavailable");
    assert!(harness.log.state().partners.accounts().is_empty());
    harness.log.trouble_next(&[ProposalFault::AnswerLost; 2]);
    client.import_accounts(&request).await.unwrap();
    let state = harness.log.state();
    assert_eq!((state.partners.accounts().len(), state.partners.ssh_keys().len()), (800, 800));
    harness.stop().await;
}
