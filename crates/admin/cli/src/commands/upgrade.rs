//! `flotilla upgrade`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{OlderNode, UpgradeView};

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::output::{Format, answer};
use crate::watch;

#[derive(Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Show each node's release, and the features that become available when the upgrade finishes.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
    },
    /// Enable the features of the new release. Afterwards you cannot go back to the previous release.
    Finish {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
}

pub(super) async fn run(command: UpgradeCommand, format: Format) -> Result<()> {
    match command {
        UpgradeCommand::Show { connection, watch } => {
            let client = connect(&connection)?;
            watch::show(&watch, format, &client, async || call(client.upgrade().await), shown).await
        }
        UpgradeCommand::Finish { connection } => {
            let view = call(connect(&connection)?.finish_upgrade().await)?;
            answer(format, &view, shown)
        }
    }
}

fn shown(view: &UpgradeView) -> String {
    let formats = &view.formats;
    let mut lines = vec![match view.is_finished {
        true => format!("no upgrade is under way: all features of {formats} can be used"),
        false => format!(
            "the cluster uses the formats of {formats}, so nodes can go back to that release unless they are isolated"
        ),
    }];
    lines.extend(view.older_nodes.iter().map(|OlderNode { node, name, version }| match version.as_str() {
        "" => format!("node {node} ({name}) has not started yet"),
        version => format!("node {node} ({name}) runs {version}: upgrade it"),
    }));
    if !view.is_finished && view.older_nodes.is_empty() {
        lines.push("all nodes are upgraded: run 'flotilla upgrade finish' to complete the upgrade".to_owned());
    }
    if let Some(time) = view.finishes_at {
        lines.push(format!("it will finish automatically at {time:.0}"));
    }
    lines.extend(view.waiting_features.iter().map(|feature| format!("not yet available: {feature}")));
    lines.join("\n")
}
