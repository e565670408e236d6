//! Silent packet loss on a node's network cable: all packets in one direction, or a percentage of all packets.
//!
//! The nftables rules sit at the bridge's end of the cable. A packet dropped there causes no error at the sender, unlike a packet dropped
//! on the sender's own host.

use std::io::Write;
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde::Deserialize;

/// The direction of traffic, relative to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Packets {
    Incoming,
    Outgoing,
    Both,
}

/// A rule set for one cable. Rule sets of different kinds are independent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rules {
    /// Drops all traffic between this node and the other nodes. `except` is the host's address, so its programs still reach the node.
    Block { packets: Packets, except: Ipv4Addr },
    /// Drops this percentage of the packets in each direction.
    Lose { percent: u8 },
}

impl Rules {
    fn kind(self) -> &'static str {
        match self {
            Self::Block { .. } => "block",
            Self::Lose { .. } => "lose",
        }
    }

    /// The nftables conditions for dropping packets to the node, and packets from it.
    fn conditions(self) -> [Option<String>; 2] {
        match self {
            Self::Block { packets, except } => [
                (packets != Packets::Outgoing).then(|| format!("ip saddr != {except}")),
                (packets != Packets::Incoming).then(|| format!("ip daddr != {except}")),
            ],
            Self::Lose { percent } => {
                let share = format!("numgen random mod 100 < {percent}");
                [Some(share.clone()), Some(share)]
            }
        }
    }

    /// Installs the rules on a bridge port, replacing any earlier rules of the same kind.
    pub(crate) fn apply(self, port: &str) -> Result<()> {
        let table = format!("netdev {port}{}", self.kind());
        let rule =
            |condition: Option<String>| condition.map_or(String::new(), |condition| format!("{condition} drop;"));
        let [to_node, from_node] = self.conditions().map(rule);
        // A packet that leaves the bridge goes to the node. The first line creates the table if needed, so that deleting it cannot fail.
        nft(&format!(
            "table {table}\ndelete table {table}\ntable {table} {{\n\
             chain to_node {{ type filter hook egress device \"{port}\" priority 0; {to_node} }}\n\
             chain from_node {{ type filter hook ingress device \"{port}\" priority 0; {from_node} }}\n}}\n"
        ))
    }

    /// Removes the rules of this kind, if there are any.
    pub(crate) fn lift(self, port: &str) -> Result<()> {
        let table = format!("netdev {port}{}", self.kind());
        nft(&format!("table {table}\ndelete table {table}\n"))
    }
}

pub(crate) fn nft(script: &str) -> Result<()> {
    let mut command = Command::new("nft");
    command.args(["-f", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().context("cannot run nft (install nftables)")?;
    child.stdin.take().context("cannot open the standard input of nft")?.write_all(script.as_bytes())?;
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!("nft rejected a rule: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}
