//! Validates reported certificates in the same way as the nodes' TLS handshakes.

use std::time::Duration;

use flotilla_api::{CertificateView, from_ms};
use flotilla_config::parameters::{Parameters, TlsPort};
use flotilla_model::{CertificateRecord, NodeId, State};
use flotilla_pki::{CertificateInfo, HttpsChain, TrustStore, parse_chain_pem};

/// A snapshot of the cluster's trust settings.
pub(crate) struct Verdicts<'a> {
    state: &'a State,
    trust: TrustStore,
    now_ms: u64,
}

impl<'a> Verdicts<'a> {
    pub(crate) fn new(state: &'a State, now_ms: u64) -> Self {
        let mut trust = TrustStore::new();
        for authority in state.trust.authorities().values() {
            // No node trusts a CA whose certificate cannot be parsed.
            if trust.add_pem(authority.certificate_pem.as_bytes()).is_err() {
                tracing::warn!(
                    fingerprint = authority.fingerprint,
                    "cannot parse a CA certificate from the replicated log"
                );
            }
        }
        Self { state, trust, now_ms }
    }

    /// Returns the reason why a node cannot present a certificate on a port, or `None` if it can. On the cluster port, the other nodes
    /// validate the certificate. HTTPS clients have their own trust stores, and do not require the certificate to allow client
    /// authentication.
    pub(crate) fn refusal(&self, node: NodeId, record: &CertificateRecord, port: TlsPort) -> Option<String> {
        let Ok(chain) = parse_chain_pem(record.chain_pem.as_bytes()) else {
            return Some("cannot be read".to_owned());
        };
        let Some(Ok(info)) = chain.first().map(|leaf| CertificateInfo::read(leaf)) else {
            return Some("cannot be read".to_owned());
        };
        if self.is_revoked(&record.serial) {
            return Some(format!("is revoked (serial {})", record.serial));
        }
        if record.not_after_ms <= self.now_ms {
            return Some(format!("expired at {}", from_ms(record.not_after_ms)));
        }
        if record.not_before_ms > self.now_ms {
            return Some(format!("is not valid before {}", from_ms(record.not_before_ms)));
        }
        if let Some(other) = info.node_id.filter(|bound| *bound != node.0) {
            return Some(format!("is bound to node {other}"));
        }
        let needed: &[&str] = if port == TlsPort::Cluster { &["server", "client"] } else { &["server"] };
        if let Some(missing) = needed.iter().find(|usage| !info.usages.iter().any(|it| it == *usage)) {
            return Some(format!("is not for {missing}s"));
        }
        if self.trust.issuer_of(&chain, self.now_ms).is_some() {
            return None;
        }
        if port == TlsPort::Cluster {
            return Some(format!("comes from a CA that the cluster does not trust ({})", record.issuer));
        }
        let is_sound = HttpsChain(&chain).is_sound(self.now_ms);
        (!is_sound).then(|| "comes with CA certificates that did not issue it or have expired".to_owned())
    }

    pub(crate) fn is_revoked(&self, serial: &str) -> bool {
        self.state.trust.revocations().contains(&serial.to_owned())
    }

    /// The ports on which the node is configured to present this certificate.
    pub(crate) fn uses(&self, node: NodeId, alias: &str) -> Vec<TlsPort> {
        if !self.state.members.contains(&node) {
            return Vec::new();
        }
        TlsPort::ALL.into_iter().filter(|port| alias_of(self.state, node, *port) == alias).collect()
    }

    pub(crate) fn describe(&self, node: NodeId, record: &CertificateRecord, with_chain: bool) -> CertificateView {
        let chain = parse_chain_pem(record.chain_pem.as_bytes()).unwrap_or_default();
        let info = chain.first().and_then(|leaf| CertificateInfo::read(leaf).ok());
        let (names, key, usages, bound_to) = match info {
            Some(info) => (info.names, info.key, info.usages, info.node_id.map(NodeId)),
            None => (Vec::new(), String::new(), Vec::new(), None),
        };
        let uses = self.uses(node, &record.alias);
        // An unused certificate is validated as if it were presented on the cluster port.
        let judges = if uses.is_empty() { vec![TlsPort::Cluster] } else { uses.clone() };
        let names_of = |ports: &[TlsPort]| ports.iter().map(|port| port.name().to_owned()).collect();
        let good_for: Vec<TlsPort> =
            TlsPort::ALL.into_iter().filter(|port| self.refusal(node, record, *port).is_none()).collect();
        CertificateView {
            node: Some(node),
            alias: record.alias.clone(),
            subject: record.subject.clone(),
            issuer: record.issuer.clone(),
            serial: record.serial.clone(),
            fingerprint: record.fingerprint.clone(),
            authority: record.authority.clone(),
            not_before: from_ms(record.not_before_ms),
            not_after: from_ms(record.not_after_ms),
            names,
            bound_to,
            key,
            usages,
            is_in_use: !uses.is_empty(),
            ports: names_of(&uses),
            good_for: names_of(&good_for),
            is_revoked: self.is_revoked(&record.serial),
            refusal: judges.into_iter().find_map(|port| self.refusal(node, record, port)),
            chain_pem: with_chain.then(|| record.chain_pem.clone()),
        }
    }
}

/// The alias of the certificate that a node is configured to present on a port.
pub(super) fn alias_of(state: &State, node: NodeId, port: TlsPort) -> String {
    alias_by(state, node, port, |name| state.parameters.effective(name, Some(node)).map(|row| row.value.clone()))
}

/// Like [`alias_of`], but takes the parameter values from `value` instead of using the current ones.
pub(super) fn alias_by(state: &State, node: NodeId, port: TlsPort, value: impl Fn(&str) -> Option<String>) -> String {
    let is_witness = state.members.get(&node).is_some_and(|member| member.is_witness());
    Parameters(value).crypto_alias(port, is_witness)
}

/// How long a revocation is kept if the certificate's expiry is unknown. This exceeds the lifetime of any certificate that we issue.
pub(crate) const UNKNOWN_END: Duration = Duration::from_secs(10 * 366 * 86_400);
