//! Helpers for the scenarios in which a reserve is promoted.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{Place, wait_until};
use serde_json::Value;

use crate::common::{DEADLINE, Scene};

/// Runs a command line against one node.
pub(super) async fn run_on(scene: &Scene, index: usize, line: &str) -> Result<Value> {
    let words = shlex::split(line).context("a quotation mark is not closed")?;
    scene.cluster.command(index, &words.iter().map(String::as_str).collect::<Vec<_>>()).await
}

/// Checks that a command fails with these words.
pub(super) async fn is_refused(scene: &Scene, index: usize, line: &str, words: &str) -> Result<()> {
    let refusal = run_on(scene, index, line).await.err().with_context(|| format!("{line} has succeeded"))?.to_string();
    ensure!(refusal.contains(words), "{line}: {refusal}");
    Ok(())
}

/// Starts a promoted node, and waits until it serves partners.
pub(super) async fn start_promoted(scene: &mut Scene, index: usize) -> Result<()> {
    scene.cluster.nodes[index].place = Place::default();
    scene.cluster.start_node(index)?;
    scene.cluster.wait_ready(index).await
}

/// Waits until a node of the old site has exited for good, and checks its message.
pub(super) async fn stops_for_good(scene: &mut Scene, index: usize) -> Result<()> {
    let node = &mut scene.cluster.nodes[index];
    let status = wait_until("the old node stops", DEADLINE, async || node.has_ended()).await?;
    let is_explained = node.log_tail(1).contains("replaced by its reserve");
    ensure!(status.code() == Some(71) && is_explained, "{status}: {}", node.log_tail(20));
    Ok(())
}

/// Waits until exactly these old nodes have not confirmed the notice.
pub(super) async fn unconfirmed_are(scene: &Scene, index: usize, expected: &[u64]) -> Result<()> {
    let have_confirmed = |site: &Value| {
        let nodes: Vec<u64> = column(&site["unconfirmed"], "node").iter().filter_map(Value::as_u64).collect();
        nodes == expected
    };
    scene.wait_for("the old nodes confirm", index, "reserve old-site", have_confirmed).await.map(drop)
}

/// One field of each row of a JSON list.
pub(super) fn column(rows: &Value, field: &str) -> Vec<Value> {
    rows.as_array().into_iter().flatten().map(|row| row[field].clone()).collect()
}

/// Bytes in which no two pieces are equal.
pub(super) fn contents(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at / 7 + at % 251) as u8).collect()
}

/// Uploads a file that the reserve takes minutes to fetch, and waits until it is the only one that the reserve lacks.
pub(super) async fn upload_out_of_reach(scene: &Scene, reserve: usize, path: &str) -> Result<Vec<u8>> {
    super::caught_up(scene).await?;
    scene.run("param set Files.repairRate 65536").await?;
    super::caught_up(scene).await?;
    let body = contents(12 << 20);
    scene.upload(0, "alice", path, body.clone()).await?;
    super::reserve_where(scene, reserve, "the reserve knows of the file", |view| view.missing_files == 1).await?;
    Ok(body)
}
