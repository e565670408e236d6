//! The shell of the certificates actor.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{Command, NodeId};
use tokio::sync::watch;

use super::core::{CertificatesConfig, CertificatesCore, Effect};
use super::expiry::Warning;
use super::status::CertificatesStatus;
use crate::failover::Heartbeats;
use crate::ports::{
    Changes, Clock, CredentialReport, CredentialStore, PortError, ReplicatedLog, Trust, changes, settings_changes,
};
use crate::supervision::{ActorHandle, Cause, Ctx, Policy, SpawnError, Supervised, Supervisor};
use crate::ticker::{clock_error_ms, jump_max_ms};

/// The tick is short because retry pauses and the shortest certificate lifetimes are measured in seconds.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The credential store writes a few small files and generates at most one key, which takes a few seconds for RSA. A disk that hangs for
/// longer than this counts as a failure.
const JOB_TIMEOUT: Duration = Duration::from_secs(60);

/// The dependencies of the certificates actor.
#[derive(Clone)]
pub struct CertificatesPorts {
    pub log: Arc<dyn ReplicatedLog>,
    /// Where credentials are stored and published.
    pub store: Arc<dyn CredentialStore>,
    /// Signals that another component has written to the store. The credentials are then published again, even if the alias is unchanged,
    /// and the store is reported to the log.
    pub store_changed: watch::Receiver<()>,
    pub clock: Arc<dyn Clock>,
    /// The peers' heartbeats, which carry their clocks.
    pub beats: Heartbeats,
}

struct CertificatesActor {
    ports: CertificatesPorts,
    core: CertificatesCore,
}

impl CertificatesActor {
    fn carry_out(&mut self, effect: Effect, ctx: &mut Ctx<'_, Self>) {
        match effect {
            Effect::Publish(trust) => self.publish(trust, ctx),
            Effect::RenewCertificate(alias) => self.renew(alias, None, ctx),
            Effect::AdoptCertificate(alias, from) => self.renew(alias, Some(from), ctx),
            Effect::RenewAuthority => self.renew_authority(ctx),
            Effect::Inspect(trust) => self.inspect(trust, ctx),
            Effect::Report(commands) => self.report(commands, ctx),
            Effect::Warn(warning, events) => self.warn(&warning, events, ctx),
        }
    }

    fn warn(&self, warning: &Warning, events: Vec<Command>, ctx: &mut Ctx<'_, Self>) {
        tracing::warn!(
            name = warning.name,
            fingerprint = warning.fingerprint,
            not_after_ms = warning.not_after_ms,
            renewable = warning.is_renewable,
            days_left = warning.expiry.days_left,
            is_expired = warning.expiry.is_expired,
            "a certificate is about to expire or has expired"
        );
        if events.is_empty() {
            return;
        }
        let log = Arc::clone(&self.ports.log);
        // Best effort: the warning above and the metrics carry the same information, and the next threshold triggers another event.
        ctx.offload(in_time(async move { propose(&*log, &events).await }), |_, answer, _| {
            if let Err(error) = answer {
                tracing::warn!(error = error.to_string(), "the certificate expiry event could not be published");
            }
        });
    }

    fn publish(&mut self, trust: Trust, ctx: &mut Ctx<'_, Self>) {
        let store = Arc::clone(&self.ports.store);
        let alias = trust.alias.clone();
        let authorities = trust.authorities.len();
        let revoked = trust.revoked.len();
        ctx.offload(in_time(async move { store.publish(trust).await }), move |certificates, answer, _| {
            match &answer {
                Ok(CredentialReport { fingerprint, .. }) => {
                    tracing::info!(alias, fingerprint, authorities, revoked, "credentials are now active");
                }
                Err(error) => {
                    tracing::warn!(
                        alias,
                        error = error.to_string(),
                        "the new credentials were rejected; the previous ones remain active"
                    )
                }
            }
            certificates.core.on_published(answer, certificates.ports.clock.machine_now());
        });
    }

    /// Reissues the certificate, or adopts it from a node that has already done so.
    fn renew(&mut self, alias: String, from: Option<NodeId>, ctx: &mut Ctx<'_, Self>) {
        let store = Arc::clone(&self.ports.store);
        let name = alias.clone();
        let job = async move {
            match from {
                Some(from) => store.adopt(name, from).await,
                None => store.renew(name).await,
            }
        };
        ctx.offload(in_time(job), move |certificates, answer, _| {
            let from = from.map(|from| from.0);
            match &answer {
                Ok(()) => tracing::info!(alias, from, "the certificate was renewed"),
                Err(error) => {
                    tracing::warn!(alias, from, error = error.to_string(), "the certificate could not be renewed")
                }
            }
            certificates.core.on_renewed(answer, certificates.ports.clock.machine_now());
        });
    }

    fn renew_authority(&mut self, ctx: &mut Ctx<'_, Self>) {
        let store = Arc::clone(&self.ports.store);
        ctx.offload(in_time(async move { store.renew_authority().await }), move |certificates, answer, _| {
            match &answer {
                Ok(()) => tracing::info!("this node's CA was renewed; the previous CA remains trusted"),
                Err(error) => tracing::warn!(error = error.to_string(), "this node's CA could not be renewed"),
            }
            certificates.core.on_authority_renewed(answer, certificates.ports.clock.machine_now());
        });
    }

    fn inspect(&mut self, trust: Trust, ctx: &mut Ctx<'_, Self>) {
        let store = Arc::clone(&self.ports.store);
        ctx.offload(in_time(async move { store.stored(trust).await }), move |certificates, answer, _| {
            if let Err(error) = &answer {
                tracing::warn!(error = error.to_string(), "the certificate store cannot be read");
            }
            certificates.core.on_inspected(answer, certificates.ports.clock.machine_now());
        });
    }

    fn report(&mut self, commands: Vec<Command>, ctx: &mut Ctx<'_, Self>) {
        let log = Arc::clone(&self.ports.log);
        ctx.offload(in_time(async move { propose(&*log, &commands).await }), move |certificates, answer, _| {
            if let Err(error) = &answer {
                tracing::debug!(error = error.to_string(), "this node's certificates are not yet recorded in the log");
            }
            certificates.core.on_reported(answer, certificates.ports.clock.machine_now());
        });
    }
}

async fn propose(log: &dyn ReplicatedLog, commands: &[Command]) -> Result<(), PortError> {
    let applied = log.propose_many(commands).await?;
    applied.answers.into_iter().try_for_each(|answer| answer.map(drop).map_err(PortError::from))
}

async fn in_time<T>(job: impl Future<Output = Result<T, PortError>>) -> Result<T, PortError> {
    match tokio::time::timeout(JOB_TIMEOUT, job).await {
        Ok(answer) => answer,
        Err(_elapsed) => Err(format!("timed out after {JOB_TIMEOUT:?}").into()),
    }
}

impl Supervised for CertificatesActor {
    type Status = CertificatesStatus;

    fn turn(&mut self, _cause: Cause, ctx: &mut Ctx<'_, Self>) {
        let now = self.ports.clock.machine_now();
        if self.ports.store_changed.has_changed().unwrap_or(false) {
            self.ports.store_changed.mark_unchanged();
            self.core.on_store_changed();
        }
        let state = self.ports.log.view().state;
        let has_jumped = now.unix_ms.abs_diff(self.ports.clock.unix_ms()) > jump_max_ms(&state)
            || state.clock_doubt() == Some(flotilla_model::ClockDoubt::Jumped);
        self.core.on_clock(has_jumped || clock_error_ms(now.unix_ms, &self.ports.beats.clocks_ms()).is_some());
        for effect in self.core.decide(&state, now) {
            self.carry_out(effect, ctx);
        }
    }

    fn status(&self) -> CertificatesStatus {
        self.core.status().clone()
    }

    fn changes(&self) -> Vec<Changes> {
        vec![settings_changes(&self.ports.log), changes(self.ports.store_changed.clone())]
    }
}

/// Starts the certificates actor. It is not critical: without it, the node keeps using its current credentials.
pub fn start(
    supervisor: &Supervisor,
    ports: CertificatesPorts,
    config: CertificatesConfig,
) -> Result<ActorHandle<CertificatesStatus>, SpawnError> {
    let factory = move || CertificatesActor { ports: ports.clone(), core: CertificatesCore::new(config) };
    supervisor.spawn("certificates", Policy::ordinary("control").with_tick(LOOK_EVERY), factory)
}
