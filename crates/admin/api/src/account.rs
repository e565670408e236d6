//! Partner accounts, their browser sessions and their unfinished uploads.

use flotilla_model::Protocol;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{AccessView, FolderRightsView, LoginSource, LoginState};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AccountView {
    pub name: String,
    pub is_enabled: bool,
    pub quota_bytes: Option<u64>,
    pub quota_files: Option<u64>,
    pub used_bytes: u64,
    pub used_files: u64,
    pub created_at: Timestamp,
    /// For `If-Match`.
    pub version: u64,
    /// The contact person for the partner.
    #[serde(default)]
    pub contact: String,
    #[serde(default)]
    pub notes: String,
    /// Groups whose settings apply where the account has none of its own. The first group with a value wins.
    #[serde(default)]
    pub groups: Vec<String>,
    /// This field and the following ones are the account's own settings. `in_force` also includes the settings of its groups.
    #[serde(default)]
    pub expires_at: Option<Timestamp>,
    /// Addresses and networks from which the partner may log in. Empty allows all.
    #[serde(default)]
    pub networks: Vec<String>,
    /// The allowed protocols. Empty allows all.
    #[serde(default)]
    #[schema(value_type = Vec<super::schemas::Protocol>)]
    pub protocols: Vec<Protocol>,
    /// Rights by folder. Empty grants all rights everywhere.
    #[serde(default)]
    pub rights: Vec<FolderRightsView>,
    /// The maximum combined number of concurrent SFTP connections and HTTPS transfers, per node.
    #[serde(default)]
    pub sessions_max: Option<u32>,
    /// The scanner that must release each upload before anyone can access it.
    #[serde(default)]
    pub hold_until_scanned: Option<String>,
    /// The maximum number of bytes per second in each direction, per node.
    #[serde(default)]
    pub bytes_per_second: Option<u64>,
    /// Protocols that require a one-time code. Empty means SFTP, if the account has a second factor.
    #[serde(default)]
    #[schema(value_type = Vec<super::schemas::Protocol>)]
    pub code_protocols: Vec<Protocol>,
    /// Only SSH keys can log in; no protocol accepts a password.
    #[serde(default)]
    pub is_keys_only: bool,
    #[serde(default)]
    pub in_force: AccessView,
    /// Nodes before release 0.9 omit this field and `state`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<LoginSource>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<LoginState>,
}

impl AccountView {
    pub fn login_state(&self) -> LoginState {
        LoginState::or_by_switch(self.state, self.is_enabled)
    }

    /// Such as `local` or `directory corp`.
    pub fn source_in_words(&self) -> String {
        LoginSource::in_words(self.source.as_ref())
    }
}

/// Query of `GET accounts`, which sorts by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct AccountsQuery {
    /// Only accounts whose name contains this text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// Only accounts after this name. Pass the last name of a page to get the next page. There is no cursor; an empty page marks the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The maximum number of accounts. Default: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// Body of `PUT accounts/NAME`. Omitted fields stay unchanged. A new account needs a password, unless it is limited to keys.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AccountChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// An alternative to `password`: its hash from another server. Accepts Argon2, bcrypt, PBKDF2, yescrypt, and `crypt` with SHA-256 or
    /// SHA-512, unless checking the hash takes more than about a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_enabled: Option<bool>,
    /// `null` removes the quota.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<u64>)]
    pub quota_bytes: Option<Option<u64>>,
    /// `null` removes the quota.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<u64>)]
    pub quota_files: Option<Option<u64>>,
    /// The contact person for the partner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notes: Option<String>,
    /// Groups whose settings apply where the account has none of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// The time from which logins are refused. `null` removes the expiry.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<Timestamp>)]
    pub expires_at: Option<Option<Timestamp>>,
    /// Addresses and networks from which the partner may log in. Empty allows all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub networks: Option<Vec<String>>,
    /// The allowed protocols. Empty allows all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<super::schemas::Protocol>>)]
    pub protocols: Option<Vec<Protocol>>,
    /// Rights by folder. Empty grants all rights everywhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rights: Option<Vec<FolderRightsView>>,
    /// The maximum combined number of concurrent SFTP connections and HTTPS transfers, per node. `null` removes the limit.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<u32>)]
    pub sessions_max: Option<Option<u32>>,
    /// The scanner that must release each upload before anyone can access it. `null` removes it.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<String>)]
    pub hold_until_scanned: Option<Option<String>>,
    /// The maximum number of bytes per second in each direction, per node. `null` removes the limit.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<u64>)]
    pub bytes_per_second: Option<Option<u64>>,
    /// Protocols that require a one-time code. Empty means SFTP, if the account has a second factor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<super::schemas::Protocol>>)]
    pub code_protocols: Option<Vec<Protocol>>,
    /// Only SSH keys can log in; no protocol accepts a password. This applies if it is set on the account or on any of its groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_keys_only: Option<bool>,
}

impl std::fmt::Debug for AccountChange {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("AccountChange")
            .field("sets_password", &(self.password.is_some() || self.password_hash.is_some()))
            .field("is_enabled", &self.is_enabled)
            .field("quota_bytes", &self.quota_bytes)
            .field("quota_files", &self.quota_files)
            .finish_non_exhaustive()
    }
}

/// A partner who is logged in with a browser.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartnerSessionView {
    pub id: String,
    pub created_at: Timestamp,
    /// The time at which the session ends, regardless of activity.
    pub expires_at: Timestamp,
    /// The address from which the partner logged in.
    pub remote: String,
    pub user_agent: String,
}

/// A resumable upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UploadView {
    pub id: String,
    pub path: String,
    /// Size of the whole file.
    pub size_bytes: u64,
    /// Bytes received so far.
    pub received_bytes: u64,
    /// The number of parts that are stored while the file is incomplete.
    pub parts: u64,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    /// The file's transfer id, once the upload is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_absent_and_unknown_fields_are_distinguished() {
        let lifted: AccountChange = serde_json::from_str(r#"{"quota_bytes": null, "quota_files": 5}"#).unwrap();
        assert_eq!((lifted.quota_bytes, lifted.quota_files), (Some(None), Some(Some(5))));
        assert_eq!(serde_json::from_str::<AccountChange>("{}").unwrap(), AccountChange::default());
        assert!(serde_json::from_str::<AccountChange>(r#"{"quota": 5}"#).is_err());
        assert_eq!(serde_json::to_string(&lifted).unwrap(), r#"{"quota_bytes":null,"quota_files":5}"#);
    }

    #[test]
    fn debug_output_hides_passwords() {
        let change = AccountChange { password: Some("correct horse".to_owned()), ..AccountChange::default() };
        assert!(!format!("{change:?}").contains("horse"));
        let change = AccountChange { password_hash: Some("$argon2id$".to_owned()), ..AccountChange::default() };
        assert!(!format!("{change:?}").contains("argon2"));
    }
}
