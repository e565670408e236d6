//! `demo --zones`: kills each of two zones in turn, and checks that every file stays available.
//!
//! The loss of the second zone proves the repair: the files that arrived during the first loss can then only come from their new copies.

use std::fmt::Write;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{ClusterStatus, Page, Prediction, TransferView, ZonesView};
use flotilla_local_cluster::{LocalCluster, Place, wait_closely, wait_until};
use serde::Serialize;

use super::partner::{Partner, download, settled_status, upload};
use crate::progress::Progress;

const FILES_BEFORE: usize = 20;
const FILES_DURING: usize = 10;
/// About 60 kB, which is too large to travel within the log.
const LINES: usize = 2_000;
const DEADLINE: Duration = Duration::from_secs(60);

/// The results of losing each zone.
#[derive(Debug, Serialize)]
pub(crate) struct ZoneLoss {
    /// The files that were uploaded before the loss. Each was acknowledged with copies in both zones.
    files_before: usize,
    /// The zone of the primary.
    lost_zone: String,
    /// From the kill until the other zone acknowledged an upload.
    upload_pause_ms: u128,
    files_read_after_loss: usize,
    files_uploaded_during_loss: usize,
    /// The contents that had a copy in only one zone before the lost zone returned.
    contents_short_of_zones: u64,
    /// From the restart of the zone until all contents had copies in both zones.
    repair_ms: u128,
    second_lost_zone: String,
    files_read_after_second_loss: usize,
}

impl ZoneLoss {
    pub(super) fn text(&self) -> String {
        let first = &self.lost_zone;
        let second = &self.second_lost_zone;
        let seconds = |ms: u128| format!("{:.1} s", ms as f64 / 1000.0);
        [
            format!("1. {} files were uploaded, each with copies in both zones.", self.files_before),
            format!(
                "2. Zone {first} was killed, including the primary. Zone {second} accepted the next upload after {}.",
                seconds(self.upload_pause_ms)
            ),
            format!("3. Zone {second} returned all {} files, identical byte for byte.", self.files_read_after_loss),
            format!(
                "4. {} more files were uploaded, which left {} contents in one zone.",
                self.files_uploaded_during_loss, self.contents_short_of_zones
            ),
            format!(
                "5. Zone {first} was restarted. After {}, all contents were in both zones.",
                seconds(self.repair_ms)
            ),
            format!(
                "6. Zone {second} was killed. Zone {first} returned all {} files, and zone {second} was restarted.",
                self.files_read_after_second_loss
            ),
        ]
        .join("\n")
    }
}

/// Runs the steps that [`ZoneLoss::text`] lists. All nodes run again afterwards.
pub(super) async fn show(cluster: &mut LocalCluster, partner: &Partner, progress: &Progress) -> Result<ZoneLoss> {
    let names: Vec<String> =
        (1..=FILES_BEFORE + FILES_DURING).map(|number| format!("zones-{}/{number}.csv", partner.runs)).collect();
    let (before, during) = names.split_at(FILES_BEFORE);
    progress.say(&format!("uploading {FILES_BEFORE} files through all nodes"));
    let all: Vec<usize> = (0..cluster.nodes.len()).filter(|index| cluster.nodes[*index].place.is_full()).collect();
    let transfers = upload_all(cluster, partner, &all, before).await?;
    check_two_zones(cluster, &transfers).await?;

    let (first, second) = zones_by_primary(cluster, &settled_status(cluster).await?);
    let returning = cluster.nodes_in(first)?;
    let surviving = cluster.nodes_in(second)?;
    wait_until_dispensable(cluster, surviving[0], first).await?;
    progress.say(&format!("killing zone {first}, which has the primary"));
    cluster.kill_zone(first)?;
    let killed = Instant::now();
    let entry = &cluster.nodes[surviving[0]];
    let name = &during[0];
    let send = async || upload(cluster, entry, name, &partner.password, contents(name)).await.map(Some);
    wait_closely("the other zone accepts an upload", DEADLINE, send).await?;
    let upload_pause_ms = killed.elapsed().as_millis();
    progress.say(&format!("reading every file from zone {second}, and uploading more"));
    let files_read_after_loss = read_all(cluster, partner, &surviving, before).await?;
    upload_all(cluster, partner, &surviving, &during[1..]).await?;
    let contents_short_of_zones = outlook(cluster, surviving[0]).await?.contents_short_of_zones;

    progress
        .say(&format!("restarting zone {first}, and waiting until it has the {contents_short_of_zones} new contents"));
    let restarted = Instant::now();
    cluster.start_zone(first).await?;
    wait_until_dispensable(cluster, returning[0], second).await?;
    let repair_ms = restarted.elapsed().as_millis();

    progress.say(&format!("killing zone {second}, and reading every file from zone {first}"));
    settled_status(cluster).await?;
    cluster.kill_zone(second)?;
    let files_read_after_second_loss = read_all(cluster, partner, &returning, &names).await?;
    progress.say(&format!("restarting zone {second}"));
    cluster.start_zone(second).await?;
    Ok(ZoneLoss {
        files_before: transfers.len(),
        lost_zone: first.to_owned(),
        upload_pause_ms,
        files_read_after_loss,
        files_uploaded_during_loss: during.len(),
        contents_short_of_zones,
        repair_ms,
        second_lost_zone: second.to_owned(),
        files_read_after_second_loss,
    })
}

/// The zone of the primary, and the other zone.
fn zones_by_primary(cluster: &LocalCluster, status: &ClusterStatus) -> (&'static str, &'static str) {
    let [east, west] = Place::ZONES;
    let primary = status.nodes.iter().find(|node| Some(node.node) == status.primary);
    let local = primary.and_then(|primary| cluster.nodes.iter().find(|node| node.admin_url() == primary.admin_url));
    if local.and_then(|node| node.place.zone.as_deref()) == Some(west) { (west, east) } else { (east, west) }
}

/// Every file has its own contents, so that one file cannot pass for another.
fn contents(name: &str) -> Vec<u8> {
    let mut text = String::new();
    for line in 0..LINES {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name};{line};{};EUR", line * 7919 % 100_000);
    }
    text.into_bytes()
}

/// Uploads the files through these nodes in turn, and returns the ids of the transfers.
async fn upload_all(cluster: &LocalCluster, partner: &Partner, nodes: &[usize], names: &[String]) -> Result<Vec<u64>> {
    let mut transfers = Vec::new();
    for (name, index) in names.iter().zip(nodes.iter().cycle()) {
        let send =
            async || upload(cluster, &cluster.nodes[*index], name, &partner.password, contents(name)).await.map(Some);
        transfers.push(wait_until(&format!("{name} is accepted"), DEADLINE, send).await?.transfer);
    }
    Ok(transfers)
}

/// Downloads the files from these nodes in turn, and returns how many there were. Fails unless all are intact.
async fn read_all(cluster: &LocalCluster, partner: &Partner, nodes: &[usize], names: &[String]) -> Result<usize> {
    for (name, index) in names.iter().zip(nodes.iter().cycle()) {
        let node = &cluster.nodes[*index];
        // A node cannot answer while the cluster elects a primary.
        let fetch = async || download(cluster, node, name, &partner.password).await.map(Some);
        let fetched = wait_until(&format!("node {} returns {name}", node.number), DEADLINE, fetch).await?;
        ensure!(fetched == contents(name), "node {} returned different bytes for {name}", node.number);
    }
    Ok(names.len())
}

/// Checks in the transfer log that each upload was on disk in both zones when it was acknowledged.
async fn check_two_zones(cluster: &LocalCluster, transfers: &[u64]) -> Result<()> {
    let status = settled_status(cluster).await?;
    let rows = wait_until("the transfer log shows all uploads", DEADLINE, async || {
        let answer = cluster.command(0, &["transfers", "list", "--limit", "1000"]).await?;
        let mut rows = serde_json::from_value::<Page<TransferView>>(answer)?.items;
        rows.retain(|row| transfers.contains(&row.id.0));
        Ok((rows.len() == transfers.len()).then_some(rows))
    });
    for row in rows.await? {
        for zone in Place::ZONES {
            let mut in_zone = status.nodes.iter().filter(|node| node.zone.as_deref() == Some(zone));
            ensure!(in_zone.any(|node| row.replicas.contains(&node.node)), "{} has no copy in zone {zone}", row.path);
        }
    }
    Ok(())
}

async fn outlook(cluster: &LocalCluster, asked: usize) -> Result<ZonesView> {
    Ok(serde_json::from_value(cluster.command(asked, &["zones"]).await?)?)
}

/// Waits until the cluster itself predicts that a majority and all contents would remain without this zone.
async fn wait_until_dispensable(cluster: &LocalCluster, asked: usize, zone: &str) -> Result<()> {
    wait_until(&format!("the cluster would survive the loss of zone {zone}"), DEADLINE, async || {
        let view = outlook(cluster, asked).await?;
        let row =
            view.zones.iter().find(|row| row.name == zone).with_context(|| format!("no node is in zone {zone}"))?;
        let is_safe = row.if_lost.has_majority == Prediction::Yes && row.if_lost.unavailable_contents == 0;
        Ok((is_safe && view.is_current && view.contents_short_of_zones == 0).then_some(()))
    })
    .await
}
