//! A node running as a service: its messages to the service manager and the journal, its signal handling, and volumes prepared by a
//! container platform.

use std::fs::{self, File, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{NodePorts, free_base_port, wait_until};
use rustix::process::{Pid, Signal, getegid, kill_process};
use tempfile::TempDir;

use crate::common::{DEADLINE, binary, flotilla};

/// One node that is started in different ways.
struct Host {
    dir: TempDir,
    transfer_port: u16,
}

struct Running(Child);

impl Host {
    fn new() -> Result<Self> {
        let ports = NodePorts::of(free_base_port(1)?, 1);
        let host = Self { dir: tempfile::tempdir()?, transfer_port: ports.transfer };
        let [cluster, admin, transfer] = [ports.cluster, ports.admin, ports.transfer].map(|port| port.to_string());
        let data = host.data().display().to_string();
        let place = ["init", "--dir", &data, "--name", "127.0.0.1", "--bind", "127.0.0.1"];
        let ports = ["--cluster-port", &cluster, "--admin-port", &admin, "--transfer-port", &transfer];
        let made = flotilla(&[&place[..], &ports[..]].concat())?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        Ok(host)
    }

    fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    fn config(&self) -> String {
        self.data().join("flotilla.toml").display().to_string()
    }

    fn log_file(&self) -> PathBuf {
        self.dir.path().join("log")
    }

    fn log(&self) -> Result<String> {
        Ok(fs::read_to_string(self.log_file())?)
    }

    /// Starts the node without a terminal, as service managers do.
    fn start(&self, environment: &[(&str, &str)]) -> Result<Running> {
        let mut command = Command::new("setsid");
        command.arg(binary()).args(["run", "--config", &self.config()]).envs(environment.iter().copied());
        let log = File::options().create(true).append(true).open(self.log_file())?;
        Ok(Running(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn()?))
    }

    fn check_that_it_serves(&self) -> Result<()> {
        let status = flotilla(&["status", "--wait", "60", "--config", &self.config()])?;
        ensure!(status.status.success(), "{}\n{}", String::from_utf8_lossy(&status.stderr), self.log()?);
        Ok(())
    }
}

impl Running {
    fn send(&self, signal: Signal) -> Result<()> {
        let id = Pid::from_raw(i32::try_from(self.0.id())?).context("no process id")?;
        Ok(kill_process(id, signal)?)
    }

    async fn ended(&mut self) -> Result<ExitStatus> {
        wait_until("the node exits", DEADLINE, async || Ok(self.0.try_wait()?)).await
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The socket of a service manager.
struct Manager(UnixDatagram);

impl Manager {
    /// Waits for a message with this line, and returns it along with all earlier messages.
    fn hears(&self, line: &str) -> Result<Vec<String>> {
        let mut messages = Vec::new();
        let mut buffer = [0; 1024];
        loop {
            let length = self.0.recv(&mut buffer).with_context(|| format!("{line} was not told after {messages:?}"))?;
            let message = String::from_utf8(buffer[..length].to_vec())?;
            let is_last = message.lines().any(|one| one == line);
            messages.push(message);
            if is_last {
                return Ok(messages);
            }
        }
    }
}

#[tokio::test]
async fn the_service_manager_is_notified_of_each_lifecycle_stage() -> Result<()> {
    let host = Host::new()?;
    let path = host.dir.path().join("notify");
    let manager = Manager(UnixDatagram::bind(&path)?);
    manager.0.set_read_timeout(Some(DEADLINE))?;
    let socket = path.display().to_string();
    let mut node = host.start(&[("NOTIFY_SOCKET", &socket), ("WATCHDOG_USEC", "600000")])?;

    let starting = manager.hears("READY=1")?;
    ensure!(starting[0].contains("\nEXTEND_TIMEOUT_USEC="), "{starting:?}");
    // The transfer port is the last port to open.
    TcpStream::connect(("127.0.0.1", host.transfer_port)).context("it does not serve partners")?;
    for _ in 0..3 {
        manager.hears("WATCHDOG=1")?;
    }
    node.send(Signal::TERM)?;
    let stopping = manager.hears("STOPPING=1")?;
    ensure!(stopping.iter().any(|message| message.contains("EXTEND_TIMEOUT_USEC=")), "{stopping:?}");
    ensure!(node.ended().await?.success(), "{}", host.log()?);
    Ok(())
}

#[tokio::test]
async fn log_lines_get_a_priority_prefix_only_for_the_journal() -> Result<()> {
    let host = Host::new()?;
    File::create(host.log_file())?;
    let log = fs::metadata(host.log_file())?;
    let stream = format!("{}:{}", log.dev(), log.ino());
    let mut node = host.start(&[("JOURNAL_STREAM", &stream)])?;
    host.check_that_it_serves()?;
    // A second node exits immediately and logs the reason: the folder is in use.
    let mut second = host.start(&[("JOURNAL_STREAM", &stream)])?;
    ensure!(!second.ended().await?.success());
    node.send(Signal::TERM)?;
    ensure!(node.ended().await?.success());
    let text = host.log()?;
    let is_prioritised = |line: &str| {
        line.as_bytes().first_chunk().is_some_and(|[a, n, z]| (a, z) == (&b'<', &b'>') && n.is_ascii_digit())
    };
    ensure!(text.lines().all(is_prioritised), "{text}");
    ensure!(text.contains("<3>flotilla: ") && text.contains("<6>"), "{text}");

    // Processes that a service starts inherit the variable, even if their output goes elsewhere.
    fs::remove_file(host.log_file())?;
    let mut node = host.start(&[("JOURNAL_STREAM", "1:1")])?;
    host.check_that_it_serves()?;
    node.send(Signal::TERM)?;
    ensure!(node.ended().await?.success());
    ensure!(!host.log()?.lines().any(is_prioritised), "{}", host.log()?);
    Ok(())
}

#[tokio::test]
async fn stop_signals_end_the_node_but_log_rotation_signals_do_not() -> Result<()> {
    let host = Host::new()?;
    for stop in [Signal::TERM, Signal::INT, Signal::QUIT, Signal::POWER] {
        let mut node = host.start(&[])?;
        host.check_that_it_serves()?;
        for (signal, name) in
            [(Signal::HUP, "SIGHUP"), (Signal::USR1, "SIGUSR1"), (Signal::USR2, "SIGUSR2"), (Signal::ALARM, "SIGALRM")]
        {
            node.send(signal)?;
            let is_logged = async || Ok(host.log()?.contains(name).then_some(()));
            wait_until(name, DEADLINE, is_logged).await?;
        }
        host.check_that_it_serves()?;
        node.send(stop)?;
        // Some programs send the signal twice.
        node.send(stop)?;
        let status = node.ended().await?;
        ensure!(status.success() && !host.log()?.contains("ending immediately"), "{stop:?}: {status}\n{}", host.log()?);
        fs::remove_file(host.log_file())?;
    }
    Ok(())
}

#[tokio::test]
async fn a_node_stops_gracefully_when_its_terminal_is_closed() -> Result<()> {
    let host = Host::new()?;
    let (terminal, of_node) = pty_process::blocking::open()?;
    let command = pty_process::blocking::Command::new(binary()).args(["run", "--config", &host.config()]);
    let mut node = Running(command.stderr(File::create(host.log_file())?).spawn(of_node)?);
    host.check_that_it_serves()?;
    drop(terminal);
    let status = node.ended().await?;
    ensure!(status.success() && host.log()?.contains("SIGHUP"), "{status}\n{}", host.log()?);
    Ok(())
}

/// Prepares a volume as the kubelet does for `fsGroup`: the group owns everything, and folders pass it on to new files.
fn give_to_group(path: &Path, group: u32) -> Result<()> {
    chown(path, None, Some(group))?;
    let metadata = fs::symlink_metadata(path)?;
    let given = if metadata.is_dir() { 0o2770 } else { 0o660 };
    fs::set_permissions(path, Permissions::from_mode(metadata.permissions().mode() | given))?;
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            give_to_group(&entry?.path(), group)?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_node_runs_on_a_volume_that_belongs_to_a_group() -> Result<()> {
    let host = Host::new()?;
    for _ in 0..2 {
        // The kubelet repeats this on each mount.
        give_to_group(&host.data(), getegid().as_raw())?;
        let mut node = host.start(&[])?;
        host.check_that_it_serves()?;
        node.send(Signal::TERM)?;
        ensure!(node.ended().await?.success(), "{}", host.log()?);
    }
    Ok(())
}
