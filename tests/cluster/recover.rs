//! `flotilla recover`: a new cluster from the folder of one node.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::common::{DEADLINE, Scene, flotilla};
use crate::encryption::stored_length;
use crate::receiver::{Behaviour, Receiver};
use crate::terminal::Terminal;
use crate::uploads;

/// A recovery of a scene's first node into the folder of a new node.
pub(crate) struct Attempt {
    old: PathBuf,
    new: PathBuf,
    place: Vec<String>,
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap_or_default()
}

impl Attempt {
    pub(crate) fn prepare(scene: &mut Scene) -> Result<Self> {
        let index = scene.cluster.place_node()?;
        let node = &scene.cluster.nodes[index];
        let cluster = node.ports.cluster;
        let admin = node.ports.admin;
        let transfer = node.ports.transfer;
        let place = format!(
            "--name localhost --bind 127.0.0.1 --cluster-port {cluster} --admin-port {admin} --transfer-port {transfer}"
        );
        let place = place.split(' ').map(str::to_owned).collect();
        Ok(Self { old: scene.cluster.nodes[0].dir.clone(), new: node.dir.clone(), place })
    }

    fn arguments<'a>(&'a self, dir: &'a Path, more: &[&'a str]) -> Vec<&'a str> {
        let place = self.place.iter().map(String::as_str);
        ["recover", text(&self.old), "--dir", text(dir)].into_iter().chain(place).chain(more.iter().copied()).collect()
    }

    pub(crate) fn findings(&self, more: &[&str]) -> Result<Value> {
        let ended = flotilla(&self.arguments(&self.new, &[more, &["--json"]].concat()))?;
        let mut answer: Value = serde_json::from_slice(&ended.stdout).with_context(|| format!("{ended:?}"))?;
        ensure!(answer["recovery"]["consequences"].is_array(), "{answer}");
        let has_lost_files = answer["findings"]["missing"] != json!([]) && !more.contains(&"--dry-run");
        ensure!(ended.status.code() == Some(if has_lost_files { 5 } else { 0 }), "{ended:?}");
        Ok(answer["findings"].take())
    }

    pub(crate) fn refuses(&self, more: &[&str], said: &str) -> Result<()> {
        failed_with(&flotilla(&self.arguments(&self.new, more))?, said)?;
        ensure!(!self.new.exists(), "the new folder was made");
        Ok(())
    }

    /// Makes the recovered node the scene's only node, and starts it.
    pub(crate) async fn start(&self, scene: &mut Scene) -> Result<()> {
        scene.cluster.nodes.retain(|node| node.dir == self.new);
        fs::remove_dir_all(&self.old)?;
        scene.cluster.trust_all()?;
        scene.cluster.start_node(0)?;
        scene.cluster.wait_ready(0).await
    }
}

fn failed_with(ended: &Output, said: &str) -> Result<()> {
    let error = String::from_utf8_lossy(&ended.stderr);
    ensure!(!ended.status.success() && error.contains(said), "{}, not {said:?}: {error}", ended.status);
    Ok(())
}

/// Path, kind and reason of each missing file.
pub(crate) fn missing(findings: &Value) -> Value {
    let rows = findings["missing"].as_array().into_iter().flatten();
    rows.map(|row| json!([row["path"], row["kind"], row["reason"]])).collect()
}

/// The checksum, modification time and change time of every file and folder.
fn everything(path: &Path) -> Result<BTreeMap<PathBuf, (u32, [i64; 4])>> {
    let metadata = path.metadata()?;
    let times = [metadata.mtime(), metadata.mtime_nsec(), metadata.ctime(), metadata.ctime_nsec()];
    let checksum = if metadata.is_file() { crc32fast::hash(&fs::read(path)?) } else { 0 };
    let mut found = BTreeMap::from([(path.to_owned(), (checksum, times))]);
    for item in fs::read_dir(path).into_iter().flatten() {
        found.extend(everything(&item?.path())?);
    }
    Ok(found)
}

/// Like [`everything`], without the notes that a recovery leaves for later ones.
fn without_notes(folder: &Path) -> Result<BTreeMap<PathBuf, (u32, [i64; 4])>> {
    let is_note =
        |name: &str| ["late-files.json", "continued.json"].contains(&name) || name.starts_with("restored-counters-");
    let mut found = everything(folder)?;
    found.retain(|path, _| path != folder && !path.file_name().is_some_and(|name| is_note(&name.to_string_lossy())));
    Ok(found)
}

fn body(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8).collect()
}

/// The path of a large blob in a node's folder.
fn stored(node: &Path, length: usize) -> Result<PathBuf> {
    let mut paths = crate::large_blobs::large_files(node)?.into_iter();
    paths
        .find(|path| text(path).contains(&format!("-{}-", stored_length(length))))
        .context("the node has no such content")
}

const SOUND: [(&str, usize); 4] = [("empty", 0), ("in/tiny", 100), ("in/small", 50_000), ("large", 700_000)];
const ABSENT_BYTES: usize = 300_001;
const DAMAGED_BYTES: usize = 300_002;
const PART_BYTES: usize = 300_003;

/// The state dropped the bytes of `in/tiny` long ago. `in/small` was too large for the log.
fn finds_small_files_in_the_log(first: &Attempt) -> Result<()> {
    fs::remove_dir_all(first.old.join("blobs/segments"))?;
    let attempt =
        Attempt { old: first.old.clone(), new: first.new.with_extension("again"), place: first.place.clone() };
    let missing = missing(&attempt.findings(&["--dry-run"])?).to_string();
    ensure!(missing.contains("in/small") && !missing.contains("in/tiny"), "{missing}");
    Ok(())
}

#[tokio::test]
async fn the_last_surviving_node_of_three_becomes_a_new_cluster() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    scene.partner("bob", &[&format!("webhook={}", receiver.url)]).await?;
    for (path, length) in SOUND.into_iter().chain([("absent", ABSENT_BYTES), ("damaged", DAMAGED_BYTES)]) {
        let transfer = scene.upload(0, "alice", path, body(length)).await?;
        scene.ended(0, transfer).await?;
    }
    let upload = uploads::begin(&scene, 0, 2 * PART_BYTES).await?;
    uploads::part(&scene, 0, &upload, 0).body(body(PART_BYTES)).send().await?.error_for_status()?;
    let host_keys = scene.shows("host-key list", "ssh-ed25519").await?;
    let audit_key = crate::audit::signed_by(&scene, 0).await?;
    scene.run("tm stop --all").await?;
    let order = scene.upload(0, "bob", "order", b"an order".to_vec()).await?;
    let attempt = Attempt::prepare(&mut scene)?;
    attempt.refuses(&["--yes"], "another process is using")?;

    scene.cluster.nodes[1].kill()?;
    scene.cluster.nodes[2].kill()?;
    let refused = scene.run(&format!("backup --out {}", text(&scene.cluster.dir.join("backup.tar")))).await;
    assert!(format!("{refused:?}").contains("flotilla recover"), "{refused:?}");
    scene.cluster.nodes[0].kill()?;
    fs::remove_file(stored(&attempt.old, ABSENT_BYTES)?)?;
    fs::write(stored(&attempt.old, DAMAGED_BYTES)?, vec![7; stored_length(DAMAGED_BYTES)])?;
    let before = without_notes(&attempt.old)?;

    let others = [1, 2].map(|index| scene.cluster.nodes[index].dir.clone());
    let with_others =
        attempt.findings(&["--dry-run", "--files-from", text(&others[0]), "--files-from", text(&others[1])])?;
    assert_eq!(missing(&with_others), json!([]));
    others.iter().try_for_each(fs::remove_dir_all)?;
    attempt.refuses(&[], "add --yes")?;
    let findings = attempt.findings(&["--yes"])?;
    assert_eq!(missing(&findings), json!([["absent", "file", "absent"], ["damaged", "file", "damaged"]]));
    assert_eq!(serde_json::from_slice::<Value>(&fs::read(attempt.new.join("recovery.json"))?)?, findings);
    assert_eq!(without_notes(&attempt.old)?, before);
    assert!(attempt.old.join("late-files.json").exists(), "a later restore of late files must know of this recovery");
    assert!(attempt.old.join("continued.json").exists(), "the survivor must not start again");
    assert!(attempt.new.join("original.json").exists(), "the first start asks the original again");
    finds_small_files_in_the_log(&attempt)?;

    attempt.start(&mut scene).await?;
    assert_eq!(scene.run("host-key list").await?, host_keys);
    assert_eq!(scene.get(0, "alice", "damaged").await?.0, StatusCode::SERVICE_UNAVAILABLE);
    uploads::part(&scene, 0, &upload, PART_BYTES).body(body(PART_BYTES)).send().await?.error_for_status()?;
    scene.upload(0, "alice", "since", body(60_000)).await?;
    let second = scene.cluster.add_node().await?;
    for (path, length) in SOUND.into_iter().chain([("since", 60_000)]) {
        assert!(scene.get(second, "alice", path).await? == (StatusCode::OK, body(length)), "{path}");
    }
    assert!(scene.get(second, "alice", "in/large.bin").await?.1 == body(PART_BYTES).repeat(2));
    wait_until("the pending webhook waits for an operator", DEADLINE, async || {
        Ok((scene.transfer(0, order).await?.state == "Paused").then_some(()))
    })
    .await?;
    assert!(receiver.requests().is_empty());
    scene.shows("audit list", "cluster.recover").await?;
    assert_eq!(crate::audit::signed_by(&scene, 0).await?, audit_key);
    scene.converged().await
}

#[tokio::test]
async fn a_recovery_beside_the_working_cluster_is_refused() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.cluster.stop().await?;
    let copy = scene.cluster.dir.join("copy");
    ensure!(Command::new("cp").arg("-a").arg(&scene.cluster.nodes[0].dir).arg(&copy).status()?.success());
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;

    let attempt = Attempt { old: copy, ..Attempt::prepare(&mut scene)? };
    assert!(attempt.findings(&["--dry-run"])?["warnings"].to_string().contains("still works"));
    assert!(!attempt.findings(&["--dry-run", "--stopped"])?["warnings"].to_string().contains("still works"));

    // A clock that is far ahead is reported before anything is written, and again with the next steps.
    for (flag, warnings) in [("--dry-run", 1), ("--yes", 2)] {
        let folder = scene.cluster.dir.join("ahead");
        let mut command = Command::new(env!("CARGO_BIN_EXE_flotilla"));
        command.args(attempt.arguments(&folder, &["--stopped", flag])).envs(crate::clocks::clock_off_by("+60d")?);
        let ended = command.output()?;
        assert_eq!(String::from_utf8_lossy(&ended.stdout).matches("correct it FIRST").count(), warnings, "{ended:?}");
    }
    attempt.refuses(&["--yes"], "still works")
}

#[tokio::test]
async fn recovery_can_stop_before_an_entry_and_leaves_the_old_folder_untouched() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    let early = (scene.node_status(0).await?.consensus.applied_index + 1).to_string();
    scene.upload(0, "alice", "kept", body(100)).await?;
    scene.upload(0, "alice", "left-out", body(200)).await?;
    scene.cluster.nodes[0].kill()?;
    let attempt = Attempt::prepare(&mut scene)?;

    // Right after a small file's entry, its contents can still be recovered from the log.
    fs::remove_dir_all(attempt.old.join("blobs/segments"))?;
    let findings = attempt.findings(&["--dry-run", "--stop-before", &early])?;
    let mut entries = findings["left_out_entries"].as_array().into_iter().flatten();
    let kept = entries.find(|entry| entry["commands"].to_string().contains("FileStored alice kept"));
    let stop = (kept.and_then(|entry| entry["index"].as_u64()).context("the upload is not listed")? + 1).to_string();

    let link = scene.cluster.dir.join("link");
    let root = scene.cluster.dir.clone();
    symlink(attempt.old.join("blobs"), &link)?;
    let before = without_notes(&attempt.old)?;
    for dir in [attempt.old.clone(), attempt.old.join("a/b"), link.join("new"), root.clone()] {
        failed_with(&flotilla(&attempt.arguments(&dir, &["--yes"]))?, "overlaps")?;
    }
    failed_with(&flotilla(&attempt.arguments(&root.join("none/../link/new"), &["--yes"]))?, "without '..'")?;
    attempt.refuses(&["--yes", "--stop-before", "999999"], "there is no entry 999999")?;

    for (answer, code) in [("n\n", 1), ("y\n", 5)] {
        assert!(!attempt.new.exists());
        let mut terminal = Terminal::start(&attempt.arguments(&attempt.new, &["--stop-before", &stop]), &[], 200, 60)?;
        let shown = terminal.shows("the question", |screen| screen.contains("[y/N]")).await?;
        assert!(shown.contains("1 from the log"), "{shown}");
        assert!(shown.contains("Left out: log entr") && shown.contains("FileStored alice left-out"), "{shown}");
        terminal.press(answer)?;
        assert_eq!(terminal.ended().await?, Some(code), "{}", terminal.text());
    }
    assert_eq!(without_notes(&attempt.old)?, before);

    // The new folder has a snapshot of all its entries.
    let again = Attempt { old: attempt.new.clone(), new: root.join("again"), place: attempt.place.clone() };
    again.refuses(&["--yes", "--stop-before", "3"], "the snapshot already contains")?;
    attempt.start(&mut scene).await?;
    assert_eq!(scene.get(0, "alice", "kept").await?, (StatusCode::OK, body(100)));
    assert_eq!(scene.get(0, "alice", "left-out").await?.0, StatusCode::NOT_FOUND);
    Ok(())
}
