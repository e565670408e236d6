//! Judges effects: those of a caller, a waiting request, a row of the audit log, and a provider.

use super::keyholders::{TOKEN, certificate_name, name_of};
use super::{EffectKind, StaffEffect, effects_of};
use crate::administrators::administrator_named;
use crate::{
    AdministratorRole, ApprovalStatus, ChangeSshAccess, Command, Feature, IntegrationName, Origin, Password, Provision,
    PutAccount, PutAdministrator, RecordOperation, RemoveAdministratorCertificate, SetAdministratorEnabled, State,
};

/// A condition that the author of an effect must meet.
#[derive(Clone, Copy)]
pub enum EffectNeed<'a> {
    /// The effect's real owner is in the author's scope.
    Scope(&'a StaffEffect),
    StaffRole,
    AdministratorRole,
    FileRight,
}

/// Decides for staff and providers alike. `meets` answers whether the author meets one condition.
pub fn judge_effects<E>(effects: &[StaffEffect], meets: impl Fn(EffectNeed<'_>) -> Result<(), E>) -> Result<(), E> {
    for effect in effects {
        meets(EffectNeed::Scope(effect))?;
        match effect.kind {
            EffectKind::ReadContents | EffectKind::WriteContents | EffectKind::UseKey => meets(EffectNeed::FileRight)?,
            EffectKind::ExportKey => meets(EffectNeed::AdministratorRole)?,
            EffectKind::ReadNames | EffectKind::DeleteContents | EffectKind::Deliver => meets(EffectNeed::StaffRole)?,
            EffectKind::ChangeAccess => {}
        }
    }
    Ok(())
}

/// Whether an existing administrator would now be refused contents with this credential, which is worded as in the audit log.
pub fn lacks_file_right(state: &State, origin: &Origin, credential: &str) -> bool {
    let Some(row) = name_of((origin, credential)).and_then(|name| administrator_named(state, name)) else {
        return false;
    };
    let credential = credential.split_once(", request ").map_or(credential, |(own, _)| own);
    let mut older = row.older_than_file_right.iter().map(|hash| match state.administrators.api_tokens().get(hash) {
        Some(token) => format!("{TOKEN}{}", token.name),
        None => certificate_name(hash),
    });
    !row.handles_files || older.any(|name| name == credential)
}

/// Whether one of the commands needs the right to handle files, and their author lacks it.
pub(super) fn exceeds_file_right(state: &State, origin: &Origin, credential: &str, commands: &[Command]) -> bool {
    let needs_right = |command: &Command| match command {
        Command::Audit(RecordOperation { operation, .. }) => matches!(
            operation.as_str(),
            "file.get"
                | "file.put"
                | "cluster.backup"
                | "reserve.restore-late-files"
                | EffectKind::READ_OPERATION
                | EffectKind::KEY_OPERATION
        ),
        _ => effects_of(state, command).iter().any(|effect| effect.kind.needs_file_right()),
    };
    state.formats().has(Feature::StaffPermits)
        && lacks_file_right(state, origin, credential)
        && commands.iter().any(needs_right)
}

/// The requester and the commands of a waiting request, if a delegate has made it.
pub fn requested_by_delegate(state: &State, request: u64) -> Option<(&str, Vec<Command>)> {
    let row = state.approvals.requests().get(&request).filter(|row| row.status == ApprovalStatus::Waiting)?;
    let requester = administrator_named(state, name_of((&row.origin, row.credential.as_str()))?)?;
    if requester.role != AdministratorRole::Delegate {
        return None;
    }
    Some((requester.name.as_str(), state.approvals.stored_change(request, row).ok()?.commands_to_judge(state)))
}

/// A provider's scope is its own people, and its only effect is on their access. A provider cannot give the right to handle files.
pub fn is_permitted_to_provider(state: &State, provider: &IntegrationName, command: &Command) -> bool {
    let is_own = |password: &Password| password.directory_person().is_some_and(|person| person.directory == *provider);
    let is_in_scope = match command {
        Command::Attributed { command, .. } | Command::IfVersion { command, .. } => {
            return command.decode().is_some_and(|command| is_permitted_to_provider(state, provider, &command));
        }
        Command::Integrations(Provision { .. }) => true,
        Command::Partners(PutAccount(PutAccount { name, .. }) | ChangeSshAccess { account: name, .. }) => {
            state.partners.login_row(name).is_none_or(|row| is_own(&row.password))
        }
        Command::Administrators(
            PutAdministrator { name, handles_files: None, .. }
            | SetAdministratorEnabled { name, .. }
            | RemoveAdministratorCertificate { administrator: name, .. },
        ) => state.administrators.get(name).is_none_or(|row| is_own(&row.password)),
        _ => false,
    };
    // The command decides the scope, because an effect cannot name an administrator as its owner.
    let meets = |need: EffectNeed<'_>| if matches!(need, EffectNeed::Scope(_)) { Ok(()) } else { Err(()) };
    is_in_scope && judge_effects(&effects_of(state, command), meets).is_ok()
}
