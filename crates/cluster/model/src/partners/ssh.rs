//! Partners' SSH keys, and the stored command that changes a key or a second factor.

use serde::{Deserialize, Serialize};

use super::Partners;
use crate::command::Command;
use crate::ids::Sha256;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{ChangeSshAccess, NoSuchAccount, NoSuchSshKey, SshKeyTooLong, TooManySshKeys};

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

/// The effect of [`crate::PartnerCommand::ChangeSshAccess`]. Persisted: variants are only added, at the end.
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
    /// Stores a factor that the partner has set up and confirmed with the code for `step`, replacing any unconfirmed one.
    SwitchOnFactor {
        secret: Sealed,
        step: u64,
        recovery_codes: Vec<Sha256>,
    },
    /// Replaces the recovery codes of the confirmed factor that has this secret.
    SetRecoveryCodes {
        secret: Sealed,
        recovery_codes: Vec<Sha256>,
    },
    SpendRecoveryCode {
        hash: Sha256,
    },
}

impl Partners {
    /// An account's keys, sorted by fingerprint.
    pub fn ssh_keys_of<'a>(&'a self, account: &'a AccountName) -> impl Iterator<Item = &'a SshKey> + 'a {
        let first = (account.clone(), String::new());
        self.ssh_keys.range(first..).take_while(move |((owner, _), _)| owner == account).map(|(_, key)| key)
    }

    pub(super) fn forget_ssh_access_of(&mut self, account: &AccountName) {
        let own: Vec<_> = self.ssh_keys_of(account).map(|key| key.fingerprint.clone()).collect();
        for fingerprint in own {
            self.ssh_keys.remove(&(account.clone(), fingerprint));
        }
        self.second_factors.remove(account);
    }

    pub(crate) fn note_key_use(&mut self, account: &AccountName, fingerprint: &str, at_ms: u64) {
        self.ssh_keys.update(&(account.clone(), fingerprint.to_owned()), |key| key.used_ms = Some(at_ms));
    }
}

pub(crate) fn change_ssh_access(
    state: &mut State,
    account: &AccountName,
    change: &SshAccessChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if state.partners.login_row(account).is_none() {
        return Err(NoSuchAccount { name: account.clone() }.into());
    }
    match change {
        SshAccessChange::PutKey(key) => return put_ssh_key(state, account, key, now_ms),
        SshAccessChange::RemoveKey { fingerprint } => {
            let removed = state.partners.ssh_keys.remove(&(account.clone(), fingerprint.clone()));
            removed.ok_or_else(|| NoSuchSshKey { fingerprint: fingerprint.clone() })?;
        }
        _ => super::second_factor::change_factor(state, account, change, now_ms)?,
    }
    Ok(Outcome::Done)
}

fn put_ssh_key(state: &mut State, account: &AccountName, key: &SshKey, now_ms: u64) -> Result<Outcome, Rejection> {
    if key.text_bytes() > SSH_KEY_MAX_BYTES {
        return Err(SshKeyTooLong { limit: SSH_KEY_MAX_BYTES as u64 }.into());
    }
    let id = (account.clone(), key.fingerprint.clone());
    let former = state.partners.ssh_keys.get(&id);
    if former.is_none() && state.partners.ssh_keys_of(account).count() >= SSH_KEYS_MAX {
        return Err(TooManySshKeys { limit: SSH_KEYS_MAX as u64 }.into());
    }
    let used_ms = former.and_then(|former| former.used_ms);
    state.advance_clock(now_ms);
    state.partners.ssh_keys.insert(id, SshKey { used_ms, ..key.clone() });
    Ok(Outcome::Done)
}

/// Whether the command adds an SSH key that the account already has, with the same settings and from the same author.
pub(crate) fn repeats_key(state: &State, command: &Command) -> bool {
    let Command::Partners(ChangeSshAccess { account, change: SshAccessChange::PutKey(key), .. }) = command else {
        return false;
    };
    let is_same = |old: &SshKey| *old == SshKey { added_ms: old.added_ms, used_ms: old.used_ms, ..key.clone() };
    state.partners.ssh_keys().get(&(account.clone(), key.fingerprint.clone())).is_some_and(is_same)
}
