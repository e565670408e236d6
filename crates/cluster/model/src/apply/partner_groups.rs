//! Options for accounts and account groups.

use std::sync::Arc;

use crate::account_option::{AccountOption, OPTIONS_MAX_BYTES, changed};
use crate::command::PutPartnerGroup;
use crate::folder::{Entry, Folder};
use crate::names::GroupName;
use crate::outcome::{Outcome, Rejection};
use crate::shared_folder::{Place, SharedFolder};
use crate::state::State;

use super::accounts::check_version;

impl State {
    /// Applies a change to the options and validates the result.
    pub(super) fn changed_options(
        &self,
        options: &[AccountOption],
        changes: &[AccountOption],
    ) -> Result<Vec<AccountOption>, Rejection> {
        let options = changed(options, changes);
        if options.iter().map(AccountOption::text_bytes).sum::<usize>() > OPTIONS_MAX_BYTES {
            return Err(Rejection::AccountOptionsTooLong { limit: OPTIONS_MAX_BYTES as u64 });
        }
        for option in changes {
            if let AccountOption::HoldUntilScanned(Some(name)) = option
                && self.integrations.get(name).is_none_or(|row| row.kind != crate::Integration::SCANNER)
            {
                return Err(Rejection::NoSuchScanner { name: name.clone() });
            }
        }
        for option in &options {
            if let AccountOption::Groups(groups) = option
                && let Some(missing) = groups.iter().find(|group| !self.partner_groups.contains(group))
            {
                return Err(Rejection::NoSuchGroup { name: missing.clone() });
            }
        }
        Ok(options)
    }

    pub(super) fn put_partner_group(&mut self, command: &PutPartnerGroup) -> Result<Outcome, Rejection> {
        let PutPartnerGroup { name, options, quota_bytes, quota_files, expected_version, now_ms } = command;
        let mut group = self.partner_groups.get(name).cloned().unwrap_or_default();
        check_version(*expected_version, group.version)?;
        // Groups cannot be nested, which would add another level to every lookup.
        if options.iter().any(|option| matches!(option, AccountOption::Groups(_))) {
            return Err(Rejection::NestedCommand);
        }
        group.options = self.changed_options(&group.options, options)?;
        let folders = options.iter().flat_map(|option| match option {
            AccountOption::SharedFolders(folders) => folders.as_slice(),
            _ => &[],
        });
        folders.clone().try_for_each(|folder| self.check_shared_folder(folder))?;
        self.advance_clock(*now_ms);
        folders.for_each(|folder| self.make_shared_folder(folder));
        group.quota_bytes = quota_bytes.unwrap_or(group.quota_bytes);
        group.quota_files = quota_files.unwrap_or(group.quota_files);
        group.version = self.next_version();
        let version = group.version;
        self.partner_groups.insert(name.clone(), group);
        Ok(Outcome::Version(version))
    }

    fn check_shared_folder(&self, shared: &SharedFolder) -> Result<(), Rejection> {
        let SharedFolder { owner, folder, .. } = shared;
        if !self.accounts.contains(owner) {
            return Err(Rejection::NoSuchAccount { name: owner.clone() });
        }
        match self.entry(owner, folder.as_str()) {
            // The folder is itself shared with the owner by another account.
            _ if self.owner_of(owner, folder.as_str()) != *owner => {
                Err(Rejection::NoSuchFolder { folder: folder.to_string() })
            }
            Some(Entry::File(_)) => Err(Rejection::ParentIsFile { folder: folder.to_string() }),
            Some(Entry::Folder(_)) => Ok(()),
            None => self.check_new_folder(owner, folder),
        }
    }

    /// Call [`State::check_shared_folder`] first.
    fn make_shared_folder(&mut self, shared: &SharedFolder) {
        let at = Place { owner: shared.owner.clone(), path: shared.folder.as_str().into() };
        if self.entry_at(&at).is_none() {
            let folder = Entry::Folder(Arc::new(Folder::new(self.keeping())));
            self.replace(&at, Some(folder));
        }
    }

    pub(super) fn remove_partner_group(
        &mut self,
        name: &GroupName,
        expected_version: Option<u64>,
    ) -> Result<Outcome, Rejection> {
        let group = self.partner_groups.get(name).ok_or_else(|| Rejection::NoSuchGroup { name: name.clone() })?;
        check_version(expected_version, group.version)?;
        if let Some(account) = self.accounts_in(name).next() {
            return Err(Rejection::GroupInUse { name: name.clone(), account: account.clone() });
        }
        self.partner_groups.remove(name);
        Ok(Outcome::Done)
    }

    /// Describes the group for the audit log.
    pub(super) fn group_in_words(&self, name: &GroupName) -> Option<String> {
        let group = self.partner_groups.get(name)?;
        let quota = |limit: Option<u64>| limit.map_or_else(|| "-".to_owned(), |limit| limit.to_string());
        let (bytes, files) = (quota(group.quota_bytes), quota(group.quota_files));
        let options = self.options_of_group(group).in_words();
        Some(format!("quota {bytes} bytes, {files} files, version {}{options}", group.version))
    }
}
