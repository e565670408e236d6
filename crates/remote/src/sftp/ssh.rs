//! The SSH connection: proxy, host key and login.

use std::io;
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::Arc;

use parking_lot::Mutex;
use russh::client::{self, AuthResult, Handle, KeyboardInteractiveAuthResponse, Msg};
use russh::keys::{Algorithm, HashAlg, PrivateKeyWithHashAlg, PublicKeyOrCertificate, decode_secret_key};
use russh::{ChannelMsg, ChannelStream, MethodKind, Preferred};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::host_keys::{TrustedHostKeys, fingerprint};
use crate::address::{host_of, parse_url};
use crate::error::{Result, SiteError, printable};
use crate::flow::within;
use crate::site::SiteContext;

const PROXY_ANSWER_BYTES_MAX: usize = 8192;
const PROMPT_ROUNDS_MAX: usize = 4;

/// A second handle of the socket. Dropping it ends the task of russh, even if the server is silent.
struct SocketGuard(std::net::TcpStream);

impl Drop for SocketGuard {
    fn drop(&mut self) {
        let _ = self.0.shutdown(Shutdown::Both);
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
}

pub(super) struct SshConnection {
    handle: Handle<HostCheck>,
    pub host_key: String,
    _socket: SocketGuard,
}

fn broken(error: russh::Error) -> SiteError {
    match error {
        russh::Error::NoCommonAlgo { .. } => SiteError::Refused(format!(
            "the server offers no supported SSH algorithm; ask the partner to enable current ones ({})",
            printable(&error.to_string())
        )),
        _ => SiteError::Unreachable(format!("SSH failed: {}", printable(&error.to_string()))),
    }
}

impl SshConnection {
    /// Connects and checks the host key. A fingerprint does not show the type of its key, so each type is requested in turn.
    pub(super) async fn open(site: &SiteContext, host: &str, port: u16) -> Result<Self> {
        let trusted = TrustedHostKeys::parse(&site.config.settings.host_keys).map_err(SiteError::Invalid)?;
        let mut preferred = Preferred::default();
        // RSA without a hash signs with SHA-1.
        preferred.key.to_mut().retain(|algorithm| *algorithm != Algorithm::Rsa { hash: None });
        if !trusted.authorities.is_empty() {
            preferred.host_key_certificates = preferred.key.clone();
        }
        let mut seen = Vec::new();
        for _ in 0..=preferred.key.len() {
            let (stream, socket) = dial(site, host, port).await?;
            let shown = Arc::new(Mutex::new(ShownKey::default()));
            let check = HostCheck { host: host.into(), trusted: trusted.clone(), shown: shown.clone() };
            let mut config = client::Config::default();
            config.preferred = preferred.clone();
            let connected = within(site.timeout, client::connect_stream(Arc::new(config), stream, check)).await?;
            let ShownKey { host_key, algorithm } = std::mem::take(&mut *shown.lock());
            match (connected, algorithm) {
                (Ok(handle), _) => return Ok(Self { handle, host_key, _socket: socket }),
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
                        "{host_key} with a certificate that is expired, of another CA or for another name"
                    ));
                }
                (Err(russh::Error::NoCommonAlgo { .. }), _) if !seen.is_empty() => break,
                (Err(error), _) => return Err(broken(error)),
            }
            if trusted.pinned.is_empty() || preferred.key.is_empty() {
                break;
            }
        }
        Err(SiteError::Refused(format!(
            "the host key of {host} is not trusted: the server shows {} (if the partner confirms it, add it to `host_keys`)",
            seen.join(" and ")
        )))
    }

    pub(super) async fn log_in(&mut self, user: &str, secret: &str) -> Result<()> {
        let is_key = secret.contains("-----BEGIN ") || secret.contains("PuTTY-User-Key-File-");
        let accepted = if is_key {
            self.offer_key(user, secret).await?
        } else {
            self.offer_password(user, secret).await.map_err(broken)?
        };
        if accepted {
            return Ok(());
        }
        // A lost connection looks like a rejected login in russh.
        if self.handle.is_closed() {
            return Err(SiteError::Unreachable("the server closed the connection during the login".into()));
        }
        let kind = if is_key { "key" } else { "password" };
        Err(SiteError::Refused(format!("the server rejected the {kind} of {user:?}; check the user and the secret")))
    }

    async fn offer_key(&mut self, user: &str, secret: &str) -> Result<bool> {
        let key = decode_secret_key(secret.trim(), None).map_err(|_| {
            SiteError::Invalid(
                "cannot read the private key; store it in OpenSSH or PEM format without a passphrase".into(),
            )
        })?;
        let mut hash = None;
        if key.algorithm().is_rsa() {
            hash = self.handle.best_supported_rsa_hash().await.map_err(broken)?.flatten().or(Some(HashAlg::Sha256));
        }
        let key = PrivateKeyWithHashAlg::new(Arc::new(key), hash);
        Ok(self.handle.authenticate_publickey(user, key).await.map_err(broken)?.success())
    }

    /// Sends the password once, by a method that the server offers: more tries could lock the account.
    async fn offer_password(&mut self, user: &str, password: &str) -> Result<bool, russh::Error> {
        let AuthResult::Failure { remaining_methods, .. } = self.handle.authenticate_none(user).await? else {
            return Ok(true);
        };
        if remaining_methods.contains(&MethodKind::Password) {
            return Ok(self.handle.authenticate_password(user, password).await?.success());
        }
        let mut unsent = Some(password.to_owned());
        let mut step = self.handle.authenticate_keyboard_interactive_start(user, None).await?;
        for _ in 0..PROMPT_ROUNDS_MAX {
            let KeyboardInteractiveAuthResponse::InfoRequest { prompts, .. } = &step else { break };
            let answers = prompts.iter().map(|prompt| if prompt.echo { Some(user.to_owned()) } else { unsent.take() });
            let Some(answers) = answers.collect() else { break };
            step = self.handle.authenticate_keyboard_interactive_respond(answers).await?;
        }
        Ok(matches!(step, KeyboardInteractiveAuthResponse::Success))
    }

    pub(super) async fn start_sftp(&mut self) -> Result<ChannelStream<Msg>> {
        let mut channel = self.handle.channel_open_session().await.map_err(broken)?;
        channel.request_subsystem(true, "sftp").await.map_err(broken)?;
        loop {
            match channel.wait().await.ok_or_else(|| broken(russh::Error::Disconnect))? {
                ChannelMsg::Success => return Ok(channel.into_stream()),
                ChannelMsg::Failure => return Err(SiteError::Refused("the server offers no SFTP to this user".into())),
                _ => {}
            }
        }
    }
}

async fn dial(site: &SiteContext, host: &str, port: u16) -> Result<(TcpStream, SocketGuard)> {
    let proxy = site.config.settings.proxy.as_deref().map(parse_url).transpose().map_err(SiteError::Invalid)?;
    let (next_host, next_port) = proxy.as_ref().map_or((host, port), |url| (host_of(url), url.port().unwrap_or(80)));
    let unreachable = |error: io::Error| SiteError::Unreachable(format!("{next_host} port {next_port}: {error}"));
    let mut stream = site.dialler.dial(next_host, next_port, site.timeout).await.map_err(unreachable)?;
    stream.set_nodelay(true).map_err(unreachable)?;
    if proxy.is_some() {
        within(site.timeout, tunnel(&mut stream, host, port)).await?.map_err(unreachable)?;
    }
    let guard = SocketGuard(stream.as_fd().try_clone_to_owned().map_err(unreachable)?.into());
    Ok((stream, guard))
}

async fn tunnel(stream: &mut TcpStream, host: &str, port: u16) -> io::Result<()> {
    let target = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    stream.write_all(format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n\r\n").as_bytes()).await?;
    // Single bytes are read, since the greeting of the SSH server follows immediately.
    let mut answer = Vec::new();
    while !answer.ends_with(b"\r\n\r\n") && answer.len() < PROXY_ANSWER_BYTES_MAX {
        answer.push(stream.read_u8().await?);
    }
    let answer = String::from_utf8_lossy(&answer);
    let status = answer.lines().next().unwrap_or_default();
    if status.split(' ').nth(1) == Some("200") {
        return Ok(());
    }
    Err(io::Error::other(format!("the proxy answered {:?} to CONNECT {target}", printable(status))))
}
