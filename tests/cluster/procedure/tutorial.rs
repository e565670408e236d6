//! Runs the commands of `docs/tutorial.md` in one shell, and compares their standard output with the output shown in the tutorial.
//!
//! The comparison covers words and lines. It ignores anything that differs between runs; see [`shape`]. In the tutorial, `…` matches any
//! text.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_base_port, wait_until};
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

use super::PAGE_PORTS;
use crate::common::binary;

/// Longer than the tutorial's `status --wait 60`.
const DEADLINE: Duration = Duration::from_secs(90);
/// Commands whose output depends on background work. The test runs faster than a reader would, so it retries them.
const REPEATED: [&str; 6] = ["cat received", "curl ", "flotilla status", "flotilla transfers", "for ", "grep "];

/// A command from the tutorial, and its documented output.
struct Example {
    command: String,
    output: String,
}

fn examples(page: &str) -> Vec<Example> {
    let mut examples = Vec::new();
    for rest in page.split("```console").skip(1) {
        let block = rest.split("```").next().unwrap_or_default();
        for text in block.split("\n$ ").skip(1) {
            let lines: Vec<&str> = text.lines().collect();
            let continued = lines.iter().take_while(|line| line.ends_with('\\')).count();
            let command_lines = if text.contains("<<'END'") { lines.len() } else { continued + 1 };
            let (command, output) = lines.split_at(command_lines);
            examples.push(Example { command: command.join("\n"), output: output.join("\n") });
        }
    }
    examples
}

/// Reduces output to what all runs have in common: words with digits become `#`, and table widths are ignored.
fn shape(output: &str) -> String {
    let mut lines = Vec::new();
    for line in output.lines().filter(|line| !line.trim().is_empty()) {
        let words: Vec<&str> = line.split([' ', '"', '=', '/']).filter_map(word_shape).collect();
        lines.push(words.join(" "));
    }
    lines.join("\n")
}

fn word_shape(word: &str) -> Option<&str> {
    match word {
        // A round trip is `0.62 ms`, or `-` if it is unknown.
        "" | "ms" => None,
        "-" => Some("#"),
        // A busy machine may elect a different primary from the one in the tutorial.
        "primary" | "secondary" => Some("voter"),
        _ if word.starts_with(['─', '═']) => Some("─"),
        _ if word.bytes().any(|byte| byte.is_ascii_digit()) => Some("#"),
        _ => Some(word),
    }
}

/// Whether the printed output matches the tutorial, which may omit one part of it.
fn agrees(shown: &str, printed: &str) -> bool {
    let (shown, printed) = (shape(shown), shape(printed));
    match shown.split_once('…') {
        Some((start, end)) => printed.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => shown == printed,
    }
}

/// A shell in its own process group, so that the nodes are killed with it.
struct Shell {
    process: Child,
    folder: TempDir,
    /// Replaces [`PAGE_PORTS`] in each command.
    ports: String,
    commands_run: usize,
}

impl Shell {
    fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let ports = (free_base_port(5)? / 100).to_string();
        let programs = binary().parent().context("the program is in no folder")?;
        let path = format!("{}:{}", programs.display(), std::env::var("PATH")?);
        let mut bash = Command::new("bash");
        bash.current_dir(folder.path()).env("PATH", path).env("no_proxy", "127.0.0.1").process_group(0);
        let process = bash.stdin(Stdio::piped()).spawn()?;
        let mut shell = Self { process, folder, ports, commands_run: 0 };
        // If the test is killed, the shell reaches the end of its input and stops the nodes.
        shell.send("trap 'kill $(jobs -p)' EXIT")?;
        Ok(shell)
    }

    fn send(&mut self, text: &str) -> Result<()> {
        let input = self.process.stdin.as_mut().context("the shell has no input")?;
        writeln!(input, "{text}")?;
        Ok(())
    }

    /// Runs the command once. Fails unless it succeeds and prints the documented output.
    async fn check(&mut self, example: &Example) -> Result<()> {
        self.commands_run += 1;
        let number = self.commands_run;
        let command = example.command.replace(PAGE_PORTS, &self.ports);
        self.send(&format!("{{\n{command}\n}} < /dev/null > {number}.out 2> {number}.err; echo $? > {number}.status"))?;
        let folder = self.folder.path();
        let read = |ending: &str| std::fs::read_to_string(folder.join(format!("{number}.{ending}")));
        let status = wait_until("the command ends", DEADLINE, async || {
            let status = read("status")?;
            Ok(status.ends_with('\n').then_some(status))
        })
        .await?;
        let (shown, printed, errors) = (&example.output, read("out")?, read("err")?);
        ensure!(status == "0\n", "`{command}` failed:\n{printed}{errors}");
        ensure!(agrees(shown, &printed), "`{command}` printed:\n{printed}\nbut the tutorial shows:\n{shown}");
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

#[tokio::test]
async fn each_tutorial_command_prints_the_documented_output() -> Result<()> {
    let page = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/tutorial.md"))?;
    let examples = examples(&page);
    ensure!(examples.len() > 25, "only {} commands were found", examples.len());
    let mut shell = Shell::start()?;
    for example in &examples {
        if REPEATED.iter().any(|start| example.command.starts_with(*start)) {
            wait_until("the output agrees", DEADLINE, async || shell.check(example).await.map(Some)).await?;
        } else {
            shell.check(example).await?;
        }
    }
    Ok(())
}

#[test]
fn only_numbers_may_differ_from_the_tutorial_output() {
    assert!(agrees("───\n 1   primary   0.62 ms\n", "─────\n 2  secondary  -  \n\n"));
    assert!(agrees("node=1 reason=…", "node=3 reason=\"its process is gone\""));
    assert!(!agrees("1 primary", "1 learner"));
    assert!(!agrees("1 primary\n───\n2 secondary", "1 primary\n2 secondary"));
    assert!(!agrees("", "a warning"));
}
