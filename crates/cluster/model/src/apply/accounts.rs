//! Adding, changing and removing accounts.

use crate::account::Account;
use crate::account_option::{AccountOption, AccountOptions};
use crate::audit::EncodedCommand;
use crate::command::{Command, PutAccount};
use crate::folder::Folder;
use crate::formats::Feature;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::shared_folder::Place;
use crate::state::State;

pub(super) fn check_version(expected: Option<u64>, actual: u64) -> Result<(), Rejection> {
    match expected {
        Some(expected) if expected != actual => Err(Rejection::VersionConflict { expected, actual }),
        _ => Ok(()),
    }
}

impl State {
    pub(super) fn put_account(&mut self, command: &PutAccount) -> Result<Outcome, Rejection> {
        let PutAccount { name, password_hash, enabled, quota_bytes, quota_files, expected_version, now_ms } = command;
        let old = self.accounts.get(name).cloned();
        check_version(*expected_version, old.as_ref().map_or(0, |account| account.version))?;
        if old.is_none() && password_hash.is_none() {
            return Err(Rejection::PasswordMissing);
        }
        // Earlier releases allowed two accounts with similar names.
        if old.is_none()
            && self.formats().has(Feature::AccountOptions)
            && let Some(similar) = self.account_named(name)
        {
            return Err(Rejection::SimilarAccount { name: similar.name.clone() });
        }
        self.advance_clock(*now_ms);
        let mut account = old.unwrap_or_else(|| Account {
            name: name.clone(),
            password_hash: String::new(),
            enabled: true,
            quota_bytes: None,
            quota_files: None,
            created_ms: self.header.clock_ms,
            version: 0,
        });
        let former_hash = account.password_hash.clone();
        if let Some(hash) = password_hash {
            account.password_hash.clone_from(hash);
        }
        account.enabled = enabled.unwrap_or(account.enabled);
        if account.password_hash != former_hash || !account.enabled {
            self.end_partner_sessions(name);
        }
        account.quota_bytes = quota_bytes.unwrap_or(account.quota_bytes);
        account.quota_files = quota_files.unwrap_or(account.quota_files);
        account.version = self.next_version();
        let version = account.version;
        self.accounts.insert(name.clone(), account);
        Ok(Outcome::Version(version))
    }

    /// Stores an account and its options atomically, so that the account never exists without its limits.
    pub(super) fn put_account_with(
        &mut self,
        account: &EncodedCommand,
        options: &[AccountOption],
    ) -> Result<Outcome, Rejection> {
        let Some(Command::PutAccount(mut command)) = account.decode() else { return Err(Rejection::NestedCommand) };
        let name = &command.name.clone();
        // Only groups share folders.
        if options.iter().any(|option| matches!(option, AccountOption::SharedFolders(_))) {
            return Err(Rejection::NestedCommand);
        }
        let options = self.changed_options(self.account_options.get(name).map_or(&[], Vec::as_slice), options)?;
        if !self.accounts.contains(name) && AccountOptions::of(&options, self).is_keys_only() {
            command.password_hash.get_or_insert_with(|| Account::NO_PASSWORD.to_owned());
        }
        let outcome = self.put_account(&command)?;
        if options.is_empty() {
            self.account_options.remove(name);
        } else {
            self.account_options.insert(name.clone(), options);
        }
        Ok(outcome)
    }

    /// Describes the account for the audit log.
    pub(super) fn account_in_words(&self, name: &AccountName) -> Option<String> {
        let row = self.accounts.get(name)?;
        let quota = |limit: Option<u64>| limit.map_or_else(|| "-".to_owned(), |limit| limit.to_string());
        let state = if row.enabled { "enabled" } else { "disabled" };
        let (bytes, files) = (quota(row.quota_bytes), quota(row.quota_files));
        let options = self.options_of(name).in_words();
        Some(format!("{state}, quota {bytes} bytes, {files} files, version {}{options}", row.version))
    }

    pub(super) fn remove_account(&mut self, name: &AccountName) -> Result<Outcome, Rejection> {
        if !self.accounts.contains(name) {
            return Err(Rejection::NoSuchAccount { name: name.clone() });
        }
        if self.usage(name).files > 0 {
            return Err(Rejection::AccountNotEmpty { name: name.clone() });
        }
        let top = Place { owner: name.clone(), path: "".into() };
        self.check_unshared(&top)?;
        // Leftover ordered events would block those of a later account with this name, which cannot see them.
        if let Some(event) = self.queue.ordered_event_of(name) {
            return Err(Rejection::AccountHasEvents { name: name.clone(), event });
        }
        if self.has_limits() && self.quarantine.values().any(|row| row.original.account == *name) {
            return Err(Rejection::AccountHasQuarantine { name: name.clone() });
        }
        self.accounts.remove(name);
        self.drop_uploads_of(name);
        self.drop_locks_within(&top);
        self.files.put_top(name, Folder::default());
        self.end_partner_sessions(name);
        self.forget_ssh_access_of(name);
        self.account_options.remove(name);
        self.take_from_delegates(name);
        self.routes.remove(name);
        self.remove_kind_routes(name);
        self.drop_lane_of(name);
        self.forget_keys_of(name);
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
