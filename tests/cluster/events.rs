//! Events and GMP workers: steps, retries, dead letters, and resizing the pool at runtime.

use anyhow::{Context, Result};
use flotilla_local_cluster::{free_port, wait_until};
use reqwest::StatusCode;

use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::receiver::{Behaviour, Receiver};

const POOL: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads";

fn header<'a>(request: &'a str, name: &str) -> Option<&'a str> {
    request.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

#[tokio::test]
async fn a_route_with_several_steps_runs_each_of_them() -> Result<()> {
    let scene = Scene::start(3).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    scene.partner("bob", &[]).await?;
    scene.partner("alice", &[]).await?;
    let hook = format!("webhook={}", receiver.url);
    let route = ["route", "set", "alice", "--step", "checksum", "--step", "publish=bob:from-alice", "--step", &hook];
    let mut arguments = route.to_vec();
    arguments.push("--webhook-key-stdin");
    scene.cluster.command_with_input(0, &arguments, "a signing key\n").await?;
    // The signing key stays the same when another setting changes.
    let slower = ["--webhook-keep-key", "--webhook-timeout", "20000"];
    scene.cluster.command(0, &[&route[..], &slower].concat()).await?;

    let id = scene.upload(1, "alice", "in/a.txt", b"hello".to_vec()).await?;
    let row = scene.ended(2, id).await?;
    assert_eq!(row.state, "Processed", "{row:?}");
    let kinds: Vec<_> = row.steps.iter().map(|step| (step.kind.as_str(), step.succeeded)).collect();
    assert_eq!(kinds, [("checksum", true), ("publish", true), ("webhook", true)]);
    assert_eq!(scene.get(0, "bob", "from-alice/a.txt").await?, (StatusCode::OK, b"hello".to_vec()));

    let requests = receiver.requests();
    assert_eq!(requests.len(), 1);
    let request = &requests[0];
    let body = request.split("\r\n\r\n").nth(1).context("no body")?;
    assert!(body.contains(r#""path":"in/a.txt""#), "{body}");
    assert!(header(request, "idempotency-key").is_some_and(|key| key.ends_with("-2\"")), "{request}");
    let timestamp = header(request, "flotilla-timestamp").context("no timestamp")?;
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, b"a signing key");
    let tag = ring::hmac::sign(&key, format!("{timestamp}.{body}").as_bytes());
    let expected: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(header(request, "flotilla-signature"), Some(format!("sha256={expected}").as_str()));
    Ok(())
}

#[tokio::test]
async fn a_step_that_keeps_failing_is_dead_lettered_and_can_be_retried_manually() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.cluster.command(0, &["param", "set", "EventQueue.maxRetryCount", "2"]).await?;
    scene.cluster.command(0, &["param", "set", "EventQueue.retryDelayInterval", "0"]).await?;
    // Nothing listens on this port until later.
    let port = free_port()?;
    scene.partner("alice", &["checksum", &format!("webhook=http://127.0.0.1:{port}/hook")]).await?;
    let id = scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    let row = scene.ended(1, id).await?;
    assert_eq!(row.state, "Failed subtransmission");
    let tries = row.steps.iter().filter(|step| step.kind == "webhook" && !step.succeeded).count();
    assert_eq!(tries, 3, "one try and two retries: {row:?}");
    assert_eq!(row.steps.iter().filter(|step| step.kind == "checksum").count(), 1, "what succeeded is not repeated");

    let dead = scene.cluster.command(2, &["queue", "list", "--state", "dead"]).await?;
    let event = dead["items"][0]["id"].as_u64().context("no dead letter")?;
    let receiver = Receiver::start(port, Behaviour::Answer("204 No Content"))?;
    scene.cluster.command(2, &["queue", "retry", &event.to_string()]).await?;
    let row = wait_until("the event is processed", DEADLINE, async || {
        let row = scene.transfer(0, id).await?;
        Ok((row.state == "Processed").then_some(row))
    })
    .await?;
    assert!(row.steps.last().is_some_and(|step| step.succeeded), "{row:?}");
    assert_eq!(receiver.requests().len(), 1);
    Ok(())
}

#[tokio::test]
async fn publishing_to_a_full_account_succeeds_once_there_is_room() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.cluster.command(0, &["param", "set", "EventQueue.retryDelayInterval", "1"]).await?;
    scene.partner("bob", &[]).await?;
    scene.cluster.command(0, &["account", "set", "bob", "--quota-files", "1"]).await?;
    scene.partner("alice", &["publish=bob:in"]).await?;
    let first = scene.upload(0, "alice", "first", b"1".to_vec()).await?;
    assert_eq!(scene.ended(0, first).await?.state, "Processed");
    let second = scene.upload(0, "alice", "second", b"2".to_vec()).await?;
    wait_until("bob's account is full", DEADLINE, async || {
        Ok(scene.transfer(0, second).await?.steps.iter().any(|step| !step.succeeded).then_some(()))
    })
    .await?;
    let fetched = scene.cluster.client().delete(scene.file_url(0, "in/first")).basic_auth("bob", Some(PASSWORD));
    fetched.send().await?.error_for_status()?;
    assert_eq!(scene.ended(0, second).await?.state, "Processed");
    assert_eq!(scene.get(0, "bob", "in/second").await?.1, b"2");
    Ok(())
}

#[tokio::test]
async fn the_pool_is_resized_at_runtime_on_all_nodes() -> Result<()> {
    let scene = Scene::start(3).await?;
    let mut processes = Vec::new();
    for index in 0..3 {
        let status = scene.node_status(index).await?;
        assert_eq!(status.gmp.workers, 4, "the default");
        processes.push(status.process_id);
    }
    for size in [100u64, 7] {
        scene.cluster.command(1, &["param", "set", POOL, &size.to_string()]).await?;
        for (index, process) in processes.iter().enumerate() {
            wait_until("the pool has its new size", DEADLINE, async || {
                let status = scene.node_status(index).await?;
                assert_eq!(status.process_id, *process, "no restart");
                Ok((status.gmp.workers == size).then_some(()))
            })
            .await?;
        }
    }
    let own = scene.node_status(1).await?.node.to_string();
    scene.cluster.command(0, &["param", "set", POOL, "3", "--node", &own]).await?;
    let sizes = async || {
        let mut sizes = Vec::new();
        for index in 0..3 {
            sizes.push(scene.node_status(index).await?.gmp.workers);
        }
        anyhow::Ok(sizes)
    };
    wait_until("one node has its own pool size", DEADLINE, async || Ok((sizes().await? == [7, 3, 7]).then_some(())))
        .await?;
    scene.cluster.command(2, &["param", "reset", POOL, "--node", &own]).await?;
    wait_until("the node uses the cluster's pool size again", DEADLINE, async || {
        Ok((sizes().await? == [7, 7, 7]).then_some(()))
    })
    .await
}
