//! The arguments of `init`, `join`, `run` and `start`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use flotilla_model::{MemberRole, ZoneName};

use super::RootKeyArguments;

/// The node's folder, name and ports.
#[derive(Debug, Args)]
pub struct LocationArguments {
    /// Folder for the node; created if it is missing.
    #[arg(long, default_value = "flotilla")]
    pub dir: PathBuf,
    /// Host name or address that partners and the other nodes use to reach this host.
    #[arg(long)]
    pub name: String,
    /// Address to listen on. [default: all addresses; IPv4 only if the name has no IPv6 address]
    #[arg(long)]
    pub bind: Option<IpAddr>,
    /// Port for traffic between the nodes.
    #[arg(long, default_value_t = 44431)]
    pub cluster_port: u16,
    /// Port for administration.
    #[arg(long, default_value_t = 8444)]
    pub admin_port: u16,
    /// Port for partners (HTTPS).
    #[arg(long, default_value_t = 8443)]
    pub transfer_port: u16,
    /// Port for partners (SFTP). [default: 8022, if it is free]
    #[arg(long)]
    pub sftp_port: Option<u16>,
    /// Port for partners (FTPS), such as 8021. [default: no FTPS]
    #[arg(long)]
    pub ftps_port: Option<u16>,
    /// The data centre in which this host stands, such as frankfurt-1. With two or more zones, each file has copies in two of them.
    #[arg(long, value_name = "NAME")]
    pub zone: Option<ZoneName>,
    #[command(flatten)]
    pub root_key: Box<RootKeyArguments>,
    /// Keep the cluster secret in clear text. Without this, a node in /var/lib/flotilla gets a key file if /etc/flotilla/keys exists.
    #[arg(long)]
    pub no_root_key: bool,
}

#[derive(Debug, Args)]
pub struct InitArguments {
    #[command(flatten)]
    pub place: LocationArguments,
    #[command(flatten)]
    pub cluster: ClusterArguments,
}

/// The settings of a new cluster.
#[derive(Debug, Args)]
pub struct ClusterArguments {
    /// Display name of the cluster.
    #[arg(long, default_value = "flotilla")]
    pub cluster_name: String,
    /// Name of the first administrator.
    #[arg(long, default_value = "admin")]
    pub admin: String,
    /// File with that administrator's first password, which must be changed at the first login.
    #[arg(long, value_name = "FILE")]
    pub admin_password_file: Option<PathBuf>,
    /// Store files and event data unencrypted, until `flotilla encryption enable`.
    #[arg(long)]
    pub no_encryption: bool,
}

#[derive(Debug, Args)]
pub struct JoinArguments {
    #[command(flatten)]
    pub place: LocationArguments,
    /// Admin URL of the node that created the token.
    #[arg(long)]
    pub primary: String,
    /// The token that `flotilla join-token add` printed; `-` reads it from standard input.
    #[arg(long, required_unless_present = "by_hand", conflicts_with = "by_hand")]
    pub token: Option<String>,
    /// Join without a token. The folder must have the cluster secret and the other nodes' CAs, and this host must have been added with
    /// `flotilla node add`.
    #[arg(long)]
    pub by_hand: bool,
    #[command(flatten)]
    pub role: RoleArguments,
}

#[derive(Debug, Args)]
pub struct RoleArguments {
    /// `full`: serves partners, stores files, runs workers; `witness`: votes only, so that two full nodes survive the loss of one.
    #[arg(long, default_value = "full", value_parser = ["full", "witness"])]
    pub role: String,
    /// Join as a reserve in another place: the node keeps a copy of everything, and never votes or serves partners until it is promoted.
    #[arg(long, conflicts_with = "role")]
    pub reserve: bool,
}

#[derive(Debug, Args)]
pub struct RunArguments {
    /// The node file. [default: ./flotilla.toml, then ./flotilla/flotilla.toml, then /etc/flotilla/flotilla.toml, then /var/lib/flotilla/flotilla.toml]
    #[arg(long, short)]
    pub config: Option<PathBuf>,
    /// Check the configuration, report errors, and exit.
    #[arg(long)]
    pub check: bool,
}

#[derive(Debug, Args)]
pub struct StartArguments {
    /// All nodes including this one, as NAME or NAME:ADMIN-PORT, separated by commas. Give each node the same list. Only the first may
    /// create the cluster.
    #[arg(long, value_name = "HOSTS")]
    pub peers: String,
    /// File with the secret that these nodes share: one line of at least 32 random characters.
    #[arg(long, value_name = "FILE")]
    pub join_secret_file: PathBuf,
    /// Further names or addresses for a new node's certificate, such as that of a load balancer, separated by commas.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub san: Vec<String>,
    #[command(flatten)]
    pub place: LocationArguments,
    #[command(flatten)]
    pub role: RoleArguments,
    #[command(flatten)]
    pub cluster: ClusterArguments,
}

impl RoleArguments {
    pub fn member_role(&self) -> MemberRole {
        match self.role.as_str() {
            _ if self.reserve => MemberRole::Reserve,
            "witness" => MemberRole::Witness,
            _ => MemberRole::Full,
        }
    }
}
