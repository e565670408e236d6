//! Certificates from ACME CAs.

use crate::acme::{AcmeCertificate, AcmeChange, AcmeFailure, AcmeSettings};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

/// Each certificate needs an order every few weeks, and orders are placed one at a time.
const CERTIFICATES_MAX: usize = 32;
/// The size limit for the texts in one change. The longest is a certificate chain.
const TEXTS_MAX_BYTES: usize = 64 << 10;

impl State {
    pub(super) fn change_acme_certificate(
        &mut self,
        alias: &String,
        change: &AcmeChange,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if length_of(change) > TEXTS_MAX_BYTES {
            return Err(Rejection::AcmeTextTooLong { limit: TEXTS_MAX_BYTES as u64 });
        }
        if let AcmeChange::Configure(settings) = change {
            return self.configure_acme_certificate(alias, settings, now_ms);
        }
        let missing = || Rejection::NoSuchAcmeCertificate { alias: alias.clone() };
        let row = self.acme_certificates.get(alias).ok_or_else(missing)?;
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
            self.acme_certificates.remove(alias);
            return Ok(Outcome::Done);
        }
        self.advance_clock(now_ms);
        let clock_ms = self.header.clock_ms;
        self.acme_certificates.update(alias, |row| change_row(row, change, clock_ms));
        Ok(Outcome::Done)
    }

    fn configure_acme_certificate(
        &mut self,
        alias: &String,
        settings: &AcmeSettings,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let known = self.acme_certificates.get(alias).cloned();
        if known.is_none() && self.acme_certificates.len() >= CERTIFICATES_MAX {
            return Err(Rejection::TooManyAcmeCertificates { limit: CERTIFICATES_MAX as u64 });
        }
        self.advance_clock(now_ms);
        let version = self.next_version();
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
        self.acme_certificates.insert(alias.clone(), row);
        Ok(Outcome::Version(version))
    }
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
