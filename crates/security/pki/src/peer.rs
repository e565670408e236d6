//! Verifies a peer's certificate chain: it must lead to a trusted CA, be valid now and for this use, and not be revoked.
//!
//! The same function serves the TLS verifiers and the later re-verification of connected peers.

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::server::ParsedCertificate;
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::certificate::CertificateInfo;
use crate::credentials::Credentials;

/// Why a peer's certificate is refused.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum PeerCertificateError {
    /// The peer presented no certificate.
    #[error("no certificate was presented")]
    Missing,
    /// The certificate cannot be parsed, or carries an ambiguous node id.
    #[error("the certificate is not readable")]
    Unreadable,
    /// The certificate's serial number is revoked.
    #[error("the certificate with serial {serial} is revoked")]
    Revoked { serial: String },
    /// The CA is unknown, or the certificate has expired, is not yet valid, has the wrong usage or has a bad signature.
    #[error("the certificate is not acceptable: {0}")]
    Refused(#[source] rustls::Error),
}

impl Credentials {
    /// Verifies a peer's chain, leaf first, and returns the parsed fields of the leaf certificate.
    pub fn examine_peer(
        &self,
        chain: &[CertificateDer<'_>],
        side: PeerSide,
        now: UnixTime,
    ) -> Result<CertificateInfo, PeerCertificateError> {
        let (end_entity, intermediates) = chain.split_first().ok_or(PeerCertificateError::Missing)?;
        match side {
            PeerSide::Client => self
                .client_verifier()
                .verify_client_cert(end_entity, intermediates, now)
                .map(|_| ())
                .map_err(PeerCertificateError::Refused)?,
            PeerSide::Server => {
                let parsed = ParsedCertificate::try_from(end_entity).map_err(PeerCertificateError::Refused)?;
                verify_server_cert_signed_by_trust_anchor(
                    &parsed,
                    self.roots(),
                    intermediates,
                    now,
                    crate::tls::crypto_provider().signature_verification_algorithms.all,
                )
                .map_err(PeerCertificateError::Refused)?;
            }
        }
        self.refuse_revoked(chain)?;
        CertificateInfo::read(end_entity).map_err(|_| PeerCertificateError::Unreadable)
    }

    pub(crate) fn refuse_revoked(&self, chain: &[CertificateDer<'_>]) -> Result<(), PeerCertificateError> {
        for certificate in chain {
            let info = CertificateInfo::read(certificate).map_err(|_| PeerCertificateError::Unreadable)?;
            if self.revoked().contains(&info.serial) {
                return Err(PeerCertificateError::Revoked { serial: info.serial.into() });
            }
        }
        Ok(())
    }
}

/// The peer's side of the handshake, which determines the required extended key usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerSide {
    /// The peer dialled us.
    Client,
    /// We dialled the peer.
    Server,
}

impl PeerCertificateError {
    /// Converts to a TLS error, so that the peer receives a matching alert.
    pub(crate) fn into_tls(self) -> rustls::Error {
        match self {
            Self::Missing => rustls::Error::NoCertificatesPresented,
            Self::Unreadable => rustls::CertificateError::BadEncoding.into(),
            Self::Revoked { .. } => rustls::CertificateError::Revoked.into(),
            Self::Refused(error) => error,
        }
    }
}
