//! With `Audit.whenFull=refuse` or four eyes, administrators' rows stay, and an overfull log stops routine work instead.

use crate::audit::keeps_all_rows;
use crate::parameter_names::MAX_AUDIT_RECORDS;
use crate::{
    AddLink, AdministratorRole, BatchRefused, BeginImport, Command, Invite, MakeFolder, PutAccount, PutExpectation,
    RecordOperation, Rejection, RevokeApiToken, RevokeGrant, State, approvals,
};

/// The multiple of `Audit.maxRecords` at which routine work stops. Warnings begin below the limit itself.
const ROUTINE_FACTOR: u64 = 2;
/// The multiple at which lower roles can only withdraw access, so that their rows cannot fill the memory.
const LOWER_ROLES_FACTOR: u64 = 4;

/// Fails if the log has no room for the command's row. Only listed commands can fail for an administrator, because an incident
/// may need any other.
pub fn check_room(state: &State, role: AdministratorRole, command: &Command) -> Result<(), Rejection> {
    let limit = state.parameters.audit_rows_max();
    let rows = state.audit.rows_of_administrators();
    if rows < limit.saturating_mul(ROUTINE_FACTOR) || !keeps_all_rows(state) {
        return Ok(());
    }
    let passes = match command {
        Command::IfVersion { command, .. } | Command::Once { command, .. } => {
            return check_room(state, role, &command.decode().ok_or(Rejection::NestedCommand)?);
        }
        Command::Administrators(RevokeApiToken { .. }) | Command::Grants(RevokeGrant { .. }) => true,
        _ if approvals::is_lock_out(state, command) => true,
        _ if is_routine(state, command) => false,
        _ => role == AdministratorRole::Administrator || rows < limit.saturating_mul(LOWER_ROLES_FACTOR),
    };
    let reason = format!("the audit log is full with {rows} rows of administrators: raise {MAX_AUDIT_RECORDS}");
    if passes { Ok(()) } else { Err(BatchRefused { reason }.into()) }
}

fn is_routine(state: &State, command: &Command) -> bool {
    match command {
        Command::Partners(PutAccount(put)) => state.partners.login_row(&put.name).is_none(),
        Command::Audit(RecordOperation { operation, .. }) => {
            matches!(operation.as_str(), "route.test" | "integration.probe" | "file.put" | "file.get")
        }
        Command::Expectations(PutExpectation { .. })
        | Command::Files(MakeFolder { .. })
        | Command::Grants(AddLink(_) | Invite { .. })
        | Command::Migration(BeginImport { .. }) => true,
        _ => false,
    }
}
