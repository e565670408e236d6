//! Files that `publish starts_route` hands to another account. That account gets a transfer of its own, the *successor*, whose
//! outcome decides the sender's.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::answers::watch_without_answers;
use super::corrections::awaits_receipt;
use super::facts::has_fallback;
use super::receivers::{OnwardNews, OnwardWork, note_news_of_successor};
use super::watch::{FileOutcome, OutcomeKey, OutcomeWatch, WatchTerm, watches_of};
use crate::ids::TransferId;
use crate::named::is_default;
use crate::names::AccountName;
use crate::queue::{EventRecord, FileSubject};
use crate::routes::passing_steps;
use crate::state::State;
use crate::transfers;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Succession {
    /// The rows that depend on this file's outcome. An archive stands for several.
    pub(super) senders: BTreeSet<OutcomeKey>,
    /// The senders count this file as accepted, although a receipt can still refuse it.
    is_counted: bool,
    /// The number of this file's successors that have not been accepted.
    pub(super) unaccepted: u32,
    /// A receipt has just refused a successor that counted as accepted.
    pub(super) is_revoked: bool,
    /// The file has gone nowhere but to its one successor.
    is_only_way: bool,
    /// The outcome of a successor that has ended without any delivery.
    rejection: Option<FileOutcome>,
    /// The latest news that the file's transfer has got from each receiving account, oldest handover first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) handovers: Vec<OnwardWork>,
    /// The end of each account's last run that may have passed the file on.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) results: BTreeMap<AccountName, OnwardNews>,
    /// Digests of the routes that have selected and delivered the file, each with its account.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) finished_routes: BTreeSet<u64>,
}

/// A row without successors keeps its digest from earlier snapshots.
impl Hash for Succession {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if !is_default(self) {
            (&self.senders, self.is_counted, self.unaccepted, self.is_revoked, self.is_only_way, self.rejection)
                .hash(hasher);
            self.handovers.iter().for_each(|work| work.hash(hasher));
            self.results.iter().for_each(|result| result.hash(hasher));
            self.finished_routes.iter().for_each(|route| route.hash(hasher));
        }
    }
}

impl OutcomeWatch {
    /// Records that a run may have passed the file on. The first such run may be the one that has made the successor.
    pub(super) fn note_possible_delivery(&mut self) {
        self.succession.is_only_way &= !self.work.may_have_left;
        self.work.may_have_left = true;
    }

    pub(super) fn merge_succession(&mut self, late: &Self) {
        let own = &mut self.succession;
        own.senders.extend(late.succession.senders.iter().cloned());
        own.is_counted &= late.succession.is_counted;
        own.is_only_way &=
            late.succession.unaccepted <= own.unaccepted && (late.succession.is_only_way || !late.work.may_have_left);
        own.unaccepted = own.unaccepted.max(late.succession.unaccepted);
        own.finished_routes.extend(&late.succession.finished_routes);
        for (account, news) in &late.succession.results {
            own.results.entry(account.clone()).or_insert(*news);
        }
        for work in &late.succession.handovers {
            if !own.handovers.iter().any(|known| known.is_same_handover(work)) {
                own.handovers.push(work.clone());
            }
        }
    }
}

impl State {
    /// Makes the outcome of `source` depend on its `successor`.
    pub(crate) fn note_successor(&mut self, run: &EventRecord, source: &FileSubject, successor: TransferId) {
        let asks = self.parameters.asks_when_in_doubt();
        let Some(mut row) = asks.then(|| watch_without_answers(self, successor)).flatten() else { return };
        self.follow_handover(run, source, &row.account, Some(successor));
        let files = transfers::carried_by(self, run.id, source.transfer, source.blob);
        let rows = files.iter().flat_map(|file| watches_of(self, *file));
        let senders: Vec<_> = rows.filter(|row| row.follows(&run.account) && !row.is_accepted()).cloned().collect();
        if senders.is_empty() {
            return;
        }

        row.succession.senders = senders.iter().map(OutcomeWatch::key).collect();
        // The receiver's logins may download a file that no route takes.
        let is_unrouted = self.transfer(successor).is_some_and(|receiver| receiver.marked_as().is_some());
        if is_unrouted {
            row.answers.add(FileOutcome::Failed);
        }
        self.runs.watches.insert(row.key(), row);
        let is_only_delivery = passing_steps(&run.route.steps).count() == 1
            && !has_fallback(run)
            && !is_unrouted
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

/// Whether a receipt or a resubmission can still change the outcome of one of the file's successors.
pub(super) fn has_revocable_successor(state: &State, file: TransferId) -> bool {
    has_open_successor(state, file) || state.runs.watches.with(WatchTerm::EndedSuccessor(file)).next().is_some()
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

/// Passes a successor's outcomes on, and returns the rows that have to be examined.
pub(super) fn tell_senders(state: &mut State, row: &mut OutcomeWatch, end: Option<FileOutcome>) -> Vec<OutcomeKey> {
    let mut keys = Vec::new();
    for key in &row.succession.senders {
        let Some(former) = state.runs.watches.get(key).cloned() else { continue };
        let mut sender = former.clone();
        follow_successor(&mut sender, row, end);
        note_news_of_successor(state, &mut sender, row, end);
        if sender != former || sender.answers.is_closed != end.is_some() {
            sender.due_ms = 0;
            state.runs.watches.insert(key.clone(), sender);
            keys.push(key.clone());
        }
    }

    if row.is_accepted() && !awaits_receipt(state, row.file.transfer) {
        row.succession.senders.clear();
    }
    row.succession.is_counted = row.is_accepted() && !row.succession.senders.is_empty();
    keys
}

fn follow_successor(sender: &mut OutcomeWatch, successor: &OutcomeWatch, end: Option<FileOutcome>) {
    if successor.succession.is_counted && !successor.is_accepted() {
        sender.succession.unaccepted = sender.succession.unaccepted.saturating_add(1);
        sender.succession.is_revoked = true;
    } else if successor.succession.is_counted || sender.succession.unaccepted == 0 {
        return;
    }

    if !sender.answers.has_rejection() {
        let outcomes = successor.answers.current().iter();
        let troubles = outcomes.filter(|one| matches!(one, FileOutcome::Held | FileOutcome::Failed));
        troubles.for_each(|outcome| sender.answers.add(*outcome));
    }
    if successor.succession.is_counted != successor.is_accepted() {
        sender.notified.append(&mut sender.answers.corrections.told);
    }
    sender.succession.rejection = end.filter(|outcome| outcome.is_rejection());
    sender.succession.unaccepted -= u32::from(successor.is_accepted());
    sender.work.fault = successor.work.fault;
}
