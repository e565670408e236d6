//! The saved versions of routes and schedules, both shared ones and those of an account.
//!
//! A version is kept each time an administrator saves a route. A route that the cluster only seals again gets none.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Routes;
use super::route::{Route, Step, Webhook};
use super::shared_route::SharedRouteChange;
use crate::command::Command;
use crate::named::{encode, is_default};
use crate::names::{AccountName, GroupName, KindPattern};
use crate::queue::EventKind;
use crate::sealed::Sealed;
use crate::state::State;
use crate::text::shortened;
use crate::{ChangeSharedRoutes, PutKindRoute, legacy};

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
    #[serde(default, skip_serializing_if = "is_default")]
    pub groups: Vec<GroupName>,
    /// Empty unless the route is shared.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accounts: Vec<AccountName>,
    /// `None` if the route was saved before the cluster kept versions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub saved_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub saved_by: Option<String>,
}

/// Hashes the named encoding, so that a new field with its default value changes no digest.
impl Hash for RouteVersion {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        encode(self).ok().hash(hasher);
    }
}

/// A route that a command is about to change.
pub(crate) struct ChangedRoute {
    account: Option<AccountName>,
    kind: KindPattern,
    /// The versions before the change.
    versions: Vec<RouteVersion>,
}

impl Routes {
    /// The kept versions of a route, oldest first. If the route exists, the last one is in use. `account` is `None` for a shared route.
    pub fn versions_of(&self, account: Option<&AccountName>, kind: &KindPattern) -> Vec<RouteVersion> {
        let key = |version| (account.cloned(), kind.clone(), version);
        let kept: Vec<_> = self.versions.range(key(0)..=key(u64::MAX)).map(|(_, row)| row.clone()).collect();
        if kept.is_empty() { self.route_in_use(account, kind).into_iter().collect() } else { kept }
    }

    /// The route as it is now, without its author.
    pub fn route_in_use(&self, account: Option<&AccountName>, kind: &KindPattern) -> Option<RouteVersion> {
        let Some(account) = account else {
            let row = self.shared_routes.get(kind)?;
            let groups = row.groups.keys().cloned().collect();
            let accounts = row.accounts.keys().cloned().collect();
            return Some(RouteVersion { route: Arc::clone(&row.route), groups, accounts, ..RouteVersion::default() });
        };
        let route = match kind.as_str() {
            EventKind::FILE_RECEIVED => self.file_routes.get(account),
            _ => self.kind_routes.get(&(account.clone(), kind.clone())),
        };
        Some(RouteVersion { route: Arc::clone(route?), ..RouteVersion::default() })
    }

    /// Call this after the change.
    pub(crate) fn keep_version(&mut self, changed: ChangedRoute, by: &str, now_ms: u64) {
        let ChangedRoute { account, kind, mut versions } = changed;
        let saved = self.route_in_use(account.as_ref(), &kind);
        let is_removed = saved.is_none();
        let saved_ms = Some(now_ms);
        let saved_by = Some(shortened(by.to_owned()));
        versions.extend(saved.map(|saved| RouteVersion { saved_ms, saved_by, ..saved }));
        let dropped = versions.len().saturating_sub(ROUTE_VERSIONS_MAX);
        for (position, row) in versions.into_iter().enumerate() {
            let key = (account.clone(), kind.clone(), row.route.version);
            if position < dropped {
                self.versions.remove(&key);
            } else if !self.versions.contains(&key) {
                self.versions.insert(key, row);
            }
        }
        if is_removed {
            self.trim_removed_routes(account.as_ref(), &kind);
        }
    }

    fn version_keys(&self, account: Option<&AccountName>) -> Vec<RouteVersionKey> {
        let keys = self.versions.range((account.cloned(), KindPattern::lowest(), 0)..).map(|(key, _)| key);
        keys.take_while(|key| key.0.as_ref() == account).cloned().collect()
    }

    /// If too many removed routes have versions, drops those of the route that was saved longest ago, but not of the one just removed.
    fn trim_removed_routes(&mut self, account: Option<&AccountName>, removed: &KindPattern) {
        let keys = self.version_keys(account);
        let mut newest: BTreeMap<_, _> = keys.iter().map(|(_, kind, version)| (kind, *version)).collect();
        newest.retain(|kind, _| {
            let is_shared = account.is_none() && self.shared_routes.contains(kind);
            *kind != removed && !is_shared && self.route_in_use(account, kind).is_none()
        });
        let oldest = newest.iter().min_by_key(|(_, version)| **version).filter(|_| newest.len() >= REMOVED_ROUTES_MAX);
        let Some((oldest, _)) = oldest else { return };
        for key in keys.iter().filter(|key| key.1 == **oldest) {
            self.versions.remove(key);
        }
    }

    pub(super) fn drop_route_versions(&mut self, account: &AccountName) {
        for key in self.version_keys(Some(account)) {
            self.versions.remove(&key);
        }
    }

    pub(super) fn seal_versions(
        &mut self,
        account: Option<&AccountName>,
        kind: &KindPattern,
        former: &Sealed,
        secret: &Sealed,
    ) {
        for row in self.versions_of(account, kind) {
            let key = (account.cloned(), kind.clone(), row.route.version);
            self.versions.update(&key, |row| replace_key(&mut row.route, former, secret));
        }
        if account.is_none() {
            self.shared_routes.update(kind, |row| replace_key(&mut row.route, former, secret));
        }
    }
}

/// `None` if the command changes no route, or the cluster keeps no versions yet.
pub(crate) fn changed_route(state: &State, command: &Command) -> Option<ChangedRoute> {
    let (account, kind) = match command {
        Command::Routes(PutKindRoute { account, kind, .. }) => (Some(account.clone()), kind.clone()),
        Command::Routes(ChangeSharedRoutes {
            change: SharedRouteChange::Put { kind, .. } | SharedRouteChange::Remove { kind, .. },
            ..
        }) => (None, kind.clone()),
        _ => return None,
    };
    let versions = state.routes.versions_of(account.as_ref(), &kind);
    legacy::has_full_records(state).then_some(ChangedRoute { account, kind, versions })
}

fn replace_key(route: &mut Arc<Route>, former: &Sealed, secret: &Sealed) {
    for step in &mut Arc::make_mut(route).steps {
        if let Step::Webhook(Webhook { key: Some(key), .. }) = step
            && key == former
        {
            *key = secret.clone();
        }
    }
}
