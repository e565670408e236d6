//! The rejections that concern partners' accounts, groups and logins.

use serde::{Deserialize, Serialize};

use crate::{AccountName, EventId, GroupName, IntegrationName};

/// A rejection that concerns partners' accounts, groups and logins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PartnerRejection {
    #[error("there is no account {name:?}")]
    NoSuchAccount { name: AccountName },
    #[error("account {name:?} is disabled")]
    AccountDisabled { name: AccountName },
    #[error("account {name:?} has files: remove them first")]
    AccountNotEmpty { name: AccountName },
    #[error("a new account needs a password")]
    PasswordMissing,
    #[error(
        "account {name:?} has events with ordering keys in the queue, such as {event}: finish, cancel or discard them first"
    )]
    AccountHasEvents { name: AccountName, event: EventId },
    #[error("there is no key {fingerprint}")]
    NoSuchSshKey { fingerprint: String },
    #[error("the limit of {limit} keys has been reached: remove those that are not needed")]
    TooManySshKeys { limit: u64 },
    #[error("the key, label and networks exceed {limit} bytes in total")]
    SshKeyTooLong { limit: u64 },
    #[error("the contact, notes, networks and rights exceed {limit} bytes in total")]
    AccountSettingsTooLong { limit: u64 },
    #[error("an account named {name} already exists: names must differ by more than case")]
    SimilarAccount { name: AccountName },
    #[error("there is no group {name}")]
    NoSuchGroup { name: GroupName },
    #[error("the group {name} still has accounts, including {account}: remove them from it first")]
    GroupInUse { name: GroupName, account: AccountName },
    #[error("there is no scanner {name}: add it under integrations first")]
    NoSuchScanner { name: IntegrationName },
    #[error("account {name:?} has files in the quarantine: release or delete them first")]
    AccountHasQuarantine { name: AccountName },
    #[error("this belongs to a removed account {name:?}, not to the current account with that name")]
    FormerAccount { name: AccountName },
    #[error("a part of the import is missing, so no account was created: repeat the import")]
    ImportIncomplete,
    #[error(
        "one import can create at most {accounts} accounts with {keys} keys and {bytes} bytes of settings: split the file"
    )]
    ImportTooLarge { accounts: u64, keys: u64, bytes: u64 },
    #[error("no account was created, because {name} was refused: {reason}")]
    ImportRefused { name: AccountName, reason: String },
    #[error("the {route} applies to the group {name}: change or remove it first")]
    GroupHasRoute { name: GroupName, route: String },
    #[error("there is no {kind} {name}: add it under integrations first")]
    NoSuchPartnerIntegration { kind: String, name: IntegrationName },
    #[error("the account name {name} is in use: {by}")]
    AccountNamed { name: AccountName, by: String },
    #[error("the group {name} is in use: {by}")]
    GroupNamed { name: GroupName, by: String },
    #[error("a login named {name} already exists: names of logins and accounts must differ by more than case")]
    LoginNameTaken { name: AccountName },
    #[error("the account {account} has no further login {name}")]
    NoSuchLogin { account: AccountName, name: AccountName },
    #[error("the limit of {limit} further logins has been reached: remove those that are not needed")]
    TooManyLogins { limit: u64 },
    #[error(
        "a login has only a contact, notes, an end, networks, protocols, rights and credentials: set the rest on its account"
    )]
    NotOfLogin,
}
