//! The key of a node's index. It is random, and is kept sealed under the cluster secret, so that a rotation rewrites only one small file.

use std::path::Path;
use std::{fs, io};

use flotilla_model::BlobId;
use flotilla_pki::{Purpose, SecretSet, write_private};
use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

const CONTEXT: &[u8] = b"history index";

pub(super) struct IndexKey(Zeroizing<Vec<u8>>);

pub(super) fn random<const BYTES: usize>() -> io::Result<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    SystemRandom::new()
        .fill(&mut bytes)
        .map_err(|_| io::Error::other("the system's random number generator failed"))?;
    Ok(bytes)
}

impl IndexKey {
    /// Makes a new key if the file cannot be read or opened. The index files then count as damaged.
    pub(super) fn load(path: &Path, secrets: &SecretSet) -> io::Result<Self> {
        let sealed = fs::read(path).unwrap_or_default();
        match secrets.keys(Purpose::KeyFiles).iter().find_map(|key| key.open(CONTEXT, &sealed).ok()) {
            Some(bytes) => Ok(Self(bytes)),
            None => Ok(Self(Zeroizing::new(random::<32>()?.to_vec()))),
        }
    }

    /// Writes the file, unless it has this key under the current secret.
    pub(super) fn save(&self, path: &Path, secrets: &SecretSet) -> io::Result<()> {
        let key = secrets.current().derive(Purpose::KeyFiles);
        let sealed = fs::read(path).unwrap_or_default();
        if key.open(CONTEXT, &sealed).is_ok_and(|bytes| bytes == self.0) {
            return Ok(());
        }
        write_private(path, &key.seal(CONTEXT, &self.0).map_err(io::Error::other)?)
    }

    /// The file of one segment cannot pass for that of another.
    pub(super) fn of_file(&self, segment: BlobId, salt: &[u8]) -> io::Result<LessSafeKey> {
        let input = [&segment.0.to_le_bytes()[..], salt].concat();
        let bytes = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.0), &input);
        let key = UnboundKey::new(&AES_256_GCM, bytes.as_ref()).map_err(|_| io::ErrorKind::InvalidInput)?;
        Ok(LessSafeKey::new(key))
    }
}
