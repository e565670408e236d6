//! File contents are moved to an S3 server and fetched back on demand.

use std::time::Duration;

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{HabitServer, Operation, ServerKind};
use flotilla_test_servers::moto::Moto;
use reqwest::StatusCode;

use super::object_keys;
use crate::common::{DEADLINE, PASSWORD, Scene, flotilla};

async fn damage_objects(scene: &Scene, moto: &Moto) -> Result<()> {
    for key in object_keys(scene, moto).await? {
        scene
            .run(&format!(
                "route set alice --step 'when names=junk' --step 'send site=s3 name={key} replaces' --step delete"
            ))
            .await?;
        assert_eq!(scene.process("junk", "junk").await?, "");
    }
    Ok(())
}

/// A node without a leftover copy reads the object of transfer 1, and finds it damaged.
async fn check_damage_is_listed(scene: &Scene, moto: &Moto) -> Result<()> {
    damage_objects(scene, moto).await?;
    wait_until("the damaged object is listed", DEADLINE, async || {
        for index in 0..3 {
            scene.get(index, "alice", "moved").await?;
        }
        Ok(scene.run("files list --unavailable").await?["items"].to_string().contains("moved").then_some(()))
    })
    .await?;
    assert!(scene.refusal("transfer resubmit 1").await?.contains("are unavailable"));
    Ok(())
}

#[tokio::test]
async fn large_files_move_to_the_store_and_local_copies_are_served_if_it_fails() -> Result<()> {
    let (scene, moto) = tokio::try_join!(Scene::automated(3, &[]), Moto::start())?;
    let body: Vec<u8> = (0..300_000_u32).map(|at| (at % 251) as u8).collect();
    scene.add_bucket(&moto).await?;
    for (path, length) in [("moved", 300_000), ("deleted", 200_000), ("small", 50_000)] {
        scene.process(path, &body[..length]).await?;
    }
    let rule = "integration set store cold site=s3 larger_than=100kB keep_local";
    scene.run(&format!("{rule}=1h")).await?;
    scene.shows("integration show cold", "store: 2, only there: 0").await?;
    // Damage is detected before the nodes drop their copies.
    damage_objects(&scene, &moto).await?;
    scene.run(&format!("{rule}=0s")).await?;
    scene.shows("integration show cold", "store: 2, only there: 2").await?;
    scene.converged().await?;
    assert_eq!(scene.run("files list --unavailable").await?["items"], serde_json::json!([]));
    // One of the three nodes has never had a copy.
    for index in 0..3 {
        assert!(scene.get(index, "alice", "moved").await?.1 == body);
        let part = scene.cluster.client().get(scene.file_url(index, "moved")).header("range", "bytes=1000-1999");
        assert!(part.basic_auth("alice", Some(PASSWORD)).send().await?.bytes().await? == body[1000..2000]);
        assert_eq!(scene.node_status(index).await?.files.under_replicated, 0);
    }
    let folder = tempfile::tempdir()?;
    let archive = folder.path().join("backup").display().to_string();
    scene.run(&format!("backup --out {archive}")).await?;
    assert!(flotilla(&["backup", "--verify", &archive])?.status.success());
    scene
        .cluster
        .client()
        .delete(scene.file_url(0, "deleted"))
        .basic_auth("alice", Some(PASSWORD))
        .send()
        .await?
        .error_for_status()?;
    wait_until("the object is deleted", DEADLINE, async || {
        Ok((object_keys(&scene, &moto).await?.len() == 1).then_some(()))
    })
    .await?;

    check_damage_is_listed(&scene, &moto).await?;

    drop(moto);
    scene.process("later", body.clone()).await?;
    scene.refusal("integration test cold").await?;
    scene.converged().await?;
    let mut statuses = Vec::new();
    for index in 0..3 {
        assert!(scene.get(index, "alice", "later").await?.1 == body);
        assert!(scene.metrics(index).await?.contains("flotilla_integration_up{integration=\"cold\"} 0"));
        statuses.push(scene.get(index, "alice", "moved").await?.0);
    }
    assert!(statuses.contains(&StatusCode::SERVICE_UNAVAILABLE), "{statuses:?}");
    scene.run("route remove alice").await?;
    scene.run("integration remove cold").await?;
    assert!(scene.refusal("integration remove s3").await?.contains("only copy"));
    let elsewhere = "integration set site s3 --server s3://files user=key endpoint=http://127.0.0.1:9";
    assert!(scene.refusal(elsewhere).await?.contains("only copy"));
    Ok(())
}

#[tokio::test]
async fn an_erasure_deletes_objects_without_delay_even_after_their_store_was_removed() -> Result<()> {
    let (scene, moto) = tokio::try_join!(Scene::automated(1, &[]), Moto::start())?;
    scene.add_bucket(&moto).await?;
    for path in ["first", "second", "kept"] {
        scene.process(path, path.repeat(1000)).await?;
    }
    scene.run("integration set store cold site=s3 larger_than=1kB keep_local=1h").await?;
    scene.shows("integration show cold", "store: 3, only there: 0").await?;
    for (path, left) in [("first", 2), ("second", 1)] {
        let delete = scene.cluster.client().delete(scene.file_url(0, path));
        delete.basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;
        if path == "second" {
            scene.run("integration remove cold").await?;
        }
        scene.run("erase --wait 60s").await?;
        assert_eq!(object_keys(&scene, &moto).await?.len(), left);
    }
    Ok(())
}

#[tokio::test]
async fn a_reserve_fetches_the_contents_that_only_the_store_has() -> Result<()> {
    let (mut scene, moto) = tokio::try_join!(Scene::automated(1, &[]), Moto::start())?;
    scene.add_bucket(&moto).await?;
    scene.process("moved", vec![7; 300_000]).await?;
    scene.run("integration set store cold site=s3 larger_than=100kB keep_local=0s").await?;
    scene.shows("integration show cold", "store: 1, only there: 1").await?;
    let reserve = crate::reserve::add_reserve(&mut scene).await?;
    let files = scene.node_status(reserve).await?.files;
    assert_eq!((files.blobs, files.bytes), (1, crate::encryption::stored_length(300_000) as u64));
    Ok(())
}

#[tokio::test]
async fn the_nodes_move_small_files_many_at_a_time_with_one_request_for_each_step() -> Result<()> {
    const FILES: u32 = 48;
    let (scene, bucket) = tokio::try_join!(Scene::start(3), HabitServer::start(ServerKind::S3, &[]))?;
    scene.partner("alice", &[]).await?;
    bucket.set_delay(Duration::from_millis(100));
    let url = bucket.url();
    let endpoint = bucket.endpoint().unwrap_or_default();
    let user = HabitServer::USER;
    let site = format!(
        "integration set site s3 --server {url} endpoint={endpoint} user={user} max_connections=16 --secret-stdin"
    );
    scene.run_with_secret(&site, HabitServer::PASSWORD).await?;
    let contents = |number: u32| vec![number as u8; 20_000];
    let paths: Vec<String> = (0..FILES).map(|number| format!("many/{number}")).collect();
    for (path, number) in paths.iter().zip(0..FILES) {
        scene.upload(number as usize % 3, "alice", path, contents(number)).await?;
    }
    scene.run("integration set store cold site=s3 larger_than=1kB keep_local=0s").await?;
    scene.shows("integration show cold", &format!("store: {FILES}, only there: {FILES}")).await?;
    let requests = |operation: Operation| bucket.ledger().requests.get(&operation).copied().unwrap_or(0);
    assert_eq!([Operation::Write, Operation::Read, Operation::Stat].map(requests), [FILES, FILES, 0]);
    // Each node may use four connections.
    assert!((5..=16).contains(&bucket.concurrent_requests_max()), "{}", bucket.concurrent_requests_max());
    for index in 0..3 {
        assert!(scene.get(index, "alice", "many/7").await? == (StatusCode::OK, contents(7)));
        assert!(scene.metrics(index).await?.contains("flotilla_pass_backlog{pass=\"object-copies\"}"));
    }
    for path in &paths {
        let delete = scene.cluster.client().delete(scene.file_url(0, path));
        delete.basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;
    }
    wait_until("the objects are deleted", DEADLINE, async || Ok(bucket.ledger().remaining.is_empty().then_some(())))
        .await?;
    assert_eq!([Operation::Delete, Operation::Stat].map(requests), [FILES, 0]);
    Ok(())
}
