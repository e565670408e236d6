//! Whether the company's services answer this node.

use std::sync::Arc;

use flotilla_directory::Directories;
use flotilla_edge::Edges;
use flotilla_sign_on::SignOns;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct IntegrationLabels {
    integration: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    integration: String,
    result: &'static str,
}

#[derive(Clone)]
pub(crate) struct IntegrationMetrics(pub(crate) Arc<Directories>, pub(crate) Arc<SignOns>, pub(crate) Arc<Edges>);

impl IntegrationMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let (up, requests) =
            (Family::<IntegrationLabels, Gauge>::default(), Family::<RequestLabels, Counter>::default());
        for (name, health) in self.0.health().into_iter().chain(self.1.health()).chain(self.2.health()) {
            let integration = name.to_string();
            for (result, count) in [("answered", health.answered_total), ("failed", health.failed_total)] {
                requests.get_or_create(&RequestLabels { integration: integration.clone(), result }).inc_by(count);
            }
            up.get_or_create(&IntegrationLabels { integration }).set(i64::from(health.failure.is_none()));
        }
        registry.register("integration_up", "Whether the service answered this node last", up);
        registry.register("integration_requests", "Questions to the service", requests);
        super::edges::register(&self.2, registry);
    }
}
