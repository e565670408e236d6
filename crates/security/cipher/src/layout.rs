//! Where the parts of an encrypted message lie, so that lengths and the key's number can be read without a key.

use crate::CipherError;

/// Clear bytes in each chunk but the last, which is shorter and may be empty.
pub const CHUNK_BYTES: usize = 16384;
/// Bytes that follow each chunk and authenticate it.
pub const TAG_BYTES: usize = 16;
/// Bytes before the first chunk: the prefix, the salt and the commitment.
pub const HEADER_BYTES: usize = PREFIX_BYTES + SALT_BYTES + COMMITMENT_BYTES;

/// The version, and the data key's number as a big-endian `u32`.
pub(crate) const PREFIX_BYTES: usize = 5;
pub(crate) const SALT_BYTES: usize = 24;
pub(crate) const COMMITMENT_BYTES: usize = 32;
pub(crate) const SEALED_CHUNK_BYTES: usize = CHUNK_BYTES + TAG_BYTES;

const VERSION: u8 = 1;

/// The length of `clear` bytes after encryption. Saturates at `u64::MAX`.
pub const fn stored_length(clear: u64) -> u64 {
    let chunks = clear / CHUNK_BYTES as u64 + 1;
    clear.saturating_add(HEADER_BYTES as u64 + chunks * TAG_BYTES as u64)
}

/// The inverse of [`stored_length`]. `None` if no complete message has this length.
pub fn clear_length(stored: u64) -> Option<u64> {
    let body = stored.checked_sub(HEADER_BYTES as u64)?;
    let last = (body % SEALED_CHUNK_BYTES as u64).checked_sub(TAG_BYTES as u64)?;
    Some(body / SEALED_CHUNK_BYTES as u64 * CHUNK_BYTES as u64 + last)
}

/// The number of the data key that the prefix names. Only decryption proves that the number is right.
pub fn key_number(stored: &[u8]) -> Result<u32, CipherError> {
    match stored.first_chunk::<PREFIX_BYTES>() {
        Some([VERSION, number @ ..]) => Ok(u32::from_be_bytes(*number)),
        Some([version, ..]) => Err(CipherError::UnknownVersion(*version)),
        None => Err(CipherError::Truncated),
    }
}

pub(crate) fn prefix(key_number: u32) -> [u8; PREFIX_BYTES] {
    let mut prefix = [VERSION; PREFIX_BYTES];
    prefix[1..].copy_from_slice(&key_number.to_be_bytes());
    prefix
}
