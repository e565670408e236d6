//! A local certificate, which a node presents. It is stored and selected by alias.

use rustls_pki_types::CertificateDer;

use crate::alias::Alias;
use crate::certificate::{CertificateError, CertificateInfo, parse_chain_pem, to_pem};
use crate::key_file::{KeyFileError, PrivateKey};

/// A certificate chain, starting with the leaf, and its private key.
#[derive(Clone, Debug)]
pub struct LocalCertificate {
    pub alias: Alias,
    /// The chain, starting with the leaf certificate; never empty.
    pub chain: Vec<CertificateDer<'static>>,
    /// The key of the first certificate.
    pub key: PrivateKey,
}

/// Why a local certificate could not be read from PEM.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LocalCertificateError {
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error(transparent)]
    Key(#[from] KeyFileError),
}

impl LocalCertificate {
    /// Reads an externally issued certificate from PEM.
    pub fn from_pem(alias: Alias, chain_pem: &[u8], key_pem: &[u8]) -> Result<Self, LocalCertificateError> {
        Ok(Self { alias, chain: parse_chain_pem(chain_pem)?, key: PrivateKey::from_pem(key_pem)? })
    }

    /// The parsed fields of the leaf certificate.
    pub fn info(&self) -> Result<CertificateInfo, CertificateError> {
        CertificateInfo::read(self.chain.first().ok_or(CertificateError::NoCertificate)?)
    }

    /// Whether the key matches the certificate.
    pub fn has_its_key(&self) -> bool {
        crate::credentials::key_matches(self.chain.clone(), &self.key)
    }

    /// The chain as PEM.
    pub fn chain_pem(&self) -> String {
        self.chain.iter().map(|certificate| to_pem(certificate)).collect()
    }
}
