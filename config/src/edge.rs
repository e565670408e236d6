//! Settings of an Edge: a relay in the DMZ through which partners reach the nodes, and the nodes reach partners.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::node_config::parse_ports;
use crate::problem::Mismatch;

/// The limit on allowed and banned networks combined. An integration's settings must fit in 64 KiB.
const NETWORKS_MAX: usize = 1000;
const PORTS_MAX: usize = 64;
/// All nodes need time to apply one renewal before the next begins.
const RENEW_EVERY_SECONDS_MIN: u32 = 10;

/// A protocol that an Edge relays. TLS and SSH terminate on the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EdgeService {
    Https,
    Sftp,
    Ftps,
    FtpsImplicit,
}

impl EdgeService {
    pub const ALL: [Self; 4] = [Self::Https, Self::Sftp, Self::Ftps, Self::FtpsImplicit];

    pub fn is_ftps(self) -> bool {
        matches!(self, Self::Ftps | Self::FtpsImplicit)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Https => "https",
            Self::Sftp => "sftp",
            Self::Ftps => "ftps",
            Self::FtpsImplicit => "ftps-implicit",
        }
    }
}

/// A port on which an Edge accepts partners.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EdgePort {
    pub port: u16,
    pub service: EdgeService,
}

/// An address or a network, such as `192.0.2.7` or `2001:db8::/32`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct EdgeNetwork(IpNet);

/// A range of ports, such as `50000-50100`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct EdgePortRange {
    first: u16,
    last: u16,
}

/// A server that the nodes may reach through an Edge.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EdgeDestination {
    /// A name, which the Edge resolves, or an address.
    pub host: String,
    pub port: u16,
    /// FTPS: the ports of the same server that data connections may use.
    pub data_ports: Option<EdgePortRange>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EdgeSettings {
    pub ports: Vec<EdgePort>,
    /// The address of the Edge's host on which the ports for partners are opened. Default: all addresses.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub listen_address: Option<IpAddr>,
    /// FTPS: the ports for data connections, such as `50000-50100`. Required with an FTPS port.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub passive_ports: Option<EdgePortRange>,
    /// FTPS: the IPv4 address for data connections, if partners reach the Edge through NAT. Default: the address to which the partner has
    /// connected.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub public_address: Option<Ipv4Addr>,
    /// Addresses and networks from which partners may connect. If empty, all are allowed.
    #[schema(value_type = Vec<String>)]
    pub allowed: Vec<EdgeNetwork>,
    /// Addresses and networks that are refused, even inside an allowed network.
    #[schema(value_type = Vec<String>)]
    pub banned: Vec<EdgeNetwork>,
    /// Maximum number of open partner connections.
    pub connections_max: u32,
    /// Maximum number of open connections per IPv4 address or IPv6 /64.
    pub connections_per_address_max: u32,
    /// Age at which the keys that the nodes and the Edge use with each other are replaced.
    pub renew_every_seconds: u32,
    /// When the keys were last generated. Set by the cluster.
    pub renewed_at_ms: u64,
    /// SHA-256 of the Edge's certificate. Set by the cluster.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fingerprint: String,
}

impl Default for EdgeSettings {
    fn default() -> Self {
        Self {
            ports: Vec::new(),
            listen_address: None,
            passive_ports: None,
            public_address: None,
            allowed: Vec::new(),
            banned: Vec::new(),
            connections_max: 20_000,
            connections_per_address_max: 256,
            renew_every_seconds: 90 * 24 * 3600,
            renewed_at_ms: 0,
            fingerprint: String::new(),
        }
    }
}

impl EdgeSettings {
    pub fn allows(&self, address: IpAddr) -> bool {
        let is_in = |networks: &[EdgeNetwork]| networks.iter().any(|network| network.0.contains(&address));
        !is_in(&self.banned) && (self.allowed.is_empty() || is_in(&self.allowed))
    }

    /// The name of a setting that is in use and that release 0.8 cannot read.
    pub fn newer_setting(&self) -> Option<&'static str> {
        let settings = [
            ("ports", self.ports.iter().any(|port| port.service.is_ftps())),
            ("listen_address", self.listen_address.is_some()),
            ("passive_ports", self.passive_ports.is_some()),
            ("public_address", self.public_address.is_some()),
        ];
        settings.into_iter().find_map(|(name, is_used)| is_used.then_some(name))
    }

    /// The part that an Edge of release 0.8 can apply. That Edge would open its ports on all addresses, so it gets no port if they are
    /// limited to one address.
    pub fn without_newer_settings(&self) -> Self {
        let mut ports = self.ports.clone();
        ports.retain(|port| !port.service.is_ftps() && self.listen_address.is_none());
        Self { ports, listen_address: None, passive_ports: None, public_address: None, ..self.clone() }
    }

    /// Validates the settings. An error names the first invalid field.
    pub fn check(&self) -> Result<(), (&'static str, Mismatch)> {
        let wrong = |field, message: &str, fix: &str| Err((field, Mismatch::new(message.to_owned(), fix.to_owned())));
        if !(1..=PORTS_MAX).contains(&self.ports.len()) || self.ports.iter().any(|port| port.port == 0) {
            return wrong("ports", &format!("an Edge needs 1 to {PORTS_MAX} ports"), "write something like 443=https");
        }
        let mut numbers = std::collections::BTreeSet::new();
        if !self.ports.iter().all(|port| numbers.insert(port.port)) {
            return wrong("ports", "a port can have only one service", "list each port once");
        }
        if self.passive_ports.is_none() && self.ports.iter().any(|port| port.service.is_ftps()) {
            return wrong(
                "passive_ports",
                "FTPS needs ports for data connections",
                "write a range such as 50000-50100",
            );
        }
        if self.passive_ports.is_some_and(|range| numbers.iter().any(|port| range.ports().contains(port))) {
            return wrong("passive_ports", "the range includes a port for partners", "choose another range");
        }
        if self.listen_address.is_some_and(|address| address.is_multicast()) {
            return wrong(
                "listen_address",
                "a port cannot be opened on a multicast address",
                "write an address of the Edge's host",
            );
        }
        if self.public_address.is_some_and(|address| address.is_unspecified() || address.is_multicast()) {
            return wrong(
                "public_address",
                "partners cannot connect to this address",
                "write the address that partners use",
            );
        }
        if self.allowed.len() + self.banned.len() > NETWORKS_MAX {
            let message = format!("an Edge can have at most {NETWORKS_MAX} allowed and banned networks in total");
            return wrong("banned", &message, "combine addresses into networks");
        }
        if self.connections_max == 0 || self.connections_per_address_max == 0 {
            let field = if self.connections_max == 0 { "connections_max" } else { "connections_per_address_max" };
            return wrong(field, "a limit of 0 refuses every partner", "write 1 or more");
        }
        if self.renew_every_seconds < RENEW_EVERY_SECONDS_MIN {
            let fix = format!("write {RENEW_EVERY_SECONDS_MIN} seconds or more");
            return wrong("renew_every_seconds", "the keys cannot be renewed that often", &fix);
        }
        Ok(())
    }
}

impl fmt::Display for EdgeNetwork {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_address = self.0.prefix_len() == self.0.max_prefix_len();
        if is_address { write!(formatter, "{}", self.0.addr()) } else { write!(formatter, "{}", self.0) }
    }
}

impl FromStr for EdgeNetwork {
    type Err = Mismatch;

    fn from_str(text: &str) -> Result<Self, Mismatch> {
        let address = || text.parse::<IpAddr>().ok().map(|address| IpNet::from(address.to_canonical()));
        text.parse::<IpNet>().ok().or_else(address).map(|network| Self(network.trunc())).ok_or_else(|| {
            let message = format!("\"{text}\" is neither an IP address nor a network");
            Mismatch::new(message, "write something like 192.0.2.7 or 10.0.0.0/8")
        })
    }
}

impl TryFrom<String> for EdgeNetwork {
    type Error = Mismatch;

    fn try_from(text: String) -> Result<Self, Mismatch> {
        text.parse()
    }
}

impl From<EdgeNetwork> for String {
    fn from(network: EdgeNetwork) -> Self {
        network.to_string()
    }
}

impl EdgePortRange {
    pub const UNPRIVILEGED: Self = Self { first: 1024, last: u16::MAX };

    pub fn ports(self) -> RangeInclusive<u16> {
        self.first..=self.last
    }
}

impl From<RangeInclusive<u16>> for EdgePortRange {
    fn from(ports: RangeInclusive<u16>) -> Self {
        Self { first: *ports.start(), last: *ports.end() }
    }
}

impl fmt::Display for EdgePortRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.first, self.last)
    }
}

impl FromStr for EdgePortRange {
    type Err = Mismatch;

    fn from_str(text: &str) -> Result<Self, Mismatch> {
        parse_ports(text).map(Self::from)
    }
}

impl TryFrom<String> for EdgePortRange {
    type Error = Mismatch;

    fn try_from(text: String) -> Result<Self, Mismatch> {
        text.parse()
    }
}

impl From<EdgePortRange> for String {
    fn from(range: EdgePortRange) -> Self {
        range.to_string()
    }
}

impl fmt::Display for EdgePort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.port, self.service.name())
    }
}

/// Parses `443=https`.
impl FromStr for EdgePort {
    type Err = Mismatch;

    fn from_str(text: &str) -> Result<Self, Mismatch> {
        let wrong = || {
            Mismatch::new(
                format!("\"{text}\" is not a valid Edge port"),
                "write something like 443=https or 22=sftp; FTPS is 21=ftps or 990=ftps-implicit",
            )
        };
        let (port, service) = text.split_once('=').ok_or_else(wrong)?;
        let port = port.trim().parse().ok().filter(|port| *port > 0).ok_or_else(wrong)?;
        let service = EdgeService::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(service.trim()));
        Ok(Self { port, service: service.ok_or_else(wrong)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_round_trip() {
        for text in ["443=https", "22=sftp", "21=ftps", "990=ftps-implicit"] {
            assert_eq!(text.parse::<EdgePort>().unwrap().to_string(), text);
        }
        for wrong in ["443", "0=https", "21=ftp", "https=443", "70000=sftp"] {
            assert!(wrong.parse::<EdgePort>().is_err(), "{wrong}");
        }
    }

    fn settings(ports: &[&str], passive_ports: Option<&str>) -> EdgeSettings {
        EdgeSettings {
            ports: ports.iter().map(|port| port.parse().unwrap()).collect(),
            passive_ports: passive_ports.map(|range| range.parse().unwrap()),
            ..EdgeSettings::default()
        }
    }

    #[test]
    fn ftps_needs_passive_ports_that_no_service_uses() {
        for (port, passive_ports, is_valid) in [
            ("443=https", None, true),
            ("21=ftps", None, false),
            ("990=ftps-implicit", None, false),
            ("21=ftps", Some("50000-50100"), true),
            ("50100=ftps", Some("50000-50100"), false),
        ] {
            assert_eq!(settings(&[port], passive_ports).check().is_ok(), is_valid, "{port} {passive_ports:?}");
        }
    }

    #[test]
    fn an_older_edge_never_opens_more_than_the_settings_allow() {
        let older = settings(&["22=sftp"], None);
        let mut newer = settings(&["22=sftp", "21=ftps"], Some("50000-50100"));
        assert_eq!((older.newer_setting(), newer.newer_setting()), (None, Some("ports")));
        assert_eq!(newer.without_newer_settings(), older);
        newer.listen_address = Some([192, 0, 2, 1].into());
        assert_eq!(newer.without_newer_settings(), EdgeSettings::default());
    }
}
