//! Stops a node in ordered phases. Each phase has a time budget, so none can keep the process from exiting.

use std::collections::BTreeMap;
use std::future::Future;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_config::parameters::Parameters;
use flotilla_consensus::Role;
use flotilla_mesh::Mesh;
use flotilla_model::{Command, NodeId, NodeLost};

use crate::assembly::{Actors, Node};

/// Handing over the primary role takes an election, and the log may no longer have a quorum.
const LEADERSHIP_BUDGET: Duration = Duration::from_millis(1500);
const FAREWELL_BUDGET: Duration = Duration::from_millis(1000);
const ACTOR_BUDGET: Duration = Duration::from_secs(2);
/// Sending the pending spans takes a few requests. Spans that the receiver does not accept within this time are lost.
const TRACES_BUDGET: Duration = Duration::from_secs(3);
const PART_BUDGET: Duration = Duration::from_secs(5);
/// An upper bound on the combined budgets of all phases but the first. The first phase's budget comes from parameters.
const OTHER_BUDGETS: Duration = Duration::from_secs(60);

async fn phase(name: &str, budget: Duration, work: impl Future<Output = ()>) {
    let begun = Instant::now();
    let ended = tokio::time::timeout(budget, work).await.is_ok();
    let took_ms = begun.elapsed().as_millis() as u64;
    if ended {
        tracing::info!(phase = name, took_ms, "stopping");
    } else {
        tracing::warn!(phase = name, took_ms, "stopping: a phase exceeded its time budget and was cut off");
    }
}

/// How long [`stop`] may take.
pub(crate) fn budget(node: &Node) -> Duration {
    let view = node.consensus.view();
    let parameters =
        Parameters(|name: &str| view.state.parameters.effective(name, Some(node.id)).map(|row| row.value.clone()));
    parameters.http_shutdown_timeout().max(parameters.transaction_manager_shutdown_timeout()) + OTHER_BUDGETS
}

/// Stops everything. After a fatal failure, it does not wait for anything that needs the log. A removed node does not contact the other
/// nodes, because they would refuse it.
pub(crate) async fn stop(node: Node, is_fatal: bool, is_removed: bool) {
    let state = node.consensus.view().state.clone();
    let id = node.id;
    let parameters = Parameters(|name: &str| state.parameters.effective(name, Some(id)).map(|row| row.value.clone()));
    let http = parameters.http_shutdown_timeout();
    let manager = parameters.transaction_manager_shutdown_timeout();
    node.health.drain();
    let partner_ports = &node.facts.partner_ports;
    if partner_ports.is_serving() && !is_fatal {
        // Load balancers see `/readyz` return 503 and send new connections elsewhere. Connections that arrive in the meantime are still
        // served.
        let delay = parameters.http_shutdown_delay();
        partner_ports.announce_stop();
        phase("announcement", delay + PART_BUDGET, tokio::time::sleep(delay)).await;
    }
    partner_ports.end_service();
    let Node { log, mesh, consensus, actors, session, .. } = node;

    if !is_fatal {
        // Partners' transfers and workers' events finish concurrently.
        let transfers = phase("transfers", http + PART_BUDGET, async {
            partner_ports.stop(http).await;
            if let Some(answers) = node.http_answers {
                answers.stop().await;
            }
        });
        let workers = phase("workers", manager + PART_BUDGET, async {
            if let Err(error) = actors.gmp.stop(manager).await {
                tracing::warn!(%error, "the pool did not stop gracefully; its leases are released when the session ends");
            }
        });
        tokio::join!(transfers, workers);
    }
    for task in node.background {
        task.abort();
    }
    phase("actors", ACTOR_BUDGET * 5, stop_actors(&actors, is_fatal)).await;
    if is_removed {
        mesh.set_peers(BTreeMap::new());
    }
    if !is_fatal {
        phase("leadership", LEADERSHIP_BUDGET, leave_leadership(&consensus, id)).await;
        phase("farewell", FAREWELL_BUDGET, async {
            let reason = "stopped in order".to_owned();
            let lost = Command::Members(NodeLost { node: id, session, reason, now_ms: now_ms() });
            if let Err(error) = log.propose_many(&[lost]).await {
                tracing::info!(%error, "the stop was not recorded; the other nodes will detect it themselves");
            }
        })
        .await;
    }
    phase("traces", TRACES_BUDGET, node.telemetry.stop()).await;
    phase("administration", PART_BUDGET, node.admin.stop()).await;
    phase("contents", PART_BUDGET, node.store.close()).await;
    phase("log", PART_BUDGET, consensus.shutdown()).await;
    phase("mesh", PART_BUDGET, stop_mesh(&actors, &mesh)).await;
    phase("supervision", PART_BUDGET, async {
        if let Err(leaked) = node.supervisor.shutdown().await {
            tracing::warn!(%leaked, "some actors were still running");
        }
    })
    .await;
}

async fn stop_mesh(actors: &Actors, mesh: &Mesh) {
    if let Err(error) = actors.mesh_listener.stop(ACTOR_BUDGET).await {
        tracing::warn!(%error, "an actor was cut off");
    }
    mesh.shutdown().await;
}

/// Stops all actors except the mesh listener. The pool has already stopped, unless the failure is fatal.
async fn stop_actors(actors: &Actors, is_fatal: bool) {
    if is_fatal {
        actors.gmp.abandon().await;
    }
    // Stop the failure detector first, because a departing node must not declare other nodes lost.
    let stopped = tokio::join!(
        actors.failover.stop(ACTOR_BUDGET),
        actors.membership.stop(ACTOR_BUDGET),
        actors.ticker.stop(ACTOR_BUDGET),
        actors.certificates.stop(ACTOR_BUDGET),
        actors.config_sync.stop(ACTOR_BUDGET),
        actors.secret_rotation.stop(ACTOR_BUDGET),
        actors.acme.stop(ACTOR_BUDGET),
    );
    for error in <[_; 7]>::from(stopped).into_iter().filter_map(Result::err) {
        tracing::warn!(%error, "an actor was cut off");
    }
}

/// Hands the primary role to the first node in promotion order that has caught up, and waits until it is the primary.
async fn leave_leadership(consensus: &flotilla_consensus::Consensus, id: NodeId) {
    let status = consensus.status();
    if status.role != Role::Primary {
        return;
    }
    let view = consensus.view();
    let is_able = |node: &NodeId| {
        *node != id
            && status.voters.contains_key(node)
            && view.state.members.get(node).is_some_and(|member| member.is_up())
            && status.peers.get(node).is_some_and(|progress| progress.lag < 1000)
    };
    let Some(successor) = view.state.servers().iter().copied().find(is_able) else { return };
    if let Err(error) = consensus.transfer_leadership(successor).await {
        tracing::info!(%error, "the primary role could not be handed over");
        return;
    }
    let mut changes = consensus.watch_status();
    while consensus.status().leader == Some(id) {
        if !changes.changed().await {
            return;
        }
    }
}
