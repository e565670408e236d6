//! The SSH connection and its host key.

mod algorithms;
mod login;

use std::io::ErrorKind;
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::Arc;

use flotilla_supervised_tasks::WorkPermit;
use parking_lot::Mutex;
use russh::client::{self, DisconnectReason, Handle, Msg, RemoteDisconnectInfo};
use russh::keys::{Algorithm, PublicKeyOrCertificate};
use russh::{ChannelMsg, ChannelStream};

pub(crate) use self::algorithms::check_older_algorithms;
use super::host_keys::{TrustedHostKeys, fingerprint, not_trusted};
use crate::error::{Result, SiteError, printable};
use crate::fencing::{ConnectionPermit, FencedSocket, discard_undelivered};
use crate::proxy;
use crate::site::SiteContext;
use crate::throttle::within;

/// The disconnect message from the server.
type SshFarewell = Arc<Mutex<Option<RemoteDisconnectInfo>>>;

/// A second handle to the socket. Dropping it ends russh's task, even if the server is silent.
pub(super) struct SocketGuard {
    stream: std::net::TcpStream,
    pub permit: ConnectionPermit,
}

impl SocketGuard {
    pub(super) fn shut_down(&self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

impl Drop for SocketGuard {
    fn drop(&mut self) {
        self.shut_down();
    }
}

#[derive(Default)]
struct ShownKey {
    host_key: String,
    /// `None` for a certificate.
    algorithm: Option<Algorithm>,
}

struct HostCheck {
    host: String,
    trusted: TrustedHostKeys,
    shown: Arc<Mutex<ShownKey>>,
    farewell: SshFarewell,
}

impl client::Handler for HostCheck {
    type Error = russh::Error;

    async fn check_server_key(&mut self, shown: &PublicKeyOrCertificate) -> Result<bool, russh::Error> {
        let algorithm = match shown {
            PublicKeyOrCertificate::PublicKey { key, .. } => Some(key.algorithm()),
            PublicKeyOrCertificate::Certificate(_) => None,
        };
        *self.shown.lock() = ShownKey { host_key: fingerprint(shown).to_string(), algorithm };
        Ok(self.trusted.accepts(&self.host, shown, flotilla_clock::now_ms() / 1000))
    }

    async fn disconnected(&mut self, reason: DisconnectReason<russh::Error>) -> Result<(), russh::Error> {
        match reason {
            DisconnectReason::ReceivedDisconnect(farewell) => *self.farewell.lock() = Some(farewell),
            DisconnectReason::Error(error) => return Err(error),
        }
        Ok(())
    }
}

pub(super) struct SshConnection {
    handle: Handle<HostCheck>,
    pub host_key: String,
    farewell: SshFarewell,
    pub socket: Arc<SocketGuard>,
}

fn broken(error: russh::Error) -> SiteError {
    SiteError::Unreachable(match error {
        russh::Error::Disconnect => "the server closed the SSH connection".to_owned(),
        error => format!("SSH failed: {}", printable(&error.to_string())),
    })
}

/// Explains a failure before the login. The usual cause is a port that belongs to another service.
fn failed_handshake(error: russh::Error, host: &str, port: u16) -> SiteError {
    let is_cut = |kind| matches!(kind, ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::UnexpectedEof);
    let closed = "closed the connection before the SSH handshake was complete";
    let problem = match &error {
        russh::Error::Disconnect => closed,
        russh::Error::IO(cause) if is_cut(cause.kind()) => closed,
        russh::Error::Version => "did not answer with an SSH 2 greeting",
        _ => return broken(error),
    };
    SiteError::Unreachable(format!(
        "{host} port {port} {problem}; check that this is the SFTP port, and that the server allows this node's address and another connection"
    ))
}

impl SshConnection {
    /// Connects and checks the host key. A fingerprint does not show the type of its key, so each type is requested in turn.
    pub(super) async fn open(site: &SiteContext, host: &str, port: u16) -> Result<Self> {
        let trusted = TrustedHostKeys::parse(&site.config.settings.host_keys)?;
        let older = &site.config.settings.older_algorithms;
        let mut preferred = algorithms::preferred(older);
        if !trusted.authorities.is_empty() {
            preferred.host_key_certificates = preferred.key.clone();
        }
        let mut seen = Vec::new();
        for _ in 0..=preferred.key.len() {
            let (stream, socket) = dial(site, host, port).await?;
            let shown = Arc::new(Mutex::new(ShownKey::default()));
            let farewell = SshFarewell::default();
            let check = HostCheck {
                host: host.into(),
                trusted: trusted.clone(),
                shown: shown.clone(),
                farewell: farewell.clone(),
            };
            let config = algorithms::config(&preferred).map_err(broken)?;
            let connected = within(site.timeout, client::connect_stream(Arc::new(config), stream, check)).await?;
            let ShownKey { host_key, algorithm } = std::mem::take(&mut *shown.lock());
            match (connected, algorithm) {
                (Ok(handle), _) => return Ok(Self { handle, host_key, farewell, socket: Arc::new(socket) }),
                (Err(russh::Error::UnknownKey), Some(tried)) => {
                    preferred
                        .key
                        .to_mut()
                        .retain(|other| *other != tried && !(other.clone().is_rsa() && tried.clone().is_rsa()));
                    seen.push(host_key);
                }
                (Err(russh::Error::UnknownKey), _) => {
                    preferred.host_key_certificates.to_mut().clear();
                    seen.push(format!(
                        "{host_key} with a certificate that is expired, from another CA or for another name"
                    ));
                }
                (Err(russh::Error::NoCommonAlgo { .. }), _) if !seen.is_empty() => break,
                (Err(russh::Error::NoCommonAlgo { kind, theirs, .. }), _) => {
                    return Err(algorithms::refusal(&kind, &theirs, older));
                }
                (Err(error), _) => return Err(failed_handshake(error, host, port)),
            }
            if trusted.pinned.is_empty() || preferred.key.is_empty() {
                break;
            }
        }
        Err(SiteError::Refused(not_trusted(host, &seen)))
    }

    pub(super) async fn start_sftp(&mut self) -> Result<ChannelStream<Msg>> {
        let mut channel = self.handle.channel_open_session().await.map_err(broken)?;
        channel.request_subsystem(true, "sftp").await.map_err(broken)?;
        loop {
            match channel.wait().await.ok_or_else(|| broken(russh::Error::Disconnect))? {
                ChannelMsg::Success => return Ok(channel.into_stream()),
                ChannelMsg::Failure => {
                    return Err(SiteError::Refused("the server does not offer SFTP to this user".into()));
                }
                _ => {}
            }
        }
    }
}

async fn dial(site: &SiteContext, host: &str, port: u16) -> Result<(FencedSocket, SocketGuard)> {
    let stream = proxy::dial(site, host, port).await?;
    discard_undelivered(&stream, site.timeout)?;
    let second = stream.as_fd().try_clone_to_owned().map_err(|error| SiteError::Unreachable(error.to_string()))?;
    let permit = ConnectionPermit::new(WorkPermit::current().into());
    Ok((FencedSocket { stream, permit: permit.clone() }, SocketGuard { stream: second.into(), permit }))
}
