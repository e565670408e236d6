//! Sets of addresses. Flotilla has only lists of allowed networks, so a denied network becomes the list of all others.

use std::net::IpAddr;

use flotilla_config::parse_network;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// The shortest list of networks, so equal sets are equal values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Networks(Vec<IpNet>);

/// Adds the parts of `network` that lie outside all `holes`.
fn carve(network: IpNet, holes: &[IpNet], parts: &mut Vec<IpNet>) {
    if holes.iter().any(|hole| hole.contains(&network)) {
        return;
    }
    let inside: Vec<IpNet> = holes.iter().copied().filter(|hole| network.contains(hole)).collect();
    if inside.is_empty() {
        parts.push(network);
        return;
    }
    for half in network.subnets(network.prefix_len() + 1).into_iter().flatten() {
        carve(half, &inside, parts);
    }
}

impl Networks {
    pub(crate) fn all() -> Self {
        Self(vec![Ipv4Net::default().into(), Ipv6Net::default().into()])
    }

    /// Reads `*`, an address, a network, or a form such as `10.1.*`. `None` for a host name or another pattern.
    pub(crate) fn parse(pattern: &str) -> Option<Self> {
        if pattern == "*" {
            return Some(Self::all());
        }
        let text = parse_network(pattern)?;
        let network = text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).ok()?;
        Some(Self(vec![network.trunc()]))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        Self(IpNet::aggregate(&[&self.0[..], &other.0[..]].concat()))
    }

    pub(crate) fn without(&self, other: &Self) -> Self {
        let mut parts = Vec::new();
        for network in &self.0 {
            carve(*network, &other.0, &mut parts);
        }
        Self(parts)
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        self.without(&self.without(other))
    }

    pub(crate) fn texts(&self) -> Vec<String> {
        let is_address = |network: &IpNet| network.prefix_len() == network.max_prefix_len();
        self.0.iter().map(|one| if is_address(one) { one.addr().to_string() } else { one.to_string() }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denied_network_leaves_the_others() {
        let set = |text: &str| Networks::parse(text).unwrap();
        assert_eq!(set("10.*").without(&set("10.64.0.0/10")).texts(), ["10.0.0.0/10", "10.128.0.0/9"]);
        assert_eq!(set("*").intersection(&set("192.0.2.7")).texts(), ["192.0.2.7"]);
        for hole in ["192.0.2.7", "2001:db8::/32"].map(set) {
            assert_eq!(set("*").without(&hole).union(&hole), Networks::all());
        }
        assert!(["*.example.org", "10.1.2.?", ""].into_iter().all(|text| Networks::parse(text).is_none()));
    }
}
