//! Applications' event data is ciphertext in the nodes' folders, and clear for steps, followers and administrators.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::receiver::{Behaviour, Receiver};

const CARD: &str = "4111222233334444";
const REFUSAL: &[u8] =
    b"HTTP/1.1 422 Unprocessable\r\ncontent-length: 32\r\nconnection: close\r\n\r\ncard 4111222233334444 is blocked";

fn data() -> Value {
    json!({"card": CARD})
}

fn request(scene: &Scene, index: usize, method: reqwest::Method, path: &str) -> reqwest::RequestBuilder {
    let url = format!("{}/events{path}", scene.cluster.nodes[index].transfer_url());
    scene.cluster.client().request(method, url).basic_auth("alice", Some(PASSWORD))
}

async fn publish(scene: &Scene, event: &Value) -> Result<u64> {
    let answer = request(scene, 0, reqwest::Method::POST, "").json(event).send().await?;
    answer.error_for_status()?.json::<Value>().await?["id"].as_u64().context("no id")
}

async fn look_up(scene: &Scene, index: usize, id: u64) -> Result<Value> {
    let answer = request(scene, index, reqwest::Method::GET, &format!("/{id}")).send().await?;
    Ok(answer.error_for_status()?.json().await?)
}

/// Publishes an event of this kind, and returns what an administrator sees once it is a dead letter.
async fn dead_letter(scene: &Scene, kind: &str) -> Result<Value> {
    let id = publish(scene, &json!({"kind": kind, "data": data()})).await?.to_string();
    let is_dead = |event: &Value| event["state"] == "dead";
    scene.wait_for("the event is a dead letter", 0, &format!("queue show {id}"), is_dead).await
}

/// The files below `path` that contain the card number.
fn files_with_card(path: &Path) -> Vec<PathBuf> {
    // A running node deletes files at any time.
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().flat_map(|entry| files_with_card(&entry.path())).collect();
    }
    let bytes = if path.is_file() { std::fs::read(path).unwrap_or_default() } else { Vec::new() };
    String::from_utf8_lossy(&bytes).contains(CARD).then(|| path.to_owned()).into_iter().collect()
}

fn leaks(scene: &Scene) -> Vec<PathBuf> {
    scene.cluster.nodes.iter().flat_map(|node| files_with_card(&node.dir)).collect()
}

#[tokio::test]
async fn steps_followers_and_administrators_get_the_data_but_no_folder_has_it() -> Result<()> {
    let commands = tempfile::tempdir()?;
    std::os::unix::fs::symlink("/bin/sh", commands.path().join("sh"))?;
    let variable = ("FLOTILLA_NODE__COMMANDS_DIR".to_owned(), commands.path().display().to_string());
    let scene = Scene::start_with(3, &[variable]).await?;
    let receiver = Receiver::start(0, Behaviour::Say(REFUSAL))?;
    scene.partner("alice", &[]).await?;
    let hook = format!("webhook={}", receiver.url);
    scene.cluster.command(0, &["route", "set", "alice", "--kind", "hook", "--step", &hook]).await?;
    let script = ["--command-argument", "-c", "--command-argument", "tee input; exit 3"];
    let route = ["route", "set", "alice", "--kind", "program", "--step", "command=sh"];
    scene.cluster.command(0, &[&route[..], &script].concat()).await?;

    let refused = dead_letter(&scene, "hook").await?;
    assert_eq!((&refused["data"], &refused["size_bytes"]), (&data(), &json!(data().to_string().len())));
    ensure!(refused["reason"].to_string().contains("card [event data] is blocked"), "{refused}");
    ensure!(receiver.requests()[0].ends_with(&data().to_string()), "{:?}", receiver.requests());
    let dry_run =
        scene.cluster.command(0, &["route", "dry-run", "alice", "--event", &refused["id"].to_string()]).await?;
    assert_eq!(dry_run["steps"][0]["sends"], data().to_string());
    let failed = dead_letter(&scene, "program").await?;
    ensure!(failed["reason"].to_string().contains("exit code 3: [event data]"), "{failed}");
    assert_eq!(std::fs::read_to_string(commands.path().join("input"))?, data().to_string());

    let largest = json!({"kind": "unrouted", "data": format!("{CARD:<65534}"), "idempotency_key": "once"});
    let id = publish(&scene, &largest).await?;
    assert_eq!(publish(&scene, &largest).await?, id);
    assert_eq!(look_up(&scene, 1, id).await?["data"], largest["data"]);
    let mut stream = request(&scene, 2, reqwest::Method::GET, "/stream?after=0").send().await?;
    let mut frames = String::new();
    while frames.matches(CARD).count() < 3 {
        let chunk = tokio::time::timeout(DEADLINE, stream.chunk()).await??.context("the stream has ended")?;
        frames.push_str(std::str::from_utf8(&chunk)?);
    }
    scene.converged().await?;
    assert_eq!(leaks(&scene), [""; 0].map(PathBuf::from));
    Ok(())
}

#[tokio::test]
async fn events_are_converted_when_encryption_is_switched_on_and_when_their_key_is_retired() -> Result<()> {
    let mut scene = Scene::start_unencrypted(3).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("422 Unprocessable"))?;
    scene.partner("alice", &[]).await?;
    let hook = format!("webhook={}", receiver.url);
    scene.cluster.command(0, &["route", "set", "alice", "--kind", "hook", "--step", &hook]).await?;
    let dead = dead_letter(&scene, "hook").await?["id"].as_u64().context("no id")?;
    let waiting =
        publish(&scene, &json!({"kind": "hook", "data": data(), "not_before": "2099-01-01T00:00:00Z"})).await?;
    let journalled = publish(&scene, &json!({"kind": "unrouted", "data": data()})).await?;
    ensure!(!leaks(&scene).is_empty(), "the search does not find clear data");

    let status = scene.cluster.command(0, &["encryption", "enable", "--wait", "--timeout", "60"]).await?;
    assert_eq!(status["keys"][0]["stored"]["events"], 3, "{status}");
    assert_eq!(leaks(&scene), [""; 0].map(PathBuf::from));
    scene.cluster.command(0, &["encryption", "rotate"]).await?;
    let status = scene.cluster.command(0, &["encryption", "retire", "1", "--wait", "--timeout", "60"]).await?;
    assert_eq!((&status["keys"][0]["number"], &status["keys"][0]["stored"]["events"]), (&json!(2), &json!(3)));

    scene.cluster.nodes[1].kill()?;
    scene.cluster.start_node(1)?;
    scene.cluster.wait_ready(1).await?;
    for id in [dead, waiting, journalled] {
        assert_eq!(look_up(&scene, 1, id).await?["data"], data());
    }
    scene.settled().await?;
    scene.cluster.command(0, &["queue", "retry", &dead.to_string()]).await?;
    receiver.called(2).await?;
    ensure!(receiver.requests()[1].ends_with(&data().to_string()), "{:?}", receiver.requests());
    scene.converged().await
}
