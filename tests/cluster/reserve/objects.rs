//! A promoted site takes over the objects of the old one.

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::moto::Moto;
use reqwest::StatusCode;

use super::add_reserve;
use super::promotion::{contents, run_on, start_promoted};
use crate::automation::object_keys;
use crate::common::{DEADLINE, Scene};

#[tokio::test]
async fn the_new_site_reads_and_deletes_the_objects_of_the_old_one() -> Result<()> {
    let (mut scene, moto) = tokio::try_join!(Scene::start(1), Moto::start())?;
    scene.partner("alice", &[]).await?;
    scene.add_bucket(&moto).await?;
    scene.upload(0, "alice", "old", contents(200_000)).await?;
    scene.run("integration set store cold site=s3 larger_than=100kB keep_local=0s").await?;
    scene.shows("integration show cold", "only there: 1").await?;
    let old_objects = object_keys(&scene, &moto).await?;
    let reserve = add_reserve(&mut scene).await?;
    scene.run("reserve hand-over --wait 60s").await?;
    scene.cluster.nodes[reserve].kill()?;
    let promoted = run_on(&scene, reserve, "reserve promote").await?;
    // The download then has to come from the bucket.
    std::fs::remove_dir_all(scene.cluster.nodes[reserve].dir.join("blobs"))?;
    start_promoted(&mut scene, reserve).await?;
    assert!(scene.get(reserve, "alice", "old").await? == (StatusCode::OK, contents(200_000)));
    assert_eq!(object_keys(&scene, &moto).await?, old_objects);

    scene.upload(reserve, "alice", "new", contents(200_000)).await?;
    run_on(&scene, reserve, "files delete --account alice old --yes").await?;
    wait_until("only the new file has an object", DEADLINE, async || {
        let keys = object_keys(&scene, &moto).await?;
        let folders: Vec<_> = keys.iter().filter_map(|key| key.split('/').next()).collect();
        Ok((folders == [promoted["cluster_id"].as_str().unwrap_or_default()]).then_some(()))
    })
    .await
}
