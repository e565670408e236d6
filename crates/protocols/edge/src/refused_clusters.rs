//! Clusters that have a key for this Edge but are refused, such as restored copies. They are reported to the served cluster.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A refused node dials every second, so a cluster that is silent for this long has stopped.
const REPORTED_FOR: Duration = Duration::from_secs(60);
/// Further clusters are refused without a report.
const CLUSTERS_MAX: usize = 8;
/// The node controls its name and id, and the report must fit in one document.
const NAME_CHARACTERS_MAX: usize = 100;

/// The description and the time of the last attempt, by cluster id.
#[derive(Default)]
pub(crate) struct SecondClusters(Mutex<BTreeMap<Option<String>, (String, Instant)>>);

fn printable(name: &str) -> String {
    name.chars().filter(char::is_ascii_graphic).take(NAME_CHARACTERS_MAX).collect()
}

impl SecondClusters {
    /// Logs only the first of a series of attempts.
    pub(crate) fn note(&self, id: Option<&str>, node: &str, address: IpAddr, now: Instant) {
        let mut all = self.0.lock();
        let id = id.map(printable);
        let node = printable(node);
        all.retain(|_, (_, at)| now.duration_since(*at) < REPORTED_FOR);
        if let Some((_, at)) = all.get_mut(&id) {
            *at = now;
        } else if all.len() < CLUSTERS_MAX {
            let cluster = id.as_deref().unwrap_or("of an earlier release");
            tracing::warn!(cluster, node, %address, "refused a second cluster");
            let description = format!("the cluster {cluster}, whose node {node} dials from {address}");
            all.insert(id, (description, now));
        }
    }

    /// For a take-over: the previous cluster may have been refused before its own take-over, and may be gone now. A cluster that still
    /// runs is noted again within a second.
    pub(crate) fn forget_all(&self) {
        self.0.lock().clear();
    }

    /// Omits `served`, which may have been refused before it took over the Edge.
    pub(crate) fn recent(&self, served: Option<&str>, now: Instant) -> Vec<String> {
        let all = self.0.lock();
        let others = all.iter().filter(|(id, _)| served.is_none() || id.as_deref() != served);
        let recent = others.filter(|(_, (_, at))| now.duration_since(*at) < REPORTED_FOR);
        recent.map(|(_, (description, _))| description.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_cluster_is_reported_while_it_keeps_dialling() {
        let clusters = SecondClusters::default();
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        for second in [0, 50] {
            clusters.note(Some("b"), "ft\n1", [192, 0, 2, 1].into(), at(second));
        }
        assert_eq!(clusters.recent(Some("a"), at(100)), ["the cluster b, whose node ft1 dials from 192.0.2.1"]);
        assert!(clusters.recent(Some("b"), at(100)).is_empty() && clusters.recent(Some("a"), at(110)).is_empty());
        clusters.forget_all();
        assert!(clusters.recent(Some("c"), at(100)).is_empty());
    }
}
