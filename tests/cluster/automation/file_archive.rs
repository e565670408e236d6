//! A file that its route has deleted is downloaded from the archive and sent again, after the node that received it has died.

use anyhow::Result;

use super::node_key;
use crate::common::Scene;

#[tokio::test]
async fn a_deleted_file_is_sent_again_to_one_destination_and_through_its_route() -> Result<()> {
    let sites = tempfile::tempdir()?;
    let saved = tempfile::tempdir()?;
    let mut scene = Scene::automated(3, &node_key("SITES_DIR", sites.path())).await?;
    for site in ["bank", "dwh"] {
        std::fs::create_dir(sites.path().join(site))?;
        scene.run(&format!("site add {site} --server file://{}/{site}", sites.path().display())).await?;
    }
    scene.run("account set alice --archive-days 30").await?;
    let steps = "--step 'convert to=IBM037' --step 'send sites=bank,dwh folder=in name=P{counter}' --step 'afterwards original=delete'";
    scene.run(&format!("route set alice {steps}")).await?;
    scene.converged().await?;
    let transfer = scene.upload(2, "alice", "pay.txt", b"ABC".to_vec()).await?;
    assert_eq!(scene.ended(2, transfer).await?.failure, None);
    scene.converged().await?;
    scene.cluster.nodes[2].kill()?;
    assert!(scene.paths("alice").await?.is_empty());

    let at = |path: &str| sites.path().join(path);
    let delivered = std::fs::read(at("dwh/in/P1"))?;
    assert_eq!(delivered, [0xc1, 0xc2, 0xc3]);
    let listed = scene.run("archive list --account alice --to dwh").await?;
    let id = &listed["items"][0]["id"];
    let out = saved.path().join("sent");
    scene.run(&format!("archive download {id} --out {}", out.display())).await?;
    assert_eq!(std::fs::read(out)?, delivered);
    scene.shows("audit list", &format!("the contents of archived file {id} of alice")).await?;

    std::fs::remove_file(at("dwh/in/P1"))?;
    std::fs::remove_file(at("bank/in/P1"))?;
    assert!(scene.refusal(&format!("transfer resubmit {transfer} --to host")).await?.contains("bank, dwh"));
    let done = scene.run(&format!("transfer resubmit {transfer} --to dwh")).await?;
    assert_eq!(done["resubmission"]["earlier_deliveries_total"], 2, "{done}");
    scene.drained(0).await?;
    assert_eq!((std::fs::read(at("dwh/in/P1"))?, at("bank/in/P1").exists()), (delivered.clone(), false));

    let done = scene.run(&format!("transfer resubmit {transfer}")).await?;
    assert_eq!(done["resubmission"]["earlier_deliveries_total"], 3, "{done}");
    assert_eq!(scene.ended(0, transfer).await?.failure, None);
    assert_eq!(std::fs::read(at("bank/in/P2"))?, delivered);
    assert!(scene.metrics(0).await?.contains("flotilla_archived_files 6\n"));
    Ok(())
}

#[tokio::test]
async fn a_confirmed_resend_overrules_only_the_listed_deliveries() -> Result<()> {
    let sites = tempfile::tempdir()?;
    let scene = Scene::automated(1, &node_key("SITES_DIR", sites.path())).await?;
    let delivered = sites.path().join("bank/pay.txt");
    std::fs::create_dir(sites.path().join("bank"))?;
    scene.run(&format!("site add bank --server file://{}/bank", sites.path().display())).await?;
    scene.run("account set alice --archive-days 30").await?;
    scene.run("route set alice --step 'guard same=contents' --step 'send site=bank'").await?;
    let transfer = scene.upload(0, "alice", "pay.txt", b"ABC".to_vec()).await?;
    assert_eq!(scene.ended(0, transfer).await?.failure, None);
    std::fs::remove_file(&delivered)?;

    let resend = format!("transfer resubmit {transfer} --to bank --yes");
    scene.run(&resend).await?;
    scene.drained(0).await?;
    assert_eq!(std::fs::read(&delivered)?, b"ABC");
    std::fs::remove_file(&delivered)?;

    scene.run("account disable alice").await?;
    scene.run(&resend).await?;
    scene.shows("transfer list --state held", "was disabled").await?;
    assert!(!delivered.exists());
    Ok(())
}
