//! Adding, changing and removing accounts.

use crate::account::Account;
use crate::account_settings::{AccountSettings, StoredSetting};
use crate::command::PutAccount;
use crate::folder::Folder;
use crate::formats::Feature;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::password::Password;
use crate::shared_folder::OwnedPath;
use crate::state::State;

pub(super) fn check_version(expected: Option<u64>, actual: u64) -> Result<(), Rejection> {
    match expected {
        Some(expected) if expected != actual => Err(Rejection::VersionConflict { expected, actual }),
        _ => Ok(()),
    }
}

impl State {
    pub(super) fn put_account(&mut self, command: &PutAccount) -> Result<Outcome, Rejection> {
        let PutAccount {
            name, password, enabled, quota_bytes, quota_files, settings, expected_version, now_ms, ..
        } = command;
        let old = self.accounts.get(name).cloned();
        let settings = self.changed_account_settings(old.as_ref().map_or(&[], |old| &old.settings), settings)?;
        check_version(*expected_version, old.as_ref().map_or(0, |account| account.version))?;
        let password = password.clone().or_else(|| Some(old.as_ref()?.password.clone()));
        let password = self.password_unless_keys_only(password, &settings)?;
        // Earlier releases allowed two accounts with similar names.
        if old.is_none()
            && self.refuses_similar_accounts()
            && let Some(similar) = self.account_named(name)
        {
            return Err(Rejection::SimilarAccount { name: similar.name.clone() });
        }
        // The admin server checks its own new accounts, all of a request together. A directory creates one at a login.
        if old.is_none()
            && matches!(password, Password::Directory(_))
            && self.formats().has(Feature::CheckedReferences)
            && let Some(users) = Some(self.senders_to(name)).filter(|users| !users.is_empty())
        {
            return Err(Rejection::AccountNamed { name: name.clone(), by: users.to_string() });
        }
        self.advance_clock(*now_ms);
        let old = old.as_ref();
        let former =
            old.map(|old| (if command.is_same_password { &password } else { &old.password }, &old.password_record));
        let password_record = self.partner_password_policy().record(former, &password, *now_ms);
        let account = Account {
            name: name.clone(),
            password_record,
            password,
            enabled: enabled.unwrap_or(old.is_none_or(|old| old.enabled)),
            quota_bytes: quota_bytes.unwrap_or(old.and_then(|old| old.quota_bytes)),
            quota_files: quota_files.unwrap_or(old.and_then(|old| old.quota_files)),
            settings,
            created_ms: old.map_or(self.header.clock_ms, |old| old.created_ms),
            first_created_ms: old.and_then(|old| old.first_created_ms),
            version: self.next_version(),
        };
        if !account.enabled || old.is_none_or(|old| old.password != account.password) {
            self.end_partner_sessions(name);
        }
        let version = account.version;
        self.insert_account(account);
        Ok(Outcome::Version(version))
    }

    pub(super) fn changed_account_settings(
        &self,
        settings: &[StoredSetting],
        changes: &[StoredSetting],
    ) -> Result<Vec<StoredSetting>, Rejection> {
        // Only groups share folders.
        if changes.iter().any(|setting| matches!(setting, StoredSetting::SharedFolders(_))) {
            return Err(Rejection::NestedCommand);
        }
        self.changed_settings(settings, changes)
    }

    /// Requires a password, unless these settings limit the account to keys.
    pub(super) fn password_unless_keys_only(
        &self,
        password: Option<Password>,
        settings: &[StoredSetting],
    ) -> Result<Password, Rejection> {
        let none = || AccountSettings::of(settings, self).is_keys_only().then_some(Password::None);
        password.or_else(none).ok_or(Rejection::PasswordMissing)
    }

    pub(super) fn remove_account(&mut self, name: &AccountName) -> Result<Outcome, Rejection> {
        if !self.accounts.contains(name) {
            return Err(Rejection::NoSuchAccount { name: name.clone() });
        }
        if self.usage(name).files > 0 {
            return Err(Rejection::AccountNotEmpty { name: name.clone() });
        }
        let top = OwnedPath { owner: name.clone(), path: "".into() };
        self.check_unshared(&top)?;
        // Leftover ordered events would block those of a later account with this name, which cannot see them.
        if let Some(event) = self.queue.ordered_event_of(name) {
            return Err(Rejection::AccountHasEvents { name: name.clone(), event });
        }
        if self.has_limits() && self.quarantine.values().any(|row| row.original.account == *name) {
            return Err(Rejection::AccountHasQuarantine { name: name.clone() });
        }
        if self.formats().has(Feature::CheckedReferences) {
            let users = self.users_of_account(name);
            if !users.is_empty() {
                return Err(Rejection::AccountNamed { name: name.clone(), by: users.to_string() });
            }
        }
        self.accounts.remove(name);
        self.drop_uploads_of(name);
        self.drop_locks_within(&top);
        self.files.put_top(name, Folder::default());
        self.end_partner_sessions(name);
        self.forget_ssh_access_of(name);
        self.take_from_delegates(name);
        self.routes.remove(name);
        self.remove_kind_routes(name);
        self.remove_expectations_of(crate::ExpectationOwner::Account(name.clone()));
        self.leave_shared_routes(name);
        self.drop_lane_of(name);
        self.forget_keys_of(name);
        self.drop_figures_of(name);
        // Advance the clock, so that a new account with this name is newer than everything the removed account published.
        self.header.clock_ms += 1;
        Ok(Outcome::Done)
    }

    /// Rejects an account that was created after `since_ms`, so that older data is not handed to a new account with the same name.
    pub(super) fn check_same_account(&self, name: &AccountName, since_ms: u64) -> Result<(), Rejection> {
        let is_younger = self.accounts.get(name).is_some_and(|row| row.created_ms > since_ms) && self.has_limits();
        if is_younger { Err(Rejection::FormerAccount { name: name.clone() }) } else { Ok(()) }
    }
}
