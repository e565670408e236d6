//! The fields of the larger partner and administrator commands.

use serde::{Deserialize, Serialize};

use crate::administrators::{AdministratorRole, FactorProof, LoginSessionId};
use crate::ids::Sha256;
use crate::names::{AccountName, GroupName};
use crate::partners::{SshKey, StoredSetting};
use crate::password::Password;

/// Creates or updates an account. `None` keeps the current value.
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
    pub account: AccountName,
    /// The version of the account row against which the password was checked.
    pub account_version: u64,
    pub expires_ms: u64,
    pub remote: String,
    pub user_agent: String,
    pub now_ms: u64,
}

/// Opens a session for an administrator whose password and code were correct.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenLoginSession {
    pub id: LoginSessionId,
    pub administrator: AccountName,
    /// The version of the administrator row against which the password was checked.
    pub administrator_version: u64,
    pub expires_ms: u64,
    pub remote: String,
    pub user_agent: String,
    pub proof: Option<FactorProof>,
    pub now_ms: u64,
}

/// Stores the hash of an API token's secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateApiToken {
    pub secret_hash: Sha256,
    pub name: AccountName,
    pub owner: AccountName,
    pub role: AdministratorRole,
    pub description: String,
    pub created_by: String,
    pub expires_ms: Option<u64>,
    pub now_ms: u64,
}

/// Registers a client certificate that authenticates its holder as the administrator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddAdministratorCertificate {
    pub administrator: AccountName,
    pub fingerprint: Sha256,
    pub subject: String,
    pub description: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
    pub created_by: String,
    pub now_ms: u64,
}
