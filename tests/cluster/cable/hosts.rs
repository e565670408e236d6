//! Named hosts, each in its own network namespace. Tests break their name servers and addresses.

use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use anyhow::{Context, Result, bail, ensure};
use flotilla_local_cluster::{Namespaces, wait_until};
use serde_json::Value;
use tempfile::TempDir;
use tokio::net::UdpSocket;

use super::name_server::NameServer;
use crate::common::{DEADLINE, binary};

/// Host numbers of the two name servers: one answers and the other is silent.
const SERVER: u16 = 253;
const SILENT: u16 = 252;
/// An unreachable host.
pub(super) const NOWHERE: u16 = 99;
/// `ip netns exec` mounts the files in this folder over those in `/etc`.
const FILES: &str = "/etc/netns";

pub(super) struct Hosts {
    /// Declared before the network, which cannot be removed while the processes run.
    processes: Vec<Option<Child>>,
    pub(super) names: NameServer,
    /// Accepts queries and never answers.
    _silent: UdpSocket,
    dir: TempDir,
    pub(super) network: Namespaces,
}

impl Hosts {
    /// Hosts 1 to `count`, without names yet. Each has an IPv4 and an IPv6 address.
    pub(super) async fn make(count: u16) -> Result<Self> {
        let network = Namespaces::make(count, false)?;
        let bridge = network.bridge().to_owned();
        for number in [SERVER, SILENT] {
            ip(&["address", "add", &format!("{}/24", v4(&network, number)), "dev", &bridge])?;
            ip(&["address", "add", &format!("{}/64", v6(&network, number)), "dev", &bridge, "nodad"])?;
        }
        for number in 1..=count {
            let namespace = network.namespace(number);
            let address = format!("{}/64", v6(&network, number));
            ip(&["-n", &namespace, "address", "add", &address, "dev", "eth0", "nodad"])?;
            for nowhere in [v4(&network, NOWHERE), v6(&network, NOWHERE)] {
                let neighbour = ["neighbour", "add", &nowhere.to_string(), "lladdr", "02:00:00:00:00:99"];
                ip(&[&["-n", &namespace], &neighbour[..], &["dev", "eth0", "nud", "permanent"]].concat())?;
            }
        }
        let names = NameServer::start([v4(&network, SERVER), v6(&network, SERVER)]).await?;
        let silent = UdpSocket::bind((v4(&network, SILENT), 53)).await?;
        let processes = (0..count).map(|_| None).collect();
        let hosts = Self { processes, names, _silent: silent, dir: tempfile::tempdir()?, network };
        hosts.ask(&[hosts.v4(SERVER)])?;
        Ok(hosts)
    }

    pub(super) fn v4(&self, number: u16) -> IpAddr {
        v4(&self.network, number)
    }

    pub(super) fn v6(&self, number: u16) -> IpAddr {
        v6(&self.network, number)
    }

    pub(super) fn server(&self) -> IpAddr {
        self.v4(SERVER)
    }

    pub(super) fn server_v6(&self) -> IpAddr {
        self.v6(SERVER)
    }

    pub(super) fn silent_server(&self) -> IpAddr {
        self.v4(SILENT)
    }

    /// Sets the name servers of all hosts, in this order.
    pub(super) fn ask(&self, servers: &[IpAddr]) -> Result<()> {
        let text: String = servers.iter().map(|server| format!("nameserver {server}\n")).collect();
        for number in 1..=self.processes.len() as u16 {
            let folder = self.files(number);
            std::fs::create_dir_all(&folder)?;
            // Write in place, so that running processes see the change too.
            std::fs::write(folder.join("resolv.conf"), &text)?;
        }
        Ok(())
    }

    /// Writes the host's `/etc/hosts`.
    pub(super) fn write_hosts(&self, number: u16, text: &str) -> Result<()> {
        Ok(std::fs::write(self.files(number).join("hosts"), text)?)
    }

    /// Sets a kernel parameter on the host.
    pub(super) fn set_kernel(&self, number: u16, parameter: &str, value: u8) -> Result<()> {
        let mut command = self.network.command(number, Path::new("sh"));
        let output = command.args(["-c", &format!("echo {value} > /proc/sys/net/{parameter}")]).output()?;
        ensure!(output.status.success(), "{parameter}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Clears the node's address cache, as if it had never reached another node.
    pub(super) fn forget_addresses(&self, number: u16) -> Result<()> {
        Ok(std::fs::remove_file(Path::new(&self.node_dir(number)).join("addresses.json"))?)
    }

    /// Waits until the node has cached the addresses of all other nodes.
    pub(super) async fn knows_addresses(&self, number: u16) -> Result<()> {
        let file = Path::new(&self.node_dir(number)).join("addresses.json");
        let others: Vec<_> = (1..=self.processes.len() as u16).filter(|other| *other != number).collect();
        wait_until(&format!("node {number} knows the addresses of {others:?}"), DEADLINE, async || {
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let known: Value = serde_json::from_str(&text).unwrap_or_default();
            Ok(others.iter().all(|other| known["hosts"][format!("n{other}.test")].is_string()).then_some(()))
        })
        .await
        .with_context(|| self.log_tail(number))
    }

    fn files(&self, number: u16) -> PathBuf {
        Path::new(FILES).join(self.network.namespace(number))
    }

    fn node_dir(&self, number: u16) -> String {
        self.dir.path().join(format!("n{number}")).display().to_string()
    }

    pub(super) fn config(&self, number: u16) -> String {
        format!("{}/flotilla.toml", self.node_dir(number))
    }

    /// Runs the program on a host and waits for it to exit.
    pub(super) async fn run(&self, number: u16, arguments: &[&str]) -> Result<Output> {
        let mut command = self.network.command(number, binary());
        command.args(arguments).stdin(Stdio::null());
        // Do not block the runtime: this test's name server must keep answering.
        Ok(tokio::task::spawn_blocking(move || command.output()).await??)
    }

    /// Runs a command that must succeed, and returns its JSON output.
    pub(super) async fn command(&self, number: u16, arguments: &[&str]) -> Result<Value> {
        let output = self.run(number, &[arguments, &["--json"]].concat()).await?;
        if !output.status.success() {
            bail!("{arguments:?} on host {number}: {}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(serde_json::from_slice(&output.stdout).unwrap_or_default())
    }

    /// Like [`Self::command`], against that host's node.
    pub(super) async fn ask_node(&self, number: u16, arguments: &[&str]) -> Result<Value> {
        self.command(number, &[arguments, &["--config", &self.config(number)]].concat()).await
    }

    /// Sets up a node with its host's name and default settings, and waits until it is ready. The first node creates the cluster.
    pub(super) async fn add_node(&mut self, number: u16) -> Result<()> {
        let dir = self.node_dir(number);
        let name = format!("n{number}.test");
        let place = ["--dir", &dir, "--name", &name];
        if number == 1 {
            self.command(number, &[&["init"], &place[..]].concat()).await?;
        } else {
            let token = self.ask_node(1, &["token", "create"]).await?;
            let token = token["token"].as_str().context("no token")?;
            let join = ["join", "--primary", "https://n1.test:8444", "--token", token];
            self.command(number, &[&join[..], &place].concat()).await?;
        }
        self.start(number)?;
        self.wait_ready(number).await
    }

    pub(super) fn start(&mut self, number: u16) -> Result<()> {
        let log = std::fs::File::options().create(true).append(true).open(self.log_file(number))?;
        let mut command = self.network.command(number, binary());
        command
            .args(["run", "--config", &self.config(number)])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        self.processes[usize::from(number) - 1] = Some(command.spawn()?);
        Ok(())
    }

    pub(super) fn kill(&mut self, number: u16) -> Result<()> {
        let mut process = self.processes[usize::from(number) - 1].take().context("it does not run")?;
        process.kill()?;
        process.wait()?;
        Ok(())
    }

    pub(super) async fn wait_ready(&self, number: u16) -> Result<()> {
        self.ask_node(number, &["status", "--wait", "60"]).await.map(drop).with_context(|| self.log_tail(number))
    }

    /// Waits until the cluster accepts a change through this node.
    pub(super) async fn wait_change(&self, number: u16) -> Result<()> {
        let change = ["param", "set", "EventQueue.maxRetryCount", "6"];
        let changed = wait_until("the cluster accepts a change", DEADLINE, async || {
            self.ask_node(number, &change).await.map(Some)
        });
        changed.await.map(drop).with_context(|| self.log_tail(number))
    }

    /// Kills and restarts every node except node 1, one after another. Each has to find the other nodes again.
    pub(super) async fn restart_others(&mut self) -> Result<()> {
        for number in 2..=self.processes.len() as u16 {
            self.kill(number)?;
            self.start(number)?;
        }
        self.wait_change(1).await
    }

    fn log_file(&self, number: u16) -> PathBuf {
        self.dir.path().join(format!("n{number}.log"))
    }

    pub(super) fn log(&self, number: u16) -> Result<String> {
        Ok(std::fs::read_to_string(self.log_file(number))?)
    }

    fn log_tail(&self, number: u16) -> String {
        let log = self.log(number).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        format!("the last lines of node {number}:\n{}", lines[lines.len().saturating_sub(15)..].join("\n"))
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        // There is nowhere to report an error during drop.
        for process in self.processes.iter_mut().flatten() {
            let _ = process.kill();
            let _ = process.wait();
        }
        for number in 1..=self.processes.len() as u16 {
            let _ = std::fs::remove_dir_all(self.files(number));
        }
    }
}

fn v4(network: &Namespaces, number: u16) -> IpAddr {
    network.address(number.into()).into()
}

/// A unique local address (RFC 4193). Like the IPv4 address, it lies in this network's own block.
fn v6(network: &Namespaces, number: u16) -> IpAddr {
    let [_, high, low, last] = network.address(number.into()).octets();
    Ipv6Addr::new(0xfd00, 0xf107, u16::from(high), u16::from(low), 0, 0, 0, u16::from(last)).into()
}

pub(super) fn ip(arguments: &[&str]) -> Result<()> {
    let output = Command::new("ip").args(arguments).output()?;
    ensure!(output.status.success(), "ip {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
