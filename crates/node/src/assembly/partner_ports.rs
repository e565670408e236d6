//! The ports for partners: HTTPS, SFTP and FTPS.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use flotilla_file_space::Partners;
use flotilla_file_space::port::PortConfig;
use flotilla_ftp::{Ftp, FtpConfig};
use flotilla_gateway::{Dependencies, Gateway, GatewayConfig};
use flotilla_model::Member;
use flotilla_oidc::SignOns;
use flotilla_pki::{answer_acme_challenges, https_server_config};
use flotilla_sftp::Sftp;
use futures::future::OptionFuture;

use super::ground::Ground;
use super::parts::Parts;
use crate::facts::Facts;
use crate::wiring::tls_answers;

/// The running servers. A witness has none.
#[derive(Default)]
pub(crate) struct PartnerServers {
    pub(crate) gateway: Option<Gateway>,
    sftp: Option<Sftp>,
    ftps: Option<Ftp>,
}

impl PartnerServers {
    pub(super) async fn start(parts: &Parts, partners: Arc<Partners>) -> Result<Self> {
        if !parts.core.consensus.view().state.members.get(&parts.facts.node).is_none_or(Member::is_full) {
            return Ok(Self::default());
        }
        let ports = PartnerPorts { ground: &parts.ground, facts: &parts.facts, partners };
        let gateway = ports.https(Arc::clone(&parts.logins.sign_ons)).await?;
        Ok(Self { gateway: Some(gateway), sftp: ports.sftp()?, ftps: ports.ftps()? })
    }

    /// Stops all protocols concurrently, and gives their transfers up to `patience` to finish.
    pub(crate) async fn stop(self, patience: Duration) {
        tokio::join!(
            OptionFuture::from(self.gateway.map(|server| server.stop(patience))),
            OptionFuture::from(self.sftp.map(|server| server.stop(patience))),
            OptionFuture::from(self.ftps.map(|server| server.stop(patience))),
        );
    }
}

struct PartnerPorts<'a> {
    ground: &'a Ground,
    facts: &'a Facts,
    partners: Arc<Partners>,
}

impl PartnerPorts<'_> {
    async fn https(&self, sign_ons: Arc<SignOns>) -> Result<Gateway> {
        let Ground { config, cluster_id, ports, .. } = self.ground;
        let mut gateway = GatewayConfig::new(config.gateway.listen);
        gateway.connections_max = config.limits.gateway_connections_max;
        gateway.proxy_protocol.clone_from(&config.gateway.proxy_protocol);
        gateway.forwarded_for.clone_from(&config.gateway.forwarded_for);
        gateway.loops = self.facts.loops.clone();
        let (partners, metrics) = (Arc::clone(&self.partners), Arc::clone(&self.facts.gateway));
        let dependencies = Dependencies { cluster_id: *cluster_id, partners, sign_ons: Some(sign_ons), metrics };
        let mut tls = https_server_config(&ports.partners)?;
        answer_acme_challenges(&mut tls, tls_answers(self.facts.consensus.clone()));
        let gateway = Gateway::start(gateway, tls, dependencies).await?;
        self.facts.gateway_open.store(true, Ordering::Relaxed);
        Ok(gateway)
    }

    /// If no port is configured and another program uses the default one, the node runs without SFTP.
    fn sftp(&self) -> Result<Option<Sftp>> {
        let settings = &self.ground.config.sftp;
        let Some(listen) = settings.listen else { return Ok(None) };
        let (partners, metrics) = (Arc::clone(&self.partners), Arc::clone(&self.facts.sftp));
        let port = PortConfig { proxy_protocol: settings.proxy_protocol.clone(), ..self.port() };
        match Sftp::start(listen, port, flotilla_sftp::Dependencies { partners, metrics }) {
            Ok(server) => {
                if let Some((address, last_day)) = settings.legacy {
                    server.open_legacy(address, last_day)?;
                }
                Ok(Some(server))
            }
            Err(error) if !settings.is_named => {
                let reason = error.source.to_string();
                tracing::warn!(%listen, reason, "SFTP is disabled on this node: set sftp.listen to a free port, or to off");
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Partners see the same certificate as over HTTPS.
    fn ftps(&self) -> Result<Option<Ftp>> {
        let settings = &self.ground.config.ftps;
        let Some(listen) = settings.listen else { return Ok(None) };
        let config = FtpConfig {
            listen,
            implicit_listen: settings.implicit_listen,
            passive_ports: settings.passive_ports.clone(),
            public_address: settings.public_address,
            port: PortConfig { proxy_protocol: settings.proxy_protocol.clone(), ..self.port() },
        };
        let (partners, metrics) = (Arc::clone(&self.partners), Arc::clone(&self.facts.ftps));
        let tls = https_server_config(&self.ground.ports.partners)?;
        Ok(Some(Ftp::start(config, tls, flotilla_ftp::Dependencies { partners, metrics })?))
    }

    fn port(&self) -> PortConfig {
        let connections_max = self.ground.config.limits.gateway_connections_max;
        PortConfig { connections_max, proxy_protocol: Vec::new(), loops: self.facts.loops.clone() }
    }
}
