//! Refuses a batch or an import that has more rows than the audit log holds.

use crate::audit::keeps_all_rows;
use crate::command::Command;
use crate::ids::AuditId;
use crate::outcome::Rejection;
use crate::parameter_names::MAX_AUDIT_RECORDS;
use crate::state::State;
use crate::{BatchRefused, ParameterChange, ParameterChanges, SetParameters, legacy};

/// Fails if the log has already dropped rows that were added since `earlier`, because the change has more rows than the log holds.
pub(crate) fn check_keeps_rows_since(state: &State, earlier: &State) -> Result<(), Rejection> {
    let first = AuditId(earlier.audit.last().map_or(1, |(id, _)| id.0 + 1));
    if !legacy::describes_changes(state)
        || keeps_all_rows(state)
        || state.audit.first().is_none_or(|(oldest, _)| *oldest <= first)
    {
        return Ok(());
    }
    Err(too_many_audit_rows(state))
}

/// Predicts that refusal from the number of commands, for a dry run. A batch that sets the limit itself is not judged.
pub fn check_audit_room(state: &State, commands: &[Command]) -> Result<(), Rejection> {
    let sets_limit = |command: &Command| matches!(command, Command::Parameters(SetParameters { changes: ParameterChanges::One(ParameterChange { name, .. }), .. }) if name == MAX_AUDIT_RECORDS);
    let rows = commands.iter().filter(|command| command.is_of_configuration()).count() as u64;
    let fits = rows < state.parameters.audit_rows_max() || commands.iter().any(sets_limit);
    if fits || keeps_all_rows(state) { Ok(()) } else { Err(too_many_audit_rows(state)) }
}

fn too_many_audit_rows(state: &State) -> Rejection {
    let limit = state.parameters.audit_rows_max();
    let reason = format!(
        "the audit log cannot hold the rows of this change, because Audit.maxRecords is {limit}: raise it, or make the change in parts"
    );
    BatchRefused { reason }.into()
}
