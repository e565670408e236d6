//! `flotilla servers`

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Subcommand;
use flotilla_client::Client;
use flotilla_client::api::{LeavingView, NodeId, ServerView, ServersImport, ServersPlan};
use flotilla_config::servers::{Server, render};

use super::call;
use super::member::member;
use crate::cli::{ConnectionArguments, NodeName, WatchArguments, exit_codes, units};
use crate::connection::connect;
use crate::exit::{UNAVAILABLE, coded};
use crate::output::{Format, answer, list, print, table};
use crate::progress::Progress;
use crate::saved_text::read_text;
use crate::watch;

#[derive(Debug, Subcommand)]
pub(crate) enum ServersCommand {
    /// Show the members in order of promotion.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
    },
    /// Let a host join by hand: one that was given the cluster secret and the CAs. It then runs `join --by-hand`.
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Its name, as `join --name` will have it.
        host: String,
        /// How long it may take until it joins, in seconds or with a unit: 12h.
        #[arg(long, default_value_t = 86_400, value_parser = units::seconds::<60, 604_800>)]
        lifetime: u64,
    },
    /// Take a member out of the cluster for good.
    #[command(after_help = exit_codes::SERVERS_REMOVE)]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The member, named by its id or its host.
        node: NodeName,
        /// First have others take over what it has: its contents are copied, its work ends. Without it a member that alone
        /// holds some contents is refused, and other nodes restart its work.
        #[arg(long)]
        wait: bool,
        /// How long to wait for that, in seconds or with a unit, such as 30m. Then the member keeps leaving: repeat the command, or `servers keep`.
        #[arg(long, default_value_t = 3_600, requires = "wait", value_parser = units::seconds::<1, 604_800>)]
        timeout: u64,
    },
    /// Keep a node that `remove --wait` has started to remove.
    Keep {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The member, named by its id or its host.
        node: NodeName,
    },
    /// Put a member at a place of the order of promotion.
    Move {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The member, named by its id or its host.
        node: NodeName,
        /// 1: first to be promoted.
        #[arg(value_parser = clap::value_parser!(u32).range(1..=1000))]
        place: u32,
    },
    /// Write the list in the form of the `servers` file: host TAB admin URL, the primary by preference first.
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// File to write instead of standard output.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Bring the members into the order of a `servers` file.
    #[command(after_help = exit_codes::IMPORT)]
    Import {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The file; `-` reads standard input.
        file: PathBuf,
        /// Remove members that the file leaves out; without it such a file is refused.
        #[arg(long)]
        remove_missing: bool,
        /// Show what would be done.
        #[arg(long)]
        dry_run: bool,
    },
}

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Far more than a `servers` file has.
const FILE_MAX_BYTES: u64 = 1 << 20;

pub(super) async fn run(command: ServersCommand, format: Format) -> Result<()> {
    match command {
        ServersCommand::List { connection, watch } => {
            let client = connect(&connection)?;
            watch::show(&watch, format, &client, async || call(client.servers().await), |rows| rows_text(rows)).await
        }
        ServersCommand::Add { connection, host, lifetime } => {
            let invited = call(connect(&connection)?.invite_server(&host, Some(lifetime)).await)?;
            answer(format, &invited, |invited| {
                format!(
                    "{} may join by hand until {}. On that host, with the cluster secret and the CAs imported:\n  \
                     flotilla join --by-hand --name {} --primary {}",
                    invited.host, invited.expires_at, invited.host, invited.url
                )
            })
        }
        ServersCommand::Remove { connection, node, wait, timeout } => {
            let client = connect(&connection)?;
            let node = member(&client, &node).await?;
            if wait {
                taken_over(&client, node, Duration::from_secs(timeout)).await?;
            }
            let done = call(client.remove_server(node).await)?;
            answer(format, &done, |_| format!("node {node} was removed; its process ends by itself"))
        }
        ServersCommand::Keep { connection, node } => {
            let client = connect(&connection)?;
            let node = member(&client, &node).await?;
            let done = call(client.set_server_leaving(node, false).await)?;
            answer(format, &done, |_| format!("node {node} stays a member"))
        }
        ServersCommand::Move { connection, node, place } => {
            let client = connect(&connection)?;
            call(client.move_server(member(&client, &node).await?, place - 1).await)?;
            show(&client, format).await
        }
        ServersCommand::Export { connection, out } => export(&connect(&connection)?, out.as_deref(), format).await,
        ServersCommand::Import { connection, file, remove_missing, dry_run } => {
            let import = ServersImport { text: read_text(&file, FILE_MAX_BYTES)?.to_string(), remove_missing, dry_run };
            let plan = call(connect(&connection)?.import_servers(&import).await)?;
            answer(format, &plan, |plan| planned(plan, dry_run))
        }
    }
}

/// Waits until others have all that the member has.
async fn taken_over(client: &Client, node: NodeId, patience: Duration) -> Result<()> {
    call(client.set_server_leaving(node, true).await)?;
    let until = Instant::now() + patience;
    let mut told = None;
    let progress = Progress::new();
    loop {
        // Somebody else has removed it: what follows says so.
        let Some(left) = left_on(&call(client.servers().await)?, node)? else { return Ok(()) };
        let count = (left.contents, left.events);
        if count == (0, 0) {
            return Ok(());
        }
        let text = format!("node {node}: {} contents to be copied, {} events in work", left.contents, left.events);
        if Instant::now() >= until {
            return Err(coded(
                UNAVAILABLE,
                format!("after {patience:?}, {text}; the node keeps leaving; to stop that: 'servers keep {node}'"),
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
    // To remove it all the same would go against whoever keeps it.
    let left = row.leaving.with_context(|| {
        format!("node {node} is kept and was not removed: somebody has said 'servers keep {node}' meanwhile")
    })?;
    Ok(Some(left))
}

async fn show(client: &Client, format: Format) -> Result<()> {
    answer(format, &call(client.servers().await)?, |rows| rows_text(rows))
}

fn rows_text(rows: &[ServerView]) -> String {
    let line = |row: &ServerView| {
        let leaving = |left: LeavingView| {
            format!("leaving: {} contents to be copied, {} events in work", left.contents, left.events)
        };
        let state = row.leaving.map(leaving).unwrap_or_default();
        [(row.position + 1).to_string(), row.node.to_string(), row.host.clone(), row.admin_url.clone(), state]
    };
    table(["place", "node", "host", "admin URL", ""], rows.iter().map(line))
}

async fn export(client: &Client, out: Option<&Path>, format: Format) -> Result<()> {
    let rows = call(client.servers().await)?;
    let server = |row: &ServerView| Server { host: row.host.clone(), admin_url: row.admin_url.clone() };
    let text = render(&rows.iter().map(server).collect::<Vec<_>>());
    let Some(out) = out else {
        return if format == Format::Text { print(&text) } else { answer(format, &rows, |_| String::new()) };
    };
    std::fs::write(out, text).with_context(|| format!("cannot write {}", out.display()))?;
    answer(format, &rows, |rows| format!("{} servers written to {}", rows.len(), out.display()))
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
        text += "\nIt was so already.";
    }
    text
}

#[cfg(test)]
mod tests {
    use flotilla_client::api::from_ms;

    use super::*;

    #[test]
    fn a_member_that_somebody_keeps_is_not_waited_for() {
        let left = LeavingView { since: from_ms(1), contents: 2, events: 0 };
        let row = |node, leaving| ServerView {
            position: 0,
            node: NodeId(node),
            host: "a".to_owned(),
            admin_url: "https://a:8444".to_owned(),
            leaving,
        };
        let rows = [row(1, None), row(2, Some(left))];
        assert!(left_on(&rows, NodeId(2)).unwrap().is_some_and(|left| left.contents == 2));
        assert!(left_on(&rows, NodeId(3)).unwrap().is_none(), "removed by somebody else");
        let kept = left_on(&rows, NodeId(1)).unwrap_err().to_string();
        assert!(kept.contains("node 1 is kept"), "{kept}");
    }
}
