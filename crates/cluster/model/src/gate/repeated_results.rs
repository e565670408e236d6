//! The results of a file without a guard that a resubmission has made a second time. Nothing holds them, but a run that takes both
//! copies must count as a repetition.

use std::collections::{BTreeMap, BTreeSet};

use super::portion::Portion;
use crate::ids::{BlobId, TransferId};
use crate::queue::EventRecord;
use crate::runs::WorkFile;
use crate::state::State;

/// A route may mean to deliver two forms of one file, so only a resubmission makes them a repetition. A row that has left the log
/// cannot tell.
pub(super) fn may_be_resubmitted(state: &State, file: TransferId) -> bool {
    !state.gate.is_guarded(file)
        && !super::standing::is_shared(file)
        && state.transfer(file).is_none_or(|row| row.resubmitted_from(0).is_some())
}

/// Whether a step has joined two copies of the same portion in these contents.
pub(crate) fn is_doubled_without_guard(state: &State, file: TransferId, contents: BlobId) -> bool {
    state.gate.is_doubled_in(file, contents) && may_be_resubmitted(state, file)
}

/// The `listed` positions whose files share a portion with an earlier one. Only the `divided` transfers have several contents in the run.
pub(crate) fn repeated_results(
    state: &State,
    event: &EventRecord,
    files: &[WorkFile],
    divided: &BTreeSet<TransferId>,
    listed: impl Iterator<Item = u32>,
) -> BTreeSet<u32> {
    // The file's own run has made all its results itself.
    let run = state.queue.events().get(&event.run_id()).unwrap_or(event);
    let is_examined =
        |file: &&TransferId| run.file().is_none_or(|own| own.transfer != **file) && may_be_resubmitted(state, **file);
    let mut seen: BTreeMap<TransferId, (Option<BlobId>, BTreeSet<&Portion>)> = BTreeMap::new();
    for file in divided.iter().filter(is_examined) {
        seen.insert(*file, (state.transfer(*file).map(|row| row.blob), BTreeSet::new()));
    }
    let listed: BTreeSet<_> = listed.filter(|_| !seen.is_empty()).collect();

    let mut repeated = BTreeSet::new();
    for (position, WorkFile { file, .. }) in (0..listed.last().map_or(0, |last| last + 1)).zip(files) {
        let known = seen.get_mut(&file.transfer).filter(|(original, _)| *original != Some(file.blob));
        let Some((_, earlier)) = known else { continue };
        let portions = state.gate.portions_of(file.transfer, file.blob);
        let mut ranges = portions.iter().filter(|one| !one.is_signature()).flat_map(Portion::overlaps);
        if listed.contains(&position) && ranges.any(|range| earlier.range::<Portion, _>(range).next().is_some()) {
            repeated.insert(position);
        }
        earlier.extend(portions);
    }
    repeated
}
