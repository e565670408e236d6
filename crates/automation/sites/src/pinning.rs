//! Certificates accepted by fingerprint. A pin replaces the checks of issuer, name and validity.

use std::sync::Arc;

use ring::digest::{SHA256, digest};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

/// Returns the 64 digits in lower case. Colons and the prefix `SHA256:` are optional.
pub(crate) fn parse_fingerprint(text: &str) -> Option<String> {
    let digits = text.trim().to_ascii_lowercase().trim_start_matches("sha256:").replace(':', "");
    (digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(digits)
}

pub(crate) fn pin(tls: &mut ClientConfig, fingerprints: &[String]) {
    let fingerprints = fingerprints.iter().filter_map(|text| parse_fingerprint(text)).collect();
    let algorithms = tls.crypto_provider().signature_verification_algorithms;
    // Do not resume sessions that other users of this configuration established, because those were verified under different rules.
    tls.resumption = Resumption::default();
    tls.dangerous().set_certificate_verifier(Arc::new(PinnedCertificates { fingerprints, algorithms }));
}

#[derive(Debug)]
struct PinnedCertificates {
    fingerprints: Vec<String>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for PinnedCertificates {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let seen = hex::encode(digest(&SHA256, certificate));
        if self.fingerprints.contains(&seen) {
            return Ok(ServerCertVerified::assertion());
        }
        Err(Error::General(format!(
            "the server's certificate {seen} is not pinned; if the partner confirms it, add it to `certificates`"
        )))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
