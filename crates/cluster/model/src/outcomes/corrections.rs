//! The correction of `accepted` when a late AS2 receipt refuses a delivery that a person has confirmed, or nobody uses a link.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::mails::NotifiedPerson;
use super::shared_links::{LinkUse, awaits_download};
use super::successors::has_revocable_successor;
use super::watch::{FileOutcome, OutcomeWatch};
use crate::ids::TransferId;
use crate::named::is_default;
use crate::names::AccountName;
use crate::state::State;
use crate::{reconciliation, transfers};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct OutcomeCorrections {
    /// A destination lacks the file, although its run counts it as delivered.
    pub(super) is_refused: bool,
    /// The number of leading outcomes that no longer apply.
    pub(super) outdated: u32,
    /// The recipients of a closing mail that a receipt may still disprove.
    pub(super) told: BTreeSet<NotifiedPerson>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) links: LinkUse,
}

/// A row without corrections keeps its digest from earlier snapshots.
impl Hash for OutcomeCorrections {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if !is_default(self) {
            (self.is_refused, self.outdated, &self.told).hash(hasher);
        }
        if !is_default(&self.links) {
            self.links.hash(hasher);
        }
    }
}

/// Whether a message with the accepted file, or with one of its successors, can still get its first conclusive receipt. The end of
/// a link counts as one.
pub(super) fn awaits_receipt(state: &State, file: TransferId) -> bool {
    let mut messages = state.as2.dispatches(file);
    messages.any(|(id, row)| (row.answer.is_none() || row.answer_leaves_doubt()) && !state.as2.is_replaced(id, row))
        || awaits_download(state, file)
        || has_revocable_successor(state, file)
}

pub(crate) fn note_late_refusal(state: &mut State, file: TransferId, account: AccountName) {
    let key = (file, account);
    let Some(mut row) = state.runs.watches.get(&key).cloned() else { return };
    row.answers.corrections.is_refused = true;
    row.notified.append(&mut row.answers.corrections.told);
    row.due_ms = 0;
    state.runs.watches.insert(key, row);
}

/// Ends a refusal once the file has arrived. Otherwise, outdates an `accepted`, and returns whether there was one.
pub(super) fn follow_refusal(state: &State, row: &mut OutcomeWatch) -> bool {
    let answers = &mut row.answers;
    let is_disproved = answers.corrections.is_refused || answers.corrections.links.is_unused;
    if !std::mem::take(&mut row.succession.is_revoked) && !is_disproved {
        return false;
    }
    let transfer = state.transfer(row.file.transfer).filter(|_| !transfers::has_waiting_notes(state));
    if answers.corrections.is_refused && transfer.is_some_and(reconciliation::has_made_up_for_refusals) {
        answers.corrections.is_refused = false;
        row.notified.append(&mut answers.corrections.told);
        return false;
    }
    if !answers.current().contains(&FileOutcome::Accepted) {
        return false;
    }
    if answers.next_outcome().is_some() && answers.outcomes.last() == Some(&FileOutcome::Accepted) {
        answers.outcomes.pop();
    } else {
        answers.corrections.outdated = answers.outcomes.len() as u32;
    }
    true
}
