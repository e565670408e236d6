//! The configuration as one file.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;

/// The response of `GET configurations/file`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConfigurationExport {
    /// The file, in TOML. It contains references to secrets, but no secrets.
    pub text: String,
    /// The parts of the cluster's configuration that the file does not contain.
    pub left_out: Vec<String>,
}

/// Body of `POST configurations/file/operations/apply`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigurationRequest {
    /// The file, in TOML.
    pub text: String,
    /// The name by which errors refer to the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_name: Option<String>,
    /// The values and secrets that the file refers to, by name.
    #[schema(value_type = Object)]
    #[serde(default)]
    pub values: Map<String, Value>,
    /// Runs all checks and returns the same changes, but makes none of them.
    #[serde(default)]
    pub dry_run: bool,
    /// Removes the items that the file does not contain.
    #[serde(default)]
    pub prune: bool,
}

impl std::fmt::Debug for ConfigurationRequest {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("ConfigurationRequest").field("file_name", &self.file_name).finish_non_exhaustive()
    }
}

/// The differences between a file and the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConfigurationReport {
    /// False after a dry run, and if there is nothing to change.
    pub is_applied: bool,
    pub changes: Vec<ItemChange>,
    /// The number of the file's items that the cluster already has.
    pub unchanged: u64,
    /// The items that stay although the file does not contain them.
    pub kept: Vec<String>,
    /// Results that the caller may not expect, such as partners who lack a value for a shared route.
    pub warnings: Vec<String>,
}

/// The change of one account, route or other item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ItemChange {
    /// The item's table in the file, such as `accounts.ann`.
    pub item: String,
    #[schema(inline)]
    pub action: ItemAction,
    pub keys: Vec<KeyChange>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ItemAction {
    Add,
    Change,
    Remove,
}

/// The old and the new value of a key, as TOML. A secret appears as a description, such as `(new secret)`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KeyChange {
    pub key: String,
    /// `null` if the key was not set.
    pub old: Option<String>,
    /// `null` if the key is no longer set.
    pub new: Option<String>,
}
