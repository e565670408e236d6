//! Keeps a step from acting for an account that has only its name in common with the one that the step meant.

use flotilla_model::{EventRecord, Step, configuration};

use super::{StepFailure, Steps};

impl Steps {
    pub(super) fn check_same_accounts(&self, event: &EventRecord, step: &Step) -> Result<(), StepFailure> {
        let (target, uses_partner) = (step.target_account(), flotilla_routes::may_use_partner(step));
        if target.is_none() && !uses_partner {
            return Ok(());
        }
        let (state, owner) = (self.log.view().state, &event.account);
        if uses_partner && state.partners.accounts().get(owner).is_some_and(|row| !row.has_published(event.created_ms))
        {
            return Err(StepFailure::permanent(format!(
                "the event belongs to a removed account {owner}, and must not use the site, key or contact of the new one: discard it"
            )));
        }
        match target.filter(|target| {
            configuration::is_later_account(&state, target, Some(owner), &event.route, event.created_ms)
        }) {
            Some(target) => Err(StepFailure::permanent(format!(
                "the step means a removed account {target}, not the new one of that name: if it is the same partner, save the route again, \
                 and retry with the current route"
            ))),
            None => Ok(()),
        }
    }
}
