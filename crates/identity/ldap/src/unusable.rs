//! The reasons why no client can be made for a directory.

use std::string::FromUtf8Error;

use flotilla_config::Mismatch;
use flotilla_model::{IntegrationName, Isolated};
use flotilla_pki::CertificateError;

#[derive(Debug, thiserror::Error)]
pub enum UnusableDirectory {
    #[error("there is no integration {0}")]
    Unknown(IntegrationName),
    #[error(transparent)]
    Isolated(#[from] Isolated),
    #[error(transparent)]
    Settings(#[from] serde_json::Error),
    #[error(transparent)]
    Url(#[from] Mismatch),
    #[error("it has no password")]
    NoPassword,
    #[error("its password cannot be decrypted: set it again")]
    SealedPassword,
    #[error(transparent)]
    PasswordNotText(#[from] FromUtf8Error),
    #[error(transparent)]
    Authorities(#[from] CertificateError),
    #[error(transparent)]
    Tls(#[from] rustls::Error),
}
