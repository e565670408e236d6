//! AS2 partners and identities: setting them up, their sheet, four eyes and the configuration file.

use flotilla_api::{ConfigurationRequest, FourEyesChange, IntegrationRequest, Service};
use flotilla_client::{Client, ClientError};
use flotilla_config::As2PartnerSettings;
use flotilla_model::ChangeKind;
use serde_json::{Value, json};

use crate::configuration::request;
use crate::harness::{Harness, PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::upgraded;

const ALICE: &str = include_str!("../../../../security/as2/tests/keys/alice.crt");
const BOB: &str = include_str!("../../../../security/as2/tests/keys/bob.crt");
const BOBS_KEY: &str = include_str!("../../../../security/as2/tests/keys/bob.key");
const CAROL: &str = include_str!("../../../../security/as2/tests/keys/carol.crt");
const CAROLS_KEY: &str = include_str!("../../../../security/as2/tests/keys/carol.key");

fn identity(certificate: &str, key: &str) -> IntegrationRequest {
    document(json!({"password": format!("{certificate}{key}"), "service": {"as2-identity": {}}}))
}

fn partner(changes: Value) -> IntegrationRequest {
    let mut settings = json!({"their_name": "SHOP", "our_name": "ACME Ltd", "certificates": ALICE});
    settings.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    document(json!({"urls": ["https://127.0.0.1:1/as2"], "service": {"as2-partner": settings}}))
}

async fn settings(client: &Client, name: &str) -> As2PartnerSettings {
    let Some(Service::As2Partner(settings)) = client.integration(name).await.unwrap().service else { panic!("{name}") };
    settings
}

async fn fingerprint(client: &Client, name: &str) -> String {
    client.integration(name).await.unwrap().as2_certificates.remove(0).fingerprint
}

#[track_caller]
fn wrong_field<T: std::fmt::Debug>(result: Result<T, ClientError>) -> String {
    result.unwrap_err().problem().unwrap().field.clone().unwrap()
}

/// A cluster with the identity `ours` and the partner `shop`.
async fn with_partner() -> (Harness, Client) {
    let harness = upgraded().await;
    let client = harness.local();
    client.put_integration("ours", &identity(BOB, BOBS_KEY)).await.unwrap();
    client.add_as2_partner("shop", &partner(json!({"identities": ["ours"]}))).await.unwrap();
    (harness, client)
}

#[actix_web::test]
async fn one_request_adds_a_partner_with_its_account_and_identity_or_nothing() {
    let harness = upgraded().await;
    let client = harness.local();
    assert_eq!(wrong_field(client.add_as2_partner("shop", &partner(json!({"cipher": "rot13"}))).await), "cipher");
    assert!(harness.log.state().integrations.is_empty() && harness.log.state().partners.accounts().is_empty());

    client.add_as2_partner("shop", &partner(json!({}))).await.unwrap();
    client.add_as2_partner("mall", &partner(json!({"their_name": "MALL", "account": "shop"}))).await.unwrap();
    for name in ["shop", "mall"] {
        let stored = settings(&client, name).await;
        assert_eq!((stored.account.as_str(), stored.identities), ("shop", vec!["as2-acme-ltd-1".to_owned()]));
    }
    for (name, changes, field) in [
        ("shop", json!({"their_name": "OTHER"}), "name"),
        ("other", json!({}), "their_name"),
        ("other", json!({"their_name": "OTHER", "account": "nobody"}), "account"),
        ("other", json!({"their_name": "OTHER", "identities": ["mall"]}), "identities"),
    ] {
        assert_eq!(wrong_field(client.add_as2_partner(name, &partner(changes)).await), field);
    }
    assert_eq!((harness.log.state().integrations.len(), harness.log.state().partners.accounts().len()), (3, 1));
    harness.stop().await;
}

#[actix_web::test]
async fn the_key_of_an_identity_is_never_shown_replaced_or_removed_while_in_use() {
    let (harness, client) = with_partner().await;
    assert_eq!(wrong_field(client.put_integration("ours", &identity(CAROL, CAROLS_KEY)).await), "name");
    let removal = document(json!({"secrets": {"password": null}}));
    assert_eq!(wrong_field(client.patch_integration("ours", &removal).await), "secrets.password");
    let refusal = client.delete_integration("ours").await.unwrap_err().to_string();
    assert!(refusal.contains("an identity of the AS2 partner shop"), "{refusal}");

    let audit = json!(client.audit_log(&Default::default()).await.unwrap()).to_string();
    assert!(audit.contains(&fingerprint(&client, "shop").await) && audit.contains("SHOP"), "{audit}");
    let all = client.integrations().await.unwrap();
    let sheet = client.as2_sheet("shop").await.unwrap();
    let export = client.export_configuration().await.unwrap().text;
    let row = harness.log.state().integrations.values().map(|row| row.settings.clone()).collect::<String>();
    for shown in [audit, json!(all).to_string(), json!(sheet).to_string(), export, row] {
        assert!(!shown.contains("PRIVATE KEY") && !shown.contains(BOBS_KEY.lines().nth(9).unwrap()), "{shown}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn an_account_is_removed_only_after_its_partner() {
    let (harness, client) = with_partner().await;
    assert_eq!(code(client.delete_account("shop").await), "account-in-use");
    client.delete_integration("shop").await.unwrap();
    client.delete_account("shop").await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn the_sheet_has_both_directions_and_every_identity() {
    let (harness, client) = with_partner().await;
    assert!(client.as2_sheet("shop").await.unwrap().warnings[0].contains("our_receipt_url"));
    client.put_integration("next", &identity(CAROL, CAROLS_KEY)).await.unwrap();
    let url = "https://files.example.org/as2";
    let changes =
        json!({"identities": ["ours", "next"], "receipt": "async", "our_receipt_url": url, "oaep_only": true});
    client.patch_integration("shop", &document(json!({"service": {"as2-partner": changes}}))).await.unwrap();
    let sheet = client.as2_sheet("shop").await.unwrap();
    let text = sheet.text();
    assert!(sheet.warnings.is_empty() && !text.contains("PKCS#1"), "{sheet:?}");
    for wanted in ["SHOP", "ACME Ltd", "aes-256-cbc", &format!("signed; asynchronous to {url}"), BOB, CAROL] {
        assert!(text.contains(wanted), "{wanted}: {text}");
    }
    assert!(text.contains(&fingerprint(&client, "shop").await) && !text.contains(ALICE), "{text}");
    assert_eq!(code(client.as2_sheet("ours").await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn a_new_certificate_waits_for_approval_like_an_ssh_key_and_shows_its_fingerprint() {
    let (harness, client) = with_partner().await;
    client.put_administrator("bob", &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();
    let root = harness.with_password("root", PASSWORD);
    let bob = harness.with_password("bob", PASSWORD);
    let policy: FourEyesChange = document(json!({"enabled": true, "kinds": [ChangeKind::Accounts]}));
    root.put_four_eyes(&policy).await.unwrap();
    let change = document(json!({"service": {"as2-partner": {"certificates": format!("{ALICE}{CAROL}")}}}));
    let held = root.patch_integration("shop", &change).await.unwrap_err().problem().unwrap().approval.unwrap();
    let first = bob.approval(held).await.unwrap().changes.remove(0).values.remove(0);
    assert!(!first.before.unwrap().contains("CN=carol") && first.after.unwrap().contains("CN=carol (SHA-256 "));
    bob.approve(held).await.unwrap();
    assert_eq!(client.integration("shop").await.unwrap().as2_certificates.len(), 2);
    harness.stop().await;
}

#[actix_web::test]
async fn the_configuration_file_has_partners_but_no_identities() {
    let (harness, client) = with_partner().await;
    let export = client.export_configuration().await.unwrap();
    assert!(export.text.contains("[as2_partners.shop]") && export.left_out.iter().any(|what| what.ends_with(" ours")));
    let pruning = |text: &str| ConfigurationRequest { prune: true, ..request(text) };
    assert!(client.apply_configuration(&pruning(&export.text)).await.unwrap().changes.is_empty());

    let without_account = export.text.replace("[accounts.shop]", "[accounts.other]");
    let refusal = client.apply_configuration(&pruning(&without_account)).await.unwrap_err().to_string();
    assert!(refusal.contains("as2_partners.shop needs it"), "{refusal}");

    assert_eq!(client.apply_configuration(&pruning("version = 1\n")).await.unwrap().changes.len(), 2);
    let report = client.apply_configuration(&request(&export.text)).await.unwrap();
    let shown = fingerprint(&client, "shop").await;
    assert!(report.changes.len() == 2 && report.warnings.iter().any(|text| text.contains(&shown)), "{report:?}");
    assert_eq!(client.export_configuration().await.unwrap().text, export.text);
    harness.stop().await;
}

#[actix_web::test]
async fn optional_settings_are_accepted_and_omitted_while_unset() {
    let harness = Harness::start().await;
    let client = harness.local();
    client.put_integration("ours", &identity(BOB, BOBS_KEY)).await.unwrap();
    client.add_as2_partner("shop", &partner(json!({"identities": ["ours"]}))).await.unwrap();
    let newer =
        [("proxy", json!("http://127.0.0.1:1")), ("ask_before_repeating", json!(true)), ("openas2_mic", json!(true))];
    let shown = json!(settings(&client, "shop").await);
    let change = async |name: &str, value: &Value| {
        client.patch_integration("shop", &document(json!({"service": {"as2-partner": {name: value}}}))).await
    };
    for (name, value) in &newer {
        assert_eq!(shown.get(name), None);
        change(name, value).await.unwrap();
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_risky_cipher_is_saved_with_a_warning() {
    let (harness, client) = with_partner().await;
    assert!(client.integration("shop").await.unwrap().warnings.is_empty());
    let text = client.export_configuration().await.unwrap().text;
    let risky = "[as2_partners.shop]\ncipher = \"aes-128-gcm\"\nunsigned_receipt = true";
    let report = client.apply_configuration(&request(&text.replace("[as2_partners.shop]", risky))).await.unwrap();
    let view = client.integration("shop").await.unwrap();
    let sheet = client.as2_sheet("shop").await.unwrap();
    for warnings in [report.warnings, view.warnings, sheet.warnings] {
        assert!(warnings.iter().any(|text| text.contains("without decrypting it")), "{warnings:?}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_leavers_local_password_names_the_as2_partners_and_ssh_certificates_that_reopen() {
    use flotilla_model::{Command, DirectoryPerson, Integration, Password, PutAccount, PutIntegration};
    let (harness, client) = with_partner().await;
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGN1R44E09Pz/HoLS8y5N4E0+vpUrVds9hh2g5DFoFlM";
    client.set_parameter("Sftp.certificateAuthorities", Some(key), None).await.unwrap();
    let now_ms = crate::harness::NOW_MS;
    let source = || "people".parse().unwrap();
    let integration = Integration { kind: Integration::SIGN_ON.to_owned(), ..Integration::default() };
    harness.log.apply(Command::from(PutIntegration { name: source(), integration, expected_version: None, now_ms }));

    for (is_gone, new) in [(false, PASSWORD), (true, "violet tractor marmalade")] {
        let password = Some(Password::Directory(DirectoryPerson { directory: source(), id: "1".to_owned(), is_gone }));
        let put = PutAccount { password, ..PutAccount::new("shop".parse().unwrap(), now_ms) };
        harness.log.apply(Command::Partners(PutAccount(put)));
        let done = client.put_account("shop", &document(json!({"password": new})), None).await.unwrap();
        for named in ["AS2 partner shop", "SSH certificate for shop"] {
            assert_eq!(done.remedies.concat().contains(named), is_gone, "{done:?}");
        }
    }
    harness.stop().await;
}
