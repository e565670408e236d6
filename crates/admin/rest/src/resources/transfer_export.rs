//! `logs/transfers/export`: the transfer log in parts, oldest first, and its columns as CSV.

use actix_web::web;
use flotilla_api::{TransferExport, TransferQuery, TransferView, from_ms, to_ms};
use flotilla_model::{State, TransferId, recovery};
use jiff::Timestamp;

use super::checked_limit;
use super::transfer_filter::TransferFilter;
use super::transfers::describe_found;
use crate::Admin;
use crate::error::ApiError;
use crate::server::ReadOf;

/// A row carries its steps, so a part is no longer than a page of the list.
const PART_ROWS_MAX: usize = 1000;

pub(super) async fn export(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<TransferQuery>,
) -> Result<web::Json<TransferExport>, ApiError> {
    let limit = checked_limit(query.limit.unwrap_or(PART_ROWS_MAX), PART_ROWS_MAX)?;
    let wanted = TransferFilter::new(query.into_inner(), scope)?;
    // Rows that are missing at the end of an export would go unnoticed, so the node first catches up with the log.
    let state = admin.fresh_view().await?.state;
    let found = web::block(move || part(&state, &wanted, limit)).await;
    found.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

pub(super) fn part(state: &State, wanted: &TransferFilter, limit: usize) -> TransferExport {
    let first = wanted.query.cursor.unwrap_or(0).saturating_add(1);
    let mut found = wanted.find_from(state, first);
    let items: Vec<_> = found.by_ref().take(limit).map(|row| describe_found(state, &row, wanted)).collect();
    let next_cursor = items.last().filter(|_| found.next().is_some()).map(|row| row.id.0);
    let incomplete_until = end_of_last_gap(state, &wanted.query, first, next_cursor.unwrap_or(u64::MAX));
    TransferExport { items, next_cursor, incomplete_until }
}

/// Transfers are numbered without gaps, so a missing number was removed from the log, or lost in a restore. The oldest row does not tell
/// where the log is complete, because unfinished transfers outlive their neighbours.
fn end_of_last_gap(state: &State, query: &TransferQuery, first: u64, last: u64) -> Option<Timestamp> {
    let (since_ms, until_ms) = (query.since.map_or(0, to_ms), query.until.map_or(u64::MAX, to_ms));
    let (mut expected, mut previous_ms, mut end_ms) = (first, 0, None);
    for (id, row) in state.transfers.range(TransferId(first)..) {
        if id.0 != expected && row.stored_ms >= since_ms && previous_ms < until_ms {
            end_ms = Some(row.stored_ms);
        }
        if id.0 >= last {
            return end_ms.map(from_ms);
        }
        (expected, previous_ms) = (id.0 + 1, row.stored_ms);
    }
    // No row follows the gap until the first transfer after a restore.
    if expected <= state.last_transfer().0 && previous_ms < until_ms {
        let restored_ms = recovery::restore_points(state).last().map(|point| point.restored_ms);
        let gap_end_ms = restored_ms.filter(|at_ms| *at_ms >= previous_ms).unwrap_or(state.clock_ms());
        end_ms = Some(gap_end_ms).filter(|at_ms| *at_ms >= since_ms).or(end_ms);
    }
    end_ms.map(from_ms)
}

/// The columns of the CSV export. New ones are added at the end, because spreadsheets refer to them by position.
pub const COLUMNS: [&str; 14] = [
    "transfer",
    "account",
    "path",
    "bytes",
    "state",
    "received",
    "ended",
    "protocol",
    "remote",
    "sha256",
    "failure",
    "undelivered",
    "undelivered_reason",
    "login",
];

pub fn cells(row: TransferView) -> [String; 14] {
    [
        row.id.to_string(),
        row.account,
        row.path,
        row.size_bytes.to_string(),
        row.state,
        row.stored_at.to_string(),
        row.ended_at.map_or_else(String::new, |at| at.to_string()),
        row.protocol,
        row.remote,
        row.sha256,
        row.failure.unwrap_or_default(),
        row.undelivered.unwrap_or_default(),
        row.undelivered_reason.unwrap_or_default(),
        row.login.unwrap_or_default(),
    ]
}
