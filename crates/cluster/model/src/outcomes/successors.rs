//! Files that `publish starts_route` hands to an account with a guard. That account gets a transfer of its own, the *successor*, whose
//! outcome decides the sender's.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::answers::watch_without_answers;
use super::facts::has_fallback;
use super::watch::{FileOutcome, OutcomeKey, OutcomeWatch, WatchTerm, watches_of};
use crate::ids::TransferId;
use crate::named::is_default;
use crate::queue::{EventRecord, FileSubject};
use crate::routes::{Route, all_routes_of, passing_steps};
use crate::state::State;
use crate::transfers;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Succession {
    /// The files that wait for this one's outcome. An archive stands for several.
    pub(super) senders: BTreeSet<TransferId>,
    /// The number of this file's successors that have not been accepted.
    pub(super) unaccepted: u32,
    /// The file has gone nowhere but to its one successor.
    is_only_way: bool,
    /// The outcome of a successor that has ended without any delivery.
    rejection: Option<FileOutcome>,
}

/// A row without successors keeps its digest from earlier snapshots.
impl Hash for Succession {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if !is_default(self) {
            (&self.senders, self.unaccepted, self.is_only_way, self.rejection).hash(hasher);
        }
    }
}

impl Succession {
    pub(super) fn merge(&mut self, late: &Self) {
        self.senders.extend(&late.senders);
        self.is_only_way &= late.unaccepted <= self.unaccepted;
        self.unaccepted = self.unaccepted.max(late.unaccepted);
    }
}

impl State {
    /// Makes the outcome of `source` depend on its `successor`, if a guard has judged it or the receiver has one.
    pub(crate) fn note_successor(&mut self, run: &EventRecord, source: &FileSubject, successor: TransferId) {
        if self.runs.watches.is_empty() || !self.parameters.asks_when_in_doubt() {
            return;
        }
        let Some(receiver) = self.transfer(successor) else { return };
        let has_guard = all_routes_of(self, &receiver.account).any(Route::has_guard);
        let mut files = transfers::carried_by(self, run.id, source.transfer, source.blob);
        files.retain(|file| has_guard || self.gate.is_guarded(*file));
        let rows = files.iter().flat_map(|file| watches_of(self, *file));
        let senders: Vec<_> = rows.filter(|row| row.follows(&run.account) && !row.is_accepted()).cloned().collect();
        let Some(mut row) = senders.first().and_then(|_| watch_without_answers(self, successor)) else { return };

        row.succession.senders = senders.iter().map(|sender| sender.file.transfer).collect();
        self.runs.watches.insert(row.key(), row);
        let is_only_delivery = passing_steps(&run.route.steps).count() == 1
            && !has_fallback(run)
            && self.runs.files().get(&run.id).is_none_or(|files| files.len() == 1);
        for mut sender in senders {
            let succession = &mut sender.succession;
            succession.is_only_way = is_only_delivery && !sender.work.may_have_left;
            succession.unaccepted = succession.unaccepted.saturating_add(1);
            self.runs.watches.insert(sender.key(), sender);
        }
    }
}

fn has_open_successor(state: &State, file: TransferId) -> bool {
    state.runs.watches.with(WatchTerm::OpenSuccessor(file)).next().is_some()
}

/// The outcome of a file with an unaccepted successor; `None` while one is open. A successor without a row may have been delivered.
pub(super) fn outcome_of_successors(state: &State, row: &OutcomeWatch) -> Option<FileOutcome> {
    let rejection = row.succession.rejection.filter(|_| row.succession.is_only_way);
    (!has_open_successor(state, row.file.transfer)).then(|| rejection.unwrap_or(FileOutcome::Failed))
}

/// Lets a new run of the file take the place of the successors that have ended.
pub(super) fn forget_ended_successors(state: &State, row: &mut OutcomeWatch) {
    if row.succession.unaccepted > 0 && !has_open_successor(state, row.file.transfer) {
        row.succession.unaccepted = 0;
        row.work.is_delivered = false;
    }
}

/// The rows that wait for this successor.
pub(super) fn senders_of<'a>(state: &'a State, row: &'a OutcomeWatch) -> impl Iterator<Item = &'a OutcomeWatch> {
    let rows = row.succession.senders.iter().flat_map(|file| watches_of(state, *file));
    rows.filter(|sender| sender.succession.unaccepted > 0)
}

/// Passes a successor's outcomes on, and returns the rows that have to be examined.
pub(super) fn tell_senders(state: &mut State, row: &mut OutcomeWatch, end: Option<FileOutcome>) -> Vec<OutcomeKey> {
    let senders: Vec<_> = senders_of(state, row).cloned().collect();
    let keys = senders.iter().map(OutcomeWatch::key).collect();
    let troubles = row.answers.current().iter().filter(|one| matches!(one, FileOutcome::Held | FileOutcome::Failed));
    for mut sender in senders {
        if !sender.answers.has_rejection() {
            troubles.clone().for_each(|outcome| sender.answers.add(*outcome));
        }
        sender.succession.rejection = end.filter(|outcome| outcome.is_rejection());
        sender.succession.unaccepted -= u32::from(row.is_accepted());
        sender.work.fault = row.work.fault;
        sender.due_ms = 0;
        state.runs.watches.insert(sender.key(), sender);
    }
    if row.is_accepted() {
        row.succession.senders.clear();
    }
    keys
}
