//! Finds the schedules that the primary has to fire.
//!
//! The primary asks every second, and most schedules are not due. So the planner orders them by their next time, and reads all of them only
//! after a change of routes, calendars or accounts, or a correction of the time. Between these, a schedule's next time can only move
//! forward. An outdated position is therefore too early, never too late, and the planner corrects it when its time comes.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{
    AccountName, ChangeSharedRoutes, Command, FireSchedule, Firing, KindPattern, NodeId, Route, SharedRouteChange,
    State, routes,
};

use crate::schedule::{LATE_MS, Times};

type ScheduleKey = (AccountName, KindPattern);

/// A command for the primary to propose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleCommand {
    pub command: Command,
    /// Whether the command passes one or more firings that get no run of their own.
    pub skips_firings: bool,
}

/// Plans the firings of all schedules. Progress is in the state, so a new planner continues where another one stopped.
#[derive(Default)]
pub struct SchedulePlanner {
    /// The digests of the time's corrections, routes, shared routes, accounts and integrations from which the other fields were built.
    digests: [u64; 5],
    /// Parsed times by route version.
    times: BTreeMap<u64, Option<Times>>,
    /// The schedules that can fire, by the time of their first unsettled firing.
    upcoming: BTreeSet<(u64, ScheduleKey)>,
    /// Rows of shared schedules that no longer apply to their account.
    leftovers: Vec<ScheduleKey>,
    /// How often a schedule was read from the state. Tests count it.
    reads_total: u64,
}

impl SchedulePlanner {
    /// Up to `most` commands, the longest overdue first. The `nodes` take turns making the first attempt of a run.
    pub fn commands(&mut self, state: &State, nodes: &[NodeId], now_ms: u64, most: usize) -> Vec<ScheduleCommand> {
        self.follow_settings(state);
        let mut commands = self.firings(state, nodes, now_ms, most);
        self.leftovers.retain(|key| state.routes.schedules().contains(key));
        // A run in progress keeps its row, so that it cannot overlap with the next run if the account returns.
        let is_idle = |key: &&ScheduleKey| {
            state.routes.schedules().get(key).is_some_and(|row| routes::active_run(state, row).is_none())
        };
        let forgotten = self.leftovers.iter().filter(is_idle).map(|(account, kind)| {
            let change = SharedRouteChange::Forget { account: account.clone(), kind: kind.clone() };
            ScheduleCommand { command: Command::Routes(ChangeSharedRoutes { change, now_ms }), skips_firings: false }
        });
        let room = most - commands.len();
        commands.extend(forgotten.take(room));
        commands
    }

    /// The number of schedules that should have fired more than a minute ago, in the state of the last call of [`Self::commands`].
    pub fn overdue(&self, now_ms: u64) -> usize {
        self.upcoming.iter().take_while(|(next_ms, _)| now_ms.saturating_sub(*next_ms) > LATE_MS).count()
    }

    /// Reads all schedules again if their settings may have changed.
    fn follow_settings(&mut self, state: &State) {
        let calendars = state.integrations.digest();
        let (own, shared) = (state.routes.kind_routes().digest(), state.routes.shared_routes().digest());
        let digests = [state.clock_corrections(), own, shared, state.partners.accounts().digest(), calendars];
        if self.digests == digests {
            return;
        }
        let [.., former_calendars] = std::mem::replace(&mut self.digests, digests);
        let mut parsed = std::mem::take(&mut self.times);
        if former_calendars != calendars {
            parsed.clear();
        }
        self.upcoming.clear();
        for key in state.schedule_keys() {
            self.reads_total += 1;
            let Some((row, route)) = state.schedule(&key) else { continue };
            let parse = || parsed.remove(&route.version).unwrap_or_else(|| Times::of(state, route).ok());
            let times = self.times.entry(route.version).or_insert_with(parse);
            let is_enabled = state.partners.accounts().get(&key.0).is_some_and(|account| account.enabled);
            let next_ms = times.as_ref().filter(|_| is_enabled).and_then(|times| times.next_after(row.settled_ms));
            self.upcoming.extend(next_ms.map(|next_ms| (next_ms, key)));
        }
        let keys = state.routes.schedules().iter().map(|(key, _)| key);
        self.leftovers = keys.filter(|key| state.schedule(key).is_none()).cloned().collect();
    }

    /// A schedule keeps its position until the state shows that it has fired, because the command may be rejected or lost.
    fn firings(&mut self, state: &State, nodes: &[NodeId], now_ms: u64, most: usize) -> Vec<ScheduleCommand> {
        let (mut commands, mut unsettled) = (Vec::new(), Vec::new());
        while commands.len() < most
            && self.upcoming.first().is_some_and(|(next_ms, _)| *next_ms <= now_ms)
            && let Some((_, key)) = self.upcoming.pop_first()
        {
            self.reads_total += 1;
            let Some((row, route)) = state.schedule(&key) else { continue };
            let Some(times) = self.times_of(route) else { continue };
            let Some(next_ms) = times.next_after(row.settled_ms) else { continue };
            let may_fire = next_ms <= now_ms && !row.is_suspended && routes::active_run(state, &row).is_none();
            let turn = ((route.version + row.runs_total) as usize + commands.len()).checked_rem(nodes.len());
            if let Some(turn) = turn.filter(|_| may_fire)
                && let Some(firing) = times.firing(row.settled_ms, now_ms)
            {
                let (account, kind) = key.clone();
                commands.push(ScheduleCommand {
                    command: Command::Routes(FireSchedule { account, kind, firing, node: nodes[turn], now_ms }),
                    skips_firings: !matches!(firing, Firing::Due { due_ms, .. } if due_ms == next_ms),
                });
            }
            unsettled.push((next_ms, key));
        }
        self.upcoming.extend(unsettled);
        commands
    }

    fn times_of(&self, route: &Route) -> Option<&Times> {
        self.times.get(&route.version)?.as_ref()
    }
}

#[cfg(test)]
mod tests;
