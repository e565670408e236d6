//! A client certificate and key that the nodes use to log in to an external server.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use zeroize::Zeroizing;

use crate::bundle::{Bundle, BundleError};
use crate::certificate::{CertificateError, CertificateInfo, to_pem};
use crate::credentials::certify;
use crate::suitability::UnusableCertificate;
use crate::tls::crypto_provider;

/// Why a client certificate could not be read from a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientIdentityError {
    #[error(transparent)]
    File(#[from] BundleError),
    #[error(transparent)]
    Unusable(#[from] UnusableCertificate),
    #[error(transparent)]
    Unreadable(#[from] CertificateError),
}

/// A chain and its key. Checking the issuer and the usage is left to the server.
pub struct ClientIdentity {
    bundle: Bundle,
    certified: Arc<CertifiedKey>,
    pub info: CertificateInfo,
}

impl ClientIdentity {
    /// Reads PEM or PKCS#12.
    pub fn read(file: &[u8], passphrase: Option<&str>) -> Result<Self, ClientIdentityError> {
        let bundle = Bundle::read(file, passphrase)?;
        let info = CertificateInfo::read(bundle.chain.first().ok_or(CertificateError::NoCertificate)?)?;
        if crypto_provider().key_provider.load_private_key(bundle.key.to_rustls()).is_err() {
            return Err(UnusableCertificate::KeyUnsupported.into());
        }
        let certified = certify(bundle.chain.clone(), &bundle.key)
            .ok_or_else(|| UnusableCertificate::KeyMismatch { subject: info.subject.clone() })?;
        Ok(Self { bundle, certified: Arc::new(certified), info })
    }

    /// Refuses a certificate that has expired.
    pub fn check_expiry(&self, now_ms: u64) -> Result<(), UnusableCertificate> {
        let CertificateInfo { subject, not_after_ms, .. } = self.info.clone();
        if not_after_ms < now_ms { Err(UnusableCertificate::Expired { subject, not_after_ms }) } else { Ok(()) }
    }

    /// Returns the key and chain without a passphrase.
    pub fn to_pem(&self) -> Zeroizing<String> {
        let chain: String = self.bundle.chain.iter().map(|certificate| to_pem(certificate)).collect();
        Zeroizing::new([self.bundle.key.to_pem().as_str(), &chain].concat())
    }

    /// Configures `tls` to present the certificate to servers that request one.
    pub fn present_in(&self, tls: &mut ClientConfig) {
        tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(&self.certified)));
    }
}
