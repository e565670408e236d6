//! Runs the commands of the manual as they are written: here those of `docs/set-up.md`, and below those of the tutorial and the how-tos.

mod how_tos;
pub(crate) mod page;
mod shell;
mod tutorial;

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_base_port, wait_until};

use crate::common::binary;

/// The procedure sets up two clusters, one after the other.
const DEADLINE: Duration = Duration::from_secs(180);
/// The prefix of the ports in the pages. The test replaces it with its own block.
const PAGE_PORTS: &str = "210";

fn commands(page: &str) -> Vec<&str> {
    page.lines().filter_map(|line| line.strip_prefix("$ ")).collect()
}

#[tokio::test]
async fn every_line_of_the_procedure_works_as_documented() -> Result<()> {
    let page = page::read("docs/set-up.md")?;
    let commands = commands(&page);
    ensure!(commands.len() > 30, "only {} commands were found", commands.len());
    // Blocks 1 to 5 of a base port that ends in 00: 21011 becomes base + 11.
    let block = (free_base_port(6)? / 100).to_string();
    let mut script = String::from("set -euo pipefail\ntrap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n");
    for command in commands {
        let command = command.replace(PAGE_PORTS, &block);
        // A stopped node's exit status does not fail the procedure.
        let command = command.replace("kill $(jobs -p); wait", "kill $(jobs -p); wait || true");
        script += &format!("echo \"$ {}\"\n{command}\n", command.replace('"', "'").replace('$', ""));
    }
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("page.sh"), script)?;
    let log = std::fs::File::create(dir.path().join("page.log"))?;
    let programs = binary().parent().context("the program is in no folder")?.display().to_string();
    let path = format!("{programs}:{}", std::env::var("PATH")?);
    let mut shell = Command::new("bash");
    shell.arg("page.sh").current_dir(dir.path()).env("PATH", path).stdin(Stdio::null());
    shell.stdout(log.try_clone()?).stderr(log);
    let mut running = shell.spawn()?;
    let ended = wait_until("the procedure has finished", DEADLINE, async || Ok(running.try_wait()?)).await;
    if ended.is_err() {
        running.kill()?;
    }
    let said = std::fs::read_to_string(dir.path().join("page.log"))?;
    ensure!(ended?.success(), "{said}");
    assert!(!said.contains("DIFFERS") && said.contains("0 failed"), "{said}");
    Ok(())
}
