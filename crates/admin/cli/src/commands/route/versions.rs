//! `versions`, `diff` and `restore` of `flotilla route` and `flotilla schedule`.

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{RouteVersionView, RouteVersionsQuery};
use flotilla_client::Client;
use serde_json::json;

use super::shared::saved_text;
use crate::commands::call;
use crate::output::{Format, answer, or_dash, table};

/// The arguments that name one route.
pub(crate) trait NamesRoute: Args {
    fn client(&self) -> Result<Client>;
    fn route(&self) -> RouteVersionsQuery;
}

#[derive(Debug, Subcommand)]
pub(crate) enum VersionCommand<T: NamesRoute> {
    /// Show the saved versions, newest first.
    Versions {
        #[command(flatten)]
        which: T,
    },
    /// Show the difference between two versions. Webhook keys are not compared.
    Diff {
        #[command(flatten)]
        which: T,
        /// The first version. [default: the one before the second]
        #[arg(long, value_name = "VERSION")]
        from: Option<u64>,
        /// The second version. [default: the newest]
        #[arg(long, value_name = "VERSION")]
        to: Option<u64>,
    },
    /// Save an earlier version again, also after a removal.
    Restore {
        #[command(flatten)]
        which: T,
        /// The version to bring back.
        #[arg(long, value_name = "VERSION")]
        to: u64,
    },
}

async fn versions(which: &impl NamesRoute) -> Result<Vec<RouteVersionView>> {
    let versions = call(which.client()?.route_versions(&which.route()).await)?;
    ensure!(!versions.is_empty(), "there is no such route or schedule, and no version of it is kept");
    Ok(versions)
}

fn line(row: &RouteVersionView) -> [String; 5] {
    let kinds: Vec<_> = row.steps.iter().map(|step| step.as_change().kind()).collect();
    let state = if row.is_in_use { "in use" } else { "-" };
    let saved = or_dash(row.saved_at.map(|at| format!("{at:.0}")));
    [row.version.to_string(), state.to_owned(), saved, or_dash(row.saved_by.as_ref()), kinds.join(", ")]
}

pub(in crate::commands) async fn run<T: NamesRoute>(command: VersionCommand<T>, format: Format) -> Result<()> {
    match command {
        VersionCommand::Versions { which } => answer(format, &versions(&which).await?, |rows| {
            table(["version", "state", "saved", "by", "steps"], rows.iter().map(line))
        }),
        VersionCommand::Diff { which, from, to } => {
            let rows = versions(&which).await?;
            let position = |version: u64| {
                rows.iter()
                    .position(|row| row.version == version)
                    .with_context(|| format!("version {version} is not kept"))
            };
            let new = to.map_or(Ok(0), position)?;
            let old = rows.get(from.map_or(Ok(new + 1), position)?).context("no earlier version is kept")?;
            let from = old.version;
            let to = rows[new].version;
            let lines = old.difference(&rows[new]);
            let is_equal = lines.iter().all(|line| line.starts_with(' '));
            let verdict = if is_equal { ": no differences; webhook keys are not compared" } else { "" };
            let found =
                json!({"from": from, "to": to, "lines": lines, "is_equal": is_equal, "not_compared": ["webhook keys"]});
            answer(format, &found, |_| format!("from version {from} to version {to}{verdict}\n{}", lines.join("\n")))
        }
        VersionCommand::Restore { which, to } => {
            let saved = call(which.client()?.restore_route(&which.route(), to).await)?;
            answer(format, &saved, |saved| {
                format!("version {to} is saved again as version {}{}", saved.version, saved_text(saved))
            })
        }
    }
}
