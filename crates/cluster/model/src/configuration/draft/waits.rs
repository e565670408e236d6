//! The work of a planned batch that no draft can do. Uploads wait for it, so the plan reduces it and reports the rest.

use super::{SMALL_BATCH_MAX, inputs};
use crate::integrations::Provisioning;
use crate::{Command, Feature, Invite, RemoveAccount, RemoveIntegration, RemoveLogin, RemovePartnerGroup, State};

/// Postpones the commands of a large batch that would end the draft, unless another command depends on them.
pub fn order_for_draft(state: &State, commands: &mut [Command]) {
    if commands.len() <= SMALL_BATCH_MAX {
        return;
    }
    // A removal can depend on an integration's new settings. Other commands need only its name and its kind.
    let first_removal = commands.iter().position(is_removal).unwrap_or(commands.len());
    commands[..first_removal].sort_by_cached_key(|command| inputs::can_postpone(state, command));
    commands.sort_by_key(|command| matches!(command, Command::Grants(Invite { .. })));
}

fn is_removal(command: &Command) -> bool {
    matches!(
        command,
        Command::Partners(RemoveAccount { .. } | RemoveLogin { .. } | RemovePartnerGroup { .. })
            | Command::Integrations(RemoveIntegration { .. })
    )
}

/// The warnings for the plan of a batch.
pub fn upload_waits(state: &State, commands: &[Command]) -> Vec<String> {
    let changes: Vec<&Command> = commands.iter().filter(|command| command.is_of_configuration()).collect();
    let count = changes.len();
    if count <= SMALL_BATCH_MAX {
        return Vec::new();
    }
    let mut waits = Vec::new();
    if !state.formats().has(Feature::DraftedBatches) {
        waits.push(format!("uploads wait for all {count} changes, because the upgrade is unfinished"));
    } else if let Some(first) = changes.iter().position(|command| !inputs::can_apply(state, command)) {
        let action =
            crate::apply::action_of(changes[first]).map(|action| format!("{} {}", action.operation, action.subject));
        waits.push(format!(
            "uploads wait for the changes from '{}' on ({} of {count})",
            action.unwrap_or_default(),
            count - first
        ));
    }
    if state.approvals.policy().is_some() {
        waits.push(format!(
            "uploads wait while four eyes checks all {count} changes, at the request and at its approval"
        ));
    }
    if !state.grants.is_empty() || state.integrations.provisioning().digest() != Provisioning::default().digest() {
        waits.push(format!(
            "uploads wait for all {count} changes if new links, invitations or SCIM changes keep arriving"
        ));
    }
    if changes.iter().any(|command| changes_suspended_schedule(state, command)) {
        waits.push(format!("uploads wait for all {count} changes, because one of them concerns a suspended schedule"));
    }
    let remedy = format!("choose a quiet time, or apply at most {SMALL_BATCH_MAX} changes at a time");
    waits.into_iter().map(|wait| format!("{wait}: {remedy}")).collect()
}

/// The warning for the approver of a request with this many changes.
pub fn upload_wait_of_request(changes: usize) -> Option<String> {
    (changes > SMALL_BATCH_MAX).then(|| {
        format!("uploads wait while the approval checks and records all {changes} changes: choose a quiet time")
    })
}

pub(super) fn changes_suspended_schedule(state: &State, command: &Command) -> bool {
    let Command::Routes(crate::PutKindRoute { account, kind, .. }) = command else { return false };
    state.routes.schedules().get(&(account.clone(), kind.clone())).is_some_and(|row| row.is_suspended)
}
