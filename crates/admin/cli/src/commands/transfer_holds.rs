//! `flotilla transfer release` and `reject`, and the holds in the output of `list` and `show`.

use anyhow::{Result, bail};
use clap::Args;
use flotilla_api::{DecideRequest, EarlierFileView, HoldView, TransferView};

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer};
use crate::standard_input::confirm;

#[derive(Debug, Args)]
pub(crate) struct DecisionArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// The number of the transfer, as in `transfer list --state held`.
    id: u64,
    /// Your reason, for the audit log and the transfer. Partners do not see it.
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// Do not ask if the decision also covers the other files of the same run.
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn decide(arguments: DecisionArguments, is_release: bool, format: Format) -> Result<()> {
    let DecisionArguments { connection, id, comment, yes } = arguments;
    let (client, done_word) = (connect(&connection)?, if is_release { "released" } else { "rejected" });
    let transfer = call(client.transfer(id).await)?;
    let Some(hold) = transfer.open_hold() else {
        bail!("transfer {id} is not held: its state is '{}'", transfer.shown_state());
    };
    let others = call(client.event(hold.event).await)?.held_files.map_or(0, |files| files.count.saturating_sub(1));
    if others > 0 && !yes {
        confirm(&format!("Event {} holds {others} more files, which would be {done_word} too. Continue?", hold.event))?;
    }
    let request = DecideRequest { comment: comment.unwrap_or_default(), attempt: Some(hold.attempt) };
    let done = call(client.decide_event(hold.event, is_release, &request).await)?;
    let rest = if others > 0 { format!(", with {others} more files of event {}", hold.event) } else { String::new() };
    answer(format, &done, |_| format!("transfer {id} {done_word}{rest}"))
}

/// The reason of a hold, with its earlier file.
pub(super) fn reason_in_full(hold: &HoldView) -> String {
    let earlier = hold.earlier.as_ref().map(EarlierFileView::in_words);
    format!("{}{}", hold.reason, earlier.map(|file| format!("; earlier file: {file}")).unwrap_or_default())
}

/// The text below a list of transfers. Empty if none of them is held.
pub(super) fn footnotes(rows: &[TransferView]) -> String {
    let lines: String =
        rows.iter().filter_map(|row| Some(format!("\n{}: {}", row.id, reason_in_full(row.open_hold()?)))).collect();
    if lines.is_empty() { lines } else { format!("\n\nHeld:{lines}") }
}

/// The lines of `transfer show` about one hold.
pub(super) fn lines(hold: &HoldView) -> String {
    let decision = hold.decision.as_ref().map(|one| format!("{:<10}{} {}\n", one.outcome, one.at, one.in_words()));
    format!(
        "held      {} at step {}: {}\n{}",
        hold.since,
        hold.step + 1,
        reason_in_full(hold),
        decision.unwrap_or_default()
    )
}
