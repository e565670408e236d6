//! Folders of one account that the members of a group see among their own files.
//!
//! A shared folder appears in each member's top folder under the share's name. Callers use the paths that the member sees, and
//! [`State::place`] translates them. If a member already has an entry with that name, the member's own entry wins, so that no file
//! disappears.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::folder::Entry;
use super::lock::{Lock, LockToken, is_within};
use super::{FileRecord, Files, Walk};
use crate::mention::Mention;
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::partners::Right;
use crate::state::State;
use crate::{FolderShared, gate};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharedFolder {
    /// The share's name in each member's top folder.
    pub name: FilePath,
    /// The account that owns the folder, and whose quota applies.
    pub owner: AccountName,
    pub folder: FilePath,
    /// The members' rights. An account's own folder rights can restrict them further.
    pub rights: Vec<Right>,
}

/// The real location of an entry: the owning account and the path in it. The path is empty for the top folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OwnedPath<'a> {
    pub(crate) owner: AccountName,
    pub(crate) path: Cow<'a, str>,
}

impl OwnedPath<'_> {
    /// Whether this place is `other` or is below it.
    pub(crate) fn is_within(&self, other: &Self) -> bool {
        self.owner == other.owner && is_within(&self.path, &other.path)
    }
}

impl SharedFolder {
    fn has_open_owner(&self, state: &State) -> bool {
        state.partners.accounts().get(&self.owner).is_some_and(|row| row.enabled && !row.password.is_gone())
            && state.settings_of(&self.owner).expires_ms().is_none_or(|end_ms| state.clock_ms() < end_ms)
    }

    fn is_suspended(&self, state: &State) -> bool {
        !self.has_open_owner(state) && state.formats().has(crate::Feature::StaffPermits)
    }

    fn place_of(&self, rest: &str) -> String {
        if rest.is_empty() { self.folder.to_string() } else { format!("{}/{rest}", self.folder) }
    }

    /// A lock on the owner's files as a member sees it; `None` if it does not affect the share.
    fn lock_as_seen(&self, lock: &Lock) -> Option<Lock> {
        let path = match lock.path.strip_prefix(self.folder.as_str()) {
            Some("") => self.name.to_string(),
            Some(rest) if rest.starts_with('/') => format!("{}{rest}", self.name),
            _ if lock.covers(self.folder.as_str()) => self.name.to_string(),
            _ => return None,
        };
        Some(Lock { path, ..lock.clone() })
    }
}

impl Files {
    fn has_own(&self, account: &AccountName, name: &str) -> bool {
        self.tree.top(account).is_some_and(|top| top.entry(name).is_some())
    }

    pub(crate) fn entry_at(&self, at: &OwnedPath<'_>) -> Option<&Entry> {
        self.tree.top(&at.owner)?.entry(&at.path)
    }
}

impl State {
    pub(crate) fn place<'p>(&self, account: &AccountName, path: &'p str) -> OwnedPath<'p> {
        match shared_at(self, account, path) {
            None => OwnedPath { owner: account.clone(), path: Cow::Borrowed(path) },
            Some((folder, rest)) => OwnedPath { owner: folder.owner.clone(), path: Cow::Owned(folder.place_of(rest)) },
        }
    }

    /// Whether another account could read a file that `account` puts at this path.
    pub fn is_shared_path(&self, account: &AccountName, path: &FilePath) -> bool {
        self.share_around(account, path).is_some()
    }

    /// The innermost shared folder through which another account could read a file that `account` puts at this path.
    pub(crate) fn share_around(&self, account: &AccountName, path: &FilePath) -> Option<OwnedPath<'static>> {
        let at = self.place(account, path.as_str());
        let mut folders = Vec::new();
        for (_, row) in self.partners.groups_mentioning(Mention::account(at.owner.as_str())) {
            for share in self.settings_of_group(row).own_shared_folders().iter().filter(|one| one.owner == at.owner) {
                let has_reader = at.owner != *account || share.rights.contains(&Right::Read);
                if has_reader && is_within(&at.path, share.folder.as_str()) {
                    folders.push(share.folder.to_string());
                }
            }
        }
        let folder = folders.into_iter().max_by_key(String::len)?;
        Some(OwnedPath { owner: at.owner, path: Cow::Owned(folder) })
    }

    /// The folders of `owner` that groups share.
    pub(crate) fn shares_owned_by<'a>(&'a self, owner: &'a AccountName) -> Vec<&'a SharedFolder> {
        let mut shares = Vec::new();
        for (_, row) in self.partners.groups_mentioning(Mention::account(owner.as_str())) {
            shares.extend(self.settings_of_group(row).own_shared_folders().iter().filter(|one| one.owner == *owner));
        }
        shares
    }

    /// The account whose quota applies to the entry that `account` sees at this path.
    pub fn owner_of(&self, account: &AccountName, path: &str) -> AccountName {
        self.place(account, path).owner
    }

    /// Whether the path leads into a shared folder whose owner is disabled or has expired. The share keeps its name meanwhile, because an
    /// upload would otherwise make a folder of the member's own that hides it for good.
    pub fn is_share_suspended(&self, account: &AccountName, path: &str) -> bool {
        shared_at(self, account, path).is_some_and(|(folder, _)| folder.is_suspended(self))
    }

    /// One warning for each share that an entry of the account hides.
    pub fn hidden_share_warnings(&self, account: &AccountName) -> Vec<String> {
        let shares = self.settings_of(account).shared_folders().filter(|share| share.owner != *account);
        let names: BTreeSet<_> = shares.map(|share| share.name.as_str()).collect();
        let hidden = names.into_iter().filter(|name| self.files.has_own(account, name));
        hidden
            .map(|name| {
                format!(
                    "{account} has its own /{name}, which hides the shared folder: no files are shared until one is renamed"
                )
            })
            .collect()
    }

    /// The owners whose shares are suspended, or will be when the upgrade is finished.
    pub fn closed_owners_of_shares(&self) -> BTreeSet<AccountName> {
        let mut owners = BTreeSet::new();
        for row in self.partners.groups().values() {
            let settings = self.settings_of_group(row);
            let closed = settings.own_shared_folders().iter().filter(|share| !share.has_open_owner(self));
            owners.extend(closed.map(|share| share.owner.clone()));
        }
        owners.retain(|owner| self.partners.accounts().contains(owner));
        owners
    }

    /// The first file at or below the path that lies in a shared folder and is [withheld](gate::is_withheld_from) from the reader. Walks
    /// the shared parts of a folder.
    pub fn withheld_in_share(&self, reader: &AccountName, path: &str) -> Option<&FileRecord> {
        if self.partners.groups().is_empty() || !crate::legacy::has_gate(self) {
            return None;
        }
        let at = self.place(reader, path);
        let is_withheld = |path: &str, file: &FileRecord| {
            gate::is_withheld_from(self, reader, file) || gate::awaits_guard(self, reader, &at.owner, path, file)
        };
        // Most downloads end here, without a search of the groups.
        if self.files.entry_at(&at).and_then(Entry::file).is_some_and(|file| !is_withheld(&at.path, file)) {
            return None;
        }
        let mut shared_parts = BTreeSet::new();
        for (_, row) in self.partners.groups_mentioning(Mention::account(at.owner.as_str())) {
            for share in self.settings_of_group(row).own_shared_folders().iter().filter(|one| one.owner == at.owner) {
                if is_within(&at.path, share.folder.as_str()) {
                    shared_parts.insert(at.path.to_string());
                } else if is_within(share.folder.as_str(), &at.path) {
                    shared_parts.insert(share.folder.to_string());
                }
            }
        }
        let top = self.files.top(&at.owner)?;
        shared_parts.iter().find_map(|part| {
            let entry = top.entry(part)?;
            let Some(folder) = entry.folder() else { return entry.file().filter(|file| is_withheld(part, file)) };
            let mut files = Walk::of(folder).files();
            files.find_map(|(below, file)| is_withheld(&format!("{part}/{below}"), file).then_some(file))
        })
    }

    /// Whether the partner has the right on the entry, under both the account's settings and those of any shared folder.
    pub fn allows(&self, account: &AccountName, right: Right, path: &str) -> bool {
        self.settings_of(account).allows(right, path) && is_shared_for(self, account, right, path)
    }

    /// Whether the partner has the right on the entry and on everything that could be below it.
    pub fn allows_within(&self, account: &AccountName, right: Right, path: &str) -> bool {
        self.settings_of(account).allows_within(right, path) && is_shared_for(self, account, right, path)
    }
}

/// The shared folder that contains the path, and the rest of the path within it.
fn shared_at<'a, 'p>(state: &'a State, account: &'a AccountName, path: &'p str) -> Option<(&'a SharedFolder, &'p str)> {
    if state.partners.groups().is_empty() || path.is_empty() {
        return None;
    }
    let (name, rest) = path.split_once('/').unwrap_or((path, ""));
    let folder = state.settings_of(account).shared_folders().find(|folder| folder.name.as_str() == name)?;
    (!state.files.has_own(account, name)).then_some((folder, rest))
}

/// The owner of the entry that the account sees at a path, and its path among the owner's files. They change with the share that contains
/// the path.
pub fn place_of(state: &State, account: &AccountName, path: &str) -> (AccountName, String) {
    let OwnedPath { owner, path } = state.place(account, path);
    (owner, path.into_owned())
}

/// The folders shared with the account, sorted by name.
pub(super) fn shared_entries<'a>(state: &'a State, account: &'a AccountName) -> Vec<(&'a str, &'a Entry)> {
    if state.partners.groups().is_empty() {
        return Vec::new();
    }
    let folders =
        state.settings_of(account).shared_folders().filter(|row| !state.files.has_own(account, row.name.as_str()));
    let entry =
        |row: &'a SharedFolder| Some((row.name.as_str(), state.files.top(&row.owner)?.entry(row.folder.as_str())?));
    let mut entries: Vec<_> = folders.filter_map(entry).collect();
    // If several folders have the same name, the folder from the first group wins.
    entries.sort_by_key(|(name, _)| *name);
    entries.dedup_by_key(|(name, _)| *name);
    entries
}

fn is_shared_for(state: &State, account: &AccountName, right: Right, path: &str) -> bool {
    shared_at(state, account, path)
        .is_none_or(|(folder, _)| folder.rights.contains(&right) && !folder.is_suspended(state))
}

/// Whether a group shares any folder of this account.
pub(crate) fn shares_folder(state: &State, owner: &AccountName) -> bool {
    let mut groups = state.partners.groups_mentioning(Mention::account(owner.as_str())).map(|(_, row)| row);
    groups.any(|row| state.settings_of_group(row).own_shared_folders().iter().any(|folder| folder.owner == *owner))
}

/// Prevents moving or removing a folder that a group shares.
pub(crate) fn check_unshared(state: &State, at: &OwnedPath<'_>) -> Result<(), Rejection> {
    for (group, row) in state.partners.groups_mentioning(Mention::account(at.owner.as_str())) {
        let is_meant = |folder: &&SharedFolder| folder.owner == at.owner && is_within(folder.folder.as_str(), &at.path);
        if let Some(folder) = state.settings_of_group(row).own_shared_folders().iter().find(is_meant) {
            return Err(FolderShared { folder: folder.folder.clone(), group: group.clone() }.into());
        }
    }
    Ok(())
}

/// The locks on other accounts' files that this account can see, with the files' owners.
pub(super) fn shared_locks<'a>(
    state: &'a State,
    account: &'a AccountName,
) -> impl Iterator<Item = (&'a AccountName, LockToken, Lock)> {
    let folders = if state.files.locks.is_empty() { None } else { Some(state.settings_of(account).shared_folders()) };
    let folders = folders.into_iter().flatten().filter(|row| !state.files.has_own(account, row.name.as_str()));
    folders.flat_map(|folder| {
        let locks = state.files.own_locks_of(&folder.owner, state.header.clock_ms);
        locks.filter_map(|(token, lock)| Some((&folder.owner, token, folder.lock_as_seen(lock)?)))
    })
}
