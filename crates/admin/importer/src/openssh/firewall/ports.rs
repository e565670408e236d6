//! Decides whether the ports and protocols of a rule provably differ from those of a server.

use std::ops::RangeInclusive;

/// Names that mean the same port to the resolver and to firewalld. Any other name may be the server's port.
const SERVICES: [(&str, u16); 14] = [
    ("ftp", 21),
    ("ssh", 22),
    ("telnet", 23),
    ("smtp", 25),
    ("domain", 53),
    ("dns", 53),
    ("http", 80),
    ("ntp", 123),
    ("snmp", 161),
    ("https", 443),
    ("dhcpv6-client", 546),
    ("mysql", 3306),
    ("postgresql", 5432),
    ("cockpit", 9090),
];
const OTHER_PROTOCOLS: [&str; 16] = [
    "udp",
    "udplite",
    "icmp",
    "icmpv6",
    "ipv6-icmp",
    "igmp",
    "esp",
    "ah",
    "gre",
    "sctp",
    "dccp",
    "vrrp",
    "ospf",
    "1",
    "17",
    "58",
];

/// The TCP ports on which a server accepts connections.
pub(in crate::openssh) struct ServerPorts(Vec<RangeInclusive<u16>>);

/// The address and the port of `22`, `host`, `host:22`, `::1` or `[::1]:22`.
pub(super) fn split_address(text: &str) -> (&str, Option<u16>) {
    if text.parse::<std::net::IpAddr>().is_ok() {
        return (text, None);
    }
    let (address, port) = text.rsplit_once(':').unwrap_or(("", text));
    port_of(port).map_or((text, None), |port| (address, Some(port)))
}

/// Whether a server with this address listens on all interfaces.
pub(in crate::openssh) fn is_wildcard(address: &str) -> bool {
    ["", "*", "0.0.0.0", "::", "[::]"].contains(&address)
}

fn port_of(text: &str) -> Option<u16> {
    let named = SERVICES.iter().find(|(name, _)| *name == text).map(|(_, port)| *port);
    // A leading zero may mean an octal number.
    named.or_else(|| text.parse().ok().filter(|port| *port == 0 || !text.starts_with('0')))
}

/// Reads `22`, `ssh`, `20-25`, `20:25` or `1024:`.
fn range_of(text: &str) -> Option<RangeInclusive<u16>> {
    if let Some(port) = port_of(text) {
        return Some(port..=port);
    }
    let (first, last) = text.split_once([':', '-'])?;
    let first = if first.is_empty() { 0 } else { port_of(first)? };
    let last = if last.is_empty() { u16::MAX } else { port_of(last)? };
    (first <= last).then_some(first..=last)
}

fn ranges_of(list: &str) -> Option<Vec<RangeInclusive<u16>>> {
    list.split(',').map(range_of).collect()
}

/// Whether a list with commas has only protocols other than TCP.
pub(super) fn are_other_protocols(list: &str) -> bool {
    list.split(',').all(|name| OTHER_PROTOCOLS.contains(&name.to_ascii_lowercase().as_str()))
}

/// Whether a list with commas provably has TCP.
pub(super) fn has_tcp(list: &str) -> bool {
    list.split(',').any(|name| ["tcp", "6", "all"].contains(&name.to_ascii_lowercase().as_str()))
}

/// Whether a list with commas has the state of a connection's first packet. `None` if a state is unknown. nft can print numbers.
pub(super) fn has_new_state(list: &str) -> Option<bool> {
    list.to_ascii_lowercase().split(',').try_fold(false, |has_new, state| match state {
        "new" | "8" | "0x8" => Some(true),
        "invalid" | "1" | "0x1" | "established" | "2" | "0x2" | "related" | "4" | "0x4" | "untracked" | "64"
        | "0x40" => Some(has_new),
        _ => None,
    })
}

/// Whether no client on another host has this address.
pub(super) fn is_loopback(address: &str) -> bool {
    ["127.0.0.0/8", "127.0.0.1/8", "127.0.0.1/32", "127.0.0.1", "::1", "::1/128"].contains(&address)
}

/// Whether the address lies in 169.254.0.0/16, where cloud hosts protect the services of their provider.
pub(super) fn is_link_local(address: &str) -> bool {
    let (host, bits) = address.split_once('/').unwrap_or((address, "32"));
    host.parse::<std::net::Ipv4Addr>().is_ok_and(|host| host.is_link_local())
        && bits.parse().is_ok_and(|bits: u8| bits >= 16)
}

impl ServerPorts {
    pub(in crate::openssh) fn of(ports: &[u16]) -> Self {
        Self(ports.iter().map(|port| *port..=*port).collect())
    }

    /// The ports from which Linux, Windows and macOS connect.
    pub(super) fn of_clients() -> Self {
        Self(vec![RangeInclusive::new(32768, u16::MAX)])
    }

    /// Adds a port or a range such as `4000-4100`, which may follow an address and a colon.
    pub(in crate::openssh) fn add_address(&mut self, address: &str) {
        self.0.extend(address.rsplit(':').next().and_then(|port| range_of(port.trim())));
    }

    /// Whether a list with commas is understood, and has none of the server's ports.
    pub(super) fn are_outside(&self, list: &str) -> bool {
        let is_apart = |range: &RangeInclusive<u16>| {
            self.0.iter().all(|own| own.end() < range.start() || range.end() < own.start())
        };
        ranges_of(list).is_some_and(|ranges| ranges.iter().all(is_apart))
    }

    /// Whether a test for the listed ports, or for all others, fails for each of the server's ports.
    pub(super) fn never_match(&self, list: &str, is_negated: bool) -> bool {
        if !is_negated {
            return self.are_outside(list);
        }
        ranges_of(list).is_some_and(|ranges| {
            self.0.iter().all(|own| ranges.iter().any(|range| range.contains(own.start()) && range.contains(own.end())))
        })
    }

    /// Whether such a test provably succeeds for each of the server's ports.
    pub(super) fn always_match(&self, list: &str, is_negated: bool) -> bool {
        self.never_match(list, !is_negated)
    }

    /// Whether the target of a redirection, such as `:22` or `[::1]:22`, may be one of the server's ports.
    pub(super) fn may_be_target(&self, target: &str) -> bool {
        let is_address = target.parse::<std::net::IpAddr>().is_ok();
        !is_address && !self.are_outside(target.rsplit(':').next().unwrap_or_default())
    }
}
