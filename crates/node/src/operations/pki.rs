//! Operations on the keys and certificates of a running node.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use flotilla_actors::certificates::alias_in_force;
use flotilla_api::nodes::{NodeProblem, PkiAnswer, PkiRequest};
use flotilla_clock::machine_ms;
use flotilla_config::parameters::TlsPort;
use flotilla_host::pki::{PkiContext, carry_out};
use flotilla_model::{NodeId, State};
use flotilla_pki::{Fingerprint, LocalCertificate, Store};
use tokio::sync::watch;

use super::Operations;
use super::approval::PresentedCredentials;
use crate::tls_ports::PortCredentials;

/// How long to wait for the log to reflect a change, so that the caller sees it. This normally takes milliseconds, but takes longer if
/// there is no quorum.
const TOLD_WITHIN: Duration = Duration::from_secs(3);

/// The key store and the node details that PKI operations need.
pub(crate) struct Keys {
    pub(crate) store: Store,
    pub(crate) name: String,
    pub(crate) admin_url: String,
    pub(crate) root_key: flotilla_api::nodes::RootKeyFacts,
    pub(crate) node_file: PathBuf,
    pub(crate) ports: PortCredentials,
    /// Notifies the certificates actor.
    pub(crate) store_changed: watch::Sender<()>,
}

impl Operations {
    pub(super) async fn pki(&self, request: PkiRequest) -> Result<PkiAnswer, NodeProblem> {
        let state = self.consensus.view().state.clone();
        let deleted = match request.operation() {
            PkiRequest::Delete { alias } => Some(alias.clone()),
            _ => None,
        };
        if let Some((alias, port)) =
            deleted.as_ref().and_then(|alias| Some((alias, self.ports_of(&state, alias).first().copied()?)))
        {
            let parameter = self.parameter_of(&state, port);
            let problem = format!("node {} presents the certificate {alias}: {parameter} selects it", self.node);
            return Err(NodeProblem::with_code(409, "certificate-in-use", problem)
                .remedy("switch the alias first, or renew the certificate"));
        }
        // Pending requests are not reported to the cluster.
        let is_change = !matches!(
            request.operation(),
            PkiRequest::Export { .. }
                | PkiRequest::Requests
                | PkiRequest::Request(_)
                | PkiRequest::DeleteRequest { .. }
        );
        let answer = self.in_store(request, &state).await?;
        if is_change {
            self.keys.store_changed.send_replace(());
            self.wait_until_logged(&answer, deleted).await;
        }
        Ok(answer)
    }

    /// The ports on which this node should present the certificate with this alias.
    fn ports_of(&self, state: &State, alias: &str) -> Vec<TlsPort> {
        TlsPort::ALL.into_iter().filter(|port| alias_in_force(state, self.node, *port) == alias).collect()
    }

    /// The parameter that selects a port's certificate: the port's own parameter, or the cluster's.
    fn parameter_of(&self, state: &State, port: TlsPort) -> &'static str {
        let is_own = alias_in_force(state, self.node, port) != alias_in_force(state, self.node, TlsPort::Cluster);
        if is_own { port.parameter() } else { TlsPort::Cluster.parameter() }
    }

    async fn in_store(&self, request: PkiRequest, state: &Arc<State>) -> Result<PkiAnswer, NodeProblem> {
        let (node, store, name) = (self.node, self.keys.store.clone(), self.keys.name.clone());
        let shown =
            PresentedCredentials { node, ports: self.keys.ports.clone(), admin_url: self.keys.admin_url.clone() };
        let uses = TlsPort::ALL.map(|port| (port, alias_in_force(state, node, port)));
        let internal = state.trust.authorities().values().filter(|row| row.node.is_some());
        let internal: Vec<Fingerprint> = internal.filter_map(|row| row.fingerprint.parse().ok()).collect();
        if let PkiRequest::RenewAuthority(request) = request.operation() {
            shown.approve_authority(request, &internal)?;
        }
        let job = move || {
            let approve = |local: &LocalCertificate| {
                let is_its = |(port, alias): &(TlsPort, String)| (alias == local.alias.as_str()).then_some(*port);
                shown.approve(local, &uses.iter().filter_map(is_its).collect::<Vec<_>>())
            };
            let around =
                PkiContext { node: Some(node.0), name: Some(name), internal, approve: &approve, now_ms: machine_ms() };
            carry_out(&store, &around, request)
        };
        let done = tokio::task::spawn_blocking(job).await;
        done.map_err(|error| NodeProblem::internal(error.to_string()))?
    }

    /// Waits, for a limited time, until the log reflects the change and this node trusts the certificates that it issues.
    async fn wait_until_logged(&self, answer: &PkiAnswer, deleted: Option<String>) {
        let deleted = deleted.map(|alias| (self.node, alias));
        let is_shown = |state: &State| match &deleted {
            Some(row) => !state.trust.certificates().contains(row),
            None => is_shown(state, self.node, answer),
        };
        let told = async {
            let mut views = self.consensus.watch();
            // This fails only when the node is stopping, and then the result is not needed.
            let _ = views.wait_for(|view| is_shown(&view.state)).await;
            let PkiAnswer::Authority { fingerprint, .. } = answer else { return };
            let Ok(fingerprint) = fingerprint.parse() else { return };
            let mut published = self.keys.ports.cluster.subscribe();
            while !self.keys.ports.cluster.current().trust().contains(fingerprint) && published.changed().await.is_ok()
            {
            }
        };
        if tokio::time::timeout(TOLD_WITHIN, told).await.is_err() {
            tracing::warn!("the log does not yet reflect the change to the certificate store");
        }
    }
}

fn is_shown(state: &State, node: NodeId, answer: &PkiAnswer) -> bool {
    match answer {
        PkiAnswer::Authority { fingerprint, .. } => {
            state.members.get(&node).is_some_and(|member| member.authority == *fingerprint)
        }
        PkiAnswer::Certificate { alias, fingerprint, .. } => {
            let row = state.trust.certificates().get(&(node, alias.clone()));
            row.is_some_and(|row| row.fingerprint == *fingerprint)
        }
        _ => true,
    }
}
