//! Invitations over REST and in a configuration file.

use flotilla_api::{ConfigurationRequest, FourEyesChange, GrantQuery, InvitationRequest};
use flotilla_client::Client;
use flotilla_model::{Command, GivenCredential, GrantId, GrantMailNote, GuestAction, LoginSessionId, Password, Sha256};
use serde_json::json;

use crate::configuration::with_secrets;
use crate::harness::{Harness, PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::upgraded;

const MAIL: &str = r#"
[parameters]
"Gateway.publicUrl" = "https://files.example"
"Mail.server" = "relay"
[mail_servers.relay]
urls = ["smtps://mail.example"]
from = "files@bank.example"
"#;
const PARTNER: &str = r#"
[accounts.nordwind]
contact = "Ann <ann@nordwind.example>"
invite = true
[logins.nordwind."erp@nordwind"]
kind = "program"
contact = "it@nordwind.example"
invite = true
"#;

fn file(text: &str) -> ConfigurationRequest {
    with_secrets(&format!("version = 1{text}"), "")
}

/// An invitation's lifetime counts from the log's time, which only a tick brings up to date.
async fn on_time() -> Harness {
    let harness = upgraded().await;
    harness.log.apply(Command::Tick { now_ms: flotilla_clock::now_ms() });
    harness
}

async fn recipients(client: &Client) -> Vec<String> {
    client.grants(&GrantQuery::default()).await.unwrap().items.into_iter().map(|grant| grant.to).collect()
}

/// The invited person sets a password and gives an OpenPGP key.
fn accept(harness: &Harness, id: u64) {
    let grant = GrantId(id);
    let session = LoginSessionId(1);
    let secret_hash = Sha256([1; 32]);
    let now_ms = flotilla_clock::now_ms();
    harness.log.apply(Command::from(flotilla_model::NoteGrantMail {
        id: grant,
        note: GrantMailNote::Secret(secret_hash),
        now_ms,
    }));
    let armoured = flotilla_openpgp::PrivateKey::generate("ann", now_ms).unwrap().public().armored().unwrap();
    let give = |credential| GuestAction::Give { grant, session, credential, remote: String::new() };
    for action in [
        GuestAction::Enter { secret_hash, code_hash: None, session },
        give(GivenCredential::Password(Password::Hash("$argon2id$".to_owned()))),
        give(GivenCredential::PgpKey { fingerprint: "A".repeat(40), armoured }),
    ] {
        harness.log.apply(Command::from(flotilla_model::ActAsGuest { action, now_ms }));
    }
}

#[actix_web::test]
async fn a_file_invites_after_one_approval_and_only_once() {
    let harness = on_time().await;
    let bob = document(json!({"password": PASSWORD, "role": "administrator"}));
    harness.local().put_administrator("bob", &bob).await.unwrap();
    let root = harness.with_password("root", PASSWORD);
    let bob = harness.with_password("bob", PASSWORD);
    assert!(format!("{:?}", root.apply_configuration(&file(PARTNER)).await).contains("Mail.server"));
    root.apply_configuration(&file(MAIL)).await.unwrap();
    root.put_four_eyes(&FourEyesChange { enabled: true, kinds: None, lifetime_s: None }).await.unwrap();
    let request = root.apply_configuration(&file(PARTNER)).await.unwrap_err().problem().unwrap().approval.unwrap();
    assert!(recipients(&root).await.is_empty());
    assert!(json!(bob.approval(request).await.unwrap()).to_string().contains("at it@nordwind.example"));
    bob.approve(request).await.unwrap();
    assert_eq!(recipients(&root).await, ["it@nordwind.example", "ann@nordwind.example"]);
    assert!(root.apply_configuration(&file(PARTNER)).await.unwrap().changes.is_empty());
    assert!(root.export_configuration().await.unwrap().text.contains("invite = false"));

    let grants = root.grants(&GrantQuery::default()).await.unwrap().items;
    root.revoke_grant(grants[0].id).await.unwrap();
    accept(&harness, grants[1].id);
    assert!(root.grant(grants[1].id).await.unwrap().pgp_key_waits, "four eyes guards keys");
    let again = root.apply_configuration(&file(PARTNER)).await.unwrap();
    assert!(again.changes.is_empty() && again.warnings.concat().contains("its invitation is revoked"), "{again:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_leavers_address_is_invited_only_by_naming_it_afterwards() {
    let harness = on_time().await;
    let local = harness.local();
    local.apply_configuration(&file(MAIL)).await.unwrap();
    for name in ["ada", "bob"] {
        local.put_administrator(name, &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();
    }
    let [root, ada, bob] = ["root", "ada", "bob"].map(|name| harness.with_password(name, PASSWORD));
    let account = document(json!({"password": PASSWORD, "contact": "own@example.org"}));
    ada.put_account("ann", &account, None).await.unwrap();
    root.put_four_eyes(&FourEyesChange { enabled: true, kinds: None, lifetime_s: None }).await.unwrap();
    let unnamed: InvitationRequest = document(json!({}));
    let early = root.invite_login("ann", &unnamed).await.unwrap_err().problem().unwrap().approval.unwrap();

    harness.log.apply(Command::from(flotilla_model::RemoveAdministrator { name: "ada".parse().unwrap() }));
    assert!(bob.approve(early).await.unwrap_err().to_string().contains("is stale"));
    assert!(root.invite_login("ann", &unnamed).await.unwrap_err().to_string().contains("former staff"));
    assert!(recipients(&root).await.is_empty());

    let named: InvitationRequest = document(json!({"to": "own@example.org"}));
    let late = bob.invite_login("ann", &named).await.unwrap_err().problem().unwrap().approval.unwrap();
    root.approve(late).await.unwrap();
    assert_eq!(recipients(&root).await, ["own@example.org"]);
    harness.stop().await;
}

#[actix_web::test]
async fn an_invitation_creates_its_account_or_nothing_and_a_file_keeps_the_partners_key() {
    let harness = on_time().await;
    let root = harness.local();
    root.apply_configuration(&file(MAIL)).await.unwrap();
    let new = |to: &str| -> InvitationRequest {
        document(json!({"to": to, "language": "de", "new_account": {"notes": "new"}}))
    };
    assert!(root.invite_login("nordwind", &new("ann, bob")).await.is_err() && root.account("nordwind").await.is_err());
    let grant = root.invite_login("nordwind", &new("ann@nordwind.example")).await.unwrap();
    assert_eq!([grant.status.as_str(), grant.mail.as_str()], ["open", "waiting"]);
    assert_eq!(code(root.invite_login("nordwind", &new("eve@example.org")).await), "name-taken");

    let dora = document(json!({"password": PASSWORD, "role": "delegate", "accounts": ["nordwind"]}));
    root.put_administrator("dora", &dora).await.unwrap();
    let dora = harness.with_password("dora", PASSWORD);
    assert_eq!(code(dora.invite_login("nordwind", &document(json!({"to": "dora@example.org"}))).await), "forbidden");
    assert_eq!(recipients(&dora).await, ["ann@nordwind.example"]);

    accept(&harness, grant.id);
    let report = root.apply_configuration(&file(PARTNER)).await.unwrap();
    assert!(report.kept.contains(&"accounts.nordwind.pgp_key".to_owned()), "{report:?}");
    assert_eq!(root.account("nordwind").await.unwrap().pgp_key.as_deref(), Some("nordwind-aaaaaaaaaaaaaaaa"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_route_that_mails_links_warns_while_links_are_off() {
    let harness = on_time().await;
    let text = format!(
        "{MAIL}{PARTNER}[routes.nordwind.\"file.received\"]\nsteps = [{{ type = \"share\", to = [\"bo@example.org\"] }}]\n"
    );
    let report = harness.local().apply_configuration(&file(&text)).await.unwrap();
    assert!(report.warnings.concat().contains("the step share will fail"), "{report:?}");
    let warning = harness.local().route("nordwind", None).await.unwrap().warning;
    assert!(warning.unwrap().contains("Links.enabled"));
    harness.stop().await;
}

#[actix_web::test]
async fn the_keys_invitations_links_and_files_of_a_moved_partner_withhold_its_former_manager() {
    let harness = on_time().await;
    let root = harness.local();
    let mail = MAIL.replace("[parameters]", "[parameters]\n\"Links.enabled\" = \"true\"");
    let scanner = "[scanners.av]\nurls = [\"icap://127.0.0.1:1/avscan\"]\n";
    root.apply_configuration(&file(&format!("{mail}{scanner}"))).await.unwrap();
    for group in ["corp", "retail"] {
        root.put_group(group, &document(json!({})), None).await.unwrap();
    }
    let ann = json!({
        "password": PASSWORD, "contact": "ann@example.org", "groups": ["corp"], "links": "all", "hold_until_scanned": "av",
    });
    root.put_account("ann", &document(ann), None).await.unwrap();
    let dora = json!({"password": PASSWORD, "role": "delegate", "groups": ["retail"]});
    root.put_administrator("dora", &document(dora)).await.unwrap();
    let uwe = json!({"password": PASSWORD, "role": "administrator", "handles_files": true});
    root.put_administrator("uwe", &document(uwe)).await.unwrap();
    let [uwe, dora] = ["uwe", "dora"].map(|name| harness.with_password(name, PASSWORD));

    // Only administrators make links, so Uwe becomes a delegate afterwards.
    let request = document(json!({"account": "ann", "to": "bo@example.org", "request_into": "/"}));
    let link = uwe.create_link(&request).await.unwrap().id;
    let local_link = root.create_link(&request).await.unwrap().id;
    root.put_administrator("uwe", &document(json!({"role": "delegate", "groups": ["corp"]}))).await.unwrap();
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGN1R44E09Pz/HoLS8y5N4E0+vpUrVds9hh2g5DFoFlM";
    uwe.add_ssh_keys("ann", &document(json!({"public_keys": key}))).await.unwrap();
    let invitation = uwe.invite_login("ann", &document(json!({}))).await.unwrap();
    assert_eq!(invitation.made_by, "uwe");
    let now_ms = harness.log.state().clock_ms();
    let transfer = crate::dry_runs::store_from(
        &harness.log,
        "x",
        1,
        flotilla_model::Protocol::Admin,
        "uwe from 192.0.2.1",
        now_ms,
    );

    root.put_account("ann", &document(json!({"groups": ["retail"]})), None).await.unwrap();
    for (reader, maker) in [(&root, "uwe"), (&dora, "(withheld)")] {
        assert_eq!(reader.ssh_keys("ann").await.unwrap()[0].added_by, maker);
        assert_eq!(reader.grants(&GrantQuery::default()).await.unwrap().items[0].made_by, maker);
        assert_eq!(reader.grant(invitation.id).await.unwrap().made_by, maker);
        assert_eq!(reader.link(link).await.unwrap().made_by, maker);
        assert!(reader.transfer(transfer.0).await.unwrap().remote.starts_with(maker));
        assert_eq!(reader.link(local_link).await.unwrap().made_by, "local");
    }
    harness.stop().await;
}
