//! Finds the schedules that the primary has to fire.
//!
//! The primary asks every second, and most schedules are not due. So the planner orders them by their next time, and reads all of them only
//! after a change of routes or calendars, or a correction of the time. After a change of an account, it reads that account's schedules.
//! Between these, a schedule's next time can only move forward. An outdated position is therefore too early, never too late, and the
//! planner corrects it when its time comes.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{
    Account, AccountName, ChangeSharedRoutes, Command, FireSchedule, Firing, KindPattern, LaneName, NodeId, Route,
    SharedRouteChange, State, Table, routes,
};

use crate::changed_rows::follow;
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
    /// The digests of the time's corrections, routes, shared routes and integrations from which the other fields were built.
    digests: [u64; 4],
    accounts: Table<AccountName, Account>,
    /// The names of each account's own schedules.
    own: BTreeMap<AccountName, Vec<KindPattern>>,
    /// Parsed times by route version.
    times: BTreeMap<u64, Option<Times>>,
    /// The schedules that can fire, by the time of their first unsettled firing.
    upcoming: BTreeSet<(u64, ScheduleKey)>,
    /// The time under which each schedule was last put into `upcoming`.
    positions: BTreeMap<ScheduleKey, u64>,
    /// Rows of shared schedules that no longer apply to their account.
    leftovers: BTreeSet<ScheduleKey>,
    /// How often a schedule was read from the state. Tests count it.
    reads_total: u64,
}

impl SchedulePlanner {
    /// Up to `most` commands, the longest overdue first. The `nodes` take turns making the first attempt of a run.
    pub fn commands(&mut self, state: &State, nodes: &[NodeId], now_ms: u64, most: usize) -> Vec<ScheduleCommand> {
        self.follow_settings(state);
        // Firings wait for a certain time, and then count as missed.
        let nodes = if state.clock_doubt().is_some() { &[][..] } else { nodes };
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

    /// Reads the schedules again whose settings may have changed.
    fn follow_settings(&mut self, state: &State) {
        let calendars = state.integrations.digest();
        let own = state.routes.kind_routes().digest();
        let shared = state.routes.shared_routes().digest();
        let digests = [state.clock_corrections(), own, shared, calendars];
        let changed = follow(&mut self.accounts, state.partners.accounts());
        if self.digests == digests {
            return changed.iter().for_each(|account| self.read_account(state, account));
        }
        let [.., former_calendars] = std::mem::replace(&mut self.digests, digests);
        let mut parsed = std::mem::take(&mut self.times);
        if former_calendars != calendars {
            parsed.clear();
        }
        (self.upcoming, self.positions, self.own) = Default::default();
        for key in state.schedule_keys() {
            if state.routes.kind_routes().contains(&key) {
                self.own.entry(key.0.clone()).or_default().push(key.1.clone());
            }
            self.read_schedule(state, key, &mut parsed);
        }
        let keys = state.routes.schedules().iter().map(|(key, _)| key);
        self.leftovers = keys.filter(|key| state.schedule(key).is_none()).cloned().collect();
    }

    fn read_account(&mut self, state: &State, account: &AccountName) {
        let shared =
            state.routes.shared_routes().iter().map(|(kind, _)| kind).filter(|kind| kind.schedule_name().is_some());
        let kinds: Vec<KindPattern> = self.own.get(account).into_iter().flatten().chain(shared).cloned().collect();
        for key in kinds.into_iter().map(|kind| (account.clone(), kind)) {
            if state.routes.schedules().contains(&key) && state.schedule(&key).is_none() {
                self.leftovers.insert(key.clone());
            } else {
                self.leftovers.remove(&key);
            }
            if let Some(next_ms) = self.positions.remove(&key) {
                self.upcoming.remove(&(next_ms, key.clone()));
            }
            self.read_schedule(state, key, &mut BTreeMap::new());
        }
    }

    /// Gives a schedule its position, if it can fire. `parsed` has times that need not be parsed again.
    fn read_schedule(&mut self, state: &State, key: ScheduleKey, parsed: &mut BTreeMap<u64, Option<Times>>) {
        self.reads_total += 1;
        let Some((row, route)) = state.schedule(&key) else { return };
        let parse = || parsed.remove(&route.version).unwrap_or_else(|| Times::of(state, route).ok());
        let times = self.times.entry(route.version).or_insert_with(parse);
        let is_enabled = state.partners.accounts().get(&key.0).is_some_and(|account| account.enabled);
        if let Some(next_ms) = times.as_ref().filter(|_| is_enabled).and_then(|times| times.next_after(row.settled_ms))
        {
            self.place(next_ms, key);
        }
    }

    fn place(&mut self, next_ms: u64, key: ScheduleKey) {
        self.positions.insert(key.clone(), next_ms);
        self.upcoming.insert((next_ms, key));
    }

    /// A schedule keeps its position until the state shows that it has fired, because the command may be rejected or lost.
    fn firings(&mut self, state: &State, nodes: &[NodeId], now_ms: u64, most: usize) -> Vec<ScheduleCommand> {
        let mut commands = Vec::new();
        let mut unsettled = Vec::new();
        while commands.len() < most
            && self.upcoming.first().is_some_and(|(next_ms, _)| *next_ms <= now_ms)
            && let Some((_, key)) = self.upcoming.pop_first()
        {
            self.reads_total += 1;
            let Some((row, route)) = state.schedule(&key) else { continue };
            let Some(times) = self.times_of(route) else { continue };
            let Some(next_ms) = times.next_after(row.settled_ms) else { continue };
            // A firing without a lane would be rejected every second, and take the place of another schedule's.
            let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(&key.0));
            let may_fire = next_ms <= now_ms
                && state.queue.check_lane(&lane).is_ok()
                && !row.is_suspended
                && routes::active_run(state, &row).is_none();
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
        unsettled.into_iter().for_each(|(next_ms, key)| self.place(next_ms, key));
        commands
    }

    fn times_of(&self, route: &Route) -> Option<&Times> {
        self.times.get(&route.version)?.as_ref()
    }
}

#[cfg(test)]
mod tests;
