//! The integrity check of a PKCS#12 file (RFC 7292, appendix B), which also verifies the password.

use pkcs8::ObjectIdentifier;
use pkcs12::MacData;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use ring::hmac;
use sha1::Sha1;
use sha2::{Sha256, Sha384, Sha512};
use zeroize::Zeroizing;

use super::Pkcs12Error;

const SHA1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.14.3.2.26");
const SHA256: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.1");
const SHA384: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.2");
const SHA512: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.3");

/// Derives a key from a password, a salt, the key's purpose, the iteration count and the key's length.
type DeriveKey = fn(&str, &[u8], Pkcs12KeyType, i32, usize) -> pkcs8::der::Result<Vec<u8>>;

/// The iteration count must have been checked first.
pub(super) fn verify(mac: &MacData, password: &str, contents: &[u8]) -> Result<(), Pkcs12Error> {
    let digest = mac.mac.algorithm.oid;
    let (algorithm, derive): (_, DeriveKey) = match digest {
        SHA1 => (hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, derive_key_utf8::<Sha1>),
        SHA256 => (hmac::HMAC_SHA256, derive_key_utf8::<Sha256>),
        SHA384 => (hmac::HMAC_SHA384, derive_key_utf8::<Sha384>),
        SHA512 => (hmac::HMAC_SHA512, derive_key_utf8::<Sha512>),
        _ => return Err(Pkcs12Error::Unsupported { what: format!("the integrity check {digest}") }),
    };
    let length = algorithm.digest_algorithm().output_len();
    let key = derive(password, mac.mac_salt.as_bytes(), Pkcs12KeyType::Mac, mac.iterations, length);
    // Key derivation fails for characters that a PKCS#12 password cannot contain.
    let key = key.map(Zeroizing::new).map_err(|_| Pkcs12Error::WrongPassword)?;
    let key = hmac::Key::new(algorithm, &key);
    hmac::verify(&key, contents, mac.mac.digest.as_bytes()).map_err(|_| Pkcs12Error::WrongPassword)
}
