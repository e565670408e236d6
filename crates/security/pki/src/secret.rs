//! The cluster secret (the `taeh` of the set-up procedure): random bytes that only the members know.
//!
//! The secret is never used directly as a key. Each use derives its own key ([`Purpose`]), so that a leak in one use does not weaken
//! another. The bytes are wiped when dropped, and are only written to the secret's own file.
//!
//! The active secrets are the current one, which is used for new proofs, and during a rotation the previous and next ones.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

use crate::key::{Key, Purpose, derive};

/// The minimum length of a secret: 256 bits.
pub(crate) const LENGTH_MIN_BYTES: usize = 32;
/// The maximum length of a secret. A longer file is probably the wrong file.
pub(crate) const LENGTH_MAX_BYTES: usize = 4096;

/// The shared random secret of a cluster.
#[derive(Clone)]
pub struct ClusterSecret {
    bytes: Zeroizing<Vec<u8>>,
}

/// Why the bytes are not a valid cluster secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    /// The operating system's random number generator failed.
    #[error("the operating system's random number generator failed")]
    Random,
    /// Fewer than 32 or more than 4096 bytes.
    #[error(
        "a cluster secret must have {LENGTH_MIN_BYTES} to {LENGTH_MAX_BYTES} bytes, but this one has {length_bytes}"
    )]
    Length { length_bytes: usize },
}

impl ClusterSecret {
    /// A new secret of 32 bytes from the operating system's generator.
    pub fn generate() -> Result<Self, SecretError> {
        let mut bytes = Zeroizing::new(vec![0; LENGTH_MIN_BYTES]);
        SystemRandom::new().fill(&mut bytes).map_err(|_| SecretError::Random)?;
        Ok(Self { bytes })
    }

    /// Uses existing bytes, such as a `taeh` file from another product.
    pub fn from_bytes(bytes: Zeroizing<Vec<u8>>) -> Result<Self, SecretError> {
        let length_bytes = bytes.len();
        if !(LENGTH_MIN_BYTES..=LENGTH_MAX_BYTES).contains(&length_bytes) {
            return Err(SecretError::Length { length_bytes });
        }
        Ok(Self { bytes })
    }

    /// The key for one purpose (HKDF-SHA-256, RFC 5869).
    pub fn derive(&self, purpose: Purpose) -> Key {
        derive(&self.bytes, purpose)
    }

    /// A fingerprint of 16 hexadecimal digits, which lets operators compare secrets without revealing them.
    pub fn fingerprint(&self) -> String {
        let key = self.derive(Purpose::Fingerprint);
        let digest = ring::digest::digest(&ring::digest::SHA256, key.bytes());
        hex::encode(&digest.as_ref()[..8])
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Debug for ClusterSecret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "ClusterSecret({})", self.fingerprint())
    }
}

impl PartialEq for ClusterSecret {
    fn eq(&self, other: &Self) -> bool {
        subtle::ConstantTimeEq::ct_eq(self.bytes(), other.bytes()).into()
    }
}

impl Eq for ClusterSecret {}

/// The limit on active secrets: current, previous and next. A proof is computed for each, so this bounds the work.
pub const SECRETS_MAX: usize = 3;

/// The secrets that a node accepts; the first is the current one.
#[derive(Clone, Debug)]
pub struct SecretSet {
    secrets: Vec<ClusterSecret>,
    /// A secret that is no longer accepted from peers, but that some values are still sealed with.
    retired: Option<ClusterSecret>,
}

impl SecretSet {
    /// A set with one secret.
    pub fn new(current: ClusterSecret) -> Self {
        Self { secrets: vec![current], retired: None }
    }

    /// Adds an accepted secret (the previous or next one of a rotation). If there are more than three, the oldest is dropped.
    #[must_use]
    pub fn accepting(mut self, other: ClusterSecret) -> Self {
        if !self.secrets.contains(&other) {
            self.secrets.insert(1, other);
            self.secrets.truncate(SECRETS_MAX);
        }
        self
    }

    /// Adds a retired secret, which is used only to open sealed values.
    #[must_use]
    pub fn opening(mut self, retired: ClusterSecret) -> Self {
        if !self.secrets.contains(&retired) {
            self.retired = Some(retired);
        }
        self
    }

    /// Whether the secret with this fingerprint is accepted.
    pub fn accepts(&self, fingerprint: &str) -> bool {
        self.secrets.iter().any(|secret| secret.fingerprint() == fingerprint)
    }

    /// The other accepted secret during a rotation.
    pub fn previous(&self) -> Option<&ClusterSecret> {
        self.secrets.get(1)
    }

    /// The secret used for new proofs and sealed values.
    pub fn current(&self) -> &ClusterSecret {
        &self.secrets[0]
    }

    /// All secrets that can open sealed values, starting with the current one.
    pub fn all(&self) -> impl Iterator<Item = &ClusterSecret> {
        self.secrets.iter().chain(&self.retired)
    }

    /// Each secret's key for a purpose, starting with the current secret. For sealing purposes, the retired secret is included.
    pub fn keys(&self, purpose: Purpose) -> Vec<Key> {
        let opens = matches!(purpose, Purpose::SealedValues | Purpose::KeyFiles);
        let retired = self.retired.as_ref().filter(|_| opens);
        self.secrets.iter().chain(retired).map(|secret| secret.derive(purpose)).collect()
    }
}

/// A handle to the published secrets. It is cheap to clone, and a rotation replaces the secrets while the node runs.
#[derive(Clone, Debug)]
pub struct SecretHandle {
    set: Arc<ArcSwap<SecretSet>>,
}

impl SecretHandle {
    /// Publishes the initial set.
    pub fn new(set: SecretSet) -> Self {
        Self { set: Arc::new(ArcSwap::from_pointee(set)) }
    }

    /// Replaces the set for all later handshakes.
    pub fn publish(&self, set: SecretSet) {
        self.set.store(Arc::new(set));
    }

    /// The active set.
    pub fn current(&self) -> Arc<SecretSet> {
        self.set.load_full()
    }
}

impl From<SecretSet> for SecretHandle {
    fn from(set: SecretSet) -> Self {
        Self::new(set)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn generated_secrets_are_unique_and_hidden_from_debug_output() {
        let first = ClusterSecret::generate().unwrap();
        let second = ClusterSecret::generate().unwrap();
        assert_ne!(first, second);
        assert_ne!(first.fingerprint(), second.fingerprint());
        let debug = format!("{first:?}");
        assert_eq!(debug, format!("ClusterSecret({})", first.fingerprint()));
        assert!(!debug.contains(&hex::encode(&first.bytes()[..4])));
    }

    #[test]
    fn secrets_that_are_too_short_or_too_long_are_rejected() {
        for (length, accepted) in [(0, false), (31, false), (32, true), (4096, true), (4097, false)] {
            let made = ClusterSecret::from_bytes(Zeroizing::new(vec![7; length]));
            assert_eq!(made.is_ok(), accepted, "{length}");
        }
    }

    #[test]
    fn each_purpose_has_its_own_key() {
        let secret = ClusterSecret::generate().unwrap();
        let keys: Vec<[u8; 32]> = Purpose::ALL.iter().map(|purpose| *secret.derive(*purpose).bytes()).collect();
        for (index, key) in keys.iter().enumerate() {
            assert!(!keys[index + 1..].contains(key));
            assert_ne!(&key[..], secret.bytes());
        }
    }

    #[test]
    fn a_set_stays_bounded_and_keeps_the_current_secret_first() {
        let secrets: Vec<ClusterSecret> = (0..5).map(|_| ClusterSecret::generate().unwrap()).collect();
        let mut set = SecretSet::new(secrets[0].clone());
        for secret in &secrets {
            set = set.accepting(secret.clone());
        }
        assert_eq!(set.current(), &secrets[0]);
        assert_eq!(set.keys(Purpose::MeshProof).len(), SECRETS_MAX);
        let handle = SecretHandle::new(set);
        handle.publish(SecretSet::new(secrets[1].clone()));
        assert_eq!(handle.current().current(), &secrets[1]);
    }

    #[test]
    fn a_retired_secret_opens_sealed_values_but_is_not_used_for_proofs() {
        let [new, old] = [(); 2].map(|()| ClusterSecret::generate().unwrap());
        let sealed = old.derive(Purpose::SealedValues).seal(b"x", b"value").unwrap();
        let set = SecretSet::new(new).opening(old.clone());
        assert!(!set.accepts(&old.fingerprint()));
        assert_eq!((set.keys(Purpose::MeshProof).len(), set.keys(Purpose::Cookies).len()), (1, 1));
        assert!(set.keys(Purpose::SealedValues).iter().any(|key| key.open(b"x", &sealed).is_ok()));
    }
}
