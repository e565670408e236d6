//! Fires the schedules that are due. All progress is in the state, so a new primary continues where the previous one stopped.

use std::collections::BTreeMap;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{Command, Firing, NodeId, Outcome, Rejection, SharedRouteChange, State};
use flotilla_routes::Times;
use tokio::task::JoinError;

use super::Automation;

/// The limit on firings in one log entry. The rest follow a second later.
const FIRINGS_MAX: usize = 500;

/// A cache of schedule times by route version, valid until routes or calendars change.
#[derive(Default)]
struct KnownTimes {
    digests: (u64, u64, u64),
    times: BTreeMap<u64, Option<Times>>,
}

impl KnownTimes {
    fn due(&mut self, state: &State, now_ms: u64) -> Vec<Command> {
        let digests = (state.kind_routes.digest(), state.shared_routes.digest(), state.integrations.digest());
        if self.digests != digests {
            *self = Self { digests, times: BTreeMap::new() };
        }
        let nodes: Vec<NodeId> = state
            .members
            .values()
            .filter(|member| member.is_full() && member.is_up())
            .map(|member| member.id)
            .collect();
        let mut due = Vec::new();
        // Most accounts of a shared schedule are settled up to the same time, and share one calculation.
        let mut firings = BTreeMap::new();
        for key in state.schedule_keys() {
            let Some((row, route)) = state.schedule(&key) else { continue };
            let is_enabled = state.accounts.get(&key.0).is_some_and(|account| account.enabled);
            if !is_enabled || row.is_suspended || state.active_run(&row).is_some() {
                continue;
            }
            let times = self.times.entry(route.version).or_insert_with(|| Times::of(state, route).ok());
            let firing = firings
                .entry((route.version, row.settled_ms))
                .or_insert_with(|| times.as_ref()?.firing(row.settled_ms, now_ms));
            // The nodes take turns making the first attempt.
            let turn = ((route.version + row.runs_total) as usize + due.len()).checked_rem(nodes.len());
            if let Some((firing, turn)) = firing.zip(turn) {
                due.push((
                    row.settled_ms,
                    Command::FireSchedule { account: key.0, kind: key.1, firing, node: nodes[turn], now_ms },
                ));
            }
        }
        due.sort_by_key(|(settled_ms, _)| *settled_ms);
        due.into_iter().map(|(_, command)| command).chain(leftovers(state, now_ms)).take(FIRINGS_MAX).collect()
    }
}

/// Drops the progress of accounts in shared schedules that no longer apply to them. A run in progress keeps its row, so that it cannot
/// overlap with the next run if the account returns.
fn leftovers(state: &State, now_ms: u64) -> impl Iterator<Item = Command> {
    let rows =
        state.schedules.iter().filter(|(key, row)| state.active_run(row).is_none() && state.schedule(key).is_none());
    rows.map(move |((account, kind), _)| {
        let change = SharedRouteChange::Forget { account: account.clone(), kind: kind.clone() };
        Command::ChangeSharedRoutes { change, now_ms }
    })
}

/// Builds the command that skips a permanently rejected firing. Otherwise the firing would be retried every second, ahead of other
/// schedules.
fn skip_of(command: Command, answer: &Result<Outcome, Rejection>) -> Option<Command> {
    let Command::FireSchedule { account, kind, firing: Firing::Due { after_ms, due_ms }, node, now_ms } = command
    else {
        return None;
    };
    match answer.as_ref().err()? {
        // The state has changed since the firing was planned, and the next plan will reflect that.
        Rejection::ConditionFailed
        | Rejection::WrongEventState { .. }
        | Rejection::NoRoute { .. }
        | Rejection::NoSuchAccount { .. }
        | Rejection::AccountDisabled { .. } => None,
        // A full queue delays all schedules equally until it has room again.
        error if error.is_temporary() => None,
        error => {
            tracing::warn!(%account, %kind, due_ms, %error, "a scheduled run cannot start and is skipped");
            Some(Command::FireSchedule { account, kind, firing: Firing::Skipped { after_ms, due_ms }, node, now_ms })
        }
    }
}

impl Automation {
    pub(super) async fn fire_schedules(self) {
        let mut known = KnownTimes::default();
        loop {
            tokio::time::sleep(Duration::from_millis(1000 - now_ms() % 1000)).await;
            let state = self.log.view().state;
            if !self.is_primary() || (state.schedules.is_empty() && state.shared_routes.is_empty()) {
                continue;
            }
            let planning = tokio::task::spawn_blocking(move || (known.due(&state, now_ms()), known));
            let mut commands;
            (commands, known) = match planning.await.map_err(JoinError::try_into_panic) {
                Ok(planned) => planned,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The node is stopping.
                Err(Err(_)) => return,
            };
            // The loop ends after the second pass, because a skip command is never skipped itself.
            while !commands.is_empty() {
                commands = match self.log.propose_as_primary(&commands).await {
                    Ok(applied) => {
                        let answered = commands.into_iter().zip(&applied.answers);
                        answered.filter_map(|(command, answer)| skip_of(command, answer)).collect()
                    }
                    Err(error) => {
                        tracing::debug!(%error, "schedules have not fired yet");
                        Vec::new()
                    }
                };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, KindPattern};

    use super::*;

    #[test]
    fn only_a_permanent_rejection_skips_a_run() {
        let (account, kind) = (AccountName::parse("ann").unwrap(), KindPattern::parse("schedule.night").unwrap());
        let fire = |firing| Command::FireSchedule {
            account: account.clone(),
            kind: kind.clone(),
            firing,
            node: NodeId(1),
            now_ms: 9,
        };
        let (due, skipped) = (Firing::Due { after_ms: 1, due_ms: 2 }, Firing::Skipped { after_ms: 1, due_ms: 2 });
        for (firing, answer, expected) in [
            (due, Ok(Outcome::Done), None),
            (due, Err(Rejection::ConditionFailed), None),
            (due, Err(Rejection::QueueFull { limit: 1 }), None),
            (due, Err(Rejection::TooManyLanes { limit: 1 }), Some(fire(skipped))),
            (skipped, Err(Rejection::TooManyLanes { limit: 1 }), None),
        ] {
            assert_eq!(skip_of(fire(firing), &answer), expected, "{answer:?}");
        }
    }
}
