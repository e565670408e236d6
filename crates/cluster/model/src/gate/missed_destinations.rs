//! The destinations that the lost parts of an archive were meant for. They are stored at the loss, because schedules can change.

use std::collections::{BTreeMap, BTreeSet};

use super::parts::PartFate;
use crate::ids::{BlobId, TransferId};
use crate::reconciliation::Addressee;
use crate::state::State;

pub(super) type MissedDestinations = BTreeMap<BlobId, Vec<Addressee>>;

/// Call this whenever fates have changed.
pub(super) fn note_missed_destinations(state: &mut State, file: TransferId) {
    let Some(row) = state.gate.standings.get(&file) else { return };
    let mut missed = MissedDestinations::new();
    for (blob, _) in row.parts.iter().filter(|(_, fate)| **fate == PartFate::Lost) {
        let awaited = || {
            let (account, path) = row.awaited_names.get(blob)?;
            Some(state.destinations_of_part(account, path, file))
        };
        missed.insert(*blob, row.missed_destinations.get(blob).cloned().or_else(awaited).unwrap_or_default());
    }
    if missed != row.missed_destinations {
        state.gate.change_standing(file, |row| row.missed_destinations = missed);
    }
}

impl State {
    /// For a file that has lost parts. `Undecided` stands for any destination.
    pub fn destinations_of_lost_parts(&self, file: TransferId) -> BTreeSet<Addressee> {
        let mut destinations = BTreeSet::new();
        for (blob, _) in self.gate.parts_of(file).filter(|(_, fate)| *fate == PartFate::Lost) {
            let known = self.gate.standings.get(&file).and_then(|row| row.missed_destinations.get(&blob));
            match known.filter(|all| !all.is_empty()) {
                Some(all) => destinations.extend(all.iter().cloned()),
                None => destinations.extend([Addressee::Undecided]),
            }
        }
        if destinations.is_empty() { BTreeSet::from([Addressee::Undecided]) } else { destinations }
    }
}
