//! `logs/audit`: who changed what, newest first.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use flotilla_api::{AuditExportQuery, AuditQuery, AuditView, Page, to_ms};
use flotilla_model::{AccountName, AuditId, AuditRecord, ChangeDescription};

use super::{SCANNED_ROWS_MAX, checked_limit, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::server::Read;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/logs/audit", list).named("listAuditLog", "Who changed what, newest first");
    routes
        .get("/logs/audit/export", export)
        .named("exportAuditLog", "The audit log, oldest first, as one JSON document per line")
        .answers_as(StatusCode::OK, "application/jsonl", "Rows, one a line");
    // Before `{id}`, which would match these paths too.
    super::audit_evidence::add(routes);
    routes.get("/logs/audit/{id}", show).named("getAuditRow", "One row of the audit log");
}

pub(crate) async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<AuditQuery>,
) -> Result<web::Json<Page<AuditView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let state = admin.view().state;
    let end = AuditId(query.cursor.unwrap_or(u64::MAX));
    let mut rows = state.audit.range(..end).rev();
    let mut page = Page { items: Vec::new(), next_cursor: None };
    for (id, row) in rows.by_ref().take(SCANNED_ROWS_MAX) {
        page.next_cursor = Some(id.0);
        if is_wanted(row, &query) {
            page.items.push(AuditView::of(&state, row));
        }
        if page.items.len() == limit {
            break;
        }
    }
    if rows.next().is_none() {
        page.next_cursor = None;
    }
    Ok(web::Json(page))
}

/// Returns a page of matching rows, newest first, and the total number of matches, for the console. `omitted` names operations to leave out.
pub async fn search(
    admin: &Admin,
    _: Read,
    query: AuditQuery,
    omitted: &'static [&'static str],
    part: Part,
) -> Result<Found<AuditView>, ApiError> {
    let state = admin.view().state;
    let found = move || {
        let rows = state.audit.iter().rev().map(|(_, row)| row).filter(|row| is_wanted(row, &query));
        let rows = rows.filter(|row| !omitted.contains(&row.operation.as_str()));
        let found = select(rows, &part, |row, column| match column {
            "who" => SortKey::Text(&row.origin.who),
            "operation" => SortKey::Text(&row.operation),
            _ => SortKey::Number(row.id.0),
        });
        found.map(|row| AuditView::of(&state, row))
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

/// Like [`search`], for the rows that have changed an account or affected it.
pub async fn of_partner(
    admin: &Admin,
    _: Read,
    account: AccountName,
    part: Part,
) -> Result<Found<AuditView>, ApiError> {
    let state = admin.view().state;
    let found = move || {
        let name = account.as_str();
        let groups = state.settings_of(&account).groups();
        let affects = |ChangeDescription { partners, .. }: &ChangeDescription| {
            let is_cut = partners.count > partners.accounts.len() as u64;
            partners.accounts.iter().any(|other| other == name)
                || (is_cut && groups.iter().any(|own| partners.groups.iter().any(|group| group == own.as_str())))
        };
        let is_wanted = |row: &&AuditRecord| {
            row.changes.iter().any(affects) || (row.subject == name && row.operation.starts_with("account."))
        };
        let rows = state.audit.iter().rev().map(|(_, row)| row).filter(is_wanted);
        select(rows, &part, |row, _| SortKey::Number(row.id.0)).map(|row| AuditView::of(&state, row))
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

async fn show(admin: web::Data<Admin>, _: Read, id: web::Path<u64>) -> Result<web::Json<AuditView>, ApiError> {
    let state = admin.view().state;
    let row = state.audit.get(&AuditId(*id)).ok_or_else(|| {
        ApiError::not_found(format!("there is no row {id} in the audit log"))
            .remedy("old rows are removed after Audit.retention, or when Audit.maxRecords is reached")
    })?;
    Ok(web::Json(AuditView::of(&state, row)))
}

/// The maximum number of rows per export. A client that needs more continues after the last row.
const EXPORTED_ROWS_MAX: usize = 10_000;
/// An export ends with the row that reaches this size. Ordinary rows stay below it even in a full export.
const EXPORTED_BYTES_MAX: usize = 32 << 20;

/// Exports rows oldest first, one JSON document per line, to be archived and verified elsewhere.
async fn export(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<AuditExportQuery>,
) -> Result<HttpResponse, ApiError> {
    let limit = checked_limit(query.limit.unwrap_or(EXPORTED_ROWS_MAX), EXPORTED_ROWS_MAX)?;
    // Include everything that any node has acknowledged so far, because missing rows at the end of an export would go unnoticed.
    let state = admin.fresh_view().await?.state;
    let first = AuditId(query.after.map_or(0, |after| after.saturating_add(1)));
    let written = web::block(move || {
        let mut lines = Vec::new();
        for (_, row) in state.audit.range(first..).take(limit) {
            serde_json::to_writer(&mut lines, &AuditView::of(&state, row))
                .map_err(|error| ApiError::internal(error.to_string()))?;
            lines.push(b'\n');
            if lines.len() >= EXPORTED_BYTES_MAX {
                break;
            }
        }
        Ok::<_, ApiError>(lines)
    });
    let lines = written.await.map_err(|error| ApiError::internal(error.to_string()))??;
    Ok(HttpResponse::Ok().content_type("application/jsonl").body(lines))
}

fn is_wanted(row: &AuditRecord, query: &AuditQuery) -> bool {
    let is_operation = |wanted: &str| {
        row.operation == wanted || row.operation.strip_prefix(wanted).is_some_and(|verb| verb.starts_with('.'))
    };
    query.who.as_deref().is_none_or(|who| row.origin.who == who)
        && query.operation.as_deref().is_none_or(is_operation)
        && query.subject.as_deref().is_none_or(|part| row.subject.contains(part))
        && query.since.is_none_or(|since| row.at_ms >= to_ms(since))
        && query.until.is_none_or(|until| row.at_ms < to_ms(until))
}
