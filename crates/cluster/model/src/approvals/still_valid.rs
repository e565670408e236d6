//! The credentials that outlast a requested reset, or an administrator who is to leave.

use super::lock_outs::credentials_at_reset;
use crate::grants::{kept_credentials, kept_in_words, left_by, remedies_after};
use crate::names::LoginName;
use crate::{
    AccountName, AdministratorRole, Command, LastAdministrator, PutAccount, PutAdministrator, Rejection, RemoveAccount,
    RemoveAdministrator, SetAdministratorEnabled, State,
};

fn reset_owner(state: &State, command: &Command) -> Option<LoginName> {
    match command {
        Command::Partners(PutAccount(PutAccount { name, password: Some(_), .. })) => {
            state.partners.login_row(name).map(|_| LoginName::Partner(name.clone()))
        }
        Command::Administrators(PutAdministrator { name, password: Some(_), .. }) => {
            state.administrators.contains(name).then(|| LoginName::Administrator(name.clone()))
        }
        _ => None,
    }
}

fn leaver_in<'a>(state: &State, command: &'a Command) -> Option<&'a AccountName> {
    match command {
        Command::Administrators(
            RemoveAdministrator { name } | SetAdministratorEnabled { name, is_enabled: false, .. },
        ) => Some(name),
        Command::Administrators(PutAdministrator { name, role, accounts, .. }) => {
            let former = state.administrators.get(name)?.role;
            let sets_credentials = matches!(former, AdministratorRole::Administrator | AdministratorRole::Delegate);
            let may_lose = accounts.is_some() || role.is_some_and(|role| role != AdministratorRole::Administrator);
            (sets_credentials && may_lose).then_some(name)
        }
        _ => None,
    }
}

/// The remedies that disabling this administrator would call for, or the reason why it would be refused. Empty for the last one.
pub fn remedies_if_disabled(state: &State, name: &AccountName) -> Vec<String> {
    let disable = SetAdministratorEnabled { name: name.clone(), is_enabled: false, now_ms: state.header.clock_ms };
    let mut after = state.clone();
    if let Err(rejection) = after.dispatch(&Command::Administrators(disable)) {
        let is_last = rejection == Rejection::from(LastAdministrator);
        return if is_last { Vec::new() } else { vec![rejection.to_string()] };
    }

    let earlier = remedies_after(state, name.as_str());
    let mut remedies = remedies_after(&after, name.as_str());
    remedies.retain(|remedy| !earlier.contains(remedy));
    remedies
}

/// One remark for each such owner or leaver. `None` if the request has neither, or cannot be approved.
pub fn kept_by_request(state: &State, request: u64) -> Option<Vec<String>> {
    let row = state.approvals.requests().get(&request)?;
    let change = state.approvals.stored_change(request, row).ok()?;
    if let Command::Partners(RemoveAccount { name }) = &change.command {
        return crate::grants::recreated_by_source(state, &LoginName::Partner(name.clone())).map(|remark| vec![remark]);
    }

    let owners: Vec<_> = change.commands().iter().filter_map(|command| reset_owner(state, command)).collect();
    let leaver = leaver_in(state, &change.command);
    if owners.is_empty() && leaver.is_none() {
        return None;
    }
    let mut after = super::state_after_request(state, request).ok()?;
    for ending in credentials_at_reset(state, row, &change.command).0 {
        after.dispatch(&ending).ok()?;
    }
    let mut remarks = Vec::new();
    for owner in &owners {
        let (LoginName::Partner(name) | LoginName::Administrator(name)) = owner;
        let kept = kept_in_words(&kept_credentials(&after, owner));
        remarks.extend(kept.map(|kept| format!("with the new password of {name}, {kept}")));
        remarks.extend(crate::grants::detached_from_source(state, &after, owner));
    }
    if let Some(name) = leaver {
        let kept = kept_in_words(&left_by(&after, name.as_str()));
        remarks.extend(kept.map(|kept| format!("of the credentials that {name} has set, {kept}")));
        remarks.extend(remedies_after(&after, name.as_str()));
        remarks.extend(match after.administrators.get(name) {
            None => crate::grants::recreated_by_source(state, &LoginName::Administrator(name.clone())),
            Some(row) => crate::grants::restored_by_source(name, &row.password).filter(|_| row.enabled),
        });
    }
    Some(remarks)
}
