//! Routes, which define how an account's files and application events are processed.

use std::sync::Arc;

use super::Routes;
use super::route::{Route, Step};
use super::shared_route::enter_shared_schedule;
use crate::configuration::FollowUpEffect;
use crate::names::{AccountName, FilePath, KindPattern, LaneName};
use crate::outcome::{Outcome, Rejection, check_version};
use crate::queue::{EventKind, Priority};
use crate::state::State;
use crate::{NoSuchAccount, StepAccount, StepPath, TooManyRoutes, TooManySteps, legacy};

/// The maximum number of steps in a route.
const MAX_STEPS: usize = 32;
/// The maximum number of routes per account in the formats of release 0.8.
const FORMER_MAX_KINDS: usize = 64;

impl Routes {
    /// A changed or resumed schedule applies from now on, so its past firing times do not count as missed.
    pub(crate) fn resume_schedule(&mut self, key: &(AccountName, KindPattern), has_new_times: bool, now_ms: u64) {
        let mut row = self.schedules.get(key).cloned().unwrap_or_default();
        if row.is_suspended || has_new_times {
            row.settled_ms = row.settled_ms.max(now_ms);
            row.is_suspended = false;
            self.schedules.insert(key.clone(), row);
        }
    }

    pub(crate) fn forget_own_schedule(&mut self, key: &(AccountName, KindPattern)) {
        self.schedules.remove(key);
    }

    /// The kinds of an account's own routes and schedules, except for its default route for files.
    pub fn kinds_of(&self, account: &AccountName) -> impl Iterator<Item = &KindPattern> {
        let from = (account.clone(), KindPattern::lowest());
        self.kind_routes.range(from..).take_while(move |((owner, _), _)| owner == account).map(|((_, kind), _)| kind)
    }

    pub(crate) fn remove_routes_of(&mut self, account: &AccountName) {
        self.file_routes.remove(account);
        let kinds: Vec<_> = self.kinds_of(account).cloned().collect();
        for kind in kinds {
            let key = (account.clone(), kind);
            self.kind_routes.remove(&key);
            self.schedules.remove(&key);
        }
    }

    /// The route for an account's events of the given kind: the exact match, or else the longest matching prefix.
    pub fn kind_route(&self, account: &AccountName, kind: &str) -> Option<&Arc<Route>> {
        let from = (account.clone(), KindPattern::lowest());
        let own = self.kind_routes.range(from..).take_while(|((owner, _), _)| owner == account);
        let matching = own.filter(|((_, pattern), _)| pattern.matches(kind));
        let closeness = |pattern: &KindPattern| (!pattern.as_str().ends_with('*'), pattern.as_str().len());
        matching.max_by_key(|((_, pattern), _)| closeness(pattern)).map(|(_, route)| route)
    }
}

/// Stores a route. An empty list of steps removes it.
pub(super) fn put_kind_route(
    state: &mut State,
    account: &AccountName,
    kind: &KindPattern,
    steps: &[Step],
    lane: Option<&LaneName>,
    priority: Option<Priority>,
    expected_version: Option<u64>,
) -> Result<Outcome, Rejection> {
    check_route(state, account, steps)?;
    if let Some(lane) = lane {
        state.queue.check_lane(lane)?;
    }
    let is_of_files = kind.as_str() == EventKind::FILE_RECEIVED;
    let key = (account.clone(), kind.clone());
    let old = if is_of_files { state.routes.file_routes.get(account) } else { state.routes.kind_routes.get(&key) };
    check_version(expected_version, old.map_or(0, |route| route.version))?;
    let limit = if legacy::has_limits(state) { state.limits.routes } else { FORMER_MAX_KINDS };
    if old.is_none() && !is_of_files && state.routes.kinds_of(account).count() >= limit {
        return Err(TooManyRoutes { limit: limit as u64 }.into());
    }
    if steps.is_empty() {
        // Without a route of the account's own, the row may belong to a shared schedule.
        if old.is_some() {
            FollowUpEffect::ForgetSchedule(key.clone()).request(state);
        }
    } else if kind.schedule_name().is_some() {
        let has_new_times = old.is_none_or(|old| old.steps.first() != steps.first());
        FollowUpEffect::ResumeSchedule { key: key.clone(), has_new_times }.request(state);
    }
    let version = state.next_version();
    let route = Arc::new(Route { steps: steps.to_vec(), version, lane: lane.cloned(), priority });
    match (is_of_files, steps.is_empty()) {
        (true, true) => _ = state.routes.file_routes.remove(account),
        (true, false) => state.routes.file_routes.insert(account.clone(), route),
        (false, true) => {
            if state.routes.kind_routes.remove(&key).is_some() {
                // A shared schedule of the same name takes over from now on.
                enter_shared_schedule(state, key, None);
            }
        }
        (false, false) => state.routes.kind_routes.insert(key, route),
    }
    Ok(Outcome::Version(version))
}

fn check_route(state: &State, account: &AccountName, steps: &[Step]) -> Result<(), Rejection> {
    if !state.partners.accounts().contains(account) {
        return Err(NoSuchAccount { name: account.clone() }.into());
    }
    check_steps(state, steps)
}

pub(crate) fn check_steps(state: &State, steps: &[Step]) -> Result<(), Rejection> {
    if steps.len() > MAX_STEPS {
        return Err(TooManySteps { limit: MAX_STEPS as u64 }.into());
    }
    steps.iter().zip(0..).try_for_each(|(step, index)| check_step(state, step, index))
}

fn check_step(state: &State, step: &Step, index: u64) -> Result<(), Rejection> {
    let Step::Publish { account, folder, .. } = step else {
        return Ok(());
    };
    if !state.partners.accounts().contains(account) {
        return Err(StepAccount { step: index, account: account.clone() }.into());
    }
    match folder.trim_matches('/') {
        "" => Ok(()),
        folder => {
            FilePath::parse(folder).map(|_| ()).map_err(|source| Rejection::Routes(StepPath { step: index, source }))
        }
    }
}
