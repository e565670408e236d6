//! The source and the current state of accounts and administrators, for access reviews.

use flotilla_api::{LoginSource, LoginState, SourceKind};
use flotilla_ldap::REFUSALS_MAX;
use flotilla_model::{Account, AccountName, Administrator, Login, Password, State};

pub(super) fn source(state: &State, password: &Password) -> LoginSource {
    let Some(person) = password.directory_person() else { return LoginSource::default() };
    let row = state.integrations.get(&person.directory);
    let kind = match row.map(|row| row.kind.as_str()) {
        Some(super::integrations::DIRECTORY) => SourceKind::Directory,
        Some(flotilla_oidc::KIND) => SourceKind::SignOn,
        _ => SourceKind::Removed,
    };
    LoginSource { kind, integration: Some(person.directory.to_string()) }
}

pub(super) fn of_account(state: &State, row: &Account, now_ms: u64) -> LoginState {
    let person = row.password.directory_person();
    if !row.enabled {
        LoginState::Disabled
    } else if row.password.is_gone() {
        LoginState::Gone
    } else if state.settings_of(&row.name).expires_ms().is_some_and(|expires_ms| expires_ms <= now_ms) {
        LoginState::Expired
    } else if person.is_some() && is_paused(state, &row.name, now_ms) {
        LoginState::Locked
    } else {
        LoginState::Enabled
    }
}

/// An account whose logins are all disabled is not shown as able to log in, although its routes work.
pub(super) fn of_partner(state: &State, row: &Account, now_ms: u64) -> LoginState {
    let has_login = state.logins_of(&row.name).any(|login| login.is_enabled());
    if has_login { of_account(state, row, now_ms) } else { LoginState::Disabled }
}

pub(super) fn of_login(state: &State, login: Login<'_>, now_ms: u64) -> LoginState {
    if !login.is_enabled() {
        LoginState::Disabled
    } else if login.account.password.is_gone() {
        LoginState::Gone
    } else if login.expires_ms().is_some_and(|expires_ms| expires_ms <= now_ms) {
        LoginState::Expired
    } else {
        of_account(state, login.row, now_ms)
    }
}

pub(super) fn of_administrator(state: &State, row: &Administrator, now_ms: u64) -> LoginState {
    let person = row.password.directory_person();
    // A directory also disables the administrators that it no longer admits, so check this reason first.
    if row.password.is_gone() {
        LoginState::Gone
    } else if !row.enabled {
        LoginState::Disabled
    } else if state.administrators.locked_until(&row.name, now_ms).is_some()
        || (person.is_some() && is_paused(state, &row.name, now_ms))
    {
        LoginState::Locked
    } else {
        LoginState::Enabled
    }
}

/// Whether directory logins for this person are paused after too many wrong passwords.
fn is_paused(state: &State, name: &AccountName, now_ms: u64) -> bool {
    state.partners.directory_refusals(name, now_ms) >= REFUSALS_MAX
}
