//! OpenPGP keys, mail servers and scanners in the configuration file.

use flotilla_api::ConfigurationRequest;
use flotilla_clock::now_ms;
use flotilla_openpgp::PrivateKey;
use serde_json::json;

use crate::configuration::{request, with_secrets};
use crate::harness::PASSWORD;
use crate::partner_settings::document;
use crate::scenes::upgraded;

const SERVERS: &str = r#"
[mail_servers.relay]
from = "files@example.org"
password = "${secret:PASSWORD_MAIL_RELAY}"
urls = ["smtp://127.0.0.1:1"]
user = "files"

[scanners.av]
max_size = "100MB"
pass_when_down = true
urls = ["icap://127.0.0.1:1/avscan"]
"#;

const ACCOUNT: &str = r#"
[accounts.ann]
hold_until_scanned = "av"
is_keys_only = true
"#;

fn key_table(name: &str, armored: &str) -> String {
    format!("\n[public_keys.{name}]\npublic_key = \"\"\"\n{armored}\"\"\"\n")
}

#[actix_web::test]
async fn mail_servers_and_scanners_are_applied_exported_and_pruned() {
    let harness = upgraded().await;
    let client = harness.local();
    let text = format!("version = 1\n{SERVERS}{ACCOUNT}");
    let report = client.apply_configuration(&with_secrets(&text, PASSWORD)).await.unwrap();
    assert!(report.changes.len() == 3 && !json!(report).to_string().contains(PASSWORD), "{report:?}");
    assert!(client.integration("relay").await.unwrap().has_secret);
    assert!(client.export_configuration().await.unwrap().text.ends_with(&text));
    assert_eq!(client.apply_configuration(&with_secrets(&text, PASSWORD)).await.unwrap().unchanged, 3);

    let wrong = text.replace("smtp://", "http://").replace("icap://", "http://");
    let refusal = client.apply_configuration(&request(&wrong)).await.unwrap_err().to_string();
    assert!(refusal.contains(":6: mail_servers.relay.urls") && refusal.contains(":12: scanners.av.urls"), "{refusal}");

    let pruning = |text: &str| ConfigurationRequest { prune: true, ..request(&format!("version = 1\n{text}")) };
    let refusal = client.apply_configuration(&pruning(ACCOUNT)).await.unwrap_err().to_string();
    assert!(refusal.contains("scanners.av: it is not in the file, but cannot be removed"), "{refusal}");
    assert!(client.export_configuration().await.unwrap().text.ends_with(&text));
    assert_eq!(client.apply_configuration(&pruning("")).await.unwrap().changes.len(), 3);
    harness.stop().await;
}

#[actix_web::test]
async fn the_file_has_public_keys_and_leaves_private_ones_alone() {
    let harness = upgraded().await;
    let client = harness.local();
    let [ours, first, second] = ["us", "ann", "bob"].map(|user| PrivateKey::generate(user, now_ms()).unwrap());
    let private = ours.armored().unwrap();
    let own = document(json!({"service": {"pgp-key": {}}, "password": private.as_str()}));
    client.put_integration("ours", &own).await.unwrap();
    let file = |name: &str, armored: &str| ConfigurationRequest {
        prune: true,
        ..request(&format!("version = 1\n{}", key_table(name, armored)))
    };
    let [old, new] = [&first, &second].map(|key| key.public().armored().unwrap());
    assert_eq!(client.apply_configuration(&file("ann", &old)).await.unwrap().changes.len(), 1);
    let export = client.export_configuration().await.unwrap();
    assert!(export.text.ends_with(&file("ann", &old).text), "{}", export.text);
    assert!(export.left_out.iter().any(|what| what == "the private OpenPGP key ours"));
    assert_eq!(client.apply_configuration(&file("ann", &format!("{old}\n\n"))).await.unwrap().unchanged, 1);

    let warnings = client.apply_configuration(&file("ann", &new)).await.unwrap().warnings;
    assert!([first, second].iter().all(|key| warnings[0].contains(&key.public().fingerprint())), "{warnings:?}");
    for (wrong, reason) in [(file("x", &private), "this is a private key"), (file("ours", &new), "another private key")]
    {
        let refusal = client.apply_configuration(&wrong).await.unwrap_err().to_string();
        assert!(refusal.contains(reason), "{refusal}");
    }
    assert!(client.integration("ours").await.unwrap().has_secret);
    harness.stop().await;
}
