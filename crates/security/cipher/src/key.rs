//! Data keys: the random, numbered keys from which the key of each message is derived.

use std::fmt;

use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

use crate::CipherError;

pub(crate) const KEY_BYTES: usize = 32;

/// A key and its number. The bytes are wiped on drop, and `Debug` shows only the number.
pub struct DataKey {
    number: u32,
    /// Boxed, so that moving the key leaves no copy behind.
    bytes: Box<Zeroizing<[u8; KEY_BYTES]>>,
}

impl DataKey {
    pub fn generate(number: u32) -> Result<Self, CipherError> {
        let mut key = Self::zeroed(number);
        fill_randomly(key.bytes.as_mut_slice())?;
        Ok(key)
    }

    /// `bytes` must be 32 uniformly random bytes, such as those of a generated key. A password is not suitable.
    pub fn from_bytes(number: u32, bytes: &[u8]) -> Result<Self, CipherError> {
        if bytes.len() != KEY_BYTES {
            return Err(CipherError::KeyLength(bytes.len()));
        }
        let mut key = Self::zeroed(number);
        key.bytes.copy_from_slice(bytes);
        Ok(key)
    }

    pub fn number(&self) -> u32 {
        self.number
    }

    pub fn bytes(&self) -> &[u8] {
        self.bytes.as_slice()
    }

    fn zeroed(number: u32) -> Self {
        Self { number, bytes: Box::new(Zeroizing::new([0; KEY_BYTES])) }
    }
}

impl fmt::Debug for DataKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("DataKey").field("number", &self.number).finish_non_exhaustive()
    }
}

pub(crate) fn fill_randomly(bytes: &mut [u8]) -> Result<(), CipherError> {
    SystemRandom::new().fill(bytes).map_err(|_| CipherError::NoRandomness)
}
