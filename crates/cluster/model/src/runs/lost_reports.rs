//! Fallback reports for steps that took effect but were never reported.
//!
//! A step that changes files ends with its own command, but its report is only sent at the end of the attempt. If the attempt is lost or
//! recalled in between, the next attempt starts after that step. So the command leaves a spare report, which is used if the worker's report
//! never arrives.

use std::borrow::Cow;

use super::Runs;
use super::attempts::record_reports;
use super::run::RunChange;
use crate::ids::{EventId, WorkerId};
use crate::queue::{EventRecord, EventState};
use crate::state::State;
use crate::step_report::{StepReport, StepResult};
use crate::{ChangeRun, legacy};

impl Runs {
    /// The worker's reports, plus the spare reports for steps whose success it did not report.
    pub(crate) fn with_spare_reports<'a>(
        &mut self,
        event: EventId,
        reports: &'a [StepReport],
    ) -> Cow<'a, [StepReport]> {
        let Some(spare) = self.run_notes(event).map(|notes| &notes.unreported).filter(|spare| !spare.is_empty()) else {
            return reports.into();
        };
        let is_reported = |spare: &StepReport| {
            let is_same = |report: &&StepReport| (report.attempt, report.step) == (spare.attempt, spare.step);
            reports.iter().filter(is_same).any(|report| matches!(report.result, StepResult::Succeeded { .. }))
        };
        let mut all: Vec<_> = reports.iter().chain(spare.iter().filter(|spare| !is_reported(spare))).cloned().collect();
        all.sort_by_key(|report| (report.attempt, report.step));
        self.change_notes(event, |notes| notes.unreported.clear());
        all.into()
    }
}

/// Stores a spare report for the step that the command has completed.
pub(super) fn keep_spare_report(state: &mut State, event: &EventRecord, command: &ChangeRun) {
    let Some(step) = event.route.steps.get(command.step as usize).filter(|_| legacy::has_full_records(state)) else {
        return;
    };
    let verb = match command.change {
        RunChange::Delete => "deleted",
        RunChange::Guard(_) => "judged",
        RunChange::Conclude(_) => "settled what stays of",
        RunChange::Select { .. } => "selected",
        RunChange::Place { moves: true, .. } => "moved",
        RunChange::Place { .. } => "copied",
        _ => "made",
    };
    let files = match state.runs.files.get(&event.id).map_or(usize::from(event.file().is_some()), Vec::len) {
        1 => "1 file".to_owned(),
        count => format!("{count} files"),
    };
    let report = StepReport {
        step: command.step,
        kind: step.kind().to_owned(),
        attempt: command.attempt,
        node: command.node,
        worker: WorkerId(0),
        started_ms: command.now_ms,
        duration_us: 0,
        result: StepResult::Succeeded { detail: format!("{verb} {files}; the worker's own report was lost") },
    };
    state.runs.change_notes(event.id, |notes| notes.unreported.push(report));
}

/// Records the spare reports when the event's lease ends without a result.
pub(crate) fn record_spare_reports(state: &mut State, event: &EventRecord) {
    let EventState::Leased(lease) = event.state else { return };
    let reports = state.runs.with_spare_reports(event.id, &[]);
    if !reports.is_empty() {
        record_reports(state, event, (lease.node, WorkerId(0)), &reports);
    }
}
