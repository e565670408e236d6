//! Converts keys from other programs into the form that ring needs, and back.
//!
//! Java's keytool omits the public half of an EC key. ring requires it in order to check the private half, so it is taken from the
//! certificate. Conversely, ring adds the public half to an Ed25519 key (PKCS#8 version 2, RFC 5958), which OpenSSL before 3.2 cannot read.

use pkcs8::der::asn1::{BitStringRef, OctetStringRef};
use pkcs8::der::{Decode, Encode};
use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef};
use sec1::EcPrivateKey;
use zeroize::Zeroizing;

use crate::key_file::PrivateKey;

pub(crate) const EC_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");

impl PrivateKey {
    /// Returns the key, with the certificate's public key added if it is an EC key without one. ring checks later whether the halves match.
    pub(crate) fn completed_from(&self, certificate: &[u8]) -> Self {
        self.complete(certificate).unwrap_or_else(|| self.clone())
    }

    /// The key in PKCS#8 version 1, which every program can read.
    pub(crate) fn portable_der(&self) -> Zeroizing<Vec<u8>> {
        let stripped = PrivateKeyInfoRef::from_der(self.der()).ok().and_then(|mut info| {
            info.public_key = None;
            info.to_der().ok()
        });
        Zeroizing::new(stripped.unwrap_or_else(|| self.der().to_vec()))
    }

    fn complete(&self, certificate: &[u8]) -> Option<Self> {
        let info = PrivateKeyInfoRef::from_der(self.der()).ok()?;
        if info.algorithm.oid != EC_KEY {
            return None;
        }
        let mut key = EcPrivateKey::from_der(info.private_key.as_bytes()).ok()?;
        if key.public_key.is_some() {
            return None;
        }
        let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
        key.public_key = Some(&certificate.public_key().subject_public_key.data);
        let key = Zeroizing::new(key.to_der().ok()?);
        let info =
            pkcs8::PrivateKeyInfo::<_, _, BitStringRef<'_>>::new(info.algorithm, OctetStringRef::new(&key).ok()?);
        Some(Self::from_pkcs8(info.to_der().ok()?))
    }
}
