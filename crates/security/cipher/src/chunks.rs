//! Cobblestone-256, one chunk at a time and in place, so that memory does not grow with the message.

use std::fmt;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA512, KeyType, Prk};
use zeroize::Zeroizing;

use crate::key::{KEY_BYTES, fill_randomly};
use crate::layout::{COMMITMENT_BYTES, PREFIX_BYTES, SALT_BYTES, SEALED_CHUNK_BYTES, prefix};
use crate::{CHUNK_BYTES, CipherError, DataKey, HEADER_BYTES, TAG_BYTES, key_number};

const LABEL: &[u8] = b"c2sp.org/chunked-encryption@v1+AEAD_AES_256_GCM\0";
const DERIVED_BYTES: usize = KEY_BYTES + NONCE_LEN + COMMITMENT_BYTES;
/// The specification's limit, which keeps a message below the wear-out limit of its key.
const CHUNKS_MAX: u64 = 1 << 38;

/// Encrypts the chunks of one message in order. Not `Clone`, because a copy would use each nonce a second time.
pub struct Encryptor {
    key: MessageKey,
    /// `None` after the last chunk.
    next_index: Option<u64>,
}

impl Encryptor {
    /// Starts a message with a random salt, and returns the header that precedes its chunks.
    /// Decryption requires the same `context`, which is not stored.
    pub fn new(key: &DataKey, context: &[u8]) -> Result<(Self, [u8; HEADER_BYTES]), CipherError> {
        let mut salt = [0; SALT_BYTES];
        fill_randomly(&mut salt)?;
        Ok(Self::with_salt(key, context, &salt))
    }

    pub(crate) fn with_salt(key: &DataKey, context: &[u8], salt: &[u8; SALT_BYTES]) -> (Self, [u8; HEADER_BYTES]) {
        let (message_key, commitment) = MessageKey::derive(key, context, salt);
        let mut header = [0; HEADER_BYTES];
        header[..PREFIX_BYTES].copy_from_slice(&prefix(key.number()));
        header[PREFIX_BYTES..][..SALT_BYTES].copy_from_slice(salt);
        header[PREFIX_BYTES + SALT_BYTES..].copy_from_slice(&commitment);
        (Self { key: message_key, next_index: Some(0) }, header)
    }

    /// Encrypts the next chunk in place and returns the tag that follows it.
    /// A chunk shorter than [`CHUNK_BYTES`], perhaps empty, is the last. Every message must end with such a chunk.
    pub fn seal(&mut self, chunk: &mut [u8]) -> Result<[u8; TAG_BYTES], CipherError> {
        let index = self.next_index.ok_or(CipherError::Finished)?;
        let length = chunk.len();
        if length > CHUNK_BYTES {
            return Err(CipherError::ChunkTooLong(length));
        }
        let nonce = self.key.nonce(index)?;
        self.next_index = (length == CHUNK_BYTES).then_some(index + 1);
        let sealed = self.key.aead.seal_in_place_separate_tag(nonce, Aad::empty(), chunk);
        let mut tag = [0; TAG_BYTES];
        tag.copy_from_slice(sealed.map_err(|_| CipherError::ChunkTooLong(length))?.as_ref());
        Ok(tag)
    }
}

/// Decrypts the chunks of one message in any order.
pub struct Decryptor {
    key: MessageKey,
}

impl Decryptor {
    /// Verifies the first [`HEADER_BYTES`] of `header` against the key and the context, and ignores further bytes.
    pub fn new(key: &DataKey, context: &[u8], header: &[u8]) -> Result<Self, CipherError> {
        let stored = key_number(header)?;
        if stored != key.number() {
            return Err(CipherError::OtherKey { stored, given: key.number() });
        }
        let (salt, found) = header.get(PREFIX_BYTES..HEADER_BYTES).ok_or(CipherError::Truncated)?.split_at(SALT_BYTES);
        let (key, expected) = MessageKey::derive(key, context, salt);
        // The comparison has no early exit, so its duration does not reveal where the commitments differ.
        let difference = expected.iter().zip(found).fold(0, |sum, (left, right)| sum | (left ^ right));
        if std::hint::black_box(difference) != 0 {
            return Err(CipherError::HeaderMismatch);
        }
        Ok(Self { key })
    }

    /// Verifies and decrypts chunk `index`, given with its tag, and returns the clear part of `sealed`.
    /// After an error, `sealed` has unspecified contents.
    ///
    /// Only a result shorter than [`CHUNK_BYTES`] proves the end of the message. A caller that does not know the length from
    /// a trusted source must read up to such a chunk.
    pub fn open<'a>(&self, index: u64, sealed: &'a mut [u8]) -> Result<&'a mut [u8], CipherError> {
        if sealed.len() < TAG_BYTES {
            return Err(CipherError::Truncated);
        }
        if sealed.len() > SEALED_CHUNK_BYTES {
            return Err(CipherError::ChunkTooLong(sealed.len()));
        }
        let nonce = self.key.nonce(index)?;
        self.key.aead.open_in_place(nonce, Aad::empty(), sealed).map_err(|_| CipherError::DamagedChunk(index))
    }
}

impl fmt::Debug for Encryptor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Encryptor").field("next_index", &self.next_index).finish_non_exhaustive()
    }
}

impl fmt::Debug for Decryptor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Decryptor").finish_non_exhaustive()
    }
}

/// The key and the base nonce of one message.
struct MessageKey {
    aead: LessSafeKey,
    base_nonce: [u8; NONCE_LEN],
}

impl MessageKey {
    /// Returns the key and the commitment.
    fn derive(key: &DataKey, context: &[u8], salt: &[u8]) -> (Self, [u8; COMMITMENT_BYTES]) {
        let mut derived = Zeroizing::new([0; DERIVED_BYTES]);
        Prk::new_less_safe(HKDF_SHA512, key.bytes())
            .expand(&[LABEL, salt, context], DerivedLength)
            .and_then(|output| output.fill(derived.as_mut_slice()))
            .expect("HKDF with SHA-512 yields up to 16,320 bytes");
        let aead = UnboundKey::new(&AES_256_GCM, &derived[..KEY_BYTES]).expect("AES-256 has keys of 32 bytes");
        let mut base_nonce = [0; NONCE_LEN];
        base_nonce.copy_from_slice(&derived[KEY_BYTES..][..NONCE_LEN]);
        let mut commitment = [0; COMMITMENT_BYTES];
        commitment.copy_from_slice(&derived[KEY_BYTES + NONCE_LEN..]);
        (Self { aead: LessSafeKey::new(aead), base_nonce }, commitment)
    }

    fn nonce(&self, index: u64) -> Result<Nonce, CipherError> {
        if index >= CHUNKS_MAX {
            return Err(CipherError::TooManyChunks);
        }
        let mut nonce = self.base_nonce;
        for (byte, counter) in nonce[NONCE_LEN - size_of::<u64>()..].iter_mut().zip(index.to_be_bytes()) {
            *byte ^= counter;
        }
        Ok(Nonce::assume_unique_for_key(nonce))
    }
}

struct DerivedLength;

impl KeyType for DerivedLength {
    fn len(&self) -> usize {
        DERIVED_BYTES
    }
}
