//! When a schedule runs, and how missed runs are handled.

use flotilla_model::{Firing, IntegrationName, Integrations, Route, State, Step};
use flotilla_settings::{Service, SettingError};
use flotilla_timetable::{Holidays, Timetable, Zone};

use crate::{MissedRuns, NextFiles, ScheduleStep, StepChange, StepEffects};

/// A run that starts within this time does not count as missed. An election takes far less.
pub(crate) const LATE_MS: u64 = 60_000;

/// The times of one schedule.
pub struct Times {
    timetable: Timetable,
    missed: MissedRuns,
    is_paused: bool,
}

pub(crate) fn zone(name: Option<&str>) -> Result<Zone, SettingError> {
    Zone::parse(name.unwrap_or("UTC")).map_err(|error| SettingError::new("time_zone", error))
}

pub(crate) fn holidays(integrations: &Integrations, name: &str) -> Result<Holidays, SettingError> {
    let row = IntegrationName::parse(name).ok().and_then(|name| integrations.get(&name));
    let Some(Service::Calendar(calendar)) = row.and_then(Service::of) else {
        return Err(SettingError::new("calendar", format!("there is no calendar {name}")));
    };
    Holidays::parse(&calendar.holidays).map_err(|error| SettingError::new("calendar", error))
}

impl Times {
    pub(crate) fn new(step: &ScheduleStep, holidays: Holidays) -> Result<Self, SettingError> {
        let zone = zone(step.time_zone.as_deref())?;
        let timetable = match (&step.cron, &step.every) {
            (Some(cron), None) => {
                Timetable::cron(cron, zone, holidays).map_err(|error| SettingError::new("cron", error))
            }
            (None, Some(every)) => {
                Timetable::every(every.duration(), zone, holidays).map_err(|error| SettingError::new("every", error))
            }
            _ => Err(SettingError::new("cron", "a schedule needs either cron or every")),
        };
        Ok(Self { timetable: timetable?, missed: step.missed.unwrap_or_default(), is_paused: step.paused })
    }

    pub fn of(state: &State, route: &Route) -> Result<Self, SettingError> {
        let Some(StepChange::Schedule(step)) = route.steps.first().and_then(StepChange::of) else {
            return Err(SettingError::new("steps", "the first step is not a schedule step"));
        };
        let Some(name) = &step.calendar else { return Self::new(&step, Holidays::default()) };
        Self::new(&step, holidays(&state.integrations, name)?)
    }

    pub fn next_after(&self, after_ms: u64) -> Option<u64> {
        self.timetable.next_after(after_ms).filter(|_| !self.is_paused)
    }

    /// The last time before `due_ms` at which the schedule was due, whether or not it ran. The search covers more than a year.
    pub(crate) fn last_before(&self, due_ms: u64) -> Option<u64> {
        const SEARCHED_MS: u64 = 400 * 86_400_000;
        self.timetable.last_within(due_ms.saturating_sub(SEARCHED_MS), due_ms.saturating_sub(1))
    }

    /// Whether all years in the cron line are in the past.
    pub fn has_ended(&self, now_ms: u64) -> bool {
        self.timetable.next_after(now_ms).is_none()
    }

    /// The firing to propose for an idle schedule whose firings up to `after_ms` have been handled.
    pub fn firing(&self, after_ms: u64, now_ms: u64) -> Option<Firing> {
        let first_ms = self.next_after(after_ms).filter(|due_ms| *due_ms <= now_ms)?;
        let due_ms =
            if self.missed == MissedRuns::All { first_ms } else { self.timetable.last_within(after_ms, now_ms)? };
        let is_skipped = self.missed == MissedRuns::Skip && now_ms - due_ms > LATE_MS;
        Some(if is_skipped { Firing::Skipped { after_ms, due_ms } } else { Firing::Due { after_ms, due_ms } })
    }
}

/// Whether selected files stay where they are, so that each run selects them again.
pub fn repeats_files(route: &Route) -> bool {
    let repeats = |steps| leaves_selection(&Route { steps, ..Route::default() });
    leaves_selection(route) || crate::reading::with_unmet_conditions(&route.steps).into_iter().any(repeats)
}

pub(crate) fn leaves_selection(route: &Route) -> bool {
    if crate::afterwards::clears_originals(&route.steps) {
        return false;
    }
    let mut are_left = false;
    for step in route.steps.iter().take_while(|step| **step != Step::OnFailure) {
        let effects = StepEffects::of(step);
        match effects.next {
            NextFiles::Renamed if are_left && route.has_work_area() => return true,
            NextFiles::Moved | NextFiles::Renamed => are_left = false,
            _ if effects.deletes_immediately() => are_left = false,
            NextFiles::Selected if !are_left => are_left = true,
            // Later steps work on other files.
            next if are_left && (next == NextFiles::Selected || next.are_new()) => return true,
            _ => {}
        }
    }
    are_left
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    #[test]
    fn missed_runs_follow_the_policy() {
        let due = |hours| Some(Firing::Due { after_ms: HOUR, due_ms: hours * HOUR });
        for (missed, paused, now_ms, expected) in [
            (MissedRuns::Once, false, 2 * HOUR - 1, None),
            (MissedRuns::Once, false, 6 * HOUR - 1, due(5)),
            (MissedRuns::All, false, 6 * HOUR - 1, due(2)),
            (MissedRuns::Skip, false, 6 * HOUR - 1, Some(Firing::Skipped { after_ms: HOUR, due_ms: 5 * HOUR })),
            (MissedRuns::Skip, false, 5 * HOUR + LATE_MS, due(5)),
            (MissedRuns::All, true, 6 * HOUR, None),
        ] {
            let step = ScheduleStep {
                cron: Some("0 * * * *".to_owned()),
                missed: Some(missed),
                paused,
                ..ScheduleStep::default()
            };
            assert_eq!(Times::new(&step, Holidays::default()).unwrap().firing(HOUR, now_ms), expected, "{missed:?}");
        }
    }
}
