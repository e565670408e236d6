//! Remembers which Edges have recently failed to reach a server, so that a node tries them last.
//!
//! A partner's firewall that admits only some of the Edges drops the packets of the others. Each connection would otherwise wait for such
//! an Edge, and FTPS would never leave an Edge that reaches the control port but not the passive ports.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// After this time, an Edge returns to its place in the configured order.
const LIFETIME: Duration = Duration::from_secs(5 * 60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ServerPort {
    Listed(u16),
    /// Any port for the data connections of FTPS.
    Passive,
}

#[derive(Default)]
pub(crate) struct Detours {
    /// The time and reason of the last failure, by Edge, host and port.
    failures: BTreeMap<(String, String, ServerPort), (Instant, String)>,
}

fn key(edge: &str, host: &str, port: ServerPort) -> (String, String, ServerPort) {
    (edge.to_owned(), host.to_owned(), port)
}

fn is_recent(at: Instant, now: Instant) -> bool {
    now.duration_since(at) < LIFETIME
}

impl Detours {
    pub(crate) fn note_failure(&mut self, edge: &str, host: &str, port: ServerPort, reason: &str, now: Instant) {
        self.failures.retain(|_, (at, _)| is_recent(*at, now));
        self.failures.insert(key(edge, host, port), (now, reason.to_owned()));
    }

    pub(crate) fn note_success(&mut self, edge: &str, host: &str, port: ServerPort) {
        self.failures.remove(&key(edge, host, port));
    }

    /// Sorting by this value puts the Edges without a failure first, and the one with the latest failure last.
    pub(crate) fn last_failure(&self, edge: &str, host: &str, port: u16, now: Instant) -> Option<Instant> {
        let failed_at = |port: ServerPort| self.failures.get(&key(edge, host, port)).map(|(at, _)| *at);
        failed_at(ServerPort::Listed(port)).max(failed_at(ServerPort::Passive)).filter(|at| is_recent(*at, now))
    }

    /// Names the server that the Edge has last failed to reach. A failed data connection is reported by its step instead.
    pub(crate) fn warning(&self, edge: &str, now: Instant) -> Option<String> {
        let recent = self.failures.iter().filter_map(|((name, host, port), (at, reason))| match port {
            ServerPort::Listed(port) if name == edge && is_recent(*at, now) => Some((at, host, port, reason)),
            _ => None,
        });
        let (_, host, port, reason) = recent.max()?;
        Some(format!(
            "it could not connect to {host} port {port} ({reason}), but another Edge could: ask the partner to allow its address"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BANK: &str = "bank.example";

    fn order(detours: &Detours, host: &str, port: u16, now: Instant) -> [&'static str; 3] {
        let mut edges = ["a", "b", "c"];
        edges.sort_by_key(|edge| detours.last_failure(edge, host, port, now));
        edges
    }

    #[test]
    fn an_edge_comes_last_for_the_server_that_it_has_failed_to_reach() {
        let mut detours = Detours::default();
        let now = Instant::now();
        detours.note_failure("a", BANK, ServerPort::Listed(22), "no response", now);
        assert_eq!(order(&detours, BANK, 22, now), ["b", "c", "a"]);
        assert_eq!(order(&detours, BANK, 443, now), ["a", "b", "c"]);
        assert_eq!(order(&detours, "shop.example", 22, now), ["a", "b", "c"]);
        assert!(detours.warning("a", now).unwrap().contains("bank.example port 22 (no response)"));
        assert_eq!(detours.warning("b", now), None);

        assert_eq!(order(&detours, BANK, 22, now + LIFETIME), ["a", "b", "c"]);
        assert_eq!(detours.warning("a", now + LIFETIME), None);
        detours.note_success("a", BANK, ServerPort::Listed(22));
        assert_eq!((order(&detours, BANK, 22, now), detours.warning("a", now)), (["a", "b", "c"], None));
    }

    #[test]
    fn a_failed_data_connection_moves_the_next_login_to_another_edge() {
        let mut detours = Detours::default();
        let start = Instant::now();
        for (second, edge, expected) in
            [(0, "a", ["b", "c", "a"]), (1, "c", ["b", "a", "c"]), (2, "b", ["a", "c", "b"])]
        {
            let now = start + Duration::from_secs(second);
            detours.note_failure(edge, BANK, ServerPort::Passive, "refused", now);
            detours.note_success(edge, BANK, ServerPort::Listed(21));
            assert_eq!((order(&detours, BANK, 21, now), detours.warning(edge, now)), (expected, None));
        }
    }
}
