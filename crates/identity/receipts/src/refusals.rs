//! The recent refusals that a partner may know of: uploads that were not stored, and logins.

use flotilla_model::{AccountName, Activity, ActivityKind, LoginKind, Protocol, State};

use crate::reader::Reader;

/// The number of an account's newest rows of each sort that are read.
const READ_MAX: usize = 2000;

fn recent_actions<'a>(state: &'a State, account: &AccountName, since_ms: u64) -> Vec<&'a Activity> {
    let rows = state.tracking.actions_of(account, u64::MAX).take(READ_MAX);
    rows.map(|(_, row)| row).filter(|row| row.at_ms >= since_ms).collect()
}

/// Refused and interrupted uploads, newest first.
pub fn refused_uploads<'a>(state: &'a State, login: &AccountName, since_ms: u64) -> Vec<&'a Activity> {
    let reader = Reader::Partner(login.clone());
    let mut rows = recent_actions(state, state.partners.account_of(login), since_ms);
    rows.retain(|row| {
        row.kind == ActivityKind::Upload && row.protocol != Protocol::Link && reader.sees_activity(state, row)
    });
    rows
}

/// Refused logins, newest first, unless the same client has logged in since. A login learns of its own refusals. Without rights of its
/// own it stands for the partner, and also learns of those of the programs and of the account's name, but not of other people's.
pub fn refused_logins<'a>(state: &'a State, login: &AccountName, since_ms: u64) -> Vec<&'a Activity> {
    let Some(own) = state.login(login) else { return Vec::new() };
    let is_visible = |row: &Activity| {
        let of = state.login(row.login().unwrap_or(&row.account));
        of.filter(|of| of.account.name == own.account.name && of.row.created_ms <= row.at_ms).is_some_and(|of| {
            of.name() == login || (own.own_settings().rights().is_empty() && of.kind() != Some(LoginKind::Person))
        })
    };
    let mut logins = recent_actions(state, &own.account.name, since_ms);
    logins.retain(|row| row.kind == ActivityKind::Login);
    let is_overcome = |row: &Activity| {
        let is_same_client = |other: &Activity| {
            (other.protocol, other.login(), &other.remote) == (row.protocol, row.login(), &row.remote)
        };
        logins.iter().take_while(|later| later.at_ms > row.at_ms).any(|later| is_same_client(later))
    };
    let rows = state.tracking.refusals_of(&own.account.name).take(READ_MAX);
    rows.filter(|row| row.at_ms >= since_ms && is_visible(row) && !is_overcome(row)).collect()
}
