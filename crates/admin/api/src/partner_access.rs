//! A partner's access limits: networks, expiry, protocols and folder rights.

use flotilla_model::{AccountName, Right, State};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::account_settings::with_settings;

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

with_settings! { view of in_force {
    /// The effective limits of an account, from its own settings or those of its groups.
    #[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
    pub struct AccessView {
        pub quota_bytes: Option<u64>,
        pub quota_files: Option<u64>,
    }
}}

impl AccessView {
    pub fn of_account(state: &State, account: &AccountName) -> Self {
        let quota_bytes = state.quota_bytes(account);
        let quota_files = state.quota_files(account);
        Self { quota_bytes, quota_files, ..Self::of_settings(state.settings_of(account)) }
    }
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
