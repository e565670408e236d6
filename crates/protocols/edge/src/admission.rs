//! Decides which partners the relay accepts, and counts them.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use flotilla_config::EdgeSettings;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// Counts of partner connections to an Edge since it started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EdgeCounts {
    pub open: u32,
    pub accepted: u64,
    /// Connections from a banned address or from outside the allowed networks.
    pub forbidden: u64,
    pub over_limit: u64,
}

#[derive(Default)]
struct OpenConnections {
    counts: EdgeCounts,
    by_address: HashMap<IpAddr, u32>,
}

#[derive(Default)]
pub(crate) struct Admissions(Arc<Mutex<OpenConnections>>);

/// An open connection, counted until this value is dropped.
pub(crate) struct ConnectionGuard(Arc<Mutex<OpenConnections>>, IpAddr);

impl Admissions {
    pub(crate) fn enter(&self, settings: &EdgeSettings, address: IpAddr) -> Option<ConnectionGuard> {
        let is_allowed = settings.allows(address);
        let key = owner(address);
        let mut tally = self.0.lock();
        let own = tally.by_address.get(&key).copied().unwrap_or(0);
        if !is_allowed {
            tally.counts.forbidden += 1;
            return None;
        }
        if tally.counts.open >= settings.connections_max || own >= settings.connections_per_address_max {
            tally.counts.over_limit += 1;
            return None;
        }
        tally.counts.open += 1;
        tally.counts.accepted += 1;
        tally.by_address.insert(key, own + 1);
        drop(tally);
        Some(ConnectionGuard(Arc::clone(&self.0), key))
    }

    pub(crate) fn counts(&self) -> EdgeCounts {
        self.0.lock().counts
    }
}

/// An IPv6 client owns a whole /64.
fn owner(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V6(v6) => IpAddr::V6((u128::from(v6) & !u128::from(u64::MAX)).into()),
        IpAddr::V4(_) => address,
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let mut tally = self.0.lock();
        tally.counts.open -= 1;
        let own = tally.by_address.remove(&self.1).unwrap_or_default();
        if own > 1 {
            tally.by_address.insert(self.1, own - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admission_respects_the_allowed_networks_and_connection_limits() {
        let settings = EdgeSettings {
            allowed: vec!["192.0.2.0/24".parse().unwrap(), "2001:db8::/32".parse().unwrap()],
            banned: vec!["192.0.2.7".parse().unwrap()],
            connections_max: 3,
            connections_per_address_max: 1,
            ..EdgeSettings::default()
        };
        let admissions = Admissions::default();
        let mut open = Vec::new();
        for (address, is_accepted) in [
            ("192.0.2.7", false),
            ("198.51.100.1", false),
            ("192.0.2.1", true),
            ("192.0.2.1", false),
            ("2001:db8::1", true),
            ("2001:db8::2", false),
            ("2001:db8:1::1", true),
            ("192.0.2.2", false),
        ] {
            let counted = admissions.enter(&settings, address.parse().unwrap());
            assert_eq!(counted.is_some(), is_accepted, "{address}");
            open.push(counted);
        }
        drop(open);
        assert_eq!(admissions.counts(), EdgeCounts { open: 0, accepted: 3, forbidden: 2, over_limit: 3 });
        assert!(admissions.0.lock().by_address.is_empty());
    }
}
