//! Selects from the list of everything that expires.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use actix_web::web;
use flotilla_api::{ExpiryQuery, ExpiryView, KeyedPage, from_ms};
use flotilla_integrations::{Expiry, ExpiryHolder, ExpiryMail};
use flotilla_model::State;
use serde::{Deserialize, Serialize};

use super::DAY_MS;
use crate::Admin;
use crate::error::ApiError;
use crate::listing::{Found, Part, SortKey, select};
use crate::resources::key_cursor::KeyCursor;
use crate::resources::reports::accounts_of;
use crate::server::{ReadOf, Scope, now_ms};

pub use flotilla_integrations::ExpiryKind;

impl Admin {
    /// This blocks.
    pub(crate) fn expiries(&self, state: &State) -> Vec<Expiry> {
        self.parts().secrets.current().expiries(&self.parts().facts.expiry_dates(), state)
    }
}

pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: ExpiryQuery,
    part: Part,
) -> Result<Found<ExpiryView>, ApiError> {
    let admin = admin.clone();
    let found = web::block(move || find(&admin, &scope, &query, &part)).await;
    found.map_err(|error| ApiError::internal(error.to_string()))?
}

fn kind_named(name: &str) -> Result<ExpiryKind, ApiError> {
    ExpiryKind::ALL.into_iter().find(|kind| kind.name() == name).ok_or_else(|| {
        let remedy = format!("write one of {}", ExpiryKind::ALL.map(ExpiryKind::name).join(", "));
        ApiError::invalid("kind", "there is no such kind").remedy(remedy)
    })
}

fn all_expiries(admin: &Admin, state: &State, query: &ExpiryQuery) -> Arc<[Expiry]> {
    let is_later_page = query.after.is_some() || query.cursor.is_some_and(|cursor| cursor > 0);
    let accounts_digest = state.partners.accounts().digest();
    admin.paged_expiries().list(is_later_page, accounts_digest, Instant::now(), || admin.expiries(state))
}

fn wanted_among<'a>(
    all: &'a [Expiry],
    state: &State,
    scope: &Scope,
    query: &ExpiryQuery,
    now_ms: u64,
) -> Result<Vec<&'a Expiry>, ApiError> {
    let until_ms = now_ms.saturating_add(query.within_days.unwrap_or(ExpiryQuery::DAYS_DEFAULT).saturating_mul(DAY_MS));
    let kind = query.kind.as_deref().map(kind_named).transpose()?;
    let names = (query.account.as_deref(), query.group.as_deref());
    let is_narrowed = scope.is_of_delegate() || names != (None, None);
    let accounts = is_narrowed.then(|| accounts_of(state, scope, names)).transpose()?;
    let accounts: Option<BTreeSet<_>> = accounts.map(|rows| rows.into_iter().map(|row| &row.name).collect());
    let is_wanted = |item: &&Expiry| {
        item.expires_ms <= until_ms
            && kind.is_none_or(|kind| kind == item.kind)
            && accounts.as_ref().is_none_or(|wanted| item.accounts.iter().any(|name| wanted.contains(name)))
    };
    Ok(all.iter().filter(is_wanted).collect())
}

/// The leading fields of an [`Expiry`], in the same order, so that both sort alike.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct ExpiryRowKey {
    expires_ms: u64,
    kind: u8,
    name: String,
    fingerprint: String,
    detail: String,
    holder: (u8, String),
    /// The number of earlier items that are equal in all the other fields.
    repetition: usize,
}

fn key_of(item: &Expiry, repetition: usize) -> ExpiryRowKey {
    let holder = match &item.holder {
        ExpiryHolder::Cluster => (0, String::new()),
        ExpiryHolder::Integration { name, .. } => (1, name.to_string()),
        ExpiryHolder::Route => (2, String::new()),
        ExpiryHolder::Login(name) => (3, name.to_string()),
        ExpiryHolder::Administrator(name) => (4, name.to_string()),
    };
    ExpiryRowKey {
        expires_ms: item.expires_ms,
        kind: item.kind as u8,
        name: item.name.clone(),
        fingerprint: item.fingerprint.clone(),
        detail: item.detail.clone(),
        holder,
        repetition,
    }
}

/// This blocks.
pub(super) fn page(admin: &Admin, scope: &Scope, query: &ExpiryQuery) -> Result<KeyedPage<ExpiryView>, ApiError> {
    let state = admin.view().state;
    let now_ms = now_ms();
    let cursor = KeyCursor::<ExpiryRowKey>::new(&state, query.cursor, query.after.as_deref(), query.limit)?;
    let all = all_expiries(admin, &state, query);
    let wanted = wanted_among(&all, &state, scope, query, now_ms)?;
    // A binary search spares building the keys of earlier pages.
    let start_ms = cursor.after.as_ref().map_or(0, |after| after.expires_ms);
    let rest = &wanted[wanted.partition_point(|item| item.expires_ms < start_ms)..];
    let runs = rest.chunk_by(|one, other| one.name == other.name && key_of(one, 0) == key_of(other, 0));
    let mail = ExpiryMail::of(&state);
    Ok(cursor.page(
        runs.flat_map(|run| run.iter().copied().enumerate()),
        |(repetition, item)| key_of(item, *repetition),
        |(_, item)| describe(item.clone(), scope, mail.as_ref(), now_ms),
    ))
}

fn find(admin: &Admin, scope: &Scope, query: &ExpiryQuery, part: &Part) -> Result<Found<ExpiryView>, ApiError> {
    let state = admin.view().state;
    let now_ms = now_ms();
    let all = all_expiries(admin, &state, query);
    let wanted = wanted_among(&all, &state, scope, query, now_ms)?;
    let found = select(wanted.into_iter(), part, |item, column| match column {
        "name" => SortKey::Text(&item.name),
        "kind" => SortKey::Text(item.kind.name()),
        _ => SortKey::Number(item.expires_ms),
    });
    let mail = ExpiryMail::of(&state);
    Ok(found.map(|item| describe(item.clone(), scope, mail.as_ref(), now_ms)))
}

fn describe(item: Expiry, scope: &Scope, mail: Option<&ExpiryMail<'_>>, now_ms: u64) -> ExpiryView {
    ExpiryView {
        expires_at: from_ms(item.expires_ms),
        has_expired: item.expires_ms <= now_ms,
        days_left: item.days_left(now_ms),
        kind: item.kind.name().to_owned(),
        integration: if let ExpiryHolder::Integration { kind, .. } = &item.holder { Some(kind.clone()) } else { None },
        administrator: if let ExpiryHolder::Administrator(name) = &item.holder { Some(name.to_string()) } else { None },
        accounts: item.accounts.iter().filter(|name| scope.covers(name)).map(ToString::to_string).collect(),
        is_renewed: item.is_renewed,
        owner_mail: mail.iter().flat_map(|mail| mail.owners(&item)).map(str::to_owned).collect(),
        remedy: item.kind.remedy().to_owned(),
        fingerprint: Some(item.fingerprint).filter(|text| !text.is_empty()),
        name: item.name,
        detail: item.detail,
    }
}

/// Why reminders do not reach everybody, if they do not.
pub fn missing_mail(state: &State) -> Option<&'static str> {
    match ExpiryMail::of(state) {
        None => Some("Nobody is reminded by mail, because the parameter Mail.server names no mail server."),
        Some(mail) if mail.operators.is_empty() => {
            Some("No operator is reminded by mail, because the parameter Mail.operators is empty.")
        }
        Some(_) => None,
    }
}
