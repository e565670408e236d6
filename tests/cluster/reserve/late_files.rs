//! `flotilla reserve late-files --restore` with real nodes.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use reqwest::{Method, StatusCode};
use serde_json::Value;

use super::promotion::{column, contents, run_on, start_promoted};
use super::{add_reserve, caught_up};
use crate::common::{ADA, ADAS_PASSWORD, PASSWORD, Scene, flotilla};
use crate::receiver::{Behaviour, Receiver};

const OLD: usize = 0;
const NEW: usize = 1;

async fn rename(scene: &Scene, account: &str, from: &str, to: &str) -> Result<()> {
    let request = scene.cluster.client().request(Method::from_bytes(b"MOVE")?, scene.file_url(OLD, from));
    request
        .header("destination", format!("/files/{to}"))
        .basic_auth(account, Some(PASSWORD))
        .send()
        .await?
        .error_for_status()?;
    Ok(())
}

/// Runs a command at the new site with an administrator's password, and returns its exit code and JSON.
fn run_as(scene: &Scene, user: &str, words: &[&str]) -> Result<(Option<i32>, Value)> {
    let node = &scene.cluster.nodes[NEW];
    let password = tempfile::NamedTempFile::new()?;
    std::fs::write(password.path(), ADAS_PASSWORD)?;
    let url = node.admin_url();
    let ca = node.authority_file().display().to_string();
    let password = password.path().display().to_string();
    let output = flotilla(
        &[words, &["--json", "--url", &url, "--ca", &ca, "--user", user, "--password-file", &password]].concat(),
    )?;
    let failure = || Value::from(String::from_utf8_lossy(&output.stderr));
    Ok((output.status.code(), serde_json::from_slice(&output.stdout).unwrap_or_else(|_| failure())))
}

fn results(report: &Value) -> BTreeMap<&str, &str> {
    let items = report["items"].as_array().into_iter().flatten();
    items.filter_map(|item| Some((item["path"].as_str()?, item["result"].as_str()?))).collect()
}

/// Leaves payments in each state of their route, and changes the files of an account without a route.
async fn work_without_the_reserve(scene: &Scene, receiver: &Receiver, bank: &Path) -> Result<()> {
    let transfer = scene.upload(OLD, "pay", "finished", contents(10)).await?;
    scene.ended(OLD, transfer).await?;
    receiver.behave(Behaviour::Hold);
    scene.upload(OLD, "pay", "in-doubt", contents(11)).await?;
    receiver.called(2).await?;
    scene.run("queue pause pay").await?;
    rename(scene, "pay", "renamed.part", "renamed").await?;
    // The bank collects its files.
    ["finished", "in-doubt"].iter().try_for_each(|name| std::fs::remove_file(bank.join(name)))?;
    rename(scene, "alice", "in", "out").await?;
    scene.put(OLD, "alice", "replaced", contents(21)).await?.error_for_status()?;
    for (path, length) in [("large", 3 << 20), ("empty", 0), ("taken", 22), ("again", 23)] {
        scene.upload(OLD, "alice", path, contents(length)).await?;
    }
    Ok(())
}

#[tokio::test]
async fn one_command_brings_the_late_files_back_and_repeats_no_delivery() -> Result<()> {
    let bank = tempfile::tempdir()?;
    let receiver = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    let mut scene =
        Scene::start_with(1, &[("FLOTILLA_NODE__SITES_DIR".to_owned(), bank.path().display().to_string())]).await?;
    for (name, role) in [(ADA, "administrator"), ("bob", "administrator"), ("olga", "operator")] {
        let add = ["admin", "add", name, "--role", role, "--password-stdin"];
        scene.cluster.command_with_input(OLD, &add, &format!("{ADAS_PASSWORD}\n")).await?;
    }
    scene.run(&format!("integration set site bank --server file://{}", bank.path().display())).await?;
    scene.partner("pay", &["send site=bank", &format!("webhook={}", receiver.url)]).await?;
    scene.partner("alice", &[]).await?;
    add_reserve(&mut scene).await?;
    for (account, path) in [("pay", "renamed.part"), ("alice", "in/moved"), ("alice", "replaced")] {
        scene.upload(OLD, account, path, contents(12)).await?;
    }
    caught_up(&scene).await?;
    scene.cluster.nodes[NEW].kill()?;
    work_without_the_reserve(&scene, &receiver, bank.path()).await?;
    scene.cluster.nodes[OLD].kill()?;
    receiver.behave(Behaviour::Answer("200 OK"));
    run_on(&scene, NEW, "reserve promote --force --yes").await?;
    start_promoted(&mut scene, NEW).await?;
    scene.upload(NEW, "alice", "taken", contents(32)).await?;
    scene.upload(NEW, "alice", "again", contents(23)).await?;

    let old = scene.cluster.nodes[OLD].dir.display().to_string();
    let restore = ["reserve", "late-files", &old, "--restore"];
    assert_eq!(run_as(&scene, "olga", &restore)?.0, Some(1));
    let (code, report) = run_as(&scene, ADA, &restore)?;
    let restored = ["finished", "out/moved", "replaced", "large", "empty"];
    let others = [("in-doubt", "held"), ("renamed", "held"), ("taken", "not-restored"), ("again", "sent-again")];
    let expected: BTreeMap<&str, &str> = restored.into_iter().map(|path| (path, "restored")).chain(others).collect();
    assert_eq!((code, results(&report)), (Some(5), expected), "{report}");
    assert_eq!(report["recovery"]["way"], "late-files");
    for (path, length) in [("out/moved", 12), ("replaced", 21), ("large", 3 << 20), ("empty", 0), ("taken", 32)] {
        assert!(scene.get(NEW, "alice", path).await? == (StatusCode::OK, contents(length)), "{path}");
    }
    assert_eq!(
        column(&run_on(&scene, NEW, "files list --account pay").await?["items"], "path"),
        ["finished", "in-doubt", "renamed"]
    );

    run_on(&scene, NEW, "approvals enable").await?;
    let again = [&restore[..], &["--keep-both"]].concat();
    assert_eq!(run_as(&scene, ADA, &again)?.0, Some(4));
    let shown = run_as(&scene, "bob", &["approvals", "show", "1"])?.1;
    assert!(shown["changes"][0]["sentences"].to_string().contains("--keep-both"), "{shown}");
    assert_eq!(run_as(&scene, "bob", &["approvals", "approve", "1", "--yes"])?.0, Some(0));
    approve_list(&scene, &again)?;
    let (code, report) = run_as(&scene, ADA, &again)?;
    assert_eq!(
        (code, results(&report)["taken"], results(&report)["large"]),
        (Some(0), "restored", "already-restored"),
        "{report}"
    );
    assert!(scene.get(NEW, "alice", "taken (2)").await? == (StatusCode::OK, contents(22)));

    let held = run_on(&scene, NEW, "queue list --state outcome-unknown").await?;
    // The old site's pause of the lane makes the renamed file wait too.
    for event in held["items"].as_array().into_iter().flatten() {
        let answer = if event["path"] == "renamed" { "--do-it-again" } else { "--happened" };
        run_on(&scene, NEW, &format!("queue resolve {} {answer}", event["id"])).await?;
    }
    let asks_again = |page: &Value| page["items"][0]["doubtful_step"] == 1;
    scene.wait_for("its webhook waits too", NEW, "queue list --state outcome-unknown", asks_again).await?;
    let held = run_on(&scene, NEW, "queue list --state outcome-unknown").await?;
    let event = &held["items"][0];
    run_on(&scene, NEW, &format!("queue resolve {} --do-it-again --attempt {}", event["id"], event["attempt"])).await?;
    let is_empty = |page: &Value| page["items"].as_array().is_some_and(Vec::is_empty);
    scene.wait_for("the queue is empty", NEW, "queue list", is_empty).await?;
    let at_bank: Vec<_> = std::fs::read_dir(bank.path())?.map(|entry| Ok(entry?.file_name())).collect::<Result<_>>()?;
    assert_eq!((at_bank, receiver.requests().len()), (vec!["renamed".into()], 3));
    assert!(run_on(&scene, NEW, "audit list").await?.to_string().contains("late-files.restore"));
    Ok(())
}

/// After the comparison, the names and hashes need an approval of their own.
fn approve_list(scene: &Scene, restore: &[&str]) -> Result<()> {
    assert_eq!(run_as(scene, ADA, restore)?.0, Some(4));
    let shown = run_as(scene, "bob", &["approvals", "show", "2"])?.1.to_string();
    assert!(shown.contains("taken (2)") && shown.contains("SHA-256"), "{shown}");
    assert_eq!(run_as(scene, "bob", &["approvals", "approve", "2", "--yes"])?.0, Some(0));
    Ok(())
}
