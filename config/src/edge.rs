//! Settings of an Edge: a relay in the DMZ through which partners reach the nodes.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::problem::Mismatch;

/// The limit on allowed and banned networks combined. An integration's settings must fit in 64 KiB.
const NETWORKS_MAX: usize = 1000;
const PORTS_MAX: usize = 64;
/// All nodes need time to apply one renewal before the next begins.
const RENEW_EVERY_SECONDS_MIN: u32 = 10;

/// A protocol that an Edge relays. TLS and SSH terminate on the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum EdgeService {
    Https,
    Sftp,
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EdgeSettings {
    pub ports: Vec<EdgePort>,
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

impl fmt::Display for EdgePort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let service = match self.service {
            EdgeService::Https => "https",
            EdgeService::Sftp => "sftp",
        };
        write!(formatter, "{}={service}", self.port)
    }
}

/// Parses `443=https`.
impl FromStr for EdgePort {
    type Err = Mismatch;

    fn from_str(text: &str) -> Result<Self, Mismatch> {
        let wrong = || {
            Mismatch::new(format!("\"{text}\" is not a valid Edge port"), "write something like 443=https or 22=sftp")
        };
        let (port, service) = text.split_once('=').ok_or_else(wrong)?;
        let port = port.trim().parse().ok().filter(|port| *port > 0).ok_or_else(wrong)?;
        let service = match service.trim().to_ascii_lowercase().as_str() {
            "https" => EdgeService::Https,
            "sftp" => EdgeService::Sftp,
            _ => return Err(wrong()),
        };
        Ok(Self { port, service })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_round_trip() {
        for text in ["443=https", "22=sftp"] {
            assert_eq!(text.parse::<EdgePort>().unwrap().to_string(), text);
        }
        for wrong in ["443", "0=https", "443=ftps", "https=443", "70000=sftp"] {
            assert!(wrong.parse::<EdgePort>().is_err(), "{wrong}");
        }
    }
}
