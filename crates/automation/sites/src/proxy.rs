//! The HTTP proxy of a site or an AS2 partner: its settings, tunnels and authentication.

use std::time::Duration;
use std::{fmt, io};

use base64::prelude::{BASE64_STANDARD, Engine};
use flotilla_tcp::Dialler;
use reqwest::{Proxy, Url};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use zeroize::Zeroizing;

use crate::SiteConfig;
use crate::address::{SiteAddress, host_of, parse_url};
use crate::error::{Result, SiteError, printable};
use crate::site::SiteContext;

const ANSWER_BYTES_MAX: usize = 8192;
const FORM: &str = "write the proxy as http://host:port";

/// Why a proxy has opened no tunnel. Nothing has reached the server behind it.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    #[error("{0}")]
    Invalid(String),
    #[error("{proxy} rejected the login; check `proxy_user` and the `proxy_password` part of the secret")]
    LoginRejected { proxy: String },
    #[error("{proxy} opened no tunnel to {target}: {reason}")]
    NoTunnel { proxy: String, target: String, reason: String },
}

impl From<ProxyError> for SiteError {
    fn from(error: ProxyError) -> Self {
        match error {
            ProxyError::Invalid(reason) => Self::Invalid(reason),
            ProxyError::LoginRejected { .. } => rejection(),
            ProxyError::NoTunnel { .. } => Self::Unreachable(error.to_string()),
        }
    }
}

/// All errors in the settings `proxy` and `proxy_user`, each with its field.
pub fn proxy_errors(proxy: Option<&str>, user: Option<&str>, edges: &[String]) -> Vec<(&'static str, String)> {
    let is_name = |user: &str| !user.is_empty() && !user.contains(|one: char| one == ':' || one.is_control());
    let rules = [
        (user.is_none() || proxy.is_some(), "proxy_user", "a proxy login needs the `proxy` setting"),
        (user.is_none_or(is_name), "proxy_user", "use a name without colons or control characters"),
        (proxy.is_none() || edges.is_empty(), "edges", "use either Edges or a proxy; remove `edges` or `proxy`"),
    ];
    let broken = rules.into_iter().filter(|(holds, ..)| !holds).map(|(_, field, why)| (field, why.to_owned()));
    proxy
        .and_then(|url| parse_proxy(url).err())
        .map(|why| ("proxy", why.to_string()))
        .into_iter()
        .chain(broken)
        .collect()
}

fn parse_proxy(text: &str) -> Result<Url, ProxyError> {
    let url = parse_url(text).map_err(|error| ProxyError::Invalid(error.to_string()))?;
    if url.scheme() == "http" { Ok(url) } else { Err(ProxyError::Invalid(FORM.to_owned())) }
}

/// An HTTP proxy with its login. `Display` names the proxy in a sentence.
pub struct HttpProxy {
    url: Url,
    /// The value of `Proxy-Authorization`.
    authorization: Option<Zeroizing<String>>,
}

impl fmt::Display for HttpProxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the proxy {}:{}", self.url.host_str().unwrap_or_default(), self.port())
    }
}

impl HttpProxy {
    pub fn new(url: &str, user: Option<&str>, password: &str) -> Result<Self, ProxyError> {
        if user.is_some() && password.is_empty() {
            return Err(ProxyError::Invalid("`proxy_user` needs the `proxy_password` part of the secret".into()));
        }
        let pair = user.map(|user| Zeroizing::new(format!("{user}:{password}")));
        let authorization =
            pair.map(|pair| Zeroizing::new(format!("Basic {}", BASE64_STANDARD.encode(pair.as_bytes()))));
        Ok(Self { url: parse_proxy(url)?, authorization })
    }

    fn of_site(config: &SiteConfig, url: &str) -> Result<Self, ProxyError> {
        Self::new(url, config.settings.proxy_user.as_deref(), &config.further_secrets.proxy_password)
    }

    fn port(&self) -> u16 {
        self.url.port().unwrap_or(80)
    }

    /// Opens a tunnel to a server. `limit` applies to the connection, and again to the proxy's response.
    pub async fn tunnel(
        &self,
        dialler: &Dialler,
        host: &str,
        port: u16,
        limit: Duration,
    ) -> Result<TcpStream, ProxyError> {
        let target = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        let failed = |reason: String| ProxyError::NoTunnel { proxy: self.to_string(), target: target.clone(), reason };
        let stream = dialler.dial(host_of(&self.url), self.port(), limit).await;
        let mut stream = stream.map_err(|error| failed(format!("it cannot be reached: {error}")))?;
        let asking = ask_for_tunnel(&mut stream, &target, self.authorization.as_ref().map(|value| value.as_str()));
        let status = tokio::time::timeout(limit, asking).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let status = status.map_err(|error| failed(format!("it did not answer CONNECT: {error}")))?;
        match status.split(' ').nth(1) {
            Some(code) if code.len() == 3 && code.starts_with('2') => Ok(stream),
            // tinyproxy returns 401 for a wrong password.
            Some("401" | "407") => Err(ProxyError::LoginRejected { proxy: self.to_string() }),
            _ => Err(failed(format!("it returned {status:?} for CONNECT"))),
        }
    }
}

/// Returns the proxy for the HTTP client.
pub(crate) fn for_http(config: &SiteConfig, url: &str) -> Result<Proxy> {
    let invalid = || SiteError::Invalid(format!("proxy: {FORM}"));
    let proxy = Proxy::all(url).map_err(|_| invalid())?;
    let Some(value) = HttpProxy::of_site(config, url)?.authorization else { return Ok(proxy) };
    let mut value = reqwest::header::HeaderValue::from_str(&value).map_err(|_| invalid())?;
    value.set_sensitive(true);
    Ok(proxy.custom_http_auth(value))
}

pub(crate) fn rejection() -> SiteError {
    SiteError::LoginRejected(
        "the proxy rejected the login; check `proxy_user` and the `proxy_password` part of the site's secret".into(),
    )
}

/// Connects to a server, through the site's Edges or its proxy if it has any.
pub(crate) async fn dial(site: &SiteContext, host: &str, port: u16) -> Result<TcpStream> {
    if !site.config.settings.edges.is_empty() {
        return Ok(crate::edges::dial(site, host, port).await?.0);
    }
    if let Some(url) = &site.config.settings.proxy {
        return Ok(HttpProxy::of_site(&site.config, url)?.tunnel(&site.dialler, host, port, site.timeout).await?);
    }
    let unreachable = |error: io::Error| SiteError::Unreachable(format!("{host} port {port}: {error}"));
    let stream = site.dialler.dial(host, port, site.timeout).await.map_err(unreachable)?;
    stream.set_nodelay(true).map_err(unreachable)?;
    Ok(stream)
}

/// Returns the status line of the response.
async fn ask_for_tunnel(stream: &mut TcpStream, target: &str, authorization: Option<&str>) -> io::Result<String> {
    let mut request = Zeroizing::new(format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n"));
    request.extend(authorization.iter().flat_map(|value| ["Proxy-Authorization: ", *value, "\r\n"]));
    request.push_str("\r\n");
    stream.set_nodelay(true)?;
    stream.write_all(request.as_bytes()).await?;
    // Read one byte at a time, since an SSH server's greeting follows immediately.
    let mut answer = Vec::new();
    while !answer.ends_with(b"\n\r\n") && !answer.ends_with(b"\n\n") {
        // The rest of the response would be taken for the server's bytes.
        if answer.len() >= ANSWER_BYTES_MAX {
            return Err(io::Error::other("the response is too long"));
        }
        answer.push(stream.read_u8().await?);
    }
    Ok(printable(String::from_utf8_lossy(&answer).lines().next().unwrap_or_default()))
}

/// Logs in to the proxy of a WebDAV or S3 site. When a proxy refuses a tunnel, the HTTP client hides the status, so a wrong password could
/// look like an outage and be retried indefinitely. Other failures are left for the actual requests to report.
pub(crate) async fn check_login(site: &SiteContext, address: &SiteAddress) -> Result<()> {
    let settings = &site.config.settings;
    let Some(server) = address.http_server(settings).filter(|_| settings.proxy_user.is_some()) else { return Ok(()) };
    match dial(site, &server.host, server.port).await {
        Err(rejected @ SiteError::LoginRejected(_)) => Err(rejected),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Returns the first byte behind the proxy's response, or the error.
    async fn tunnel_after(response: &str) -> Result<u8, ProxyError> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = HttpProxy::new(&format!("http://{}", listener.local_addr().unwrap()), None, "").unwrap();
        let answering = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(format!("{response}S").as_bytes()).await.unwrap();
            stream
        };
        let dialler = Dialler::default();
        let (tunnel, _open) =
            tokio::join!(proxy.tunnel(&dialler, "shop.example", 22, Duration::from_secs(30)), answering);
        Ok(tunnel?.read_u8().await.unwrap())
    }

    #[tokio::test]
    async fn any_success_opens_the_tunnel_and_any_other_response_is_named() {
        for response in ["HTTP/1.1 200 OK\r\nVia: a\r\n\r\n", "HTTP/1.1 204 No Content\r\n\r\n", "HTTP/1.0 200 OK\n\n"]
        {
            assert_eq!(tunnel_after(response).await.unwrap(), b'S', "{response:?}");
        }
        let endless = format!("HTTP/1.1 200 OK\r\nVia: {}", "a".repeat(ANSWER_BYTES_MAX));
        for (response, reason) in [
            ("HTTP/1.1 403 Forbidden\n\n", "403 Forbidden"),
            ("HTTP/1.1 407 Login\r\n\r\n", "rejected the login"),
            (endless.as_str(), "too long"),
        ] {
            let error = tunnel_after(response).await.unwrap_err().to_string();
            assert!(error.starts_with("the proxy 127.0.0.1:") && error.contains(reason), "{error}");
        }
    }
}
