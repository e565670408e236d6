//! The node's TLS credentials, certificates from public CAs and the cluster secrets, as the actors see them.

use flotilla_config::parameters::TlsPort;
use flotilla_model::{
    AcmeCertificate, AcmeIssue, Authority, CertificateRecord, Command, NodeId, SecretRotation, State,
};
use futures::future::BoxFuture;
use serde::Serialize;

use super::PortError;

/// The CAs to trust and the certificates to present.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trust {
    /// The CAs that the nodes have exchanged.
    pub authorities: Vec<Authority>,
    /// `Cluster.Crypto.Alias`: the certificate presented to other nodes.
    pub alias: String,
    /// The certificate of the admin port.
    pub administration_alias: String,
    /// The certificate of the partners' port.
    pub partners_alias: String,
    /// Revoked serial numbers, in the notation of the certificate store.
    pub revoked: Vec<String>,
}

impl Trust {
    /// The alias of the certificate that a port should present.
    pub fn alias_of(&self, port: TlsPort) -> &str {
        match port {
            TlsPort::Cluster => &self.alias,
            TlsPort::Administration => &self.administration_alias,
            TlsPort::Partners => &self.partners_alias,
        }
    }

    /// The ports that present the certificate with this alias.
    pub fn ports_of(&self, alias: &str) -> Vec<TlsPort> {
        TlsPort::ALL.into_iter().filter(|port| self.alias_of(*port) == alias).collect()
    }
}

/// The active certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CredentialReport {
    pub alias: String,
    /// SHA-256 in hexadecimal.
    pub fingerprint: String,
    /// Start of validity, milliseconds since the Unix epoch.
    pub not_before_ms: u64,
    /// End of validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

/// A certificate in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredCertificate {
    /// The record that is reported to the cluster.
    pub record: CertificateRecord,
    /// When the certificate stops being accepted: its own expiry, or that of its CA.
    pub ends_ms: u64,
    /// Whether this node can renew the certificate: it was issued by an internal CA, and this node has one.
    pub is_renewable: bool,
    /// Whether the certificate is not tied to one node, so that several nodes may hold it.
    pub is_shared: bool,
}

/// The internal CA of the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnAuthority {
    /// The CA's certificate.
    pub authority: Authority,
    /// The certificate's subject, for display.
    pub subject: String,
    /// Start of validity, milliseconds since the Unix epoch.
    pub not_before_ms: u64,
    /// End of validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

/// The contents of the store: certificates with a matching key, and the internal CA.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredCredentials {
    /// Ordered by alias.
    pub certificates: Vec<StoredCertificate>,
    /// `None` if this node does not issue certificates.
    pub authority: Option<OwnAuthority>,
}

/// Stores and publishes credentials.
pub trait CredentialStore: Send + Sync + 'static {
    /// Validates and publishes the credentials, and returns the cluster certificate. If a port's new certificate is unusable, that port
    /// keeps its current one. The other ports, the trusted CAs and the revocations are still updated.
    fn publish(&self, trust: Trust) -> BoxFuture<'_, Result<CredentialReport, PortError>>;

    /// Issues and stores a new certificate for the alias, signed by this node's CA. It takes effect with the next
    /// [`CredentialStore::publish`].
    fn renew(&self, alias: String) -> BoxFuture<'_, Result<(), PortError>>;

    /// Replaces the certificate and key under this alias with the renewed ones from another node. The change takes effect with the next
    /// [`CredentialStore::publish`].
    fn adopt(&self, alias: String, from: NodeId) -> BoxFuture<'_, Result<(), PortError>>;

    /// Replaces this node's CA with a new one and keeps the old CA's certificate.
    fn renew_authority(&self) -> BoxFuture<'_, Result<(), PortError>>;

    /// Reads the store. Issuers are looked up among the CAs in `trust`.
    fn stored(&self, trust: Trust) -> BoxFuture<'_, Result<StoredCredentials, PortError>>;
}

/// A failed order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderRefusal {
    /// The reason, as given by the CA where available.
    pub reason: String,
    /// How long the CA asks clients to wait before retrying.
    pub retry_after_ms: Option<u64>,
}

/// Orders certificates and installs them in this node's store.
pub trait CertificateOrders: Send + Sync + 'static {
    /// Carries out one order. On success, the certificate is in the log.
    fn order(&self, alias: String, wanted: AcmeCertificate) -> BoxFuture<'_, Result<(), OrderRefusal>>;

    /// Installs a certificate and its key in this node's store, replacing the previous one with this alias.
    fn install(&self, alias: String, issue: AcmeIssue) -> BoxFuture<'_, Result<(), PortError>>;
}

/// The cluster secrets, on disk and in use.
pub trait SecretStore: Send + Sync + 'static {
    /// The fingerprints of the current secret and of any other secret that is also accepted.
    fn in_force(&self) -> (String, Option<String>);

    /// Unseals the new secret, writes it to disk and activates it. The old secret is still accepted.
    fn adopt(&self, rotation: SecretRotation) -> BoxFuture<'_, Result<(), PortError>>;

    /// Stops accepting the previous secret.
    fn retire(&self) -> BoxFuture<'_, Result<(), PortError>>;

    /// Builds the commands that reseal any values in the state that are not sealed with the current secret.
    fn reseal_commands(&self, state: &State) -> Result<Vec<Command>, PortError>;
}
