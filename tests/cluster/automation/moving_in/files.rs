//! Imports from a folder, and administrators who put, get and move files.

use std::process::Output;

use anyhow::{Result, ensure};
use flotilla_test_servers::sshd::Sshd;
use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::automation::shell;
use crate::common::{ADA, ADAS_PASSWORD, Scene, flotilla};

const OLD_FILES: &str =
    "mkdir -p old/in old/empty old/.ssh; echo paid > 'old/in/Köln 1.csv'; : > old/none; echo key > old/.ssh/k
    head -c 3000000 /dev/urandom > old/large; touch -d 2019-05-01T10:00Z old/in/* old/empty";

#[tokio::test]
async fn an_import_keeps_times_starts_no_route_and_then_takes_only_changes() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let folder = tempfile::tempdir()?;
    shell(folder.path(), OLD_FILES).await?;
    scene.run("route set alice --step 'move folder=booked'").await?;
    let nightly = "--step 'select recursive' --step publish=bob:in";
    scene.partner("bob", &[]).await?;
    scene.run(&format!("schedule set alice nightly --every 1d --paused {nightly}")).await?;
    let import = format!("file import {}/old --account alice --exclude .ssh", folder.path().display());
    let counts = |answer: Value| ["copied", "unchanged", "removed"].map(|name| answer[0][name].clone());
    assert_eq!(counts(scene.run(&import).await?), [3, 0, 0]);
    assert_eq!(scene.paths("alice").await?, ["in/Köln 1.csv", "large", "none"]);
    let listed = scene.run("file list --account alice --contains Köln").await?;
    assert_eq!(listed["items"][0]["modified_at"], "2019-05-01T10:00:00Z");
    assert!(scene.get(0, "alice", "large").await? == (StatusCode::OK, std::fs::read(folder.path().join("old/large"))?));
    assert_eq!(scene.get(0, "alice", "empty/").await?.0, StatusCode::OK);
    assert!(scene.transfers(0, "alice").await?.is_empty());

    scene.run("schedule run alice nightly").await?;
    scene.shows("schedule show alice nightly", "imported files left out: 3").await?;
    assert!(scene.paths("bob").await?.is_empty());

    shell(folder.path(), "echo more >> old/none; rm old/large; ln -s /etc/passwd old/link").await?;
    let refusal = scene.refusal(&import).await?;
    assert!(refusal.contains("1 of 1 accounts differ"), "{refusal}");
    assert_eq!(counts(scene.run(&format!("{import} --exclude link --delete --checksum")).await?), [0, 2, 1]);
    assert_eq!(scene.paths("alice").await?, ["in/Köln 1.csv", "none"]);

    // A new file with an old time takes the place of one that was removed here.
    scene.run("file move none moved --account alice").await?;
    shell(folder.path(), "cp -p old/none old/twin").await?;
    let again = scene.run(&format!("{import} --exclude link --exclude moved")).await?;
    assert_eq!(again[0]["removed_here"], json!(["none"]));
    assert_eq!(scene.paths("alice").await?, ["in/Köln 1.csv", "moved", "twin"]);
    Ok(())
}

#[tokio::test]
async fn an_import_from_a_site_follows_no_link_and_undoes_no_move() -> Result<()> {
    let (scene, old) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""))?;
    shell(&old.root, "echo a > $'lat\\xe4n'; echo bb > kept; touch -d 2019-05-01 *; ln -s /etc/passwd link").await?;
    let site = format!(
        "site add old --server sftp://127.0.0.1:{} user={} host_keys={} --secret-stdin",
        old.port,
        Sshd::USER,
        old.fingerprint
    );
    scene.run_with_secret(&site, Sshd::PASSWORD).await?;
    let import = "file import / --site old --account alice --delete";
    assert!(scene.refusal(import).await?.contains("differ from their source"));
    assert_eq!(scene.paths("alice").await?, ["kept", "latän"]);
    scene.run("file move kept moved --account alice").await?;
    scene.refusal(&format!("{import} --exclude link")).await?;
    assert_eq!(scene.paths("alice").await?, ["latän", "moved"]);
    Ok(())
}

#[track_caller]
fn ends_with(code: i32, wanted: &str, output: Result<Output>) {
    let output = output.expect("the program starts");
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(code) && text.contains(wanted), "{}: {text}", output.status);
}

#[tokio::test]
async fn handling_files_needs_its_own_right_and_a_second_person_if_chosen() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let folder = tempfile::tempdir()?;
    scene.partner("alice", &["checksum"]).await?;
    scene.run_with_secret("admin add bob --role administrator --password-stdin", &format!("{ADAS_PASSWORD}\n")).await?;
    shell(folder.path(), &format!("umask 077; echo '{ADAS_PASSWORD}' > password; {OLD_FILES}")).await?;
    let node = &scene.cluster.nodes[0];
    let at = folder.path().display();
    let run = |user: &str, line: &str| {
        let url = node.admin_url();
        let ca = node.authority_file();
        let line = format!("{line} --url {url} --ca {} --user {user} --password-file {at}/password", ca.display());
        flotilla(&line.split(' ').collect::<Vec<_>>())
    };
    let lines = [
        "file mkdir out --account alice".to_owned(),
        format!("file put {at}/old/large out/a --account alice"),
        "file move out/a out/b --account alice".to_owned(),
        format!("file get out/b --account alice --out {at}/back"),
        format!("file import {at}/old --account alice"),
    ];
    for line in &lines {
        ends_with(1, "--handle-files", run(ADA, line));
    }
    scene.run(&format!("admin set {ADA} --handle-files")).await?;
    scene.run("approval enable --kinds files").await?;
    for (request, line) in (1..).zip(&lines) {
        ends_with(4, &format!("request {request}"), run(ADA, line));
        let approval = run("bob", &format!("approval approve {request} --yes"))?;
        ensure!(approval.status.success(), "{approval:?}");
        // The log makes a change of names itself. Contents pass through the command, so it is repeated.
        if line.contains(&at.to_string()) {
            ends_with(0, "", run(ADA, line));
        }
    }
    shell(folder.path(), "cmp back old/large").await?;
    assert_eq!(scene.paths("alice").await?, [".ssh/k", "in/Köln 1.csv", "large", "none", "out/b"]);
    shell(folder.path(), "echo seen > old/seen; rm old/none").await?;
    ends_with(4, "request 6", run(ADA, &lines[4]));
    ends_with(0, "store /seen, SHA-256", run("bob", "approval show 6"));
    ends_with(0, "", run("bob", "approval approve 6 --yes"));
    shell(folder.path(), "echo unseen > old/unseen").await?;
    ends_with(4, "request 7", run(ADA, &format!("{} --delete", lines[4])));
    assert_eq!(scene.paths("alice").await?, [".ssh/k", "in/Köln 1.csv", "large", "none", "out/b", "seen"]);
    let put = &scene.transfers(0, "alice").await?[0];
    assert!(put.steps.is_empty() && put.undelivered.is_none(), "{put:?}");
    let rows = scene.run("audit list --limit 100").await?.to_string();
    for operation in ["make-folder", "put", "move", "get", "begin-import", "end-import"] {
        ensure!(rows.contains(&json!(format!("file.{operation}")).to_string()), "no file.{operation} in {rows}");
    }
    Ok(())
}
