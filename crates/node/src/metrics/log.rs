//! The work that the replicated log costs this node.

use flotilla_consensus::Consensus;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

pub(super) struct LogMetrics(pub(super) Consensus);

impl LogMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register("log_syncs", "Syncs of the log", ConstCounter::new(self.0.status().log_syncs));
        let reads = Family::<[(&str, &str); 1], Counter>::default();
        let counts = self.0.read_counts();
        for (confirmed_by, count) in [("terms", counts.by_terms), ("heartbeats", counts.by_heartbeats)] {
            reads.get_or_create(&[("confirmed_by", confirmed_by)]).inc_by(count);
        }
        registry.register("log_reads", "Linearizable reads of the state", reads);
    }
}
