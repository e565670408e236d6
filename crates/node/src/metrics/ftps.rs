//! Metrics for FTPS connections and file transfers.

use std::sync::Arc;

use flotilla_ftp::Metrics;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::gateway::load;

#[derive(Clone, Debug)]
pub(crate) struct FtpsMetrics(pub(crate) Arc<Metrics>);

impl FtpsMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let metrics = &self.0;
        for (name, help, value) in [
            ("ftps_connections_accepted", "FTPS connections accepted from partners", &metrics.connections.accepted),
            (
                "ftps_connections_refused",
                "FTPS connections closed because there were too many",
                &metrics.connections.refused,
            ),
            ("ftps_uploads", "Uploads started over FTPS", &metrics.uploads),
            ("ftps_downloads", "Downloads started over FTPS", &metrics.downloads),
        ] {
            registry.register(name, help, ConstCounter::new(load(value)));
        }
        let open = ConstGauge::new(load(&metrics.connections.open));
        registry.register("ftps_connections", "Open FTPS connections from partners", open);
    }
}
