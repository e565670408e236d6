//! The person behind an SSH key. A key that was added with a password from staff may be that person's own.

use super::{Partners, SshKey};
use crate::State;
use crate::author::Author;
use crate::grants::CredentialMaker;
use crate::mention::Mention;
use crate::names::AccountName;

impl Partners {
    /// The logins whose password, key or address may come from this person. A name may be repeated, and the caller checks each one.
    pub(crate) fn logins_with_maker(&self, maker: &str) -> Vec<&AccountName> {
        let mention = Mention::maker(maker);
        let rows = self.accounts.mentioning(mention).chain(self.logins.mentioning(mention));
        let with_keys = self.ssh_keys.with(mention).map(|((login, _), _)| login);
        rows.map(|row| &row.name).chain(with_keys).collect()
    }

    pub(crate) fn key_maker(&self, login: &AccountName, key: &SshKey) -> CredentialMaker {
        let row = self.login_row(login);
        let recorded = row.and_then(|row| row.password_record.key_makers.get(&key.fingerprint));
        let recorded = recorded.filter(|maker| key.is_partners_own() || maker.name == key.added_by);
        recorded.cloned().unwrap_or_else(|| CredentialMaker::at(&key.added_by, key.added_ms))
    }

    /// Call this after a key was stored.
    pub(crate) fn note_key_maker(&mut self, former: &State, login: &AccountName, key: &SshKey, by: Author<'_>) {
        let former_key = former.partners.ssh_keys.get(&(login.clone(), key.fingerprint.clone()));
        let is_edit =
            |old: &SshKey| key.is_partners_own() || (old.added_by == key.added_by && old.added_ms == key.added_ms);
        if former_key.is_some_and(is_edit) {
            return;
        }
        let Some(mut row) = self.login_row(login).cloned() else { return };
        let record = &mut row.password_record;
        let maker = if key.is_partners_own() {
            record.maker.as_deref().filter(|_| !by.1.starts_with("invitation ")).cloned()
        } else {
            CredentialMaker::of_author(former, by).filter(|maker| !maker.co_makers.is_empty())
        };
        if maker.is_none() && record.key_makers.is_empty() {
            return;
        }

        record
            .key_makers
            .retain(|other, _| *other != key.fingerprint && self.ssh_keys.contains(&(login.clone(), other.clone())));
        record.key_makers.extend(maker.map(|maker| (key.fingerprint.clone(), maker)));
        let table = if row.login.is_some() { &mut self.logins } else { &mut self.accounts };
        table.insert(row);
    }
}
