//! The samples of all nodes, each asked for its own at once.

use flotilla_client::api::{History, NodeHistory, SAMPLE_EVERY_MS, Sample, to_ms};
use flotilla_model::NodeId;
use futures::future::join_all;

use crate::Admin;
use crate::nodes::{NodeAnswer, NodeRequest};

/// Most means of one answer of a node: some 400 kB.
const MEANS_MAX: u64 = 1000;

/// Which samples.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// Those of the last hour behind this time.
    Samples { since_ms: Option<u64> },
    /// Means over longer times.
    Means { since_ms: u64, every_ms: u64 },
}

impl Wanted {
    /// Means since a time, as close together as an answer has place for.
    pub(crate) fn means(since_ms: u64, every_ms: u64, now_ms: u64) -> Self {
        Self::Means { since_ms, every_ms: every_ms.max(now_ms.saturating_sub(since_ms) / MEANS_MAX) }
    }

    fn request(self) -> NodeRequest {
        match self {
            Self::Samples { since_ms } => NodeRequest::History { since_ms },
            Self::Means { since_ms, every_ms } => NodeRequest::Trend { since_ms, every_ms },
        }
    }

    fn every_ms(self) -> u64 {
        match self {
            Self::Samples { .. } => SAMPLE_EVERY_MS,
            Self::Means { every_ms, .. } => every_ms,
        }
    }
}

/// History of these nodes. A node that does not answer has its failure.
pub(crate) async fn of_nodes(admin: &Admin, nodes: Vec<(NodeId, String)>, wanted: Wanted) -> History {
    let ask = |(node, name): (NodeId, String)| async move {
        let (samples, failure) = match admin.ask_patiently(node, wanted.request()).await {
            Ok(NodeAnswer::History(samples)) => (samples, None),
            Ok(_) => (Vec::new(), Some("it answered something else".to_owned())),
            Err(failure) => (Vec::new(), Some(failure)),
        };
        NodeHistory { node, name, samples, failure }
    };
    History { every_ms: wanted.every_ms(), nodes: join_all(nodes.into_iter().map(ask)).await }
}

/// Samples of the whole cluster from a single node: this one or, if it started recently, the node that covers most of the last hour.
pub(crate) async fn longest(admin: &Admin) -> Vec<Sample> {
    let own = admin.parts().facts.status().node;
    let begin = |samples: &[Sample]| samples.first().map(|sample| to_ms(sample.at));
    let seen = of_nodes(admin, admin.named_nodes(Some(own)), ALL).await.nodes.pop().map(|one| one.samples);
    let seen = seen.unwrap_or_default();
    if seen.len() as u64 * SAMPLE_EVERY_MS >= HOUR_MS {
        return seen;
    }
    // Only nodes that can be reached: an answer does not wait for a dead one.
    let heard: Vec<NodeId> =
        admin.parts().facts.peers().into_iter().filter(|peer| peer.link.is_connected).map(|peer| peer.node).collect();
    let others = admin.named_nodes(None).into_iter().filter(|(node, _)| heard.contains(node)).collect();
    let others = of_nodes(admin, others, ALL).await.nodes.into_iter().map(|one| one.samples);
    let all = others.chain([seen]).filter(|samples| !samples.is_empty());
    all.min_by_key(|samples| begin(samples)).unwrap_or_default()
}

const HOUR_MS: u64 = 3_600_000;
const ALL: Wanted = Wanted::Samples { since_ms: None };
