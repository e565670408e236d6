//! Private keys in memory and on disk, including password-encrypted PEM (PKCS#8, PBES2).
//!
//! On disk, a key is either PEM (PKCS#8) or sealed with a key derived from the cluster secret. The first line shows which:
//!
//! ```text
//! flotilla-sealed-key v1
//! base64(nonce, AES-256-GCM(PKCS#8 DER), tag)
//! ```
//! The file's name is the sealing context, so that sealed files cannot be swapped.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pkcs8::der::asn1::AnyRef;
use pkcs8::der::pem::LineEnding;
use pkcs8::der::{Decode, SecretDocument, SliceReader};
use pkcs8::pkcs5::EncryptionScheme;
use pkcs8::pkcs5::pbes2::{Kdf, Parameters};
use pkcs8::{AlgorithmIdentifierRef, EncryptedPrivateKeyInfoRef};
use ring::rand::{SecureRandom, SystemRandom};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use zeroize::Zeroizing;

use crate::key::{Key, KeyError};

const SEALED_HEADER: &str = "flotilla-sealed-key v1";
const SEALED_HEADER_ANY_VERSION: &str = "flotilla-sealed-key ";
const PEM_BEGIN: &str = "-----BEGIN PRIVATE KEY-----";
const PEM_END: &str = "-----END PRIVATE KEY-----";

/// A private key in PKCS#8 DER. It is wiped when dropped and never printed.
#[derive(Clone)]
pub struct PrivateKey {
    der: Zeroizing<Vec<u8>>,
}

/// Why a key could not be read from a key file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileError {
    /// No PKCS#8 PEM block.
    #[error(
        "no PKCS#8 private key found (`-----BEGIN PRIVATE KEY-----`); convert the key with `openssl pkcs8 -topk8 -nocrypt`"
    )]
    Format,
    /// The key is sealed in a newer version's format.
    #[error("sealed in an unknown format; this version reads {SEALED_HEADER:?}")]
    Version,
    /// The key is sealed, and no cluster secret is available.
    #[error("sealed under the cluster secret, which is missing")]
    Sealed,
    /// The key is sealed with another secret, or damaged.
    #[error(transparent)]
    Open(#[from] KeyError),
}

impl PrivateKey {
    pub(crate) fn from_pkcs8(der: Vec<u8>) -> Self {
        Self { der: Zeroizing::new(der) }
    }

    pub(crate) fn der(&self) -> &[u8] {
        &self.der
    }

    /// Reads a PKCS#8 PEM block.
    pub fn from_pem(text: &[u8]) -> Result<Self, KeyFileError> {
        let key = PrivatePkcs8KeyDer::from_pem_slice(text).map_err(|_| KeyFileError::Format)?;
        Ok(Self::from_pkcs8(key.secret_pkcs8_der().to_vec()))
    }

    /// The key as PEM, for export.
    pub fn to_pem(&self) -> Zeroizing<String> {
        let digits = Zeroizing::new(STANDARD.encode(self.portable_der().as_slice()));
        let mut text = Zeroizing::new(String::with_capacity(digits.len() + digits.len() / 64 + 64));
        text.push_str(PEM_BEGIN);
        for (index, digit) in digits.chars().enumerate() {
            if index % 64 == 0 {
                text.push('\n');
            }
            text.push(digit);
        }
        text.push('\n');
        text.push_str(PEM_END);
        text.push('\n');
        text
    }

    /// The contents of the key's file, sealed if a sealing key is given.
    pub(crate) fn to_file_text(&self, context: &str, sealing: Option<&Key>) -> Result<Zeroizing<String>, KeyFileError> {
        let Some(key) = sealing else { return Ok(self.to_pem()) };
        let sealed = key.seal(context.as_bytes(), &self.der)?;
        Ok(Zeroizing::new(format!("{SEALED_HEADER}\n{}\n", STANDARD.encode(sealed))))
    }

    /// Reads a key file, trying each sealing key in turn.
    pub(crate) fn from_file_text(text: &str, context: &str, sealing: &[Key]) -> Result<Self, KeyFileError> {
        let Some((header, body)) = text.split_once('\n') else { return Err(KeyFileError::Format) };
        if header.trim_end() != SEALED_HEADER {
            if header.starts_with(SEALED_HEADER_ANY_VERSION) {
                return Err(KeyFileError::Version);
            }
            return Self::from_pem(text.as_bytes());
        }
        let sealed = STANDARD.decode(body.trim()).map_err(|_| KeyFileError::Format)?;
        if sealing.is_empty() {
            return Err(KeyFileError::Sealed);
        }
        let opened = sealing.iter().find_map(|key| key.open(context.as_bytes(), &sealed).ok());
        Ok(Self { der: opened.ok_or(KeyError::Open)? })
    }

    pub(crate) fn to_rustls(&self) -> PrivateKeyDer<'static> {
        PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(self.der.to_vec()))
    }

    pub(crate) fn to_rcgen(&self) -> Result<rcgen::KeyPair, rcgen::Error> {
        rcgen::KeyPair::try_from(self.der.as_slice())
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("PrivateKey(..)")
    }
}

/// The PEM label of an encrypted private key.
pub(crate) const ENCRYPTED_LABEL: &str = "ENCRYPTED PRIVATE KEY";
/// The PBKDF2 iteration count for files that we write.
const ITERATIONS: u32 = 100_000;
/// The highest PBKDF2 iteration count accepted in files that we read. This many iterations take a second or two.
const ITERATIONS_MAX: u32 = 2_000_000;
/// The memory limit for scrypt, which needs 128 bytes times cost times block size.
const SCRYPT_MAX_BYTES: u64 = 64 * 1024 * 1024;

/// Why a key could not be decrypted or encrypted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncryptedKeyError {
    /// The contents of the PEM block do not match its label.
    #[error("the encrypted private key is damaged")]
    Damaged,
    /// No password was given.
    #[error("the private key is encrypted: a password is needed")]
    PasswordNeeded,
    /// The password does not decrypt the key.
    #[error("the password of the private key is wrong")]
    WrongPassword,
    /// The key derivation requires too much work or memory.
    #[error(
        "opening the private key would take too much work; write it again with `openssl pkcs8 -topk8 -iter 100000`"
    )]
    TooCostly,
    /// PKCS#5 version 1 and other old ciphers.
    #[error(
        "the cipher of the private key is not supported; write it again with `openssl pkcs8 -topk8 -v2 aes-256-cbc`"
    )]
    Unsupported,
    /// The operating system's random number generator failed, or the cipher rejected its output.
    #[error("the private key cannot be encrypted")]
    Write,
}

/// An algorithm that is unknown to the parser does not count as damage.
fn unreadable(der: &[u8]) -> EncryptedKeyError {
    let algorithm = AnyRef::from_der(der).ok().and_then(|outer| {
        let mut reader = SliceReader::new(outer.value()).ok()?;
        AlgorithmIdentifierRef::decode(&mut reader).ok()
    });
    if algorithm.is_some() { EncryptedKeyError::Unsupported } else { EncryptedKeyError::Damaged }
}

impl PrivateKey {
    /// Decrypts a key, given the DER of its PEM block.
    pub fn from_encrypted_der(der: &[u8], password: &str) -> Result<Self, EncryptedKeyError> {
        let info = EncryptedPrivateKeyInfoRef::from_der(der).map_err(|_| unreadable(der))?;
        let EncryptionScheme::Pbes2(parameters) = &info.encryption_algorithm else {
            return Err(EncryptedKeyError::Unsupported);
        };
        let is_bearable = match &parameters.kdf {
            Kdf::Pbkdf2(pbkdf2) => pbkdf2.iteration_count <= ITERATIONS_MAX,
            Kdf::Scrypt(scrypt) => {
                let memory = scrypt.cost_parameter.saturating_mul(128 * u64::from(scrypt.block_size));
                memory <= SCRYPT_MAX_BYTES && scrypt.parallelization <= 4
            }
            _ => false,
        };
        if !is_bearable {
            return Err(EncryptedKeyError::TooCostly);
        }
        let document = info.decrypt(password).map_err(|_| EncryptedKeyError::WrongPassword)?;
        Ok(Self::from_pkcs8(document.as_bytes().to_vec()))
    }

    /// The key as password-encrypted PEM, using AES-256 and PBKDF2 with HMAC-SHA-256.
    pub fn to_encrypted_pem(&self, password: &str) -> Result<Zeroizing<String>, EncryptedKeyError> {
        let failed = || EncryptedKeyError::Write;
        let mut salt = [0; 16];
        let mut vector = [0; 16];
        let random = SystemRandom::new();
        random.fill(&mut salt).and_then(|()| random.fill(&mut vector)).map_err(|_| failed())?;
        let parameters =
            Parameters::generate_pbkdf2_sha256_aes256cbc(ITERATIONS, &salt, vector).map_err(|_| failed())?;
        let encrypted = parameters.encrypt(password, &self.portable_der()).map_err(|_| failed())?;
        let encrypted_data = pkcs8::der::asn1::OctetStringRef::new(&encrypted).map_err(|_| failed())?;
        let info = EncryptedPrivateKeyInfoRef { encryption_algorithm: parameters.into(), encrypted_data };
        let document = SecretDocument::encode_msg(&info).map_err(|_| failed())?;
        document.to_pem(ENCRYPTED_LABEL, LineEnding::LF).map_err(|_| failed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::ClusterSecret;
    use crate::{Purpose, algorithm::KeyAlgorithm};

    #[test]
    fn a_key_file_opens_only_with_the_right_secret_and_file_name() {
        let private = KeyAlgorithm::EcdsaP256.generate().unwrap();
        let sealing = ClusterSecret::generate().unwrap().derive(Purpose::KeyFiles);
        let other = ClusterSecret::generate().unwrap().derive(Purpose::KeyFiles);
        let text = private.to_file_text("ca.key", Some(&sealing)).unwrap();
        let open = |context, keys: &[Key]| PrivateKey::from_file_text(&text, context, keys).map(|key| key.der);
        assert_eq!(open("ca.key", &[other.clone(), sealing.clone()]).unwrap(), private.der);
        assert_eq!(open("local.key", std::slice::from_ref(&sealing)), Err(KeyFileError::Open(KeyError::Open)));
        assert_eq!(open("ca.key", &[other]), Err(KeyFileError::Open(KeyError::Open)));
        assert_eq!(open("ca.key", &[]), Err(KeyFileError::Sealed));
        assert_eq!(
            PrivateKey::from_file_text("flotilla-sealed-key v9\nAA==\n", "ca.key", &[sealing]).unwrap_err(),
            KeyFileError::Version
        );
    }

    #[test]
    fn pem_round_trips_and_debug_hides_the_key() {
        let private = KeyAlgorithm::Ed25519.generate().unwrap();
        let text = private.to_file_text("ca.key", None).unwrap();
        assert_eq!(PrivateKey::from_file_text(&text, "ca.key", &[]).unwrap().portable_der(), private.portable_der());
        assert_eq!(PrivateKey::from_pem(b"nothing").unwrap_err(), KeyFileError::Format);
        assert_eq!(format!("{private:?}"), "PrivateKey(..)");
    }
}
