//! An account's records leave every file of every node, and the other records stay.

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, TryStreamExt, stream};

use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::erasure::files_with;

const MARKER: &str = "salary-of-erika";
/// The uploads that push the first ones out of a log with 100 rows.
const OTHERS: usize = 125;

async fn count(scene: &Scene, account: &str) -> Result<usize> {
    let page = scene.cluster.command(1, &["transfer", "list", "--account", account, "--limit", "1000"]).await?;
    Ok(page["items"].as_array().map_or(usize::MAX, Vec::len))
}

#[tokio::test]
async fn the_records_of_an_account_leave_the_state_the_segments_and_the_disks() -> Result<()> {
    let scene = Scene::start(2).await?;
    scene.run("param set TransferLog.maxRecords 100").await?;
    scene.run("param set Tracking.keptEntries 1").await?;
    scene.partner("gdpr", &[]).await?;
    scene.partner("alice", &[]).await?;
    let names = ["old", "new"].map(|age| format!("{MARKER}-{age}"));
    scene.upload(0, "gdpr", &names[0], b"x".to_vec()).await?;
    let upload = async |number: usize| scene.upload(0, "alice", &number.to_string(), b"x".to_vec()).await.map(drop);
    stream::iter(0..OTHERS / 2).map(&upload).buffer_unordered(8).try_collect::<()>().await?;
    scene.upload(0, "gdpr", &names[1], b"x".to_vec()).await?;
    stream::iter(OTHERS / 2..OTHERS).map(&upload).buffer_unordered(8).try_collect::<()>().await?;
    wait_until("the oldest transfer is in a segment", DEADLINE, async || {
        Ok(scene.node_status(1).await?.history.filter(|history| history.records >= 10))
    })
    .await?;
    // The partner removes the files itself, because the audit log would keep their names.
    for name in &names {
        let delete = scene.cluster.client().delete(scene.file_url(0, name)).basic_auth("gdpr", Some(PASSWORD));
        delete.send().await?.error_for_status()?;
    }
    scene.run("account remove gdpr").await?;
    scene.converged().await?;
    assert_eq!(count(&scene, "gdpr").await?, 2);
    assert!(!files_with(&scene.cluster.nodes[1].dir, MARKER).is_empty());

    assert!(scene.refusal("record erase gpdr --yes").await?.contains("no record under that name"));
    let erased = match scene.run("record erase gdpr --yes --wait 60s").await {
        Ok(erased) => erased,
        Err(error) => {
            let records = scene.run("record status").await?;
            let disks = scene.run("erase --status").await;
            return Err(error.context(format!("{records}; {disks:?}")));
        }
    };
    assert!(erased["stage"] == "finished" && erased["kept_transfers"] == 0, "{erased}");
    for node in &scene.cluster.nodes {
        assert_eq!(files_with(&node.dir, MARKER), Vec::<std::path::PathBuf>::new());
    }
    assert_eq!((count(&scene, "gdpr").await?, count(&scene, "alice").await?), (0, OTHERS));
    Ok(())
}
