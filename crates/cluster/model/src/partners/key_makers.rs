//! The person behind an SSH key. A key that was added with a password from staff may be that person's own.

use super::{Partners, SshKey};
use crate::grants::CredentialMaker;
use crate::names::AccountName;

impl Partners {
    pub(crate) fn key_maker(&self, login: &AccountName, key: &SshKey) -> CredentialMaker {
        let row = self.login_row(login).filter(|_| key.is_partners_own());
        let recorded = row.and_then(|row| row.password_record.key_makers.get(&key.fingerprint));
        recorded.cloned().unwrap_or_else(|| CredentialMaker::at(&key.added_by, key.added_ms))
    }

    /// Call this after a key was stored. `credential` is its author's, as the audit log names it.
    pub(crate) fn note_key_maker(&mut self, former: &Self, login: &AccountName, key: &SshKey, credential: &str) {
        let existed = |fingerprint: &str| former.ssh_keys.contains(&(login.clone(), fingerprint.to_owned()));
        if !key.is_partners_own() || existed(&key.fingerprint) {
            return;
        }
        let Some(mut row) = self.login_row(login).cloned() else { return };
        let record = &mut row.password_record;
        if record.maker.is_none() && record.key_makers.is_empty() {
            return;
        }

        record.key_makers.retain(|fingerprint, _| existed(fingerprint));
        if let Some(maker) = record.maker.as_deref().filter(|_| !credential.starts_with("invitation ")) {
            record.key_makers.insert(key.fingerprint.clone(), maker.clone());
        }
        let table = if row.login.is_some() { &mut self.logins } else { &mut self.accounts };
        table.insert(row);
    }
}
