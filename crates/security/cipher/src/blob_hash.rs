//! The hash of a blob's stored bytes, with which nodes, backups and object stores verify a copy without a key.
//!
//! Clear bytes have their SHA-256, which clients need anyway. Ciphertext has a BLAKE3, which is fast also without SHA instructions. Both
//! take 32 bytes and the value names its algorithm, so no format that stores a hash needs a further field.

use std::fmt;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};

/// The start of every BLAKE3 value. Finding bytes whose SHA-256 begins like this takes 2⁹⁶ attempts. The other 160 bits resist the
/// substitution of a copy, which is a second preimage, beyond the 128 bits that BLAKE3 claims.
const BLAKE3_PREFIX: [u8; 12] = [0xb3; 12];
/// Blobs up to this size are hashed one BLAKE3 chunk at a time, which avoids the 512-bit registers. Their use slows all code that follows
/// on a Skylake Xeon, by about 190 µs in total. Hashing this many bytes without them takes less.
const SERIAL_BYTES_MAX: u64 = 128 << 10;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HashAlgorithm {
    #[default]
    Sha256,
    Blake3,
}

/// A SHA-256, or a fixed prefix and the first 20 bytes of a BLAKE3.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BlobHash(pub [u8; 32]);

impl BlobHash {
    pub fn of(algorithm: HashAlgorithm, bytes: &[u8]) -> Self {
        let mut hasher = BlobHasher::new(algorithm);
        hasher.update(bytes);
        hasher.finish()
    }

    pub fn algorithm(&self) -> HashAlgorithm {
        if self.0.starts_with(&BLAKE3_PREFIX) { HashAlgorithm::Blake3 } else { HashAlgorithm::Sha256 }
    }

    /// Whether this is the hash of these bytes.
    pub fn matches(&self, bytes: &[u8]) -> bool {
        Self::of(self.algorithm(), bytes) == *self
    }

    /// Starts a hasher whose result can be compared with this hash.
    pub fn verifier(&self) -> BlobHasher {
        BlobHasher::new(self.algorithm())
    }
}

impl fmt::Display for BlobHash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.as_chunks().0.iter().try_for_each(|half| write!(formatter, "{:032x}", u128::from_be_bytes(*half)))
    }
}

impl fmt::Debug for BlobHash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// Computes a [`BlobHash`] from pieces. The states are boxed, because the futures of thousands of transfers contain a hasher.
#[derive(Clone)]
pub struct BlobHasher(HasherState);

#[derive(Clone)]
enum HasherState {
    Sha256(Box<Context>),
    Blake3(Box<blake3::Hasher>),
}

impl BlobHasher {
    pub fn new(algorithm: HashAlgorithm) -> Self {
        Self(match algorithm {
            HashAlgorithm::Sha256 => HasherState::Sha256(Box::new(Context::new(&SHA256))),
            HashAlgorithm::Blake3 => HasherState::Blake3(Box::default()),
        })
    }

    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.0 {
            HasherState::Sha256(context) => context.update(bytes),
            HasherState::Blake3(hasher) if hasher.count() + bytes.len() as u64 <= SERIAL_BYTES_MAX => {
                for chunk in bytes.chunks(blake3::CHUNK_LEN) {
                    hasher.update(chunk);
                }
            }
            HasherState::Blake3(hasher) => _ = hasher.update(bytes),
        }
    }

    /// The hash of the bytes so far.
    pub fn finish(&self) -> BlobHash {
        let mut hash = [0; 32];
        match &self.0 {
            HasherState::Sha256(context) => hash.copy_from_slice(Context::clone(context).finish().as_ref()),
            HasherState::Blake3(hasher) => {
                let (prefix, rest) = hash.split_at_mut(BLAKE3_PREFIX.len());
                prefix.copy_from_slice(&BLAKE3_PREFIX);
                hasher.finalize_xof().fill(rest);
            }
        }
        BlobHash(hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values for `abc` are the published ones of both algorithms.
    #[test]
    fn a_hash_names_its_algorithm_and_keeps_its_stored_form() {
        for (algorithm, expected) in [
            (HashAlgorithm::Sha256, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
            (HashAlgorithm::Blake3, "b3b3b3b3b3b3b3b3b3b3b3b36437b3ac38465133ffb63b75273a8db548c55846"),
        ] {
            let hash = BlobHash::of(algorithm, b"abc");
            assert_eq!((hash.to_string().as_str(), hash.algorithm()), (expected, algorithm));
            assert!(hash.matches(b"abc") && !hash.matches(b"abd") && !hash.matches(b""));
        }
    }

    #[test]
    fn a_hash_does_not_depend_on_the_pieces() {
        let bytes: Vec<u8> = (0..SERIAL_BYTES_MAX + 50_000).map(|at| (at % 251) as u8).collect();
        for algorithm in [HashAlgorithm::Sha256, HashAlgorithm::Blake3] {
            let whole = BlobHash::of(algorithm, &bytes);
            for piece_bytes in [61, 1024, 16_400] {
                let mut hasher = whole.verifier();
                bytes.chunks(piece_bytes).for_each(|piece| hasher.update(piece));
                assert_eq!(hasher.finish(), whole, "{algorithm:?} {piece_bytes}");
            }
        }
    }
}
