//! Load balancers notice that a node stops, as it does during an upgrade.

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use reqwest::{StatusCode, header};

use crate::common::{DEADLINE, PASSWORD, Scene};

#[tokio::test]
async fn a_load_balancer_notices_a_stop_before_the_port_closes() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    scene.partner("alice", &[]).await?;
    scene.upload(1, "alice", "a", b"1".to_vec()).await?;
    scene.cluster.command(0, &["param", "set", "Http.ShutdownDelay", "4"]).await?;
    scene.converged().await?;
    let node = &scene.cluster.nodes[1];
    let client = scene.cluster.client();
    let health = format!("{}/readyz", node.admin_url());
    node.terminate()?;
    wait_until("the node is not ready any more", DEADLINE, async || {
        Ok((client.get(&health).send().await?.status() == StatusCode::SERVICE_UNAVAILABLE).then_some(()))
    })
    .await?;
    let answer = client.get(scene.file_url(1, "a")).basic_auth("alice", Some(PASSWORD)).send().await?;
    let connection = answer.headers().get(header::CONNECTION).context("the connection stays")?;
    assert_eq!((answer.status(), connection.to_str()?), (StatusCode::OK, "close"));
    let node = &mut scene.cluster.nodes[1];
    let ended = wait_until("the node exits", DEADLINE, async || node.has_ended()).await?;
    assert!(ended.success(), "{ended}");
    Ok(())
}
