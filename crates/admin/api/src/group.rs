//! Partner groups.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::account_settings::with_settings;

with_settings! { view of groups {
    /// Settings that several accounts share.
    #[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
    pub struct GroupView {
        pub name: String,
        pub quota_bytes: Option<u64>,
        pub quota_files: Option<u64>,
        /// The accounts in the group.
        pub accounts: Vec<String>,
        /// For `If-Match`.
        pub version: u64,
    }
}}

with_settings! { change of groups {
    /// Body of `PUT groups/NAME`. Omitted fields stay unchanged. An empty text or list removes a setting, and so does `null` for a
    /// number, a name or a time. Each setting applies to the accounts that do not override it.
    #[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
    #[serde(deny_unknown_fields)]
    pub struct GroupChange {
        /// `null` removes the quota.
        #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
        #[schema(value_type = Option<u64>)]
        pub quota_bytes: Option<Option<u64>>,
        /// `null` removes the quota.
        #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
        #[schema(value_type = Option<u64>)]
        pub quota_files: Option<Option<u64>>,
    }
}}
