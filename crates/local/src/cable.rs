//! Silent packet loss on a node's network cable: all packets of one direction, or a share of all packets.
//!
//! The rules are those of nftables, at the bridge's end of the cable: nobody is told of a packet that is dropped there, while
//! a program whose own host drops its packets gets errors.

use std::io::Write;
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde::Deserialize;

/// A direction, as the node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Packets {
    Incoming,
    Outgoing,
    Both,
}

/// Rules of one kind at one cable; the kinds do not touch each other's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rules {
    /// All that goes between the node and other nodes; `except` is the address of this machine, whose programs still reach it.
    Block { packets: Packets, except: Ipv4Addr },
    /// So many of a hundred packets, in each direction.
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

    /// Puts the rules in force at a port of the bridge, in place of former ones of the same kind.
    pub(crate) fn apply(self, port: &str) -> Result<()> {
        let table = format!("netdev {port}{}", self.kind());
        let rule =
            |condition: Option<String>| condition.map_or(String::new(), |condition| format!("{condition} drop;"));
        let [to_node, from_node] = self.conditions().map(rule);
        // A packet that leaves the bridge comes to the node. The first line makes the second one possible.
        nft(&format!(
            "table {table}\ndelete table {table}\ntable {table} {{\n\
             chain to_node {{ type filter hook egress device \"{port}\" priority 0; {to_node} }}\n\
             chain from_node {{ type filter hook ingress device \"{port}\" priority 0; {from_node} }}\n}}\n"
        ))
    }

    /// Lifts the rules of this kind, if there are any.
    pub(crate) fn lift(self, port: &str) -> Result<()> {
        let table = format!("netdev {port}{}", self.kind());
        nft(&format!("table {table}\ndelete table {table}\n"))
    }
}

fn nft(script: &str) -> Result<()> {
    let mut command = Command::new("nft");
    command.args(["-f", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().context("cannot run nft (install nftables)")?;
    child.stdin.take().context("nft reads nothing")?.write_all(script.as_bytes())?;
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!("nft refuses a rule: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}
