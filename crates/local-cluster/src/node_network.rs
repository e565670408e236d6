//! Where the nodes' processes run.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Result, bail};

use crate::namespaces::Namespaces;

#[derive(Clone, Debug)]
pub enum NodeNetwork {
    /// All nodes run on the loopback interface, each with its own ports.
    Loopback,
    /// Each node runs in its own network namespace, so that it can be disconnected.
    Namespaces(Arc<Namespaces>),
}

impl NodeNetwork {
    /// Creates a network namespace for each of the nodes 1 to `nodes`. Needs root.
    pub fn namespaces(nodes: u16) -> Result<Self> {
        Ok(Self::Namespaces(Arc::new(Namespaces::make(nodes, false)?)))
    }

    /// Like [`Self::namespaces`], but the nodes reach each other by name, using a name server in this process.
    pub fn named_namespaces(nodes: u16) -> Result<Self> {
        Ok(Self::Namespaces(Arc::new(Namespaces::make(nodes, true)?)))
    }

    /// The address at which nodes reach programs on this machine, such as a webhook receiver.
    pub fn outside(&self) -> IpAddr {
        match self {
            Self::Loopback => Ipv4Addr::LOCALHOST.into(),
            Self::Namespaces(namespaces) => namespaces.outside().into(),
        }
    }

    /// Prepares the network for another node.
    pub(crate) fn add(&self, number: u16) -> Result<()> {
        match self {
            Self::Loopback => Ok(()),
            Self::Namespaces(namespaces) => namespaces.add(number),
        }
    }

    pub(crate) fn address(&self, number: u16) -> IpAddr {
        match self {
            Self::Loopback => Ipv4Addr::LOCALHOST.into(),
            Self::Namespaces(namespaces) => namespaces.address(number.into()).into(),
        }
    }

    /// A node's address, formatted as a host.
    pub(crate) fn host(&self, number: u16) -> String {
        self.address(number).to_string()
    }

    /// The name by which other nodes reach a node, if it differs from [`Self::host`].
    pub(crate) fn host_name(&self, number: u16) -> Option<String> {
        match self {
            Self::Loopback => None,
            Self::Namespaces(namespaces) => namespaces.host_name(number),
        }
    }

    /// Runs a program on a node's network.
    pub(crate) fn command(&self, number: u16, program: &Path) -> Command {
        match self {
            Self::Loopback => Command::new(program),
            Self::Namespaces(namespaces) => namespaces.command(number, program),
        }
    }

    pub(crate) fn is_loopback(&self) -> bool {
        matches!(self, Self::Loopback)
    }

    /// The nodes' network, for injecting faults.
    pub(crate) fn require_namespaces(&self) -> Result<&Namespaces> {
        match self {
            Self::Loopback => bail!("the nodes share the loopback interface, so none of them can be disconnected"),
            Self::Namespaces(namespaces) => Ok(namespaces),
        }
    }
}
