//! The shell of the ACME actor. It runs one order and one installation at a time.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{AcmeCertificate, AcmeChange, AcmeIssue, ChangeAcmeCertificate, Command};

use super::core::{AcmeConfig, AcmeCore, Effect};
use super::status::AcmeStatus;
use crate::failover::Heartbeats;
use crate::ports::{CertificateOrders, Changes, Clock, OrderRefusal, RaftControl, ReplicatedLog, settings_changes};
use crate::supervision::{ActorHandle, Cause, Ctx, Policy, SpawnError, Supervised, Supervisor};
use crate::ticker::clock_error_ms;

/// The tick catches orders that become due as time passes. A state change wakes the actor immediately.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// CAs respond within seconds, and take a few minutes at most to validate a name.
const ORDER_TIMEOUT: Duration = Duration::from_secs(900);

/// The dependencies of the ACME actor.
#[derive(Clone)]
pub struct AcmePorts {
    pub log: Arc<dyn ReplicatedLog>,
    /// Shows whether this node is the primary.
    pub raft: Arc<dyn RaftControl>,
    /// The ACME client and this node's certificate store.
    pub orders: Arc<dyn CertificateOrders>,
    pub clock: Arc<dyn Clock>,
    /// The peers' heartbeats, which carry their clocks.
    pub beats: Heartbeats,
}

impl AcmePorts {
    /// Returns whether a certificate was issued, and whether the outcome is recorded in the log.
    async fn order(&self, alias: &str, wanted: AcmeCertificate) -> (bool, bool) {
        tracing::info!(alias, directory_url = wanted.settings.directory_url, "ordering a certificate");
        let ordered = tokio::time::timeout(ORDER_TIMEOUT, self.orders.order(alias.to_owned(), wanted.clone())).await;
        let refusal = match ordered {
            Ok(Ok(())) => {
                tracing::info!(alias, "the CA issued the certificate");
                return (true, true);
            }
            Ok(Err(refusal)) => refusal,
            Err(_elapsed) => {
                let reason = format!("the order did not finish within {} minutes", ORDER_TIMEOUT.as_secs() / 60);
                OrderRefusal { reason, retry_after_ms: None }
            }
        };
        let pause_ms = AcmeCore::pause_ms(&wanted, &refusal);
        tracing::warn!(alias, reason = refusal.reason, pause_ms, "the CA did not issue a certificate");
        let now_ms = self.clock.now().unix_ms;
        let version = wanted.version;
        let next_ms = now_ms.saturating_add(pause_ms);
        let change = AcmeChange::Failed { version, reason: refusal.reason, next_ms };
        let command = Command::Trust(ChangeAcmeCertificate { alias: alias.to_owned(), change, now_ms });
        // A rejected command counts as recorded: the settings have changed in the meantime, and the log takes precedence.
        (false, self.log.propose_many(&[command]).await.is_ok())
    }
}

struct AcmeActor {
    ports: AcmePorts,
    core: AcmeCore,
}

impl AcmeActor {
    fn order(&mut self, alias: String, wanted: AcmeCertificate, ctx: &mut Ctx<'_, Self>) {
        let ports = self.ports.clone();
        ctx.offload(async move { ports.order(&alias, wanted).await }, |acme, (has_certificate, is_told), _| {
            acme.core.on_ordered(has_certificate, is_told, acme.ports.clock.now());
        });
    }

    fn install(&mut self, alias: String, issue: AcmeIssue, ctx: &mut Ctx<'_, Self>) {
        let port = Arc::clone(&self.ports.orders);
        let name = alias.clone();
        let fingerprint = issue.fingerprint.clone();
        ctx.offload(async move { port.install(name, issue).await }, move |acme, answer, _| {
            match &answer {
                Ok(()) => tracing::info!(alias, fingerprint, "installed the issued certificate in this node's store"),
                Err(error) => {
                    tracing::warn!(alias, error = error.to_string(), "the issued certificate could not be stored")
                }
            }
            acme.core.on_installed(&alias, &fingerprint, answer, acme.ports.clock.now());
        });
    }
}

impl Supervised for AcmeActor {
    type Status = AcmeStatus;

    fn turn(&mut self, _cause: Cause, ctx: &mut Ctx<'_, Self>) {
        let view = self.ports.log.view();
        let is_primary = self.ports.raft.status().is_primary;
        let now = self.ports.clock.now();
        self.core.on_clock(clock_error_ms(now.unix_ms, &self.ports.beats.clocks_ms()).is_some());
        for effect in self.core.decide(&view.state, is_primary, now) {
            match effect {
                Effect::Order { alias, wanted } => self.order(alias, *wanted, ctx),
                Effect::Install { alias, issue } => self.install(alias, *issue, ctx),
            }
        }
    }

    fn status(&self) -> AcmeStatus {
        self.core.status().clone()
    }

    fn changes(&self) -> Vec<Changes> {
        vec![settings_changes(&self.ports.log)]
    }
}

/// Starts the ACME actor. It is not critical: without it, the node keeps using its current certificates.
pub fn start(
    supervisor: &Supervisor,
    ports: AcmePorts,
    config: AcmeConfig,
) -> Result<ActorHandle<AcmeStatus>, SpawnError> {
    let factory = move || AcmeActor { ports: ports.clone(), core: AcmeCore::new(config) };
    supervisor.spawn("acme", Policy::ordinary("control").with_tick(LOOK_EVERY), factory)
}
