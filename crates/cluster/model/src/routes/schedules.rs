//! Fires schedules. Each firing is one command that names the previous firing, so two primaries cannot both start a run.

use serde::{Deserialize, Serialize};

use super::Routes;
use super::passing_on::rests;
use crate::correction::Correction;
use crate::ids::{EventId, NodeId};
use crate::names::{AccountName, KindPattern, LaneName};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{self, EventEnd, EventKind, EventRecord, EventState, Subject};
use crate::state::State;
use crate::step_report::StepReport;
use crate::{NoRoute, WrongEventState};

/// The state of a scheduled route and its runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    /// Every firing up to this time has started a run or was skipped.
    pub settled_ms: u64,
    pub runs_total: u64,
    /// Set after a restore until the schedule is saved again, because the original cluster may already have delivered the files that the
    /// schedule would select. Also set if the time goes back before a firing that has started a run.
    pub is_suspended: bool,
    pub last_run: Option<ScheduleRun>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ScheduleRun {
    pub event: EventId,
    pub due_ms: u64,
    pub end: Option<EventEnd>,
    pub steps: Vec<StepReport>,
}

/// The reason for a [`crate::RouteCommand::FireSchedule`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Firing {
    /// Rejected unless the schedule is settled up to exactly `after_ms`.
    Due { after_ms: u64, due_ms: u64 },
    /// Like `Due`, but starts no run.
    Skipped { after_ms: u64, due_ms: u64 },
    /// An operator starts an extra run.
    Now,
}

impl Routes {
    /// Updates the row of the event's schedule, if the event is its last run.
    pub(crate) fn note_scheduled_run(&mut self, event: &EventRecord, change: impl FnOnce(&mut ScheduleRun)) {
        let EventKind::Scheduled { kind, .. } = &event.kind else { return };
        self.schedules.update(&(event.account.clone(), kind.clone()), |row| {
            row.last_run.as_mut().filter(|run| run.event == event.id).map(change)
        });
    }

    pub(crate) fn suspend_schedules_of(&mut self, account: &AccountName) {
        let rows = self.schedules.range((account.clone(), KindPattern::lowest())..);
        let keys: Vec<_> = rows.map(|(key, _)| key.clone()).take_while(|(owner, _)| owner == account).collect();
        for key in keys {
            self.schedules.update(&key, |row| row.is_suspended = true);
        }
    }

    /// Suspends the schedules that have run for a time that comes again. Only a person can tell whether they should run again then.
    pub(crate) fn suspend_early_schedules(&mut self, by: Correction) {
        let has_run_early =
            |row: &Schedule| row.last_run.as_ref().is_some_and(|run| run.due_ms.min(row.settled_ms) > by.to_ms);
        let early = self.schedules.iter().filter(|(_, row)| has_run_early(row));
        for key in early.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            if self.kind_routes.contains(&key) {
                self.schedules.update(&key, |row| row.is_suspended = true);
            } else if self.shared_routes.get(&key.1).is_some_and(|row| !row.is_suspended) {
                self.shared_routes.update(&key.1, |row| row.is_suspended = true);
            }
        }
    }

    pub(crate) fn suspend_all_schedules(&mut self) {
        self.suspend_shared_schedules();
        for key in self.schedules.iter().map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.schedules.update(&key, |row| row.is_suspended = true);
        }
    }
}

/// A schedule's last run, if it is in progress or queued. Runs of the same schedule do not overlap.
pub fn active_run<'a>(state: &'a State, schedule: &Schedule) -> Option<&'a EventRecord> {
    let event = state.queue.events().get(&schedule.last_run.as_ref()?.event)?;
    // A slow destination must not keep the next files from the others. The run's own files stay reserved.
    if state.runs.is_blocked_by_deliveries(event) {
        return None;
    }
    (!matches!(event.state, EventState::Dead { .. } | EventState::OutcomeUnknown { .. } | EventState::Held { .. }))
        .then_some(event)
}

pub(super) fn fire_schedule(
    state: &mut State,
    key: (AccountName, KindPattern),
    firing: Firing,
    node: NodeId,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if state.predates_correction(now_ms) {
        return Err(Rejection::ConditionFailed);
    }
    let (account, kind) = &key;
    let found = state.schedule(&key).map(|(row, route)| (row, std::sync::Arc::clone(route)));
    let (mut row, route) = found.ok_or_else(|| NoRoute { account: account.clone() })?;
    let due_ms = match firing {
        Firing::Now => now_ms,
        Firing::Due { after_ms, due_ms } | Firing::Skipped { after_ms, due_ms } => {
            if after_ms != row.settled_ms || due_ms <= after_ms || state.clock_doubt().is_some() {
                return Err(Rejection::ConditionFailed);
            }
            row.settled_ms = due_ms;
            due_ms
        }
    };
    let rests = rests(state, account, &route);
    if rests && firing == Firing::Now {
        return Err(crate::FlowNotMoved { account: account.clone() }.into());
    }
    if rests || matches!(firing, Firing::Skipped { .. }) {
        state.routes.schedules.insert(key, row);
        return Ok(Outcome::Done);
    }
    if let Some(event) = active_run(state, &row) {
        return Err(WrongEventState { event: event.id, state: event.state.name().to_owned() }.into());
    }
    let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(account));
    let data = format!(r#"{{"schedule":"{}","due_ms":{due_ms}}}"#, kind.schedule_name().unwrap_or_default());
    state.partners.check_open(account)?;
    state.queue.check_room(state.parameters.queue_bounds(), 0, data.len() as u64)?;
    state.queue.check_lane(&lane)?;
    state.advance_clock(now_ms);
    let event_kind = EventKind::Scheduled { kind: kind.clone(), due_ms };
    let subject = Subject::Data(bytes::Bytes::from(data).into());
    let event = queue::announce(state, account, event_kind, subject, queue::EventStart::immediate(node), route, &lane);
    row.runs_total += 1;
    row.last_run = Some(ScheduleRun { event, due_ms, end: None, steps: Vec::new() });
    state.routes.schedules.insert(key, row);
    Ok(Outcome::Resubmitted { event })
}
