//! The reviews: what expires, and who can log in.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::LoginState;

/// Something that stops working at a known time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExpiryView {
    pub expires_at: Timestamp,
    pub has_expired: bool,
    /// Whole days; 0 on the last day and afterwards.
    pub days_left: u64,
    /// `certificate`, `ca`, `client-certificate`, `as2-certificate`, `pgp-key`, `ssh-key`, `password`, `account`, `login`, `sign-on`, `api-token`
    /// or `calendar`.
    pub kind: String,
    pub name: String,
    /// Such as a certificate's subject, or a key's label.
    pub detail: String,
    pub fingerprint: Option<String>,
    /// The kind of the integration that holds the item. `name` is then that integration's.
    pub integration: Option<String>,
    /// The administrator whose credential this is.
    pub administrator: Option<String>,
    /// The partners whose own item this is.
    pub accounts: Vec<String>,
    /// The cluster renews the item by itself.
    pub is_renewed: bool,
    /// The addresses at which the owner is reminded. The operators are reminded of everything.
    pub owner_mail: Vec<String>,
    pub remedy: String,
}

/// Query of `GET reviews/expiry`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ExpiryQuery {
    /// The default is 90. Items that have expired are always included.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_days: Option<u64>,
    /// Only items of this kind, such as `pgp-key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// The `next_after` of the previous page, instead of `cursor`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

impl ExpiryQuery {
    pub const DAYS_DEFAULT: u64 = 90;
}

/// One name under which somebody can get in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoginReview {
    pub name: String,
    /// `administrator`, `account` for an account's own login, `person`, `program` or `as2-partner`.
    pub kind: String,
    /// Absent for an administrator.
    pub account: Option<String>,
    pub state: LoginState,
    /// Such as `password`, `directory corp`, `2 SSH keys` or `token backup (operator)`.
    pub credentials: Vec<String>,
    pub has_second_factor: bool,
    pub protocols: Vec<String>,
    /// The account's networks, and the login's own. Both have to allow an address. Empty allows all.
    pub networks: Vec<String>,
    /// An administrator's role and right to handle files, or the effective rights on each folder that has a rule.
    pub rights: Vec<String>,
    pub created_at: Option<Timestamp>,
    pub expires_at: Option<Timestamp>,
    /// Exact to an hour. Absent if no use is recorded.
    pub last_used_at: Option<Timestamp>,
    /// The credential and the address of the last use, or `never`, or `unknown` with the time since which uses are recorded.
    pub last_use: String,
    /// When the rule for unused logins disables this one, unless it is used before.
    pub disables_at: Option<Timestamp>,
    /// The other settings that give or withdraw access, such as `links: all`. Those of its account also apply to a further login.
    #[serde(default)]
    pub settings: Vec<String>,
}

/// Query of `GET reviews/access`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct AccessQuery {
    /// `partners` or `administrators`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Only enabled logins that are at least this many days old, and have no recorded use in that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unused_days: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// The `next_after` of the previous page, instead of `cursor`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}
