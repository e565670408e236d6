//! The node's TLS credentials, certificates from public CAs and the cluster secrets, as the actors see them.

use async_trait::async_trait;
use flotilla_config::parameters::TlsPort;
use flotilla_model::{
    AcmeCertificate, AcmeIssue, Authority, CertificateRecord, Command, NodeId, SecretRotation, State,
};
use serde::Serialize;

/// The CAs to trust and the certificates to present.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trust {
    /// The exchanged CAs.
    pub authorities: Vec<Authority>,
    /// `Cluster.Crypto.Alias`: the certificate for the other nodes.
    pub alias: String,
    /// The certificate of the admin port.
    pub administration_alias: String,
    /// The certificate of the partners' port.
    pub partners_alias: String,
    /// Serial numbers that are no longer accepted, in the notation of the certificate store.
    pub revoked: Vec<String>,
}

impl Trust {
    /// The alias of the certificate that a port is to show.
    pub fn alias_of(&self, port: TlsPort) -> &str {
        match port {
            TlsPort::Cluster => &self.alias,
            TlsPort::Administration => &self.administration_alias,
            TlsPort::Partners => &self.partners_alias,
        }
    }

    /// The ports that show the certificate of an alias.
    pub fn ports_of(&self, alias: &str) -> Vec<TlsPort> {
        TlsPort::ALL.into_iter().filter(|port| self.alias_of(*port) == alias).collect()
    }
}

/// The certificate that is in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CredentialReport {
    /// Its alias.
    pub alias: String,
    /// SHA-256 in hexadecimal.
    pub fingerprint: String,
    /// Start of validity, milliseconds since the Unix epoch.
    pub not_before_ms: u64,
    /// End of validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

/// A certificate of the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredCertificate {
    /// The record that is reported to the cluster.
    pub record: CertificateRecord,
    /// When it stops being accepted: its own end, or that of the CA that issued it.
    pub ends_ms: u64,
    /// Whether this node can issue its successor: it comes from an internal CA, and this node has one.
    pub is_renewable: bool,
    /// The certificate names no node, so several nodes may hold it.
    pub is_shared: bool,
}

/// The internal CA of the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnAuthority {
    /// Its certificate.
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
    /// By alias.
    pub certificates: Vec<StoredCertificate>,
    /// `None`: this node issues nothing.
    pub authority: Option<OwnAuthority>,
}

/// Stores and publishes credentials.
#[async_trait]
pub trait CredentialStore: Send + Sync + 'static {
    /// Validates and publishes. If the certificate of a port is not usable the one in force stays there; the other ports follow, and whom
    /// to trust and whom to refuse takes effect all the same. Tells the certificate for the other nodes.
    async fn publish(&self, trust: Trust) -> Result<CredentialReport, String>;

    /// Issues and stores a new certificate for the alias, signed by this node's CA. It takes effect with the next
    /// [`CredentialStore::publish`].
    async fn renew(&self, alias: String) -> Result<(), String>;

    /// Takes the certificate of this alias over from another node, with its key, in place of the one that it succeeds. It takes effect
    /// with the next [`CredentialStore::publish`].
    async fn adopt(&self, alias: String, from: NodeId) -> Result<(), String>;

    /// Replaces this node's CA by a new one and keeps the certificate of the old one.
    async fn renew_authority(&self) -> Result<(), String>;

    /// Reads the store. The CAs of `trust` are those that issuers are looked for among.
    async fn stored(&self, trust: Trust) -> Result<StoredCredentials, String>;
}

/// An order that came to nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderRefusal {
    /// In the CA's words, as far as it said something.
    pub reason: String,
    /// For how long the CA asks to be left alone.
    pub retry_after_ms: Option<u64>,
}

/// Orders certificates, and puts them into this node's store.
#[async_trait]
pub trait CertificateOrders: Send + Sync + 'static {
    /// Carries out one order. When it returns without a refusal, the log has the certificate.
    async fn order(&self, alias: String, wanted: AcmeCertificate) -> Result<(), OrderRefusal>;

    /// Puts a certificate with its key into this node's store, in place of the former one of this alias.
    async fn install(&self, alias: String, issue: AcmeIssue) -> Result<(), String>;
}

/// The secrets on disk and in force.
#[async_trait]
pub trait SecretStore: Send + Sync + 'static {
    /// Fingerprint of the secret for what is made now, and of the one that is accepted besides it.
    fn in_force(&self) -> (String, Option<String>);

    /// Opens the new secret, puts it on disk and into force; the old one stays accepted.
    async fn adopt(&self, rotation: SecretRotation) -> Result<(), String>;

    /// Stops accepting the former secret.
    async fn retire(&self) -> Result<(), String>;

    /// Commands that seal values of the state under the current secret, where they use another one.
    fn seal_anew(&self, state: &State) -> Result<Vec<Command>, String>;
}
