//! The saved versions of routes and schedules, both shared ones and those of an account.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::event::EventKind;
use crate::names::{AccountName, GroupName, KindPattern};
use crate::route::Route;
use crate::state::State;

/// The number of versions kept for each route.
pub const ROUTE_VERSIONS_MAX: usize = 10;
/// The number of removed routes whose versions are kept, for each account and for shared routes.
pub const REMOVED_ROUTES_MAX: usize = 20;

/// The route's account (`None` for a shared route), its kind, and the version.
pub type RouteVersionKey = (Option<AccountName>, KindPattern, u64);

/// A route as an administrator saved it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouteVersion {
    pub route: Arc<Route>,
    /// Empty unless the route is shared.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub groups: Vec<GroupName>,
    /// Empty unless the route is shared.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub accounts: Vec<AccountName>,
    /// `None` if the route was saved before the cluster kept versions.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub saved_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub saved_by: Option<String>,
}

/// Hashes the named encoding, so that a new field with its default value changes no digest.
impl Hash for RouteVersion {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        crate::named::encode(self).ok().hash(hasher);
    }
}

impl State {
    /// The kept versions of a route, oldest first. If the route exists, the last one is in use. `account` is `None` for a shared route.
    pub fn versions_of_route(&self, account: Option<&AccountName>, kind: &KindPattern) -> Vec<RouteVersion> {
        let key = |version| (account.cloned(), kind.clone(), version);
        let kept: Vec<_> = self.route_versions.range(key(0)..=key(u64::MAX)).map(|(_, row)| row.clone()).collect();
        if kept.is_empty() { self.route_in_use(account, kind).into_iter().collect() } else { kept }
    }

    /// The route as it is now, without its author.
    pub fn route_in_use(&self, account: Option<&AccountName>, kind: &KindPattern) -> Option<RouteVersion> {
        let Some(account) = account else {
            let row = self.shared_routes.get(kind)?;
            let (groups, accounts) = (row.groups.keys().cloned().collect(), row.accounts.keys().cloned().collect());
            return Some(RouteVersion { route: Arc::clone(&row.route), groups, accounts, ..RouteVersion::default() });
        };
        let route = match kind.as_str() {
            EventKind::FILE_RECEIVED => self.routes.get(account),
            _ => self.kind_routes.get(&(account.clone(), kind.clone())),
        };
        Some(RouteVersion { route: Arc::clone(route?), ..RouteVersion::default() })
    }
}
