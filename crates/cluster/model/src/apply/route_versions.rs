//! Keeps a version each time an administrator saves a route. A route that the cluster only seals again gets no version.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::audit::shortened;
use crate::command::Command;
use crate::names::{AccountName, KindPattern};
use crate::route::{Route, Step, Webhook};
use crate::route_version::{REMOVED_ROUTES_MAX, ROUTE_VERSIONS_MAX, RouteVersion, RouteVersionKey};
use crate::sealed::Sealed;
use crate::shared_route::SharedRouteChange;
use crate::state::State;

/// A route that a command is about to change.
pub(super) struct ChangedRoute {
    account: Option<AccountName>,
    kind: KindPattern,
    /// The versions before the change.
    versions: Vec<RouteVersion>,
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

impl State {
    /// `None` if the command changes no route, or the cluster keeps no versions yet.
    pub(super) fn changed_route(&self, command: &Command) -> Option<ChangedRoute> {
        let (account, kind) = match command {
            Command::PutKindRoute { account, kind, .. } => (Some(account.clone()), kind.clone()),
            Command::ChangeSharedRoutes {
                change: SharedRouteChange::Put { kind, .. } | SharedRouteChange::Remove { kind, .. },
                ..
            } => (None, kind.clone()),
            _ => return None,
        };
        let versions = self.versions_of_route(account.as_ref(), &kind);
        self.has_full_records().then_some(ChangedRoute { account, kind, versions })
    }

    /// Call this after the change.
    pub(super) fn keep_route_version(&mut self, changed: ChangedRoute, by: &str) {
        let ChangedRoute { account, kind, mut versions } = changed;
        let saved = self.route_in_use(account.as_ref(), &kind);
        let is_removed = saved.is_none();
        let (saved_ms, saved_by) = (Some(self.header.clock_ms), Some(shortened(by.to_owned())));
        versions.extend(saved.map(|saved| RouteVersion { saved_ms, saved_by, ..saved }));
        let dropped = versions.len().saturating_sub(ROUTE_VERSIONS_MAX);
        for (position, row) in versions.into_iter().enumerate() {
            let key = (account.clone(), kind.clone(), row.route.version);
            if position < dropped {
                self.route_versions.remove(&key);
            } else if !self.route_versions.contains(&key) {
                self.route_versions.insert(key, row);
            }
        }
        if is_removed {
            self.trim_removed_routes(account.as_ref(), &kind);
        }
    }

    fn version_keys(&self, account: Option<&AccountName>) -> Vec<RouteVersionKey> {
        let keys = self.route_versions.range((account.cloned(), KindPattern::lowest(), 0)..).map(|(key, _)| key);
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
            self.route_versions.remove(key);
        }
    }

    pub(super) fn drop_route_versions(&mut self, account: &AccountName) {
        for key in self.version_keys(Some(account)) {
            self.route_versions.remove(&key);
        }
    }

    pub(super) fn seal_route_versions(
        &mut self,
        account: Option<&AccountName>,
        kind: &KindPattern,
        former: &Sealed,
        secret: &Sealed,
    ) {
        for row in self.versions_of_route(account, kind) {
            let key = (account.cloned(), kind.clone(), row.route.version);
            self.route_versions.update(&key, |row| replace_key(&mut row.route, former, secret));
        }
        if account.is_none() {
            self.shared_routes.update(kind, |row| replace_key(&mut row.route, former, secret));
        }
    }
}
