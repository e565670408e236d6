//! A private network for the cluster: each node has a Linux network namespace, and all share one bridge on this machine. A node can be
//! disconnected silently: nothing is refused and no connection is reset, as when a cable is pulled behind a switch.
//!
//! Needs root and `ip` (iproute2), and `nft` (nftables) to drop only some of the packets.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, bail};

use crate::links::Links;
use crate::name_server::NameServer;
use crate::network_turn::NetworkTurn;
use crate::packet_loss::{Packets, Rules};

/// The number of 256-address blocks in 198.18.0.0/15. This range is reserved for benchmarks (RFC 2544), so no real network uses it.
const BLOCKS: u32 = 512;
const FIRST_BLOCK: u32 = u32::from_be_bytes([198, 18, 0, 0]);
/// The machine's own address in its block.
const HOST: u32 = 254;
/// The address of the name server that never answers.
const SILENT: u32 = 253;
/// A domain reserved for tests, which no public name server resolves (RFC 2606).
const DOMAIN: &str = "flotilla.test";

/// The name servers that a node is configured with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameServers {
    /// A single name server that answers.
    Answering,
    /// A silent name server, followed by one that answers.
    FirstSilent,
    /// Only a silent name server.
    Silent,
}

/// Dropping this value removes the network and everything in it. The processes must have exited by then.
#[derive(Debug)]
pub struct Namespaces {
    /// The bridge's name, which is also the prefix of all other names.
    name: String,
    block: u32,
    /// Numbers of the nodes that have a namespace.
    nodes: Mutex<BTreeSet<u16>>,
    /// Whether any cable ever had nftables rules. The rules outlive the cable.
    has_rules: AtomicBool,
    pub(crate) links: Mutex<Links>,
    names: Option<NameServer>,
    _turn: NetworkTurn,
}

impl Namespaces {
    /// Creates a network for nodes 1 to `nodes`; more can be added later. With `named`, the nodes reach each other by name.
    pub fn make(nodes: u16, named: bool) -> Result<Self> {
        // Each call, and each process, starts its search at a different block.
        static TURN: AtomicU32 = AtomicU32::new(0);
        let first = std::process::id().wrapping_add(TURN.fetch_add(1, Ordering::Relaxed));
        let mut last = None;
        let turn = NetworkTurn::for_interfaces()?;
        for step in 0..BLOCKS {
            let block = first.wrapping_add(step) % BLOCKS;
            let name = format!("flotilla{block}");
            match ip(&["link", "add", &name, "type", "bridge"]) {
                Ok(()) => {
                    let nodes_made = Mutex::default();
                    let has_rules = AtomicBool::new(false);
                    let links = Mutex::default();
                    let mut network =
                        Self { name, block, nodes: nodes_made, has_rules, links, names: None, _turn: turn };
                    network.build(named)?;
                    (1..=nodes).try_for_each(|number| network.add(number))?;
                    return Ok(network);
                }
                Err(error) => last = Some(error),
            }
        }
        let error = last.context("there is no free block of addresses")?;
        Err(error.context("network namespaces for the nodes require Linux and root"))
    }

    fn build(&mut self, named: bool) -> Result<()> {
        ip(&["address", "add", &format!("{}/24", self.address(HOST)), "dev", &self.name])?;
        ip(&["link", "set", &self.name, "up"])?;
        if named {
            ip(&["address", "add", &format!("{}/24", self.address(SILENT)), "dev", &self.name])?;
            let block = self.block;
            let address_of = move |name: &str| {
                let host = name.strip_suffix(DOMAIN)?.strip_suffix('.')?.strip_prefix("node-")?;
                host.parse::<u8>().ok().map(|number| address(block, number.into()))
            };
            self.names = Some(NameServer::start(self.address(HOST), self.address(SILENT), address_of)?);
        }
        Ok(())
    }

    /// Creates a node's namespace and cable, unless they already exist.
    pub(crate) fn add(&self, number: u16) -> Result<()> {
        if u32::from(number) >= SILENT {
            bail!("node {number} does not fit in the address block");
        }
        if !self.nodes.lock().unwrap_or_else(PoisonError::into_inner).insert(number) {
            return Ok(());
        }
        let namespace = self.namespace(number);
        let port = self.port(number);
        ip(&["netns", "add", &namespace])?;
        ip(&["link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &namespace])?;
        ip(&["link", "set", &port, "master", &self.name, "up"])?;
        let address = format!("{}/24", self.address(number.into()));
        ip(&["-n", &namespace, "address", "add", &address, "dev", "eth0"])?;
        ip(&["-n", &namespace, "link", "set", "lo", "up"])?;
        ip(&["-n", &namespace, "link", "set", "eth0", "up"])?;
        if self.names.is_some() { self.resolve_through(number, NameServers::Answering) } else { Ok(()) }
    }

    /// The address of a node, or of any other host in the block.
    pub fn address(&self, number: u32) -> Ipv4Addr {
        address(self.block, number)
    }

    /// The name of the bridge, which is this machine's own end of the network.
    pub fn bridge(&self) -> &str {
        &self.name
    }

    pub fn namespace(&self, number: u16) -> String {
        format!("{}-{number}", self.name)
    }

    /// The numbers of the nodes that have a namespace.
    pub(crate) fn numbers(&self) -> BTreeSet<u16> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The bridge's end of the node's cable.
    pub(crate) fn port(&self, number: u16) -> String {
        format!("{}p{number}", self.name)
    }

    /// The name by which the other nodes reach a node, if the network has a name server.
    pub(crate) fn host_name(&self, number: u16) -> Option<String> {
        self.names.as_ref().map(|_| format!("node-{number}.{DOMAIN}"))
    }

    /// The address at which nodes reach programs on this machine.
    pub(crate) fn outside(&self) -> Ipv4Addr {
        self.address(HOST)
    }

    /// Runs a program as if on that node's machine.
    pub fn command(&self, number: u16, program: &Path) -> Command {
        let mut command = Command::new("ip");
        // `ip` replaces itself with the program, so the process id stays the same.
        command.args(["netns", "exec", &self.namespace(number)]).arg(program);
        command
    }

    /// Stops all traffic to and from the node until it is reconnected.
    pub(crate) fn cut(&self, number: u16) -> Result<()> {
        ip(&["link", "set", &self.port(number), "nomaster"])
    }

    pub(crate) fn join(&self, number: u16) -> Result<()> {
        ip(&["link", "set", &self.port(number), "master", &self.name])
    }

    /// Drops packets between a node and the other nodes. `None` removes the block.
    pub(crate) fn block(&self, number: u16, packets: Option<Packets>) -> Result<()> {
        let rules = Rules::Block { packets: packets.unwrap_or(Packets::Both), except: self.outside() };
        self.change_rules(number, rules, packets.is_some())
    }

    /// Drops a percentage of the packets on a node's cable.
    pub(crate) fn lose(&self, number: u16, percent: u8) -> Result<()> {
        self.change_rules(number, Rules::Lose { percent }, percent > 0)
    }

    fn change_rules(&self, number: u16, rules: Rules, are_in_force: bool) -> Result<()> {
        self.has_rules.store(true, Ordering::Relaxed);
        if are_in_force { rules.apply(&self.port(number)) } else { rules.lift(&self.port(number)) }
    }

    /// Changes a node's `/etc/resolv.conf`, including for processes that are already running.
    pub(crate) fn resolve_through(&self, number: u16, servers: NameServers) -> Result<()> {
        if self.names.is_none() {
            bail!("the nodes of this network reach each other by address and use no name server");
        }
        let line = |host| format!("nameserver {}\n", self.address(host));
        let text = match servers {
            NameServers::Answering => line(HOST),
            NameServers::FirstSilent => line(SILENT) + &line(HOST),
            NameServers::Silent => line(SILENT),
        };
        let folder = self.settings(number);
        std::fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        // Write in place, because running processes have this inode mounted.
        let file = folder.join("resolv.conf");
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
    }

    /// Files that `ip netns exec` mounts over those of the same name in `/etc`.
    fn settings(&self, number: u16) -> PathBuf {
        Path::new("/etc/netns").join(self.namespace(number))
    }
}

fn address(block: u32, number: u32) -> Ipv4Addr {
    Ipv4Addr::from(FIRST_BLOCK + block * 256 + number)
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        self.remove_links();
        let nodes = std::mem::take(self.nodes.get_mut().unwrap_or_else(PoisonError::into_inner));
        // Errors are ignored: a missing item needs no removal. Cables are deleted by name because a namespace, and its end of the cable,
        // remains until its last connection has timed out.
        for number in nodes {
            if self.has_rules.load(Ordering::Relaxed) {
                let _ = self.block(number, None).and(self.lose(number, 0));
            }
            let _ = ip(&["link", "delete", &self.port(number)]);
            let _ = ip(&["netns", "delete", &self.namespace(number)]);
            let _ = std::fs::remove_dir_all(self.settings(number));
        }
        let _ = ip(&["link", "delete", &self.name]);
    }
}

pub(crate) fn ip(arguments: &[&str]) -> Result<()> {
    let output = Command::new("ip").args(arguments).output().context("cannot run ip (install iproute2)")?;
    if !output.status.success() {
        bail!("'ip {}' failed: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}
