//! `flotilla encryption`

use std::time::{Duration, Instant};

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::{DataKeyState, DataKeyView, EncryptionView, StoredAmount, to_ms};
use flotilla_client::Client;
use flotilla_clock::now_ms;

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, UNAVAILABLE, code_of, coded};
use crate::output::{Format, answer, bytes, list, printable, table};
use crate::progress::Progress;

#[derive(Debug, Subcommand)]
pub(crate) enum EncryptionCommand {
    /// Show whether encryption is on, the data keys, and what is left to convert.
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        waiting: ConversionWaitArguments,
    },
    /// Switch encryption on, permanently. The nodes convert what is stored, at the rate of `Files.repairRate`.
    Enable {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        waiting: ConversionWaitArguments,
    },
    /// Add a data key, which encrypts all new data. Stored data keeps its key.
    Rotate {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Convert the data of a former key to the current one, then forget the key.
    Retire {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The number of the key, as `encryption status` shows it.
        number: u32,
        #[command(flatten)]
        waiting: ConversionWaitArguments,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ConversionWaitArguments {
    /// Wait until everything is converted, retiring keys are forgotten, and the old copies are erased.
    #[arg(long)]
    wait: bool,
    /// How long to wait, in seconds or with a unit, such as 12h. After a timeout the work continues.
    #[arg(long, default_value_t = 3_600, requires = "wait", value_parser = units::seconds::<1, 2_592_000>)]
    timeout: u64,
}

const POLL: Duration = Duration::from_millis(500);
/// Limits the lines of progress in a log.
const TELL_EVERY: Duration = Duration::from_secs(5);
const HOUR_MS: u64 = 3_600_000;

pub(super) async fn run(command: EncryptionCommand, format: Format) -> Result<()> {
    use EncryptionCommand::{Enable, Retire, Rotate, Status};
    let (Status { connection, .. } | Enable { connection, .. } | Rotate { connection } | Retire { connection, .. }) =
        &command;
    let client = connect(connection)?;
    let (view, waiting) = match &command {
        Status { waiting, .. } => (client.encryption().await, Some(waiting)),
        Enable { waiting, .. } => (client.enable_encryption().await, Some(waiting)),
        Rotate { .. } => (client.rotate_data_key().await, None),
        Retire { number, waiting, .. } => (client.retire_data_key(*number).await, Some(waiting)),
    };
    let mut view = call(view)?;
    if let Some(waiting) = waiting.filter(|waiting| waiting.wait) {
        view = finished(&client, view, Duration::from_secs(waiting.timeout)).await?;
    }
    answer(format, &view, shown)
}

/// Continues while the cluster is unavailable, because a conversion can outlast a failover.
async fn finished(client: &Client, mut view: EncryptionView, patience: Duration) -> Result<EncryptionView> {
    if !view.is_on {
        return Err(coded(CHECK_FAILED, "encryption is off, so there is nothing to wait for"));
    }
    let started = Instant::now();
    let progress = Progress::with_lines();
    let mut told = None::<(Instant, String)>;
    let mut outage = None;
    while !view.is_finished {
        let left = pending(&view).into_iter().chain(outage.take()).collect::<Vec<_>>().join("; ");
        if started.elapsed() >= patience {
            let advice = "the work continues: follow it with 'flotilla encryption status --wait'";
            return Err(coded(CHECK_FAILED, format!("not finished after {} s: {left}\n{advice}", patience.as_secs())));
        }
        if told.as_ref().is_none_or(|(at, text)| at.elapsed() >= TELL_EVERY && *text != left) {
            progress.say(&printable(&left));
            told = Some((Instant::now(), left));
        }
        tokio::time::sleep(POLL).await;
        match call(client.encryption().await) {
            Ok(latest) => view = latest,
            Err(error) if code_of(&error) == UNAVAILABLE => outage = Some(error.to_string()),
            Err(error) => return Err(error),
        }
    }
    Ok(view)
}

fn amount(StoredAmount { contents, bytes: size, events }: StoredAmount) -> String {
    format!(
        "{contents} contents ({}) and the data of {events} event{}",
        bytes(size),
        if events == 1 { "" } else { "s" }
    )
}

/// The unfinished work, and its obstacles.
fn pending(view: &EncryptionView) -> Vec<String> {
    let mut lines = Vec::new();
    if !view.left_to_convert.is_empty() {
        lines.push(format!("left to convert: {}", amount(view.left_to_convert)));
    }
    for key in view.keys.iter().filter(|key| key.state == DataKeyState::Retiring) {
        lines.push(match key.unreleased_by.as_slice() {
            [] => format!("data key {} is retiring", key.number),
            nodes => {
                format!("data key {} is retiring; transfers may still use it on nodes {}", key.number, list(nodes))
            }
        });
    }
    if view.is_erasure_pending {
        lines.push("old copies are not erased yet".to_owned());
    }
    lines.extend(view.obstacles.iter().cloned());
    lines
}

fn row(key: &DataKeyView) -> [String; 7] {
    let age = match now_ms().saturating_sub(to_ms(key.created_at)) / HOUR_MS {
        hours @ ..48 => format!("{hours} h"),
        hours => format!("{} days", hours / 24),
    };
    let number = key.number.to_string();
    let state = key.state.name().to_owned();
    let stored = key.stored;
    let created = format!("{:.0}", key.created_at);
    [number, state, created, age, stored.contents.to_string(), bytes(stored.bytes), stored.events.to_string()]
}

fn shown(view: &EncryptionView) -> String {
    let clear = if view.clear.is_empty() { "nothing".to_owned() } else { amount(view.clear) };
    if !view.is_on {
        return format!("encryption is off: switch it on with 'flotilla encryption enable'\nunencrypted: {clear}");
    }
    let keys = table(["key", "state", "created", "age", "contents", "size", "events"], view.keys.iter().map(row));
    let mut lines = vec!["encryption is on".to_owned(), keys, format!("unencrypted: {clear}")];
    lines.extend(pending(view));
    lines.join("\n")
}
