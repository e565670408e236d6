//! Routes and schedules that apply to many accounts. Each is stored once, and a lookup never scans the accounts.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::apply::Schedule;
use crate::names::{AccountName, GroupName, KindPattern};
use crate::route::Route;
use crate::sealed::Sealed;
use crate::state::State;

/// The maximum number of shared routes and schedules together. An upload may have to try them all.
pub const SHARED_ROUTES_MAX: usize = 250;
/// The maximum number of groups and accounts that one shared route lists. The accounts in its groups do not count.
pub const SHARED_ROUTE_NAMES_MAX: usize = 10_000;

/// A route or schedule for groups and listed accounts. Its key is the kind `file.received.NAME` or `file.scheduled.NAME`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharedRoute {
    pub route: Arc<Route>,
    /// Each group, with the time at which it was added.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub groups: BTreeMap<GroupName, u64>,
    /// Each listed account, with the time at which it was added.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub accounts: BTreeMap<AccountName, u64>,
    /// When the schedule's times were set. Earlier firings do not count as missed.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub times_set_ms: u64,
    /// Like [`Schedule::is_suspended`], for all accounts.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub is_suspended: bool,
}

/// Hashes the named encoding, so that a new field with its default value changes no digest.
impl Hash for SharedRoute {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        crate::named::encode(self).ok().hash(hasher);
    }
}

impl SharedRoute {
    /// The earliest time at which the account or one of its groups was added; `None` if the route does not apply to the account.
    fn applies_since_ms(&self, account: &AccountName, groups: &[GroupName]) -> Option<u64> {
        groups.iter().filter_map(|group| self.groups.get(group)).chain(self.accounts.get(account)).min().copied()
    }
}

/// The change in a [`crate::Command::ChangeSharedRoutes`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum SharedRouteChange {
    /// Creates or replaces a shared route. The version in `route` is ignored.
    Put {
        kind: KindPattern,
        route: Route,
        groups: Vec<GroupName>,
        accounts: Vec<AccountName>,
        expected_version: Option<u64>,
    },
    Remove {
        kind: KindPattern,
        expected_version: Option<u64>,
    },
    /// Replaces a sealed webhook key in all versions of a route, and in the shared route itself if `account` is `None`.
    Seal {
        account: Option<AccountName>,
        kind: KindPattern,
        former: Sealed,
        secret: Sealed,
    },
    /// Drops the progress of an account in a shared schedule that no longer applies to it.
    Forget {
        account: AccountName,
        kind: KindPattern,
    },
}

impl State {
    /// The shared routes and schedules that apply to an account, in name order.
    pub fn shared_routes_of<'a>(
        &'a self,
        account: &'a AccountName,
    ) -> impl Iterator<Item = (&'a KindPattern, &'a SharedRoute)> {
        let groups = if self.shared_routes.is_empty() { &[][..] } else { self.settings_of(account).groups() };
        self.shared_routes.iter().filter(move |(_, row)| row.applies_since_ms(account, groups).is_some())
    }

    /// The accounts to which a shared route applies. This reads every account, so `apply` must not call it.
    pub fn accounts_of_route<'a>(&'a self, row: &'a SharedRoute) -> impl Iterator<Item = &'a AccountName> {
        let applies = |account: &&crate::Account| {
            let groups = crate::AccountSettings::own(&account.settings).groups();
            row.applies_since_ms(&account.name, groups).is_some()
        };
        self.accounts.values().filter(applies).map(|account| &account.name)
    }

    /// An account's schedule with its route. The account's own schedule hides a shared one of the same name.
    pub fn schedule(&self, key: &(AccountName, KindPattern)) -> Option<(Schedule, &Arc<Route>)> {
        if let Some(route) = self.kind_routes.get(key) {
            return Some((self.schedules.get(key)?.clone(), route));
        }
        let (account, kind) = key;
        let shared = self.shared_routes.get(kind).filter(|_| kind.schedule_name().is_some())?;
        let since_ms = shared.applies_since_ms(account, self.settings_of(account).groups())?;
        let created_ms = self.accounts.get(account)?.created_ms;
        // The row is written at the first firing, so that saving a shared schedule does no work for each account.
        let mut row = self.schedules.get(key).cloned().unwrap_or_default();
        row.settled_ms = row.settled_ms.max(since_ms).max(created_ms).max(shared.times_set_ms);
        row.is_suspended = shared.is_suspended;
        Some((row, &shared.route))
    }

    /// The key of every schedule: first the accounts' own, then each shared one for each of its accounts.
    pub fn schedule_keys(&self) -> impl Iterator<Item = (AccountName, KindPattern)> {
        let own = self.schedules.iter().map(|(key, _)| key).filter(|key| self.kind_routes.contains(key)).cloned();
        let shared = self.shared_routes.iter().filter(|(kind, _)| kind.schedule_name().is_some());
        let shared = shared.flat_map(move |(kind, row)| {
            self.accounts_of_route(row).map(move |account| (account.clone(), kind.clone()))
        });
        own.chain(shared.filter(|key| !self.kind_routes.contains(key)))
    }
}
