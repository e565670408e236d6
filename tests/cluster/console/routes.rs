//! Editing a route, trying it in a dry run, and saving it.

use anyhow::{Result, ensure};

use super::{at, console};
use crate::browser::Browser;
use crate::common::Scene;
use crate::receiver::{Behaviour, Receiver};

/// Adds a step through the menu at its place. In a route for files, the first step has place 1.
pub(super) async fn add_step(browser: &Browser, place: usize, kind: &str) -> Result<()> {
    browser.click(&format!("#add-{place} summary")).await?;
    browser.click(&format!("button[value='add {kind} {place}']")).await?;
    browser.find(&format!("#step-{place}[open] [name='kind.{place}'][value={kind}]")).await.map(drop)
}

pub(super) async fn save(browser: &Browser) -> Result<()> {
    browser.click(".head button[value=review]").await?;
    browser.click("#review form button").await?;
    browser.reads("p.alert[role=status]", "The route was saved").await
}

#[tokio::test]
async fn a_route_can_be_dry_run_before_it_is_saved() -> Result<()> {
    let scene = Scene::with_administrator(2, "administrator").await?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    scene.partner("alice", &[]).await?;
    scene.partner("bob", &[]).await?;
    let transfer = scene.upload(0, "alice", "in/a.txt", b"hello".to_vec()).await?;
    scene.converged().await?;
    let browser = at(&scene, 1, "routes").await?;
    browser.fill("form[action$=edit] [name=account]", "alice").await?;
    browser.click("button[value=none]").await?;
    browser.click("[name=work_area]").await?;
    add_step(&browser, 1, "webhook").await?;
    browser.fill("[name='url.1']", &receiver.url).await?;
    browser.fill("[name='key.1']", "hush hush").await?;
    add_step(&browser, 2, "publish").await?;
    browser.choose("[name='account.2']", "bob").await?;
    browser.fill("[name='folder.2']", "from-alice").await?;
    add_step(&browser, 3, "checksum").await?;
    browser.click("button[value='up 3']").await?;
    browser.reads("#sentence-2", "checksum").await?;
    browser.fill("[name=subject]", &transfer.to_string()).await?;
    browser.click("button[value=try]").await?;
    browser.reads("[aria-labelledby=rehearsal]", "gives the file to bob as from-alice/a.txt").await?;
    let shown = browser.text_of("[aria-labelledby=rehearsal]").await?;
    assert!(shown.contains("\"path\":\"in/a.txt\"") && shown.contains("POST http://127.0.0.1"), "{shown}");
    browser.picture("route-dry-run").await?;
    // The form keeps its input, and the dry run has sent no request.
    assert!(browser.has(&format!("[name='url.1'][value='{}']", receiver.url)).await?, "the draft is lost");
    assert_eq!(receiver.requests().len(), 0);
    save(&browser).await?;
    browser.reads("tbody tr", "from-alice").await?;
    let route = scene.cluster.command(0, &["route", "show", "alice"]).await?;
    let kinds: Vec<_> = route[0]["steps"].as_array().into_iter().flatten().map(|step| step["type"].clone()).collect();
    assert_eq!(kinds, ["webhook", "checksum", "publish"]);

    // Editing the route keeps the webhook's key, which is never shown.
    browser.click("tbody tr .actions a").await?;
    browser.arrives_at("/console/routes/edit").await?;
    ensure!(browser.has("[name='keep_key.1']:checked").await?, "the key is not kept");
    browser.click("#step-3 > summary").await?;
    browser.click("button[value='drop 3']").await?;
    browser.reads(".flow:not(:has(li:nth-child(3)))", "checksum").await?;
    save(&browser).await?;
    scene.upload(0, "alice", "in/b.txt", b"hello".to_vec()).await?;
    receiver.called(1).await?;
    let request = receiver.requests().remove(0).to_lowercase();
    assert!(request.contains("flotilla-signature: sha256="), "{request}");

    // Another administrator changes the route first.
    browser.click("tbody tr .actions a").await?;
    browser.find("[data-draft]").await?;
    scene.cluster.command(0, &["route", "set", "alice", "--step", "log=other"]).await?;
    scene.converged().await?;
    browser.click("button[value=review]").await?;
    browser.reads("#errors", "Somebody else has changed this").await?;
    browser.open(&console(&scene, 1, "routes/edit?account=alice")).await?;
    browser.click("button[value=remove]").await?;
    browser.confirm().await?;
    browser.reads(".empty", "There are no routes yet").await?;
    browser.close().await
}

#[tokio::test]
async fn the_command_line_can_dry_run_a_route_too() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.partner("alice", &["checksum", "publish=alice:in"]).await?;
    let transfer = scene.upload(0, "alice", "in/a.txt", b"hello".to_vec()).await?;
    scene.drained(0).await?;
    let of = ["route", "dry-run", "alice", "--transfer", &transfer.to_string()];
    let found = scene.cluster.command(0, &of).await?;
    let does = |step: usize| found["steps"][step]["does"].as_str().unwrap_or_default().to_owned();
    assert!(does(0).contains("SHA-256 of the upload") && does(1).contains("replacing the existing file"), "{found}");
    let mut other = of.to_vec();
    other.extend(["--step", "webhook=http://127.0.0.1:9/nobody"]);
    let found = scene.cluster.command(0, &other).await?;
    assert_eq!(found["steps"].as_array().map(Vec::len), Some(1), "{found}");
    let refused = scene.cluster.command(0, &["route", "dry-run", "alice", "--transfer", "99"]).await;
    assert!(refused.unwrap_err().to_string().contains("no transfer 99"));
    Ok(())
}
