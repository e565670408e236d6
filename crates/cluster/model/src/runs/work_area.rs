//! The work area: in a route with an `afterwards` step, results and new names exist only in the run's list of files.
//!
//! A file of a run is in a folder exactly if its path there has its contents. So the work area needs no folder of its own, and no protocol
//! has to hide one.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Runs;
use super::run::WorkFile;
use crate::ids::{BlobId, EventId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::routes::{ActionKind, Route, Step};
use crate::state::State;
use crate::table::row_digest;

/// The files that a run has put into folders, and those that it has kept out of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RunPlacements {
    /// By [`placement_key`].
    pub(crate) names: BTreeMap<u64, Placement>,
    /// Quarantined contents that return to the work area when they are released.
    pub(crate) quarantined: BTreeSet<BlobId>,
}

/// How a run has put a file into a folder. A later `move` takes a moved file along, but leaves a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Placement {
    Moved,
    Copied,
}

/// A file that started a run, or that the run has selected. It belongs to the event's account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Original {
    pub path: FilePath,
    pub blob: BlobId,
}

/// The effect of the `afterwards` step on the originals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OriginalFate {
    Kept,
    Deleted,
    /// One path for each of [`Runs::originals`](crate::Runs::originals).
    Moved(Vec<FilePath>),
}

/// The files that stay after a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conclusion {
    pub originals: OriginalFate,
    /// One path for each file of the run, if the files are kept.
    pub results: Option<Vec<FilePath>>,
    /// How long the kept files stay.
    pub keep_ms: Option<u64>,
}

impl Step {
    pub fn is_afterwards(&self) -> bool {
        matches!(self, Self::Action { kind: ActionKind::Afterwards, .. })
    }
}

impl Route {
    pub fn has_work_area(&self) -> bool {
        self.steps.iter().any(Step::is_afterwards)
    }

    /// Whether the route begins by waiting for other files.
    pub(crate) fn waits_first(&self) -> bool {
        self.steps.iter().map(Step::kind).find(|kind| !matches!(*kind, "scan" | "when" | "read")) == Some("wait-for")
    }
}

impl Runs {
    /// The originals of a run under the names that it found them by, whether or not they are still there.
    pub fn originals(&self, event: &EventRecord) -> Vec<Original> {
        let selected = self.rows.get(&event.id).map_or(&[][..], |run| run.selected.as_slice());
        // The run that has taken over a set of files also decides what becomes of them.
        if selected.is_empty() && event.route.waits_first() && self.files.get(&event.id).is_some_and(Vec::is_empty) {
            return Vec::new();
        }
        let own = event.file().map(|file| (file.path.clone(), file.blob)).filter(|own| !selected.contains(own));
        own.into_iter().chain(selected.iter().cloned()).map(|(path, blob)| Original { path, blob }).collect()
    }

    /// The size of the results that the current step has stored so far.
    pub fn held_result_bytes(&self, event: EventId) -> u64 {
        self.held_results(event).map(|one| one.file.length).sum()
    }

    pub(crate) fn held_results(&self, event: EventId) -> impl Iterator<Item = &WorkFile> {
        self.results.range((event, 0)..=(event, u32::MAX)).map(|(_, one)| one)
    }
}

impl State {
    /// The run that has the originals of an event. The delivery to one of several destinations has none of its own.
    pub fn run_of_originals<'a>(&'a self, event: &'a EventRecord) -> &'a EventRecord {
        self.queue.events().get(&event.run_id()).unwrap_or(event)
    }
}

/// Whether a folder has these contents under this name.
pub fn is_in_folder(state: &State, account: &AccountName, path: &FilePath, blob: BlobId) -> bool {
    state.file(account, path).is_some_and(|row| row.blob == blob)
}

/// The steps that have run before the step at `index`. For a failure step, those before the step that has failed.
pub fn finished_steps<'a>(
    state: &'a State,
    event: &'a EventRecord,
    index: u32,
) -> impl DoubleEndedIterator<Item = &'a Step> {
    let end = state.runs.run_failure(event.id).map_or(index, |failure| failure.progress.step);
    let steps = event.route.steps.iter().enumerate().take(end as usize);
    steps.filter(move |(index, _)| !state.runs.is_excluded(event, *index)).map(|(_, step)| step)
}

/// Whether a failure step would let the run's partner read a decrypted file that is in none of its folders.
pub fn exposes_decrypted_file(state: &State, event: &EventRecord, source: &WorkFile, target: &WorkFile) -> bool {
    let Some(failure) = state.runs.run_failure(event.id) else { return false };
    let partner = &event.account;
    let is_readable = |one: &WorkFile| {
        let path = one.file.path.as_str();
        let at = state.place(&one.account, path);
        (one.account == *partner && state.allows(partner, crate::Right::Read, path))
            || (at.owner == *partner && state.allows(partner, crate::Right::Read, &at.path))
    };
    let was_readable = is_readable(source) && is_in_folder(state, &source.account, &source.file.path, source.file.blob);
    let mut kinds = finished_steps(state, event, failure.progress.step).map(Step::kind);
    kinds.rfind(|kind| matches!(*kind, "decrypt" | "encrypt")) == Some("decrypt")
        && is_readable(target)
        && !was_readable
}

/// Whether two paths are one name, possibly through a shared folder.
pub fn is_same_place(state: &State, one: (&AccountName, &FilePath), other: (&AccountName, &FilePath)) -> bool {
    state.place(one.0, one.1.as_str()) == state.place(other.0, other.1.as_str())
}

/// Whether a step of the run has put the file there on purpose, so that the run does not delete it.
pub fn is_placed(state: &State, event: EventId, account: &AccountName, path: &FilePath, blob: BlobId) -> bool {
    placement(state, event, account, path, blob).is_some()
}

pub(super) fn placement(
    state: &State,
    event: EventId,
    account: &AccountName,
    path: &FilePath,
    blob: BlobId,
) -> Option<Placement> {
    state.runs.placements.get(&event)?.names.get(&placement_key(state, account, path, blob)).copied()
}

/// A hash keeps the row small whatever the paths. A collision can only keep a file that would have been deleted.
pub(super) fn placement_key(state: &State, account: &AccountName, path: &FilePath, blob: BlobId) -> u64 {
    let at = state.place(account, path.as_str());
    row_digest(&(&at.owner, &*at.path), &blob)
}

/// For tests: the number of rows that wait for a kept file to expire.
pub fn pending_expiries(state: &State) -> usize {
    state.files.expiries().len()
}
