//! Steps that find a receiver for each part of a file.

use super::{FileLedger, ReceiverCopy};
use crate::reconciliation::addressee::Addressee;
use crate::reconciliation::obligation::Obligation;
use crate::reconciliation::recording::PARTS_MAX;

impl<'a> FileLedger<'a> {
    fn is_distributed(&self, copy: &ReceiverCopy<'a>) -> bool {
        let finds_receivers = (copy.handover.id.step, Addressee::Undecided);
        self.plans.iter().any(|plan| plan.run == copy.handover.run && plan.steps.contains(&finds_receivers))
    }

    /// For each step that has more receivers than a row records, the obligation of the last recorded one, without its name. The end of
    /// the run ends both.
    pub(in crate::reconciliation) fn unrecorded_receivers(&self) -> Vec<Obligation<'a>> {
        let mut found: Vec<Obligation<'a>> = Vec::new();
        for copy in self.copies.iter().rev().filter(|copy| copy.handover.parts as usize > PARTS_MAX) {
            let last = &self.obligations[copy.obligation];
            if found.iter().all(|one| one.work != last.work) && self.is_distributed(copy) {
                let opened_ms =
                    self.obligations.iter().filter(|one| one.work == last.work).filter_map(|one| one.opened_ms).min();
                found.push(Obligation { destination: &Addressee::Undecided, opened_ms, ..last.clone() });
            }
        }
        found
    }
}
