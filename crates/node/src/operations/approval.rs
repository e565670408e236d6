//! Checks whether a certificate may replace one that this node presents. The other nodes must accept it, and operators must keep their
//! access.

use flotilla_api::RenewAuthority;
use flotilla_api::nodes::NodeProblem;
use flotilla_config::parameters::TlsPort;
use flotilla_model::NodeId;
use flotilla_pki::{Credentials, CredentialsParts, Fingerprint, HttpsChain, KeyAlgorithm, LocalCertificate};
use reqwest::Url;

use crate::tls_ports::PortCredentials;

/// The credentials that the node's ports currently present, with the node's id and admin URL.
pub(super) struct PresentedCredentials {
    pub(super) node: NodeId,
    pub(super) ports: PortCredentials,
    pub(super) admin_url: String,
}

impl PresentedCredentials {
    /// Checks a certificate that these ports would present.
    pub(super) fn approve(&self, local: &LocalCertificate, ports: &[TlsPort]) -> Result<(), NodeProblem> {
        if ports.is_empty() {
            return Ok(());
        }
        let next = self.credentials(local, ports)?;
        let chain = &next.parts().local.chain;
        ports.iter().try_for_each(|port| self.keeps_people(*port, HttpsChain(chain)))
    }

    /// Checks the key of a new CA. If node CAs (`internal`) signed the certificates that browsers see, the new CA will sign their
    /// replacements.
    pub(super) fn approve_authority(
        &self,
        request: &RenewAuthority,
        internal: &[Fingerprint],
    ) -> Result<(), NodeProblem> {
        let is_affected = |port: &TlsPort| {
            let shown = self.ports.of(*port).current();
            let chain = &shown.parts().local.chain;
            let is_internal = chain.last().is_some_and(|authority| internal.contains(&Fingerprint::of(authority)));
            *port != TlsPort::Cluster && is_internal && HttpsChain(chain).is_for_browsers()
        };
        if request.algorithm != Some(KeyAlgorithm::Ed25519) || !TlsPort::ALL.iter().any(is_affected) {
            return Ok(());
        }
        let problem = "browsers do not support Ed25519, and would refuse the certificates that this CA issues next";
        Err(NodeProblem::wrong_state(problem)
            .remedy("use a different key type, or set Admin.Crypto.Alias and Gateway.Crypto.Alias to certificates from another CA"))
    }

    fn credentials(&self, local: &LocalCertificate, ports: &[TlsPort]) -> Result<Credentials, NodeProblem> {
        let current = self.ports.cluster.current();
        let trust = current.trust().clone();
        let revoked = current.revoked().clone();
        let parts = CredentialsParts { local: local.clone(), trust, revoked };
        if !ports.contains(&TlsPort::Cluster) {
            let made = Credentials::for_https(parts);
            return made.map_err(|error| NodeProblem::with_code(409, "certificate-untrusted", error.to_string()));
        }
        Credentials::new(parts).map_err(|error| {
            let problem = format!("{error}; node {} would be cut off by this certificate", self.node);
            NodeProblem::with_code(409, "certificate-untrusted", problem)
                .remedy("make the cluster trust its CA first: flotilla ca import")
        })
    }

    /// Checks that the change would not lock out any user who has access now.
    fn keeps_people(&self, port: TlsPort, next: HttpsChain<'_>) -> Result<(), NodeProblem> {
        if port == TlsPort::Cluster {
            return Ok(());
        }
        let current = self.ports.of(port).current();
        let alias = current.alias();
        let now = HttpsChain(&current.parts().local.chain);
        let refused = |reason: String| {
            let problem = format!(
                "the port for {} of node {} presents the certificate {alias}; {reason}",
                port.name(),
                self.node
            );
            NodeProblem::with_code(409, "certificate-in-use", problem)
        };
        if now.is_for_browsers() && !next.is_for_browsers() {
            let reason = "the new one has an Ed25519 key or signature, which browsers do not support".to_owned();
            return Err(refused(reason).remedy("use a different key type, for both the certificate and its CA"));
        }
        let url = Url::parse(&self.admin_url).ok().filter(|_| port == TlsPort::Administration);
        match url.as_ref().and_then(Url::host_str) {
            Some(host) if now.is_for_host(host) && !next.is_for_host(host) => {
                let reason = format!("the new one does not name {host}, which operators use to reach the node");
                Err(refused(reason).remedy(format!("add that name: --san {host}")))
            }
            _ => Ok(()),
        }
    }
}
