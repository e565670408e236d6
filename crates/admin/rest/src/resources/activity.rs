//! `logs/activity`: partner activity and refusals, as a list (newest first) or as CSV.

use std::ops::ControlFlow;

use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderName, HeaderValue};
use actix_web::{HttpResponse, web};
use flotilla_api::{ActivityQuery, ActivityView, RecordGap, RecordGapCause, RecordPage, from_ms, to_ms};
use flotilla_history::{Coverage, Hint, Order, Query, folded};
use flotilla_model::{Activity, ActivityKind, State, Stream};

use super::{checked_limit, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{self, Part, SortKey, TABLE_ROWS_MAX};
use crate::records::{CountedRows, FoundRecords, PageRows, RecordSearch, Records, hint_of};
use crate::server::{ReadOf, Scope};

/// CSV has no cursor, and a part without rows means the end. So an export continues a search that has stopped, up to this many times.
const EXPORT_SEARCHES_MAX: usize = 5;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/logs/activity", list)
        .named("listActivity", "Partner activity, newest first")
        .explained("Covers the whole history. A page may be short or empty before the end, which has no `next_cursor`. `gaps` names the \
            periods from which records are missing.");
    routes
        .get("/logs/activity/export", export)
        .named("exportActivity", "Partner activity as CSV, oldest first")
        .explained("Repeat the request with the last id as `cursor`, until it returns no row. If records are missing, the header \
            `Flotilla-Gaps` has the `gaps` of the list as JSON.")
        .answers_as(StatusCode::OK, "text/csv", "A header line, followed by one line per row");
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<ActivityQuery>,
) -> Result<web::Json<RecordPage<ActivityView>>, ApiError> {
    search_part(&admin, scope, query.into_inner(), false).await.map(web::Json)
}

/// Returns the part of a search that follows the query's cursor.
pub async fn search_part(
    admin: &Admin,
    scope: Scope,
    query: ActivityQuery,
    is_oldest_first: bool,
) -> Result<RecordPage<ActivityView>, ApiError> {
    let (limit, wanted) = (page_size(query.limit)?, ActivityFilter::new(query, scope)?);
    let order = if is_oldest_first { Order::OldestFirst } else { Order::NewestFirst };
    let mut part = admin.read_records(admin.view().state, move |records| wanted.page(records, order, limit)).await?;
    part.gaps.extend(admin.gap_of_newest());
    Ok(part)
}

/// Returns a page of matching rows, newest first, and the number of matches, for the console.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: ActivityQuery,
    part: Part,
) -> Result<FoundRecords<ActivityView>, ApiError> {
    let wanted = ActivityFilter::new(query, scope)?;
    let found = move |records: Records<'_>| {
        let mut rows = CountedRows::new(part);
        let search = wanted.search(rows.order());
        let coverage = wanted.find(records, &search, |id, row| {
            rows.add(id, row.at_ms, || wanted.scope.shown(records.state, describe(id, row)))
        });
        rows.found(records, &search, &coverage, |row, column| match column {
            "account" => SortKey::Text(&row.account),
            "kind" => SortKey::Text(&row.kind),
            "name" => SortKey::Text(&row.path),
            "size" => SortKey::Number(row.size_bytes),
            _ => SortKey::Number(row.id),
        })
    };
    let mut rows = admin.read_records(admin.view().state, found).await?;
    rows.gaps.extend(admin.gap_of_newest());
    Ok(rows)
}

async fn export(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<ActivityQuery>,
) -> Result<HttpResponse, ApiError> {
    let limit = checked_limit(query.limit.unwrap_or(TABLE_ROWS_MAX), TABLE_ROWS_MAX)?;
    let (state, wanted) = (admin.fresh_view().await?.state, ActivityFilter::new(query.into_inner(), scope)?);
    let (table, gaps) = admin.read_records(state, move |records| table(records, wanted, limit)).await??;
    let mut response = listing::csv_answer(table);
    if !gaps.is_empty() {
        let value = serde_json::to_string(&gaps).ok().and_then(|json| HeaderValue::try_from(json).ok());
        let value = value.ok_or_else(|| ApiError::internal("the gaps of the export do not fit in a header"))?;
        response.headers_mut().insert(HeaderName::from_static(RecordGap::HEADER), value);
    }
    Ok(response)
}

fn table(
    records: Records<'_>,
    mut wanted: ActivityFilter,
    limit: usize,
) -> Result<(Vec<u8>, Vec<RecordGap>), ApiError> {
    let (mut rows, mut gaps, mut stop) = (Vec::new(), Vec::new(), None);
    for _ in 0..EXPORT_SEARCHES_MAX {
        let part = wanted.page(records, Order::OldestFirst, limit - rows.len());
        rows.extend(part.items);
        stop = part.gaps.iter().find(|gap| gap.cause == RecordGapCause::Stopped && rows.len() < limit).cloned();
        RecordGap::gather(&mut gaps, part.gaps);
        wanted.query.cursor = part.next_cursor;
        if stop.is_none() {
            break;
        }
    }
    if let Some((stop, cursor)) = stop.as_ref().zip(wanted.query.cursor).filter(|_| rows.is_empty()) {
        let remedy = format!("choose a shorter period or further conditions, or continue after the id {cursor}");
        return Err(ApiError::invalid("since", stop.detail.clone()).remedy(remedy));
    }
    gaps.extend(stop);
    Ok((listing::table(COLUMNS, rows.into_iter().map(cells))?, gaps))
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
        let contains = folded(query.contains.as_deref().unwrap_or_default());
        Ok(Self { query, kind, contains, scope })
    }

    fn search(&self, order: Order) -> RecordSearch<'_> {
        let (query, account) = (&self.query, self.query.account.as_deref());
        let hint = Hint::All(vec![
            self.scope.hint(account),
            self.kind.map_or(Hint::Any, Hint::Kind),
            if query.succeeded == Some(false) { Hint::Failed } else { Hint::Any },
            hint_of(query.login.as_deref(), Hint::Login),
            hint_of(query.remote.as_deref(), Hint::Remote),
            hint_of(Some(&self.contains), Hint::Name),
        ]);
        let (since_ms, until_ms) = (query.since.map(to_ms), query.until.map(to_ms));
        let query = Query { order, after: query.cursor, since_ms, until_ms, hint, owner: None };
        RecordSearch { stream: Stream::Activity, query, scope: &self.scope, account }
    }

    fn find(
        &self,
        Records { state, history }: Records<'_>,
        search: &RecordSearch<'_>,
        mut visit: impl FnMut(u64, &Activity) -> ControlFlow<()>,
    ) -> Coverage {
        history.activity(state, &search.query, |id, row| {
            if self.fits(state, row) { visit(id, row) } else { ControlFlow::Continue(()) }
        })
    }

    fn page(&self, records: Records<'_>, order: Order, limit: usize) -> RecordPage<ActivityView> {
        let (search, mut rows) = (self.search(order), PageRows::new(limit));
        let coverage =
            self.find(records, &search, |id, row| rows.add(id, || self.scope.shown(records.state, describe(id, row))));
        rows.page(records, &search, &coverage)
    }

    pub(super) fn fits(&self, state: &State, row: &Activity) -> bool {
        let query = &self.query;
        let has_part = |path: &str| folded(path).contains(&self.contains);
        row.owner().map_or(!self.scope.is_of_delegate(), |account| self.scope.covers_at(state, account, row.at_ms))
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
        client: row.client().map(|client| client.software.clone()).filter(|software| !software.is_empty()),
        algorithms: row
            .client()
            .iter()
            .flat_map(|client| client.algorithms.split_whitespace())
            .map(str::to_owned)
            .collect(),
        signature: row.client().and_then(|client| client.signature.clone()),
        sent_name: row.client().and_then(|client| client.sent_name.clone()),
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
