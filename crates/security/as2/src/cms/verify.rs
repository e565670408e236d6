//! Checks `SignedData` against a partner's pinned certificates. Certificates inside the message are ignored.
//!
//! ring verifies wherever it can. The `rsa` crate covers two cases that ring lacks: PSS with any length of salt, and a signature that
//! has no attributes, for which only the hash of the streamed content is left.

use flotilla_ber::Element;
use flotilla_ber::der::{self, NULL, OCTET_STRING, SEQUENCE, SET, context};
use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use rsa::{Pkcs1v15Sign, Pss};

use super::UNEXPECTED;
use super::oid;
use crate::algorithms::{DigestAlgorithm, SignatureScheme, with_digest};
use crate::certificate::{Certificate, PublicKey, describe_reference};
use crate::error::Cause;

/// Each signer costs a public-key operation for each of the partner's certificates.
const SIGNERS_MAX: usize = 8;

/// A verified signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signature {
    /// The partner's certificate whose key made the signature.
    pub certificate: Certificate,
    pub digest: DigestAlgorithm,
    pub scheme: SignatureScheme,
}

/// The content that a signature is checked against.
pub(crate) trait SignedContent {
    fn hash(&self, digest: DigestAlgorithm) -> Option<Vec<u8>>;
    /// The content itself, if it is short.
    fn bytes(&self) -> Option<&[u8]>;
}

/// Returns the first signature that one of the certificates verifies.
pub(crate) fn verify(
    signed_data: &Element,
    content: &impl SignedContent,
    certificates: &[Certificate],
) -> Result<Signature, Cause> {
    let content_type = signed_data.child(2)?.kind()?;
    let signers = signed_data.children.iter().skip(3).find(|field| field.tag == SET).ok_or(UNEXPECTED)?;
    let mut failure = None;
    for signer in signers.children.iter().take(SIGNERS_MAX) {
        match verify_signer(signer, content_type, content, certificates) {
            Ok(signature) => return Ok(signature),
            Err(cause) if matches!(failure, None | Some(Cause::UnknownSigner(_))) => failure = Some(cause),
            Err(_) => {}
        }
    }
    Err(failure.unwrap_or(Cause::Malformed("the signature has no signer")))
}

fn verify_signer(
    signer: &Element,
    content_type: &[u8],
    content: &impl SignedContent,
    certificates: &[Certificate],
) -> Result<Signature, Cause> {
    let reference = signer.child(1)?;
    let digest = oid::digest(signer.child(2)?)?;
    let attributes = signer.children.get(3).filter(|field| field.tag == context(0));
    let next = 3 + usize::from(attributes.is_some());
    let (scheme, salt_bytes) = scheme(signer.child(next)?, digest)?;
    let content_hash =
        content.hash(digest).ok_or(Cause::Malformed("micalg does not name the signature's hash function"))?;
    let signed_attributes = attributes.map(|attributes| [&[SET], &attributes.to_der()[1..]].concat());
    let claim = Claim {
        digest,
        scheme,
        salt_bytes,
        signed: signed_attributes.as_deref().or(content.bytes()),
        hash: signed_attributes.as_ref().map_or_else(|| content_hash.clone(), |signed| digest.hash(signed)),
        signature: signer.child(next + 1)?.octets(),
    };
    if scheme == SignatureScheme::Ecdsa && (claim.signed.is_none() || ecdsa(&PublicKey::P256, digest).is_none()) {
        return Err(Cause::Unsupported(format!("ECDSA with {digest}, or without signed attributes on a large file")));
    }
    // A renewed certificate often keeps its key, so the certificates that the signer does not name are tried too.
    let (named, others): (Vec<_>, Vec<_>) = certificates.iter().partition(|known| known.is_named_by(reference));
    let Some(certificate) = named.iter().chain(&others).copied().find(|known| claim.holds_for(known)) else {
        return Err(if named.is_empty() {
            Cause::UnknownSigner(describe_reference(reference))
        } else {
            Cause::BadSignature
        });
    };
    match attributes {
        Some(attributes) if attribute(attributes, oid::CONTENT_TYPE)? != content_type => Err(UNEXPECTED),
        Some(attributes) if attribute(attributes, oid::MESSAGE_DIGEST)? != content_hash => Err(Cause::ContentChanged),
        _ => Ok(Signature { certificate: certificate.clone(), digest, scheme }),
    }
}

/// The value of an attribute that must occur once, with one value.
fn attribute<'a>(attributes: &'a Element, kind: &[u8]) -> Result<&'a [u8], Cause> {
    let mut found = attributes.children.iter().filter(|attribute| attribute.kind() == Ok(kind));
    let (Some(attribute), None) = (found.next(), found.next()) else { return Err(UNEXPECTED) };
    let [value] = attribute.child(1)?.children.as_slice() else { return Err(UNEXPECTED) };
    Ok(&value.value)
}

/// Returns the scheme, and the length of the salt if PSS states it.
fn scheme(algorithm: &Element, digest: DigestAlgorithm) -> Result<(SignatureScheme, Option<usize>), Cause> {
    match algorithm.kind()? {
        oid::PSS => {
            // The parameters are mandatory, but pyas2lib omits them.
            let Some(parameters) = algorithm.children.get(1).filter(|field| field.tag == SEQUENCE) else {
                return Ok((SignatureScheme::Pss, None));
            };
            if oid::padding_digests(parameters)? != (digest, digest) {
                return Err(Cause::Unsupported("PSS with two different hash functions".to_owned()));
            }
            let salt_bytes = parameters.tagged(context(2)).map_or(Ok(20), |salt| salt.child(0)?.small_integer())?;
            Ok((SignatureScheme::Pss, Some(salt_bytes)))
        }
        kind if kind == oid::RSA || kind == oid::of_rsa_with(digest) => Ok((SignatureScheme::Pkcs1, None)),
        kind if kind.starts_with(oid::X9_62) => Ok((SignatureScheme::Ecdsa, None)),
        kind => Err(oid::unsupported("the signature algorithm", kind)),
    }
}

/// A signature and the bytes that it claims to cover.
struct Claim<'a> {
    digest: DigestAlgorithm,
    scheme: SignatureScheme,
    salt_bytes: Option<usize>,
    signed: Option<&'a [u8]>,
    hash: Vec<u8>,
    signature: Vec<u8>,
}

impl Claim<'_> {
    fn holds_for(&self, certificate: &Certificate) -> bool {
        let by_ring = |algorithm: &'static dyn VerificationAlgorithm, signed| {
            UnparsedPublicKey::new(algorithm, certificate.key_bytes()).verify(signed, &self.signature).is_ok()
        };
        match (self.scheme, certificate.key(), self.signed) {
            (SignatureScheme::Pkcs1, PublicKey::Rsa(_), Some(signed)) => by_ring(pkcs1(self.digest), signed),
            (SignatureScheme::Pkcs1, PublicKey::Rsa(key), None) => {
                let algorithm = der::identified(oid::of_digest(self.digest), NULL);
                let digest_info = der::element(SEQUENCE, &[&algorithm, &der::element(OCTET_STRING, &[&self.hash])]);
                key.verify(Pkcs1v15Sign::new_unprefixed(), &digest_info, &self.signature).is_ok()
            }
            (SignatureScheme::Pss, PublicKey::Rsa(key), _) => with_digest!(self.digest, Hash => {
                let padding = Pss { salt_len: self.salt_bytes, ..Pss::<Hash>::new() };
                key.verify(padding, &self.hash, &self.signature).is_ok()
            }),
            (SignatureScheme::Ecdsa, key, Some(signed)) => {
                ecdsa(key, self.digest).is_some_and(|algorithm| by_ring(algorithm, signed))
            }
            _ => false,
        }
    }
}

fn pkcs1(digest: DigestAlgorithm) -> &'static dyn VerificationAlgorithm {
    match digest {
        DigestAlgorithm::Sha1 => &signature::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
        DigestAlgorithm::Sha256 => &signature::RSA_PKCS1_2048_8192_SHA256,
        DigestAlgorithm::Sha384 => &signature::RSA_PKCS1_2048_8192_SHA384,
        DigestAlgorithm::Sha512 => &signature::RSA_PKCS1_2048_8192_SHA512,
    }
}

fn ecdsa(key: &PublicKey, digest: DigestAlgorithm) -> Option<&'static dyn VerificationAlgorithm> {
    match (key, digest) {
        (PublicKey::P256, DigestAlgorithm::Sha256) => Some(&signature::ECDSA_P256_SHA256_ASN1),
        (PublicKey::P256, DigestAlgorithm::Sha384) => Some(&signature::ECDSA_P256_SHA384_ASN1),
        (PublicKey::P384, DigestAlgorithm::Sha256) => Some(&signature::ECDSA_P384_SHA256_ASN1),
        (PublicKey::P384, DigestAlgorithm::Sha384) => Some(&signature::ECDSA_P384_SHA384_ASN1),
        _ => None,
    }
}
