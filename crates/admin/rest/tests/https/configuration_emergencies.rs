//! A file does not undo an emergency, and names the other changes by hand that it overwrites.

use flotilla_api::{ConfigurationRequest, ExportQuery, ParametersChange};
use flotilla_client::Client;
use flotilla_model::{ChangeSshAccess, Command, EncodedCommand, Origin, SshAccessChange};
use flotilla_ssh_keys::NewKeys;
use serde_json::{Value, json};

use crate::configuration::{GOLDEN, configured, request, with_secrets};
use crate::harness::{Harness, PASSWORD, code};
use crate::partner_settings::document;

/// The key that `GOLDEN` gives to bob, and another one.
const LAPTOP: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
const PHONE: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGN1R44E09Pz/HoLS8y5N4E0+vpUrVds9hh2g5DFoFlM";

fn allowing(items: &[&str], request: ConfigurationRequest) -> ConfigurationRequest {
    ConfigurationRequest { allow_undo: items.iter().map(ToString::to_string).collect(), ..request }
}

async fn change_ann(client: &Client, change: Value) {
    client.put_account("ann", &document(change), None).await.unwrap();
}

async fn remove_key_of_bob(client: &Client) {
    let keys = client.ssh_keys("bob").await.unwrap();
    client.remove_ssh_key("bob", &keys.iter().find(|key| key.public_key == LAPTOP).unwrap().id).await.unwrap();
}

#[actix_web::test]
async fn a_file_stops_at_each_emergency_until_its_item_is_allowed() {
    let harness = configured().await;
    let root = harness.with_password("root", PASSWORD);
    change_ann(&root, json!({"is_enabled": false, "notes": "incident 7"})).await;
    remove_key_of_bob(&root).await;
    root.delete_route("ann", Some("order.*")).await.unwrap();
    let site = json!({"urls": ["sftp://127.0.0.1:1"], "service": {"site": {"user": "us"}}, "password": "another one"});
    root.put_integration("ann-sftp", &document(site)).await.unwrap();
    root.export_configuration().await.unwrap();

    let file = with_secrets(&format!("{GOLDEN}\n[groups.new]\n"), PASSWORD);
    let index = harness.log.index();
    let refusal = root.apply_configuration(&file).await.unwrap_err();
    assert_eq!(
        refusal.problem().map(|problem| (problem.status, problem.code.as_str())),
        Some((409, "undoes-emergency"))
    );
    for part in [
        "accounts.ann: it was disabled by root at 20",
        "accounts.bob: the SSH key SHA256:",
        "routes.ann.\"order.*\": it was removed by root",
        "sites.ann-sftp: its secret was replaced by root",
        "--allow-undo=routes.ann.order.*",
    ] {
        assert!(refusal.to_string().contains(part), "{part}: {refusal}");
    }
    let some = allowing(&["accounts.ann", "accounts.bob", "routes.ann.order.*"], file.clone());
    assert_eq!(code(root.apply_configuration(&some).await), "undoes-emergency");
    let dry = root.apply_configuration(&ConfigurationRequest { dry_run: true, ..some }).await.unwrap();
    let refused = dry.manual_changes.iter().filter(|change| change.is_refused);
    assert_eq!(refused.map(|change| change.item.as_str()).collect::<Vec<_>>(), ["sites.ann-sftp"]);
    assert_eq!(harness.log.index(), index);

    let report = root.apply_configuration(&allowing(&["all"], file.clone())).await.unwrap();
    let ordinary = report.manual_changes.iter().filter(|change| !change.is_emergency);
    assert_eq!(ordinary.map(|change| change.change.as_str()).collect::<Vec<_>>(), ["notes was changed"]);
    let said = report.descriptions["accounts.ann"][0].sentences();
    assert!(said.iter().any(|sentence| sentence.contains("enabled")), "{said:?}");
    let state = harness.log.state();
    let undone = state.audit.values().filter(|row| row.operation == "configuration.undo");
    assert_eq!(undone.filter(|row| row.before.as_ref().is_some_and(|text| text.contains("by root"))).count(), 4);
    let again = root.apply_configuration(&allowing(&["all"], file)).await.unwrap();
    assert!(again.warnings.iter().any(|warning| warning == "allowed, but there is nothing to undo: all"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_file_can_enable_what_it_has_disabled_or_taken_over() {
    let harness = configured().await;
    let client = harness.local();
    change_ann(&client, json!({"is_enabled": false})).await;
    let export = request(&client.export_configuration().await.unwrap().text);
    assert!(!client.apply_configuration(&export).await.unwrap().is_applied);
    let report = client.apply_configuration(&request(&GOLDEN.replace("is_enabled = false\n", ""))).await.unwrap();
    assert_eq!((report.changes.len(), report.manual_changes), (2, vec![]));
    harness.stop().await;
}

#[actix_web::test]
async fn an_emergency_while_a_file_waits_for_approval_is_not_undone() {
    let harness = configured().await;
    harness
        .local()
        .put_administrator("cy", &document(json!({"password": PASSWORD, "role": "administrator"})))
        .await
        .unwrap();
    let [root, cy] = ["root", "cy"].map(|name| harness.with_password(name, PASSWORD));
    root.put_four_eyes(&document(json!({"enabled": true}))).await.unwrap();
    let text = GOLDEN.replace("ssh_keys = [\n", &format!("ssh_keys = [\n  \"{PHONE}\",\n"));
    let waiting = root.apply_configuration(&request(&text)).await.unwrap_err();
    // The key comes and goes, so the account is again as the request has found it.
    let fingerprint = add_as_partner(&harness, PHONE);
    as_partner(&harness, SshAccessChange::RemoveKey { fingerprint });
    let refusal = cy.approve(waiting.problem().unwrap().approval.unwrap()).await.unwrap_err().to_string();
    assert!(refusal.contains("the account bob was changed by hand"), "{refusal}");
    assert_eq!(root.ssh_keys("bob").await.unwrap().len(), 1);

    root.withdraw(waiting.problem().unwrap().approval.unwrap()).await.unwrap();
    let waiting = root.apply_configuration(&allowing(&["accounts.bob"], request(&text))).await.unwrap_err();
    let id = waiting.problem().unwrap().approval.unwrap();
    assert!(
        json!(cy.approval(id).await.unwrap()).to_string().contains("this undoes an emergency change: accounts.bob")
    );
    cy.approve(id).await.unwrap();
    assert_eq!(root.ssh_keys("bob").await.unwrap().len(), 2);
    harness.stop().await;
}

fn as_partner(harness: &Harness, change: SshAccessChange) {
    let origin = Origin { who: "partner bob".to_owned(), remote: String::new() };
    let now_ms = flotilla_clock::now_ms();
    let command =
        EncodedCommand::new(&Command::Partners(ChangeSshAccess { account: "bob".parse().unwrap(), change, now_ms }));
    harness.log.apply(Command::Attributed { origin, credential: "session".to_owned(), command, now_ms });
}

/// Returns the key's fingerprint.
fn add_as_partner(harness: &Harness, text: &str) -> String {
    let key = NewKeys { text, added_by: "partner bob", ..NewKeys::default() }.read().unwrap().remove(0);
    as_partner(harness, SshAccessChange::PutKey(key.clone()));
    key.fingerprint
}

#[actix_web::test]
async fn partners_own_keys_can_be_left_alone() {
    let harness = configured().await;
    let client = harness.local();
    let fingerprint = client.ssh_keys("bob").await.unwrap().remove(0).fingerprint;
    add_as_partner(&harness, PHONE);
    as_partner(&harness, SshAccessChange::RemoveKey { fingerprint });
    let refusal = client.apply_configuration(&request(GOLDEN)).await.unwrap_err().to_string();
    assert!(refusal.contains("removed by partner bob") && refusal.contains("--keep-partner-keys"), "{refusal}");

    let export = client.export_configuration_with(&ExportQuery { keep_partner_keys: true }).await.unwrap().text;
    assert!(!export.contains("ssh-ed25519"), "{export}");
    for file in [
        ConfigurationRequest { keep_partner_keys: true, ..request(GOLDEN) },
        ConfigurationRequest { prune: true, ..request(&export) },
    ] {
        assert_eq!(client.apply_configuration(&file).await.unwrap().changes, []);
    }
    assert_eq!(client.ssh_keys("bob").await.unwrap()[0].public_key, PHONE);
    let listing = GOLDEN.replace(LAPTOP, PHONE).replace("label = \"laptop\"", "networks = ['192.0.2.1']");
    client.apply_configuration(&ConfigurationRequest { keep_partner_keys: true, ..request(&listing) }).await.unwrap();
    assert_eq!(client.ssh_keys("bob").await.unwrap()[0].networks, ["192.0.2.1"]);
    harness.stop().await;
}

#[actix_web::test]
async fn the_imports_of_accounts_and_parameters_stop_too() {
    let harness = configured().await;
    let client = harness.local();
    let import = |allowed: &[&str]| {
        document(json!({"accounts": [{"name": "cy", "settings": {"is_keys_only": true}}], "allow_undo": allowed}))
    };
    client.import_accounts(&import(&[])).await.unwrap();
    client.delete_account("cy").await.unwrap();
    assert_eq!(code(client.import_accounts(&import(&[])).await), "undoes-emergency");
    client.import_accounts(&import(&["accounts.cy"])).await.unwrap();

    let name = "Sftp.certificateAuthorities";
    for value in [Some(LAPTOP), None] {
        client.set_parameter(name, value, None).await.unwrap();
    }
    let file = |allowed: &[&str]| -> ParametersChange {
        document(json!({"changes": [{"name": name, "value": LAPTOP}], "allow_undo": allowed}))
    };
    assert_eq!(code(client.change_parameters(&file(&[])).await), "undoes-emergency");
    client.change_parameters(&file(&["parameters.Sftp.certificateAuthorities"])).await.unwrap();
    harness.stop().await;
}
