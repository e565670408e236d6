//! The FTPS port, with its optional second listener for implicit TLS.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_config::{FtpsSection, NodeConfig};
use flotilla_file_space::port::PortConfig;
use flotilla_ftp::{Dependencies, Ftp, FtpConfig, Metrics};
use flotilla_model::Protocol;
use flotilla_pki::https_server_config;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::{PartnerPort, PortParts, Traffic, load};

pub(super) struct FtpsPort {
    settings: FtpsSection,
    metrics: Arc<Metrics>,
    server: Mutex<Option<Ftp>>,
}

impl FtpsPort {
    pub(super) fn new(config: &NodeConfig) -> Self {
        Self { settings: config.ftps.clone(), metrics: Arc::default(), server: Mutex::default() }
    }
}

impl PartnerPort for FtpsPort {
    fn protocol(&self) -> Protocol {
        Protocol::Ftps
    }

    fn address(&self) -> Option<SocketAddr> {
        self.settings.listen
    }

    fn checked_ports(&self) -> Vec<u16> {
        let Some(listen) = self.settings.listen else { return Vec::new() };
        [listen].iter().chain(&self.settings.implicit_listen).map(SocketAddr::port).collect()
    }

    fn start<'a>(&'a self, parts: &'a PortParts) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let settings = &self.settings;
            let Some(listen) = settings.listen else { return Ok(()) };
            let connections_max = parts.connections_max;
            let loops = parts.loops.clone();
            let port = PortConfig { connections_max, proxy_protocol: settings.proxy_protocol.clone(), loops };
            let dependencies =
                Dependencies { partners: Arc::clone(&parts.partners), metrics: Arc::clone(&self.metrics) };
            let config = FtpConfig {
                listen,
                implicit_listen: settings.implicit_listen,
                passive_ports: settings.passive_ports.clone(),
                public_address: settings.public_address,
                port,
            };
            let server = Ftp::start(config, https_server_config(&parts.credentials)?, dependencies)?;
            *self.server.lock() = Some(server);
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
