//! Routes and schedules for many accounts.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Deletions, StepChange, StepView};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SharedRouteView {
    /// `file.received.NAME` for a route, or `file.scheduled.NAME` for a schedule.
    pub kind: String,
    pub groups: Vec<String>,
    /// The listed accounts, without those that the groups add.
    pub accounts: Vec<String>,
    /// The lane for the route's events. Default: each account's own lane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lane: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    pub steps: Vec<StepView>,
    /// For `If-Match`.
    pub version: u64,
    /// Present only when one shared route is requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reach: Option<RouteReach>,
}

/// The accounts to which a route applies, and those for which it does not work.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RouteReach {
    pub accounts_total: u64,
    /// Accounts that lack a value, or whose value cannot be used. Their runs fail and keep the files.
    pub lacking: Vec<PartnerProblem>,
    /// Accounts that never use the route, because another one comes first.
    pub hidden: Vec<PartnerProblem>,
    /// Effects of a shared route that are probably not intended, such as taking all files of another route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartnerProblem {
    pub account: String,
    pub problem: String,
}

/// Query of `GET sharedRoutes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct SharedRoutesQuery {
    /// Only those that apply to this account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
}

/// Body of `PUT sharedRoutes/KIND`: the whole route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SharedRouteRequest {
    /// The route applies to the present and future accounts of these groups.
    #[serde(default)]
    pub groups: Vec<String>,
    /// The route also applies to these accounts.
    #[serde(default)]
    pub accounts: Vec<String>,
    pub steps: Vec<StepChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lane: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
}

/// The change that saves the route unmodified.
impl From<SharedRouteView> for SharedRouteRequest {
    fn from(SharedRouteView { groups, accounts, steps, lane, priority, .. }: SharedRouteView) -> Self {
        Self { groups, accounts, steps: steps.into_iter().map(Into::into).collect(), lane, priority }
    }
}

/// The response to saving a shared route, or to restoring a version of any route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RouteSaved {
    /// The new version, for `If-Match`.
    pub version: u64,
    /// The log index that a node must have applied for the change to be visible.
    pub log_index: u64,
    pub reach: RouteReach,
    /// Present only for a schedule that deletes files. The numbers are sums over its accounts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletions>,
    /// The groups and accounts of a restored version that have been removed since.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
}
