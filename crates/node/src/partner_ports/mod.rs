//! The ports for partners. Each protocol implements [`PartnerPort`] in its own file, and is listed in [`PartnerPorts::new`].

mod ftps;
mod https;
mod pgp_keys;
mod sftp;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use flotilla_api::GatewayStatus;
use flotilla_config::NodeConfig;
use flotilla_consensus::Consensus;
use flotilla_file_space::{Counters, Partners};
use flotilla_gateway::As2Link;
use flotilla_model::Protocol;
use flotilla_oidc::SignOns;
use flotilla_pki::CredentialsHandle;
use flotilla_supervised_tasks::Loops;
use futures::future::BoxFuture;
use futures::future::join_all;
use prometheus_client::registry::Registry;

use self::ftps::FtpsPort;
use self::https::HttpsPort;
use self::sftp::SftpPort;

/// The server of one protocol. A port exists even if it is switched off or not yet started, so that every node reports the same metrics.
trait PartnerPort: Send + Sync {
    fn protocol(&self) -> Protocol;

    /// The address in the node file, or `None` if the port is switched off.
    fn address(&self) -> Option<SocketAddr>;

    /// The port numbers that `flotilla doctor` connects to.
    fn checked_ports(&self) -> Vec<u16> {
        self.address().iter().map(SocketAddr::port).collect()
    }

    /// Starts the server, unless the port is switched off. An error stops the node.
    fn start<'a>(&'a self, parts: &'a PortParts) -> BoxFuture<'a, Result<()>>;

    /// Asks clients to move to other nodes, if the protocol can. The server keeps serving.
    fn announce_stop(&self) {}

    /// Closes the listener, and gives running transfers up to `patience` to finish.
    fn stop(&self, patience: Duration) -> BoxFuture<'_, ()>;

    fn traffic(&self) -> Traffic;

    fn register_metrics(&self, registry: &mut Registry);
}

/// The components that the servers depend on.
pub(crate) struct PortParts {
    pub(crate) history: flotilla_history::History,
    pub(crate) cluster_id: u128,
    pub(crate) consensus: Consensus,
    pub(crate) partners: Arc<Partners>,
    pub(crate) sign_ons: Arc<SignOns>,
    pub(crate) as2: Arc<dyn As2Link>,
    /// The certificate that partners see on every port with TLS.
    pub(crate) credentials: CredentialsHandle,
    /// The limit for each port.
    pub(crate) connections_max: usize,
    pub(crate) loops: Loops,
    pub(crate) node_addresses: flotilla_sheets::NodeAddresses,
}

/// One port's share of the node's [`GatewayStatus`]. The other figures come from the [`Counters`] that all ports share.
#[derive(Default)]
struct Traffic {
    connections: u64,
    /// Downloads in progress, if the server counts them.
    downloads: u64,
    uploads_total: u64,
    downloads_total: u64,
    connections_refused_total: u64,
}

/// All of a node's ports for partners.
pub(crate) struct PartnerPorts {
    /// In the order in which they start.
    all: Vec<Box<dyn PartnerPort>>,
    counters: Arc<Counters>,
    is_serving: AtomicBool,
}

impl PartnerPorts {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        let counters = Arc::<Counters>::default();
        let all: Vec<Box<dyn PartnerPort>> = vec![
            Box::new(HttpsPort::new(config, &counters)),
            Box::new(SftpPort::new(config)),
            Box::new(FtpsPort::new(config)),
        ];
        Self { all, counters, is_serving: AtomicBool::new(false) }
    }

    /// The counters of the layer that all protocols share.
    pub(crate) fn counters(&self) -> Arc<Counters> {
        Arc::clone(&self.counters)
    }

    /// The address of a protocol's port, or `None` if the port is switched off.
    pub(crate) fn address(&self, protocol: Protocol) -> Option<SocketAddr> {
        self.all.iter().find(|port| port.protocol() == protocol)?.address()
    }

    /// The port numbers that `flotilla doctor` connects to.
    pub(crate) fn checked_ports(&self) -> Vec<u16> {
        self.all.iter().flat_map(|port| port.checked_ports()).collect()
    }

    pub(crate) async fn start(&self, parts: &PortParts) -> Result<()> {
        for port in &self.all {
            port.start(parts).await?;
        }
        self.is_serving.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Whether the servers have started and not yet ended their service. A witness never starts them.
    pub(crate) fn is_serving(&self) -> bool {
        self.is_serving.load(Ordering::Relaxed)
    }

    pub(crate) fn announce_stop(&self) {
        for port in &self.all {
            port.announce_stop();
        }
    }

    /// Reports the ports as closed. After a fatal failure, the node does this without waiting for [`PartnerPorts::stop`].
    pub(crate) fn end_service(&self) {
        self.is_serving.store(false, Ordering::Relaxed);
    }

    /// Stops all servers concurrently, and gives their transfers up to `patience` to finish.
    pub(crate) async fn stop(&self, patience: Duration) {
        join_all(self.all.iter().map(|port| port.stop(patience))).await;
    }

    pub(crate) fn status(&self) -> GatewayStatus {
        let traffic: Vec<_> = self.all.iter().map(|port| port.traffic()).collect();
        let sum = |figure: fn(&Traffic) -> u64| traffic.iter().map(figure).sum::<u64>();
        GatewayStatus {
            connections: sum(|port| port.connections),
            uploads: load(&self.counters.uploads_in_flight),
            downloads: sum(|port| port.downloads),
            uploads_total: sum(|port| port.uploads_total),
            downloads_total: sum(|port| port.downloads_total),
            bytes_in_total: load(&self.counters.bytes_in),
            bytes_out_total: load(&self.counters.bytes_out),
            shed_total: load(&self.counters.uploads_shed) + sum(|port| port.connections_refused_total),
        }
    }

    pub(crate) fn register_metrics(&self, registry: &mut Registry) {
        for port in &self.all {
            port.register_metrics(registry);
        }
    }
}

fn load(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn config(sections: &str) -> NodeConfig {
        let text = format!("[node]\nname = \"node-1\"\ndata_dir = \"data\"\n{sections}");
        NodeConfig::parse(&text, "node.toml", std::path::Path::new("/"), []).unwrap()
    }

    #[test]
    fn only_ports_that_are_switched_on_have_an_address_and_are_checked() {
        let ports = PartnerPorts::new(&config("[sftp]\nlisten = \"127.0.0.1:2022\""));
        assert_eq!(ports.address(Protocol::Sftp), "127.0.0.1:2022".parse().ok());
        assert_eq!((ports.address(Protocol::Ftps), ports.checked_ports()), (None, vec![2022]));

        let ftps = "[ftps]\nlisten = \"127.0.0.1:2021\"\nimplicit_listen = \"127.0.0.1:2990\"";
        let ports = PartnerPorts::new(&config(&format!("[sftp]\nlisten = \"off\"\n{ftps}")));
        assert_eq!((ports.address(Protocol::Sftp), ports.checked_ports()), (None, vec![2021, 2990]));
    }
}
