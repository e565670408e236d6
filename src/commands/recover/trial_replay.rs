//! Replays the survivor's log in a child process first.
//!
//! An entry that overflows the stack or exhausts memory kills its process without an error message. The child prints the index of each
//! entry before applying it, so the parent can report which entry crashed.

use std::io::{self, Write};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use flotilla_cli::program::RecoverArguments;
use flotilla_cli::progress::Progress;
use flotilla_node::setup::rehearse_replay;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::{Instant, interval_at};

/// An entry that hangs shows up as an index that does not change.
const REPORT_EVERY: Duration = Duration::from_secs(10);

/// Runs in the child process.
pub(super) async fn perform(arguments: &RecoverArguments) -> Result<()> {
    // The parent reports the panic when it applies the same entry.
    std::panic::set_hook(Box::new(|_| {}));
    let survivor = arguments.survivor.clone();
    let stop_before = arguments.stop_before;
    // A runtime thread has the same stack size as the thread on which a node applies entries.
    let work = move || rehearse_replay(&survivor, stop_before, &mut |index| drop(writeln!(io::stdout(), "{index}")));
    Ok(tokio::task::spawn_blocking(work).await?)
}

/// Starts the child process and waits for it to exit.
pub(super) async fn watch(arguments: &RecoverArguments) -> Result<()> {
    let mut command = Command::new(std::env::current_exe().context("cannot find this program's executable")?);
    command.args(["recover", "--rehearse", "--name", &arguments.place.name]);
    command.args(arguments.stop_before.map(|index| format!("--stop-before={index}")));
    command.arg("--").arg(&arguments.survivor);
    follow(command).await
}

async fn follow(mut command: Command) -> Result<()> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().context("cannot start a process that applies the log")?;
    let mut lines = BufReader::new(child.stdout.take().context("the process has no output")?).lines();
    let progress = Progress::with_lines();
    let mut reports = interval_at(Instant::now() + REPORT_EVERY, REPORT_EVERY);
    let mut entry: Option<String> = None;
    loop {
        tokio::select! {
            line = lines.next_line() => match line? {
                Some(index) => entry = Some(index),
                None => break,
            },
            _ = reports.tick() => match &entry {
                Some(index) => progress.say(&format!("applying log entry {index}")),
                None => progress.say("reading the snapshot"),
            },
        }
    }
    let status = child.wait().await?;
    match entry {
        _ if status.success() => Ok(()),
        Some(index) => bail!(
            "log entry {index} crashes the process that applies it ({status}); unless this host has less memory than the nodes had, leave out this entry and all later ones with --stop-before {index}"
        ),
        None => bail!(
            "reading the snapshot crashes the process ({status}); use a host with more memory, the folder of another node, or a backup"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn ending(script: &str) -> Result<()> {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        follow(command).await
    }

    #[tokio::test]
    async fn the_error_names_the_entry_that_crashed_the_process() {
        ending("echo 6; echo 7").await.unwrap();
        let killed = ending("echo 6; echo 7; kill -KILL $$").await.unwrap_err().to_string();
        assert!(killed.contains("SIGKILL") && killed.ends_with("--stop-before 7"), "{killed}");
        let early = ending("kill -KILL $$").await.unwrap_err().to_string();
        assert!(early.contains("snapshot") && !early.contains("--stop-before"), "{early}");
    }
}
