//! Reads the certificates in a file from a CA or an administrator: PEM, DER, or PKCS#7 (`.p7b`, `.p7c`) in either encoding.

use flotilla_ber::to_der;
use pkcs8::ObjectIdentifier;
use pkcs8::der::asn1::AnyRef;
use pkcs8::der::{Decode, Encode, Reader, SliceReader, Tag, Tagged};
use rustls_pki_types::CertificateDer;

use super::content::Content;
use super::unsupported::ForeignForm;
use crate::certificate::{CHAIN_LENGTH_MAX, CertificateError, CertificateInfo, to_pem};

/// Larger than the longest chain, even with large keys, many names and the widest text encoding.
pub const CERTIFICATES_MAX_BYTES: usize = 512 * 1024;

const SIGNED_DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.2");
const CERTIFICATES: Tag = Tag::ContextSpecific { constructed: true, number: pkcs8::der::TagNumber(0) };

/// All certificates in a file, in order. Private keys and other PEM blocks are ignored.
pub fn read_certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    if file.len() > CERTIFICATES_MAX_BYTES {
        return Err(CertificateError::TooLarge { length_bytes: file.len() });
    }
    let certificates = match Content::of(file)? {
        Content::Pem(blocks) => of_blocks(&blocks)?,
        Content::Binary(bytes) => in_binary(&bytes)?,
        Content::Unknown => {
            return Err(ForeignForm::of_binary(file).map_or(CertificateError::NoCertificate, Into::into));
        }
    };
    match certificates.len() {
        0 => Err(CertificateError::NoCertificate),
        1..=CHAIN_LENGTH_MAX => Ok(certificates),
        _ => Err(CertificateError::TooMany),
    }
}

/// Encodes certificates as one PEM text, the form in which they are stored.
pub fn certificates_to_pem(certificates: &[CertificateDer<'_>]) -> String {
    certificates.iter().map(|certificate| to_pem(certificate)).collect()
}

fn of_blocks(blocks: &[pem::Pem]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let mut certificates = Vec::new();
    for block in blocks {
        certificates.extend(in_block(block)?.unwrap_or_default());
    }
    let is_request = |block: &pem::Pem| block.tag().ends_with("CERTIFICATE REQUEST");
    if certificates.is_empty() && blocks.iter().any(is_request) {
        return Err(ForeignForm::REQUEST.into());
    }
    Ok(certificates)
}

/// The certificates in a PEM block; `None` if its label is not a certificate label.
pub(crate) fn in_block(block: &pem::Pem) -> Result<Option<Vec<CertificateDer<'static>>>, CertificateError> {
    match block.tag() {
        // Windows puts this label on PKCS#7, too.
        "CERTIFICATE" | "X509 CERTIFICATE" | "PKCS7" | "PKCS #7 SIGNED DATA" | "CMS" => {
            in_binary(block.contents()).map(Some)
        }
        // OpenSSL's own format appends trust settings to the certificate.
        "TRUSTED CERTIFICATE" => {
            let mut reader = SliceReader::new(block.contents()).map_err(|_| CertificateError::Unreadable)?;
            let first = reader.tlv_bytes().map_err(|_| CertificateError::Unreadable)?;
            in_binary(first).map(Some)
        }
        _ => Ok(None),
    }
}

/// Reads a single certificate, or the certificates in PKCS#7.
pub(crate) fn in_binary(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    if let Some(certificates) = to_der(bytes).as_deref().and_then(in_signed_data) {
        return Ok(certificates);
    }
    match CertificateInfo::read(bytes) {
        Ok(_) => Ok(vec![CertificateDer::from(bytes.to_vec())]),
        Err(_) if crate::pkcs12::is_pfx(bytes) => Err(ForeignForm::PKCS12.into()),
        Err(error) => Err(error),
    }
}

/// Parses ContentInfo ::= SEQUENCE { signedData, [0] SignedData }, whose certificates are in another `[0]`. Any signatures are ignored,
/// because trust in the certificates depends only on their issuers.
fn in_signed_data(der: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    let [kind, content] = parts(AnyRef::from_der(der).ok()?)?.try_into().ok()?;
    if kind.decode_as::<ObjectIdentifier>().ok()? != SIGNED_DATA {
        return None;
    }
    let signed_data = AnyRef::from_der(content.value()).ok()?;
    let certificates = parts(signed_data)?.into_iter().find(|part| part.tag() == CERTIFICATES);
    let Some(certificates) = certificates else { return Some(Vec::new()) };
    // The other certificate types that the standard allows here have their own tags.
    let is_certificate = |part: &AnyRef<'_>| part.tag() == Tag::Sequence;
    let certificates = parts(certificates)?.into_iter().filter(is_certificate);
    certificates.map(|part| part.to_der().ok().map(CertificateDer::from)).collect()
}

fn parts(element: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    let mut reader = SliceReader::new(element.value()).ok()?;
    let mut parts = Vec::new();
    while !reader.is_finished() {
        parts.push(AnyRef::decode(&mut reader).ok()?);
    }
    Some(parts)
}
