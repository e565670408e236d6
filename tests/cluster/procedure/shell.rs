//! The shell that runs the commands of a page, one after the other.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_base_port, wait_until};
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

use super::PAGE_PORTS;
use super::page::{Comparison, Example};
use crate::common::binary;

/// Longer than the pages' `status --wait 60`.
const DEADLINE: Duration = Duration::from_secs(90);
/// Words of commands whose output depends on background work. The test runs faster than a reader would, so it retries them.
const REPEATED: [&str; 7] = ["cat", "causes", "curl", "grep", "list", "show", "status"];

/// A shell in its own process group, so that the nodes are killed with it.
pub(super) struct Shell {
    process: Child,
    /// The first working folder. `$OUTPUTS` in the shell; it also holds the output of each command.
    folder: TempDir,
    /// Replaces [`PAGE_PORTS`] in each command.
    ports: String,
    comparison: Comparison,
    commands_run: usize,
}

impl Shell {
    /// Reserves the ports of `nodes` nodes.
    pub(super) fn start(nodes: u16, comparison: Comparison) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let ports = (free_base_port(nodes)? / 100).to_string();
        let programs = binary().parent().context("the program is in no folder")?;
        let path = format!("{}:{}", programs.display(), std::env::var("PATH")?);
        let mut bash = Command::new("bash");
        bash.current_dir(folder.path()).env("PATH", path).env("no_proxy", "127.0.0.1").env("OUTPUTS", folder.path());
        // A developer's profile would send the commands to a real cluster.
        bash.env("FLOTILLA_PROFILES", folder.path().join("profiles.toml")).env_remove("FLOTILLA_PROFILE");
        let process = bash.process_group(0).stdin(Stdio::piped()).spawn()?;
        let mut shell = Self { process, folder, ports, comparison, commands_run: 0 };
        // If the test is killed, the shell reaches the end of its input and stops the nodes.
        shell.send("trap 'kill $(jobs -p)' EXIT")?;
        Ok(shell)
    }

    /// Fails unless each command ends with the documented exit code and output.
    pub(super) async fn run(&mut self, examples: &[Example]) -> Result<()> {
        for example in examples {
            if example.command.split_whitespace().any(|word| REPEATED.contains(&word)) {
                wait_until("the output agrees", DEADLINE, async || self.check(example).await.map(Some)).await?;
            } else {
                self.check(example).await?;
            }
        }
        Ok(())
    }

    fn send(&mut self, text: &str) -> Result<()> {
        let input = self.process.stdin.as_mut().context("the shell has no input")?;
        writeln!(input, "{text}")?;
        Ok(())
    }

    async fn check(&mut self, example: &Example) -> Result<()> {
        self.commands_run += 1;
        let name = format!("{:04}", self.commands_run);
        let command = example.command.replace(PAGE_PORTS, &self.ports);
        let file = format!("\"$OUTPUTS\"/{name}");
        self.send(&format!("{{\n{command}\n}} < /dev/null > {file}.out 2> {file}.err; echo $? > {file}.status"))?;
        let folder = self.folder.path();
        let read = |ending: &str| std::fs::read_to_string(folder.join(format!("{name}.{ending}")));
        let status = wait_until("the command ends", DEADLINE, async || {
            let status = read("status")?;
            Ok(status.strip_suffix('\n').map(str::to_owned))
        })
        .await?;
        let shown = &example.output;
        let printed = read("out")?;
        let with_errors = format!("{printed}{}", read("err")?);
        ensure!(status == example.exit_code(), "`{command}` ended with {status}:\n{with_errors}");
        // Pages leave out progress meters, but may show an error.
        let agrees = self.comparison.agrees(shown, &printed) || self.comparison.agrees(shown, &with_errors);
        ensure!(agrees, "`{command}` printed:\n{with_errors}\nbut the page shows:\n{shown}");
        Ok(())
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // The processes may have exited already, and `drop` cannot report a failure.
        if let Some(group) = Pid::from_raw(self.process.id().cast_signed()) {
            let _ = kill_process_group(group, Signal::KILL);
        }
        let _ = self.process.wait();
    }
}
