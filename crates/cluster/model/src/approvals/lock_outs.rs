//! Recognises the changes that take access away. Their subjects have a reason to obstruct them, so their requests have more protection.

use std::collections::BTreeMap;

use super::keyholders::name_of;
use super::safeguards::{Safeguards, Untouched};
use super::withdrawals::{other_withdrawal, withdrawing_settings};
use super::{ApprovalRequest, approvers};
use crate::administrators::{Administrator, AdministratorRole};
use crate::command::Command;
use crate::names::AccountName;
use crate::partners::SshAccessChange;
use crate::state::State;
use crate::{
    ChangeSshAccess, PutAccount, PutAdministrator, RemoveAccount, RemoveAdministrator, RemoveAdministratorCertificate,
    RemoveIntegration, RemoveLogin, RevokeApiToken, SetAdministratorEnabled, legacy,
};

pub(crate) fn disabling(account: &AccountName) -> Command {
    Command::Partners(PutAccount(PutAccount { enabled: Some(false), ..PutAccount::new(account.clone(), 0) }))
}

pub(crate) fn is_lock_out(state: &State, command: &Command) -> bool {
    partner_lock_out(state, command).is_some() || !administrators_locked_out(state, command).is_empty()
}

/// The part of a command that takes access away from a partner, as a command of its own.
pub(super) fn partner_lock_out(state: &State, command: &Command) -> Option<Command> {
    match command {
        Command::Partners(PutAccount(put)) => {
            let row = state.partners.login_row(&put.name).filter(|row| row.login.is_some() == put.login.is_some())?;
            let is_disabled = row.enabled && put.enabled == Some(false);
            let settings = withdrawing_settings(state, put);
            (is_disabled || !settings.is_empty() || put.password.is_some()).then(|| {
                Command::Partners(PutAccount(PutAccount {
                    enabled: is_disabled.then_some(false),
                    password: put.password.clone(),
                    settings,
                    ..row.change(put.now_ms)
                }))
            })
        }
        Command::Partners(
            RemoveAccount { .. }
            | RemoveLogin { .. }
            | ChangeSshAccess { change: SshAccessChange::RemoveKey { .. }, .. },
        ) => Some(command.clone()),
        _ => other_withdrawal(state, command),
    }
}

/// The administrators who lose their login, their password or some of their rights through a command.
pub(super) fn administrators_locked_out(state: &State, command: &Command) -> Vec<AccountName> {
    use Command as C;
    let role_of = |name: &AccountName| state.administrators.get(name).map(|row| row.role);
    let (name, loses) = match command {
        C::Administrators(RemoveAdministrator { name } | SetAdministratorEnabled { name, is_enabled: false, .. }) => {
            (name, true)
        }
        C::Administrators(PutAdministrator { name, password, role, accounts: None, .. }) => {
            let is_lowered = role.zip(role_of(name)).is_some_and(|(new, old)| !new.includes(old));
            (name, is_lowered || password.is_some())
        }
        C::Administrators(PutAdministrator { name, password, accounts: Some(accounts), groups, .. }) => {
            let keeps_accounts =
                state.administrators.delegated_accounts(name).iter().all(|account| accounts.contains(account))
                    && state.administrators.delegated_groups(name).iter().all(|group| groups.contains(group));
            (name, role_of(name) != Some(AdministratorRole::Delegate) || !keeps_accounts || password.is_some())
        }
        C::Integrations(RemoveIntegration { name, .. }) => {
            let rows = state.administrators.values();
            let users = rows.filter(|row| row.password.directory_person().is_some_and(|of| of.directory == *name));
            return users.map(|row| row.name.clone()).collect();
        }
        _ => return Vec::new(),
    };
    if loses && state.administrators.contains(name) { vec![name.clone()] } else { Vec::new() }
}

/// The target of a request in the formats of release 0.9 includes the subject's password. If the request does nothing but
/// disable, remove or demote, it is enough that its subject and its requester are still the same.
pub(super) fn safeguards_of_old_lock_out(
    state: &State,
    row: &ApprovalRequest,
    command: &Command,
) -> Option<Safeguards> {
    use Command as C;
    if row.recorded_keyholders().is_some() || !legacy::compares_keyholders(state) || !is_lock_out(state, command) {
        return None;
    }
    let only_disables = |put: &PutAccount| {
        let name = put.name.clone();
        let expected_version = put.expected_version;
        *put == PutAccount { enabled: Some(false), expected_version, ..PutAccount::new(name, put.now_ms) }
    };
    let created_ms = match command {
        C::Partners(PutAccount(put)) if only_disables(put) => state.partners.accounts().get(&put.name)?.created_ms,
        C::Partners(RemoveAccount { name } | ChangeSshAccess { account: name, .. }) => {
            state.partners.accounts().get(name)?.created_ms
        }
        C::Administrators(
            RemoveAdministrator { name }
            | SetAdministratorEnabled { name, .. }
            | PutAdministrator { name, password: None, accounts: None, .. },
        ) => state.administrators.get(name)?.created_ms,
        _ => return None,
    };
    let is_requester = |one: &Administrator| one.name.as_str() == row.origin.who && one.created_ms <= row.requested_ms;
    let is_unchanged = created_ms <= row.requested_ms && (row.is_local() || approvers(state).any(is_requester));
    let untouched = BTreeMap::from([(0, Untouched::MustChangePassword)]);
    is_unchanged.then(|| Safeguards { is_lock_out: true, untouched, ..Safeguards::default() })
}

/// If the command resets another administrator's password, returns the commands that end the tokens and certificates which were added
/// since the request, and remarks that name those and the older ones. A thief of the password would otherwise keep their access.
pub(super) fn credentials_at_reset(
    state: &State,
    row: &ApprovalRequest,
    command: &Command,
) -> (Vec<Command>, Vec<String>) {
    let Command::Administrators(PutAdministrator { name, password: Some(_), .. }) = command else {
        return Default::default();
    };
    if !row.is_lock_out() || name_of((&row.origin, row.credential.as_str())) == Some(name.as_str()) {
        return Default::default();
    }
    let tokens = state.administrators.api_tokens().values().filter(|token| token.owner == *name).map(|token| {
        (
            format!("token {}", token.name),
            token.created_ms,
            Command::Administrators(RevokeApiToken { name: token.name.clone() }),
        )
    });
    let certificates =
        state.administrators.certificates().iter().filter(|(_, one)| one.owner == *name).map(|(id, one)| {
            let removal = Command::Administrators(RemoveAdministratorCertificate {
                administrator: name.clone(),
                fingerprint: *id,
            });
            (format!("certificate {id}"), one.created_ms, removal)
        });
    let (newer, older): (Vec<_>, Vec<_>) = tokens.chain(certificates).partition(|one| one.1 >= row.requested_ms);
    let remarks = [(&newer, "these end, because they are newer than the request"), (&older, "these stay valid")];
    let remarks = remarks.into_iter().filter(|(all, _)| !all.is_empty()).map(|(all, fate)| {
        let names: Vec<&str> = all.iter().map(|one| one.0.as_str()).collect();
        format!("of the credentials of {name}, {fate}: {}", names.join(", "))
    });
    let remarks = remarks.collect();
    (newer.into_iter().map(|one| one.2).collect(), remarks)
}
