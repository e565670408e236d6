//! Tells which steps of a run have worked on which of its files, so that no transfer shows the steps of another.

use std::collections::{BTreeMap, BTreeSet};

use crate::ids::TransferId;
use crate::legacy;
use crate::queue::EventRecord;
use crate::routes::Step;
use crate::runs::WorkFile;
use crate::state::State;
use crate::step_report::StepReport;

type Selection = (u32, BTreeSet<TransferId>);

/// Whether the steps from here on no longer work on the files that the run had before.
fn replaces_files(step: &Step) -> bool {
    matches!(step.kind(), "select" | "fetch")
}

/// Whether the step at `index` concerns a transfer that the run has selected.
fn concerns(steps: &[Step], selections: &[Selection], transfer: TransferId, index: u32) -> bool {
    let so_far = steps.get(..=index as usize).unwrap_or(steps);
    // The start of a run and its failure steps concern all its files.
    if so_far.contains(&Step::OnFailure) || so_far.last().is_some_and(|step| step.kind() == "schedule") {
        return true;
    }
    let first = so_far.iter().rposition(replaces_files).unwrap_or(0) as u32;
    selections.iter().any(|(step, transfers)| (first..=index).contains(step) && transfers.contains(&transfer))
}

/// Records the files that a step has selected, unless all steps of the route work on the same files.
pub(crate) fn note_selecting_step(state: &mut State, event: &EventRecord, step: u32, files: &[WorkFile]) {
    let selecting = event.route.steps.iter().filter(|step| replaces_files(step) || step.kind() == "wait-for");
    if files.is_empty() || (selecting.count() == 1 && event.file().is_none()) || !legacy::has_arrivals(state) {
        return;
    }
    let transfers = files.iter().map(|one| one.file.transfer).collect();
    state.runs.change_notes(event.id, |notes| notes.selections.change(|all| all.push((step, transfers))));
}

/// Groups the transfers of a run's files by the reports that concern them.
pub(crate) fn reports_by_transfers(
    state: &State,
    event: &EventRecord,
    transfers: Vec<TransferId>,
    reports: &[StepReport],
) -> Vec<(Vec<TransferId>, Vec<StepReport>)> {
    let Some(selections) = state.runs.run_notes(event.id).and_then(|notes| notes.selections.get()) else {
        return if transfers.is_empty() { Vec::new() } else { vec![(transfers, reports.to_vec())] };
    };
    let mut groups: BTreeMap<Vec<usize>, Vec<TransferId>> = BTreeMap::new();
    for transfer in transfers {
        let is_selected = selections.iter().any(|(_, transfers)| transfers.contains(&transfer));
        let is_own = |at: &usize| !is_selected || concerns(&event.route.steps, selections, transfer, reports[*at].step);
        groups.entry((0..reports.len()).filter(is_own).collect()).or_default().push(transfer);
    }
    let with_reports =
        |(own, transfers): (Vec<usize>, _)| (transfers, own.into_iter().map(|at| reports[at].clone()).collect());
    groups.into_iter().map(with_reports).collect()
}
