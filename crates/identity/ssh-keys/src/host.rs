//! The host keys that identify the cluster to SSH clients. The private keys are stored in the log, sealed with the cluster secret.

use flotilla_model::{AccountName, Sealed, SshHostKey};
use flotilla_pki::{KeyError, Purpose, SecretSet};
use russh::keys::key::safe_rng;
use russh::keys::ssh_key::LineEnding;
use russh::keys::{Algorithm, EcdsaCurve, HashAlg, PrivateKey, decode_secret_key};
use zeroize::Zeroizing;

use crate::public::{PublicKeyError, checked};

/// An error in creating or importing a host key.
#[derive(Debug, thiserror::Error)]
pub enum HostKeyError {
    #[error(
        "the key cannot be read: provide the host's private key, such as ssh_host_ed25519_key, without a passphrase"
    )]
    Unreadable,
    #[error("this is the public key: use the file without .pub")]
    Public,
    #[error(transparent)]
    Refused(#[from] PublicKeyError),
    #[error("cannot generate a key: {0}")]
    Made(String),
    #[error("the key cannot be sealed: {0}")]
    Seal(#[from] KeyError),
}

/// The context for sealing a host key.
pub fn host_key_context(algorithm: &str) -> Vec<u8> {
    [b"flotilla v1 ssh host key ", algorithm.as_bytes()].concat()
}

/// The context for sealing a partner's second factor.
pub fn partner_factor_context(account: &AccountName) -> Vec<u8> {
    [b"flotilla v1 partner factor ", account.as_str().as_bytes()].concat()
}

/// Generates a cluster's initial keys: Ed25519 for current clients, and ECDSA for clients up to fifteen years old.
pub fn begin_host_keys(secrets: &SecretSet, now_ms: u64) -> Result<Vec<SshHostKey>, HostKeyError> {
    let algorithms = [Algorithm::Ed25519, Algorithm::Ecdsa { curve: EcdsaCurve::NistP256 }];
    let make = |algorithm| {
        let key = PrivateKey::random(&mut safe_rng(), algorithm);
        sealed(&key.map_err(|error| HostKeyError::Made(error.to_string()))?, secrets, "the cluster", now_ms)
    };
    algorithms.into_iter().map(make).collect()
}

/// Imports another server's host key, which partners already trust.
pub fn import_host_key(
    text: &str,
    secrets: &SecretSet,
    added_by: &str,
    now_ms: u64,
) -> Result<SshHostKey, HostKeyError> {
    if crate::parse_public_key(text).is_ok() {
        return Err(HostKeyError::Public);
    }
    let key = decode_secret_key(text, None).map_err(|_| HostKeyError::Unreadable)?;
    if key.is_encrypted() {
        return Err(HostKeyError::Unreadable);
    }
    sealed(&key, secrets, added_by, now_ms)
}

/// The algorithm and the fingerprint that an imported key would have; `None` if the key is unreadable.
pub fn identify_host_key(text: &str) -> Option<(String, String)> {
    let key = decode_secret_key(text, None).ok()?;
    Some((algorithm_of(&key), key.fingerprint(HashAlg::Sha256).to_string()))
}

fn algorithm_of(key: &PrivateKey) -> String {
    match key.algorithm() {
        // One RSA key serves all RSA signature algorithms.
        Algorithm::Rsa { .. } => "ssh-rsa".to_owned(),
        other => other.to_string(),
    }
}

fn sealed(key: &PrivateKey, secrets: &SecretSet, added_by: &str, now_ms: u64) -> Result<SshHostKey, HostKeyError> {
    let public = checked(key.public_key())?;
    let algorithm = algorithm_of(key);
    let private = key.to_openssh(LineEnding::LF).map_err(|error| HostKeyError::Made(error.to_string()))?;
    let sealing = secrets.current().derive(Purpose::SealedValues);
    let private = Sealed(sealing.seal(&host_key_context(&algorithm), private.as_bytes())?);
    Ok(SshHostKey {
        algorithm,
        fingerprint: key.fingerprint(HashAlg::Sha256).to_string(),
        public: public.public,
        private,
        added_by: added_by.to_owned(),
        added_ms: now_ms,
    })
}

/// Returns `None` if the key was sealed under a secret that this node does not have.
pub fn open_host_key(key: &SshHostKey, secrets: &SecretSet) -> Option<PrivateKey> {
    let context = host_key_context(&key.algorithm);
    let keys = secrets.keys(Purpose::SealedValues);
    let private: Zeroizing<Vec<u8>> = keys.iter().find_map(|sealing| sealing.open(&context, &key.private.0).ok())?;
    PrivateKey::from_openssh(private.as_slice()).ok()
}

#[cfg(test)]
mod tests {
    use flotilla_pki::ClusterSecret;

    use super::*;

    #[test]
    fn keys_can_be_unsealed_only_with_their_secret() {
        let secrets = || SecretSet::new(ClusterSecret::generate().unwrap());
        let own = secrets();
        let other = secrets();
        let keys = begin_host_keys(&own, 7).unwrap();
        assert_eq!(
            keys.iter().map(|key| key.algorithm.as_str()).collect::<Vec<_>>(),
            ["ssh-ed25519", "ecdsa-sha2-nistp256"]
        );
        for key in &keys {
            let opened = open_host_key(key, &own).unwrap();
            assert_eq!(opened.fingerprint(HashAlg::Sha256).to_string(), key.fingerprint);
            assert!(open_host_key(key, &other).is_none());
            let text = opened.to_openssh(LineEnding::CRLF).unwrap();
            assert_eq!(import_host_key(&text, &other, "ada", 8).unwrap().fingerprint, key.fingerprint);
            assert!(matches!(import_host_key(&key.public, &own, "ada", 8), Err(HostKeyError::Public)));
        }
    }
}
