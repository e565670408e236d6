//! Routes and schedules that apply to many accounts. Each is stored once, and a lookup never scans the accounts.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Routes;
use super::changes::check_steps;
use super::route::Route;
use super::schedules::Schedule;
use crate::configuration::FollowUpEffect;
use crate::named::{encode, is_default};
use crate::names::{AccountName, GroupName, KindPattern};
use crate::outcome::{Outcome, Rejection, check_version};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{GroupHasRoute, NoSuchAccount, NoSuchGroup, SharedRouteRefused};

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
    #[serde(default, skip_serializing_if = "is_default")]
    pub groups: BTreeMap<GroupName, u64>,
    /// Each listed account, with the time at which it was added.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accounts: BTreeMap<AccountName, u64>,
    /// When the schedule's times were set. Earlier firings do not count as missed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub times_set_ms: u64,
    /// Like [`Schedule::is_suspended`], for all accounts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_suspended: bool,
}

/// Hashes the named encoding, so that a new field with its default value changes no digest.
impl Hash for SharedRoute {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        encode(self).ok().hash(hasher);
    }
}

impl SharedRoute {
    /// The earliest time at which the account or one of its groups was added; `None` if the route does not apply to the account.
    fn applies_since_ms(&self, account: &AccountName, groups: &[GroupName]) -> Option<u64> {
        groups.iter().filter_map(|group| self.groups.get(group)).chain(self.accounts.get(account)).min().copied()
    }
}

/// The change in a [`crate::RouteCommand::ChangeSharedRoutes`].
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
    /// An account's schedule with its route. The account's own schedule hides a shared one of the same name.
    pub fn schedule(&self, key: &(AccountName, KindPattern)) -> Option<(Schedule, &Arc<Route>)> {
        if let Some(route) = self.routes.kind_routes.get(key) {
            return Some((self.routes.schedules.get(key)?.clone(), route));
        }
        let (account, kind) = key;
        let shared = self.routes.shared_routes.get(kind).filter(|_| kind.schedule_name().is_some())?;
        let since_ms = shared.applies_since_ms(account, self.settings_of(account).groups())?;
        let created_ms = self.partners.accounts().get(account)?.created_ms;
        // The row is written at the first firing, so that saving a shared schedule does no work for each account.
        let mut row = self.routes.schedules.get(key).cloned().unwrap_or_default();
        row.settled_ms = row.settled_ms.max(since_ms).max(created_ms).max(shared.times_set_ms);
        row.is_suspended = shared.is_suspended;
        Some((row, &shared.route))
    }

    /// The key of every schedule: first the accounts' own, then each shared one for each of its accounts.
    pub fn schedule_keys(&self) -> impl Iterator<Item = (AccountName, KindPattern)> {
        let own = self
            .routes
            .schedules
            .iter()
            .map(|(key, _)| key)
            .filter(|key| self.routes.kind_routes.contains(key))
            .cloned();
        let shared = self.routes.shared_routes.iter().filter(|(kind, _)| kind.schedule_name().is_some());
        let shared = shared.flat_map(move |(kind, row)| {
            accounts_of_route(self, row).map(move |account| (account.clone(), kind.clone()))
        });
        own.chain(shared.filter(|key| !self.routes.kind_routes.contains(key)))
    }
}

impl Routes {
    /// A drafted schedule starts with its commit. Otherwise it would fire for a time at which its former version still applied.
    pub(crate) fn postdate_shared(&mut self, kind: &KindPattern, saved_ms: u64, now_ms: u64) {
        if saved_ms < now_ms {
            self.shared_routes.update(kind, |row| {
                let times = row.groups.values_mut().chain(row.accounts.values_mut()).chain([&mut row.times_set_ms]);
                times.filter(|at_ms| **at_ms == saved_ms).for_each(|at_ms| *at_ms = now_ms);
            });
        }
    }

    /// Takes removed accounts off the shared routes that list them. Each route is written once.
    pub(crate) fn leave_shared_routes(&mut self, accounts: &[&AccountName]) {
        let lists_any = |row: &SharedRoute| accounts.iter().any(|account| row.accounts.contains_key(*account));
        let listing = self.shared_routes.iter().filter(|(_, row)| lists_any(row));
        for kind in listing.map(|(kind, _)| kind.clone()).collect::<Vec<_>>() {
            self.shared_routes.update(&kind, |row| {
                for account in accounts {
                    row.accounts.remove(*account);
                }
            });
        }
    }

    pub(crate) fn drop_schedules_and_versions(&mut self, account: &AccountName) {
        let rows = self.schedules.range((account.clone(), KindPattern::lowest())..).map(|(key, _)| key.clone());
        for key in rows.take_while(|(owner, _)| owner == account).collect::<Vec<_>>() {
            self.schedules.remove(&key);
        }
        self.drop_route_versions(account);
    }

    pub(crate) fn check_group_has_no_route(&self, name: &GroupName) -> Result<(), Rejection> {
        match self.shared_routes.iter().find(|(_, row)| row.groups.contains_key(name)) {
            Some((kind, _)) => Err(GroupHasRoute { name: name.clone(), route: kind.shared_in_words() }.into()),
            None => Ok(()),
        }
    }

    /// After a restore; see [`crate::Schedule::is_suspended`].
    pub(super) fn suspend_shared_schedules(&mut self) {
        let kinds = self.shared_routes.iter().map(|(kind, _)| kind).filter(|kind| kind.schedule_name().is_some());
        for kind in kinds.cloned().collect::<Vec<_>>() {
            self.shared_routes.update(&kind, |row| row.is_suspended = true);
        }
    }
}

/// The shared routes and schedules that apply to an account, in name order.
pub fn shared_routes_of<'a>(
    state: &'a State,
    account: &'a AccountName,
) -> impl Iterator<Item = (&'a KindPattern, &'a SharedRoute)> {
    let groups = if state.routes.shared_routes.is_empty() { &[][..] } else { state.settings_of(account).groups() };
    state.routes.shared_routes.iter().filter(move |(_, row)| row.applies_since_ms(account, groups).is_some())
}

/// The accounts to which a shared route applies, in name order. A group can have all accounts, so `apply` must not call this.
pub fn accounts_of_route<'a>(state: &'a State, row: &'a SharedRoute) -> impl Iterator<Item = &'a AccountName> {
    let listed = row.accounts.keys().filter(|name| state.partners.accounts().contains(name));
    let members = row.groups.keys().flat_map(|group| state.partners.accounts_in(group));
    let mut all: Vec<_> = listed.chain(members).collect();
    all.sort();
    all.dedup();
    all.into_iter()
}

/// Settles a shared schedule for an account to which it applies, up to `settled_ms` or else up to now.
pub(crate) fn enter_shared_schedule(state: &mut State, key: (AccountName, KindPattern), settled_ms: Option<u64>) {
    if state.schedule(&key).is_some() {
        FollowUpEffect::SettleSharedSchedule { key, settled_ms }.request(state);
    }
}

pub(super) fn change_shared_routes(
    state: &mut State,
    change: &SharedRouteChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    match change {
        SharedRouteChange::Put { kind, route, groups, accounts, expected_version } => {
            check_version(*expected_version, state.routes.shared_routes.get(kind).map_or(0, |row| row.route.version))?;
            check_shared_route(state, kind, route, groups, accounts)?;
            state.advance_clock(now_ms);
            return Ok(put_shared_route(state, kind, route, groups, accounts));
        }
        SharedRouteChange::Remove { kind, expected_version } => {
            let row = state.routes.shared_routes.get(kind).ok_or_else(|| refused(format!("{kind} does not exist")))?;
            check_version(*expected_version, row.route.version)?;
            state.routes.shared_routes.remove(kind);
        }
        SharedRouteChange::Seal { account, kind, former, secret } => {
            state.routes.seal_versions(account.as_ref(), kind, former, secret);
        }
        SharedRouteChange::Forget { account, kind } => {
            let key = (account.clone(), kind.clone());
            if state.schedule(&key).is_some() {
                return Err(Rejection::ConditionFailed);
            }
            state.routes.schedules.remove(&key);
        }
    }
    Ok(Outcome::Done)
}

fn check_shared_route(
    state: &State,
    kind: &KindPattern,
    route: &Route,
    groups: &[GroupName],
    accounts: &[AccountName],
) -> Result<(), Rejection> {
    if kind.route_name().or(kind.schedule_name()).is_none_or(|name| AccountName::parse(name).is_err()) {
        return Err(refused("only named routes for files and schedules can be shared"));
    }
    if route.steps.is_empty() {
        return Err(refused("it needs at least one step"));
    }
    if groups.len() + accounts.len() > SHARED_ROUTE_NAMES_MAX {
        return Err(refused(format!("it can list at most {SHARED_ROUTE_NAMES_MAX} names: use a group")));
    }
    if !state.routes.shared_routes.contains(kind) && state.routes.shared_routes.len() >= SHARED_ROUTES_MAX {
        return Err(refused(format!("the limit of {SHARED_ROUTES_MAX} shared routes and schedules is reached")));
    }
    if let Some(name) = groups.iter().find(|name| !state.partners.groups().contains(name)) {
        return Err(NoSuchGroup { name: name.clone() }.into());
    }
    if let Some(name) = accounts.iter().find(|name| !state.partners.accounts().contains(name)) {
        return Err(NoSuchAccount { name: name.clone() }.into());
    }
    check_steps(state, &route.steps)?;
    route.lane.as_ref().map_or(Ok(()), |lane| state.queue.check_lane(lane))
}

fn put_shared_route(
    state: &mut State,
    kind: &KindPattern,
    route: &Route,
    groups: &[GroupName],
    accounts: &[AccountName],
) -> Outcome {
    let version = state.next_version();
    let now_ms = state.header.clock_ms;
    let old = state.routes.shared_routes.get(kind);
    let same_times = old.filter(|old| !old.is_suspended && old.route.steps.first() == route.steps.first());
    let row = SharedRoute {
        route: Arc::new(Route { version, ..route.clone() }),
        groups: dated(groups, old.map(|old| &old.groups), now_ms),
        accounts: dated(accounts, old.map(|old| &old.accounts), now_ms),
        times_set_ms: same_times.map_or(now_ms, |old| old.times_set_ms),
        is_suspended: false,
    };
    state.routes.shared_routes.insert(kind.clone(), row);
    if kind.schedule_name().is_some() {
        FollowUpEffect::StartSharedSchedule { kind: kind.clone(), saved_ms: now_ms }.request(state);
    }
    Outcome::Version(version)
}

/// Marks the firings up to `settled_ms` as handled, if a shared schedule applies.
pub(crate) fn settle_shared_schedule(state: &mut State, key: (AccountName, KindPattern), settled_ms: u64) {
    if let Some((mut row, _)) = state.schedule(&key) {
        row.settled_ms = row.settled_ms.max(settled_ms);
        state.routes.schedules.insert(key, row);
    }
}

fn refused(reason: impl Into<String>) -> Rejection {
    SharedRouteRefused { reason: reason.into() }.into()
}

/// The names with the times at which they were added.
fn dated<N: Ord + Clone>(names: &[N], former: Option<&BTreeMap<N, u64>>, now_ms: u64) -> BTreeMap<N, u64> {
    let added_ms = |name: &N| former.and_then(|former| former.get(name)).copied().unwrap_or(now_ms);
    names.iter().map(|name| (name.clone(), added_ms(name))).collect()
}
