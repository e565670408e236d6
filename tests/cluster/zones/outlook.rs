//! The answer to "what if this zone is lost now?", compared with what happens when the zone is killed.

use anyhow::{Context, Result, ensure};
use flotilla_api::{Diagnosis, FindingLevel, LossOutlook, Prediction, UploadOutlook, ZonesView};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use super::{EAST, WEST, WITNESS, two_zones};
use crate::browser::Browser;
use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, Scene, flotilla};
use crate::console::at;

const FILE_BYTES: usize = 100_000;

/// Waits until the view of node 0, which is in the east, fits the condition.
async fn view_when(scene: &Scene, what: &str, fits: impl Fn(&ZonesView) -> bool) -> Result<ZonesView> {
    scene.wait_for(what, 0, "zones", |view: &ZonesView| view.is_current && fits(view)).await
}

fn if_lost<'a>(view: &'a ZonesView, zone: &str) -> &'a LossOutlook {
    &view.zones.iter().find(|row| row.name == zone).expect("the view has each zone").if_lost
}

/// Waits until the doctor and the metrics report the same as `view`, and the metrics have these further lines.
async fn doctor_and_metrics_agree(scene: &Scene, view: &ZonesView, further_lines: &[String]) -> Result<()> {
    let mut lines = further_lines.to_vec();
    lines.push(format!("flotilla_files_short_of_zones {}", view.contents_short_of_zones));
    for zone in &view.zones {
        let loss = &zone.if_lost;
        let values = [
            ("nodes", zone.nodes.len() as u64),
            ("nodes_up", zone.running_nodes.len() as u64),
            ("loss_survived", u64::from(loss.survives == Prediction::Yes)),
            ("loss_majority", u64::from(loss.has_majority == Prediction::Yes)),
            ("loss_unavailable_files", loss.unavailable_contents),
            ("loss_unavailable_bytes", loss.unavailable_bytes),
            ("loss_uploads_accepted", u64::from(loss.uploads != UploadOutlook::Refused)),
        ];
        lines.extend(values.map(|(name, value)| format!("flotilla_zone_{name}{{zone=\"{}\"}} {value}", zone.name)));
    }
    let problems: Vec<_> = view.problems.iter().map(|problem| (problem.level, problem.detail.clone())).collect();
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    wait_until("the doctor and the metrics agree with the view", DEADLINE, async || {
        let metrics = scene.metrics(0).await?;
        let lacking: Vec<_> = lines.iter().filter(|line| !metrics.lines().any(|found| found == *line)).collect();
        ensure!(lacking.is_empty(), "the metrics lack {lacking:?}");
        // The doctor exits with 1 while a zone is down.
        let output = flotilla(&["doctor", "--json", "--node", "1", "--config", &config])?;
        let diagnosis: Diagnosis = serde_json::from_slice(&output.stdout).context("the doctor printed no result")?;
        let findings = diagnosis.items.into_iter().filter(|finding| finding.check == "zones");
        let (fine, found): (Vec<_>, Vec<_>) =
            findings.map(|finding| (finding.level, finding.detail)).partition(|(level, _)| *level == FindingLevel::Ok);
        ensure!(found == problems, "the doctor found {found:?}");
        ensure!(fine.len() == if problems.is_empty() { view.zones.len() } else { 0 }, "the doctor approves {fine:?}");
        Ok(Some(()))
    })
    .await
}

/// A secondary without a majority still knows its last primary, and must not take that for a current state.
async fn predicts_nothing(scene: &Scene, index: usize) -> Result<()> {
    let is_unknown = |view: &ZonesView| !view.is_current && if_lost(view, WEST).survives == Prediction::Unknown;
    scene.wait_for("a node without a majority predicts nothing", index, "zones", is_unknown).await?;
    wait_until("the metrics predict nothing", DEADLINE, async || {
        ensure!(!scene.metrics(index).await?.contains("flotilla_zone_"), "the node still exports the zones' metrics");
        Ok(Some(()))
    })
    .await
}

async fn check_accessibility(browser: &Browser) -> Result<()> {
    for (is_narrow, scheme) in [(false, "light"), (true, "dark")] {
        browser.looks(is_narrow, scheme).await?;
        browser.picture(&format!("zones-{scheme}")).await?;
        let barriers = browser.barriers().await?;
        ensure!(barriers.is_empty(), "{scheme}: {barriers:#?}");
        ensure!(!browser.scrolls_sideways().await?, "{scheme}: the page scrolls sideways");
    }
    Ok(())
}

#[tokio::test]
async fn the_prediction_comes_true_and_is_the_same_everywhere() -> Result<()> {
    let mut scene = two_zones().await?;
    let add = ["admin", "add", ADA, "--role", "auditor", "--password-stdin"];
    scene.cluster.command_with_input(0, &add, &format!("{ADAS_PASSWORD}\n")).await?;
    // Otherwise the answer would depend on how full the disk of the test machine is.
    scene.cluster.command(0, &["param", "set", "Files.diskHeadroom", "0"]).await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "before.bin", vec![1; FILE_BYTES]).await?;

    let is_safe = |view: &ZonesView| view.problems.is_empty() && if_lost(view, WEST).repair_bytes > 0;
    let before = view_when(&scene, "the loss of any zone would be survived", is_safe).await?;
    let names: Vec<&str> = before.zones.iter().map(|zone| zone.name.as_str()).collect();
    assert_eq!((names, before.uploads), (vec![EAST, WEST, "witness 5"], UploadOutlook::TwoZones));
    let predicted = if_lost(&before, WEST);
    assert_eq!((predicted.survives, predicted.votes_left, predicted.unavailable_contents), (Prediction::Yes, 3, 0));
    assert_eq!(predicted.uploads, UploadOutlook::OneZone);
    doctor_and_metrics_agree(&scene, &before, &["flotilla_upload_zones 2".to_owned()]).await?;
    let browser = at(&scene, 0, "cluster/zones").await?;
    let row = |number: u8| format!("[aria-labelledby=if-lost] tbody tr:nth-child({number})");
    browser.reads(&row(1), "survives").await?;
    browser.reads(&row(2), "accepted in one zone").await?;

    scene.cluster.kill_zone(WEST)?;
    view_when(&scene, "uploads go to one zone, as predicted", |view| view.uploads == predicted.uploads).await?;
    assert_eq!(scene.get(0, "alice", "before.bin").await?, (StatusCode::OK, vec![1; FILE_BYTES]));
    let upload = async || scene.upload(0, "alice", "after.bin", vec![2; FILE_BYTES]).await.map(Some);
    wait_until("the east accepts an upload", DEADLINE, upload).await?;

    let after = view_when(&scene, "the new file is short of a zone", |view| view.contents_short_of_zones == 1).await?;
    let east = if_lost(&after, EAST);
    assert_eq!((east.survives, east.has_majority, east.unavailable_contents), (Prediction::No, Prediction::No, 2));
    assert_eq!(after.problems[0].detail, format!("zone {WEST} is down or cut off"));
    doctor_and_metrics_agree(&scene, &after, &["flotilla_upload_zones 1".to_owned()]).await?;
    browser.reads(&row(1), "2 unavailable").await?;
    for problem in &after.problems {
        // The page begins each problem with a capital letter.
        browser.reads("main", &problem.detail[1..]).await?;
    }
    check_accessibility(&browser).await?;
    browser.open(&format!("{}/console/overview", scene.cluster.nodes[0].admin_url())).await?;
    browser.reads("main", "Uploads are accepted with copies in one zone only.").await?;
    browser.close().await?;

    scene.cluster.command(0, &["param", "set", "Files.zoneLoss", "refuse"]).await?;
    view_when(&scene, "uploads are refused", |view| view.uploads == UploadOutlook::Refused).await?;
    let refused = scene.put(0, "alice", "refused.bin", vec![3; 10]).await?;
    assert_eq!(refused.status(), StatusCode::SERVICE_UNAVAILABLE);

    scene.cluster.nodes[WITNESS].kill()?;
    predicts_nothing(&scene, 0).await?;
    predicts_nothing(&scene, 1).await
}
