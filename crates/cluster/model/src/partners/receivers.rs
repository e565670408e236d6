//! Finds the account that has a name or a variable, in a group or in the whole cluster, for a `publish` step whose receiver depends on the file.

use std::collections::BTreeSet;
use std::fmt;

use super::Partners;
use super::account::{Account, folded};
use super::account_settings::AccountSettings;
use crate::names::{AccountName, GroupName};
use crate::table::row_digest;

/// The number of accounts that a message about an ambiguous receiver names.
const NAMED_MAX: usize = 3;

/// The text by which a step looks for its receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReceiverKey {
    /// Case is ignored, as at a login.
    Name(String),
    /// An entry `NAME=VALUE`, compared exactly.
    Variable(String),
}

/// Why a file has no receiver.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReceiverError {
    #[error("no account{} has {key}", of_group(.group.as_ref()))]
    Unknown { group: Option<GroupName>, key: ReceiverKey },
    #[error("several accounts{} have {key}: {accounts}", of_group(.group.as_ref()))]
    Ambiguous { group: Option<GroupName>, key: ReceiverKey, accounts: String },
    #[error("the account {account}, which has {key}, is disabled")]
    Disabled { account: AccountName, key: ReceiverKey },
    #[error(
        "another account had {key} before {account} or at the same time, and the file may be meant for that one: if it is meant for {account}, upload it again; otherwise discard the event"
    )]
    TakenOver { account: AccountName, key: ReceiverKey },
}

fn of_group(group: Option<&GroupName>) -> String {
    group.map(|group| format!(" of the group {group}")).unwrap_or_default()
}

impl fmt::Display for ReceiverKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => write!(formatter, "the name {name:?}"),
            Self::Variable(entry) => write!(formatter, "the variable {entry:?}"),
        }
    }
}

impl ReceiverKey {
    fn hash_in(&self, group: Option<&GroupName>) -> u64 {
        match self {
            Self::Name(name) => name_hash(group, &name.to_ascii_lowercase()),
            Self::Variable(entry) => variable_hash(group, entry),
        }
    }

    fn is_of(&self, account: &Account) -> bool {
        match self {
            Self::Name(name) => account.name.as_str().eq_ignore_ascii_case(name),
            Self::Variable(entry) => AccountSettings::own(&account.settings).variables().contains(entry),
        }
    }
}

pub(super) fn name_hash(group: Option<&GroupName>, folded_name: &str) -> u64 {
    row_digest(&group.map_or("", GroupName::as_str), &(0_u8, folded_name))
}

fn variable_hash(group: Option<&GroupName>, entry: &str) -> u64 {
    row_digest(&group.map_or("", GroupName::as_str), &(1_u8, entry))
}

impl Account {
    /// A hash for each key that finds the account, in each of its groups and in the whole cluster. Vacancies are stored under these hashes.
    pub(super) fn receiver_hashes(&self) -> BTreeSet<u64> {
        let own = AccountSettings::own(&self.settings);
        let mut hashes = BTreeSet::new();
        for group in own.groups().iter().map(Some).chain([None]) {
            hashes.insert(name_hash(group, &folded(&self.name)));
            hashes.extend(own.variables().iter().map(|entry| variable_hash(group, entry)));
        }
        hashes
    }
}

impl Partners {
    /// The keys that find an `account` of another site there, and that this site has taken from it since `since_ms`.
    pub(crate) fn keys_taken_from(&self, account: &Account, since_ms: u64) -> Vec<(Option<GroupName>, ReceiverKey)> {
        let own = AccountSettings::own(&account.settings);
        let variables = own.variables().iter().cloned().map(ReceiverKey::Variable);
        let mut taken = Vec::new();
        for key in variables.chain([ReceiverKey::Name(account.name.to_string())]) {
            for group in own.groups().iter().map(Some).chain([None]) {
                if self.has_taken_from(key.hash_in(group), account, since_ms) {
                    taken.push((group.cloned(), key.clone()));
                }
            }
        }
        taken
    }

    /// The receiver of a file that has been in the cluster since `since_ms`. The cost does not grow with the number of accounts.
    pub fn find_receiver(
        &self,
        group: Option<&GroupName>,
        key: &ReceiverKey,
        since_ms: u64,
    ) -> Result<&Account, ReceiverError> {
        let hash = key.hash_in(group);
        let is_meant = |row: &&Account| {
            key.is_of(row) && group.is_none_or(|group| AccountSettings::own(&row.settings).groups().contains(group))
        };
        let found: Vec<_> = self.accounts.with_receiver_hash(hash).filter(is_meant).take(NAMED_MAX + 1).collect();
        match found.as_slice() {
            [] => Err(ReceiverError::Unknown { group: group.cloned(), key: key.clone() }),
            [row] if self.was_taken_over(hash, row, since_ms) => {
                Err(ReceiverError::TakenOver { account: row.name.clone(), key: key.clone() })
            }
            [row] if !row.enabled => Err(ReceiverError::Disabled { account: row.name.clone(), key: key.clone() }),
            [row] => Ok(*row),
            several => {
                let names: Vec<_> = several.iter().take(NAMED_MAX).map(|row| row.name.as_str()).collect();
                let accounts = names.join(", ") + if several.len() > NAMED_MAX { " and more" } else { "" };
                Err(ReceiverError::Ambiguous { group: group.cloned(), key: key.clone(), accounts })
            }
        }
    }
}
