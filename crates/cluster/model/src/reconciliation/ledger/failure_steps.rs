//! The deliveries of the steps after `on-failure`, when their run changes or ends before they have finished.

use super::FileLedger;
use crate::reconciliation::fact::{Affected, Closure, ClosureKind, Fact};
use crate::reconciliation::failure_steps::KeptFailureSteps;
use crate::reconciliation::obligation::{Discharge, Obligation};

pub(super) const UNFINISHED: Discharge<'static> =
    Discharge::Ended(ClosureKind::Skipped, "the steps after on-failure did not finish this delivery");
/// The index of a step that is missing from the corrected route.
const NO_STEP: u32 = u32::MAX;

/// Whether the end would hide the missing parts of a failure step. A step that has sent its last part has an end of its own.
pub(super) fn overlooks_failure_step(closure: &Closure) -> bool {
    let is_of_step = matches!(closure.affected, Affected::Steps { .. });
    closure.kind == ClosureKind::Void || (closure.kind.is_completion() && !is_of_step)
}

impl Obligation<'_> {
    /// Another step may get the index, and must not continue this delivery.
    pub(super) fn lose_failure_step(&mut self, at_ms: u64) {
        if self.is_partial_fallback() {
            self.end = Some((at_ms, UNFINISHED));
        }
        self.work = self.run().map(|run| (run, NO_STEP));
    }

    pub(super) fn has_lost_failure_step(&self) -> bool {
        self.work.is_some_and(|(_, step)| step == NO_STEP)
    }
}

impl FileLedger<'_> {
    /// Moves the deliveries of each kept step to its present index. Any further copy repeats those of the other steps.
    pub(super) fn follow_correction(&mut self, fact: &Fact, kept: &KeptFailureSteps) {
        let present = |work: Option<(_, u32)>| work.and_then(|(run, step)| Some((run, kept.present_index(step)?)));
        for copy in self.copies.iter_mut().filter(|copy| copy.handover.is_fallback && copy.handover.run == kept.run) {
            copy.work = present(copy.work);
        }
        for one in self.obligations.iter_mut().filter(|one| one.is_fallback && one.run() == Some(kept.run)) {
            match present(one.work) {
                Some(work) => one.work = Some(work),
                None => one.lose_failure_step(fact.at_ms),
            }
        }
    }
}
