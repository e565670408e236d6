//! A transfer that has left the state is found, proven and resubmitted, on a node that has lost its index, after the primary has died.

use anyhow::{Context, Result};
use flotilla_api::{ActivityView, RecordPage, TransferView};
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::Value;

use crate::common::{DEADLINE, Scene, flotilla};
use crate::receipts::{certificate, get, verified};

/// The uploads and downloads that push the first ones out of logs with 100 rows. Ten rows make a segment, so each log gets just one.
const OTHERS: usize = 112;
/// The node that answers.
const ASKED: usize = 2;

/// Returns the transfer of a file that `bob` has fetched, once it and the download are in segments.
async fn old_transfer(scene: &Scene) -> Result<u64> {
    for name in ["TransferLog.maxRecords", "Activity.maxRecords"] {
        scene.cluster.command(0, &["param", "set", name, "100"]).await?;
    }
    scene.partner("bob", &[]).await?;
    scene.partner("alice", &["publish=bob:in"]).await?;
    let id = scene.upload(0, "alice", "salaries.xml", b"<pay/>".to_vec()).await?;
    scene.ended(0, id).await?;
    assert_eq!(scene.get(0, "bob", "in/salaries.xml").await?.1, b"<pay/>");
    let is_fetched = async || Ok(scene.transfer(0, id).await?.deliveries.first().map(|_| ()));
    wait_until("the download is recorded", DEADLINE, is_fetched).await?;
    let other = async |number: usize| {
        scene.upload(0, "bob", &format!("other-{number}"), b"x".to_vec()).await?;
        scene.get(0, "bob", &format!("other-{number}")).await.map(drop)
    };
    stream::iter(0..OTHERS).map(&other).buffer_unordered(16).try_collect::<()>().await?;
    wait_until("both logs have segments", DEADLINE, async || {
        Ok(scene.node_status(ASKED).await?.history.filter(|history| history.records >= 20 && history.index_bytes > 0))
    })
    .await?;
    Ok(id)
}

#[tokio::test]
async fn an_old_transfer_keeps_its_story_and_its_receipts() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let id = old_transfer(&scene).await?;
    scene.cluster.nodes[ASKED].kill()?;
    std::fs::remove_dir_all(scene.cluster.nodes[ASKED].dir.join("history-index"))?;
    scene.cluster.start_node(ASKED)?;
    scene.cluster.wait_ready(ASKED).await?;
    scene.cluster.nodes[0].kill()?;

    let is_complete = |page: &RecordPage<TransferView>| page.gaps.is_empty();
    let found = scene.wait_for("a complete answer", ASKED, "transfer list --contains SALAR", is_complete).await?;
    assert_eq!(found.items.iter().map(|row| row.id.0).collect::<Vec<_>>(), [id]);
    let story = scene.transfer(ASKED, id).await?;
    assert_eq!((story.steps.len(), story.deliveries.len(), story.gaps.len()), (1, 1, 0), "{story:?}");
    let downloads =
        scene.cluster.command(ASKED, &["activity", "list", "--kind", "download", "--contains", "salar"]).await?;
    let download =
        serde_json::from_value::<RecordPage<ActivityView>>(downloads)?.items.first().context("no download")?.id;

    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("receipts.pem"), certificate(&scene, ASKED).await?)?;
    for (account, path) in [("alice", format!("transfers/{id}")), ("bob", format!("activity/{download}"))] {
        std::fs::write(dir.path().join(account), get(&scene, ASKED, account, &path).await?)?;
        let receipt = verified(dir.path(), account)?;
        assert!(receipt["file"]["sha256"] == story.sha256.as_str() && receipt["gaps"][0].is_null(), "{receipt}");
    }
    assert!(get(&scene, ASKED, "bob", &format!("transfers/{id}")).await.is_err());
    let listing: Value = serde_json::from_slice(&get(&scene, ASKED, "alice", "transfers?contains=salaries").await?)?;
    assert!(listing["receipts"][0]["id"] == id && listing["complete_since"].is_null(), "{listing}");

    let config = scene.cluster.nodes[ASKED].config_file().display().to_string();
    let export = flotilla(&["transfer", "export", "--since", "2020-01-01", "--config", &config])?;
    assert!(export.status.success() && export.stderr.is_empty(), "{export:?}");
    assert_eq!(String::from_utf8(export.stdout)?.lines().count(), OTHERS + 2);

    scene.cluster.command(ASKED, &["transfer", "resubmit", &id.to_string(), "--yes"]).await?;
    assert_eq!(scene.ended(ASKED, id).await?.steps.len(), 2);
    wait_until("the index is rebuilt", DEADLINE, async || {
        Ok(scene
            .node_status(ASKED)
            .await?
            .history
            .filter(|history| history.unindexed_records == 0 && history.index_bytes > 0))
    })
    .await?;

    scene.cluster.nodes[1].kill()?;
    wait_until("a lone node admits that it may be behind", DEADLINE, async || {
        let page = scene.cluster.command(ASKED, &["transfer", "list", "--limit", "1"]).await?;
        Ok(page["gaps"].to_string().contains("the newest records may be missing").then_some(()))
    })
    .await?;
    let refusal = scene.cluster.command(ASKED, &["transfer", "show", "999999"]).await.unwrap_err();
    assert!(format!("{refusal:#}").contains("cannot be looked up"), "{refusal:#}");
    Ok(())
}
