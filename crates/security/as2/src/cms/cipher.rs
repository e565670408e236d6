//! Encrypts and decrypts content in pieces. The libraries' GCM needs the whole message, so it is composed here of their counter mode
//! and GHASH, as NIST SP 800-38D defines it.

use aes::cipher::{Array, BlockModeDecrypt, BlockModeEncrypt, KeyIvInit, StreamCipher};
use aes::{Aes128, Aes192, Aes256};
use ctr::Ctr32BE;
use des::TdesEde3;
use ghash::GHash;
use ghash::universal_hash::UniversalHash;
use subtle::{Choice, ConstantTimeEq, ConstantTimeGreater};

use crate::algorithms::Cipher;

const AES_BLOCK_BYTES: usize = 16;
pub(crate) const NONCE_BYTES: usize = 12;
pub(crate) const TAG_BYTES: usize = 16;
/// The 32-bit counter of GCM must not wrap.
const GCM_MAX_BYTES: u64 = ((1 << 32) - 4) * AES_BLOCK_BYTES as u64;

/// A keyed mode of operation that changes bytes in place.
type Transform = Box<dyn FnMut(&mut [u8]) + Send>;

fn encrypting<Mode: KeyIvInit + BlockModeEncrypt + Send + 'static>(key: &[u8], iv: &[u8]) -> Option<Transform> {
    let mut mode = Mode::new_from_slices(key, iv).ok()?;
    Some(Box::new(move |bytes| mode.encrypt_blocks(Array::slice_as_chunks_mut(bytes).0)))
}

fn decrypting<Mode: KeyIvInit + BlockModeDecrypt + Send + 'static>(key: &[u8], iv: &[u8]) -> Option<Transform> {
    let mut mode = Mode::new_from_slices(key, iv).ok()?;
    Some(Box::new(move |bytes| mode.decrypt_blocks(Array::slice_as_chunks_mut(bytes).0)))
}

fn counter_mode(key: &[u8], first_block: &[u8]) -> Option<Transform> {
    fn keyed<Mode: KeyIvInit + StreamCipher + Send + 'static>(key: &[u8], iv: &[u8]) -> Option<Transform> {
        let mut mode = Mode::new_from_slices(key, iv).ok()?;
        Some(Box::new(move |bytes| mode.apply_keystream(bytes)))
    }
    match key.len() {
        16 => keyed::<Ctr32BE<Aes128>>(key, first_block),
        24 => keyed::<Ctr32BE<Aes192>>(key, first_block),
        _ => keyed::<Ctr32BE<Aes256>>(key, first_block),
    }
}

/// The authentication of GCM, without associated data.
struct Authenticator {
    hash: GHash,
    mask: [u8; TAG_BYTES],
    length_bytes: u64,
}

impl Authenticator {
    fn start(key: &[u8], nonce: &[u8]) -> Option<(Transform, Self)> {
        let mut hash_key = [0; AES_BLOCK_BYTES];
        counter_mode(key, &[0; AES_BLOCK_BYTES])?(&mut hash_key);
        let hash = GHash::new(&hash_key.into());
        let first_block = match nonce.len() {
            0 => return None,
            NONCE_BYTES => [nonce, &[0, 0, 0, 1]].concat(),
            length => {
                let mut derivation = Self { hash: hash.clone(), mask: [0; TAG_BYTES], length_bytes: length as u64 };
                derivation.hash.update_padded(nonce);
                derivation.tag().to_vec()
            }
        };
        let mut transform = counter_mode(key, &first_block)?;
        let mut mask = [0; TAG_BYTES];
        transform(&mut mask);
        Some((transform, Self { hash, mask, length_bytes: 0 }))
    }

    /// Only the last piece may have an incomplete block.
    fn update(&mut self, ciphertext: &[u8]) {
        self.length_bytes += ciphertext.len() as u64;
        self.hash.update_padded(ciphertext);
    }

    fn tag(&self) -> [u8; TAG_BYTES] {
        let mut hash = self.hash.clone();
        hash.update_padded(&(u128::from(self.length_bytes) * 8).to_be_bytes());
        let hash = hash.finalize();
        std::array::from_fn(|index| hash[index] ^ self.mask[index])
    }
}

/// The content exceeds what GCM can encrypt under one key.
pub(crate) struct TooLong;

/// A cipher in one direction. Input is processed in whole blocks, and the rest is held for the next piece.
pub(crate) struct ContentCipher {
    transform: Transform,
    authenticator: Option<Authenticator>,
    is_encrypting: bool,
    block_bytes: usize,
    /// The bytes at the end that need special treatment: CBC's padding, or GCM's tag.
    reserved_bytes: usize,
    held: Vec<u8>,
}

impl ContentCipher {
    /// Returns `None` for 3DES, and if the key or the initialisation vector has a wrong length.
    pub(crate) fn encrypt(cipher: Cipher, key: &[u8], iv: &[u8]) -> Option<Self> {
        let transform = match cipher {
            Cipher::Aes128Cbc => encrypting::<cbc::Encryptor<Aes128>>(key, iv)?,
            Cipher::Aes192Cbc => encrypting::<cbc::Encryptor<Aes192>>(key, iv)?,
            Cipher::Aes256Cbc => encrypting::<cbc::Encryptor<Aes256>>(key, iv)?,
            Cipher::TripleDesCbc => return None,
            _ => return Some(Self { is_encrypting: true, ..Self::gcm(key, iv, 0)? }),
        };
        Some(Self { is_encrypting: true, reserved_bytes: 0, ..Self::cbc(transform, iv.len()) })
    }

    /// `appended_tag_bytes` is the length of a GCM tag that follows the ciphertext in the same stream.
    pub(crate) fn decrypt(cipher: Cipher, key: &[u8], iv: &[u8], appended_tag_bytes: usize) -> Option<Self> {
        let transform = match cipher {
            Cipher::Aes128Cbc => decrypting::<cbc::Decryptor<Aes128>>(key, iv)?,
            Cipher::Aes192Cbc => decrypting::<cbc::Decryptor<Aes192>>(key, iv)?,
            Cipher::Aes256Cbc => decrypting::<cbc::Decryptor<Aes256>>(key, iv)?,
            Cipher::TripleDesCbc => decrypting::<cbc::Decryptor<TdesEde3>>(key, iv)?,
            _ => return Self::gcm(key, iv, appended_tag_bytes),
        };
        Some(Self::cbc(transform, iv.len()))
    }

    fn cbc(transform: Transform, block_bytes: usize) -> Self {
        let held = Vec::new();
        Self { transform, authenticator: None, is_encrypting: false, block_bytes, reserved_bytes: block_bytes, held }
    }

    fn gcm(key: &[u8], nonce: &[u8], reserved_bytes: usize) -> Option<Self> {
        let (transform, authenticator) = Authenticator::start(key, nonce)?;
        Some(Self { authenticator: Some(authenticator), reserved_bytes, ..Self::cbc(transform, AES_BLOCK_BYTES) })
    }

    /// Replaces the contents of `output` with the next result.
    pub(crate) fn push(&mut self, input: &[u8], output: &mut Vec<u8>) -> Result<(), TooLong> {
        output.clear();
        output.append(&mut self.held);
        output.extend_from_slice(input);
        if self.authenticator.as_ref().is_some_and(|gcm| gcm.length_bytes + output.len() as u64 > GCM_MAX_BYTES) {
            return Err(TooLong);
        }
        let ready = output.len().saturating_sub(self.reserved_bytes) / self.block_bytes * self.block_bytes;
        self.held.extend(output.drain(ready..));
        self.apply(output);
        Ok(())
    }

    fn apply(&mut self, bytes: &mut [u8]) {
        if self.is_encrypting {
            (self.transform)(bytes);
        }
        if let Some(authenticator) = &mut self.authenticator {
            authenticator.update(bytes);
        }
        if !self.is_encrypting {
            (self.transform)(bytes);
        }
    }

    /// Returns the last ciphertext, and the tag of GCM.
    pub(crate) fn finish_encryption(&mut self) -> (Vec<u8>, Option<[u8; TAG_BYTES]>) {
        let mut last = std::mem::take(&mut self.held);
        if self.authenticator.is_none() {
            last.resize(self.block_bytes, (self.block_bytes - last.len()) as u8);
        }
        self.apply(&mut last);
        (last, self.authenticator.as_ref().map(Authenticator::tag))
    }

    /// Returns the last plain text, and whether the padding or the tag is right. `separate_tag` is GCM's tag unless that is appended.
    pub(crate) fn finish_decryption(&mut self, separate_tag: &[u8]) -> (Vec<u8>, bool) {
        let mut last = std::mem::take(&mut self.held);
        let Some(tag_start) = last.len().checked_sub(self.reserved_bytes) else { return (Vec::new(), false) };
        if self.authenticator.is_some() {
            let tag = [&last.split_off(tag_start), separate_tag].concat();
            self.apply(&mut last);
            let expected = self.authenticator.as_ref().map(Authenticator::tag).unwrap_or_default();
            let is_right = !tag.is_empty() && expected.get(..tag.len()).is_some_and(|start| start.ct_eq(&tag).into());
            return (last, is_right);
        }
        if last.len() != self.block_bytes {
            return (Vec::new(), false);
        }
        self.apply(&mut last);
        let count = last[last.len() - 1];
        let mut is_right: Choice = count.ct_gt(&0) & !count.ct_gt(&(last.len() as u8));
        for (distance, byte) in (0..).zip(last.iter().rev()) {
            is_right &= !count.ct_gt(&distance) | byte.ct_eq(&count);
        }
        last.truncate(last.len() - usize::from(count * is_right.unwrap_u8()));
        (last, is_right.into())
    }
}

#[cfg(test)]
mod tests {
    use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

    use super::*;

    fn run(cipher: &mut ContentCipher, input: &[u8], size: usize) -> Vec<u8> {
        let mut all = Vec::new();
        let mut output = Vec::new();
        for piece in input.chunks(size) {
            assert!(cipher.push(piece, &mut output).is_ok());
            all.extend_from_slice(&output);
        }
        all
    }

    #[test]
    fn gcm_in_pieces_equals_the_gcm_of_ring() {
        let key = [7; 32];
        let nonce = [9; NONCE_BYTES];
        let whole = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).unwrap());
        for (length, size) in (0..70).flat_map(|length| [1, 7, 16, 100].map(|size| (length, size))) {
            let plain: Vec<u8> = (0..length).collect();
            let mut expected = plain.clone();
            whole.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut expected).unwrap();
            let mut cipher = ContentCipher::encrypt(Cipher::Aes256Gcm, &key, &nonce).unwrap();
            let start = run(&mut cipher, &plain, size);
            let (last, tag) = cipher.finish_encryption();
            assert_eq!([start, last, tag.unwrap().to_vec()].concat(), expected);
            for change in [0, 1] {
                expected[0] ^= change;
                let mut cipher = ContentCipher::decrypt(Cipher::Aes256Gcm, &key, &nonce, TAG_BYTES).unwrap();
                let start = run(&mut cipher, &expected, size);
                let (last, is_right) = cipher.finish_decryption(&[]);
                assert_eq!(is_right, change == 0);
                assert!(!is_right || [start, last].concat() == plain);
            }
        }
    }

    #[test]
    fn only_complete_cbc_padding_is_accepted() {
        let cases: [(&[u8], bool); 6] = [
            (&[1], true),
            (&[3, 3, 3], true),
            (&[16; 16], true),
            (&[0], false),
            (&[2, 3, 3], false),
            (&[17; 16], false),
        ];
        for (end, expected) in cases {
            let block = [&[b'a'; 16][end.len()..], end].concat();
            let encrypted = run(&mut ContentCipher::encrypt(Cipher::Aes128Cbc, &[1; 16], &[2; 16]).unwrap(), &block, 5);
            let mut cipher = ContentCipher::decrypt(Cipher::Aes128Cbc, &[1; 16], &[2; 16], 0).unwrap();
            assert!(run(&mut cipher, &encrypted, 5).is_empty());
            let (last, is_right) = cipher.finish_decryption(&[]);
            assert_eq!((last.len(), is_right), (if expected { 16 - end.len() } else { 16 }, expected), "{end:?}");
        }
    }
}
