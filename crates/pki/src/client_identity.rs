//! A certificate with its key, by which the nodes log in at a server outside the cluster.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use zeroize::Zeroizing;

use crate::bundle::{Bundle, BundleError};
use crate::certificate::{CertificateError, CertificateInfo, to_pem};
use crate::credentials::certify;
use crate::tls::crypto_provider;
use crate::usable::UnusableCertificate;

/// Why a file gives no client certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientIdentityError {
    #[error(transparent)]
    File(#[from] BundleError),
    #[error(transparent)]
    Unusable(#[from] UnusableCertificate),
    #[error(transparent)]
    Unreadable(#[from] CertificateError),
}

/// A chain and the key that belongs to it. Issuer and usage are for the server to judge.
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

    /// Returns key and chain without a passphrase.
    pub fn to_pem(&self) -> Zeroizing<String> {
        let chain: String = self.bundle.chain.iter().map(|certificate| to_pem(certificate)).collect();
        Zeroizing::new([self.bundle.key.to_pem().as_str(), &chain].concat())
    }

    /// Lets connections show the certificate to a server that asks for one.
    pub fn present_in(&self, tls: &mut ClientConfig) {
        tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(&self.certified)));
    }
}
