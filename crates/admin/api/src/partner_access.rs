//! A partner's access limits: networks, expiry, protocols and folder rights.

use flotilla_model::{Protocol, Right};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The rights on a folder, and on all subfolders that have no rights of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FolderRightsView {
    /// A path such as `in/orders`; empty for the top folder.
    pub folder: String,
    /// Empty grants no rights.
    #[schema(value_type = Vec<super::schemas::Right>)]
    pub rights: Vec<Right>,
}

/// The effective limits of an account, from its own settings or those of its groups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AccessView {
    pub expires_at: Option<Timestamp>,
    /// The allowed addresses and networks. Empty allows all.
    pub networks: Vec<String>,
    /// The allowed protocols. Empty allows all.
    #[schema(value_type = Vec<super::schemas::Protocol>)]
    pub protocols: Vec<Protocol>,
    /// Rights by folder. Empty grants all rights everywhere.
    pub rights: Vec<FolderRightsView>,
    pub quota_bytes: Option<u64>,
    pub quota_files: Option<u64>,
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
    /// Folders of other accounts that are shared with this account.
    #[serde(default)]
    pub shared_folders: Vec<SharedFolderView>,
}

/// A folder of one account that is shared with other accounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SharedFolderView {
    /// The name under which the folder appears in the other accounts' top folder.
    pub name: String,
    /// The account that owns the folder, and whose quota applies.
    pub account: String,
    /// Such as `out/prices`.
    pub folder: String,
    /// The rights of the other accounts. Empty grants none.
    #[schema(value_type = Vec<super::schemas::Right>)]
    pub rights: Vec<Right>,
}
