//! Parts of a guarded archive that come to a schedule again. The records of deliveries tell parts apart by their paths, so a rename, a
//! copy or a second unpacking would make a paid part look new.

use std::collections::BTreeMap;

use super::later_runs::has_gone_beyond_shares;
use super::passage::Passage;
use super::short_digest_of;
use super::standing::Standing;
use crate::Feature;
use crate::ids::{Sha256, TransferId};
use crate::queue::EventRecord;
use crate::runs::WorkFile;
use crate::state::State;

/// A part may be shared, and then be delivered by the folder's owner.
fn digest_of(contents: Sha256, delivers: bool) -> u64 {
    short_digest_of(&format!("{contents} {delivers}"))
}

/// Call this before the selected parts get their fates.
pub(super) fn note_selected_contents(state: &mut State, event: &EventRecord, step: u32, files: &[WorkFile]) {
    let is_part = |one: &&WorkFile| {
        one.file.length > 0
            && state.gate.is_guarded(one.file.transfer)
            && !state.gate.is_in_one_piece(one.file.transfer)
    };
    let mut parts = files.iter().filter(is_part).peekable();
    if parts.peek().is_none() || !state.formats().has(Feature::BalancedDays) {
        return;
    }
    let delivers = event.route.delivers_after(state, step as usize);
    let mut selected: BTreeMap<TransferId, Vec<u64>> = BTreeMap::new();
    for one in parts.filter(|one| delivers || event.route.sharing_of(state, &one.account, &one.file.path).is_some()) {
        selected.entry(one.file.transfer).or_default().push(digest_of(one.file.sha256, delivers));
    }

    for (file, digests) in selected {
        let whole = state.transfer(file).map(|row| digest_of(row.sha256, delivers));
        let has_left = has_gone_beyond_shares(state, file);
        state.gate.change_standing(file, |row| {
            // Nothing tells which contents an earlier delivery had.
            row.has_repeated_part |= has_left && row.selected_contents.is_empty();
            for digest in digests {
                row.has_repeated_part |= !row.selected_contents.insert(digest);
            }
            let has_whole = whole.is_some_and(|whole| row.selected_contents.contains(&whole));
            row.has_repeated_part |= has_whole && row.selected_contents.len() > 1;
        });
    }
}

impl Passage<'_> {
    /// Whether the gate counts the deliveries of all parts of the file against this schedule's step.
    pub(super) fn mixes_parts_of(&self, file: TransferId) -> bool {
        let standing = self.state.gate.standings.get(&file);
        self.scheduled_work().is_some()
            && standing.is_some_and(|row| row.has_parts && (row.has_repeated_part || !row.is_split))
    }

    /// The earlier files of a schedule's step that are the same part as this one.
    pub(super) fn equal_parts_before(&self, position: u32, standing: &Standing) -> u32 {
        if !standing.has_repeated_part || self.scheduled_work().is_none() {
            return 0;
        }
        let own = &self.files[position as usize].file;
        let is_equal = |one: &&WorkFile| one.file.transfer == own.transfer && one.file.sha256 == own.sha256;
        self.files[..position as usize].iter().filter(is_equal).filter(|one| one.file.length > 0).count() as u32
    }
}
