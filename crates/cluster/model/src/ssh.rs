//! SSH: partners' keys and second factors, and the host keys by which clients recognise the cluster.

use serde::{Deserialize, Serialize};

use crate::names::AccountName;
use crate::sealed::Sealed;
use crate::state::State;

/// The maximum number of public keys per account.
pub(crate) const SSH_KEYS_MAX: usize = 100;
/// The maximum size of a public key with its label and networks. A 16,384-bit RSA key has 2,800 characters.
pub(crate) const SSH_KEY_MAX_BYTES: usize = 8 << 10;

/// A public key that a partner logs in with.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SshKey {
    /// In OpenSSH's format: `SHA256:` followed by Base64.
    pub fingerprint: String,
    /// Algorithm and Base64, as in `authorized_keys`.
    pub public: String,
    pub label: String,
    pub expires_ms: Option<u64>,
    /// Addresses and networks from which the key is accepted; empty allows all.
    pub networks: Vec<String>,
    pub added_by: String,
    pub added_ms: u64,
    pub used_ms: Option<u64>,
}

impl SshKey {
    pub(crate) fn text_bytes(&self) -> usize {
        let networks: usize = self.networks.iter().map(String::len).sum();
        self.fingerprint.len() + self.public.len() + self.label.len() + self.added_by.len() + networks
    }
}

/// The secret for generating a partner's one-time codes (RFC 6238).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartnerFactor {
    /// Encrypted under a key derived from the cluster secret.
    pub secret: Sealed,
    pub created_ms: u64,
    /// The time step of the last accepted code. 0 if no code has been entered yet, in which case none is required.
    pub last_step: u64,
}

impl PartnerFactor {
    pub fn is_confirmed(&self) -> bool {
        self.last_step > 0
    }
}

/// A key pair by which SSH clients recognise the cluster. All nodes share it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SshHostKey {
    /// The algorithm name, such as `ssh-ed25519`. The cluster has one key per algorithm.
    pub algorithm: String,
    pub fingerprint: String,
    /// Algorithm and Base64, as in `known_hosts`.
    pub public: String,
    /// The private key in OpenSSH format, encrypted under a key derived from the cluster secret.
    pub private: Sealed,
    pub added_by: String,
    pub added_ms: u64,
}

/// The effect of [`crate::Command::ChangeSshAccess`]. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SshAccessChange {
    /// Adds a key, or replaces the one with the same fingerprint.
    PutKey(SshKey),
    RemoveKey {
        fingerprint: String,
    },
    /// Enrols a second factor, replacing any unconfirmed one.
    EnrolFactor {
        secret: Sealed,
    },
    /// Records that a correct code was entered. The first one confirms the factor.
    SpendCode {
        secret: Sealed,
        step: u64,
    },
    RemoveFactor,
    /// During a rotation of the cluster secret: the same value, sealed under the new key.
    SealFactor {
        former: Sealed,
        secret: Sealed,
    },
}

/// The effect of [`crate::Command::ChangeSshHostKeys`]. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SshHostKeyChange {
    /// Sets a cluster's initial keys. Ignored if it already has keys.
    Begin(Vec<SshHostKey>),
    /// Replaces the key for this algorithm.
    Put(SshHostKey),
    Remove {
        algorithm: String,
    },
    /// During a rotation of the cluster secret: the same value, sealed under the new key.
    Seal {
        former: Sealed,
        secret: Sealed,
    },
}

impl State {
    /// An account's keys, sorted by fingerprint.
    pub fn ssh_keys_of<'a>(&'a self, account: &'a AccountName) -> impl Iterator<Item = &'a SshKey> + 'a {
        let first = (account.clone(), String::new());
        self.ssh_keys.range(first..).take_while(move |((owner, _), _)| owner == account).map(|(_, key)| key)
    }

    /// The second factor that a partner must present.
    pub fn partner_factor(&self, account: &AccountName) -> Option<&PartnerFactor> {
        self.partner_factors.get(account).filter(|factor| factor.is_confirmed())
    }
}
