//! Inserts the partner's values into a step. Each attempt reads them again, so a retry sees a corrected account.

use flotilla_model::Step;
use flotilla_routes::{
    StepChange, StepKind, check_folders_for_partner, checked_for_partner, may_use_partner, tests_values,
};

use super::{StepFailure, StepRun};

impl StepRun<'_> {
    pub(super) fn with_partner_values(&self, step: &Step, change: StepChange) -> Result<StepChange, StepFailure> {
        if !may_use_partner(step) {
            return Ok(change);
        }
        checked_for_partner(&self.state(), &self.work.event.account, &change)
            .map_err(|error| StepFailure::permanent(error.message))
    }

    /// Fails if a later step lacks a value, so that no earlier step has deleted or changed the file by then. A virus scan still runs.
    /// A `select` also fails if the values would make each run process the results of the last one.
    pub(super) fn check_partner_values(&self, step: &Step) -> Result<(), StepFailure> {
        let (before, rest) = self.work.event.route.steps.split_at(self.index as usize);
        // The steps after `on-failure` are independent: one that lacks a value must not hold back the others.
        if StepKind::of(step).is_preliminary || before.contains(&Step::OnFailure) {
            return Ok(());
        }
        if step.kind() == "select" {
            check_folders_for_partner(&self.state(), &self.work.event.account, &self.work.event.route.steps)
                .map_err(StepFailure::permanent)?;
        }
        // A step behind a condition may never run for this account.
        let is_certain = |later: &&Step| **later != Step::OnFailure && !tests_values(later);
        for later in rest.iter().skip(1).take_while(is_certain).filter(|later| may_use_partner(later)) {
            if let Some(change) = StepChange::of(later) {
                self.with_partner_values(later, change)?;
            }
        }
        Ok(())
    }
}
