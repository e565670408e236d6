//! Certificates from ACME CAs (RFC 8555): what administrators have requested, and the progress of each request.
//!
//! One node places the order, but every node needs the results. It needs the challenge responses because a load balancer decides which node
//! the CA reaches, and it adds the certificate and key to its own store.

use serde::{Deserialize, Serialize};

use crate::sealed::Sealed;

/// How the cluster proves to the CA that it controls the names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AcmeChallenge {
    /// In a TLS handshake on the partner port (RFC 8737).
    #[default]
    TlsAlpn01,
    /// Over plain HTTP on port 80.
    Http01,
}

/// An external account binding, for CAs that require one (RFC 8555, 7.3.4).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeExternalAccount {
    pub key_id: String,
    pub key: Sealed,
}

/// The settings that an administrator chooses for an ACME certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeSettings {
    /// The URL of the CA's ACME directory.
    pub directory_url: String,
    /// Contact email addresses for the CA.
    pub contacts: Vec<String>,
    /// DNS names and IP addresses.
    pub names: Vec<String>,
    pub challenge: AcmeChallenge,
    pub external_account: Option<AcmeExternalAccount>,
}

/// The response to the CA's challenge for one name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeAnswer {
    pub name: String,
    pub token: String,
    /// Not a secret: it is served publicly for the CA.
    pub key_authorization: String,
}

/// An issued certificate.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeIssue {
    /// The settings that the certificate was ordered with.
    pub directory_url: String,
    pub names: Vec<String>,
    /// The certificate, followed by its chain.
    pub chain_pem: String,
    /// The private key in PEM format.
    pub key: Sealed,
    /// SHA-256 of the certificate, in lower-case hexadecimal.
    pub fingerprint: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
}

/// The failed orders since the last successful one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeFailure {
    pub count: u32,
    /// The CA's explanation of the last failure.
    pub reason: String,
    pub failed_ms: u64,
    /// The earliest time for the next order.
    pub next_ms: u64,
}

/// A certificate that the cluster orders and renews.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcmeCertificate {
    pub settings: AcmeSettings,
    /// Incremented by each change that an administrator makes. Results of orders started before the change are rejected.
    pub version: u64,
    /// The account with the CA, which has its own key.
    pub account: Option<Sealed>,
    /// The challenge responses for the order in progress.
    pub answers: Vec<AcmeAnswer>,
    pub issue: Option<AcmeIssue>,
    pub failure: Option<AcmeFailure>,
    /// An administrator has requested a renewal although the certificate is still valid.
    pub is_renewal_asked: bool,
}

/// The change made by [`crate::Command::ChangeAcmeCertificate`]. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AcmeChange {
    /// An administrator requests a certificate, or changes its settings.
    Configure(AcmeSettings),
    /// An administrator requests an immediate renewal.
    Renew,
    /// An administrator stops the renewals. Issued certificates stay in the nodes' stores.
    Forget,
    /// From the primary: the account that was created at the CA.
    Account { version: u64, account: Sealed },
    /// From the primary: the responses to the CA's challenges.
    Answers { version: u64, answers: Vec<AcmeAnswer> },
    /// From the primary: the issued certificate.
    Issued { version: u64, issue: Box<AcmeIssue> },
    /// From the primary: an order failed.
    Failed { version: u64, reason: String, next_ms: u64 },
    /// During a rotation of the cluster secret: the same value, sealed under the new key.
    Seal { former: Sealed, secret: Sealed },
}

impl AcmeCertificate {
    /// Everything in the row that is sealed under the cluster secret.
    pub fn sealed(&self) -> impl Iterator<Item = &Sealed> {
        let external = self.settings.external_account.as_ref().map(|external| &external.key);
        external.into_iter().chain(&self.account).chain(self.issue.as_ref().map(|issue| &issue.key))
    }

    pub(crate) fn sealed_mut(&mut self) -> impl Iterator<Item = &mut Sealed> {
        let external = self.settings.external_account.as_mut().map(|external| &mut external.key);
        external.into_iter().chain(&mut self.account).chain(self.issue.as_mut().map(|issue| &mut issue.key))
    }
}
