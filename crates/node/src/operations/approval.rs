//! Whether a certificate may take the place of one that this node shows: the other nodes must accept it, and operators must get in as before.

use flotilla_admin::nodes::NodeProblem;
use flotilla_client::api::RenewAuthority;
use flotilla_config::parameters::TlsPort;
use flotilla_model::NodeId;
use flotilla_pki::{Credentials, CredentialsParts, Fingerprint, HttpsChain, KeyAlgorithm, LocalCertificate};
use reqwest::Url;

use crate::tls_ports::PortCredentials;

/// The credentials that the node's ports currently present, with the node's id and admin URL.
pub(super) struct Shown {
    pub(super) node: NodeId,
    pub(super) ports: PortCredentials,
    pub(super) admin_url: String,
}

impl Shown {
    /// Judges a certificate that these ports would show.
    pub(super) fn approve(&self, local: &LocalCertificate, ports: &[TlsPort]) -> Result<(), NodeProblem> {
        if ports.is_empty() {
            return Ok(());
        }
        let next = self.credentials(local, ports)?;
        let chain = &next.parts().local.chain;
        ports.iter().try_for_each(|port| self.keeps_people(*port, HttpsChain(chain)))
    }

    /// Judges the key of a new CA: it will sign the next certificates that people see, if CAs of nodes (`internal`) have signed those of now.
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
            .mend("take a key of another kind, or give Admin.Crypto.Alias and Gateway.Crypto.Alias certificates of another CA"))
    }

    fn credentials(&self, local: &LocalCertificate, ports: &[TlsPort]) -> Result<Credentials, NodeProblem> {
        let current = self.ports.cluster.current();
        let (trust, revoked) = (current.trust().clone(), current.revoked().clone());
        let parts = CredentialsParts { local: local.clone(), trust, revoked };
        if !ports.contains(&TlsPort::Cluster) {
            let made = Credentials::for_https(parts);
            return made.map_err(|error| NodeProblem::with_code(409, "certificate-untrusted", error.to_string()));
        }
        Credentials::new(parts).map_err(|error| {
            let problem = format!("{error}; node {} would be cut off with it", self.node);
            NodeProblem::with_code(409, "certificate-untrusted", problem)
                .mend("have the cluster trust its CA first: flotilla ca import")
        })
    }

    /// Nobody may lose access by it who has access now.
    fn keeps_people(&self, port: TlsPort, next: HttpsChain<'_>) -> Result<(), NodeProblem> {
        if port == TlsPort::Cluster {
            return Ok(());
        }
        let current = self.ports.of(port).current();
        let (alias, now) = (current.alias(), HttpsChain(&current.parts().local.chain));
        let refused = |reason: String| {
            let problem =
                format!("the port for {} of node {} shows the certificate {alias}; {reason}", port.name(), self.node);
            NodeProblem::with_code(409, "certificate-in-use", problem)
        };
        if now.is_for_browsers() && !next.is_for_browsers() {
            let reason = "the new one has a key or a signature with Ed25519, which browsers do not support".to_owned();
            return Err(refused(reason).mend("take a key of another kind, and a CA with such a key"));
        }
        let url = Url::parse(&self.admin_url).ok().filter(|_| port == TlsPort::Administration);
        match url.as_ref().and_then(Url::host_str) {
            Some(host) if now.is_for_host(host) && !next.is_for_host(host) => {
                let reason = format!("the new one does not name {host}, by which operators reach the node");
                Err(refused(reason).mend(format!("name it too: --san {host}")))
            }
            _ => Ok(()),
        }
    }
}
