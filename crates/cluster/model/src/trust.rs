//! The cluster's records of its nodes' certificates, of revoked certificates, and of the rotation of its secret.

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;
use crate::sealed::Sealed;

/// A local certificate in a node's store, as the node reports it. The key stays on its node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificateRecord {
    pub alias: String,
    /// The certificate chain, starting with the node's own certificate.
    pub chain_pem: String,
    /// SHA-256 of the first certificate's DER encoding, in lower-case hexadecimal.
    pub fingerprint: String,
    /// In lower-case hexadecimal, without leading zeros.
    pub serial: String,
    pub subject: String,
    pub issuer: String,
    /// Fingerprint of the issuing CA, if the node has it.
    pub authority: Option<String>,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
}

/// A certificate that is refused although its CA is trusted.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revocation {
    /// In lower-case hexadecimal, without leading zeros.
    pub serial: String,
    /// The certificate's subject, for display.
    pub subject: String,
    pub reason: String,
    pub revoked_ms: u64,
    /// The certificate's expiry time, after which the row is no longer needed.
    pub not_after_ms: u64,
}

/// A rotation of the cluster secret. Both secrets are accepted until every member has the new one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecretRotation {
    /// The fingerprint of the new secret.
    pub fingerprint: String,
    /// The fingerprint of the secret that the new one replaces.
    pub previous: String,
    /// The new secret. Empty if the nodes fetch it from each other, and once the rotation is over.
    pub sealed: Sealed,
    pub started_ms: u64,
    /// Members that have the new secret on disk and accept it; sorted.
    pub adopted: Vec<NodeId>,
    /// When the rotation finished. The old secret is rejected from then on.
    pub finished_ms: Option<u64>,
}

/// A node whose Transaction Manager an operator has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoppedTm {
    pub since_ms: u64,
}
