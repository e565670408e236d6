//! `flotilla queue list`

use anyhow::Result;
use flotilla_api::{EventQuery, EventView, wording};
use flotilla_client::Client;

use super::arguments::FilterArguments;
use super::{call, select};
use crate::cli::WatchArguments;
use crate::list::ListArguments;
use crate::output::{Format, Table, or_dash};

pub(super) async fn run(
    client: &Client,
    filter: &FilterArguments,
    list: &ListArguments,
    watch: &WatchArguments,
    format: Format,
) -> Result<()> {
    let fetch = async |cursor: Option<u64>, size: usize| {
        let page = call(client.events(&EventQuery { cursor, limit: Some(size), ..select::query(filter) }).await)?;
        anyhow::Ok((page.items, page.next_cursor))
    };
    let ask = async || list.collect(table_of, &fetch).await;
    list.show(watch, format, client, ask, |page| page.text(table_of)).await
}

fn table_of(rows: &[EventView]) -> Table {
    let line = |row: &EventView| {
        [
            row.id.to_string(),
            wording::event_state(&row.state).to_owned(),
            row.state_at.to_string(),
            row.account.clone(),
            row.kind.clone(),
            or_dash(row.path.as_ref().or(row.ordering_key.as_ref())),
            row.attempt.to_string(),
            row.failures.to_string(),
            or_dash(row.leased_to),
            or_dash(
                row.hold.as_ref().map(crate::commands::transfer_holds::reason_in_full).or_else(|| row.reason.clone()),
            ),
        ]
    };
    let header =
        ["id", "state", "since/until", "account", "kind", "path/key", "attempts", "failures", "node", "reason"];
    Table::new(header, rows.iter().map(line))
}
