//! Creates the aged cluster as an operator would after a disaster: one node is restored from a backup, two more join, and repair copies the
//! files. A kept cluster is only started.

use std::io::BufWriter;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use flotilla_api::{HistoryStatus, NodeStatus};
use flotilla_bank::Bank;
use flotilla_client::Client;
use flotilla_local_cluster::{Layout, LocalCluster, bytes_below, free_base_port, restore_command};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::archive::{self, BankArchive};
use super::goals::{Goals, Limit};
use crate::collector::progress;
use crate::driver::Target;
use crate::testbed::{PASSWORD, Testbed, password_hash};

pub(super) const NODES: u16 = 3;
pub(super) const REPAIR_GOAL: Limit = Limit::AtLeast(2000.0);
const BANK_FILE: &str = "bank.json";
/// Background work of any length is awaited, unless it makes no progress for this time.
const STALL: Duration = Duration::from_secs(300);
const LOOK_EACH: Duration = Duration::from_millis(200);
const REPORT_EACH: Duration = Duration::from_secs(15);

/// The contents of [`BANK_FILE`], from which every file and record follows.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KeptBank {
    files: u64,
    end_ms: u64,
}

/// The bank of the cluster in `dir`, or `None` if the folder is new or empty.
pub(super) fn kept_bank(dir: &Path) -> Result<Option<Bank>> {
    let file = dir.join(BANK_FILE);
    if !file.exists() {
        let is_empty = !dir.exists() || std::fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_none());
        ensure!(is_empty, "{} holds no completely generated cluster: empty it, or choose another --dir", dir.display());
        return Ok(None);
    }
    let kept: KeptBank =
        serde_json::from_slice(&std::fs::read(&file)?).with_context(|| format!("{} is damaged", file.display()))?;
    Ok(Some(Bank::of_files(kept.files, kept.end_ms)))
}

/// Deletes what the generation has created. Other files in the folder stay.
pub(super) fn discard(dir: &Path) -> std::io::Result<()> {
    [BANK_FILE, "cluster.json"].iter().try_for_each(|name| std::fs::remove_file(dir.join(name)))?;
    (1..=NODES).try_for_each(|number| std::fs::remove_dir_all(Layout::node_dir(dir, number)))
}

/// Starts the cluster, and generates it first if `dir` has none. Returns when every file has its copies, and every node its index.
pub(super) async fn open(binary: &Path, dir: &Path, bank: Bank, goals: &mut Goals) -> Result<Testbed> {
    let is_new = kept_bank(dir)?.is_none();
    if is_new {
        let begun = Instant::now();
        let hash = password_hash().await?;
        let binary = binary.to_owned();
        let dir = dir.to_owned();
        tokio::task::spawn_blocking(move || restore(&binary, &dir, &bank, &hash, |archive| archive.add_files(&bank)))
            .await??;
        goals.add("generation and restore", begun.elapsed().as_secs_f64(), "s", Limit::None);
    }
    progress("starting the aged cluster");
    // The saved layout has the number of nodes and their ports.
    let mut cluster = LocalCluster::start(binary, dir, NODES, 0, &[], |_| {}).await?;
    if is_new {
        for _ in 1..NODES {
            cluster.add_node().await?;
        }
        cluster.layout.nodes = NODES;
        cluster.layout.save(dir)?;
        std::fs::write(dir.join(BANK_FILE), serde_json::to_vec(&KeptBank { files: bank.files, end_ms: bank.end_ms })?)?;
    }
    let testbed = Testbed { cluster };
    testbed.settled().await?;
    let nodes = (0..usize::from(NODES)).map(|index| testbed.administrator(index)).collect::<Result<Vec<_>>>()?;
    let nodes = nodes.iter().collect::<Vec<_>>();
    let begun = Instant::now();
    let name = "repair of small files, for new nodes";
    match repair(&nodes).await? {
        _ if !is_new => goals.skip(name, "only a new cluster lacks copies"),
        0 => goals.skip(name, "all files were copied while the nodes joined"),
        copies => goals.add(name, copies as f64 / begun.elapsed().as_secs_f64(), "/s", REPAIR_GOAL),
    }
    await_indexes(&nodes).await?;
    progress(format!("the cluster takes {} MiB of disk", bytes_below(dir) >> 20));
    Ok(testbed)
}

/// Streams the archive into `flotilla restore`, so that it never takes space on the disk.
pub(super) fn restore(
    binary: &Path,
    dir: &Path,
    bank: &Bank,
    password_hash: &str,
    fill: impl FnOnce(&mut BankArchive<'_>) -> Result<()>,
) -> Result<()> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let dir = &dir.canonicalize()?;
    let layout = Layout {
        nodes: 1,
        base_port: free_base_port(NODES)?,
        administrator: archive::ADMINISTRATOR.to_owned(),
        administrator_password: PASSWORD.to_owned(),
        places: Vec::new(),
    };
    let errors = tempfile::NamedTempFile::new()?;
    let mut command = restore_command(binary, dir, &layout);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(errors.reopen()?);
    let mut child = command.spawn().with_context(|| format!("cannot start {}", binary.display()))?;
    let input = BufWriter::with_capacity(1 << 20, child.stdin.take().context("the restore has no input")?);
    let written = BankArchive::begin(bank, password_hash, dir, input).and_then(|mut archive| {
        fill(&mut archive)?;
        archive.finish()
    });
    // Each side fails if the other does, so both messages are shown.
    if !child.wait()?.success() {
        let own = written.err().map_or_else(String::new, |error| format!("{error:#}; "));
        bail!("{own}'flotilla restore' failed: {}", std::fs::read_to_string(errors.path())?.trim());
    }
    written?;
    // The archive's members have never existed, so the node must not ask them.
    let note = Layout::node_dir(dir, 1).join("original.json");
    if note.exists() {
        std::fs::remove_file(note)?;
    }
    layout.save(dir)
}

pub(super) async fn await_indexes(nodes: &[&Client]) -> Result<()> {
    let waiting = async || Ok(histories(nodes).await?.iter().map(|history| history.unindexed_records).sum());
    count_down("records wait for an index", waiting).await
}

/// Polls `remaining` until it returns 0.
async fn count_down(what: &str, remaining: impl AsyncFn() -> Result<u64>) -> Result<()> {
    let mut last = u64::MAX;
    let mut advanced = Instant::now();
    let mut reported = Instant::now();
    loop {
        let left = remaining().await;
        match left {
            Ok(0) => return Ok(()),
            Ok(left) if left != last => (last, advanced) = (left, Instant::now()),
            _ if advanced.elapsed() >= STALL => bail!("{} {what}, without progress for {STALL:?}", left?),
            _ => {}
        }
        if reported.elapsed() >= REPORT_EACH {
            progress(left.map_or_else(|error| format!("{error:#}"), |left| format!("{left} {what}")));
            reported = Instant::now();
        }
        tokio::time::sleep(LOOK_EACH).await;
    }
}

pub(super) fn running_nodes(target: &Target) -> Vec<&Client> {
    target.entrances().into_iter().map(|node| &node.administrator).collect()
}

async fn statuses(nodes: &[&Client]) -> Result<Vec<NodeStatus>> {
    Ok(try_join_all(nodes.iter().map(|node| node.status())).await?)
}

/// The number of copies that these nodes have made since they started.
pub(super) async fn repaired(nodes: &[&Client]) -> Result<u64> {
    Ok(statuses(nodes).await?.iter().map(|status| status.files.repaired_total).sum())
}

/// Waits until no file lacks a copy. Returns the number of copies that were made meanwhile.
pub(super) async fn repair(nodes: &[&Client]) -> Result<u64> {
    let before = repaired(nodes).await?;
    let lacking = async || Ok(statuses(nodes).await?.iter().map(|node| node.files.under_replicated).max().unwrap_or(0));
    count_down("files lack a copy", lacking).await?;
    Ok(repaired(nodes).await?.saturating_sub(before))
}

pub(super) async fn histories(nodes: &[&Client]) -> Result<Vec<HistoryStatus>> {
    let history = |status: NodeStatus| status.history.with_context(|| format!("{} reports no history", status.name));
    statuses(nodes).await?.into_iter().map(history).collect()
}
