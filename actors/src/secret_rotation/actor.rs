//! The shell of the secret rotation actor.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{
    ChangeAcmeCertificate, ChangeAuditLog, ChangeSshAccess, ChangeSshHostKeys, Command, FinishRotation, NodeId,
    PutKindRoute, Rejection, SealSecondFactor, SecretAdopted,
};

use super::core::{Effect, RotationCore};
use super::status::RotationStatus;
use crate::ports::{Changes, Clock, PortError, RaftControl, ReplicatedLog, SecretStore, settings_changes};
use crate::supervision::{ActorHandle, Cause, Ctx, Policy, SpawnError, Supervised, Supervisor};

/// The tick retries failed steps; changes wake the actor immediately.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The dependencies of the secret rotation actor.
#[derive(Clone)]
pub struct RotationPorts {
    pub log: Arc<dyn ReplicatedLog>,
    /// Shows whether this node is the primary.
    pub raft: Arc<dyn RaftControl>,
    /// The secrets of this node.
    pub secrets: Arc<dyn SecretStore>,
    pub clock: Arc<dyn Clock>,
}

impl RotationPorts {
    async fn carry_out(&self, node: NodeId, effect: &Effect) -> Result<(), PortError> {
        match effect {
            Effect::Adopt(rotation) => self.secrets.adopt(rotation.clone()).await,
            Effect::Retire => self.secrets.retire().await,
            Effect::Announce(fingerprint) => {
                self.propose(Command::Trust(SecretAdopted { node, fingerprint: fingerprint.clone() })).await
            }
            Effect::Finish(fingerprint) => {
                // Reseal the values first, so that nothing in the state needs the previous secret once the rotation has ended.
                for command in self.secrets.reseal_commands(&self.log.view().state)? {
                    self.seal(&command).await?;
                }
                let now_ms = self.clock.now().unix_ms;
                let finish = Command::Trust(FinishRotation { fingerprint: fingerprint.clone(), force: false, now_ms });
                self.propose(finish).await
            }
        }
    }

    /// Reseals one value with the new secret. If the command is rejected, as for a route that publishes to a deleted account, an operator
    /// has to fix the value. The rotation does not wait for that, because the old secret would then stay valid indefinitely.
    async fn seal(&self, command: &Command) -> Result<(), PortError> {
        let applied = self.log.propose_many(std::slice::from_ref(command)).await?;
        for rejection in applied.answers.into_iter().filter_map(Result::err) {
            if let Rejection::VersionConflict { .. } = rejection {
                // The value changed in the meantime, so resealing is retried.
                return Err(rejection.into());
            }
            tracing::warn!(value = value(command), %rejection, "a value is still sealed with the previous secret: set it again");
        }
        Ok(())
    }

    async fn propose(&self, command: Command) -> Result<(), PortError> {
        self.log.propose(command).await?;
        Ok(())
    }
}

struct RotationActor {
    node: NodeId,
    ports: RotationPorts,
    core: RotationCore,
}

/// Describes the value that a command reseals.
fn value(command: &Command) -> String {
    match command {
        Command::Routes(PutKindRoute { account, kind, .. }) => format!("route of {account} for {kind}"),
        Command::Administrators(SealSecondFactor { name, .. }) => format!("second factor of {name}"),
        Command::Trust(ChangeAcmeCertificate { alias, .. }) => format!("keys of the certificate {alias}"),
        Command::Trust(ChangeSshHostKeys { .. }) => "an SFTP host key".to_owned(),
        Command::Audit(ChangeAuditLog { .. }) => "the audit log's key".to_owned(),
        Command::Partners(ChangeSshAccess { account, .. }) => format!("second factor of the partner {account}"),
        _ => String::new(),
    }
}

fn name(effect: &Effect) -> &'static str {
    match effect {
        Effect::Adopt(_) => "adopt",
        Effect::Announce(_) => "announce",
        Effect::Finish(_) => "finish",
        Effect::Retire => "retire",
    }
}

impl Supervised for RotationActor {
    type Status = RotationStatus;

    fn turn(&mut self, _cause: Cause, ctx: &mut Ctx<'_, Self>) {
        let (view, is_primary) = (self.ports.log.view(), self.ports.raft.status().is_primary);
        let in_force = self.ports.secrets.in_force();
        let Some(effect) = self.core.decide(&view.state, is_primary, in_force, self.ports.clock.now()) else { return };
        let (ports, node, job) = (self.ports.clone(), self.node, effect.clone());
        ctx.offload(async move { ports.carry_out(node, &job).await }, move |rotation, outcome, _| {
            match &outcome {
                Ok(()) => tracing::info!(step = name(&effect), "rotating the cluster secret"),
                Err(error) => {
                    let error = error.to_string();
                    tracing::warn!(step = name(&effect), error, "the rotation of the cluster secret is blocked")
                }
            }
            rotation.core.on_done(&effect, outcome, rotation.ports.clock.now());
        });
    }

    fn status(&self) -> RotationStatus {
        self.core.status().clone()
    }

    fn changes(&self) -> Vec<Changes> {
        vec![settings_changes(&self.ports.log)]
    }
}

/// Starts the secret rotation actor. It is not critical: without it, the node keeps using its current secrets.
pub fn start(
    supervisor: &Supervisor,
    ports: RotationPorts,
    node: NodeId,
) -> Result<ActorHandle<RotationStatus>, SpawnError> {
    let factory = move || RotationActor { node, ports: ports.clone(), core: RotationCore::new(node) };
    supervisor.spawn("secret-rotation", Policy::ordinary("control").with_tick(LOOK_EVERY), factory)
}
