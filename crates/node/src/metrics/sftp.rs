//! Metrics for SFTP connections and requests.

use std::sync::Arc;

use flotilla_sftp::Metrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::gateway::load;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OperationLabels {
    operation: &'static str,
}

#[derive(Clone, Debug)]
pub(crate) struct SftpMetrics(pub(crate) Arc<Metrics>);

impl SftpMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let metrics = &self.0;
        let requests = Family::<OperationLabels, Counter>::default();
        for (operation, count) in Metrics::OPERATIONS.into_iter().zip(&metrics.requests) {
            if load(count) > 0 {
                requests.get_or_create(&OperationLabels { operation }).inc_by(load(count));
            }
        }
        registry.register("sftp_requests", "SFTP requests by operation", requests);
        for (name, help, value) in [
            ("sftp_connections_accepted", "SSH connections accepted from partners", &metrics.connections.accepted),
            (
                "sftp_connections_refused",
                "SSH connections closed because there were too many",
                &metrics.connections.refused,
            ),
            ("sftp_uploads", "Files opened for writing over SFTP", &metrics.uploads),
            ("sftp_downloads", "Files opened for reading over SFTP", &metrics.downloads),
        ] {
            registry.register(name, help, ConstCounter::new(load(value)));
        }
        let open = ConstGauge::new(load(&metrics.connections.open));
        registry.register("sftp_connections", "Open SSH connections from partners", open);
    }
}
