//! `flotilla zones`

use anyhow::Result;
use clap::Args;
use flotilla_api::{ZoneView, ZonesView};

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::output::{Format, bytes, list, table};
use crate::watch;

#[derive(Debug, Args)]
pub(crate) struct ZonesArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    #[command(flatten)]
    pub(crate) watch: WatchArguments,
}

pub(super) async fn run(arguments: &ZonesArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    watch::show(&arguments.watch, format, &client, async || call(client.zones().await), text).await
}

fn text(view: &ZonesView) -> String {
    if view.zones.is_empty() {
        return "no node has a zone; set one with 'flotilla node set-zone NODE ZONE'".to_owned();
    }
    let present = |zone: &ZoneView| {
        let running = if_current(view, format!("{} of {}", zone.running_nodes.len(), zone.nodes.len()));
        [zone.name.clone(), list(&zone.nodes), running, zone.votes.to_string()]
    };
    let header = ["if lost now", "survived", "majority", "files unavailable", "uploads", "room for the repair"];
    let mut lines = vec![
        table(["zone", "nodes", "running", "votes"], view.zones.iter().map(present)),
        table(header, view.zones.iter().map(|zone| if_lost(view, zone))),
        format!("uploads now: {}", view.uploads.in_words()),
    ];
    for problem in &view.problems {
        lines.push(format!("{:<8} {}\n{:9}fix: {}", problem.level.name(), problem.detail, "", problem.remedy));
    }
    lines.join("\n")
}

/// Hides the figures of a node that is cut off, because they are outdated.
fn if_current(view: &ZonesView, figure: String) -> String {
    if view.is_current { figure } else { "unknown".to_owned() }
}

fn if_lost(view: &ZonesView, zone: &ZoneView) -> [String; 6] {
    let loss = &zone.if_lost;
    let needed = view.majority_votes;
    let free = loss.free_bytes.map_or_else(|| "unknown".to_owned(), bytes);
    [
        zone.name.clone(),
        loss.survives.name().to_owned(),
        if_current(view, format!("{} ({} left, {needed} needed)", loss.has_majority.name(), loss.votes_left)),
        if_current(view, format!("{} ({})", loss.unavailable_contents, bytes(loss.unavailable_bytes))),
        loss.uploads.in_words().to_owned(),
        if_current(
            view,
            format!("{} ({} to copy, {free} free in all)", loss.has_room.name(), bytes(loss.repair_bytes)),
        ),
    ]
}
