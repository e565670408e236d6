//! The rules that tie credentials to people: recent sign-ons, stable ids, and the authors of passwords.

use std::time::Duration;

use flotilla_api::{AdministratorCertificateRequest, FourEyesChange};
use flotilla_client::Login;
use flotilla_clock::now_ms;
use flotilla_integrations::{ExpiryDates, ExpiryKind, reminder_commands};
use flotilla_model::links::{LinkMaker, LinkRefusal, check_open};
use flotilla_model::parameter_names::{KEEP_PASSWORD_AUTHORS, REQUIRE_STABLE_IDS, SIGN_ON_DAYS};
use flotilla_model::reviews::LoginName;
use flotilla_model::{
    AccountName, AdministratorRole, Command, DirectoryPerson, NoteSignOn, ParameterChange, Password, PutAdministrator,
    SendReminders,
};
use flotilla_pki::{ClusterSecret, SecretSet};
use serde_json::json;

use crate::client_certificates::{certificate, client};
use crate::configuration::request;
use crate::harness::{Harness, NOW_MS, PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::upgraded;

const DAY_MS: u64 = 86_400_000;
const OLGA: &str = "olga@bank.example";
/// The provider comes last, so that a test can append settings.
const FILE: &str = r#"version = 1
    parameters = { "Mail.server" = "relay", "Links.enabled" = "true", "Gateway.publicUrl" = "https://files.example.org" }
    mail_servers.relay = { urls = ["smtp://127.0.0.1:1"], from = "files@example.org" }
    accounts.ann = { links = "all", is_keys_only = true }
    [sign_on.corp]
    saml = true
    urls = ["https://127.0.0.1:1/metadata"]
    client_id = "urn:flotilla"
    roles = [{ members_of = "staff", role = "administrator" }]
"#;

fn olga() -> AccountName {
    OLGA.parse().unwrap()
}

/// The provider's administrator and the limit of 30 days are both years old.
async fn with_overdue_administrator() -> Harness {
    let harness = upgraded().await;
    let limit = ParameterChange {
        name: SIGN_ON_DAYS.to_owned(),
        node: None,
        value: Some("30".to_owned()),
        expected_version: None,
    };
    harness.log.apply(Command::set_parameter(limit, String::new(), NOW_MS));
    harness.local().apply_configuration(&request(FILE)).await.unwrap();
    put_olga(&harness, false);
    harness.log.apply(Command::Tick { now_ms: now_ms() });
    harness
}

fn put_olga(harness: &Harness, is_gone: bool) {
    let person = DirectoryPerson { directory: "corp".parse().unwrap(), id: "7f3a".to_owned(), is_gone };
    harness.log.apply(Command::Administrators(PutAdministrator {
        name: olga(),
        password: Some(Password::Directory(person)),
        role: Some(AdministratorRole::Administrator),
        accounts: None,
        groups: Vec::new(),
        must_change_password: false,
        handles_files: None,
        now_ms: NOW_MS,
    }));
}

fn sign_on(harness: &Harness) {
    let login = LoginName::Administrator(olga());
    harness.log.apply(Command::Reviews(NoteSignOn { login, stable_id: None, now_ms: now_ms() }));
}

async fn add_token(harness: &Harness) -> Login {
    let token = document(json!({"name": "robot", "role": "auditor", "owner": OLGA}));
    Login::Token(harness.local().create_api_token(&token).await.unwrap().token.into())
}

#[actix_web::test]
async fn tokens_certificates_and_links_wait_for_a_sign_on() {
    let harness = with_overdue_administrator().await;
    let shown = certificate("olga", Duration::from_secs(3600));
    let registration = AdministratorCertificateRequest { certificate_pem: shown.chain_pem(), description: None };
    harness.local().add_administrator_certificate(OLGA, &registration).await.unwrap();
    let programs = [harness.client(add_token(&harness).await), client(&harness, &shown)];
    let maker = LinkMaker::Administrator { name: olga(), created_ms: NOW_MS };
    let link = || check_open(&harness.log.state(), &"ann".parse().unwrap(), &maker, now_ms());
    for program in &programs {
        let error = program.status().await.unwrap_err();
        assert!(error.problem().unwrap().detail.contains("has not recently confirmed"), "{error}");
    }
    assert!(matches!(link(), Err(LinkRefusal::MakerGone)));

    sign_on(&harness);
    for program in &programs {
        program.status().await.unwrap();
    }
    link().unwrap();

    // Staff may have enabled a person whom the provider no longer admits.
    put_olga(&harness, true);
    for program in &programs {
        program.status().await.unwrap_err();
    }
    let reset = document(json!({"password": "violet tractor marmalade"}));
    let refusal = harness.local().put_administrator(OLGA, &reset).await.unwrap_err().to_string();
    assert!(refusal.contains("client certificates"), "{refusal}");
    let owner = flotilla_model::reviews::LoginName::Administrator(olga());
    let warning = flotilla_model::grants::recreated_by_source(&harness.log.state(), &owner);
    assert!(warning.unwrap().contains("returns enabled"));

    // A lock-out by staff erases the mark that keeps the certificate out.
    for is_enabled in [false, true] {
        harness.local().set_administrator_enabled(OLGA, is_enabled).await.unwrap();
    }
    for program in &programs {
        program.status().await.unwrap_err();
    }
    harness.stop().await;
}

#[actix_web::test]
async fn the_owner_of_a_token_is_reminded_to_sign_on() {
    let harness = with_overdue_administrator().await;
    let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
    let reminders = |after_days: u64| {
        let state = harness.log.state();
        let at_ms = now_ms() + after_days * DAY_MS;
        let mut items = ExpiryDates::default().list(&state, &secrets, at_ms);
        items.retain(|item| item.kind == ExpiryKind::SignOn);
        reminder_commands(&state, &items, at_ms)
    };
    sign_on(&harness);
    assert!(reminders(25).is_empty(), "a person with only a browser loses nothing");
    add_token(&harness).await;
    assert!(reminders(20).is_empty());
    let due = reminders(25);
    assert!(matches!(&due[..], [Command::Reviews(SendReminders { to, .. })] if to == OLGA), "{due:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn the_set_up_reports_a_provider_whose_logins_will_be_refused() {
    let harness = upgraded().await;
    let root = harness.local();
    root.set_parameter(REQUIRE_STABLE_IDS, Some("true"), None).await.unwrap();
    for (setting, is_reported) in [("", true), ("name_claim = 'uid'", false), ("id_claim = 'oid'", false)] {
        let report = root.apply_configuration(&request(&format!("{FILE}{setting}"))).await.unwrap();
        for warnings in [report.warnings, root.integration("corp").await.unwrap().warnings] {
            assert_eq!(warnings.concat().contains("--id-claim"), is_reported, "{setting}: {warnings:?}");
        }
    }
    harness.stop().await;
}

#[actix_web::test]
async fn the_rules_for_sign_ons_wait_for_the_end_of_the_upgrade() {
    let harness = Harness::start().await;
    for (name, value) in [(REQUIRE_STABLE_IDS, "true"), (SIGN_ON_DAYS, "30")] {
        assert_eq!(code(harness.local().set_parameter(name, Some(value), None).await), "invalid-value");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn four_eyes_and_lasting_authors_need_two_people_in_either_order() {
    for is_parameter_first in [true, false] {
        let harness = upgraded().await;
        let root = harness.with_password("root", PASSWORD);
        let given = "nine herons watch the meadow";
        root.put_administrator("first", &document(json!({"password": given}))).await.unwrap();
        let own = document(json!({"password": "seven lanterns cross the river"}));
        harness.with_password("first", given).put_administrator("first", &own).await.unwrap();
        let policy = FourEyesChange { enabled: true, kinds: None, lifetime_s: None };
        let error = if is_parameter_first {
            root.set_parameter(KEEP_PASSWORD_AUTHORS, Some("true"), None).await.unwrap();
            root.put_four_eyes(&policy).await.unwrap_err()
        } else {
            root.put_four_eyes(&policy).await.unwrap();
            root.set_parameter(KEEP_PASSWORD_AUTHORS, Some("true"), None).await.unwrap_err()
        };
        assert!(error.problem().unwrap().detail.contains("one person may hold"), "{error}");
        harness.stop().await;
    }
}

#[actix_web::test]
async fn a_change_that_unmaps_a_role_group_names_the_people_at_risk() {
    let harness = with_overdue_administrator().await;
    let names_olga = |warnings: &[String]| warnings.iter().any(|one| one.contains(&format!("{OLGA} may lose")));
    for (group, is_dropped) in [("Staff", false), ("stafff", true)] {
        let mut plan = request(&FILE.replace("staff", group));
        plan.dry_run = true;
        assert_eq!(names_olga(&harness.local().apply_configuration(&plan).await.unwrap().warnings), is_dropped);

        let patch = document(json!({"sign_on": {"roles": [{"members_of": group, "role": "administrator"}]}}));
        assert_eq!(names_olga(&harness.local().patch_integration("corp", &patch).await.unwrap().remedies), is_dropped);
    }
    harness.stop().await;
}
