//! A rehearsal reports the losses of a promotion, and neither the rehearsal nor its copy affects production.

use std::os::unix::fs::MetadataExt;

use anyhow::Result;
use reqwest::StatusCode;

use super::add_reserve;
use super::promotion::{column, contents, is_refused, run_on, upload_out_of_reach};
use crate::common::Scene;
use crate::receiver::{Behaviour, Receiver};
use crate::restored_copy::loops_have_looked;

#[tokio::test]
async fn a_rehearsal_reports_the_losses_and_leaves_production_alone() -> Result<()> {
    let (mut scene, receiver) = (Scene::start(1).await?, Receiver::start(0, Behaviour::Answer("200 OK"))?);
    scene.partner("alice", &[]).await?;
    scene.partner("bob", &[&format!("webhook={}", receiver.url)]).await?;
    let reserve = add_reserve(&mut scene).await?;
    scene.run("tm stop 1").await?;
    scene.upload(0, "bob", "payment", contents(100)).await?;
    scene.upload(0, "alice", "safe", contents(3_000_000)).await?;
    upload_out_of_reach(&scene, reserve, "slow").await?;

    let copy = scene.cluster.place_node()?;
    let rehearse = |dir: usize, ports: usize| {
        let (dir, ports) = (scene.cluster.nodes[dir].dir.display(), scene.cluster.nodes[ports].ports);
        let ports = format!("--cluster-port {} --admin-port {} --transfer-port {}", ports.cluster, ports.admin, ports.transfer);
        format!("reserve rehearse --dir {dir} --name 127.0.0.1 --bind 127.0.0.1 {ports}")
    };
    is_refused(&scene, reserve, &rehearse(reserve, copy), "must stay unchanged").await?;
    is_refused(&scene, reserve, &rehearse(copy, reserve), "the reserve's port").await?;
    is_refused(&scene, 0, &rehearse(copy, copy), "not the folder of a reserve").await?;
    let report = run_on(&scene, reserve, &rehearse(copy, copy)).await?;
    assert_eq!(column(&report["findings"]["missing"], "path"), ["slow"]);
    assert!(report["findings"]["held_events"] == 1 && report["is_isolated"] == true, "{report}");
    let large = std::fs::read_dir(scene.cluster.nodes[copy].dir.join("blobs/large"))?;
    assert_eq!(large.map(|file| Ok(file?.metadata()?.nlink())).collect::<Result<Vec<_>>>()?, [1]);

    scene.cluster.trust_all()?;
    scene.cluster.start_node(copy)?;
    scene.cluster.wait_ready(copy).await?;
    assert!(scene.get(copy, "alice", "safe").await? == (StatusCode::OK, contents(3_000_000)));
    assert_eq!(column(&run_on(&scene, copy, "files list --unavailable").await?["items"], "path"), ["slow"]);
    run_on(&scene, copy, "files delete --account alice --all --yes").await?;
    // Even a copy whose isolation is ended by mistake holds its steps and has no notice to send.
    run_on(&scene, copy, "tm start --all").await?;
    loops_have_looked(&scene, copy).await?;
    assert!(run_on(&scene, copy, "reserve old-site").await?["promoted_at"].is_null());
    assert_eq!(receiver.requests(), Vec::<String>::new());

    assert!(scene.get(0, "alice", "safe").await? == (StatusCode::OK, contents(3_000_000)));
    scene.run("files delete --account alice slow --yes").await?;
    super::caught_up(&scene).await.map(drop)
}
