//! The fields that we parse from a certificate: subject, issuer, validity period, and the node id in its URI name.

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use serde::Serialize;
use x509_parser::extensions::{ExtendedKeyUsage, GeneralName};
use x509_parser::prelude::X509Certificate;

use crate::algorithm::KeyAlgorithm;
use crate::fingerprint::Fingerprint;
use crate::forms::ForeignForm;
use crate::revocation::SerialNumber;

/// The prefix of the URI name that carries a node id.
pub(crate) const NODE_URI_PREFIX: &str = "urn:flotilla:node:";
/// The limit on certificates in one PEM file or chain. More than this indicates a mistake.
pub(crate) const CHAIN_LENGTH_MAX: usize = 64;

/// The parsed fields of one certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CertificateInfo {
    /// Distinguished name of the subject.
    pub subject: String,
    /// Distinguished name of the issuer.
    pub issuer: String,
    /// Serial number assigned by the issuer.
    pub serial: SerialNumber,
    /// SHA-256 of the certificate.
    pub fingerprint: Fingerprint,
    /// Start of validity, milliseconds since the Unix epoch.
    pub not_before_ms: u64,
    /// End of validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
    /// The DNS names and IP addresses that the certificate is valid for.
    pub names: Vec<String>,
    /// The node that the certificate names, if any.
    pub node_id: Option<u64>,
    /// Whether this is a CA certificate.
    pub is_authority: bool,
    /// The key type if it is a supported one, or else the key's algorithm.
    pub key: String,
    /// The permitted usages: `server`, `client`, `ca`.
    pub usages: Vec<String>,
}

/// Why a certificate cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// Not X.509 DER.
    #[error("not a readable X.509 certificate")]
    Unreadable,
    /// A PEM file without a certificate, or with a damaged one.
    #[error("no certificate found (`-----BEGIN CERTIFICATE-----`)")]
    NoCertificate,
    /// The PEM data between BEGIN and END is malformed.
    #[error("the PEM text is damaged; transfer or copy it again")]
    Damaged,
    /// The file is too large for a certificate chain.
    #[error("the file has {length_bytes} bytes, more than {max}; leave out everything but certificates", max = crate::forms::CERTIFICATES_MAX_BYTES)]
    TooLarge { length_bytes: usize },
    /// The format is recognised but not supported.
    #[error(transparent)]
    Foreign(#[from] ForeignForm),
    /// The file has more certificates than any real chain.
    #[error("the file contains more than {CHAIN_LENGTH_MAX} certificates")]
    TooMany,
    /// A CA certificate is required, but this is not one.
    #[error("{subject} is not a CA certificate (basic constraints)")]
    NotAuthority { subject: String },
    /// The certificate names two node ids, or an invalid one.
    #[error("the node id in the certificate of {subject} is not usable")]
    NodeId { subject: String },
}

impl CertificateInfo {
    /// Reads a certificate in DER.
    pub fn read(der: &[u8]) -> Result<Self, CertificateError> {
        let (rest, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::Unreadable)?;
        if !rest.is_empty() {
            return Err(CertificateError::Unreadable);
        }
        let subject = certificate.subject().to_string();
        let (names, node_id) = read_names(&certificate, &subject)?;
        let milliseconds = |seconds: i64| u64::try_from(seconds).unwrap_or(0).saturating_mul(1000);
        let validity = certificate.validity();
        Ok(Self {
            issuer: certificate.issuer().to_string(),
            serial: SerialNumber::from_bytes(certificate.raw_serial()),
            fingerprint: Fingerprint::of(der),
            not_before_ms: milliseconds(validity.not_before.timestamp()),
            not_after_ms: milliseconds(validity.not_after.timestamp()),
            names,
            node_id,
            is_authority: certificate.is_ca(),
            key: KeyAlgorithm::describe(&certificate),
            usages: usages(&certificate),
            subject,
        })
    }
}

/// The subject's common name, or its whole distinguished name if it has none.
pub(crate) fn common_name(der: &[u8]) -> Result<String, CertificateError> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::Unreadable)?;
    let subject = certificate.subject();
    let name = subject.iter_common_name().next().and_then(|name| name.as_str().ok());
    Ok(name.map_or_else(|| subject.to_string(), str::to_owned))
}

/// A certificate without the extended key usage extension is valid for both clients and servers.
fn usages(certificate: &X509Certificate<'_>) -> Vec<String> {
    if certificate.is_ca() {
        return vec!["ca".to_owned()];
    }
    let extended = certificate.extended_key_usage().ok().flatten();
    let is_for = |named: fn(&ExtendedKeyUsage<'_>) -> bool| extended.as_ref().is_none_or(|it| named(it.value));
    let mut usages = Vec::new();
    if is_for(|extended| extended.server_auth) {
        usages.push("server".to_owned());
    }
    if is_for(|extended| extended.client_auth) {
        usages.push("client".to_owned());
    }
    usages
}

fn read_names(
    certificate: &X509Certificate<'_>,
    subject: &str,
) -> Result<(Vec<String>, Option<u64>), CertificateError> {
    let extension = certificate.subject_alternative_name().map_err(|_| CertificateError::Unreadable)?;
    let mut names = Vec::new();
    let mut node_id = None;
    let Some(extension) = extension else { return Ok((names, None)) };
    for name in &extension.value.general_names {
        match name {
            GeneralName::DNSName(name) => names.push((*name).to_owned()),
            GeneralName::IPAddress(bytes) => names.extend(ip_address(bytes)),
            GeneralName::URI(uri) => {
                let Some(digits) = uri.strip_prefix(NODE_URI_PREFIX) else { continue };
                let refused = || CertificateError::NodeId { subject: subject.to_owned() };
                let number: u64 = digits.parse().map_err(|_| refused())?;
                // A certificate may name only one node. Otherwise a peer could choose its identity.
                if node_id.replace(number).is_some() || number.to_string() != digits {
                    return Err(refused());
                }
            }
            _ => {}
        }
    }
    Ok((names, node_id))
}

pub(crate) fn ip_address(bytes: &[u8]) -> Option<String> {
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Some(std::net::Ipv4Addr::from(octets).to_string());
    }
    <[u8; 16]>::try_from(bytes).ok().map(|octets| std::net::Ipv6Addr::from(octets).to_string())
}

/// Reads all certificates from PEM text.
pub fn parse_chain_pem(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let mut chain = Vec::new();
    for certificate in CertificateDer::pem_slice_iter(text) {
        chain.push(certificate.map_err(|_| CertificateError::NoCertificate)?);
        if chain.len() > CHAIN_LENGTH_MAX {
            return Err(CertificateError::TooMany);
        }
    }
    if chain.is_empty() { Err(CertificateError::NoCertificate) } else { Ok(chain) }
}

pub(crate) fn to_pem(der: &[u8]) -> String {
    use base64::Engine;
    let digits = base64::engine::general_purpose::STANDARD.encode(der);
    let mut text = String::from("-----BEGIN CERTIFICATE-----\n");
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && index % 64 == 0 {
            text.push('\n');
        }
        text.push(digit);
    }
    text.push_str("\n-----END CERTIFICATE-----\n");
    text
}
