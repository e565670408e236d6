//! The statistics page: traffic per account, and the charts of the last hour.

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;

use super::{at, console};
use crate::common::{DEADLINE, Scene};

#[tokio::test]
async fn the_statistics_page_shows_account_totals_and_last_hour_charts() -> Result<()> {
    let mut scene = Scene::with_administrator(3, "auditor").await?;
    scene.partner("alice", &["checksum"]).await?;
    let transfer = scene.upload(1, "alice", "a.txt", vec![b'x'; 50_000]).await?;
    scene.ended(0, transfer).await?;
    let browser = at(&scene, 0, "statistics").await?;
    browser.reads("[aria-labelledby=accounts] tbody tr", "alice").await?;
    browser.reads("[aria-labelledby=accounts] tbody tr", "50 kB").await?;
    browser.click("[aria-labelledby=accounts] tbody a").await?;
    browser.arrives_at("/console/files").await?;
    browser.open(&console(&scene, 0, "statistics")).await?;
    browser.choose("[name=per]", "period").await?;
    browser.fill("[name=account]", "nobody").await?;
    browser.click(".filter button").await?;
    browser.reads("main", "Nothing was sent in this period").await?;
    // The charts of all three nodes are part of the page, so they are there before any script has run.
    wait_until("the page shows charts", DEADLINE, async || {
        browser.open(&console(&scene, 0, "statistics")).await?;
        Ok(browser.has(".charts .chart:nth-child(3) path.line-1[d*=M]").await?.then_some(()))
    })
    .await?;
    browser.picture("statistics-charts").await?;
    let label = browser.find("[data-live] .chart svg").await?.attr("aria-label").await?.unwrap_or_default();
    ensure!(label.starts_with("CPU in the last 7 days.") && label.contains("now "), "{label}");
    // A restarted node shows the queue history that the other nodes have recorded.
    scene.cluster.nodes[0].kill()?;
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    scene.settled().await?;
    browser.open(&console(&scene, 0, "queue")).await?;
    ensure!(browser.has(".chart path.line-1[d*=M]").await?, "{}", browser.text().await?);
    browser.picture("queue-charts").await?;
    // The page names a node that is down.
    scene.cluster.nodes[2].kill()?;
    browser.open(&console(&scene, 0, "statistics")).await?;
    browser.reads("main", "did not respond").await?;
    browser.close().await
}
