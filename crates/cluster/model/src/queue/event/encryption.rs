//! Encrypts and opens event data. `apply` calls none of this: it treats encrypted data as opaque bytes with a key's number.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use flotilla_cipher::{CipherError, DataKey, decrypt, encrypt};

use crate::payload::Payload;

/// Keeps event data from being read as the contents of a file, and the reverse. An event has no id yet when its data is encrypted.
const CONTEXT: &[u8] = b"flotilla event data";

/// A node's opened data keys.
pub trait DataKeySource: Send + Sync {
    /// The error says why the key is not available.
    fn data_key(&self, number: u32) -> io::Result<Arc<DataKey>>;
}

impl Payload {
    /// Encrypts an event's data. The caller must have checked the length of `clear`.
    pub fn encrypt(key: &DataKey, clear: &[u8]) -> Result<Self, CipherError> {
        Ok(Self::from(Bytes::from(encrypt(key, CONTEXT, clear)?)).under_key(Some(key.number())))
    }

    /// Returns the data as it was published, verified if it is encrypted. Like [`Payload::read`], this may block.
    pub fn open(&self, keys: &dyn DataKeySource) -> io::Result<Bytes> {
        let stored = self.read()?;
        let Some(number) = self.data_key() else { return Ok(stored) };
        let key = keys.data_key(number)?;
        let clear = decrypt(&key, CONTEXT, &stored);
        clear.map(Bytes::from).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }
}
