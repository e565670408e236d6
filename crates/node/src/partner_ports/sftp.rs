//! The SFTP port.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_config::{NodeConfig, SftpSection};
use flotilla_file_space::port::PortConfig;
use flotilla_model::Protocol;
use flotilla_sftp::{Dependencies, Metrics, Sftp};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::{PartnerPort, PortParts, Traffic, load};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OperationLabels {
    operation: &'static str,
}

pub(super) struct SftpPort {
    settings: SftpSection,
    metrics: Arc<Metrics>,
    server: Mutex<Option<Sftp>>,
}

impl SftpPort {
    pub(super) fn new(config: &NodeConfig) -> Self {
        Self { settings: config.sftp.clone(), metrics: Arc::default(), server: Mutex::default() }
    }
}

impl PartnerPort for SftpPort {
    fn protocol(&self) -> Protocol {
        Protocol::Sftp
    }

    fn address(&self) -> Option<SocketAddr> {
        self.settings.listen
    }

    /// If no port is configured and another program uses the default one, the node runs without SFTP.
    fn start<'a>(&'a self, parts: &'a PortParts) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let settings = &self.settings;
            let Some(listen) = settings.listen else { return Ok(()) };
            let connections_max = parts.connections_max;
            let loops = parts.loops.clone();
            let port = PortConfig { connections_max, proxy_protocol: settings.proxy_protocol.clone(), loops };
            let dependencies =
                Dependencies { partners: Arc::clone(&parts.partners), metrics: Arc::clone(&self.metrics) };
            match Sftp::start(listen, port, dependencies) {
                Ok(server) => {
                    if let Some((address, last_day)) = settings.legacy {
                        server.open_legacy(address, last_day)?;
                    }
                    *self.server.lock() = Some(server);
                }
                Err(error) if !settings.is_named => {
                    let reason = error.source.to_string();
                    tracing::warn!(%listen, reason, "SFTP is disabled on this node: set sftp.listen to a free port, or to off");
                }
                Err(error) => return Err(error.into()),
            }
            Ok(())
        })
    }

    fn stop(&self, patience: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(server) = self.server.lock().take() else { return };
            server.stop(patience).await;
        })
    }

    fn traffic(&self) -> Traffic {
        let metrics = &self.metrics;
        Traffic {
            connections: load(&metrics.connections.open),
            uploads_total: load(&metrics.uploads),
            downloads_total: load(&metrics.downloads),
            connections_refused_total: load(&metrics.connections.refused),
            ..Traffic::default()
        }
    }

    fn register_metrics(&self, registry: &mut Registry) {
        let metrics = &self.metrics;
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
