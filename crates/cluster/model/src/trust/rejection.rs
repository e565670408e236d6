//! The rejections that concern the cluster's certificates and keys.

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// A rejection that concerns the cluster's certificates and keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TrustRejection {
    #[error("a node can report at most {limit} certificates of {bytes} bytes each")]
    TooManyCertificates { limit: u64, bytes: u64 },
    #[error("the certificate with serial {serial} is already revoked")]
    AlreadyRevoked { serial: String },
    #[error("at most {limit} certificates can be revoked at a time")]
    TooManyRevocations { limit: u64 },
    #[error("CA {fingerprint} is not trusted")]
    NoSuchAuthority { fingerprint: String },
    #[error("CA {fingerprint} is the current CA of node {node}: renew the node's CA first")]
    AuthorityOfMember { fingerprint: String, node: NodeId },
    #[error(
        "the CA {fingerprint} has signed {alias:?} of node {node}, which is still valid: renew that certificate first, or force the removal"
    )]
    AuthorityInUse { fingerprint: String, node: NodeId, alias: String },
    #[error("at most {limit} CAs can be trusted")]
    TooManyAuthorities { limit: u64 },
    #[error("a change of the cluster secret has been in progress since {started_ms}")]
    RotationUnderWay { started_ms: u64 },
    #[error("no change of the cluster secret to {fingerprint} is in progress")]
    NoRotation { fingerprint: String },
    #[error("node {node} does not have the new cluster secret yet")]
    SecretNotAdopted { node: NodeId },
    #[error("there is no ACME certificate {alias:?}: see 'flotilla acme list'")]
    NoSuchAcmeCertificate { alias: String },
    #[error("the cluster has reached its limit of {limit} ACME certificates")]
    TooManyAcmeCertificates { limit: u64 },
    #[error("the ACME data exceeds {limit} bytes in total")]
    AcmeTextTooLong { limit: u64 },
    #[error("the last host key cannot be removed: add another one first")]
    LastSshHostKey,
}
