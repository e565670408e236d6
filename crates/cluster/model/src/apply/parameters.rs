//! Changes of parameters, and the reactions to the end of an upgrade or of an isolation.

use crate::parameters::{ParameterCommand, set_parameters};
use crate::{Outcome, Rejection, State};

impl ParameterCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        let Self::SetParameters { changes, changed_by, now_ms } = self;
        let had_gate = crate::legacy::has_gate(state);
        let was_isolated = state.is_isolated();
        let outcome = set_parameters(state, changes, changed_by, *now_ms)?;
        if was_isolated && !state.is_isolated() {
            crate::recovery::extend_lost_period(state, state.clock_ms());
        }
        if !had_gate && crate::legacy::has_gate(state) {
            crate::gate::begin_adoption(state);
            crate::grants::review_invitations_by(state, None);
            crate::approvals::complete_old_policy(state, *now_ms)?;
        }
        Ok(outcome)
    }
}
