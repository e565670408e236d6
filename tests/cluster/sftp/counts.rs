//! The reads, copies and log entries that an upload costs. Unlike times, these counts hardly depend on the machine.

use std::fmt::Write;
use std::time::Instant;

use anyhow::{Context, Result};

use super::partner_folder::PartnerFolder;

const FILES: u64 = 40;
/// The entries and reads that a cluster needs in a second for its time, its activity records and its loops.
const BACKGROUND_MAX: u64 = 4;

const READS: &str = "flotilla_log_reads_total{confirmed_by=\"terms\"}";
const ENTRIES: &str = "flotilla_log_last_index";
const COPIED_BYTES: &str = "flotilla_mesh_sent_bytes_total{lane=\"bulk\"}";

async fn counts(workdir: &PartnerFolder, node: usize) -> Result<[u64; 3]> {
    let text = workdir.scene.metrics(node).await?;
    let number =
        |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).context("no metric");
    Ok([number(READS)?, number(ENTRIES)?, number(COPIED_BYTES)?])
}

/// Runs the commands for each file in one session. Returns the growth of the counts, and the most that the background may have added.
async fn cost_of(workdir: &PartnerFolder, node: usize, commands: &str) -> Result<([u64; 3], u64)> {
    let mut batch = String::new();
    for number in 0..FILES {
        writeln!(batch, "{}", commands.replace('N', &number.to_string()))?;
    }
    let begun = Instant::now();
    let before = counts(workdir, node).await?;
    workdir.sftp(node, &batch).await?;
    workdir.scene.drained(node).await?;
    let after = counts(workdir, node).await?;
    Ok(([0, 1, 2].map(|at| after[at] - before[at]), BACKGROUND_MAX * (begun.elapsed().as_secs() + 2)))
}

/// `sftp` sends `STAT` and `OPEN`, which take one round trip each. `CLOSE` and `RENAME` take two each, for their commits.
#[tokio::test]
async fn a_routed_file_through_a_follower_with_zones_needs_two_reads_and_no_entry_for_its_claim() -> Result<()> {
    let workdir = PartnerFolder::start(3).await?;
    for (node, zone) in [(1, "east"), (2, "west"), (3, "north")] {
        workdir.scene.run(&format!("node set-zone {node} {zone}")).await?;
    }
    workdir.scene.converged().await?;
    let follower = (workdir.scene.primary_as_seen_by(0).await? + 1) % 3;
    workdir.file("small", 4096)?;
    workdir.file("streamed", 64 << 10)?;

    let ([reads, _, copied_bytes], background) =
        cost_of(&workdir, follower, "put small a-N.part\nrename a-N.part a-N").await?;
    assert!(reads > 0 && reads <= 2 * FILES + background, "{reads} reads");
    assert!(copied_bytes < 4096, "the files travel within the log, but {copied_bytes} bytes were copied");

    // These files need no entries that report them as written.
    let ([_, entries, copied_bytes], background) = cost_of(&workdir, follower, "put streamed b-N").await?;
    assert!(entries <= 2 * FILES + background, "{entries} entries");
    assert!(copied_bytes >= FILES * (64 << 10), "{copied_bytes}");
    assert_eq!(workdir.scene.event_statistics(follower).await?.completed_total, 2 * FILES);
    Ok(())
}
