//! One process of the cluster.

use std::fs::File;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use crate::cable::Packets;
use crate::layout::NodePorts;
use crate::namespaces::NameServers;
use crate::place::Place;
use crate::wait::wait_until;

/// A node's folder and, while it runs, its process. The process is killed when this is dropped.
pub struct LocalNode {
    pub number: u16,
    pub dir: PathBuf,
    pub ports: NodePorts,
    place: Place,
    binary: PathBuf,
    child: Option<Child>,
}

impl LocalNode {
    pub(crate) fn new(number: u16, dir: PathBuf, ports: NodePorts, place: &Place, binary: &Path) -> Self {
        Self { number, dir, ports, place: place.clone(), binary: binary.to_owned(), child: None }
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
        format!("https://{}:{}", self.place.host(self.number), self.ports.admin)
    }

    pub fn transfer_url(&self) -> String {
        format!("https://{}:{}", self.place.host(self.number), self.ports.transfer)
    }

    /// The address at which it listens, and from which its requests come.
    pub fn host(&self) -> IpAddr {
        self.place.address(self.number)
    }

    /// Process id while it runs.
    pub fn process_id(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub fn sftp_address(&self) -> String {
        format!("{}:{}", self.place.host(self.number), self.ports.sftp)
    }

    /// The program that runs as this node.
    pub fn program(&self) -> &Path {
        &self.binary
    }

    pub fn ftps_address(&self) -> String {
        format!("{}:{}", self.place.host(self.number), self.ports.ftps())
    }

    /// Starts the process; its log goes to `node.log` in its folder.
    pub fn start(&mut self, environment: &[(String, String)]) -> Result<()> {
        if self.child.is_some() && self.has_ended()?.is_none() {
            bail!("node {} runs already", self.number);
        }
        if self.place.is_loopback()
            && let Some(port) = self.ports.first_busy()
        {
            bail!("port {port} is in use: end the program that listens there");
        }
        let log =
            File::options().create(true).append(true).open(self.log_file()).context("cannot write the node's log")?;
        let mut command = self.place.command(self.number, &self.binary);
        command.arg("run").arg("--config").arg(self.config_file());
        if let Some(name) = self.place.host_name(self.number) {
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
        // A group of its own: Ctrl-C on the terminal reaches the parent alone, which stops the nodes in order.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        self.child = Some(command.spawn().with_context(|| format!("cannot start {}", self.binary.display()))?);
        Ok(())
    }

    /// Whether the process has ended by itself.
    pub fn has_ended(&mut self) -> Result<Option<ExitStatus>> {
        match &mut self.child {
            Some(child) => Ok(child.try_wait()?),
            None => Ok(None),
        }
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let id = self.process_id().with_context(|| format!("node {} does not run", self.number))?;
        let pid = Pid::from_raw(i32::try_from(id)?).context("no process id")?;
        kill_process(pid, signal).with_context(|| format!("cannot signal node {}", self.number))
    }

    /// Ends the process at once, as a power cut would (what is in the page cache stays).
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

    /// Lets a frozen process go on.
    pub fn resume(&self) -> Result<()> {
        self.signal(Signal::CONT)
    }

    /// Cuts the process off from all others, silently: no connection is reset. Not on the loopback interface.
    pub fn cut(&self) -> Result<()> {
        self.place.network()?.cut(self.number)
    }

    /// Lets it hear the others again.
    pub fn join(&self) -> Result<()> {
        self.place.network()?.join(self.number)
    }

    /// Drops packets between the node and the others, without a word, until it is called with none. Programs of this machine
    /// still reach it. Not on the loopback interface.
    pub fn block(&self, packets: Option<Packets>) -> Result<()> {
        self.place.network()?.block(self.number, packets)
    }

    /// From now on so many of a hundred packets to and from the node are lost. Not on the loopback interface.
    pub fn lose_packets(&self, percent: u8) -> Result<()> {
        self.place.network()?.lose(self.number, percent)
    }

    /// Changes the name servers that the node asks; in [`Place::named_namespaces`] alone.
    pub fn resolve_through(&self, servers: NameServers) -> Result<()> {
        self.place.network()?.resolve_through(self.number, servers)
    }

    /// The program that the next start runs.
    pub fn use_program(&mut self, binary: &Path) {
        binary.clone_into(&mut self.binary);
    }

    /// Asks the process to stop in order; [`Self::has_ended`] says when it has.
    pub fn terminate(&self) -> Result<()> {
        self.signal(Signal::TERM)
    }

    /// Asks the process to stop in order and waits for it.
    pub async fn stop(&mut self, deadline: Duration) -> Result<ExitStatus> {
        self.terminate()?;
        let number = self.number;
        let child = self.child.as_mut().with_context(|| format!("node {number} does not run"))?;
        let what = format!("node {number} stops");
        let ask = async || Ok(child.try_wait()?);
        let status = wait_until(&what, deadline, ask).await?;
        self.child = None;
        Ok(status)
    }

    /// The last lines of its log, for error messages.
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
            // Nothing is left to tell when even this fails.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Former releases refuse to start with a variable that they do not know.
fn options_of_init(program: &Path) -> Result<String> {
    let help = Command::new(program).args(["init", "--help"]).output();
    let help = help.with_context(|| format!("cannot run {}", program.display()))?;
    Ok(String::from_utf8_lossy(&help.stdout).into_owned())
}
