//! Where the control connection and the data connections go. Data connections are always passive.

use flotilla_config::{EdgePortRange, SiteSettings};
use flotilla_tcp::EdgePath;
use tokio::net::TcpStream;

use super::control::FtpControl;
use crate::address::SiteAddress;
use crate::error::{Result, SiteError};
use crate::fencing::discard_undelivered;
use crate::site::SiteContext;
use crate::{edges, proxy};

/// The ports that data connections may use. By default, those of the host's system services are excluded.
pub(crate) fn passive_ports(settings: &SiteSettings) -> EdgePortRange {
    settings.passive_ports.unwrap_or(EdgePortRange::UNPRIVILEGED)
}

/// The way to the server that holds the control connection.
///
/// The address in a reply to `PASV` is ignored. Behind NAT it is often a private one, and a server could use it to direct the node to any
/// other host.
pub(super) enum DataRoute {
    /// Directly, or through the site's proxy.
    Host(String),
    Edge(EdgePath),
}

pub(super) async fn dial_control(site: &SiteContext, address: &SiteAddress) -> Result<(TcpStream, DataRoute)> {
    let (socket, path) = edges::dial_control(site, &address.host, address.port).await?;
    // A name may have several servers, and only this one knows the login.
    let peer = socket.peer_addr().ok().filter(|_| site.config.settings.proxy.is_none());
    let host = peer.map_or_else(|| address.host.clone(), |peer| peer.ip().to_string());
    let socket = prepared(socket)?;
    discard_undelivered(&socket, site.timeout)?;
    Ok((socket, path.map_or(DataRoute::Host(host), DataRoute::Edge)))
}

/// Keep-alive probes remind firewalls of the control connection, which is silent during a transfer.
fn prepared(socket: TcpStream) -> Result<TcpStream> {
    flotilla_tcp::prepare(&socket).map_err(|error| SiteError::Unreachable(error.to_string()))?;
    Ok(socket)
}

impl FtpControl {
    /// Asks the server for a port, and connects to it.
    pub(super) async fn connect_passively(&mut self) -> Result<TcpStream> {
        let port = self.passive_port().await?;
        let allowed = passive_ports(&self.site.config.settings);
        if !allowed.ports().contains(&port) {
            return Err(SiteError::Unreachable(format!(
                "the server offers port {port} for data, but only {allowed} are allowed; ask the partner for the range, and set `passive_ports`"
            )));
        }
        let dialled = match &self.route {
            DataRoute::Host(host) => proxy::dial(&self.site, host, port).await,
            DataRoute::Edge(path) => edges::dial_data(&self.site, path, port).await,
        };
        // The server may still report that no client has come.
        self.is_retired |= dialled.is_err();
        dialled.and_then(prepared).map_err(|error| match error {
            SiteError::Unreachable(why) | SiteError::Interrupted(why) => SiteError::Unreachable(format!(
                "the login works, but the data connection does not ({why}); the firewalls must allow the server's passive ports"
            )),
            other => other,
        })
    }

    async fn passive_port(&mut self) -> Result<u16> {
        if !self.dialect.lacks_epsv {
            let reply = self.ask("EPSV").await?;
            if let Some(port) = reply.passive_port() {
                return Ok(port);
            }
            self.dialect.lacks_epsv = !(400..500).contains(&reply.code);
        }
        let reply = self.ask("PASV").await?;
        reply.passive_port().ok_or_else(|| {
            SiteError::Unreachable(format!("the server returned {reply} for PASV; only passive mode is supported"))
        })
    }
}
