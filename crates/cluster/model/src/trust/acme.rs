//! Certificates from ACME CAs (RFC 8555): what administrators have requested, and the progress of each request.
//!
//! One node places the order, but every node needs the results. It needs the challenge responses because a load balancer decides which node
//! the CA reaches, and it adds the certificate and key to its own store.

use serde::{Deserialize, Serialize};

use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{AcmeTextTooLong, NoSuchAcmeCertificate, TooManyAcmeCertificates};

/// Each certificate needs an order every few weeks, and orders are placed one at a time.
const CERTIFICATES_MAX: usize = 32;
/// The size limit for the texts in one change. The longest is a certificate chain.
const TEXTS_MAX_BYTES: usize = 64 << 10;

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

/// The change made by [`crate::TrustCommand::ChangeAcmeCertificate`]. Persisted: variants are only added, at the end.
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

pub(super) fn change_acme_certificate(
    state: &mut State,
    alias: &String,
    change: &AcmeChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if length_of(change) > TEXTS_MAX_BYTES {
        return Err(AcmeTextTooLong { limit: TEXTS_MAX_BYTES as u64 }.into());
    }
    if let AcmeChange::Configure(settings) = change {
        return configure_acme_certificate(state, alias, settings, now_ms);
    }
    let missing = || Rejection::Trust(NoSuchAcmeCertificate { alias: alias.clone() });
    let row = state.trust.acme_certificates.get(alias).ok_or_else(missing)?;
    if let Some(expected) = version_of(change).filter(|expected| *expected != row.version) {
        return Err(Rejection::VersionConflict { expected, actual: row.version });
    }
    // The row has changed in the meantime and no longer contains the value to reseal.
    if let AcmeChange::Seal { former, .. } = change
        && !row.sealed().any(|sealed| sealed == former)
    {
        return Err(missing());
    }
    if let AcmeChange::Forget = change {
        state.trust.acme_certificates.remove(alias);
        return Ok(Outcome::Done);
    }
    state.advance_clock(now_ms);
    let clock_ms = state.header.clock_ms;
    state.trust.acme_certificates.update(alias, |row| change_row(row, change, clock_ms));
    Ok(Outcome::Done)
}

fn configure_acme_certificate(
    state: &mut State,
    alias: &String,
    settings: &AcmeSettings,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let known = state.trust.acme_certificates.get(alias).cloned();
    if known.is_none() && state.trust.acme_certificates.len() >= CERTIFICATES_MAX {
        return Err(TooManyAcmeCertificates { limit: CERTIFICATES_MAX as u64 }.into());
    }
    state.advance_clock(now_ms);
    let version = state.next_version();
    let known = known.unwrap_or_default();
    let is_same_account = known.settings.directory_url == settings.directory_url
        && known.settings.external_account == settings.external_account;
    let row = AcmeCertificate {
        settings: settings.clone(),
        version,
        account: known.account.filter(|_| is_same_account),
        issue: known.issue,
        // New settings presumably fix the last failure, so the order is tried immediately.
        ..AcmeCertificate::default()
    };
    state.trust.acme_certificates.insert(alias.clone(), row);
    Ok(Outcome::Version(version))
}

fn change_row(row: &mut AcmeCertificate, change: &AcmeChange, clock_ms: u64) {
    match change {
        AcmeChange::Renew => {
            row.is_renewal_asked = true;
            row.failure = None;
        }
        AcmeChange::Account { account, .. } => row.account = Some(account.clone()),
        AcmeChange::Answers { answers, .. } => row.answers.clone_from(answers),
        AcmeChange::Issued { issue, .. } => {
            row.issue = Some((**issue).clone());
            row.answers.clear();
            row.failure = None;
            row.is_renewal_asked = false;
        }
        AcmeChange::Failed { reason, next_ms, .. } => {
            row.answers.clear();
            let count = row.failure.as_ref().map_or(0, |failure| failure.count).saturating_add(1);
            row.failure = Some(AcmeFailure { count, reason: reason.clone(), failed_ms: clock_ms, next_ms: *next_ms });
        }
        AcmeChange::Seal { former, secret } => {
            row.sealed_mut().filter(|sealed| *sealed == former).for_each(|sealed| *sealed = secret.clone());
        }
        AcmeChange::Configure(_) | AcmeChange::Forget => {}
    }
}

fn version_of(change: &AcmeChange) -> Option<u64> {
    match change {
        AcmeChange::Account { version, .. }
        | AcmeChange::Answers { version, .. }
        | AcmeChange::Issued { version, .. }
        | AcmeChange::Failed { version, .. } => Some(*version),
        _ => None,
    }
}

fn length_of(change: &AcmeChange) -> usize {
    let all = |texts: &[String]| texts.iter().map(String::len).sum::<usize>();
    match change {
        AcmeChange::Configure(settings) => {
            let external = settings.external_account.as_ref();
            let external = external.map_or(0, |external| external.key_id.len() + external.key.0.len());
            settings.directory_url.len() + all(&settings.contacts) + all(&settings.names) + external
        }
        AcmeChange::Account { account, .. } => account.0.len(),
        AcmeChange::Answers { answers, .. } => {
            answers.iter().map(|it| it.name.len() + it.token.len() + it.key_authorization.len()).sum()
        }
        AcmeChange::Issued { issue, .. } => issue.chain_pem.len() + issue.key.0.len() + all(&issue.names),
        AcmeChange::Failed { reason, .. } => reason.len(),
        AcmeChange::Seal { secret, .. } => secret.0.len(),
        AcmeChange::Renew | AcmeChange::Forget => 0,
    }
}
