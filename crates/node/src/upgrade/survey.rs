//! Decides whether a node with outdated data, or with none yet, may start its log. The node only reads its folder until then, so a node
//! that must not take part leaves it as the earlier release wrote it.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use flotilla_consensus::StoredCluster;
use flotilla_mesh::{LinkStatus, Mesh, TrafficClass};
use flotilla_model::{NodeId, SnapshotHead, State};
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::verdict::{RunningPeer, Verdict, judge, judge_closed_site};
use crate::wiring::{StateHeader, state_request};

const LOOK_EVERY: Duration = Duration::from_millis(20);
const ASK_EVERY: Duration = Duration::from_millis(250);
/// A peer that neither answers nor refuses within this time counts as down.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const REMIND_EVERY: Duration = Duration::from_secs(30);

/// Waits until this node may take part, or fails with [`super::OlderPeers`] or [`super::ClosedSite`]. `mesh` must answer no request.
/// `peers` are the addresses that the node was given when it joined.
pub(crate) async fn survey(
    mesh: &Mesh,
    node: NodeId,
    stored: &StoredCluster,
    mut peers: BTreeMap<NodeId, String>,
) -> Result<()> {
    peers.extend(stored.state.members.values().map(|member| (member.id, member.mesh_address.clone())));
    mesh.set_peers(peers);
    let is_tried = |link: &LinkStatus| link.software_version.is_some() || link.last_error.is_some();
    let all_tried = async {
        while !control_links(mesh).all(|link| is_tried(&link)) {
            sleep(LOOK_EVERY).await;
        }
    };
    // The survey continues without the silent peers.
    let _ = timeout(ANSWER_TIMEOUT, all_tried).await;
    if stored.state.members.is_handed_over() {
        return Ok(judge_closed_site(&ask_peers(mesh).await)?);
    }
    let mut reminder = Instant::now();
    loop {
        let mut verdict = judge(node, &stored.voter_sets, running_peers(mesh).collect());
        if verdict != Verdict::TakePart {
            verdict = judge(node, &stored.voter_sets, ask_peers(mesh).await);
        }
        match verdict {
            Verdict::TakePart => return Ok(()),
            Verdict::Refuse(older) => return Err(older.into()),
            Verdict::Wait if Instant::now() < reminder => {}
            Verdict::Wait => {
                reminder = Instant::now() + REMIND_EVERY;
                let down = control_links(mesh).filter(|link| link.software_version.is_none());
                tracing::warn!(
                    down = ?down.map(|link| link.address).collect::<Vec<_>>(),
                    "this node's data is from an earlier release, and stays unchanged until a majority of the voting nodes runs this \
                     release: install it on the other nodes and start them, or run 'flotilla recover' if they are lost"
                );
            }
        }
        sleep(ASK_EVERY).await;
    }
}

fn control_links(mesh: &Mesh) -> impl Iterator<Item = LinkStatus> + use<> {
    mesh.links().into_iter().filter(|link| link.class == TrafficClass::Control)
}

fn running_peers(mesh: &Mesh) -> impl Iterator<Item = RunningPeer> + use<> {
    control_links(mesh).filter_map(|link| {
        Some(RunningPeer { node: link.peer, address: link.address, version: link.software_version?, is_outdated: None })
    })
}

async fn ask_peers(mesh: &Mesh) -> Vec<RunningPeer> {
    join_all(running_peers(mesh).map(|peer| with_formats(mesh, peer))).await
}

async fn with_formats(mesh: &Mesh, peer: RunningPeer) -> RunningPeer {
    let head = timeout(ANSWER_TIMEOUT, state_head(mesh, peer.node)).await.ok().flatten();
    RunningPeer { is_outdated: head.map(State::is_outdated_snapshot), ..peer }
}

/// The first bytes of a peer's state. Its version is the only evidence of its formats that the previous release offers to other nodes.
/// `None` if the peer has not started its log, or has no entry yet.
async fn state_head(mesh: &Mesh, peer: NodeId) -> Option<SnapshotHead> {
    let (header, mut chunks) = mesh.download(peer, state_request()).await.ok()?;
    if StateHeader::read(&header).ok()?.index == 0 {
        return None;
    }
    chunks.next().await.ok()??.first_chunk().copied()
}
