//! The list of what expires with its reminders, and the review of access.

use flotilla_api::{AccessQuery, ExpiryQuery, from_ms};
use flotilla_client::Client;
use flotilla_clock::now_ms;
use flotilla_integrations::{Expiry, ExpiryDates, ExpiryHolder, ExpiryKind, reminder_commands, renewal_commands};
use flotilla_model::{Command, Integration, IntegrationName, PutIntegration, Release, SendReminders, State};
use flotilla_pki::{ClusterSecret, SecretSet};
use serde_json::json;

use crate::harness::{Harness, NOW_MS, code};
use crate::partner_settings::document;
use crate::scenes::scene;

const DAY_MS: u64 = 86_400_000;
const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

/// The login `erp@ann` ends in 5 days, and the account `bob` in 60. The delegate manages `ann`.
async fn expiring() -> (Harness, Client) {
    let (harness, dora) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let root = harness.local();
    let in_days = |days: u64| from_ms(now_ms() + days * DAY_MS);
    let ann = json!({"contact": "Ann <ann@example.org>", "rights": [{"folder": "secret", "rights": []}]});
    root.put_account("ann", &document(ann), None).await.unwrap();
    root.put_account("bob", &document(json!({"expires_at": in_days(60)})), None).await.unwrap();
    let rights = json!([{"folder": "", "rights": ["list", "read"]}]);
    let erp = json!({"kind": "program", "expires_at": in_days(5), "rights": rights});
    root.put_partner_login("ann", "erp@ann", &document(erp), None).await.unwrap();
    root.add_ssh_keys("erp@ann", &document(json!({"public_keys": KEY}))).await.unwrap();
    (harness, dora)
}

async fn names(client: &Client, query: ExpiryQuery) -> Vec<String> {
    let items = client.expiries(&query).await.unwrap().items.into_iter();
    items.filter(|item| !item.accounts.is_empty()).map(|item| format!("{} {}", item.kind, item.name)).collect()
}

#[actix_web::test]
async fn reviews_show_what_expires_and_who_can_log_in_within_the_callers_scope() {
    let (harness, dora) = expiring().await;
    let root = harness.local();
    let all = ExpiryQuery::default;
    assert_eq!(names(&root, all()).await, ["login erp@ann", "account bob"]);
    assert_eq!(names(&root, ExpiryQuery { within_days: Some(30), ..all() }).await, ["login erp@ann"]);
    assert_eq!(dora.expiries(&ExpiryQuery { within_days: Some(u64::MAX), ..all() }).await.unwrap().items.len(), 1);
    assert_eq!(code(dora.expiries(&ExpiryQuery { account: Some("bob".into()), ..all() }).await), "forbidden");
    assert_eq!(code(root.expiries(&ExpiryQuery { kind: Some("milk".into()), ..all() }).await), "invalid-value");

    let everybody = root.login_reviews(&AccessQuery::default()).await.unwrap().items;
    assert_eq!(everybody.iter().find(|row| row.name == "dora").unwrap().rights, ["delegate", "for ann"]);
    let own = dora.login_reviews(&AccessQuery::default()).await.unwrap().items;
    assert!(own.iter().map(|row| row.name.as_str()).eq(["ann", "erp@ann"]));
    assert_eq!(own[0].rights, ["/: all", "/secret: none"]);
    assert_eq!(own[1].rights, ["/: list read", "/secret: none"]);
    assert_eq!((own[1].credentials.concat(), own[1].last_use.as_str()), ("1 SSH key".to_owned(), "unknown"));
    harness.stop().await;
}

/// Applies the reminders that are due after some days, and returns the recipient and the text of each.
fn remind(state: &mut State, after_days: u64) -> Vec<(String, String)> {
    let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
    let at_ms = now_ms() + after_days * DAY_MS;
    let mut items = ExpiryDates::default().list(state, &secrets, at_ms);
    items.retain(|item| !item.accounts.is_empty());
    let mails = reminder_commands(state, &items, at_ms).into_iter().map(|command| {
        state.apply(&command).unwrap();
        let Command::Reviews(SendReminders { to, body, .. }) = command else { panic!("{command:?}") };
        (to, body)
    });
    mails.collect()
}

#[actix_web::test]
async fn owners_and_operators_are_reminded_once_for_each_threshold() {
    let (harness, _) = expiring().await;
    assert_eq!(remind(&mut State::clone(&harness.log.state()), 4), [], "there is no mail server");
    let integration = Integration { kind: Integration::MAIL.into(), settings: "{}".into(), ..Integration::default() };
    let name = IntegrationName::parse("relay").unwrap();
    harness.log.apply(Command::Integrations(PutIntegration {
        name,
        integration,
        expected_version: None,
        now_ms: NOW_MS,
    }));
    for (name, value) in
        [("Mail.server", "relay"), ("Expiry.mailTo", "ops@bank.example"), ("PartnerPage.language", "de")]
    {
        harness.local().set_parameter(name, Some(value), None).await.unwrap();
    }
    let mut state = State::clone(&harness.log.state());
    let mails = remind(&mut state, 5);
    assert!(mails.iter().map(|(to, _)| to.as_str()).eq(["ops@bank.example", "ann@example.org"]), "{mails:?}");
    assert!(mails[0].1.contains("login erp@ann expire") && mails[1].1.contains("Der Zugang erp@ann"), "{mails:?}");
    let counts = [5, 6, 31, 32, 47].map(|days| remind(&mut state, days).len());
    assert_eq!(counts, [0, 0, 1, 0, 1]);
    harness.stop().await;
}

#[actix_web::test]
async fn operators_get_one_mail_about_an_expiring_key_and_one_about_its_renewal() {
    let (harness, _) = expiring().await;
    let file = r#"version = 1
        parameters = { "Mail.server" = "relay", "Mail.operators" = "ops@bank.example" }
        mail_servers.relay = { urls = ["smtp://127.0.0.1:1"], from = "files@example.org" }"#;
    harness.local().apply_configuration(&crate::configuration::request(file)).await.unwrap();
    let mut state = State::clone(&harness.log.state());
    let at_ms = now_ms();
    for (days_left, mails) in [(5, 1), (5, 1), (400, 2), (400, 2)] {
        let items = [Expiry {
            expires_ms: at_ms + days_left * DAY_MS,
            kind: ExpiryKind::PgpKey,
            name: "ours".to_owned(),
            fingerprint: "AB12".to_owned(),
            detail: String::new(),
            holder: ExpiryHolder::Cluster,
            accounts: Vec::new(),
            since_ms: 0,
            is_renewed: false,
        }];
        for command in [reminder_commands(&state, &items, at_ms), renewal_commands(&state, &items, at_ms)].concat() {
            state.apply(&command).unwrap();
        }
        assert_eq!(state.reviews.alerts().outbox.len(), mails);
    }
    assert!(state.reviews.alerts().outbox[1].subject.contains("resolved: OpenPGP key ours"));
    harness.stop().await;
}

#[actix_web::test]
async fn the_review_shows_the_file_right_and_ways_in_without_a_credential() {
    let (harness, _) = expiring().await;
    let root = harness.local();
    harness.log.apply(Command::Tick { now_ms: now_ms() });
    crate::permits::give_file_right(&harness, "dora").await;
    let file = r#"version = 1
        parameters = { "Mail.server" = "relay", "Gateway.publicUrl" = "https://files.example.org" }
        mail_servers.relay = { urls = ["smtp://127.0.0.1:1"], from = "files@example.org" }
        sites.old = { urls = ["ftps://127.0.0.1:1"], user = "mover" }
        accounts.invited = { contact = "it@example.org", links = "all", invite = true }
        accounts.learns = { password_from = "old", password_until = "2099-01-01T12:00:00Z" }"#;
    root.apply_configuration(&crate::configuration::request(file)).await.unwrap();
    let rows = root.login_reviews(&AccessQuery::default()).await.unwrap().items;
    let row = |name: &str| rows.iter().find(|row| row.name == name).unwrap();
    assert_eq!(row("dora").rights, ["delegate", "handles files", "for ann"]);
    assert_eq!(row("learns").credentials, ["password at the old server old until 2099-01-01"]);
    assert!(row("invited").credentials[0].starts_with("open invitation for it@example.org"));
    assert_eq!(row("invited").settings, ["contact: it@example.org", "links: all"]);
    harness.stop().await;
}
