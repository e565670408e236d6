//! Single sign-on with SimpleSAMLphp, in a browser.

use anyhow::{Context, Result};
use flotilla_api::{Page, PartnerSessionView, SessionView};
use flotilla_http_client::HttpPeer;
use flotilla_local_cluster::{LocalNode, tls_client_config};
use flotilla_test_servers::simplesamlphp::SimpleSamlPhp;
use reqwest::header::{COOKIE, LOCATION, SET_COOKIE};
use serde_json::json;

use crate::browser::Browser;
use crate::common::{ADA, ADAS_PASSWORD, Scene};

const ENTITY: &str = "urn:test:flotilla";

async fn fetched(browser: &Browser, url: &str, then: &str) -> Result<String> {
    let script = format!("return fetch({}).then(answer => answer.text()).then(text => {then})", json!(url));
    Ok(browser.run(&script).await?.as_str().context("no text")?.to_owned())
}

async fn log_in(browser: &Browser, name: &str) -> Result<()> {
    browser.click("a[href*='/sso/corp']").await?;
    browser.fill("#username", name).await?;
    browser.fill("#password", "secret").await?;
    browser.click("#submit_button").await
}

/// Adds the provider in the console, and registers the console's metadata at the provider.
async fn connect(scene: &Scene, provider: &SimpleSamlPhp, browser: &Browser) -> Result<()> {
    browser.open(&format!("{}/console/integrations/new-sign-on", scene.cluster.nodes[0].admin_url())).await?;
    browser.fill("[name=name]", ADA).await?;
    browser.fill("[name=password]", ADAS_PASSWORD).await?;
    browser.click("button.primary").await?;
    browser.choose("[name=saml]", "true").await?;
    let url = provider.metadata_url();
    let authority = std::fs::read_to_string(provider.ca_file())?;
    let fields = [
        ("name", "corp"),
        ("issuer", &url),
        ("client_id", ENTITY),
        ("name_claim", "uid"),
        ("authorities_pem", &authority),
    ];
    for (field, text) in fields.into_iter().chain([("partners", "ft-partners"), ("roles", "operator => ft-ops")]) {
        browser.fill(&format!("#settings [name={field}]"), text).await?;
    }
    browser.click("#settings button.primary").await?;
    browser.arrives_at("/console/integrations/corp").await?;
    provider.register(&fetched(browser, "/console/sign-on/corp/metadata", "text").await?)?;
    scene.run("integration test corp").await?;
    browser.click("form[action$='/logout'] button").await?;
    browser.arrives_at("/console/login").await
}

/// The cluster's own limit is twelve hours.
async fn sessions_end_with_the_providers(scene: &Scene) -> Result<()> {
    let staff: Page<SessionView> = scene.resource(1, "sessions").await?;
    let partners: Page<PartnerSessionView> = scene.resource(1, "accounts/ann/sessions").await?;
    let olga = staff.items.iter().find(|one| one.administrator == "olga").context("no session")?;
    let ann = partners.items.first().context("no session")?;
    for (start, end) in [(olga.created_at, olga.expires_at), (ann.created_at, ann.expires_at)] {
        let lifetime_s = end.as_second() - start.as_second();
        assert!((3000..=3660).contains(&lifetime_s), "{lifetime_s}");
    }
    Ok(())
}

async fn the_doctor_names_unusable_metadata(scene: &Scene, provider: &SimpleSamlPhp) -> Result<()> {
    let without_ca = format!("--saml-metadata {} --client-id {ENTITY} --partners ft-partners", provider.metadata_url());
    scene.run(&format!("integration set-sign-on untrusted {without_ca}")).await?;
    scene.converged().await?;
    assert!(scene.run("integration test untrusted").await.is_err());
    let report: serde_json::Value = scene.resource(1, "doctor").await?;
    assert!(report.to_string().contains("untrusted: logins may fail"), "{report}");
    Ok(())
}

async fn large_metadata_with_only_post_works(scene: &Scene, metadata: &str) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let padding = "x".repeat(70_000);
    std::fs::write(file.path(), format!("{}<!--{padding}-->", metadata.replace("HTTP-Redirect", "HTTP-POST")))?;
    let options = format!("--client-id {ENTITY} --name-claim uid --partners ft-partners");
    scene.run(&format!("integration set-sign-on corp --saml-metadata {} {options}", file.path().display())).await?;
    scene.converged().await?;
    let node = &scene.cluster.nodes[0];
    let ann = Browser::start_logging("performance").await?;
    for side in [format!("{}/console", node.admin_url()), format!("{}/web", node.transfer_url())] {
        ann.open(&format!("{side}/sso/corp")).await?;
        ann.click("#to-provider button").await?;
        ann.fill("#username", "ann").await?;
    }
    ann.fill("#password", "secret").await?;
    ann.click("#submit_button").await?;
    ann.arrives_at("/web/files/").await
}

#[tokio::test]
async fn users_log_in_through_any_node_and_a_response_works_once() -> Result<()> {
    let scene = Scene::with_administrator(2, "administrator").await?;
    let provider = SimpleSamlPhp::start().await?;
    let console = |node: usize, page: &str| format!("{}/console/{page}", scene.cluster.nodes[node].admin_url());
    let olga = Browser::start_logging("performance").await?;
    connect(&scene, &provider, &olga).await?;
    olga.open(&console(1, "queue")).await?;
    log_in(&olga, "olga").await?;
    olga.arrives_at("/console/queue").await?;
    olga.click("form[action$='/logout'] button").await?;
    olga.arrives_at("/console/login").await?;
    olga.open(&provider.tile_url(ENTITY)).await?;
    olga.arrives_at("/console/overview").await?;
    olga.reads("body", "olga").await?;
    assert_eq!(olga.key_exchange().await?, "X25519MLKEM768");

    // One node begins a login, and the other finishes it.
    let authorities: Vec<_> = scene.cluster.nodes.iter().map(LocalNode::authority_file).collect();
    let client = flotilla_http_client::builder(HttpPeer::Node, tls_client_config(&authorities)?).build()?;
    let begun = client.get(console(0, "sso/corp")).send().await?;
    let cookie = begun.headers()[SET_COOKIE].to_str()?;
    let location = begun.headers()[LOCATION].to_str()?;
    olga.open(&provider.tile_url("nobody")).await?;
    let fields =
        "new URLSearchParams(new FormData(new DOMParser().parseFromString(text, 'text/html').forms[0])).toString()";
    let form = fetched(&olga, location, fields).await?;
    for (node, cookie, expected) in
        [(1, "", "another browser"), (1, cookie, "You are logged in"), (0, cookie, "already been used")]
    {
        let post = client
            .post(console(node, "sso/callback"))
            .header(COOKIE, cookie)
            .header("content-type", "application/x-www-form-urlencoded");
        let page = post.body(form.clone()).send().await?.text().await?;
        assert!(page.contains(expected), "{expected}: {page}");
    }

    let ann = Browser::start_logging("performance").await?;
    ann.open(&console(0, "login")).await?;
    log_in(&ann, "ann").await?;
    ann.reads("[role=alert]", "not in any group").await?;
    ann.open(&format!("{}/web/sso/corp", scene.cluster.nodes[1].transfer_url())).await?;
    ann.arrives_at("/web/files/").await?;
    assert_eq!(ann.key_exchange().await?, "X25519MLKEM768");
    ann.reads("body", "ann").await?;
    sessions_end_with_the_providers(&scene).await?;
    let metadata = fetched(&olga, "/saml2/idp/metadata.php", "text").await?;
    large_metadata_with_only_post_works(&scene, &metadata).await?;
    the_doctor_names_unusable_metadata(&scene, &provider).await
}
