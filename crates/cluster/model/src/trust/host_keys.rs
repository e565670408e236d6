//! The SSH host keys by which clients recognise the cluster.

use serde::{Deserialize, Serialize};

use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{LastSshHostKey, NoSuchSshKey, TooManySshKeys};

/// One key for each algorithm that clients support, plus room for new ones.
const HOST_KEYS_MAX: usize = 16;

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

/// The effect of [`crate::TrustCommand::ChangeSshHostKeys`]. Persisted: variants are only added, at the end.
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

pub(super) fn change_ssh_host_keys(
    state: &mut State,
    change: &SshHostKeyChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let too_many = Rejection::Partners(TooManySshKeys { limit: HOST_KEYS_MAX as u64 });
    match change {
        SshHostKeyChange::Begin(keys) if state.trust.ssh_host_keys.is_empty() => {
            if keys.len() > HOST_KEYS_MAX {
                return Err(too_many);
            }
            for key in keys {
                state.trust.ssh_host_keys.insert(key.algorithm.clone(), key.clone());
            }
        }
        SshHostKeyChange::Begin(_) => {}
        SshHostKeyChange::Put(key) => {
            if !state.trust.ssh_host_keys.contains(&key.algorithm) && state.trust.ssh_host_keys.len() >= HOST_KEYS_MAX {
                return Err(too_many);
            }
            state.trust.ssh_host_keys.insert(key.algorithm.clone(), key.clone());
        }
        SshHostKeyChange::Remove { algorithm } => {
            if !state.trust.ssh_host_keys.contains(algorithm) {
                return Err(NoSuchSshKey { fingerprint: algorithm.clone() }.into());
            }
            if state.trust.ssh_host_keys.len() == 1 {
                return Err(LastSshHostKey.into());
            }
            state.trust.ssh_host_keys.remove(algorithm);
        }
        SshHostKeyChange::Seal { former, secret } => {
            let key = state.trust.ssh_host_keys.iter().find(|(_, key)| key.private == *former);
            let algorithm = key.map(|(algorithm, _)| algorithm.clone());
            let gone = || Rejection::Partners(NoSuchSshKey { fingerprint: "of this secret".to_owned() });
            state.trust.ssh_host_keys.update(&algorithm.ok_or_else(gone)?, |key| key.private = secret.clone());
        }
    }
    state.advance_clock(now_ms);
    Ok(Outcome::Done)
}
