//! Partner groups.

use flotilla_model::Protocol;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{FolderRightsView, SharedFolderView};

/// Settings that several accounts share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GroupView {
    pub name: String,
    pub notes: String,
    pub quota_bytes: Option<u64>,
    pub quota_files: Option<u64>,
    pub expires_at: Option<Timestamp>,
    /// Addresses and networks from which partners may log in. Empty allows all.
    pub networks: Vec<String>,
    /// The allowed protocols. Empty allows all.
    #[schema(value_type = Vec<super::schemas::Protocol>)]
    pub protocols: Vec<Protocol>,
    /// Rights by folder. Empty grants all rights everywhere.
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
    /// Folders of other accounts that are shared with the group's accounts.
    #[serde(default)]
    pub shared_folders: Vec<SharedFolderView>,
    /// The accounts in the group.
    pub accounts: Vec<String>,
    /// For `If-Match`.
    pub version: u64,
}

/// Body of `PUT groups/NAME`. Omitted fields stay unchanged. Each setting applies to the accounts that do not override it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notes: Option<String>,
    /// `null` removes the quota.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<u64>)]
    pub quota_bytes: Option<Option<u64>>,
    /// `null` removes the quota.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<u64>)]
    pub quota_files: Option<Option<u64>>,
    /// `null` removes the expiry.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    #[schema(value_type = Option<Timestamp>)]
    pub expires_at: Option<Option<Timestamp>>,
    /// Addresses and networks from which partners may log in. Empty allows all.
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
    /// Folders of other accounts that are shared with the group's accounts. A folder that does not exist is created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_folders: Option<Vec<SharedFolderView>>,
}
