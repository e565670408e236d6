//! A partner as one document: its tables of the configuration file.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::{IntoParams, ToSchema};

/// Query of `GET accounts/{name}/setUp`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct SetUpQuery {
    /// Returns the set-up for a new partner like this one, without its credentials, keys and addresses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub copy: bool,
}

/// Everything that belongs to one partner. Each object has the keys of its table in the configuration file.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PartnerSetUp {
    /// The keys of `[accounts.NAME]`. Passwords and SSH keys are not returned, and stay unless they are given. A secret is plain text.
    #[schema(value_type = Object)]
    pub account: Map<String, Value>,
    /// The partner's further logins by name. One that is missing is removed.
    #[schema(value_type = Object)]
    pub logins: BTreeMap<String, Map<String, Value>>,
    /// The partner's own routes and schedules by kind, such as `file.received.in`. One that is missing is removed.
    #[schema(value_type = Object)]
    pub routes: BTreeMap<String, Map<String, Value>>,
    /// The kinds of the shared routes and schedules that name the partner itself, and not only its group.
    #[schema(value_type = Vec<String>)]
    pub shared_routes: BTreeSet<String>,
    /// The partner's own expectations by name. One that is missing is removed.
    #[schema(value_type = Object)]
    pub expectations: BTreeMap<String, Map<String, Value>>,
    /// New sites by name, which are added with the partner.
    #[schema(value_type = Object)]
    pub sites: BTreeMap<String, Map<String, Value>>,
    /// New OpenPGP keys by name.
    #[schema(value_type = Object)]
    pub public_keys: BTreeMap<String, Map<String, Value>>,
    /// Stands for the stored set-up, and is 0 for a new partner. A request is refused if the set-up has changed since it was read.
    pub version: u64,
    /// Sentences about what a copy lacks or should be checked for. A request's remarks are ignored.
    pub remarks: Vec<String>,
}

impl std::fmt::Debug for PartnerSetUp {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("PartnerSetUp").field("version", &self.version).finish_non_exhaustive()
    }
}

/// Body of `POST accounts/{name}/operations/setUp`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetUpRequest {
    pub set_up: PartnerSetUp,
    /// The logins that get an invitation with this change. The first login has the name of the account. A new account
    /// without a credential needs `"invite": false` among its keys, as in a file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub invite: Vec<String>,
    /// Runs all checks and returns the same changes, but makes none of them.
    #[serde(default)]
    pub dry_run: bool,
}
