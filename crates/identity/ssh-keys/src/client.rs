//! Generates a key pair for a client, as `ssh-keygen` would.

use russh::keys::key::safe_rng;
use russh::keys::ssh_key::LineEnding;
use russh::keys::{Algorithm, PrivateKey};
use zeroize::Zeroizing;

use crate::HostKeyError;

/// The private and the public key, in OpenSSH format.
pub struct ClientKey {
    pub private: Zeroizing<String>,
    pub public: String,
}

/// Generates an Ed25519 key without a passphrase.
pub fn begin_client_key(comment: &str) -> Result<ClientKey, HostKeyError> {
    let made = |error: russh::keys::ssh_key::Error| HostKeyError::Made(error.to_string());
    let mut key = PrivateKey::random(&mut safe_rng(), Algorithm::Ed25519).map_err(made)?;
    key.set_comment(comment);
    Ok(ClientKey {
        private: key.to_openssh(LineEnding::LF).map_err(made)?,
        public: key.public_key().to_openssh().map_err(made)?,
    })
}
