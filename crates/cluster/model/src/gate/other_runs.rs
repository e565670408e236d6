//! Files that several runs of one account have at the same time. The first run to end must not answer for the others.

use std::collections::BTreeSet;

use crate::ids::{BlobId, TransferId};
use crate::queue::EventRecord;
use crate::routes::passing_steps;
use crate::runs::selected_beside;
use crate::state::State;

/// Those of the files that another run of the event's account has selected, in any form.
pub(crate) fn files_in_other_runs(state: &State, event: &EventRecord, files: &[TransferId]) -> BTreeSet<TransferId> {
    let selected: BTreeSet<_> = selected_beside(state, event).map(|(.., blob)| blob).collect();
    let is_selected = |file: &TransferId| {
        let upload = state.transfer(*file).map(|row| row.blob);
        state.gate.contents_of(*file).chain(upload).any(|blob| selected.contains(&blob))
    };
    files.iter().copied().filter(is_selected).collect()
}

/// Those of the files of which another run of the event's account is taking a part towards a destination.
pub(crate) fn files_with_part_in_other_runs(
    state: &State,
    event: &EventRecord,
    files: &[TransferId],
) -> BTreeSet<TransferId> {
    let parts: BTreeSet<BlobId> = files.iter().flat_map(|file| state.gate.pieces_of(*file)).collect();
    if parts.is_empty() {
        return BTreeSet::new();
    }

    let mut on_their_way = BTreeSet::new();
    for (other, path, blob) in selected_beside(state, event) {
        let route = &other.route;
        let passes_on = || {
            passing_steps(&route.steps).next().is_some()
                || route.sharing_of(state, &other.account, path).is_some()
                || route.stages(state, &other.account, path, true)
        };
        on_their_way.extend((parts.contains(&blob) && passes_on()).then_some(blob));
    }
    let has_part = |file: &TransferId| state.gate.pieces_of(*file).any(|blob| on_their_way.contains(&blob));
    files.iter().copied().filter(has_part).collect()
}
