//! A single-node cluster that lives for the duration of a check.
//!
//! `crates/local-cluster` starts whole clusters for tests and the demo, but it pulls in an HTTP client, TLS and a runtime. xtask is built before
//! anything else, so it avoids those dependencies.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use flotilla_free_ports::free_port;

use crate::build::built;
use crate::step::{run, works};

/// A new node becomes primary within a second. This allows extra time for a busy machine.
const DEADLINE: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(200);

pub(super) struct Node {
    folder: PathBuf,
    process: Child,
    pub(super) url: String,
}

pub(super) fn start() -> Result<Node> {
    let program = built("flotilla")?;
    let folder = std::env::temp_dir().join(format!("flotilla-api-test-{}", std::process::id()));
    let ports = [free_port()?, free_port()?, free_port()?];
    let mut init = Command::new(&program);
    init.arg("init").arg("--dir").arg(&folder).args(["--name", "127.0.0.1", "--bind", "127.0.0.1"]);
    for (flag, port) in ["--cluster-port", "--admin-port", "--transfer-port"].into_iter().zip(ports) {
        init.arg(flag).arg(port.to_string());
    }
    // `init` prints a password that the test does not need.
    init.stdout(Stdio::null());
    run("create a node", init)?;
    let log = File::create(folder.join("node.log")).context("cannot write the node's log")?;
    let mut command = Command::new(&program);
    command.arg("run").arg("--config").arg(folder.join("flotilla.toml"));
    let process =
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().context("cannot start a node")?;
    let mut node = Node { folder, process, url: format!("https://127.0.0.1:{}", ports[1]) };
    node.wait_until_it_leads(&program)?;
    Ok(node)
}

impl Node {
    fn wait_until_it_leads(&mut self, program: &Path) -> Result<()> {
        let until = Instant::now() + DEADLINE;
        loop {
            // Changes are refused until there is a primary.
            let mut probe = Command::new(program);
            probe.args(["token", "create", "--config"]).arg(self.config());
            if works(probe) {
                return Ok(());
            }
            let log = self.log();
            ensure!(self.process.try_wait()?.is_none(), "the node exited: see {}", log.display());
            ensure!(
                Instant::now() < until,
                "the node is still not the primary after {DEADLINE:?}: see {}",
                log.display()
            );
            std::thread::park_timeout(LOOK_EVERY);
        }
    }

    fn config(&self) -> PathBuf {
        self.folder.join("flotilla.toml")
    }

    fn log(&self) -> PathBuf {
        self.folder.join("node.log")
    }

    /// The token from the node's folder, which grants full access.
    pub(super) fn token(&self) -> Result<String> {
        let text = std::fs::read_to_string(self.folder.join("admin.token")).context("cannot read the node's token")?;
        Ok(text.trim().to_owned())
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Stops the node, which must still be running. Its folder is removed if there were no problems.
    pub(super) fn stop(mut self) -> Result<()> {
        if let Some(status) = self.process.try_wait()? {
            bail!("the node exited unexpectedly with {status}: see {}", self.log().display());
        }
        let log = std::fs::read_to_string(self.log()).unwrap_or_default();
        if let Some(line) = log.lines().find(|line| line.contains("panicked")) {
            bail!("the node logged a panic: {line}\nsee {}", self.log().display());
        }
        self.process.kill()?;
        self.process.wait()?;
        std::fs::remove_dir_all(&self.folder).with_context(|| format!("cannot remove {}", self.folder.display()))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
