//! A pinned X.509 certificate. Partners exchange their certificates in advance, so neither chains nor dates are checked here.

use std::fmt;
use std::sync::Arc;

use flotilla_ber::Element;
use flotilla_ber::der::{self, INTEGER, SEQUENCE};
use rsa::pkcs1::DecodeRsaPublicKey;
use x509_parser::extensions::ParsedExtension;
use x509_parser::oid_registry::{OID_EC_P256, OID_NIST_EC_P384, OID_PKCS1_RSAENCRYPTION, OID_PKCS1_RSASSAPSS};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Name};
use x509_parser::time::ASN1Time;

use crate::algorithms::DigestAlgorithm;
use crate::error::KeyError;
use crate::headers::one_line;

/// A certificate with a supported key. Clones share their data.
#[derive(Clone)]
pub struct Certificate(Arc<Fields>);

struct Fields {
    der: Vec<u8>,
    subject: String,
    issuer: String,
    issuer_der: Vec<u8>,
    serial: Vec<u8>,
    key_identifier: Option<Vec<u8>>,
    is_for_encryption: bool,
    not_before_ms: u64,
    not_after_ms: u64,
    key: PublicKey,
    key_bytes: Vec<u8>,
}

pub(crate) enum PublicKey {
    Rsa(rsa::PublicKey),
    P256,
    P384,
}

impl Certificate {
    pub fn from_der(der: &[u8]) -> Result<Self, KeyError> {
        let Ok(([], parsed)) = x509_parser::parse_x509_certificate(der) else { return Err(KeyError::Certificate) };
        let key_identifier = parsed.extensions().iter().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(identifier) => Some(identifier.0.to_vec()),
            _ => None,
        });
        let usage = parsed.key_usage().ok().flatten();
        let in_ms = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0) * 1000;
        Ok(Self(Arc::new(Fields {
            der: der.to_vec(),
            subject: one_line(&parsed.subject().to_string()),
            issuer: one_line(&parsed.issuer().to_string()),
            issuer_der: parsed.issuer().as_raw().to_vec(),
            serial: parsed.raw_serial().to_vec(),
            key_identifier,
            is_for_encryption: usage.is_none_or(|usage| usage.value.key_encipherment()),
            not_before_ms: in_ms(parsed.validity().not_before),
            not_after_ms: in_ms(parsed.validity().not_after),
            key: public_key(parsed.public_key()).ok_or(KeyError::PublicKey)?,
            key_bytes: parsed.public_key().subject_public_key.data.to_vec(),
        })))
    }

    /// Reads the first certificate of a PEM text.
    pub fn from_pem(text: &[u8]) -> Result<Self, KeyError> {
        Self::from_der(pem_certificates(text).first().ok_or(KeyError::Certificate)?)
    }

    pub fn der(&self) -> &[u8] {
        &self.0.der
    }

    pub fn to_pem(&self) -> String {
        let settings = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        pem::encode_config(&pem::Pem::new("CERTIFICATE", self.der()), settings)
    }

    pub fn subject(&self) -> &str {
        &self.0.subject
    }

    pub fn issuer(&self) -> &str {
        &self.0.issuer
    }

    /// The serial number in hexadecimal.
    pub fn serial(&self) -> String {
        hex::encode(without_zeros(&self.0.serial))
    }

    /// The SHA-256 of the certificate.
    pub fn fingerprint(&self) -> [u8; 32] {
        let mut fingerprint = [0; 32];
        fingerprint.copy_from_slice(&DigestAlgorithm::Sha256.hash(self.der()));
        fingerprint
    }

    pub fn not_before_ms(&self) -> u64 {
        self.0.not_before_ms
    }

    pub fn not_after_ms(&self) -> u64 {
        self.0.not_after_ms
    }

    /// Whether messages can be encrypted for this certificate, which requires an RSA key.
    pub fn can_encrypt(&self) -> bool {
        matches!(self.0.key, PublicKey::Rsa(_))
    }

    /// Whether the key usage allows encryption, or is not stated. Partners with one certificate often ignore it.
    pub fn is_for_encryption(&self) -> bool {
        self.0.is_for_encryption
    }

    pub(crate) fn key(&self) -> &PublicKey {
        &self.0.key
    }

    /// The public key in the encoding that ring expects.
    pub(crate) fn key_bytes(&self) -> &[u8] {
        &self.0.key_bytes
    }

    /// The `IssuerAndSerialNumber` with which CMS refers to this certificate.
    pub(crate) fn reference(&self) -> Vec<u8> {
        der::element(SEQUENCE, &[&self.0.issuer_der, &der::element(INTEGER, &[&self.0.serial])])
    }

    /// Whether a signer's or recipient's identifier refers to this certificate. Issuers are compared as text, because some products
    /// encode the name again with other string types.
    pub(crate) fn is_named_by(&self, reference: &Element) -> bool {
        match issuer_and_serial(reference) {
            Some((issuer, serial)) => issuer == self.0.issuer && serial == without_zeros(&self.0.serial),
            None => self.0.key_identifier == Some(reference.octets()),
        }
    }
}

/// Describes a signer's or recipient's identifier for the log.
pub(crate) fn describe_reference(reference: &Element) -> String {
    one_line(&match issuer_and_serial(reference) {
        Some((issuer, serial)) => format!("serial {}, issuer {issuer}", hex::encode(serial)),
        None => format!("key identifier {}", hex::encode(reference.octets())),
    })
}

fn issuer_and_serial(reference: &Element) -> Option<(String, &[u8])> {
    let [issuer, serial] = reference.children.as_slice() else { return None };
    let encoded = issuer.to_der();
    let (_, issuer) = X509Name::from_der(&encoded).ok()?;
    Some((one_line(&issuer.to_string()), without_zeros(&serial.value)))
}

fn without_zeros(number: &[u8]) -> &[u8] {
    &number[number.iter().position(|byte| *byte != 0).unwrap_or(number.len().saturating_sub(1))..]
}

pub(crate) fn pem_certificates(text: &[u8]) -> Vec<Vec<u8>> {
    let blocks = pem::parse_many(text).unwrap_or_default().into_iter();
    blocks.filter(|block| block.tag() == "CERTIFICATE").map(pem::Pem::into_contents).collect()
}

fn public_key(info: &SubjectPublicKeyInfo<'_>) -> Option<PublicKey> {
    if [OID_PKCS1_RSAENCRYPTION, OID_PKCS1_RSASSAPSS].contains(&info.algorithm.algorithm) {
        let key = rsa::PublicKey::from_pkcs1_der(&info.subject_public_key.data).ok()?;
        let bytes = rsa::traits::PublicKeyParts::size(&key);
        return (256..=1024).contains(&bytes).then_some(PublicKey::Rsa(key));
    }
    let curve = info.algorithm.parameters.as_ref()?.as_oid().ok()?;
    if curve == OID_EC_P256 { Some(PublicKey::P256) } else { (curve == OID_NIST_EC_P384).then_some(PublicKey::P384) }
}

impl PartialEq for Certificate {
    fn eq(&self, other: &Self) -> bool {
        self.der() == other.der()
    }
}

impl Eq for Certificate {}

impl fmt::Debug for Certificate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Certificate({}, serial {})", self.subject(), self.serial())
    }
}
