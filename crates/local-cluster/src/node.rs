//! One process of the cluster.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use crate::layout::NodePorts;
use crate::namespaces::NameServers;
use crate::node_network::NodeNetwork;
use crate::packet_loss::Packets;
use crate::place::Place;
use crate::wait::wait_until;

/// A node's folder and, while it runs, its process. The process is killed when this is dropped.
pub struct LocalNode {
    pub number: u16,
    pub dir: PathBuf,
    pub ports: NodePorts,
    /// The role and the zone with which the node joins.
    pub place: Place,
    network: NodeNetwork,
    binary: PathBuf,
    child: Option<Child>,
}

impl LocalNode {
    pub(crate) fn new(number: u16, dir: PathBuf, ports: NodePorts, network: &NodeNetwork, binary: &Path) -> Self {
        Self {
            number,
            dir,
            ports,
            place: Place::default(),
            network: network.clone(),
            binary: binary.to_owned(),
            child: None,
        }
    }

    pub fn config_file(&self) -> PathBuf {
        self.dir.join("flotilla.toml")
    }

    pub fn authority_file(&self) -> PathBuf {
        self.dir.join("pki/ca.pem")
    }

    pub fn log_file(&self) -> PathBuf {
        self.dir.join("node.log")
    }

    pub fn admin_url(&self) -> String {
        format!("https://{}:{}", self.network.host(self.number), self.ports.admin)
    }

    pub fn transfer_url(&self) -> String {
        format!("https://{}:{}", self.network.host(self.number), self.ports.transfer)
    }

    /// The address that the node listens on and sends its requests from.
    pub fn host(&self) -> IpAddr {
        self.network.address(self.number)
    }

    /// The process id, if the node is running.
    pub fn process_id(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub fn sftp_address(&self) -> String {
        format!("{}:{}", self.network.host(self.number), self.ports.sftp)
    }

    /// The program that runs as this node.
    pub fn program(&self) -> &Path {
        &self.binary
    }

    pub fn ftps_address(&self) -> String {
        format!("{}:{}", self.network.host(self.number), self.ports.ftps())
    }

    /// Starts the process; its log goes to `node.log` in its folder.
    pub fn start(&mut self, environment: &[(String, String)]) -> Result<()> {
        if self.child.is_some() && self.has_ended()?.is_none() {
            bail!("node {} is already running", self.number);
        }
        if self.network.is_loopback()
            && let Some(port) = self.ports.first_busy()
        {
            bail!("port {port} is in use: stop the program that listens on it");
        }
        let log =
            File::options().create(true).append(true).open(self.log_file()).context("cannot write the node's log")?;
        let mut command = self.network.command(self.number, &self.binary);
        command.arg("run").arg("--config").arg(self.config_file());
        if let Some(name) = self.network.host_name(self.number) {
            command.env("FLOTILLA_CLUSTER__ADVERTISE", format!("{name}:{}", self.ports.cluster));
        }
        let options = options_of_init(&self.binary)?;
        if options.contains("--sftp-port") {
            command.env("FLOTILLA_SFTP__LISTEN", self.sftp_address());
        }
        if options.contains("--ftps-port") {
            command.env("FLOTILLA_FTPS__LISTEN", self.ftps_address());
        }
        command.envs(environment.iter().cloned());
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        // Use a separate process group, so that Ctrl-C reaches only the parent, which then stops the nodes gracefully.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        self.child = Some(command.spawn().with_context(|| format!("cannot start {}", self.binary.display()))?);
        Ok(())
    }

    /// Returns the exit status if the process has exited on its own.
    pub fn has_ended(&mut self) -> Result<Option<ExitStatus>> {
        match &mut self.child {
            Some(child) => Ok(child.try_wait()?),
            None => Ok(None),
        }
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let id = self.process_id().with_context(|| format!("node {} is not running", self.number))?;
        let pid = Pid::from_raw(i32::try_from(id)?).context("the process id is invalid")?;
        kill_process(pid, signal).with_context(|| format!("cannot signal node {}", self.number))
    }

    /// Kills the process immediately, like a power cut, except that the page cache survives.
    pub fn kill(&mut self) -> Result<()> {
        self.signal(Signal::KILL)?;
        if let Some(mut child) = self.child.take() {
            child.wait()?;
        }
        Ok(())
    }

    /// Freezes the process.
    pub fn pause(&self) -> Result<()> {
        self.signal(Signal::STOP)
    }

    /// Resumes a frozen process.
    pub fn resume(&self) -> Result<()> {
        self.signal(Signal::CONT)
    }

    /// Silently disconnects the node from everything else: no connection is reset. Not available on loopback.
    pub fn cut(&self) -> Result<()> {
        self.network.require_namespaces()?.cut(self.number)
    }

    /// Reconnects the node.
    pub fn join(&self) -> Result<()> {
        self.network.require_namespaces()?.join(self.number)
    }

    /// Silently drops packets between the node and the other nodes; `None` removes the block. Programs on this machine still reach the
    /// node. Not available on loopback.
    pub fn block(&self, packets: Option<Packets>) -> Result<()> {
        self.network.require_namespaces()?.block(self.number, packets)
    }

    /// Drops a percentage of the packets to and from the node. Not available on loopback.
    pub fn lose_packets(&self, percent: u8) -> Result<()> {
        self.network.require_namespaces()?.lose(self.number, percent)
    }

    /// Changes the node's name servers. Available only in [`NodeNetwork::named_namespaces`].
    pub fn resolve_through(&self, servers: NameServers) -> Result<()> {
        self.network.require_namespaces()?.resolve_through(self.number, servers)
    }

    /// Sets the binary for the next start.
    pub fn use_program(&mut self, binary: &Path) {
        binary.clone_into(&mut self.binary);
    }

    /// Requests a graceful shutdown. [`Self::has_ended`] reports when it is complete.
    pub fn terminate(&self) -> Result<()> {
        self.signal(Signal::TERM)
    }

    /// Requests a graceful shutdown and waits for the process to exit.
    pub async fn stop(&mut self, deadline: Duration) -> Result<ExitStatus> {
        self.terminate()?;
        let number = self.number;
        let child = self.child.as_mut().with_context(|| format!("node {number} is not running"))?;
        let what = format!("node {number} stops");
        let ask = async || Ok(child.try_wait()?);
        let status = wait_until(&what, deadline, ask).await?;
        self.child = None;
        Ok(status)
    }

    /// The last lines of the node's log, for error messages.
    pub fn log_tail(&self, lines: usize) -> String {
        let text = std::fs::read(self.log_file()).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let all: Vec<&str> = text.lines().collect();
        all[all.len().saturating_sub(lines)..].join("\n")
    }
}

impl Drop for LocalNode {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // There is nowhere to report an error during drop.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Earlier releases refuse to start if an unknown environment variable is set. Each program is asked once.
fn options_of_init(program: &Path) -> Result<String> {
    static KNOWN: Mutex<BTreeMap<PathBuf, String>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(options) = known.get(program) {
        return Ok(options.clone());
    }
    let help = Command::new(program).args(["init", "--help"]).output();
    let help = help.with_context(|| format!("cannot run {}", program.display()))?;
    let options = String::from_utf8_lossy(&help.stdout).into_owned();
    if help.status.success() {
        known.insert(program.to_owned(), options.clone());
    }
    Ok(options)
}
