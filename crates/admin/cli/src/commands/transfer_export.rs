//! `flotilla transfer export`

use std::path::Path;

use anyhow::Result;
use flotilla_api::spreadsheet::{BYTE_ORDER_MARK, write_csv};
use flotilla_api::transfer_columns::{COLUMNS, cells};
use flotilla_api::{RecordGap, RecordGapCause, TransferExport, TransferQuery, TransferView};
use flotilla_client::Client;

use super::call;
use crate::exit::{CHECK_FAILED, coded};
use crate::export::{self, ExportWriter};
use crate::list::ExportColumns;
use crate::output::{Format, remark};

pub(super) const IN_LISTS: ExportColumns<TransferView> = ExportColumns {
    names: &COLUMNS,
    cells: |row| cells(row.clone()).into(),
    added_fields: &["values", "delivery_counts", "member_of"],
};

pub(super) async fn run(client: &Client, mut query: TransferQuery, out: Option<&Path>, format: Format) -> Result<()> {
    let has_start = query.since.is_some() || query.cursor.is_some();
    let mut gaps = Vec::new();
    let is_continued = query.cursor.is_some();
    export::write(out, async |writer: &mut ExportWriter| {
        let mut is_first = true;
        loop {
            let part = next_part(client, &query).await?;
            RecordGap::gather(&mut gaps, gaps_of(&part));
            let count = part.items.len();
            writer.add(&lines(part.items, format, std::mem::take(&mut is_first))?, count)?;
            query.cursor = part.next_cursor;
            if query.cursor.is_none() {
                return Ok(());
            }
        }
    })
    .await?;
    if is_continued {
        remark("--after omits later changes of earlier transfers: export those that were unfinished again");
    }
    export::report_gaps(&gaps, has_start)
}

/// A node without a history reports only the time.
fn gaps_of(part: &TransferExport) -> Vec<RecordGap> {
    let Some(until) = part.incomplete_until.filter(|_| part.gaps.is_empty()) else { return part.gaps.clone() };
    let detail = format!("the log no longer has all transfers that were stored up to {until}");
    vec![RecordGap { cause: RecordGapCause::BeforeHistory, since: None, until: Some(until), segment: None, detail }]
}

async fn next_part(client: &Client, query: &TransferQuery) -> Result<TransferExport> {
    match client.export_transfers(query).await {
        // An older node reads `export` as the id of a transfer.
        Err(error) if error.problem().is_some_and(|problem| problem.field.as_deref() == Some("path")) => Err(coded(
            CHECK_FAILED,
            "nodes before release 0.10 cannot export transfers: use 'flotilla transfer list --limit all --csv'",
        )),
        answer => call(answer),
    }
}

fn lines(rows: Vec<TransferView>, format: Format, is_first: bool) -> Result<Vec<u8>> {
    let mut lines = Vec::new();
    if format == Format::Json {
        for row in rows {
            serde_json::to_writer(&mut lines, &row)?;
            lines.push(b'\n');
        }
        return Ok(lines);
    }
    if is_first {
        lines.extend(BYTE_ORDER_MARK.as_bytes());
        write_csv(&mut lines, [COLUMNS.map(str::to_owned)])?;
    }
    write_csv(&mut lines, rows.into_iter().map(cells))?;
    Ok(lines)
}
