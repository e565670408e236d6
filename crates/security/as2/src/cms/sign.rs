//! Writes `SignedData`. The signed attributes are the content type, the time and the hash. The attribute that protects the algorithms
//! (RFC 6211) is left out, because some products refuse a signature that has it.

use flotilla_ber::der::{self, GENERALIZED_TIME, NULL, OCTET_STRING, SEQUENCE, SET, UTC_TIME, context};
use ring::rand::SystemRandom;
use ring::signature::{self, RsaEncoding};
use x509_parser::time::ASN1Time;

use super::oid;
use crate::algorithms::{DigestAlgorithm, SignatureScheme};
use crate::error::SealError;
use crate::identity::Identity;

/// How we sign. With PKCS#1 v1.5, equal content and time give an equal signature.
#[derive(Debug, Clone)]
pub struct Signing {
    pub identity: Identity,
    pub digest: DigestAlgorithm,
    pub scheme: SignatureScheme,
}

impl Signing {
    /// SHA-256 and PKCS#1 v1.5, which every partner reads.
    pub fn new(identity: Identity) -> Self {
        Self { identity, digest: DigestAlgorithm::default(), scheme: SignatureScheme::default() }
    }

    /// A signature in DER that contains `content`. `openssl cms -verify -inform DER -CAfile CERTIFICATE` checks it and prints the content.
    pub fn attached(&self, content: &[u8], now_ms: u64) -> Result<Vec<u8>, SealError> {
        let enclosed = der::element(context(0), &[&der::element(OCTET_STRING, &[content])]);
        self.signed_data(&self.digest.hash(content), &enclosed, now_ms)
    }

    /// A signature in DER without the content. `openssl cms -verify` also needs `-binary -content FILE`.
    pub fn detached(&self, content: &[u8], now_ms: u64) -> Result<Vec<u8>, SealError> {
        self.signed_data(&self.digest.hash(content), &[], now_ms)
    }

    pub(crate) fn padding(&self) -> Result<&'static dyn RsaEncoding, SealError> {
        use DigestAlgorithm::{Sha1, Sha256, Sha384, Sha512};
        use SignatureScheme::{Ecdsa, Pkcs1, Pss};
        Ok(match (self.scheme, self.digest) {
            (Ecdsa, _) => return Err(SealError::ReadOnly(Ecdsa.to_string())),
            (_, Sha1) => return Err(SealError::ReadOnly(Sha1.to_string())),
            (Pkcs1, Sha256) => &signature::RSA_PKCS1_SHA256,
            (Pkcs1, Sha384) => &signature::RSA_PKCS1_SHA384,
            (Pkcs1, Sha512) => &signature::RSA_PKCS1_SHA512,
            (Pss, Sha256) => &signature::RSA_PSS_SHA256,
            (Pss, Sha384) => &signature::RSA_PSS_SHA384,
            (Pss, Sha512) => &signature::RSA_PSS_SHA512,
        })
    }

    pub(crate) fn signed_data(&self, hash: &[u8], enclosed: &[u8], now_ms: u64) -> Result<Vec<u8>, SealError> {
        let attribute = |kind, value: &[u8]| der::identified(kind, &der::element(SET, &[value]));
        let attributes = [
            attribute(oid::CONTENT_TYPE, &der::identifier(oid::DATA)),
            attribute(oid::SIGNING_TIME, &time(now_ms)?),
            attribute(oid::MESSAGE_DIGEST, &der::element(OCTET_STRING, &[hash])),
        ];
        let key = &self.identity.0.signing;
        let mut signature = vec![0; key.public().modulus_len()];
        key.sign(self.padding()?, &SystemRandom::new(), &der::sorted(SET, &attributes), &mut signature)
            .map_err(|_| SealError::Library("RSA signing"))?;
        let scheme = if self.scheme == SignatureScheme::Pss {
            let salt = der::element(context(2), &[&der::integer(hash.len() as u8)]);
            der::identified(oid::PSS, &der::element(SEQUENCE, &[&oid::padding_fields(self.digest), &salt]))
        } else {
            der::identified(oid::RSA, NULL)
        };
        let digest = der::identified(oid::of_digest(self.digest), &[]);
        let signer = [
            der::integer(1),
            self.identity.certificate().reference(),
            digest.clone(),
            der::sorted(context(0), &attributes),
            scheme,
            der::element(OCTET_STRING, &[&signature]),
        ];
        let fields = [
            der::integer(1),
            der::element(SET, &[&digest]),
            der::identified(oid::DATA, enclosed),
            der::sorted(context(0), &self.identity.0.chain),
            der::element(SET, &[&der::element(SEQUENCE, &[&signer.concat()])]),
        ];
        Ok(der::identified(
            oid::SIGNED_DATA,
            &der::element(context(0), &[&der::element(SEQUENCE, &[&fields.concat()])]),
        ))
    }
}

/// CMS requires two digits for the year until 2049, and four from then on.
fn time(now_ms: u64) -> Result<Vec<u8>, SealError> {
    let time = ASN1Time::from_timestamp((now_ms / 1000) as i64).map_err(|_| SealError::Library("writing the time"))?;
    let time = time.to_datetime();
    let rest = [time.month().into(), time.day(), time.hour(), time.minute(), time.second()];
    let text = format!("{:04}{}Z", time.year(), rest.map(|number: u8| format!("{number:02}")).concat());
    let (tag, text) = if time.year() < 2050 { (UTC_TIME, &text[2..]) } else { (GENERALIZED_TIME, &text[..]) };
    Ok(der::element(tag, &[text.as_bytes()]))
}
