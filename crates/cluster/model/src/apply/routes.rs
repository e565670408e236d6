//! Routes, which define how an account's files and application events are processed.

use std::sync::Arc;

use crate::event::EventKind;
use crate::lane::Priority;
use crate::names::{AccountName, FilePath, KindPattern, LaneName};
use crate::outcome::{Outcome, Rejection};
use crate::route::{Route, Step};
use crate::state::State;

use super::accounts::check_version;

/// The maximum number of steps in a route.
const MAX_STEPS: usize = 32;
/// The maximum number of routes per account in the formats of release 0.8.
const FORMER_MAX_KINDS: usize = 64;

impl State {
    /// Stores a route. An empty list of steps removes it.
    pub(super) fn put_kind_route(
        &mut self,
        (account, kind): (&AccountName, &KindPattern),
        steps: &[Step],
        lane: Option<&LaneName>,
        priority: Option<Priority>,
        expected_version: Option<u64>,
    ) -> Result<Outcome, Rejection> {
        self.check_route(account, steps)?;
        if let Some(lane) = lane {
            self.check_lane(lane)?;
        }
        let is_of_files = kind.as_str() == EventKind::FILE_RECEIVED;
        let key = (account.clone(), kind.clone());
        let old = if is_of_files { self.routes.get(account) } else { self.kind_routes.get(&key) };
        check_version(expected_version, old.map_or(0, |route| route.version))?;
        let limit = if self.has_limits() { self.limits.routes } else { FORMER_MAX_KINDS };
        if old.is_none() && !is_of_files && self.kinds_of(account).count() >= limit {
            return Err(Rejection::TooManyRoutes { limit: limit as u64 });
        }
        let is_suspended = self.schedules.get(&key).is_some_and(|row| row.is_suspended);
        if steps.is_empty() {
            // Without a route of the account's own, the row may belong to a shared schedule.
            if old.is_some() {
                self.schedules.remove(&key);
            }
        } else if kind.schedule_name().is_some()
            && (is_suspended || old.is_none_or(|old| old.steps.first() != steps.first()))
        {
            // A changed schedule applies from now on, so its past firing times do not count as missed.
            let mut row = self.schedules.get(&key).cloned().unwrap_or_default();
            row.settled_ms = row.settled_ms.max(self.header.clock_ms);
            row.is_suspended = false;
            self.schedules.insert(key.clone(), row);
        }
        let version = self.next_version();
        let route = Arc::new(Route { steps: steps.to_vec(), version, lane: lane.cloned(), priority });
        match (is_of_files, steps.is_empty()) {
            (true, true) => _ = self.routes.remove(account),
            (true, false) => self.routes.insert(account.clone(), route),
            (false, true) => {
                if self.kind_routes.remove(&key).is_some() {
                    // A shared schedule of the same name takes over from now on.
                    self.settle_shared_schedule(key, self.header.clock_ms);
                }
            }
            (false, false) => self.kind_routes.insert(key, route),
        }
        Ok(Outcome::Version(version))
    }

    fn kinds_of(&self, account: &AccountName) -> impl Iterator<Item = &KindPattern> {
        let from = (account.clone(), KindPattern::lowest());
        self.kind_routes.range(from..).take_while(move |((owner, _), _)| owner == account).map(|((_, kind), _)| kind)
    }

    pub(super) fn remove_kind_routes(&mut self, account: &AccountName) {
        let kinds: Vec<_> = self.kinds_of(account).cloned().collect();
        for kind in kinds {
            let key = (account.clone(), kind);
            self.kind_routes.remove(&key);
            self.schedules.remove(&key);
        }
        let counters = self.counters.range((account.clone(), String::new())..).map(|(key, _)| key.clone());
        for key in counters.take_while(|(owner, _)| owner == account).collect::<Vec<_>>() {
            self.counters.remove(&key);
        }
    }

    fn check_route(&self, account: &AccountName, steps: &[Step]) -> Result<(), Rejection> {
        if !self.accounts.contains(account) {
            return Err(Rejection::NoSuchAccount { name: account.clone() });
        }
        self.check_steps(steps)
    }

    pub(super) fn check_steps(&self, steps: &[Step]) -> Result<(), Rejection> {
        if steps.len() > MAX_STEPS {
            return Err(Rejection::TooManySteps { limit: MAX_STEPS as u64 });
        }
        steps.iter().zip(0..).try_for_each(|(step, index)| self.check_step(step, index))
    }

    fn check_step(&self, step: &Step, index: u64) -> Result<(), Rejection> {
        let Step::Publish { account, folder, .. } = step else {
            return Ok(());
        };
        if !self.accounts.contains(account) {
            return Err(Rejection::StepAccount { step: index, account: account.clone() });
        }
        match folder.trim_matches('/') {
            "" => Ok(()),
            folder => FilePath::parse(folder).map(|_| ()).map_err(|source| Rejection::StepPath { step: index, source }),
        }
    }
}
