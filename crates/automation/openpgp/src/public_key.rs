//! Public keys, and parsing of key files in the forms that people send.

use std::{
    fmt,
    io::{self, Read},
    slice,
    sync::Arc,
};

use pgp::composed::{ArmorOptions, PublicOrSecret, SignedPublicKey};
use zeroize::Zeroizing;

use crate::{
    PgpError,
    armor::{Armor, Block},
    encrypt,
    error::guarded,
    is_private_key,
    validity::{KeyUsage, NEVER, Validity},
};

/// Enough for a photo and a few hundred certifications.
const KEY_BYTES_MAX: usize = 1 << 20;

/// A public key with its subkeys. Clones are cheap.
#[derive(Clone)]
pub struct PublicKey {
    pub(crate) signed: Arc<SignedPublicKey>,
    pub(crate) validity: Arc<Validity>,
}

impl PublicKey {
    /// Reads one key, armoured or binary. Accepts expired and revoked keys, and refuses private keys.
    pub fn parse(bytes: &[u8]) -> Result<Self, PgpError> {
        if is_private_key(bytes) {
            return Err(PgpError::NotPublic);
        }
        guarded(|| match read_key(bytes)? {
            PublicOrSecret::Public(key) => Self::new(key),
            PublicOrSecret::Secret(_) => Err(PgpError::NotPublic),
        })
    }

    pub(crate) fn new(signed: SignedPublicKey) -> Result<Self, PgpError> {
        Ok(Self { validity: Arc::new(Validity::of(&signed)?), signed: Arc::new(signed) })
    }

    pub fn armored(&self) -> Result<String, PgpError> {
        guarded(|| self.signed.to_armored_string(ArmorOptions::default()).map_err(PgpError::create))
    }

    /// The primary key's fingerprint in upper-case hexadecimal, as GnuPG prints it.
    pub fn fingerprint(&self) -> String {
        self.validity.fingerprint()
    }

    /// The primary user ID, without control characters.
    pub fn user(&self) -> String {
        self.validity.user.clone()
    }

    /// The earliest time at which the key loses the ability to encrypt or to sign.
    pub fn expires_ms(&self) -> Option<u64> {
        let ends = [KeyUsage::Encrypt, KeyUsage::Sign].into_iter().filter_map(|purpose| {
            let usable = self.validity.serving(purpose).filter(|component| component.revoked_ms == NEVER);
            usable.map(|component| component.expires_ms).max()
        });
        Some(ends.fold(self.validity.primary.expires_ms, u64::min)).filter(|end| *end != NEVER)
    }

    pub fn is_revoked(&self) -> bool {
        self.validity.primary.revoked_ms != NEVER
    }

    /// The subkeys, revocations and extensions that another export of this key lacks, in words. Empty for a different key.
    pub fn missing_from(&self, export: &Self) -> Vec<String> {
        let mut missing = Vec::new();
        if self.fingerprint() != export.fingerprint() {
            return missing;
        }
        for own in self.validity.components() {
            let kind = if own.subkey.is_some() { "subkey" } else { "key" };
            let name = format!("the {kind} {:X}", own.fingerprint);
            match export.validity.components().find(|other| other.fingerprint == own.fingerprint) {
                None => missing.push(name),
                Some(other) if other.revoked_ms > own.revoked_ms => missing.push(format!("the revocation of {name}")),
                Some(other) if other.expires_ms < own.expires_ms => missing.push(format!("the later expiry of {name}")),
                Some(_) => {}
            }
        }
        missing
    }

    /// Encrypts an empty file, because only the library knows which curves and sizes it supports.
    pub fn check_encrypts(&self, now_ms: u64) -> Result<(), PgpError> {
        encrypt(&mut io::empty(), &mut io::sink(), "", slice::from_ref(self), None, false, now_ms)
    }

    pub fn check_signs(&self, now_ms: u64) -> Result<(), PgpError> {
        self.validity.choose(KeyUsage::Sign, now_ms, &|_| true).map(drop)
    }

    /// A key intended for encryption must be able to encrypt now. Any other key must be able to sign.
    pub fn check_usable(&self, now_ms: u64) -> Result<(), PgpError> {
        match self.check_encrypts(now_ms) {
            Err(PgpError::Unfit { .. }) => self.check_signs(now_ms),
            result => result,
        }
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "PublicKey({})", self.fingerprint())
    }
}

pub(crate) fn read_key(mut bytes: &[u8]) -> Result<PublicOrSecret, PgpError> {
    if bytes.len() > KEY_BYTES_MAX {
        return Err(PgpError::NotAKey);
    }
    // Preallocate, because a growing buffer would leave copies of the key in memory.
    let mut packets = Zeroizing::new(Vec::with_capacity(bytes.len() + 32));
    let mut armor = Armor::new(&mut bytes)?;
    if !matches!(armor.next_block(), Ok(Some(Block::Binary | Block::Key))) || armor.read_to_end(&mut packets).is_err() {
        return Err(PgpError::NotAKey);
    }
    if armor.next_block().map_err(|_| PgpError::NotAKey)?.is_some() {
        return Err(PgpError::SeveralKeys);
    }
    let (mut keys, _) = PublicOrSecret::from_reader_many_buf(packets.as_slice()).map_err(|_| PgpError::NotAKey)?;
    match (keys.next(), keys.next()) {
        (Some(Ok(key)), None) => Ok(key),
        (Some(Ok(_)), Some(Ok(_))) => Err(PgpError::SeveralKeys),
        _ => Err(PgpError::NotAKey),
    }
}
