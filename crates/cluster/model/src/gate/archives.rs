//! Archives at the gate. Files that one run unpacks and guards share a standing, so a release must name the duplicates among them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::objection::Objection;
use super::ruling::Judge;
use super::standing::is_shared;
use crate::Feature;
use crate::ids::TransferId;
use crate::runs::WorkFile;
use crate::state::State;

/// Further duplicates are counted.
const NAMES_MAX: usize = 100;

/// The unpacked files that the guards of one run have found to be duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RepeatedParts {
    names: Vec<String>,
    unnamed: u32,
    /// Two files of the archive are twins, which no record of a delivery shows.
    pub(super) has_inner_twins: bool,
}

impl RepeatedParts {
    pub(super) fn in_words(&self) -> String {
        let rest = if self.unnamed > 0 { format!(" and {} more", self.unnamed) } else { String::new() };
        format!(
            "a release delivers the whole archive, with the duplicates {}{rest}; \
             to decide about each file, use `publish as_members`",
            self.names.join(", ")
        )
    }
}

/// `duplicates` tells, by position, whether the file repeats another one of the same archive. Returns whether any does.
pub(crate) fn note_repeated_parts(state: &mut State, files: &[WorkFile], duplicates: &BTreeMap<usize, bool>) -> bool {
    if !crate::legacy::has_gate(state) || !state.formats().has(Feature::BalancedDays) {
        return false;
    }
    let mut by_archive: BTreeMap<TransferId, RepeatedParts> = BTreeMap::new();
    let mut inner_twins: BTreeMap<TransferId, BTreeSet<_>> = BTreeMap::new();
    for (position, is_inner_twin) in duplicates {
        let file = &files[*position].file;
        let standing = state.gate.standings.get(&file.transfer);
        let Some(standing) = standing.filter(|row| row.has_parts && !is_shared(file.transfer)) else { continue };
        let parts = by_archive.entry(file.transfer).or_insert_with(|| RepeatedParts {
            unnamed: 0,
            ..standing.repeated_parts.as_deref().cloned().unwrap_or_default()
        });
        parts.has_inner_twins |= *is_inner_twin;
        let portions = state.gate.portions_of(file.transfer, file.blob).iter().filter(|_| *is_inner_twin);
        inner_twins.entry(file.transfer).or_default().extend(portions.cloned());
        let name = file.path.to_string();
        if parts.names.contains(&name) {
            continue;
        }
        if parts.names.len() < NAMES_MAX {
            parts.names.push(name);
        } else {
            parts.unnamed += 1;
        }
    }
    let has_inner_twins = by_archive.values().any(|parts| parts.has_inner_twins);
    for (archive, parts) in by_archive {
        state.gate.change_standing(archive, |row| {
            row.repeated_parts = Some(Box::new(parts));
            row.inner_twins.extend(inner_twins.remove(&archive).unwrap_or_default());
        });
    }
    has_inner_twins
}

impl Judge<'_> {
    /// Objects to a member if a person has since rejected or withdrawn an archive around it.
    pub(super) fn examine_archives(&mut self, position: u32, file: TransferId) {
        let state = self.passage.state;
        let mut archives = std::iter::successors(Some(file), |inner| state.transfer(*inner)?.member_of()).skip(1);
        if let Some(archive) = archives.find(|archive| state.gate.is_refused(*archive)) {
            self.add_objection(position, file, Objection::RefusedArchive { archive });
        }
    }
}
