//! The recent refusals that a partner may know of: uploads that were not stored, and logins.

use std::ops::ControlFlow;

use flotilla_history::{Hint, Query};
use flotilla_model::{AccountName, Activity, ActivityKind, LoginKind, Protocol};

use crate::reader::Reader;
use crate::records::Records;

/// The number of an account's newest rows of each sort that are read.
const READ_MAX: usize = 2000;

/// An account's rows of one kind that have failed, or those that have succeeded, newest first.
fn recent(
    records: Records<'_>,
    account: &AccountName,
    kind: ActivityKind,
    has_failed: bool,
    since_ms: u64,
) -> Vec<Activity> {
    let of_result = if has_failed { Hint::Failed } else { Hint::Any };
    let query = Query {
        since_ms: Some(since_ms),
        hint: Hint::All(vec![Hint::Account(account.to_string()), Hint::Kind(kind), of_result]),
        owner: Some(account.clone()),
        ..Query::default()
    };
    let mut rows = Vec::new();
    records.history.activity(records.state, &query, |_, row| {
        if row.kind == kind && row.failure.is_some() == has_failed {
            rows.push(row.clone());
        }
        if rows.len() < READ_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    rows
}

/// Refused and interrupted uploads, newest first.
pub fn refused_uploads(records: Records<'_>, login: &AccountName, since_ms: u64) -> Vec<Activity> {
    let (state, reader) = (records.state, Reader::Partner(login.clone()));
    let mut rows = recent(records, state.partners.account_of(login), ActivityKind::Upload, true, since_ms);
    rows.retain(|row| row.protocol != Protocol::Link && reader.sees_activity(state, row));
    rows
}

/// Refused logins, newest first, unless the same client has logged in since. A login learns of its own refusals. Without rights of its
/// own it stands for the partner, and also learns of those of the programs and of the account's name, but not of other people's.
pub fn refused_logins<'a>(records: Records<'a>, login: &AccountName, since_ms: u64) -> Vec<&'a Activity> {
    let state = records.state;
    let Some(own) = state.login(login) else { return Vec::new() };
    let is_visible = |row: &Activity| {
        let of = state.login(row.login().unwrap_or(&row.account));
        of.filter(|of| of.account.name == own.account.name && of.row.created_ms <= row.at_ms).is_some_and(|of| {
            of.name() == login || (own.own_settings().rights().is_empty() && of.kind() != Some(LoginKind::Person))
        })
    };
    // The state keeps a share of its rows for refusals, so they can outlast the logins that have followed them.
    let refusals = state.tracking.refusals_of(&own.account.name).take(READ_MAX);
    let mut rows: Vec<_> = refusals.filter(|row| row.at_ms >= since_ms && is_visible(row)).collect();
    let Some(oldest) = rows.last() else { return rows };
    let logins = recent(records, &own.account.name, ActivityKind::Login, false, oldest.at_ms);
    let is_overcome = |row: &Activity| {
        let is_same_client = |other: &Activity| {
            (other.protocol, other.login(), &other.remote) == (row.protocol, row.login(), &row.remote)
        };
        logins.iter().take_while(|later| later.at_ms > row.at_ms).any(is_same_client)
    };
    rows.retain(|row| !is_overcome(row));
    rows
}
