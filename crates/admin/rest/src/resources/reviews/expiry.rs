//! Selects from the list of everything that expires.

use std::collections::BTreeSet;
use std::time::Instant;

use actix_web::web;
use flotilla_api::{ExpiryQuery, ExpiryView, from_ms};
use flotilla_integrations::{Expiry, ExpiryHolder, ExpiryMail};
use flotilla_model::State;

use super::DAY_MS;
use crate::Admin;
use crate::error::ApiError;
use crate::listing::{Found, Part, SortKey, select};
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

fn find(admin: &Admin, scope: &Scope, query: &ExpiryQuery, part: &Part) -> Result<Found<ExpiryView>, ApiError> {
    let state = admin.view().state;
    let now_ms = now_ms();
    let until_ms = now_ms.saturating_add(query.within_days.unwrap_or(ExpiryQuery::DAYS_DEFAULT).saturating_mul(DAY_MS));
    let kind = query.kind.as_deref().map(kind_named).transpose()?;
    let names = (query.account.as_deref(), query.group.as_deref());
    let is_narrowed = scope.is_of_delegate() || names != (None, None);
    let accounts = is_narrowed.then(|| accounts_of(&state, scope, names)).transpose()?;
    let accounts: Option<BTreeSet<_>> = accounts.map(|rows| rows.into_iter().map(|row| &row.name).collect());
    let is_wanted = |item: &&Expiry| {
        item.expires_ms <= until_ms
            && kind.is_none_or(|kind| kind == item.kind)
            && accounts.as_ref().is_none_or(|wanted| item.accounts.iter().any(|name| wanted.contains(name)))
    };
    let accounts_digest = state.partners.accounts().digest();
    let all = admin.paged_expiries().list(query.cursor, accounts_digest, Instant::now(), || admin.expiries(&state));
    let found = select(all.iter().filter(is_wanted), part, |item, column| match column {
        "name" => SortKey::Text(&item.name),
        "kind" => SortKey::Text(item.kind.name()),
        _ => SortKey::Number(item.expires_ms),
    });
    let mail = ExpiryMail::of(&state);
    Ok(found.map(Expiry::clone).map(|item| ExpiryView {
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
    }))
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
