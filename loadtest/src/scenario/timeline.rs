//! The timeline: actions performed on the cluster while the load runs.

use anyhow::{Result, ensure};
use flotilla_local::Packets;
use serde::Deserialize;

/// A moment and what is done then.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Moment {
    pub(crate) s: f64,
    /// The action starts even if earlier actions have not finished.
    #[serde(default)]
    pub(crate) overlaps: bool,
    #[serde(flatten)]
    pub(crate) deed: Deed,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) enum Deed {
    /// `kill -9`; started again after so many seconds.
    Kill { node: Which, for_s: f64 },
    /// Frozen (`SIGSTOP`): it is silent, and its connections stay.
    Pause { node: Which, for_s: f64 },
    /// Cut off from the network without a word: no connection is reset. Each node is in a network namespace for it, which
    /// needs the rights of root.
    Cut { node: Which, for_s: f64 },
    /// Packets between the node and the other nodes are dropped, in one direction or in both. Partners, administrators and
    /// receivers of webhooks still reach it, and it them.
    Block { node: Which, packets: Packets, for_s: f64 },
    /// So many of a hundred packets to and from the node are lost.
    LosePackets { node: Which, percent: u8, for_s: f64 },
    /// The node is restarted with a clock that is ahead by so many seconds, or late by them if they are below 0, and
    /// afterwards with the right one.
    ShiftClock { node: Which, by_s: i64, for_s: f64 },
    /// Name servers take questions and do not answer. The nodes know each other by names for it.
    SilenceDns { servers: Silent, for_s: f64 },
    /// The newest file of the node's log is damaged while the node is down. The node must refuse to start, for good, and is
    /// replaced by a new one.
    DamageLog { node: Which, damage: Damage },
    /// Each node is stopped in order, its folder copied, and the node started again, one after the other.
    BackUp {},
    /// The nodes go back to their copies: one node, or all of them at the same time.
    Restore { node: Option<Which> },
    /// Stopped in order and started again.
    Restart { node: Which },
    /// Each node is stopped in order and started again, one after the other, secondaries first.
    Roll {},
    /// The same, and each node runs the program under test from then on: the cluster began with the one of `--previous`.
    Upgrade {},
    /// The way back: each node runs the program of `--previous` again.
    Downgrade {},
    /// Finishes the upgrade. The new program's features are refused before this action and available after it.
    FinishUpgrade {},
    /// A further node joins.
    Join {},
    /// The node leaves in order, as `flotilla servers remove --wait` does it.
    Leave { node: Which },
    /// The node dies with its disk; it is removed and a new one joins.
    Replace { node: Which },
    /// The primary gives the lead to the next.
    HandOver {},
    /// The cluster gets a new secret.
    RotateSecret {},
    /// The node makes itself a new internal CA.
    RenewAuthority { node: Which },
    /// The node gets a new certificate from its CA.
    RenewCertificate { node: Which },
    /// Sets a parameter.
    Set { parameter: String, value: String },
    /// The events of all loads stay in the queue,
    PauseLanes {},
    /// and are worked off again.
    ResumeLanes {},
}

/// A node: by its place in the cluster, from 1, or by what it is at that moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub(crate) enum Which {
    Number(u16),
    Role(Role),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Role {
    Primary,
    Secondary,
}

/// Name servers that do not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Silent {
    /// The first one that each node asks; the second one answers.
    First,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Damage {
    /// The file has lost its end.
    Shorten,
    /// A bit has changed.
    Flip,
}

impl Deed {
    pub(crate) fn check(&self, nodes: u16) -> Result<()> {
        if let Some(for_s) = self.for_s() {
            ensure!((0.0..=86_400.0).contains(&for_s), "for_s must be 0 to 86400");
        }
        if let Some(node) = self.node() {
            node.check(nodes)?;
        }
        match self {
            Self::HandOver {} => ensure!(nodes > 1, "one node has none to hand over to"),
            Self::Leave { .. } => ensure!(nodes > 1, "the only node cannot leave"),
            Self::DamageLog { .. } | Self::Replace { .. } => {
                ensure!(nodes > 2, "a node can be replaced only where the others are a majority");
            }
            Self::LosePackets { percent, .. } => ensure!((1..=100).contains(percent), "percent must be 1 to 100"),
            _ => {}
        }
        Ok(())
    }

    fn for_s(&self) -> Option<f64> {
        match self {
            Self::Kill { for_s, .. }
            | Self::Pause { for_s, .. }
            | Self::Cut { for_s, .. }
            | Self::Block { for_s, .. }
            | Self::LosePackets { for_s, .. }
            | Self::ShiftClock { for_s, .. }
            | Self::SilenceDns { for_s, .. } => Some(*for_s),
            _ => None,
        }
    }

    fn node(&self) -> Option<Which> {
        match self {
            Self::Kill { node, .. }
            | Self::Pause { node, .. }
            | Self::Cut { node, .. }
            | Self::Block { node, .. }
            | Self::LosePackets { node, .. }
            | Self::ShiftClock { node, .. }
            | Self::DamageLog { node, .. }
            | Self::Restart { node }
            | Self::Leave { node }
            | Self::Replace { node }
            | Self::RenewAuthority { node }
            | Self::RenewCertificate { node } => Some(*node),
            Self::Restore { node } => *node,
            _ => None,
        }
    }

    /// Whether it is done to processes, folders or keys, which the harness only does to its own cluster.
    pub(crate) fn needs_own_cluster(&self) -> bool {
        !matches!(
            self,
            Self::HandOver {} | Self::FinishUpgrade {} | Self::Set { .. } | Self::PauseLanes {} | Self::ResumeLanes {}
        )
    }

    /// Whether the nodes must have a network of their own.
    pub(crate) fn needs_namespaces(&self) -> bool {
        matches!(self, Self::Cut { .. } | Self::Block { .. } | Self::LosePackets { .. }) || self.needs_names()
    }

    /// Whether the nodes must reach each other by names.
    pub(crate) fn needs_names(&self) -> bool {
        matches!(self, Self::SilenceDns { .. })
    }
}

impl Which {
    fn check(self, nodes: u16) -> Result<()> {
        match self {
            Self::Number(number) => ensure!((1..=nodes).contains(&number), "there is no node {number}"),
            Self::Role(Role::Secondary) => ensure!(nodes > 1, "one node has no secondary"),
            Self::Role(Role::Primary) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deeds_are_told_apart() {
        let read = |text: &str| toml::from_str::<Moment>(text).map(|moment| moment.deed);
        let node = Which::Role(Role::Primary);
        assert_eq!(read("s = 1\ndo = 'kill'\nnode = 'primary'\nfor_s = 2").unwrap(), Deed::Kill { node, for_s: 2.0 });
        assert_eq!(read("s = 1\ndo = 'restart'\nnode = 2").unwrap(), Deed::Restart { node: Which::Number(2) });
        assert_eq!(read("s = 1\ndo = 'cut'\nnode = 'primary'\nfor_s = 2").unwrap(), Deed::Cut { node, for_s: 2.0 });
        assert_eq!(read("s = 1\ndo = 'hand-over'").unwrap(), Deed::HandOver {});
        let one_way = "s = 1\noverlaps = true\ndo = 'block'\nnode = 'primary'\npackets = 'incoming'\nfor_s = 2";
        assert_eq!(read(one_way).unwrap(), Deed::Block { node, packets: Packets::Incoming, for_s: 2.0 });
        assert_eq!(read("s = 1\ndo = 'restore'").unwrap(), Deed::Restore { node: None });
        assert_eq!(read("s = 1\ndo = 'restore'\nnode = 'primary'").unwrap(), Deed::Restore { node: Some(node) });
        for bad in [
            "s = 1\ndo = 'explode'",
            "s = 1\ndo = 'kill'\nfor_s = 1",
            "s = 1\ndo = 'kill'\nnode = 'all'\nfor_s = 1",
            "s = 1\ndo = 'block'\nnode = 1\npackets = 'some'\nfor_s = 1",
            "s = 1\ndo = 'damage-log'\nnode = 1",
        ] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn impossible_deeds_are_refused() {
        let node = Which::Number(1);
        for (deed, nodes) in [
            (Deed::LosePackets { node, percent: 0, for_s: 1.0 }, 3),
            (Deed::LosePackets { node, percent: 5, for_s: -1.0 }, 3),
            (Deed::Restore { node: Some(Which::Number(4)) }, 3),
            (Deed::Leave { node }, 1),
            (Deed::Replace { node }, 2),
        ] {
            assert!(deed.check(nodes).is_err(), "{deed:?}");
            assert!(deed.needs_own_cluster());
        }
        assert!(Deed::Leave { node }.check(2).is_ok());
    }
}
