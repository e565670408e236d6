//! Waits until a cluster of full nodes is whole, after its start or a fault.

use std::time::Duration;

use anyhow::Result;
use flotilla_api::{ClusterStatus, NodeRole};
use flotilla_client::Client;
use flotilla_local_cluster::wait_until;

use super::target::Target;

const SETTLE_DEADLINE: Duration = Duration::from_secs(60);
const RECOVERY_DEADLINE: Duration = Duration::from_secs(120);

/// Whether every node is up and votes, and one of them is the primary.
fn is_whole(status: &ClusterStatus) -> bool {
    status.primary.is_some()
        && status.nodes.iter().all(|node| node.is_up && matches!(node.role, NodeRole::Primary | NodeRole::Secondary))
}

/// The status of the cluster, if all these nodes report that it is whole, and name the same primary.
pub(crate) async fn agreed_status(nodes: &[Client]) -> Result<Option<ClusterStatus>> {
    let mut last: Option<ClusterStatus> = None;
    for node in nodes {
        let status = node.cluster().await?;
        let agrees = last.as_ref().is_none_or(|last| last.term == status.term && last.primary == status.primary);
        if !is_whole(&status) || !agrees {
            return Ok(None);
        }
        last = Some(status);
    }
    Ok(last)
}

/// Waits until the first node that responds reports that the cluster is whole.
pub(crate) async fn settled(target: &Target) -> Result<()> {
    wait_until("all nodes are full members", SETTLE_DEADLINE, async || {
        let status = target.ask(Client::cluster).await?;
        Ok(is_whole(&status).then_some(()))
    })
    .await
}

/// Waits until all nodes are serving, see each other, and agree on the primary.
pub(crate) async fn recovered(target: &Target) -> Result<()> {
    let nodes: Vec<Client> = target.entrances().iter().map(|entrance| entrance.administrator.clone()).collect();
    wait_until("all nodes have recovered", RECOVERY_DEADLINE, async || {
        for node in &nodes {
            if !node.ready().await?.is_ready {
                return Ok(None);
            }
        }
        Ok(agreed_status(&nodes).await?.map(drop))
    })
    .await
}
