//! Management of an Edge by a node: pairing, sending settings, collecting reports and renewing keys.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_config::{EdgeSettings, HostPort};
use flotilla_integration_core::secret_context;
use flotilla_model::{Command, Integration, IntegrationName, PutIntegration, Sealed};
use flotilla_pki::{Fingerprint, Purpose};
use flotilla_replicated_log::ProposalError;
use tokio::time::{sleep, timeout};

use crate::identity::{Identity, PairingCode};
use crate::tunnels::{Edge, EdgeError, Edges, Endpoint, KIND, RETRY_PAUSE, SILENCE, Tunnel, unusable};
use crate::wire::{EdgeReport, Intent, PING, receive, send_byte};

const REPORT_EVERY: Duration = Duration::from_secs(1);
/// Keys do not expire, so a failed renewal is not urgent.
const RENEWAL_PAUSE: Duration = Duration::from_secs(30);

/// Why a cluster may ask an Edge for new keys.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Entitlement {
    Owner,
    /// The cluster was restored from the owner's backup.
    Restored,
    /// The cluster is the owner's promoted reserve.
    Successor,
}

/// Generates a key and also returns it as PEM.
fn new_identity() -> Result<(Identity, String), EdgeError> {
    let pem = Identity::generate().map_err(unusable)?;
    Ok((Identity::read(pem.as_bytes()).map_err(unusable)?, pem))
}

impl Edges {
    /// Pairs this cluster with an Edge using a new key, which is returned as PEM.
    pub async fn pair(&self, address: &HostPort, code: &PairingCode) -> Result<String, EdgeError> {
        let (identity, pem) = new_identity()?;
        let endpoint = Endpoint::new(address.clone(), &identity, Fingerprint::from_bytes(code.fingerprint))?;
        self.connect(&endpoint, Intent::Pair { secret: code.secret_text() }).await?;
        Ok(pem)
    }

    /// Connects once, and returns what the Edge reports.
    pub async fn test(&self, name: &IntegrationName) -> Result<String, EdgeError> {
        let testing = async {
            let state = self.log.view().state;
            let row = state.integrations.get(name).filter(|row| row.kind == KIND).ok_or(EdgeError::Unknown)?;
            let edge = self.edge(name, row)?;
            edge.report(&mut self.send_settings(&edge).await?).await
        };
        let tested = testing.await.and_then(|report| report.summary());
        self.health.note(name, &tested);
        tested
    }

    /// An older Edge refuses settings that it cannot read. It then gets the rest, so that its ports and bans stay up to date.
    async fn send_settings(&self, edge: &Edge) -> Result<Tunnel, EdgeError> {
        let intent = |settings: EdgeSettings| Intent::Control { version: edge.version, settings: Box::new(settings) };
        match self.connect(&edge.endpoint, intent(edge.settings.clone())).await {
            Err(refusal @ EdgeError::Refused(_)) if edge.settings.newer_setting().is_some() => {
                let older = intent(edge.settings.without_newer_settings());
                let (stream, welcome) = self.connect(&edge.endpoint, older).await?;
                if welcome.revision == 0 { Ok(stream) } else { Err(refusal) }
            }
            connected => Ok(connected?.0),
        }
    }

    /// Keeps the Edge's settings up to date and collects its reports. Never returns.
    pub(crate) async fn control(&self, edge: &Edge) {
        loop {
            let ended = self.collect_reports(edge).await;
            self.health.note(&edge.name, &ended);
            self.reports.lock().remove(&edge.name);
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn collect_reports(&self, edge: &Edge) -> Result<(), EdgeError> {
        let mut stream = self.send_settings(edge).await?;
        loop {
            let report = edge.report(&mut stream).await?;
            self.health.note(&edge.name, &report.summary());
            self.reports.lock().insert(edge.name.clone(), report);
            sleep(REPORT_EVERY).await;
        }
    }

    /// Renews the keys of both sides when they are due. Every node tries, and the log accepts the first renewal. Never returns.
    pub(crate) async fn keep_keys_fresh(&self, edge: &Edge) {
        let lifetime_ms = u64::from(edge.settings.renew_every_seconds) * 1000;
        loop {
            let left_ms = edge.settings.renewed_at_ms.saturating_add(lifetime_ms).saturating_sub(now_ms());
            if left_ms > 0 {
                sleep(Duration::from_millis(left_ms).min(RENEWAL_PAUSE)).await;
                continue;
            }
            if let Err(error) = self.renew(edge).await {
                tracing::warn!(edge = %edge.name, %error, "cannot renew the keys of an Edge");
            }
            sleep(RENEWAL_PAUSE).await;
        }
    }

    /// The Edge accepts the old keys until a node uses the new ones, which happens only after the log has them.
    async fn renew(&self, edge: &Edge) -> Result<(), EdgeError> {
        let state = self.log.latest().await.map_err(unusable)?.state;
        let Some(row) = state.integrations.get(&edge.name).filter(|row| row.version == edge.version) else {
            return Ok(());
        };
        match self.log.propose(self.new_keys(edge, row, Entitlement::Owner).await?).await {
            Ok(_) => tracing::info!(edge = %edge.name, "renewed the keys of an Edge"),
            Err(ProposalError::Rejected(reason)) => tracing::debug!(%reason, "an Edge was changed during its renewal"),
            Err(error) => return Err(unusable(error)),
        }
        Ok(())
    }

    /// Asks an Edge to serve this restored cluster instead of the original one. The returned command completes the takeover.
    pub async fn take_over(&self, name: &IntegrationName) -> Result<Command, EdgeError> {
        let state = self.log.latest().await.map_err(unusable)?.state;
        let row = state.integrations.get(name).filter(|row| row.kind == KIND).ok_or(EdgeError::Unknown)?;
        self.new_keys(&self.edge(name, row)?, row, Entitlement::Restored).await
    }

    /// Takes over an Edge from the cluster that this one has replaced by a promotion. Every node tries, and the log accepts the first
    /// takeover. Never returns.
    pub(crate) async fn succeed(&self, edge: &Edge) {
        let mut last_error = None;
        loop {
            let taking = async {
                let state = self.log.latest().await.map_err(unusable)?.state;
                let Some(row) = state.integrations.get(&edge.name).filter(|row| row.version == edge.version) else {
                    return Ok(());
                };
                self.log.propose(self.new_keys(edge, row, Entitlement::Successor).await?).await.map_err(unusable)?;
                tracing::info!(edge = %edge.name, "took over an Edge from the old cluster");
                Ok::<_, EdgeError>(())
            };
            let error = taking.await.err();
            if let Some(error) = error.as_ref().filter(|error| Some(*error) != last_error.as_ref()) {
                tracing::warn!(edge = %edge.name, %error, "cannot take over an Edge from the old cluster yet");
            }
            last_error = error;
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Agrees on new keys with the Edge, and returns the command that stores them.
    async fn new_keys(&self, edge: &Edge, row: &Integration, entitlement: Entitlement) -> Result<Command, EdgeError> {
        let (identity, pem) = new_identity()?;
        let takes_over = entitlement != Entitlement::Owner;
        let is_successor = entitlement == Entitlement::Successor;
        let intent = Intent::Renew { owner: identity.fingerprint(), takes_over, is_successor };
        let (_, welcome) = self.connect(&edge.endpoint, intent).await?;
        let fingerprint = welcome.renewed.ok_or_else(|| unusable("the Edge did not send a new key"))?.to_string();
        // The new keys must not count as inherited, even if the clock is behind.
        let renewed_at_ms = now_ms().max(self.restored_ms().map_or(0, |restored_ms| restored_ms + 1));
        let settings = EdgeSettings { fingerprint, renewed_at_ms, ..edge.settings.clone() };
        let key = self.secrets.current().current().derive(Purpose::SealedValues);
        let integration = Integration {
            secret: Some(Sealed(key.seal(&secret_context(&edge.name), pem.as_bytes()).map_err(unusable)?)),
            settings: serde_json::to_string(&settings).map_err(unusable)?,
            ..row.clone()
        };
        let name = edge.name.clone();
        let expected_version = Some(edge.version);
        Ok(Command::Integrations(PutIntegration { name, integration, expected_version, now_ms: now_ms() }))
    }
}

impl Edge {
    async fn report(&self, stream: &mut Tunnel) -> Result<EdgeReport, EdgeError> {
        let asking = async {
            send_byte(stream, PING).await?;
            timeout(SILENCE, receive::<EdgeReport>(stream)).await?
        };
        let mut report = asking.await.map_err(|error: std::io::Error| self.endpoint.unreachable(error))?;
        if let Some(setting) = self.settings.newer_setting().filter(|_| report.revision == 0) {
            report
                .problems
                .push(format!("it is too old for the value of `{setting}`, so ports stay closed: upgrade the Edge"));
        }
        Ok(report)
    }
}

impl EdgeReport {
    fn summary(&self) -> Result<String, EdgeError> {
        if !self.problems.is_empty() {
            return Err(EdgeError::Problems(self.problems.clone()));
        }
        let refused = self.counts.forbidden.saturating_add(self.counts.over_limit);
        let warning = self.warning().map(|warning| format!("; {warning}")).unwrap_or_default();
        Ok(format!("connected; partners' connections: {} open, {refused} refused{warning}", self.counts.open))
    }

    pub(crate) fn warning(&self) -> Option<String> {
        let others = self.refused_clusters.join("; ");
        (!others.is_empty())
            .then(|| format!("it serves this cluster and refuses a second one, which should be stopped: {others}"))
    }
}
