//! `flotilla node`

mod arguments;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_api::{ClusterNode, LeavingView, NodeId, ServerView, ServersImport, ServersPlan, ZoneChange, ZoneChanged};
use flotilla_client::Client;
use flotilla_config::servers::{Server, render};
use serde::Serialize;

pub(crate) use self::arguments::NodeCommand;
use super::call;
use super::member::member;
use crate::cli::NodeName;
use crate::connection::connect;
use crate::exit::{UNAVAILABLE, coded};
use crate::output::{Format, Table, answer, list, or_dash, print, remark};
use crate::progress::Progress;
use crate::saved_text::read_text;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Far larger than any `servers` file.
const FILE_MAX_BYTES: u64 = 1 << 20;

pub(super) async fn run(command: NodeCommand, format: Format) -> Result<()> {
    match command {
        NodeCommand::List { connection, watch, list } => {
            let client = connect(&connection)?;
            list.watch(&watch, format, &client, async || call(client.servers().await), table_of).await
        }
        NodeCommand::Show { connection, node } => show(&connect(&connection)?, &node, format).await,
        NodeCommand::Add { connection, host, lifetime } => {
            let client = connect(&connection)?;
            let has_zones = call(client.servers().await)?.iter().any(|row| row.zone.is_some());
            let zone = if has_zones { " --zone ZONE" } else { "" };
            let invited = call(client.invite_server(&host, Some(lifetime)).await)?;
            answer(format, &invited, |invited| {
                format!(
                    "{} may join by hand until {}. On that host, with the cluster secret and the CAs imported:\n  \
                     flotilla join --by-hand --name {} --primary {}{zone}",
                    invited.host, invited.expires_at, invited.host, invited.url
                )
            })
        }
        NodeCommand::Remove { connection, node, wait, timeout, never_promoted } => {
            let client = connect(&connection)?;
            let node = member(&client, &node).await?;
            if wait {
                warn(call(client.set_server_leaving(node, true).await)?.warning.as_deref());
                taken_over(&client, node, Duration::from_secs(timeout)).await?;
            }
            let removed = if never_promoted {
                client.remove_unpromoted_reserve(node).await
            } else {
                client.remove_server(node).await
            };
            let done = call(removed)?;
            warn(done.warning.as_deref());
            remark("the node's disk may still hold the cluster secret and files: protect or wipe it");
            answer(format, &done, |_| format!("node {node} was removed; its process will exit by itself"))
        }
        NodeCommand::Keep { connection, node } => {
            let client = connect(&connection)?;
            let node = member(&client, &node).await?;
            let done = call(client.set_server_leaving(node, false).await)?;
            warn(done.warning.as_deref());
            answer(format, &done, |_| format!("node {node} remains in the cluster"))
        }
        NodeCommand::Move { connection, node, place }
        | NodeCommand::Set { connection, node, place: Some(place), .. } => {
            let client = connect(&connection)?;
            call(client.move_server(member(&client, &node).await?, place - 1).await)?;
            answer(format, &call(client.servers().await)?, |rows| table_of(rows).to_string())
        }
        NodeCommand::SetZone { connection, node, zone, dry_run, .. }
        | NodeCommand::Set { connection, node, zone, dry_run, .. } => {
            let client = connect(&connection)?;
            let change = ZoneChange { zone: zone.as_ref().map(ToString::to_string), dry_run };
            let changed = call(client.set_server_zone(member(&client, &node).await?, &change).await)?;
            answer(format, &changed, |changed| zone_text(changed, dry_run))
        }
        NodeCommand::Export { connection, out } => export(&connect(&connection)?, out.as_deref(), format).await,
        NodeCommand::Import { connection, file, remove_missing, dry_run } => {
            let import = ServersImport { text: read_text(&file, FILE_MAX_BYTES)?.to_string(), remove_missing, dry_run };
            let plan = call(connect(&connection)?.import_servers(&import).await)?;
            warn(plan.warning.as_deref());
            answer(format, &plan, |plan| planned(plan, dry_run))
        }
    }
}

fn warn(warning: Option<&str>) {
    if let Some(warning) = warning {
        remark(&format!("WARNING: {warning}"));
    }
}

/// Waits until other nodes have taken over the leaving member's contents and work.
async fn taken_over(client: &Client, node: NodeId, patience: Duration) -> Result<()> {
    let until = Instant::now() + patience;
    let mut told = None;
    let progress = Progress::with_lines();
    loop {
        // Someone else has removed the member; the next request reports that.
        let Some(left) = left_on(&call(client.servers().await)?, node)? else { return Ok(()) };
        let count = (left.contents, left.events);
        if count == (0, 0) {
            return Ok(());
        }
        let text = format!("node {node}: {} contents to be copied, {} events in progress", left.contents, left.events);
        if Instant::now() >= until {
            return Err(coded(
                UNAVAILABLE,
                format!("after {patience:?}, {text}; the removal continues; to cancel it, run 'node keep {node}'"),
            ));
        }
        if told != Some(count) {
            progress.say(&text);
        }
        told = Some(count);
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// The contents and events that other nodes must still take over from a member; `None` once it is no longer a member.
fn left_on(rows: &[ServerView], node: NodeId) -> Result<Option<LeavingView>> {
    let Some(row) = rows.iter().find(|row| row.node == node) else { return Ok(None) };
    // Removing the member anyway would override the person who cancelled the removal.
    let left = row
        .leaving
        .with_context(|| format!("node {node} was not removed: someone ran 'node keep {node}' in the meantime"))?;
    Ok(Some(left))
}

/// The output of `node show`.
#[derive(Serialize)]
struct NodeDetails {
    #[serde(flatten)]
    row: ServerView,
    /// The node's row in `flotilla status`.
    status: Option<ClusterNode>,
}

async fn show(client: &Client, node: &NodeName, format: Format) -> Result<()> {
    let node = member(client, node).await?;
    let row = call(client.servers().await)?.into_iter().find(|row| row.node == node);
    let row = row.with_context(|| format!("there is no node {node}: see 'flotilla node list'"))?;
    let status = call(client.cluster().await)?.nodes.into_iter().find(|row| row.node == node);
    answer(format, &NodeDetails { row, status }, |NodeDetails { row, status }| {
        let mut lines = vec![
            ("node", row.node.to_string()),
            ("host", row.host.clone()),
            ("role", or_dash(status.as_ref().map(|status| status.role.name()))),
            ("zone", or_dash(row.zone.as_ref())),
            ("place", format!("{} in the promotion order", row.position + 1)),
            ("admin URL", row.admin_url.clone()),
            ("transfer URL", or_dash(status.as_ref().map(|status| &status.transfer_url))),
        ];
        lines.extend(row.leaving.map(|left| ("state", leaving(left))));
        lines
            .extend(status.as_ref().and_then(|status| Some(("not storing", status.store_fault.as_ref()?.to_string()))));
        lines.iter().map(|(name, text)| format!("{name:<13}{text}")).collect::<Vec<_>>().join("\n")
    })
}

fn leaving(left: LeavingView) -> String {
    format!("leaving: {} contents to be copied, {} events in progress", left.contents, left.events)
}

fn table_of(rows: &[ServerView]) -> Table {
    let line = |row: &ServerView| {
        let state = row.leaving.map(leaving).unwrap_or_default();
        let place = (row.position + 1).to_string();
        let zone = or_dash(row.zone.as_ref());
        [place, row.node.to_string(), row.host.clone(), zone, row.admin_url.clone(), state]
    };
    Table::new(["place", "node", "host", "zone", "admin URL", ""], rows.iter().map(line)).without_empty_zones()
}

fn zone_text(changed: &ZoneChanged, dry_run: bool) -> String {
    let words =
        |zone: &Option<String>| zone.as_ref().map_or_else(|| "no zone".to_owned(), |zone| format!("zone {zone}"));
    let mut lines = vec![if changed.zone == changed.previous_zone {
        format!("node {}: {}, as before", changed.node, words(&changed.zone))
    } else {
        format!("node {}: {} (before: {})", changed.node, words(&changed.zone), words(&changed.previous_zone))
    }];
    if changed.spans_zones {
        lines.push("The zone rules apply: each new file gets copies in two zones.".to_owned());
    }
    lines.extend(changed.warnings.iter().map(|warning| format!("WARNING: {warning}")));
    if dry_run {
        lines.push("Nothing was changed (--dry-run).".to_owned());
    }
    lines.join("\n")
}

async fn export(client: &Client, out: Option<&Path>, format: Format) -> Result<()> {
    let rows = call(client.servers().await)?;
    let server = |row: &ServerView| Server { host: row.host.clone(), admin_url: row.admin_url.clone() };
    let text = render(&rows.iter().map(server).collect::<Vec<_>>());
    let Some(out) = out else {
        return if format == Format::Text { print(&text) } else { answer(format, &rows, |_| String::new()) };
    };
    std::fs::write(out, text).with_context(|| format!("cannot write {}", out.display()))?;
    answer(format, &rows, |rows| format!("{} nodes written to {}", rows.len(), out.display()))
}

fn planned(plan: &ServersPlan, dry_run: bool) -> String {
    let mut text = format!("order of promotion: {}", list(&plan.order));
    if !plan.moved.is_empty() {
        text += &format!("\nmoved: {}", list(&plan.moved));
    }
    if !plan.removed.is_empty() {
        text += &format!("\nremoved: {}", list(&plan.removed));
    }
    if dry_run {
        text += "\nNothing was changed (--dry-run).";
    } else if plan.moved.is_empty() && plan.removed.is_empty() {
        text += "\nThe order was already correct.";
    }
    text
}

#[cfg(test)]
mod tests {
    use flotilla_api::from_ms;

    use super::*;

    #[test]
    fn waiting_stops_when_the_removal_is_cancelled() {
        let left = LeavingView { since: from_ms(1), contents: 2, events: 0 };
        let row = |node, leaving| ServerView {
            position: 0,
            node: NodeId(node),
            host: "a".to_owned(),
            admin_url: "https://a:8444".to_owned(),
            zone: None,
            leaving,
        };
        let rows = [row(1, None), row(2, Some(left))];
        assert!(left_on(&rows, NodeId(2)).unwrap().is_some_and(|left| left.contents == 2));
        assert!(left_on(&rows, NodeId(3)).unwrap().is_none(), "removed by somebody else");
        let kept = left_on(&rows, NodeId(1)).unwrap_err().to_string();
        assert!(kept.contains("node 1 was not removed"), "{kept}");
    }
}
