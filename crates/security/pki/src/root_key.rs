//! The keys that protect the cluster secret on a node's disk.
//!
//! The *root key* lies outside the data folder. It wraps a random *local key*, which wraps the files of the cluster secret. A running node
//! keeps only the local key, so it can store a new cluster secret without the root key's source. `pki/local-key` holds the wrapped form:
//!
//! ```text
//! flotilla-local-key v1
//! key 5d1f0c… 3q2+7wAAAA…      the root key's fingerprint, and base64
//! vault vault:v1:XjsPWP…       a ciphertext of Vault's transit engine
//! ```
//! The file has two such lines only while the root key is being changed.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

use crate::key::{Key, KeyError, Purpose, derive};

const HEADER: &str = "flotilla-local-key v1";
const KEY_BYTES: usize = 32;
const LOCAL_KEY_CONTEXT: &[u8] = b"flotilla v1 local key";
const SECRET_CONTEXT: &[u8] = b"flotilla v2 cluster secret";

fn random_key() -> Result<Zeroizing<Vec<u8>>, KeyError> {
    let mut bytes = Zeroizing::new(vec![0; KEY_BYTES]);
    SystemRandom::new().fill(&mut bytes).map_err(|_| KeyError::Random)?;
    Ok(bytes)
}

/// A root key of 256 bits from a file, a credential or a command. A key in Vault never leaves Vault, and has no value of this type.
pub struct RootKey(Zeroizing<Vec<u8>>);

impl RootKey {
    pub fn generate() -> Result<Self, KeyError> {
        random_key().map(Self)
    }

    /// Accepts 32 bytes as they are, in hexadecimal or in base64. Other text is refused, because a password is too weak as a key. So are zeros, which are a placeholder.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let is_text = bytes.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
        let decoded = if is_text {
            let digits: Zeroizing<Vec<u8>> =
                Zeroizing::new(bytes.iter().copied().filter(u8::is_ascii_graphic).collect());
            hex::decode(digits.as_slice()).ok().or_else(|| STANDARD.decode(digits.as_slice()).ok())?
        } else {
            bytes.to_vec()
        };
        Some(Self(Zeroizing::new(decoded)))
            .filter(|key| key.0.len() == KEY_BYTES && key.0.iter().any(|byte| *byte != 0))
    }

    /// The contents of a key file.
    pub fn to_text(&self) -> Zeroizing<String> {
        let digits = Zeroizing::new(hex::encode(self.0.as_slice()));
        Zeroizing::new(format!("{}\n", digits.as_str()))
    }

    /// Sixteen hexadecimal digits that identify the key without revealing it.
    pub fn fingerprint(&self) -> String {
        hex::encode(&derive(&self.0, Purpose::Fingerprint).mac(&[b"root key"])[..8])
    }

    pub fn wrap(&self, keys: &LocalKeys) -> Result<WrappedKeys, KeyError> {
        let sealed = derive(&self.0, Purpose::Wrapping).seal(LOCAL_KEY_CONTEXT, &keys.0)?;
        Ok(WrappedKeys::ByKey { fingerprint: self.fingerprint(), sealed })
    }

    /// Returns `None` if another root key has wrapped the keys, or if they are damaged.
    pub fn open(&self, wrapped: &WrappedKeys) -> Option<LocalKeys> {
        let WrappedKeys::ByKey { sealed, .. } = wrapped else { return None };
        LocalKeys::from_bytes(derive(&self.0, Purpose::Wrapping).open(LOCAL_KEY_CONTEXT, sealed).ok()?)
    }
}

impl fmt::Debug for RootKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "RootKey({})", self.fingerprint())
    }
}

/// A node's local key. While it is being replaced, the former keys follow it; they only open files.
#[derive(Clone)]
pub struct LocalKeys(Zeroizing<Vec<u8>>);

impl LocalKeys {
    pub fn generate() -> Result<Self, KeyError> {
        random_key().map(Self)
    }

    /// These keys, followed by `former`.
    #[must_use]
    pub fn opening(&self, former: &Self) -> Self {
        Self(Zeroizing::new([self.0.as_slice(), former.0.as_slice()].concat()))
    }

    /// Whether a replacement of the local key is unfinished.
    pub fn has_former(&self) -> bool {
        self.0.len() > KEY_BYTES
    }

    /// The form that Vault wraps.
    pub fn to_base64(&self) -> Zeroizing<String> {
        Zeroizing::new(STANDARD.encode(self.0.as_slice()))
    }

    pub fn from_base64(text: &str) -> Option<Self> {
        Self::from_bytes(Zeroizing::new(STANDARD.decode(text).ok()?))
    }

    fn from_bytes(bytes: Zeroizing<Vec<u8>>) -> Option<Self> {
        (!bytes.is_empty() && bytes.len().is_multiple_of(KEY_BYTES)).then_some(Self(bytes))
    }

    fn keys(&self) -> impl Iterator<Item = Key> {
        self.0.chunks(KEY_BYTES).map(|bytes| derive(bytes, Purpose::Wrapping))
    }

    pub(crate) fn seal_secret(&self, secret: &[u8]) -> Result<Vec<u8>, KeyError> {
        derive(&self.0[..KEY_BYTES], Purpose::Wrapping).seal(SECRET_CONTEXT, secret)
    }

    pub(crate) fn open_secret(&self, sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        self.keys().find_map(|key| key.open(SECRET_CONTEXT, sealed).ok())
    }
}

impl fmt::Debug for LocalKeys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("LocalKeys(..)")
    }
}

/// [`LocalKeys`] under one root key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WrappedKeys {
    ByKey { fingerprint: String, sealed: Vec<u8> },
    ByVault { ciphertext: String },
}

impl WrappedKeys {
    /// The root key that opens these keys, in words.
    pub fn root_key_name(&self) -> String {
        match self {
            Self::ByKey { fingerprint, .. } => format!("the root key {fingerprint}"),
            Self::ByVault { ciphertext } => {
                let version = ciphertext.split(':').nth(1).unwrap_or_default().trim_start_matches('v');
                format!("version {version} of a key in Vault")
            }
        }
    }

    pub(crate) fn to_file_text(all: &[Self]) -> String {
        let line = |wrapped: &Self| match wrapped {
            Self::ByKey { fingerprint, sealed } => format!("key {fingerprint} {}\n", STANDARD.encode(sealed)),
            Self::ByVault { ciphertext } => format!("vault {ciphertext}\n"),
        };
        format!("{HEADER}\n{}", all.iter().map(line).collect::<String>())
    }

    pub(crate) fn from_file_text(text: &str) -> Option<Vec<Self>> {
        let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        lines.next().filter(|header| *header == HEADER)?;
        let parse = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
            ["key", fingerprint, sealed] => {
                Some(Self::ByKey { fingerprint: fingerprint.to_owned(), sealed: STANDARD.decode(sealed).ok()? })
            }
            ["vault", ciphertext] => Some(Self::ByVault { ciphertext: ciphertext.to_owned() }),
            _ => None,
        };
        lines.map(parse).collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_root_key_is_the_same_in_every_notation_and_a_password_is_refused() {
        let key = RootKey::generate().unwrap();
        let hex = key.to_text();
        let base64 = STANDARD.encode(key.0.as_slice());
        let upper = format!("{}\r\n", hex.trim().to_uppercase());
        for form in [key.0.as_slice(), hex.as_bytes(), upper.as_bytes(), base64.as_bytes()] {
            assert_eq!(RootKey::parse(form).unwrap().fingerprint(), key.fingerprint());
        }
        for bad in
            ["", "\n", "correct horse battery staple 32b", &hex[..62], &hex[..32], &"0".repeat(64), &"\0".repeat(32)]
        {
            assert!(RootKey::parse(bad.as_bytes()).is_none(), "{bad:?}");
        }
        assert!(!format!("{key:?}").contains(hex.trim()));
    }

    #[test]
    fn a_damaged_file_of_the_local_key_is_refused() {
        for bad in ["", HEADER, "flotilla-local-key v2\nvault x", "flotilla-local-key v1\nkey a ***"] {
            assert_eq!(WrappedKeys::from_file_text(bad), None, "{bad:?}");
        }
    }
}
