//! `flotilla queue lanes`

use std::cmp::Reverse;

use anyhow::Result;
use flotilla_api::{LaneQuery, LaneView};
use flotilla_client::Client;

use super::call;
use crate::cli::WatchArguments;
use crate::list::{ListArguments, ListPage, PAGE_ROWS};
use crate::output::{Format, Table};

const ROWS_SHOWN: usize = 50;

pub(super) async fn run(
    client: &Client,
    all: bool,
    mut list: ListArguments,
    watch: &WatchArguments,
    format: Format,
) -> Result<()> {
    list.limit_table(format, ROWS_SHOWN);
    let ask = async || list.select(collect(client, all).await?, table_of);
    list.show(watch, format, client, ask, text).await
}

/// Collects the lanes that have events or are paused, or all lanes, longest first.
async fn collect(client: &Client, all: bool) -> Result<Vec<LaneView>> {
    let mut lanes = if all {
        pages(client, LaneQuery::default()).await?
    } else {
        let mut lanes = pages(client, LaneQuery { has_events: Some(true), ..LaneQuery::default() }).await?;
        let paused = LaneQuery { has_events: Some(false), is_paused: Some(true), ..LaneQuery::default() };
        lanes.extend(pages(client, paused).await?);
        lanes
    };
    lanes.sort_by_key(|lane| (Reverse(depth(lane)), lane.name.clone()));
    Ok(lanes)
}

async fn pages(client: &Client, mut query: LaneQuery) -> Result<Vec<LaneView>> {
    query.limit = Some(PAGE_ROWS);
    let mut lanes = Vec::new();
    loop {
        let page = call(client.lanes(&query).await)?;
        lanes.extend(page.items);
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(lanes);
        }
    }
}

fn depth(lane: &LaneView) -> u64 {
    lane.ready + lane.waiting + lane.blocked + lane.leased + lane.held + lane.dead + lane.outcome_unknown
}

fn text(page: &ListPage<LaneView>) -> String {
    let remaining = page.remaining.filter(|count| *count > 0);
    let more = remaining.map(|count| format!("\n\n{count} more: --limit {}", page.items.len() + count));
    table_of(&page.items).followed_by(more.unwrap_or_default()).to_string()
}

fn table_of(lanes: &[LaneView]) -> Table {
    let line = |lane: &LaneView| {
        [
            lane.name.clone(),
            lane.weight.to_string(),
            if lane.is_paused { "paused".to_owned() } else { "open".to_owned() },
            lane.ready.to_string(),
            lane.waiting.to_string(),
            lane.blocked.to_string(),
            lane.leased.to_string(),
            lane.held.to_string(),
            lane.dead.to_string(),
            lane.outcome_unknown.to_string(),
            format!("{:.1} s", lane.oldest_ready_age_ms as f64 / 1000.0),
            lane.completed_total.to_string(),
        ]
    };
    let header = [
        "lane",
        "weight",
        "state",
        "ready",
        "waiting",
        "blocked",
        "in progress",
        "held",
        "failed",
        "unknown",
        "oldest ready",
        "completed",
    ];
    Table::new(header, lanes.iter().map(line))
}

pub(super) fn one(lane: &LaneView) -> String {
    let numbers: [(&str, u64); 14] = [
        ("ready", lane.ready),
        ("waiting", lane.waiting),
        ("blocked", lane.blocked),
        ("in progress", lane.leased),
        ("held", lane.held),
        ("failed", lane.dead),
        ("outcome unknown", lane.outcome_unknown),
        ("published", lane.published_total),
        ("completed", lane.completed_total),
        ("retried", lane.retried_total),
        ("failed in total", lane.failed_total),
        ("discarded", lane.discarded_total),
        ("expired", lane.expired_total),
        ("cancelled", lane.cancelled_total),
    ];
    let state = if lane.is_paused { "paused" } else { "open" };
    let oldest_s = lane.oldest_ready_age_ms as f64 / 1000.0;
    let mut text =
        format!("lane              {}, weight {}, {state}\noldest ready      {oldest_s:.1} s", lane.name, lane.weight);
    for (name, number) in numbers {
        text.push_str(&format!("\n{name:<18}{number}"));
    }
    text
}
