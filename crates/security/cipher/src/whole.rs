//! Encrypts and decrypts messages that fit in memory, such as event data and small files.

use crate::layout::SEALED_CHUNK_BYTES;
use crate::{CHUNK_BYTES, CipherError, DataKey, Decryptor, Encryptor, HEADER_BYTES, clear_length, stored_length};

pub fn encrypt(key: &DataKey, context: &[u8], clear: &[u8]) -> Result<Vec<u8>, CipherError> {
    let (encryptor, header) = Encryptor::new(key, context)?;
    seal_all(encryptor, &header, clear)
}

pub(crate) fn seal_all(mut encryptor: Encryptor, header: &[u8], clear: &[u8]) -> Result<Vec<u8>, CipherError> {
    let mut stored = Vec::with_capacity(stored_length(clear.len() as u64) as usize);
    stored.extend_from_slice(header);
    let (full, last) = clear.as_chunks::<CHUNK_BYTES>();
    for chunk in full.iter().map(|chunk| chunk.as_slice()).chain([last]) {
        let start = stored.len();
        stored.extend_from_slice(chunk);
        let tag = encryptor.seal(&mut stored[start..])?;
        stored.extend_from_slice(&tag);
    }
    Ok(stored)
}

/// Returns the clear bytes only if the whole message is authentic and complete.
pub fn decrypt(key: &DataKey, context: &[u8], stored: &[u8]) -> Result<Vec<u8>, CipherError> {
    let decryptor = Decryptor::new(key, context, stored)?;
    // A valid length implies a short last chunk.
    clear_length(stored.len() as u64).ok_or(CipherError::Truncated)?;
    let body = &stored[HEADER_BYTES..];
    let mut clear = Vec::with_capacity(body.len());
    for (index, sealed) in (0..).zip(body.chunks(SEALED_CHUNK_BYTES)) {
        let start = clear.len();
        clear.extend_from_slice(sealed);
        let length = decryptor.open(index, &mut clear[start..])?.len();
        clear.truncate(start + length);
    }
    Ok(clear)
}
