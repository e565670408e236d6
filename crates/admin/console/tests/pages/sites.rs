//! *Sites* and *OpenPGP keys*, as used by a browser without scripts.

use flotilla_api::Service;
use flotilla_model::{ActionKind, Command, Integration, IntegrationName, PutIntegration, Step};
use reqwest::StatusCode;

use crate::forms::{Console, quoted, value};
use crate::harness::NOW_MS;
use crate::queue::{account, add_account, bury};
use crate::scenes::{stored, upgraded};

/// Made with GnuPG for these tests. Its passphrase is `open-sesame`.
const PROTECTED_KEY: &str = include_str!("protected_key.asc");
const FINGERPRINT: &str = "8BC644B4DE2385BB6527156DD3A72298B1EFCE3D";

#[actix_web::test]
async fn the_site_form_has_only_the_fields_of_its_protocol() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    for (path, wanted, unwanted) in [
        ("new-site", ["urls", "user", "password", "private_key"], "region"),
        ("services/site", ["urls", "user", "password", "host_keys"], "certificates"),
        ("new-site?protocol=https", ["urls", "user", "password", "certificates"], "host_keys"),
        ("new-site?protocol=s3", ["urls", "region", "user", "password"], "private_key"),
        ("new-site?protocol=file", ["name", "urls", "timeout", "skip_size"], "password"),
    ] {
        let page = root.read(&format!("/console/{path}")).await;
        let mut names = quoted(&page, " name=\"");
        assert!(!names.contains(&unwanted), "{path}: {names:?}");
        names.retain(|name| wanted.contains(name));
        assert_eq!(names, wanted, "{path}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_refused_site_shows_all_errors_and_no_secret() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let key = flotilla_ssh_keys::begin_client_key("").unwrap().private;
    let fields = [
        ("name", "the bank"),
        ("version", "0"),
        ("protocol", "sftp"),
        ("urls", "127.0.0.1:1/in"),
        ("user", ""),
        ("password", "hush"),
        ("private_key", "hush, this is no key"),
        ("host_keys", key.as_str()),
        ("timeout", "soon"),
        ("max_connections", "0"),
    ];
    let page = root.send("/console/sites", &fields).await.text().await.unwrap();
    let mut wrong = quoted(&page, "data-field=\"");
    wrong.sort_unstable();
    assert_eq!(wrong, ["host_keys", "max_connections", "name", "private_key", "timeout", "user"], "{page}");
    assert!(!page.contains("hush") && !page.contains(key.lines().nth(1).unwrap()), "{page}");
    assert!(harness.log.state().integrations.is_empty());
    harness.stop().await;
}

#[actix_web::test]
async fn a_wrong_address_does_not_hide_a_wrong_key() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let key = flotilla_ssh_keys::begin_client_key("").unwrap().private;
    for (key, wrong) in [("junk", &["urls", "private_key"][..]), (key.as_str(), &["urls"][..])] {
        let fields = [("name", "bank"), ("urls", "ftp://127.0.0.1:1"), ("user", "acme"), ("private_key", key)];
        let page = root.send("/console/sites", &fields).await.text().await.unwrap();
        assert_eq!(quoted(&page, "data-field=\""), wrong, "{page}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn exactly_the_shown_host_key_is_trusted_and_a_second_one_needs_confirmation() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let site =
        [("name", "bank"), ("protocol", "sftp"), ("urls", "127.0.0.1:1"), ("user", "acme"), ("password", "hush")];
    let first = value(&root.send("/console/sites", &site).await.text().await.unwrap(), "version");
    let trusted = async || {
        let view = harness.local().integration("bank").await.unwrap();
        assert!(view.has_secret && view.urls == ["sftp://127.0.0.1:1"], "{view:?}");
        let Some(Service::Site(site)) = view.service else { panic!("{view:?}") };
        site.host_keys
    };
    let trust = async |version: &str, key: &str, more: &[(&str, &str)]| {
        let fields = [&[("version", version), ("fingerprint", key)], more].concat();
        root.send("/console/sites/bank/trust", &fields).await
    };
    let [old, new] = ["a", "b"].map(|letter| format!("SHA256:{}A", letter.repeat(42)));
    let operator = Console::of(&harness, "operator").await;
    let refused = operator.send("/console/sites/bank/trust", &[("version", &first), ("fingerprint", &old)]).await;
    assert_eq!(refused.status(), StatusCode::FORBIDDEN);
    let second = value(&trust(&first, &old, &[]).await.text().await.unwrap(), "version");
    assert_eq!(trust(&second, &new, &[]).await.status(), StatusCode::BAD_REQUEST);
    let confirmed = [("is_confirmed", "true"), ("replaces", "true")];
    assert_eq!(trust(&first, &new, &confirmed).await.status(), StatusCode::PRECONDITION_FAILED);
    assert_eq!(trusted().await, [old]);
    assert_eq!(trust(&second, &new, &confirmed).await.status(), StatusCode::OK);
    assert_eq!(trusted().await, [new]);
    harness.stop().await;
}

#[actix_web::test]
async fn a_generated_key_can_be_downloaded_and_imported_as_a_public_key() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let generate = async || root.send("/console/new-key/generate", &[("name", "ours"), ("user_id", "ACME")]).await;
    assert!(generate().await.text().await.unwrap().contains("Our own key"));
    let public = root.read("/console/keys/ours/public").await;
    assert!(public.starts_with("-----BEGIN PGP PUBLIC KEY BLOCK") && !public.contains("PRIVATE"), "{public}");
    assert_eq!(generate().await.status(), StatusCode::BAD_REQUEST, "the name is taken");
    assert_eq!(root.read("/console/keys/ours/public").await, public);
    let fields = [("name", "theirs"), ("version", "0"), ("key", public.as_str()), ("file", "")];
    assert_eq!(root.upload("/console/new-key/import", &fields).await.url().path(), "/console/keys/theirs");
    assert!(!harness.local().integration("theirs").await.unwrap().has_secret);
    assert!(root.read("/console/integrations/ours").await.contains("Download public key"));
    let removed = root.send("/console/integrations/theirs/remove", &[]).await;
    assert_eq!(removed.url().path(), "/console/keys");
    let list = removed.text().await.unwrap();
    assert!(list.contains("/keys/ours/public") && !list.contains("theirs"), "{list}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_protected_key_needs_its_passphrase_and_is_never_sent_back() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let import = async |field: &str, passphrase: &str| {
        let fields = [("name", "ours"), ("version", "0"), (field, PROTECTED_KEY), ("passphrase", passphrase)];
        let page = root.upload("/console/new-key/import", &fields).await.text().await.unwrap();
        assert!(!page.contains("sesame") && !page.contains(PROTECTED_KEY.lines().nth(3).unwrap()), "{page}");
        page
    };
    for (field, passphrase) in [("key", ""), ("file", "closed-sesame")] {
        assert_eq!(quoted(&import(field, passphrase).await, "data-field=\""), ["passphrase"]);
    }
    let page = import("file", "open-sesame").await;
    assert!(page.contains(&format!("private key {FINGERPRINT}")), "{page}");
    harness.stop().await;
}

#[actix_web::test]
async fn long_lists_of_sites_and_keys_have_pages_and_a_search() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    for (kind, number) in
        [Integration::SITE, Integration::PGP_KEY].into_iter().flat_map(|kind| (0..60).map(move |n| (kind, n)))
    {
        let urls = if kind == Integration::SITE { vec![format!("sftp://host-{number:02}.example")] } else { vec![] };
        let authorities_pem = String::new();
        let settings = "{}".to_owned();
        harness.log.apply(Command::Integrations(PutIntegration {
            name: IntegrationName::parse(&format!("{kind}-{number:02}")).unwrap(),
            integration: Integration {
                kind: kind.to_owned(),
                urls,
                authorities_pem,
                secret: None,
                settings,
                scim_holders: None,
                metadata_signers: None,
                version: 0,
            },
            expected_version: None,
            now_ms: NOW_MS,
        }));
    }
    for (path, sites, keys, next) in [
        ("sites", 50, 0, &["/console/sites?page=2"][..]),
        ("sites?page=2", 10, 0, &[]),
        ("keys", 0, 50, &["/console/keys?page=2"]),
        ("keys?page=2", 0, 10, &[]),
        ("sites?text=HOST-5", 10, 0, &[]),
        ("keys?text=-07", 0, 1, &[]),
        ("integrations?page=3", 20, 0, &[]),
    ] {
        let page = root.read(&format!("/console/{path}")).await;
        assert_eq!(["<strong>site-", "<strong>pgp-key-"].map(|row| page.matches(row).count()), [sites, keys], "{path}");
        let links = page.split("\" rel=\"next\"").filter_map(|before| before.rsplit('"').next());
        assert_eq!(links.filter(|link| link.starts_with("/console")).collect::<Vec<_>>(), next, "{path}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_site_shows_its_failed_files_although_no_connection_has_failed() {
    let harness = upgraded().await;
    for name in ["archive", "erp"] {
        let site = flotilla_api::IntegrationRequest {
            urls: vec![format!("sftp://127.0.0.1:1/{name}")],
            service: Some(Service::from_pairs("site", &[("user".to_owned(), "us".to_owned())]).unwrap()),
            password: Some(flotilla_api::Password::new("theirs".to_owned())),
            ..Default::default()
        };
        harness.local().put_integration(name, &site).await.unwrap();
    }
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"erp"}"#.to_owned() };
    for (name, blob) in [("ann", 1), ("bob", 2)] {
        add_account(&harness.log, name);
        harness.log.apply(Command::put_file_route(account(name), vec![send.clone()]));
        harness.log.apply(stored(name, blob));
    }
    bury(&harness.log, "the folder does not exist");

    let root = Console::of(&harness, "root").await;
    for (path, count) in [("sites", 1), ("integrations", 1), ("sites/erp", 1), ("sites/archive", 0)] {
        let page = root.read(&format!("/console/{path}")).await;
        assert_eq!(page.matches("2 files have a problem; the latest: ").count(), count, "{path}: {page}");
    }
    let list = root.read("/console/sites").await;
    assert!(list.find("<strong>erp").unwrap() < list.find("<strong>archive").unwrap());
    harness.stop().await;
}

#[actix_web::test]
async fn a_delivery_to_a_site_that_is_down_reads_as_waiting() {
    use flotilla_model::{NodeId, NoteSite, OutageNews, SiteNews};

    let harness = upgraded().await;
    let site = flotilla_api::IntegrationRequest {
        urls: vec!["sftp://127.0.0.1:1/erp".to_owned()],
        service: Some(Service::from_pairs("site", &[("user".to_owned(), "us".to_owned())]).unwrap()),
        password: Some(flotilla_api::Password::new("theirs".to_owned())),
        ..Default::default()
    };
    harness.local().put_integration("erp", &site).await.unwrap();
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"erp"}"#.to_owned() };
    add_account(&harness.log, "ann");
    harness.log.apply(Command::put_file_route(account("ann"), vec![send]));
    harness.log.apply(stored("ann", 1));
    let root = Console::of(&harness, "root").await;
    assert!(!root.read("/console/files/1").await.contains("waiting: site"));

    let name = IntegrationName::parse("erp").unwrap();
    let version = harness.log.state().integrations.get(&name).unwrap().version;
    let news = SiteNews::Outage(OutageNews::Down { reason: "refused".to_owned() });
    harness.log.apply(Command::Integrations(NoteSite { name, version, node: NodeId(1), news, now_ms: NOW_MS }));
    let page = root.read("/console/files/1").await;
    assert!(page.contains("pill warn\">waiting: site down"), "{page}");
    assert_eq!(harness.local().transfer(1).await.unwrap().destinations[0].state, "in-progress");
    harness.stop().await;
}

#[actix_web::test]
async fn an_older_export_of_a_key_needs_a_confirmation() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let path = "/console/new-key/import";
    root.upload(path, &[("name", "theirs"), ("version", "0"), ("key", include_str!("key_with_subkey.asc"))]).await;
    let version = harness.local().integration("theirs").await.unwrap().version.to_string();

    let mut fields =
        vec![("name", "theirs"), ("version", version.as_str()), ("key", include_str!("key_without_subkey.asc"))];
    let page = root.upload(path, &fields).await.text().await.unwrap();
    assert!(page.contains("export lacks the subkey"), "{page}");
    fields.push(("accept_older", "on"));
    assert_eq!(root.upload(path, &fields).await.url().path(), "/console/keys/theirs");
    harness.stop().await;
}
