//! Verifies a server's host key.

use russh::keys::ssh_key::Fingerprint;
use russh::keys::{HashAlg, PublicKey, PublicKeyOrCertificate};

use crate::error::{Result, SiteError};

#[derive(Clone, Default)]
pub(crate) struct TrustedHostKeys {
    pub pinned: Vec<Fingerprint>,
    pub authorities: Vec<Fingerprint>,
}

impl TrustedHostKeys {
    pub(crate) fn parse(lines: &[String]) -> Result<Self> {
        let mut keys = Self::default();
        for (number, line) in (1..).zip(lines) {
            let (list, text) = match line.trim().strip_prefix("@cert-authority") {
                Some(rest) => (&mut keys.authorities, rest.trim()),
                None => (&mut keys.pinned, line.trim()),
            };
            list.push(parse_key(text).ok_or_else(|| {
                SiteError::Invalid(format!(
                    "the text of entry {number} is not a host key; use SHA256:…, a public key, or @cert-authority followed by a public key"
                ))
            })?);
        }
        Ok(keys)
    }

    pub(super) fn accepts(&self, host: &str, shown: &PublicKeyOrCertificate, now_seconds: u64) -> bool {
        if self.pinned.contains(&fingerprint(shown)) {
            return true;
        }
        let PublicKeyOrCertificate::Certificate(certificate) = shown else { return false };
        certificate.cert_type().is_host()
            && certificate.critical_options().is_empty()
            && certificate.valid_principals().iter().any(|name| name.eq_ignore_ascii_case(host))
            && certificate.validate_at(now_seconds, &self.authorities).is_ok()
    }
}

/// Reads a fingerprint or a public key, optionally preceded by the host column of `known_hosts`.
fn parse_key(text: &str) -> Option<Fingerprint> {
    if text.starts_with("SHA256:") {
        return text.trim_end_matches('=').parse().ok();
    }
    let after_host = || PublicKey::from_openssh(text.split_once(' ').filter(|_| !text.starts_with('@'))?.1).ok();
    Some(PublicKey::from_openssh(text).ok().or_else(after_host)?.fingerprint(HashAlg::Sha256))
}

pub(super) fn fingerprint(shown: &PublicKeyOrCertificate) -> Fingerprint {
    match shown {
        PublicKeyOrCertificate::PublicKey { key, .. } => key.fingerprint(HashAlg::Sha256),
        PublicKeyOrCertificate::Certificate(certificate) => certificate.public_key().fingerprint(HashAlg::Sha256),
    }
}

const REFUSAL: [&str; 3] = [
    "the host key of ",
    " is not trusted: the server presents ",
    " (if the partner confirms it, add it to `host_keys`)",
];

/// The reason for refusing a server. [`presented_host_keys`] reads it back, because nodes report their tests as text.
pub(super) fn not_trusted(host: &str, seen: &[String]) -> String {
    let [start, middle, end] = REFUSAL;
    format!("{start}{host}{middle}{}{end}", seen.join(" and "))
}

/// The fingerprints in the message of a connection that was refused for its host key, except those of certificates. Empty for any other
/// message, even one that quotes such a refusal.
pub fn presented_host_keys(message: &str) -> Vec<String> {
    let [start, middle, end] = REFUSAL;
    let parts = message.strip_prefix(start).and_then(|rest| rest.strip_suffix(end)?.split_once(middle));
    let seen = parts.into_iter().flat_map(|(_, seen)| seen.split(" and "));
    seen.filter(|text| !text.contains(' ') && text.parse::<Fingerprint>().is_ok()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_of_the_host_key_yields_fingerprints() {
        let [one, other] = [1, 2].map(|byte| Fingerprint::Sha256([byte; 32]).to_string());
        let seen = [format!("{other} with a certificate that is expired"), one.clone(), other.clone()];
        let refusal = SiteError::Refused(not_trusted("bank.test", &seen)).to_string();
        assert_eq!(presented_host_keys(&refusal), [one.clone(), other]);
        assert!(presented_host_keys(&format!("SSH failed: {refusal}")).is_empty());
        assert!(presented_host_keys(&format!("logged in; the host key is {one}")).is_empty());
    }
}
