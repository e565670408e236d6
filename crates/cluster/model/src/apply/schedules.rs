//! Fires schedules. Each firing is one command that names the previous firing, so two primaries cannot both start a run.

use serde::{Deserialize, Serialize};

use crate::event::{EventKind, EventRecord, EventState, Subject};
use crate::ids::{EventId, NodeId};
use crate::journal::EventEnd;
use crate::names::{AccountName, KindPattern, LaneName};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::work::StepReport;

/// The state of a scheduled route and its runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    /// Every firing up to this time has started a run or was skipped.
    pub settled_ms: u64,
    pub runs_total: u64,
    /// Set after a restore until the schedule is saved again, because the original cluster may already have delivered the files that the
    /// schedule would select.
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

/// The reason for a [`crate::Command::FireSchedule`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Firing {
    /// Rejected unless the schedule is settled up to exactly `after_ms`.
    Due { after_ms: u64, due_ms: u64 },
    /// Like `Due`, but starts no run.
    Skipped { after_ms: u64, due_ms: u64 },
    /// An operator starts an extra run.
    Now,
}

impl State {
    /// A schedule's last run, if it is in progress or queued. Runs of the same schedule do not overlap.
    pub fn active_run(&self, schedule: &Schedule) -> Option<&EventRecord> {
        let event = self.events.get(&schedule.last_run.as_ref()?.event)?;
        (!matches!(event.state, EventState::Dead { .. } | EventState::OutcomeUnknown { .. })).then_some(event)
    }

    pub(super) fn fire_schedule(
        &mut self,
        key: (AccountName, KindPattern),
        firing: Firing,
        node: NodeId,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if self.predates_correction(now_ms) {
            return Err(Rejection::ConditionFailed);
        }
        let (account, kind) = &key;
        let found = self.schedule(&key).map(|(row, route)| (row, std::sync::Arc::clone(route)));
        let (mut row, route) = found.ok_or_else(|| Rejection::NoRoute { account: account.clone() })?;
        let due_ms = match firing {
            Firing::Now => now_ms,
            Firing::Due { after_ms, due_ms } | Firing::Skipped { after_ms, due_ms } => {
                if after_ms != row.settled_ms || due_ms <= after_ms {
                    return Err(Rejection::ConditionFailed);
                }
                row.settled_ms = due_ms;
                due_ms
            }
        };
        if matches!(firing, Firing::Skipped { .. }) {
            self.schedules.insert(key, row);
            return Ok(Outcome::Done);
        }
        if let Some(event) = self.active_run(&row) {
            return Err(Rejection::WrongEventState { event: event.id, state: event.state.name().to_owned() });
        }
        let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(account));
        let data = format!(r#"{{"schedule":"{}","due_ms":{due_ms}}}"#, kind.schedule_name().unwrap_or_default());
        self.check_open(account)?;
        self.check_room(self.queue_bounds(), 0, data.len() as u64)?;
        self.check_lane(&lane)?;
        self.advance_clock(now_ms);
        let subject =
            (EventKind::Scheduled { kind: kind.clone(), due_ms }, Subject::Data(bytes::Bytes::from(data).into()));
        let event = self.announce(account, subject, (node, None), route, &lane);
        row.runs_total += 1;
        row.last_run = Some(ScheduleRun { event, due_ms, end: None, steps: Vec::new() });
        self.schedules.insert(key, row);
        Ok(Outcome::Resubmitted { event })
    }

    /// Updates the row of the event's schedule, if the event is its last run.
    pub(super) fn note_scheduled_run(&mut self, event: &EventRecord, change: impl FnOnce(&mut ScheduleRun)) {
        let EventKind::Scheduled { kind, .. } = &event.kind else { return };
        self.schedules.update(&(event.account.clone(), kind.clone()), |row| {
            row.last_run.as_mut().filter(|run| run.event == event.id).map(change)
        });
    }
}
