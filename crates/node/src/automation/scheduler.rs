//! Fires the schedules that are due. All progress is in the state, so a new primary continues where the previous one stopped.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{
    AccountDisabled, Command, FireSchedule, Firing, NoRoute, NoSuchAccount, NodeId, Outcome, Rejection, TooManyLanes,
    WrongEventState,
};
use flotilla_routes::{ScheduleCommand, SchedulePlanner};
use tokio::task::JoinError;

use super::Automation;

/// The limit on firings in one log entry. The rest follow as soon as that entry is applied.
const FIRINGS_MAX: usize = 500;

/// Builds the command that skips a permanently rejected firing. Otherwise the firing would be retried every second, ahead of other
/// schedules.
fn skip_of(command: Command, answer: &Result<Outcome, Rejection>) -> Option<Command> {
    let Command::Routes(FireSchedule { account, kind, firing: Firing::Due { after_ms, due_ms }, node, now_ms }) =
        command
    else {
        return None;
    };
    match answer.as_ref().err()? {
        // The state has changed since the firing was planned, and the next plan will reflect that.
        Rejection::ConditionFailed
        | Rejection::Queue(WrongEventState { .. } | TooManyLanes { .. })
        | Rejection::Routes(NoRoute { .. })
        | Rejection::Partners(NoSuchAccount { .. } | AccountDisabled { .. }) => None,
        // A full queue delays all schedules equally until it has room again.
        error if error.is_temporary() => None,
        error => {
            tracing::warn!(%account, %kind, due_ms, %error, "a scheduled run cannot start and is skipped");
            Some(Command::Routes(FireSchedule {
                account,
                kind,
                firing: Firing::Skipped { after_ms, due_ms },
                node,
                now_ms,
            }))
        }
    }
}

impl Automation {
    pub(super) async fn fire_schedules(self) {
        let mut planner = SchedulePlanner::default();
        let mut has_more = false;
        loop {
            if !std::mem::take(&mut has_more) {
                tokio::time::sleep(Duration::from_millis(1000 - now_ms() % 1000)).await;
            }
            let state = self.log.view().state;
            if !self.is_primary() || (state.routes.schedules().is_empty() && state.routes.shared_routes().is_empty()) {
                planner = SchedulePlanner::default();
                self.schedule_metrics.overdue.set(0);
                continue;
            }
            let working = state.members.values().filter(|member| member.is_full() && member.is_up());
            // This node can doubt the time before the log does. Without nodes, nothing fires.
            let nodes: Vec<NodeId> =
                working.filter(|_| !flotilla_clock::is_in_doubt()).map(|member| member.id).collect();
            let planning =
                tokio::task::spawn_blocking(move || (planner.commands(&state, &nodes, now_ms(), FIRINGS_MAX), planner));
            let planned;
            (planned, planner) = match planning.await.map_err(JoinError::try_into_panic) {
                Ok(planned) => planned,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The node is stopping.
                Err(Err(_)) => return,
            };
            self.schedule_metrics.overdue.set(planner.overdue(now_ms()) as i64);
            // After a rejection, such as that of a full queue, the loop waits for the next second.
            has_more = self.propose_firings(planned).await == FIRINGS_MAX;
        }
    }

    /// Returns the number of accepted commands.
    async fn propose_firings(&self, mut planned: Vec<ScheduleCommand>) -> usize {
        let mut accepted = 0;
        // The loop ends after the second pass, because a skip command is never skipped itself.
        while !planned.is_empty() {
            let (commands, skipping): (Vec<Command>, Vec<bool>) =
                planned.drain(..).map(|one| (one.command, one.skips_firings)).unzip();
            let applied = match self.log.propose_as_primary(&commands).await {
                Ok(applied) => applied,
                Err(error) => {
                    tracing::debug!(%error, "schedules have not fired yet");
                    break;
                }
            };
            for ((command, skips_firings), answer) in commands.into_iter().zip(skipping).zip(&applied.answers) {
                accepted += usize::from(answer.is_ok());
                if skips_firings && answer.is_ok() {
                    self.note_skip(&command);
                }
                planned
                    .extend(skip_of(command, answer).map(|command| ScheduleCommand { command, skips_firings: true }));
            }
        }
        accepted
    }

    fn note_skip(&self, command: &Command) {
        self.schedule_metrics.skips.inc();
        if let Command::Routes(FireSchedule { account, kind, .. }) = command {
            tracing::info!(%account, %kind, "a schedule has skipped one or more firings");
        }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, FlowNotMoved, KindPattern, QueueFull};

    use super::*;

    #[test]
    fn only_a_permanent_rejection_skips_a_run() {
        let account = AccountName::parse("ann").unwrap();
        let kind = KindPattern::parse("schedule.night").unwrap();
        let fire = |firing| {
            Command::Routes(FireSchedule {
                account: account.clone(),
                kind: kind.clone(),
                firing,
                node: NodeId(1),
                now_ms: 9,
            })
        };
        let due = Firing::Due { after_ms: 1, due_ms: 2 };
        let skipped = Firing::Skipped { after_ms: 1, due_ms: 2 };
        for (firing, answer, expected) in [
            (due, Ok(Outcome::Done), None),
            (due, Err(Rejection::ConditionFailed), None),
            (due, Err(Rejection::Queue(QueueFull { limit: 1 })), None),
            (due, Err(Rejection::Queue(TooManyLanes { limit: 1 })), None),
            (due, Err(FlowNotMoved { account: account.clone() }.into()), Some(fire(skipped))),
            (skipped, Err(FlowNotMoved { account: account.clone() }.into()), None),
        ] {
            assert_eq!(skip_of(fire(firing), &answer), expected, "{answer:?}");
        }
    }
}
