//! PKCS#12 (`.p12`, `.pfx`): a password-protected certificate with its chain and key, as exchanged by OpenSSL, Java's keytool and browsers.
//!
//! `p12-keystore` reads and writes the format in DER. Before it reads a file, this module estimates the cost (`cost`), verifies the MAC
//! (`mac`), and converts BER to DER (`decrypt`). `crate::bundle` then checks that the result is one certificate with its key.

mod container;
mod cost;
mod decrypt;
mod mac;

use p12_keystore::error::Error;
use p12_keystore::{
    Certificate, EncryptionAlgorithm, KeyStore, KeyStoreEntry, MacAlgorithm, Pkcs12Archive, PrivateKeyChain,
};
use pkcs8::der::ErrorKind;
use rustls_pki_types::CertificateDer;
use zeroize::Zeroizing;

use crate::bundle::BundleItems;
use crate::fingerprint::Fingerprint;
use crate::key_file::PrivateKey;

pub(crate) use decrypt::is_pfx;

/// About ten times the size of a key with a chain of several certificates.
pub(crate) const FILE_MAX_BYTES: usize = 64 * 1024;
/// The minimum password length for exports. Both OpenSSL and Java accept this length, and shorter passwords offer no protection.
const PASSWORD_MIN: usize = 6;
const PASSWORD_MAX: usize = 256;
/// The iteration count for files that we write. The count that OWASP recommends for PBKDF2 with HMAC-SHA-256 would take Java seconds, and
/// an export's password only protects it in transit.
const ITERATIONS: u32 = 100_000;

/// Which ciphers an exported file uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pkcs12Profile {
    /// AES-256 with PBKDF2 and HMAC-SHA-256, and a SHA-256 MAC. Requires OpenSSL 1.1, Java 8u301, Windows 10 or later.
    #[default]
    Modern,
    /// 3DES and SHA-1, for old programs and Apple's keychain. Weak: use a long random password and delete the file.
    Legacy,
}

/// Why a PKCS#12 file could not be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Pkcs12Error {
    /// The file is not PKCS#12, is truncated, or was altered.
    #[error("the file is damaged, or not a PKCS#12 file; transfer it again in binary mode")]
    Damaged,
    /// The MAC does not verify.
    #[error("the password is wrong (or the file was altered since it was written)")]
    WrongPassword,
    /// No password was given.
    #[error("a password is needed to open the file")]
    PasswordNeeded,
    /// The file has no MAC: neither its password nor its contents can be verified.
    #[error("the file has no integrity check (MAC); export it again with one")]
    NoMac,
    /// The file's iteration counts would take too long to process.
    #[error("opening the file would take {iterations} iterations, more than {max}; export it again with fewer", max = cost::ITERATIONS_MAX)]
    TooCostly {
        /// The number of iterations that the file requires.
        iterations: u64,
    },
    /// A cipher or digest that is not implemented.
    #[error("the file uses {what}, which is not supported; export it again with AES-256 and SHA-256")]
    Unsupported { what: String },
    /// The password is too short, too long, or has characters that programs encode differently.
    #[error(
        "the password of an exported file needs {PASSWORD_MIN} to {PASSWORD_MAX} characters of printable ASCII, so that every program can read it"
    )]
    Password,
    /// Creating the file failed.
    #[error("the PKCS#12 file cannot be written: {what}")]
    Write {
        /// The library's error message.
        what: String,
    },
}

/// Reads all keys and certificates from a file.
pub(crate) fn read(file: &[u8], password: &str) -> Result<BundleItems, Pkcs12Error> {
    let file = decrypt::open(file, password)?;
    let archive = Pkcs12Archive::from_pkcs12(&file, password).map_err(read_error)?;
    let key = |bag: &p12_keystore::PrivateKeyBag| {
        (bag.friendly_name.clone(), PrivateKey::from_pkcs8(bag.key.as_der().to_vec()))
    };
    Ok(BundleItems {
        keys: archive.keys.iter().map(key).collect(),
        certificates: archive.certs.iter().map(|bag| CertificateDer::from(bag.cert.as_der().to_vec())).collect(),
    })
}

fn read_error(error: Error) -> Pkcs12Error {
    match error {
        Error::MacError(_) => Pkcs12Error::WrongPassword,
        Error::UnsupportedEncryptionScheme | Error::UnsupportedMacAlgorithm => {
            Pkcs12Error::Unsupported { what: "an unknown cipher or digest".to_owned() }
        }
        Error::Pkcs5Error(what) => Pkcs12Error::Unsupported { what },
        Error::UnsupportedContentType | Error::UnsupportedCertificateType => {
            Pkcs12Error::Unsupported { what: "contents of an unknown type".to_owned() }
        }
        Error::DerError(error) => of_der(&error),
        _ => Pkcs12Error::Damaged,
    }
}

fn of_der(error: &pkcs8::der::Error) -> Pkcs12Error {
    match error.kind() {
        // The algorithm is unknown to the parser.
        ErrorKind::OidUnknown { oid } => Pkcs12Error::Unsupported { what: format!("the algorithm {oid}") },
        _ => Pkcs12Error::Damaged,
    }
}

/// Writes a file with one key and its chain. `name` is the alias that keytool shows.
pub(crate) fn write(
    name: &str,
    chain: &[CertificateDer<'static>],
    key: &PrivateKey,
    password: &str,
    profile: Pkcs12Profile,
) -> Result<Zeroizing<Vec<u8>>, Pkcs12Error> {
    let is_plain = password.bytes().all(|byte| (0x20..0x7f).contains(&byte));
    if !is_plain || !(PASSWORD_MIN..=PASSWORD_MAX).contains(&password.len()) {
        return Err(Pkcs12Error::Password);
    }
    let failed = |error: Error| Pkcs12Error::Write { what: error.to_string() };
    let certificates = chain.iter().map(|der| Certificate::from_der(der)).collect::<Result<Vec<_>, _>>();
    let key_id = chain.first().map(|leaf| Fingerprint::of(leaf).as_bytes().to_vec()).unwrap_or_default();
    let key = p12_keystore::PrivateKey::from_der(&key.portable_der()).map_err(failed)?;
    let mut store = KeyStore::new();
    let chain = PrivateKeyChain::new(key_id, key, certificates.map_err(failed)?);
    store.add_entry(name, KeyStoreEntry::PrivateKeyChain(chain));
    let (cipher, mac) = match profile {
        Pkcs12Profile::Modern => (EncryptionAlgorithm::PbeWithHmacSha256AndAes256, MacAlgorithm::HmacSha256),
        // 40-bit RC2, the other legacy cipher, is never written, because every program that reads it also reads 3DES.
        Pkcs12Profile::Legacy => (EncryptionAlgorithm::PbeWithShaAnd3KeyTripleDesCbc, MacAlgorithm::HmacSha1),
    };
    let writer = store.writer(password).encryption_algorithm(cipher).mac_algorithm(mac);
    let file = writer.encryption_iterations(ITERATIONS).mac_iterations(ITERATIONS).write().map_err(failed)?;
    Ok(Zeroizing::new(file))
}
