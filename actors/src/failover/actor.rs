//! The shell of the failure detector. It ticks on its own thread, so that the load of other actors cannot delay it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::parameters::FailBack;
use flotilla_model::{Command, NodeId, NodeLost};

use super::core::{DetectorSettings, Effect, FailoverConfig, FailoverCore, Observed};
use super::heartbeats::Heartbeats;
use super::status::FailoverStatus;
use crate::parameters::Cached;
use crate::ports::{Changes, Clock, FitnessSource, LinkLevel, LinkView, MeshLinks, RaftControl, ReplicatedLog};
use crate::supervision::{ActorHandle, Cause, Ctx, Policy, SpawnError, Supervised, Supervisor};

/// Four heartbeats fit into the default connection timeout, so a single late one has no effect. Each heartbeat wakes all nodes, so the
/// other actors time their ticks to coincide with it.
const HEARTBEAT_EVERY: Duration = Duration::from_millis(250);

/// The dependencies of the failure detector.
#[derive(Clone)]
pub struct FailoverPorts {
    pub log: Arc<dyn ReplicatedLog>,
    pub raft: Arc<dyn RaftControl>,
    pub links: Arc<dyn MeshLinks>,
    /// Heartbeats of the peers.
    pub beats: Heartbeats,
    pub fitness: Arc<dyn FitnessSource>,
    pub clock: Arc<dyn Clock>,
}

struct FailoverActor {
    ports: FailoverPorts,
    config: FailoverConfig,
    core: FailoverCore,
    patience: Cached<DetectorSettings>,
    /// The link levels that this process last logged.
    levels: BTreeMap<NodeId, LinkLevel>,
    /// Whether an extra turn before the next tick is pending.
    has_alarm: bool,
}

impl FailoverActor {
    fn log_links(&mut self, links: &[LinkView]) {
        self.levels.retain(|node, _| links.iter().any(|link| link.node == *node));
        for LinkView { node, level, last_error, .. } in links {
            if self.levels.insert(*node, *level) != Some(*level) {
                tracing::info!(%node, link = level.name(), error = last_error.as_deref(), "the link to a peer changed");
            }
        }
    }

    fn carry_out(&mut self, effect: Effect, ctx: &mut Ctx<'_, Self>) {
        let raft = Arc::clone(&self.ports.raft);
        match effect {
            Effect::SuspectDead { primary, next } => {
                tracing::warn!(%primary, next = next.map(|node| node.0), "the primary is dead");
                raft.suspect_primary(primary);
            }
            Effect::Campaign => {
                tracing::warn!("standing for election");
                ctx.offload(async move { raft.campaign().await }, |_, answer, _| log_failure("election", answer));
            }
            Effect::TransferLeadership { to, reason } => {
                tracing::warn!(%to, reason, "handing over the primary role");
                let transfer = async move { raft.transfer_leadership(to).await };
                ctx.offload(transfer, |_, answer, _| log_failure("hand-over", answer));
            }
            Effect::ProposeLost { node, session, reason } => {
                tracing::warn!(%node, reason, "declaring a node lost");
                let log = Arc::clone(&self.ports.log);
                let now_ms = self.ports.clock.unix_ms();
                let lost = Command::Members(NodeLost { node, session, reason: reason.to_owned(), now_ms });
                let proposal = async move { log.propose_as_primary(&[lost]).await.map(drop) };
                ctx.offload(proposal, |_, answer, _| log_failure("declaring a node lost", answer));
            }
        }
    }
}

fn log_failure<E: std::fmt::Display>(what: &str, answer: Result<(), E>) {
    if let Err(error) = answer {
        tracing::warn!(%error, "{what} failed and will be retried");
    }
}

impl Supervised for FailoverActor {
    type Status = FailoverStatus;

    fn turn(&mut self, cause: Cause, ctx: &mut Ctx<'_, Self>) {
        let view = self.ports.log.view();
        let raft = self.ports.raft.status();
        let links = self.ports.links.links();
        self.log_links(&links);
        let patience = self.patience.read(&view.state, self.config.node, |parameters| DetectorSettings {
            connection_timeout_ms: u64::try_from(parameters.cluster_connection_timeout().as_millis())
                .unwrap_or(u64::MAX),
            fails_back: parameters.fail_back() == FailBack::Automatic,
        });
        let observed = Observed {
            links: &links,
            beats: &self.ports.beats.latest(),
            raft: &raft,
            state: &view.state,
            fitness: self.ports.fitness.fitness(),
            // Each component reads its parameters from the view at every use.
            parameters_index: view.index,
            machine_ms: self.ports.clock.machine_ms(),
        };
        let effects = self.core.decide(&observed, patience, self.ports.clock.monotonic_ms());
        if self.core.takes_new_link() || cause == Cause::Tick {
            self.ports.links.send_heartbeat(&self.core.heartbeat(&observed));
        }
        for effect in effects {
            self.carry_out(effect, ctx);
        }
        let next_loss = self.core.next_loss_in_ms().map(Duration::from_millis);
        if let Some(delay) = next_loss.filter(|delay| *delay < HEARTBEAT_EVERY && !self.has_alarm) {
            self.has_alarm = true;
            ctx.spawn(async move { tokio::time::sleep(delay).await }, |failover, (), _| failover.has_alarm = false);
        }
    }

    fn status(&self) -> FailoverStatus {
        self.core.status().clone()
    }

    /// Evidence of a failure is handled without waiting for a tick.
    fn changes(&self) -> Vec<Changes> {
        vec![self.ports.links.changes(), self.ports.raft.changes()]
    }
}

/// Starts the failure detector. It is critical: a node that cannot tell which nodes are alive must not take part in the cluster.
pub fn start(
    supervisor: &Supervisor,
    ports: FailoverPorts,
    config: FailoverConfig,
) -> Result<ActorHandle<FailoverStatus>, SpawnError> {
    let factory = move || FailoverActor {
        ports: ports.clone(),
        config,
        core: FailoverCore::new(config),
        patience: Cached::default(),
        levels: BTreeMap::new(),
        has_alarm: false,
    };
    supervisor.spawn("failover", Policy::critical("liveness").with_tick(HEARTBEAT_EVERY), factory)
}
