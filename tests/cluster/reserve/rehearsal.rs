//! A rehearsal reports the losses of a promotion, and neither the rehearsal nor its copy affects production.

use std::os::unix::fs::MetadataExt;

use anyhow::Result;
use flotilla_local_cluster::{Layout, Place, Role};
use reqwest::StatusCode;

use super::promotion::{column, contents, is_refused, run_on, upload_out_of_reach};
use super::{add_reserve, reserve_where};
use crate::common::Scene;
use crate::receiver::{Behaviour, Receiver};
use crate::restored_copy::{CountingPort, loops_have_looked, production};

/// The command line of a rehearsal with the folder of one node and the ports of another.
fn rehearsal(scene: &Scene, dir: usize, ports: usize) -> String {
    let dir = scene.cluster.nodes[dir].dir.display();
    let ports = scene.cluster.nodes[ports].ports;
    let ports =
        format!("--cluster-port {} --admin-port {} --transfer-port {}", ports.cluster, ports.admin, ports.transfer);
    format!("reserve rehearse --dir {dir} --name 127.0.0.1 --bind 127.0.0.1 {ports}")
}

#[tokio::test]
async fn a_rehearsal_reports_the_losses_and_leaves_production_alone() -> Result<()> {
    let mut scene = Scene::start_with_root_keys(1).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    scene.partner("alice", &[]).await?;
    scene.partner("bob", &[&format!("webhook={}", receiver.url)]).await?;
    let reserve = add_reserve(&mut scene).await?;
    scene.run("tm stop 1").await?;
    scene.upload(0, "bob", "payment", contents(100)).await?;
    scene.upload(0, "alice", "safe", contents(3_000_000)).await?;
    upload_out_of_reach(&scene, reserve, "slow").await?;

    let copy = scene.cluster.place_node()?;
    let without_key = rehearsal(&scene, copy, copy);
    let rehearse = |dir: usize, ports: usize| {
        let key = Layout::root_key_file(&scene.cluster.nodes[copy].dir).unwrap_or_default();
        format!("{} --root-key-file {}", rehearsal(&scene, dir, ports), key.display())
    };
    is_refused(&scene, reserve, &without_key, "the reserve has a root key").await?;
    is_refused(&scene, reserve, &rehearse(reserve, copy), "must stay unchanged").await?;
    is_refused(&scene, reserve, &rehearse(copy, reserve), "the reserve's port").await?;
    is_refused(&scene, 0, &rehearse(copy, copy), "not the folder of a reserve").await?;
    let report = run_on(&scene, reserve, &rehearse(copy, copy)).await?;
    assert_eq!(column(&report["findings"]["missing"], "path"), ["slow"]);
    assert!(report["findings"]["held_events"] == 1 && report["is_isolated"] == true, "{report}");
    let large = crate::large_blobs::large_files(&scene.cluster.nodes[copy].dir)?;
    assert_eq!(large.iter().map(|file| Ok(file.metadata()?.nlink())).collect::<Result<Vec<_>>>()?, [1]);

    scene.cluster.trust_all()?;
    scene.cluster.start_node(copy)?;
    scene.cluster.wait_ready(copy).await?;
    assert!(scene.get(copy, "alice", "safe").await? == (StatusCode::OK, contents(3_000_000)));
    assert_eq!(column(&run_on(&scene, copy, "files list --unavailable").await?["items"], "path"), ["slow"]);
    run_on(&scene, copy, "files delete --account alice --all --yes").await?;
    is_refused(&scene, copy, "tm start --all --yes", "still works at").await?;
    is_refused(&scene, copy, "reserve hand-over", "reserve of an isolated copy").await?;

    // Even a copy that cannot find its original, and whose isolation is ended by mistake, holds its steps and has no notice to send.
    std::fs::remove_file(scene.cluster.nodes[copy].dir.join("original.json"))?;
    run_on(&scene, copy, "tm start --all").await?;
    loops_have_looked(&scene, copy).await?;
    let old_site = run_on(&scene, copy, "reserve old-site").await?;
    assert!(old_site["promoted_at"].is_null() && old_site["announced_at"].is_null(), "{old_site}");
    assert_eq!(receiver.requests(), Vec::<String>::new());

    assert!(scene.get(0, "alice", "safe").await? == (StatusCode::OK, contents(3_000_000)));
    scene.run("files delete --account alice slow --yes").await?;
    super::caught_up(&scene).await.map(drop)
}

#[tokio::test]
async fn a_rehearsal_and_its_copy_contact_no_other_system() -> Result<()> {
    let (mut scene, mut ports) = production().await?;
    scene.run("schedule set alice poll --every 1s --step 'fetch site=partner'").await?;
    // The failing integrations keep changing the state, so the possible loss never reaches 0.
    let reserve = scene.cluster.add_in_place(Place::of_role(Role::Reserve)).await?;
    let has_files = |view: &flotilla_api::ReserveView| view.last_contact_at.is_some() && view.missing_files == 0;
    reserve_where(&scene, 0, "the reserve has all files", has_files).await?;
    // Production must be silent, so that each connection comes from the rehearsal.
    for index in [reserve, 0] {
        scene.cluster.nodes[index].kill()?;
    }
    for index in [reserve, 0] {
        ports.push(("a node", CountingPort::open(scene.cluster.nodes[index].ports.cluster)?));
    }
    let traces = CountingPort::open(0)?;
    let telemetry = [
        ("FLOTILLA_TELEMETRY__OTLP_ENDPOINT".to_owned(), format!("http://127.0.0.1:{}", traces.port)),
        ("FLOTILLA_TELEMETRY__SAMPLE_RATIO".to_owned(), "1.0".to_owned()),
    ];
    ports.push(("traces", traces));
    let counts = || ports.iter().map(|(system, port)| (*system, port.count())).collect::<Vec<_>>();
    let before = counts();

    let copy = scene.cluster.place_node()?;
    run_on(&scene, reserve, &rehearsal(&scene, copy, copy)).await?;
    scene.cluster.trust_all()?;
    scene.cluster.start_node_with(copy, &telemetry)?;
    scene.cluster.wait_ready(copy).await?;
    assert_eq!(scene.get(copy, "alice", "before").await?.1.len(), 100_000);
    // Existing clusters accept uploads in a copy.
    run_on(&scene, copy, "param set Delivery.whenInDoubt deliver").await?;
    scene.upload(copy, "bob", "since", contents(100_000)).await?;
    run_on(&scene, copy, "schedule resume alice poll").await?;
    run_on(&scene, copy, "acme renew public").await?;
    loops_have_looked(&scene, copy).await?;
    assert_eq!(counts(), before);
    Ok(())
}
