//! Files whose parts go to several receivers, or leave in several runs.

use super::{FileLedger, ReceiverCopy};
use crate::reconciliation::addressee::Addressee;
use crate::reconciliation::fact::Occasion;
use crate::reconciliation::obligation::Obligation;
use crate::reconciliation::recording::PARTS_MAX;

impl<'a> FileLedger<'a> {
    /// Only reports call this. A run that selects a further part has not asked for a repetition, although its destination has others.
    pub(in crate::reconciliation) fn count_further_parts_as_new(&mut self) {
        if !self.is_split {
            return;
        }
        for index in 0..self.obligations.len() {
            let one = &self.obligations[index];
            let has_own_delivery = self.obligations.iter().any(|other| {
                other.is_delivered() && other.destination == one.destination && other.account == one.account
            });
            let is_new = one.is_delivered() || one.was_awaited || !has_own_delivery;
            if one.occasion == Occasion::Selection && !one.is_repetition && is_new {
                self.obligations[index].is_requested_again = false;
            }
        }
    }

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
