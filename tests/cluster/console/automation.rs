//! A scanner, the quarantine and a schedule, set up and used in the console.

use anyhow::{Result, ensure};
use flotilla_test_servers::clamav::{ClamAv, VIRUS};

use super::{at, console, picture_name};
use crate::browser::Browser;
use crate::common::Scene;

pub(super) async fn look(browser: &Browser, name: &str) -> Result<()> {
    browser.picture(name).await?;
    let barriers = browser.barriers().await?;
    let wider = browser.scrolls_sideways().await?;
    ensure!(barriers.is_empty() && !wider, "{name}: {barriers:#?}, scrolls sideways: {wider}");
    Ok(())
}

#[tokio::test]
async fn a_scanner_and_a_schedule_are_set_up_in_forms() -> Result<()> {
    let (scene, clamav) = tokio::try_join!(Scene::with_administrator(1, "administrator"), ClamAv::start(""))?;
    scene.partner("alice", &[]).await?;
    let browser = at(&scene, 0, "services/scanner").await?;
    browser.fill("#settings [name=name]", "av").await?;
    browser.fill("[name=urls]", &clamav.clamd_url()).await?;
    browser.fill("[name=max_size]", "large").await?;
    browser.click("#settings button").await?;
    browser.reads("#settings", "is not a size").await?;
    browser.fill("[name=max_size]", "1 MB").await?;
    browser.click("#settings button").await?;
    browser.arrives_at("/console/integrations/av").await?;
    browser.click(".head button").await?;
    browser.find("#checks .dot.ok").await?;
    look(&browser, "scanner").await?;

    scene.run("account set alice --hold-until-scanned av").await?;
    scene.ended(0, scene.upload(0, "alice", "in/<b>.exe", VIRUS.into()).await?).await?;
    browser.open(&console(&scene, 0, "quarantine")).await?;
    browser.reads("tbody", "in/<b>.exe").await?;
    look(&browser, "quarantine").await?;
    browser.click("button[value=true]").await?;
    browser.confirm().await?;
    browser.reads(".empty", "The quarantine is empty").await?;
    scene.drained(0).await?;

    browser.open(&console(&scene, 0, "schedules?account=alice")).await?;
    browser.click("#add button[value=none]").await?;
    browser.fill("#field-name", "archive").await?;
    browser.click("#when .more > summary").await?;
    browser.fill("[name='cron.0']", "30 6 29 2 *").await?;
    super::routes::add_step(&browser, 1, "select").await?;
    browser.fill("[name='folder.1']", "in").await?;
    super::routes::add_step(&browser, 2, "move").await?;
    browser.fill("[name='folder.2']", "old").await?;
    browser.click("button[value=try]").await?;
    browser.reads("[aria-labelledby=rehearsal]", "moves to old/<b>.exe").await?;
    look(&browser, "schedule-editor").await?;
    super::routes::save(&browser).await?;
    browser.arrives_at("/console/schedules").await?;
    browser.click("tbody button").await?;
    scene.shows("schedule show alice archive", "moved to old/<b>.exe").await?;

    // A run that an operator has discarded no longer has a page.
    scene.run("schedule set alice empty --every 1h --paused --step 'select folder=none required'").await?;
    let event = scene.run("schedule run alice empty").await?["last_run"]["event"].clone();
    scene.shows("schedule show alice empty", "dead").await?;
    browser.open(&console(&scene, 0, &format!("queue/events/{event}"))).await?;
    browser.click(".deeds button.danger").await?;
    browser.confirm().await?;
    browser.reads("tbody tr:nth-child(2)", "discarded").await?;

    scene.run("pgp generate ours --user-id bank").await?;
    for form in ["wide", "narrow"] {
        for page in
            ["schedules", "integrations", "integrations/ours", "services/site", "routes/edit?account=alice&name=x"]
        {
            browser.open(&console(&scene, 0, page)).await?;
            look(&browser, &format!("{}-{form}", picture_name(page))).await?;
        }
        browser.looks(true, "dark").await?;
    }
    browser.close().await
}
