//! Checks whether a certificate can serve as a local certificate, and if not, explains why. [`crate::Credentials`] separately checks
//! whether the cluster trusts its issuer.
//!
//! This module also checks whether browsers and other HTTPS clients can use a certificate. It does not check which CAs those clients trust.

use jiff::Timestamp;
use rustls::client::verify_server_name;
use rustls::server::ParsedCertificate;
use rustls_pki_types::{CertificateDer, ServerName};
use x509_parser::oid_registry::OID_SIG_ED25519;
use x509_parser::prelude::X509Certificate;

use crate::certificate::{CertificateError, CertificateInfo};
use crate::local::LocalCertificate;
use crate::tls::crypto_provider;
use crate::trust::TrustStore;

/// Why a certificate cannot be a local certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnusableCertificate {
    /// The certificate cannot be parsed, or has extensions that make it unusable.
    #[error(transparent)]
    Unreadable(#[from] CertificateError),
    /// A CA must not be presented as a node's own certificate.
    #[error(
        "{subject} is a CA certificate, which clients refuse from a server; import a CA with `flotilla ca import`, and make a \
         self-signed certificate for a server with `openssl req -x509 -addext basicConstraints=critical,CA:FALSE ...`"
    )]
    IsAuthority { subject: String },
    /// The certificate has expired.
    #[error("the certificate of {subject} expired at {not_after}; get a new one", not_after = instant(*not_after_ms))]
    Expired {
        subject: String,
        /// The end of validity, in milliseconds since the Unix epoch.
        not_after_ms: u64,
    },
    /// The certificate is not valid yet.
    #[error("the certificate of {subject} is not valid before {not_before}; compare the clocks", not_before = instant(*not_before_ms))]
    NotYetValid {
        subject: String,
        /// The start of validity, in milliseconds since the Unix epoch.
        not_before_ms: u64,
    },
    /// Every port needs a server certificate. Client usage, which traffic between nodes needs, is checked only when the certificate is used
    /// for that.
    #[error(
        "the certificate of {subject} is not for {missing}; a port needs one with the extended key usage serverAuth, or with none"
    )]
    WrongUsage {
        subject: String,
        /// The missing usage.
        missing: &'static str,
    },
    /// The key belongs to another certificate.
    #[error("the private key does not belong to the certificate of {subject}; import a matching pair")]
    KeyMismatch { subject: String },
    /// The key type is not supported for TLS.
    #[error(
        "the private key type is not supported; use RSA with 2048 to 4096 bits, ECDSA over P-256 or P-384, or Ed25519"
    )]
    KeyUnsupported,
}

fn instant(milliseconds: u64) -> String {
    let milliseconds = i64::try_from(milliseconds).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(milliseconds).map_or_else(|_| format!("{milliseconds} ms"), |at| at.to_string())
}

impl LocalCertificate {
    /// Validates the certificate at `now_ms` (milliseconds since the Unix epoch), and returns the parsed fields of its leaf.
    pub fn check(&self, now_ms: u64) -> Result<CertificateInfo, UnusableCertificate> {
        let leaf = self.chain.first().ok_or(CertificateError::NoCertificate)?;
        let info = check_certificate(leaf, now_ms)?;
        if crypto_provider().key_provider.load_private_key(self.key.to_rustls()).is_err() {
            return Err(UnusableCertificate::KeyUnsupported);
        }
        if !self.has_its_key() {
            return Err(UnusableCertificate::KeyMismatch { subject: info.subject });
        }
        Ok(info)
    }
}

fn check_certificate(der: &[u8], now_ms: u64) -> Result<CertificateInfo, UnusableCertificate> {
    let info = CertificateInfo::read(der)?;
    let (_, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::Unreadable)?;
    let subject = info.subject.clone();
    if info.is_authority {
        return Err(UnusableCertificate::IsAuthority { subject });
    }
    if info.not_after_ms < now_ms {
        return Err(UnusableCertificate::Expired { subject, not_after_ms: info.not_after_ms });
    }
    if info.not_before_ms > now_ms {
        return Err(UnusableCertificate::NotYetValid { subject, not_before_ms: info.not_before_ms });
    }
    if let Some(missing) = missing_usage(&certificate)? {
        return Err(UnusableCertificate::WrongUsage { subject, missing });
    }
    // webpki is stricter than the parser above: it rejects version 1 and unknown critical extensions.
    ParsedCertificate::try_from(&der.into()).map_err(|_| CertificateError::Unreadable)?;
    Ok(info)
}

fn missing_usage(certificate: &X509Certificate<'_>) -> Result<Option<&'static str>, CertificateError> {
    let extended = certificate.extended_key_usage().map_err(|_| CertificateError::Unreadable)?;
    if extended.is_some_and(|extended| !extended.value.server_auth) {
        return Ok(Some("servers (serverAuth)"));
    }
    let usage = certificate.key_usage().map_err(|_| CertificateError::Unreadable)?;
    let is_for_signatures = usage.is_none_or(|usage| usage.value.digital_signature());
    Ok((!is_for_signatures).then_some("signatures (digitalSignature)"))
}

/// A chain as a port sends it, starting with the leaf.
#[derive(Clone, Copy, Debug)]
pub struct HttpsChain<'a>(pub &'a [CertificateDer<'a>]);

impl HttpsChain<'_> {
    /// Whether the other certificates in the chain have issued the leaf and are valid at `now_ms` (milliseconds since the Unix epoch). A
    /// leaf on its own passes, because its clients may have the root.
    pub fn is_sound(&self, now_ms: u64) -> bool {
        let [_, .., last] = self.0 else { return !self.0.is_empty() };
        let mut anchor = TrustStore::new();
        anchor.add(last.clone().into_owned()).is_ok() && anchor.issuer_of(self.0, now_ms).is_some()
    }

    /// Whether browsers support the chain's algorithms. No browser verifies Ed25519, either in the handshake or in a certificate.
    pub fn is_for_browsers(&self) -> bool {
        let is_known = |(index, der): (usize, &CertificateDer<'_>)| {
            let Ok((_, certificate)) = x509_parser::parse_x509_certificate(der) else { return false };
            let has_known_key = index > 0 || certificate.public_key().algorithm.algorithm != OID_SIG_ED25519;
            // Clients do not verify a root's self-signature.
            let is_root = index > 0 && certificate.subject().as_raw() == certificate.issuer().as_raw();
            has_known_key && (is_root || !is_signed_with_ed25519(&certificate))
        };
        self.0.iter().enumerate().all(is_known)
    }

    /// Whether the certificate is valid for a host name or an address.
    pub fn is_for_host(&self, host: &str) -> bool {
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let (Some(own), Ok(name)) = (self.0.first(), ServerName::try_from(host)) else { return false };
        ParsedCertificate::try_from(own).is_ok_and(|own| verify_server_name(&own, &name).is_ok())
    }
}

fn is_signed_with_ed25519(certificate: &X509Certificate<'_>) -> bool {
    certificate.signature_algorithm.algorithm == OID_SIG_ED25519
}
