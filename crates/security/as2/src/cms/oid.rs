//! The object identifiers of CMS in their encoded form, and the parameters that RSA's paddings share (RFC 4055).

use flotilla_ber::Element;
use flotilla_ber::der::{self, NULL, context};
use x509_parser::asn1_rs::Oid;

use crate::algorithms::{Cipher, DigestAlgorithm};
use crate::error::Cause;
use crate::headers::one_line;

/// An identifier below 1.2.840.113549.1.
macro_rules! pkcs {
    ($($arc:literal),+) => { &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, $($arc),+] };
}

/// An identifier below 2.16.840.1.101.3.4.
macro_rules! nist {
    ($($arc:literal),+) => { &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, $($arc),+] };
}

pub(crate) const DATA: &[u8] = pkcs!(7, 1);
pub(crate) const SIGNED_DATA: &[u8] = pkcs!(7, 2);
pub(crate) const ENVELOPED_DATA: &[u8] = pkcs!(7, 3);
pub(crate) const COMPRESSED_DATA: &[u8] = pkcs!(9, 16, 1, 9);
pub(crate) const AUTH_ENVELOPED_DATA: &[u8] = pkcs!(9, 16, 1, 23);
pub(crate) const ZLIB: &[u8] = pkcs!(9, 16, 3, 8);

pub(crate) const CONTENT_TYPE: &[u8] = pkcs!(9, 3);
pub(crate) const MESSAGE_DIGEST: &[u8] = pkcs!(9, 4);
pub(crate) const SIGNING_TIME: &[u8] = pkcs!(9, 5);

pub(crate) const RSA: &[u8] = pkcs!(1, 1);
pub(crate) const OAEP: &[u8] = pkcs!(1, 7);
pub(crate) const MGF1: &[u8] = pkcs!(1, 8);
pub(crate) const PSS: &[u8] = pkcs!(1, 10);
/// The prefix of all ECDSA identifiers, 1.2.840.10045.
pub(crate) const X9_62: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d];

pub(crate) fn of_digest(digest: DigestAlgorithm) -> &'static [u8] {
    match digest {
        DigestAlgorithm::Sha1 => &[0x2b, 0x0e, 3, 2, 26],
        DigestAlgorithm::Sha256 => nist!(2, 1),
        DigestAlgorithm::Sha384 => nist!(2, 2),
        DigestAlgorithm::Sha512 => nist!(2, 3),
    }
}

pub(crate) fn of_rsa_with(digest: DigestAlgorithm) -> &'static [u8] {
    match digest {
        DigestAlgorithm::Sha1 => pkcs!(1, 5),
        DigestAlgorithm::Sha256 => pkcs!(1, 11),
        DigestAlgorithm::Sha384 => pkcs!(1, 12),
        DigestAlgorithm::Sha512 => pkcs!(1, 13),
    }
}

pub(crate) fn of_cipher(cipher: Cipher) -> &'static [u8] {
    match cipher {
        Cipher::Aes128Cbc => nist!(1, 2),
        Cipher::Aes192Cbc => nist!(1, 22),
        Cipher::Aes256Cbc => nist!(1, 42),
        Cipher::Aes128Gcm => nist!(1, 6),
        Cipher::Aes192Gcm => nist!(1, 26),
        Cipher::Aes256Gcm => nist!(1, 46),
        Cipher::TripleDesCbc => &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 3, 7],
    }
}

/// Reads the identifier of a hash function. Some products put that of the RSA signature in its place.
pub(crate) fn digest(algorithm: &Element) -> Result<DigestAlgorithm, Cause> {
    let oid = algorithm.kind()?;
    let found = DigestAlgorithm::ALL.iter().find(|digest| oid == of_digest(**digest) || oid == of_rsa_with(**digest));
    found.copied().ok_or_else(|| unsupported("the hash function", oid))
}

pub(crate) fn cipher(algorithm: &Element) -> Result<Cipher, Cause> {
    let oid = algorithm.kind()?;
    Cipher::ALL.iter().copied().find(|cipher| oid == of_cipher(*cipher)).ok_or_else(|| unsupported("the cipher", oid))
}

pub(crate) fn unsupported(role: &str, oid: &[u8]) -> Cause {
    let dotted = Oid::new(oid[..oid.len().min(32)].into()).to_id_string();
    Cause::Unsupported(one_line(&format!("{role} {dotted}")))
}

/// Reads the hash function and the mask's hash function from the parameters of OAEP or PSS.
pub(crate) fn padding_digests(parameters: &Element) -> Result<(DigestAlgorithm, DigestAlgorithm), Cause> {
    let field = |number| parameters.tagged(context(number)).map(|field| field.child(0)).transpose();
    let mask = match field(1)? {
        Some(mask) if mask.kind()? == MGF1 => digest(mask.child(1)?)?,
        Some(mask) => return Err(unsupported("the mask function", mask.kind()?)),
        None => DigestAlgorithm::Sha1,
    };
    Ok((field(0)?.map_or(Ok(DigestAlgorithm::Sha1), digest)?, mask))
}

/// Writes the fields that [`padding_digests`] reads. DER omits them for SHA-1, their default.
pub(crate) fn padding_fields(digest: DigestAlgorithm) -> Vec<u8> {
    if digest == DigestAlgorithm::Sha1 {
        return Vec::new();
    }
    let hash = der::identified(of_digest(digest), NULL);
    [der::element(context(0), &[&hash]), der::element(context(1), &[&der::identified(MGF1, &hash)])].concat()
}
