//! `flotilla clock`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{ClockConfirmation, ClockView, to_ms};
use flotilla_client::Client;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer};
use crate::standard_input;

const DELIVERIES: &str = "The waiting deliveries then continue. \
    If this cluster was restored or promoted elsewhere, they would arrive twice: stop its nodes instead. ";
const FORWARD: &str = "Everything that expires in between is deleted, and cannot be brought back. \
    Guards forget the files whose period ends in between. \
    In an isolated copy, both happen only when the isolation ends. \
    Files that have arrived while the time was in doubt move forward with it.";
const BACK: &str = "Files, transfers, retries and sessions with later dates move back with it, and schedules continue from then. \
    A schedule that has already run for a later time is suspended: see 'flotilla schedule list', and resume it. \
    If you resume it before that time, it runs for that time again. \
    Guards hold the files whose twins they may have forgotten too early, until 'flotilla guard trust'. \
    The results of later deadlines are dropped, and do not return if this was a mistake. \
    The audit log keeps its dates, and so do events that an application has delayed.";

#[derive(Debug, Subcommand)]
pub(crate) enum ClockCommand {
    /// Show the cluster's time, and whether the nodes' clocks differ from it.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Confirm that the nodes' clocks are right, and set the cluster's time forward or back to theirs.
    Confirm {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(command: ClockCommand, format: Format) -> Result<()> {
    match command {
        ClockCommand::Show { connection } => answer(format, &call(connect(&connection)?.clock().await)?, shown),
        ClockCommand::Confirm { connection, yes } => confirm(&connect(&connection)?, yes, format).await,
    }
}

async fn confirm(client: &Client, yes: bool, format: Format) -> Result<()> {
    let before = call(client.clock().await)?;
    let time = before.time_of_clocks().unwrap_or(before.time);
    let effect = if time > before.time { FORWARD } else { BACK };
    let is_change = before.correction().is_some();
    if is_change && !yes {
        let warning = if before.holds_deliveries { DELIVERIES } else { "" };
        let question = format!("Set the cluster's time from {:.0} to {time:.0}? {warning}{effect}", before.time);
        standard_input::confirm(&question)?;
    }
    let after = call(client.confirm_clock(ClockConfirmation { time }).await)?;
    // The clocks may have been corrected since the first answer.
    let after_ms = to_ms(after.time);
    let has_moved = is_change && after_ms.abs_diff(to_ms(time)) < after_ms.abs_diff(to_ms(before.time));
    answer(format, &after, |after| match has_moved {
        true => format!("the cluster's time was {:.0}, and is now {:.0}\n{effect}", before.time, after.time),
        false => format!("nothing was changed: {}", shown(after)),
    })
}

fn shown(view: &ClockView) -> String {
    match (view.problem(), view.clocks_ahead_ms) {
        (Some(problem), _) => format!("{problem}\n{}", ClockView::REMEDY),
        (None, Some(_)) => format!("the cluster's time is {:.0}, and the clocks of most nodes agree", view.time),
        (None, None) => format!("the cluster's time is {:.0}; no majority of the nodes' clocks agrees", view.time),
    }
}
