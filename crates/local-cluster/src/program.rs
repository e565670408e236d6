//! Calls the program's own commands, as an administrator would.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::layout::Layout;
use crate::node_network::NodeNetwork;

pub(crate) fn strings(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// The arguments of `init` and `join` that set a node's folder and addresses.
pub(crate) fn location_arguments(network: &NodeNetwork, dir: &Path, layout: &Layout, number: u16) -> Vec<String> {
    let ports = layout.ports(number);
    let mut arguments = strings(&["--dir"]);
    arguments.push(dir.display().to_string());
    let host = network.host(number);
    arguments.extend(strings(&["--name", &host, "--bind", &host, "--cluster-port"]));
    arguments.push(ports.cluster.to_string());
    arguments.extend(["--admin-port".to_owned(), ports.admin.to_string()]);
    arguments.extend(["--transfer-port".to_owned(), ports.transfer.to_string()]);
    if let Some(file) = Layout::root_key_file(dir) {
        arguments.extend(["--root-key-file".to_owned(), file.display().to_string()]);
    }
    arguments
}

/// The command that creates the first node of a cluster in `dir` from a backup on its standard input. Save the layout afterwards.
pub fn restore_command(binary: &Path, dir: &Path, layout: &Layout) -> Command {
    let mut command = Command::new(binary);
    command.args(["restore", "-"]).args(location_arguments(
        &NodeNetwork::Loopback,
        &Layout::node_dir(dir, 1),
        layout,
        1,
    ));
    command
}

/// Runs a command to completion and returns its JSON output.
pub(crate) async fn run_command(program: Command, arguments: Vec<String>) -> Result<Value> {
    run_with_input(program, arguments, String::new()).await
}

/// Like [`run_command`], with `input` on standard input.
pub(crate) async fn run_with_input(mut command: Command, mut arguments: Vec<String>, input: String) -> Result<Value> {
    arguments.push("--json".to_owned());
    tokio::task::spawn_blocking(move || {
        use std::io::Write;
        let shown = arguments.first().cloned().unwrap_or_default();
        command.args(&arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let program = command.get_program().to_owned();
        let mut child = command.spawn().with_context(|| format!("cannot start {}", program.display()))?;
        if let Some(mut stdin) = child.stdin.take() {
            // A command that reads no input may already have closed the pipe.
            let _ = stdin.write_all(input.as_bytes());
        }
        let output = child.wait_with_output()?;
        // A promotion or a rehearsal that has lost files exits with 5. Its caller reads the losses from the report.
        let is_promotion = matches!(arguments.get(1).map(String::as_str), Some("promote" | "rehearse"));
        let is_done = output.status.success() || (is_promotion && output.status.code() == Some(5));
        if !is_done {
            bail!("'flotilla {shown}' failed: {}", String::from_utf8_lossy(&output.stderr).trim());
        }
        if output.stdout.is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&output.stdout).with_context(|| format!("'flotilla {shown}' printed no JSON"))
    })
    .await?
}
