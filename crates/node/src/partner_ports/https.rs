//! The HTTPS port, which the gateway serves.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use anyhow::Result;
use flotilla_config::{GatewaySection, NodeConfig};
use flotilla_file_space::Counters;
use flotilla_gateway::{Dependencies, Gateway, GatewayConfig, LATENCY_BOUNDS_MS, METHODS, Metrics};
use flotilla_model::Protocol;
use flotilla_pki::{answer_acme_challenges, https_server_config};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::{PartnerPort, PortParts, Traffic, load};
use crate::wiring::tls_answers;

const CLASSES: [&str; 6] = ["1xx", "2xx", "3xx", "4xx", "5xx", "507"];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    method: &'static str,
    status: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct MethodLabels {
    method: &'static str,
}

pub(super) struct HttpsPort {
    settings: GatewaySection,
    metrics: Arc<Metrics>,
    server: Mutex<Option<Gateway>>,
}

impl HttpsPort {
    pub(super) fn new(config: &NodeConfig, counters: &Arc<Counters>) -> Self {
        let metrics = Arc::new(Metrics { shared: Arc::clone(counters), ..Metrics::default() });
        Self { settings: config.gateway.clone(), metrics, server: Mutex::default() }
    }

    fn requests(&self) -> Family<RequestLabels, Counter> {
        let family = Family::<RequestLabels, Counter>::default();
        for (method, classes) in METHODS.into_iter().zip(&self.metrics.requests) {
            for (status, count) in CLASSES.into_iter().zip(classes) {
                let count = load(count);
                // Most combinations never occur.
                if count > 0 {
                    family.get_or_create(&RequestLabels { method, status }).inc_by(count);
                }
            }
        }
        family
    }
}

impl PartnerPort for HttpsPort {
    fn protocol(&self) -> Protocol {
        Protocol::Https
    }

    fn address(&self) -> Option<SocketAddr> {
        Some(self.settings.listen)
    }

    /// The doctor checks this port through the member's URL, which may name another port number.
    fn checked_ports(&self) -> Vec<u16> {
        Vec::new()
    }

    fn start<'a>(&'a self, parts: &'a PortParts) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut config = GatewayConfig::new(self.settings.listen);
            config.connections_max = parts.connections_max;
            config.proxy_protocol.clone_from(&self.settings.proxy_protocol);
            config.forwarded_for.clone_from(&self.settings.forwarded_for);
            config.loops = parts.loops.clone();
            config.read_pgp_key = Some(super::pgp_keys::read_pgp_key);
            config.node_addresses = parts.node_addresses;
            let dependencies = Dependencies {
                cluster_id: parts.cluster_id,
                history: parts.history.clone(),
                partners: Arc::clone(&parts.partners),
                sign_ons: Some(Arc::clone(&parts.sign_ons)),
                as2: Some(Arc::clone(&parts.as2)),
                metrics: Arc::clone(&self.metrics),
            };
            let mut tls = https_server_config(&parts.credentials)?;
            answer_acme_challenges(&mut tls, tls_answers(parts.consensus.clone()));
            let server = Gateway::start(config, tls, dependencies).await?;
            *self.server.lock() = Some(server);
            Ok(())
        })
    }

    fn announce_stop(&self) {
        if let Some(server) = &*self.server.lock() {
            server.announce_stop();
        }
    }

    fn stop(&self, patience: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(server) = self.server.lock().take() else { return };
            server.stop(patience).await;
        })
    }

    fn traffic(&self) -> Traffic {
        let metrics = &self.metrics;
        let succeeded = |method: &str| {
            let index = METHODS.iter().position(|name| *name == method).unwrap_or_default();
            // The 2xx status class.
            load(&metrics.requests[index][1])
        };
        let others = load(&metrics.shared.uploads_in_flight) + load(&metrics.event_streams) + load(&metrics.followers);
        Traffic {
            connections: load(&metrics.connections_open),
            downloads: load(&metrics.requests_in_flight).saturating_sub(others),
            uploads_total: succeeded("PUT") + load(&metrics.as2_stored),
            downloads_total: succeeded("GET"),
            connections_refused_total: load(&metrics.connections_refused),
        }
    }

    fn register_metrics(&self, registry: &mut Registry) {
        let metrics = &self.metrics;
        registry.register("gateway_requests", "Requests by method and status class", self.requests());
        registry.register_collector(Box::new(Durations(Arc::clone(metrics))));
        let mut counter = |name: &str, help: &str, value: &AtomicU64| {
            registry.register(name, help, ConstCounter::new(load(value)));
        };
        counter("gateway_connections_accepted", "Connections accepted from partners", &metrics.connections_accepted);
        counter("gateway_handshakes_failed", "TLS handshakes that failed", &metrics.handshakes_failed);
        counter("gateway_logins_failed", "Requests with a wrong name or password", &metrics.shared.logins_failed);
        counter(
            "gateway_logins_limited",
            "Requests refused after too many failed logins",
            &metrics.shared.logins_limited,
        );
        counter(
            "gateway_commits_repeated",
            "Commands proposed again because their outcome was unknown",
            &metrics.shared.commits_repeated,
        );
        counter("gateway_events_published", "Application events that were accepted", &metrics.events_published);
        counter("gateway_events_repeated", "Events published again with the same key", &metrics.events_repeated);
        counter("gateway_events_refused", "Application events that were refused", &metrics.events_refused);
        counter("gateway_upload_parts", "Parts of resumable uploads that were stored", &metrics.upload_parts);
        let interrupted = &metrics.upload_parts_interrupted;
        counter(
            "gateway_upload_parts_interrupted",
            "Parts of resumable uploads that were interrupted and kept",
            interrupted,
        );
        counter("gateway_uploads_resumable", "Resumable uploads that were completed", &metrics.uploads_resumable);
        counter("gateway_as2_stored", "AS2 messages whose file was stored", &metrics.as2_stored);
        counter("gateway_as2_repeated", "AS2 messages that had been stored before", &metrics.as2_repeated);
        counter("gateway_as2_refused", "AS2 messages that were refused or interrupted", &metrics.as2_refused);
        counter(
            "gateway_as2_receipts",
            "Asynchronous AS2 receipts of partners that were accepted",
            &metrics.as2_receipts,
        );
        counter(
            "gateway_slowed",
            "Uploads and proposals slowed down because the queue is nearly full",
            &metrics.shared.slowed,
        );
        let mut gauge = |name: &str, help: &str, value: &AtomicU64| {
            registry.register(name, help, ConstGauge::new(load(value)));
        };
        gauge("gateway_event_streams", "Streams on which applications publish", &metrics.event_streams);
        gauge("gateway_followers", "Consumers that follow events", &metrics.followers);
    }
}

/// Exports the gateway's own histograms unchanged.
#[derive(Debug)]
struct Durations(Arc<Metrics>);

impl Collector for Durations {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let mut family = encoder.encode_descriptor(
            "gateway_request_duration_seconds",
            "Time from the request header to the end of the response",
            None,
            MetricType::Histogram,
        )?;
        let bounds = LATENCY_BOUNDS_MS.iter().map(|bound| *bound as f64 / 1000.0).chain([f64::INFINITY]);
        for (method, histogram) in METHODS.into_iter().zip(&self.0.latency) {
            let buckets: Vec<(f64, u64)> = bounds.clone().zip(histogram.buckets.iter().map(load)).collect();
            let count = buckets.iter().map(|(_, count)| count).sum();
            if count > 0 {
                let sum_s = load(&histogram.sum_us) as f64 / 1_000_000.0;
                let labels = MethodLabels { method };
                family.encode_family(&labels)?.encode_histogram::<NoLabelSet>(sum_s, count, &buckets, None)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use super::*;
    use crate::partner_ports::tests::config;

    #[test]
    fn requests_and_their_durations_are_reported_by_method() {
        let port = HttpsPort::new(&config(""), &Arc::default());
        let metrics = &port.metrics;
        metrics.requests[2][1].store(3, Ordering::Relaxed);
        metrics.requests[2][5].store(2, Ordering::Relaxed);
        metrics.latency[2].buckets[0].store(1, Ordering::Relaxed);
        metrics.latency[2].buckets[14].store(2, Ordering::Relaxed);
        metrics.latency[2].sum_us.store(2_500_000, Ordering::Relaxed);
        let mut registry = Registry::with_prefix("flotilla");
        port.register_metrics(&mut registry);
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for line in [
            r#"flotilla_gateway_requests_total{method="PUT",status="2xx"} 3"#,
            r#"flotilla_gateway_requests_total{method="PUT",status="507"} 2"#,
            r#"flotilla_gateway_request_duration_seconds_sum{method="PUT"} 2.5"#,
            r#"flotilla_gateway_request_duration_seconds_count{method="PUT"} 3"#,
            r#"flotilla_gateway_request_duration_seconds_bucket{le="0.001",method="PUT"} 1"#,
            r#"flotilla_gateway_request_duration_seconds_bucket{le="60.0",method="PUT"} 1"#,
            r#"flotilla_gateway_request_duration_seconds_bucket{le="+Inf",method="PUT"} 3"#,
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
        assert!(!text.contains(r#"method="GET""#), "a method that nobody used: {text}");
    }
}
