//! The commands that concern partners' accounts, groups and logins. `apply` dispatches them.

use serde::{Deserialize, Serialize};

use super::login::LoginOf;
use crate::{AccountName, GroupName, LoginSessionId, Password, SshAccessChange, SshKey, StoredSetting};

/// A command that concerns partners' accounts, groups and logins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum PartnerCommand {
    PutAccount(PutAccount),
    /// Removes an account. Rejected while it has files.
    RemoveAccount {
        name: AccountName,
    },
    OpenPartnerSession(OpenPartnerSession),
    EndPartnerSession {
        id: LoginSessionId,
    },
    /// Changes the keys or the second factor of the login that has the name `account`.
    ChangeSshAccess {
        account: AccountName,
        change: SshAccessChange,
        now_ms: u64,
    },
    PutPartnerGroup(PutPartnerGroup),
    /// Rejected while the group has accounts.
    RemovePartnerGroup {
        name: GroupName,
        expected_version: Option<u64>,
    },
    /// Records that a directory has accepted or rejected the password of one of its users.
    DirectoryAnswered {
        name: AccountName,
        was_right: bool,
        now_ms: u64,
    },
    /// Stages one part of an import until [`crate::PartnerCommand::ImportAccounts`]. No account is created yet.
    StageAccounts {
        import: u128,
        /// Counted from 0.
        part: u32,
        accounts: Vec<NewAccount>,
        now_ms: u64,
    },
    /// Inside `Attributed`: creates the accounts from all staged parts, or none of them.
    ImportAccounts {
        import: u128,
        parts: u32,
    },
    /// Removes a further login of the account, with its credentials and sessions.
    RemoveLogin {
        account: AccountName,
        name: AccountName,
    },
}

/// Creates or updates an account or a further login. `None` keeps the current value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutAccount {
    pub name: AccountName,
    /// A new account needs one, unless it is limited to keys.
    pub password: Option<Password>,
    /// `password` is a new hash of the current password, which keeps its age and its history.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub is_same_password: bool,
    pub enabled: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "crate::named::present")]
    pub quota_bytes: Option<Option<u64>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "crate::named::present")]
    pub quota_files: Option<Option<u64>>,
    /// Each replaces the account's setting of the same kind; an empty value removes it.
    pub settings: Vec<StoredSetting>,
    pub expected_version: Option<u64>,
    pub now_ms: u64,
    /// Every command for a further login has this, so a command that means an account never changes a login with that name.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub login: Option<LoginOf>,
}

impl PutAccount {
    /// A command that changes none of the account's fields.
    pub fn new(name: AccountName, now_ms: u64) -> Self {
        Self {
            name,
            password: None,
            is_same_password: false,
            enabled: None,
            quota_bytes: None,
            quota_files: None,
            settings: Vec::new(),
            expected_version: None,
            now_ms,
            login: None,
        }
    }
}

/// An imported account, with its limits and keys.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NewAccount {
    pub name: AccountName,
    /// `None` only for an account that can only log in with a key.
    pub password_hash: Option<String>,
    pub enabled: bool,
    pub quota_bytes: Option<u64>,
    pub quota_files: Option<u64>,
    pub settings: Vec<StoredSetting>,
    pub keys: Vec<SshKey>,
}

impl std::fmt::Debug for NewAccount {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("NewAccount").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Creates or updates a partner group. `None` keeps the current value; settings are changed in the same way as an account's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutPartnerGroup {
    pub name: GroupName,
    pub settings: Vec<StoredSetting>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "crate::named::present")]
    pub quota_bytes: Option<Option<u64>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "crate::named::present")]
    pub quota_files: Option<Option<u64>>,
    pub expected_version: Option<u64>,
    pub now_ms: u64,
}

/// Opens a browser session for an account whose password was correct.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenPartnerSession {
    pub id: LoginSessionId,
    /// The login's name.
    pub account: AccountName,
    /// The version of the login's row against which the password was checked.
    pub account_version: u64,
    pub expires_ms: u64,
    pub remote: String,
    pub user_agent: String,
    pub now_ms: u64,
}
