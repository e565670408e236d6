//! Certificates from CAs that speak ACME (RFC 8555): what people have asked for, and how far each is.
//!
//! One node orders, and every node has to know what comes of it: the answers to the CA's questions, since a load balancer picks the
//! node that is asked, and the certificate with its key, which each node puts into its own store.

use serde::{Deserialize, Serialize};

use crate::party::Sealed;

/// How the CA is shown that the names are the cluster's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AcmeChallenge {
    /// In a TLS handshake on the partners' port (RFC 8737).
    #[default]
    TlsAlpn01,
    /// Over plain HTTP on port 80.
    Http01,
}

/// An account with the CA's operator, for CAs that ask for one (RFC 8555, 7.3.4).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeExternalAccount {
    pub key_id: String,
    pub key: Sealed,
}

/// The settings that an administrator chooses for an ACME certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeSettings {
    /// The CA's directory.
    pub directory_url: String,
    /// Addresses of mail for the CA.
    pub contacts: Vec<String>,
    /// DNS names and addresses.
    pub names: Vec<String>,
    pub challenge: AcmeChallenge,
    pub external_account: Option<AcmeExternalAccount>,
}

/// The response to the CA's challenge for one name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeAnswer {
    pub name: String,
    pub token: String,
    /// No secret: the CA reads it in public.
    pub key_authorization: String,
}

/// A certificate that was issued.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeIssue {
    /// The settings that it was ordered with.
    pub directory_url: String,
    pub names: Vec<String>,
    /// The certificate and those behind it.
    pub chain_pem: String,
    /// Its private key in PEM.
    pub key: Sealed,
    /// SHA-256 of the certificate, in lower-case hexadecimal.
    pub fingerprint: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
}

/// Orders that came to nothing since the last one that did not.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeFailure {
    /// How many.
    pub count: u32,
    /// Why the last one, in the CA's words.
    pub reason: String,
    pub failed_ms: u64,
    /// No order is made before.
    pub next_ms: u64,
}

/// A certificate that the cluster orders and renews.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AcmeCertificate {
    pub settings: AcmeSettings,
    /// Rises with each change that people make: what is reported of an order that began before is refused.
    pub version: u64,
    /// The account with the CA, which has its own key.
    pub account: Option<Sealed>,
    /// While an order is under way.
    pub answers: Vec<AcmeAnswer>,
    pub issue: Option<AcmeIssue>,
    pub failure: Option<AcmeFailure>,
    /// People want another one although this one is good.
    pub is_renewal_asked: bool,
}

/// The change made by [`crate::Command::ChangeAcmeCertificate`]. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AcmeChange {
    /// People ask for a certificate, or for another one.
    Configure(AcmeSettings),
    /// People want it renewed now.
    Renew,
    /// People want it renewed no more. What was issued stays in the nodes' stores.
    Forget,
    /// The primary: the account that was made with the CA.
    Account { version: u64, account: Sealed },
    /// The primary: what the CA will ask.
    Answers { version: u64, answers: Vec<AcmeAnswer> },
    /// The primary: there it is.
    Issued { version: u64, issue: Box<AcmeIssue> },
    /// The primary: an order came to nothing.
    Failed { version: u64, reason: String, next_ms: u64 },
    /// Within a change of the cluster secret: the same value under the new key.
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
