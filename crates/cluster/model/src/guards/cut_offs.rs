//! The check of a cut-off while the cluster has the formats of release 0.10. Afterwards, the [gate](crate::gate) makes it.

use crate::holds::{self, HoldRequest};
use crate::queue::EventRecord;
use crate::routes::Step;
use crate::state::State;
use crate::text::in_utc;

/// The cut-off of an earlier guard that this step would miss, if the step has files to deliver.
///
/// A delivery with an unknown outcome is settled first, because nobody could decide about its file.
pub(crate) fn missed_cut_off(state: &State, event: &EventRecord, step: u32, now_ms: u64) -> Option<u64> {
    let runs = &state.runs;
    let cut_offs = &runs.run_notes(event.id)?.cut_offs_ms;
    let missed_ms = cut_offs.iter().copied().filter(|at_ms| *at_ms <= now_ms).max()?;
    let delivers = event.route.steps.get(step as usize).is_some_and(|step: &Step| step.passes_file_on_in(state));
    let known = runs.deliveries(event.id, step);
    let is_open = known.delivered().count() < runs.work_files(event).len() && known.in_doubt().next().is_none();
    // The events of several destinations check the time themselves.
    let is_own = !runs.has_started_deliveries(event.id, step) && runs.run_failure(event.id).is_none();
    (delivers && is_open && is_own && !crate::legacy::has_gate(state)).then_some(missed_ms)
}

/// Holds the run before this step. After a release, the missed cut-offs no longer apply.
pub(crate) fn hold_after_cut_off(state: &mut State, event: &EventRecord, step: u32, now_ms: u64) {
    let Some(missed_ms) = missed_cut_off(state, event, step, now_ms) else { return };
    state.runs.change_notes(event.id, |notes| {
        notes.cut_offs_ms.change(|all| all.retain(|at_ms| *at_ms > missed_ms));
    });
    let mut reason = format!("step {} had not finished by the cut-off at {}", step + 1, in_utc(missed_ms));
    let delivered = state.runs.deliveries(event.id, step).delivered().count();
    if delivered > 0 {
        reason += &format!("; it has delivered {delivered} of its {} files", state.runs.work_files(event).len());
    }
    holds::hold_run(state, event, step, &HoldRequest { reason, earlier: None, repeats_step: true });
}
