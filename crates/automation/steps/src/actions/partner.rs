//! Inserts the partner's values into a step. Each attempt reads them again, so a retry sees a corrected account.

use flotilla_model::Step;
use flotilla_routes::{Action, action_of, check_folders_for_partner, checked_for_partner, may_use_partner};

use super::{StepFailure, StepRun};

impl StepRun<'_> {
    pub(super) fn with_partner_values(&self, step: &Step, action: Action) -> Result<Action, StepFailure> {
        if !may_use_partner(step) {
            return Ok(action);
        }
        checked_for_partner(&self.state(), &self.work.event.account, &action)
            .map_err(|error| StepFailure::permanent(error.message))
    }

    /// Fails if a later step lacks a value, so that no earlier step has deleted or changed the file by then. A virus scan still runs.
    /// A `select` also fails if the values would make each run process the results of the last one.
    pub(super) fn check_partner_values(&self, step: &Step) -> Result<(), StepFailure> {
        let (before, rest) = self.work.event.route.steps.split_at(self.index as usize);
        // The steps after `on-failure` are independent: one that lacks a value must not hold back the others.
        if matches!(step.kind(), "when" | "schedule" | "scan") || before.contains(&Step::OnFailure) {
            return Ok(());
        }
        if step.kind() == "select" {
            check_folders_for_partner(&self.state(), &self.work.event.account, &self.work.event.route.steps)
                .map_err(|(_, problem)| StepFailure::permanent(problem))?;
        }
        for later in
            rest.iter().skip(1).take_while(|later| **later != Step::OnFailure).filter(|later| may_use_partner(later))
        {
            if let Some(action) = action_of(later) {
                self.with_partner_values(later, action)?;
            }
        }
        Ok(())
    }
}
