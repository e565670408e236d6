//! The contenders of a comparison and the groups of measurements.

use clap::ValueEnum;
use serde::Serialize;

/// A group of measurements. Each group runs separately, on fresh servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Group {
    /// Publish 1 KiB records durably, and process them
    Events,
    /// Write configuration values one at a time
    Parameters,
    /// Kill the leader
    Failover,
    /// Upload and download files
    Files,
    /// Upload and download files over SFTP with AES-GCM; every server syncs
    Sftp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Rival {
    /// NATS JetStream with three replicas, which syncs every two minutes
    Nats,
    /// NATS JetStream with three replicas, which syncs before it acknowledges
    NatsSyncAlways,
    /// RabbitMQ with a quorum queue
    Rabbitmq,
    /// etcd
    Etcd,
    /// etcd with timers of 20 and 200 ms
    EtcdTuned,
    /// nginx with DAV over TLS: one server, one copy, no sync
    Nginx,
    /// OpenSSH with internal-sftp: one server, one copy, no sync
    Openssh,
}

impl Group {
    pub(crate) fn has_files(self) -> bool {
        matches!(self, Self::Files | Self::Sftp)
    }
}

impl Rival {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Nats => "NATS JetStream",
            Self::NatsSyncAlways => "NATS, sync always",
            Self::Rabbitmq => "RabbitMQ quorum queue",
            Self::Etcd => "etcd",
            Self::EtcdTuned => "etcd, 20/200 ms",
            Self::Nginx => "nginx DAV",
            Self::Openssh => "OpenSSH SFTP",
        }
    }

    pub(crate) fn groups(self) -> &'static [Group] {
        match self {
            Self::Nats | Self::Rabbitmq => &[Group::Events, Group::Failover],
            Self::NatsSyncAlways => &[Group::Events],
            Self::Etcd => &[Group::Parameters, Group::Failover],
            Self::EtcdTuned => &[Group::Failover],
            Self::Nginx => &[Group::Files],
            Self::Openssh => &[Group::Files, Group::Sftp],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_group_has_a_rival() {
        for group in Group::value_variants() {
            assert!(Rival::value_variants().iter().any(|rival| rival.groups().contains(group)), "{group:?}");
        }
    }
}
