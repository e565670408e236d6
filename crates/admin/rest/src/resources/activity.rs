//! `logs/activity`: partner activity and refusals, as a list (newest first) or as CSV.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use flotilla_api::{ActivityQuery, ActivityView, Page, from_ms, to_ms};
use flotilla_model::{Activity, ActivityKind};

use super::{checked_limit, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{self, Found, Part, SortKey, TABLE_ROWS_MAX, select};
use crate::server::{ReadOf, Scope};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/logs/activity", list).named("listActivity", "Partner activity, newest first");
    routes
        .get("/logs/activity/export", export)
        .named("exportActivity", "Partner activity as CSV, oldest first")
        .answers_as(StatusCode::OK, "text/csv", "A header line, followed by one line per row");
}

pub(crate) async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<ActivityQuery>,
) -> Result<web::Json<Page<ActivityView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let (state, wanted) = (admin.view().state, ActivityFilter::new(query.into_inner(), scope)?);
    let found = move || {
        let mut rows = state.tracking.activity().range(..wanted.query.cursor.unwrap_or(u64::MAX)).rev();
        let mut found = rows.by_ref().filter(|(_, row)| wanted.fits(row));
        let items: Vec<_> = found.by_ref().take(limit).map(|(id, row)| describe(*id, row)).collect();
        let next_cursor = items.last().filter(|_| found.next().is_some()).map(|row| row.id);
        Page { items, next_cursor }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// Returns a page of matching rows, newest first, and the total number of matches, for the console.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: ActivityQuery,
    part: Part,
) -> Result<Found<ActivityView>, ApiError> {
    let (state, wanted) = (admin.view().state, ActivityFilter::new(query, scope)?);
    let found = move || {
        let rows = state.tracking.activity().iter().rev().filter(|(_, row)| wanted.fits(row));
        let found = select(rows, &part, |(id, row), column| match column {
            "account" => SortKey::Text(row.who()),
            "kind" => SortKey::Text(row.kind.name()),
            "name" => SortKey::Text(row.shown_path()),
            "size" => SortKey::Number(row.bytes),
            _ => SortKey::Number(**id),
        });
        found.map(|(id, row)| describe(*id, row))
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

async fn export(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<ActivityQuery>,
) -> Result<HttpResponse, ApiError> {
    let limit = checked_limit(query.limit.unwrap_or(TABLE_ROWS_MAX), TABLE_ROWS_MAX)?;
    let (state, wanted) = (admin.fresh_view().await?.state, ActivityFilter::new(query.into_inner(), scope)?);
    let table = move || {
        let first = wanted.query.cursor.map_or(0, |last| last.saturating_add(1));
        let rows = state.tracking.activity().range(first..).filter(|(_, row)| wanted.fits(row)).take(limit);
        listing::table(COLUMNS, rows.map(|(id, row)| cells(describe(*id, row))))
    };
    let table = web::block(table).await.map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(listing::csv_answer(table?))
}

pub(super) struct ActivityFilter {
    query: ActivityQuery,
    kind: Option<ActivityKind>,
    contains: String,
    scope: Scope,
}

impl ActivityFilter {
    pub(super) fn new(query: ActivityQuery, scope: Scope) -> Result<Self, ApiError> {
        let parse = |text: &str| {
            let found = ActivityKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(text));
            let names = ActivityKind::ALL.map(ActivityKind::name).join(", ");
            found.ok_or_else(|| {
                ApiError::invalid("kind", "unknown kind of activity").remedy(format!("use one of {names}"))
            })
        };
        let kind = query.kind.as_deref().map(parse).transpose()?;
        let contains = query.contains.as_deref().unwrap_or_default().to_lowercase();
        Ok(Self { query, kind, contains, scope })
    }

    pub(super) fn fits(&self, row: &Activity) -> bool {
        let query = &self.query;
        let has_part = |path: &str| path.to_lowercase().contains(&self.contains);
        row.owner().map_or(!self.scope.is_of_delegate(), |account| self.scope.covers(account))
            && self.kind.is_none_or(|kind| row.kind.name() == kind.name())
            && query.succeeded.is_none_or(|succeeded| row.failure.is_none() == succeeded)
            && query.account.as_deref().is_none_or(|account| row.who() == account)
            && query.login.as_deref().is_none_or(|login| is_done_by(row, login))
            && query.remote.as_deref().is_none_or(|part| row.remote.contains(part))
            && query.since.is_none_or(|since| row.at_ms >= to_ms(since))
            && query.until.is_none_or(|until| row.at_ms < to_ms(until))
            && (self.contains.is_empty() || has_part(row.shown_path()) || row.shown_target().is_some_and(has_part))
    }
}

/// The cluster's own rows have the protocol `fetch`. They belong to no login, and neither do those of a link's recipient.
fn is_done_by(row: &Activity, login: &str) -> bool {
    !matches!(row.protocol, flotilla_model::Protocol::Fetch | flotilla_model::Protocol::Link)
        && row.login().map_or(row.who(), |name| name.as_str()) == login
}

fn describe(id: u64, row: &Activity) -> ActivityView {
    ActivityView {
        id,
        at: from_ms(row.at_ms),
        account: row.who().to_owned(),
        login: row.login().map(ToString::to_string),
        kind: row.kind.name().to_owned(),
        protocol: row.protocol_name().to_owned(),
        remote: row.remote.clone(),
        path: row.shown_path().to_owned(),
        target: row.shown_target().map(str::to_owned),
        size_bytes: row.bytes,
        succeeded: row.failure.is_none(),
        failure: row.failure.clone(),
        attempts: Some(row.attempts()).filter(|attempts| *attempts > 1),
    }
}

/// The columns of the CSV export.
pub const COLUMNS: [&str; 11] =
    ["id", "at", "account", "kind", "protocol", "remote", "path", "target", "bytes", "failure", "login"];

pub fn cells(row: ActivityView) -> [String; 11] {
    [
        row.id.to_string(),
        row.at.to_string(),
        row.account,
        row.kind,
        row.protocol,
        row.remote,
        row.path,
        row.target.unwrap_or_default(),
        row.size_bytes.to_string(),
        row.failure.unwrap_or_default(),
        row.login.unwrap_or_default(),
    ]
}
