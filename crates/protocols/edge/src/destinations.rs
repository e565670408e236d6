//! The list of servers that the relay may dial. Each request names the version of the list that its node has, and the relay asks for the
//! list if that version is newer. A new site therefore works immediately, and a lagging node cannot bring back a removed one.

use std::collections::HashMap;
use std::time::Duration;

use flotilla_config::EdgeDestination;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// If no node has confirmed the list for this long, a lower version can replace it, such as that of a recovered cluster.
const LIFETIME: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct ListVersion {
    /// The node's position in the log, which orders different lists.
    pub(crate) index: u64,
    /// The digest of the integrations from which the list is derived.
    pub(crate) digest: u64,
}

#[derive(Default)]
pub(crate) struct Destinations {
    /// The version of the list, and when a node last confirmed it.
    confirmed: Option<(ListVersion, Instant)>,
    by_host: HashMap<String, Vec<EdgeDestination>>,
}

impl Destinations {
    /// Whether a list of this version would replace the current one. An equal list confirms it.
    pub(crate) fn wants(&mut self, offered: ListVersion, now: Instant) -> bool {
        let Some((own, confirmed_at)) = &mut self.confirmed else { return true };
        if own.digest == offered.digest {
            own.index = own.index.max(offered.index);
            *confirmed_at = now;
            return false;
        }
        offered.index >= own.index || now.duration_since(*confirmed_at) >= LIFETIME
    }

    /// Ignores the list if a newer one has arrived in the meantime.
    pub(crate) fn replace(&mut self, version: ListVersion, list: Vec<EdgeDestination>, now: Instant) {
        if !self.wants(version, now) {
            return;
        }
        *self = Self { confirmed: Some((version, now)), by_host: HashMap::new() };
        for destination in list {
            self.by_host.entry(destination.host.clone()).or_default().push(destination);
        }
    }

    pub(crate) fn allows(&self, host: &str, port: u16) -> bool {
        self.by_host.get(host).into_iter().flatten().any(|listed| listed.port == port)
    }

    pub(crate) fn allows_data(&self, host: &str, port: u16) -> bool {
        let mut ranges = self.by_host.get(host).into_iter().flatten().filter_map(|listed| listed.data_ports);
        ranges.any(|range| range.ports().contains(&port))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(host: &str, port: u16, data_ports: Option<&str>) -> EdgeDestination {
        EdgeDestination { host: host.to_owned(), port, data_ports: data_ports.map(|range| range.parse().unwrap()) }
    }

    #[test]
    fn only_listed_hosts_and_ports_are_allowed() {
        let mut list = Destinations::default();
        assert!(!list.allows("bank.example", 22));
        let servers = vec![server("bank.example", 22, None), server("shop.example", 21, Some("50000-50100"))];
        list.replace(ListVersion { index: 1, digest: 1 }, servers, Instant::now());
        for (host, port, expected) in [
            ("bank.example", 22, (true, false)),
            ("bank.example", 21, (false, false)),
            ("bank.example", 50000, (false, false)),
            ("shop.example", 21, (true, false)),
            ("shop.example", 50100, (false, true)),
            ("shop.example", 50101, (false, false)),
            ("other.example", 22, (false, false)),
        ] {
            assert_eq!((list.allows(host, port), list.allows_data(host, port)), expected, "{host} {port}");
        }
    }

    #[test]
    fn an_older_list_applies_only_when_no_node_has_a_newer_one() {
        let mut list = Destinations::default();
        let start = Instant::now();
        // Each list allows the port that equals its digest.
        for (second, index, digest, in_force) in
            [(0, 5, 1, 1), (1, 7, 2, 2), (2, 6, 1, 2), (50, 9, 2, 2), (100, 8, 3, 2), (111, 8, 3, 3)]
        {
            let version = ListVersion { index, digest: u64::from(digest) };
            list.replace(version, vec![server("bank.example", digest, None)], start + Duration::from_secs(second));
            let allowed: Vec<u16> = (1..=3).filter(|port| list.allows("bank.example", *port)).collect();
            assert_eq!(allowed, [in_force], "at {second} s");
        }
    }
}
