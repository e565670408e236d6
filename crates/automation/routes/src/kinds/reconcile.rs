//! The `reconcile` step.

use flotilla_model::{GroupName, Route, State, Step};
use flotilla_settings::SettingError;
use jiff::{Timestamp, ZonedDateTime};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::schedule::zone;
use crate::steps::{Declaration, refuse_if};
use crate::{
    Audience, MenuGroup, NamingError, NextFiles, OrderError, StepChange, StepEffects, StepKind, THE_OPERATORS, Times,
};

/// Writes the reconciliation of a period as a file for the following steps. It must be the first step after `schedule`, whose time
/// zone it uses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReconcileStep {
    /// A page to print (`html`), `csv`, `json`, or JSON that is `signed` like a receipt. Default: html.
    #[schema(inline)]
    pub format: Option<ReconcileFormat>,
    /// The `interval` since the schedule's previous time, `today` or `yesterday`, as of the time when the run was due. Default: interval.
    #[schema(inline)]
    pub period: Option<ReconcilePeriod>,
    /// For `partners`, the account's own files. For `operators`, all files that the account's staff may see, with destinations, reasons
    /// and decisions. Default: partners.
    #[schema(inline)]
    pub audience: Option<Audience>,
    /// For operators: only the files of this group's members.
    pub group: Option<String>,
    /// For operators: only this destination, as the report names it.
    pub destination: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReconcileFormat {
    #[default]
    Html,
    Csv,
    Json,
    Signed,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReconcilePeriod {
    #[default]
    Interval,
    Today,
    Yesterday,
}

/// The period of one run. It depends only on the due time, so a retry reports on the same period.
#[derive(Debug, PartialEq, Eq)]
pub struct DuePeriod {
    pub since: Timestamp,
    pub until: Timestamp,
    pub time_zone: Option<String>,
    /// The name of the file, without an extension.
    pub stem: String,
}

impl ReconcileStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { next: NextFiles::OfProgram, writes_own_contents: true, ..StepEffects::NONE },
        needs_files: false,
        menu: MenuGroup::Get.entry(4, "Write the reconciliation"),
        verb: "Reconcile",
        sentence: " the files[group: of group {}][destination: to {}] for [audience:{}|the partner][period:, period {}][format:, as {}]",
        usual_settings: &["format", "period", "audience"],
        ..StepKind::USUAL
    };

    pub const NOT_SHARED: &'static str =
        "only an account's own schedule can write a report for operators: add it to one internal account";

    /// The position of the step that writes a report for operators.
    pub fn position_for_operators(steps: &[Step]) -> Option<usize> {
        steps.iter().position(is_internal)
    }

    pub fn is_for_operators(&self) -> bool {
        self.audience == Some(Audience::Operators)
    }

    pub fn due_period(&self, state: &State, route: &Route, due_ms: u64) -> Result<DuePeriod, SettingError> {
        let Some(StepChange::Schedule(schedule)) = route.steps.first().and_then(StepChange::of) else {
            return Err(SettingError::new("steps", "the first step is not a schedule step"));
        };
        let due = flotilla_clock::from_ms(due_ms).to_zoned_datetime(zone(schedule.time_zone.as_deref())?.time_zone());
        let mut period = DuePeriod {
            since: start_of(&due)?,
            until: due.timestamp(),
            time_zone: schedule.time_zone,
            stem: due.strftime("reconciliation-%Y-%m-%d-%H%M%S").to_string(),
        };
        match self.period.unwrap_or_default() {
            ReconcilePeriod::Today => {
                refuse_if(period.since == period.until, "period", "today is empty at midnight: use period=yesterday")?;
            }
            ReconcilePeriod::Yesterday => {
                let day = due.yesterday().map_err(|error| SettingError::new("period", error))?;
                period.until = period.since;
                period.since = start_of(&day)?;
                period.stem = day.strftime("reconciliation-%Y-%m-%d").to_string();
            }
            ReconcilePeriod::Interval => {
                let previous_ms = Times::of(state, route)?.last_before(due_ms);
                period.since = previous_ms.map_or(period.since, flotilla_clock::from_ms);
            }
        }
        Ok(period)
    }
}

fn is_internal(step: &Step) -> bool {
    matches!(StepChange::of(step), Some(StepChange::Reconcile(step)) if step.is_for_operators())
}

fn lacks_audience(step: &Step) -> bool {
    matches!(StepChange::of(step), Some(StepChange::Reconcile(step)) if step.audience.is_none())
}

fn mails_operators(step: &Step) -> bool {
    matches!(StepChange::of(step), Some(StepChange::Notify(step)) if step.to.iter().any(|to| to == THE_OPERATORS))
}

fn start_of(day: &ZonedDateTime) -> Result<Timestamp, SettingError> {
    day.start_of_day().map(|start| start.timestamp()).map_err(|error| SettingError::new("period", error))
}

impl Declaration for ReconcileStep {
    fn check(&self) -> Result<(), SettingError> {
        let is_narrowed = self.group.is_some() || self.destination.is_some();
        let why = "a partner's report covers its own account: set audience=operators, or omit group and destination";
        refuse_if(is_narrowed && !self.is_for_operators(), "audience", why)
    }

    fn check_references(&self, state: &State) -> Option<Result<(), SettingError>> {
        let name = self.group.as_deref()?;
        let exists = GroupName::parse(name).is_ok_and(|name| state.partners.groups().contains(&name));
        Some(refuse_if(!exists, "group", &format!("there is no group {name}")))
    }

    fn dry_run(&self, _: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let reader = if self.is_for_operators() { "operators" } else { "the partner" };
        Ok(Planned::new(format!("writes the reconciliation for {reader}; in a real run, the next steps get that file")))
    }

    fn real_effect(&self) -> String {
        "write the reconciliation".to_owned()
    }
}

/// A report replaces the run's files, so no step may have found any before it.
pub(crate) fn check_reconciliations(steps: &[Step]) -> Result<(), OrderError> {
    for (position, step) in steps.iter().enumerate().filter(|(_, step)| step.kind() == "reconcile") {
        if position != 1 || steps[0].kind() != "schedule" {
            return Err(OrderError::at(position, "reconcile can only be the first step of a schedule"));
        }
        // The report of an internal account is empty, so the operators would read "closed" on every day.
        if lacks_audience(step) && steps.iter().take_while(|step| step.kind() != "on-failure").any(mails_operators) {
            let problem = "the operators would get a report on this account only: add audience=operators to reconcile for all \
                accounts, or audience=partners for this one";
            return Err(OrderError::at(position, problem));
        }
        if is_internal(step) && !steps.iter().any(Step::is_afterwards) {
            let problem = "reconcile would put a report for operators into the account's folders: end the schedule with afterwards";
            return Err(OrderError::at(position, problem));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use flotilla_model::ActionKind;

    use super::*;

    fn step(kind: ActionKind, more: &str) -> Step {
        Step::Action { kind, settings: format!(r#"{{"type":"{}"{more}}}"#, kind.name()) }
    }

    fn evenings() -> Step {
        step(ActionKind::Schedule, r#","cron":"0 18 * * mon-fri","time_zone":"Europe/Berlin""#)
    }

    #[test]
    fn the_period_follows_the_due_time_across_a_weekend_and_a_change_of_the_clocks() {
        let route = Route { steps: vec![evenings()], ..Route::default() };
        let monday: Timestamp = "2026-10-26T17:00:00Z".parse().unwrap();
        for (period, since, until) in [
            (ReconcilePeriod::Interval, "2026-10-23T16:00:00Z", "2026-10-26T17:00:00Z"),
            (ReconcilePeriod::Today, "2026-10-25T23:00:00Z", "2026-10-26T17:00:00Z"),
            (ReconcilePeriod::Yesterday, "2026-10-24T22:00:00Z", "2026-10-25T23:00:00Z"),
        ] {
            let step = ReconcileStep { period: Some(period), ..ReconcileStep::default() };
            let found = step.due_period(&State::default(), &route, monday.as_millisecond().unsigned_abs()).unwrap();
            assert_eq!([found.since.to_string(), found.until.to_string()], [since, until]);
        }
    }

    #[test]
    fn a_report_begins_a_schedule_and_needs_a_work_area_for_operators() {
        let own = || step(ActionKind::Reconcile, "");
        let internal = || step(ActionKind::Reconcile, r#","audience":"operators""#);
        let mail = || step(ActionKind::Notify, r#","mail":"relay","to":["{operators}"]"#);
        for (steps, is_allowed) in [
            (vec![evenings(), own(), mail()], false),
            (vec![evenings(), step(ActionKind::Reconcile, r#","audience":"partners""#), mail()], true),
            (vec![evenings(), own()], true),
            (vec![own()], false),
            (vec![evenings(), step(ActionKind::Select, ""), own()], false),
            (vec![evenings(), internal()], false),
            (vec![evenings(), internal(), step(ActionKind::Afterwards, "")], true),
        ] {
            assert_eq!(check_reconciliations(&steps).is_ok(), is_allowed, "{steps:?}");
        }
    }
}
