//! `logs/transfers/export`: the transfer log in parts, oldest first, and its columns as CSV.

use actix_web::web;
pub use flotilla_api::transfer_columns::{COLUMNS, cells};
use flotilla_api::{RecordGapCause, RecordPage, TransferExport, TransferQuery};
use flotilla_history::Order;

use super::checked_limit;
use super::transfer_filter::TransferFilter;
use super::transfers::page;
use crate::Admin;
use crate::error::ApiError;
use crate::records::Records;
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
    admin.read_records(state, move |records| part(records, &wanted, limit)).await.map(web::Json)
}

pub(super) fn part(records: Records<'_>, wanted: &TransferFilter, limit: usize) -> TransferExport {
    let RecordPage { items, next_cursor, gaps } = page(records, wanted, Order::OldestFirst, limit);
    let incomplete_until =
        gaps.iter().filter(|gap| gap.cause != RecordGapCause::Stopped).filter_map(|gap| gap.until).max();
    TransferExport { items, next_cursor, incomplete_until, gaps }
}
