//! Private key formats that predate PKCS#8. OpenSSL wrote them for decades, and many programs still do.

use pkcs8::der::asn1::{AnyRef, BitStringRef, OctetStringRef};
use pkcs8::der::{Decode, Encode, Tag};
use pkcs8::{AlgorithmIdentifierRef, ObjectIdentifier, PrivateKeyInfo};
use sec1::{EcParameters, EcPrivateKey};
use zeroize::Zeroizing;

use crate::key_conversion::EC_KEY;
use crate::key_file::PrivateKey;

const RSA_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");

/// `RSA PRIVATE KEY` (PKCS#1, RFC 8017).
pub(crate) fn from_pkcs1(der: &[u8]) -> Option<PrivateKey> {
    wrapped(AlgorithmIdentifierRef { oid: RSA_KEY, parameters: Some(AnyRef::NULL) }, der)
}

/// `EC PRIVATE KEY` (RFC 5915) with a named curve.
pub(crate) fn from_sec1(der: &[u8]) -> Option<PrivateKey> {
    let mut key = EcPrivateKey::from_der(der).ok()?;
    // PKCS#8 names the curve outside the key.
    let EcParameters::NamedCurve(curve) = key.parameters.take()?;
    let parameters = AnyRef::new(Tag::ObjectIdentifier, curve.as_bytes()).ok()?;
    let inside = Zeroizing::new(key.to_der().ok()?);
    wrapped(AlgorithmIdentifierRef { oid: EC_KEY, parameters: Some(parameters) }, &inside)
}

fn wrapped(algorithm: AlgorithmIdentifierRef<'_>, key: &[u8]) -> Option<PrivateKey> {
    let info = PrivateKeyInfo::<_, _, BitStringRef<'_>>::new(algorithm, OctetStringRef::new(key).ok()?);
    info.to_der().ok().map(PrivateKey::from_pkcs8)
}
