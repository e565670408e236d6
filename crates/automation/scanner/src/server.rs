//! Scanner addresses and connections.

use std::io;
use std::time::{Duration, Instant};

use flotilla_config::ScannerSettings;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use url::Url;

use crate::{InvalidField, ScanError};

/// For this long after a failure, a server is tried last.
const DEMOTION: Duration = Duration::from_secs(30);

/// Checks addresses and settings without I/O.
pub fn check_scanner(urls: &[String], settings: &ScannerSettings) -> Result<(), InvalidField> {
    if urls.is_empty() {
        return Err(("urls", "specify a server, such as icap://scanner.example.org/avscan".to_owned()));
    }
    for url in urls {
        Server::parse(url).map_err(|error| ("urls", error.to_string()))?;
    }
    // The acceptance test builds an archive of this size without ZIP64 records.
    if settings.max_size.as_ref().is_some_and(|size| !(1000..=4_000_000_000).contains(&size.bytes())) {
        return Err(("max_size", "the size must be between 1kB and 4GB".to_owned()));
    }
    if settings.max_connections == Some(0) {
        return Err(("max_connections", "at least one connection must be allowed".to_owned()));
    }
    if settings.timeout.as_ref().is_some_and(|timeout| timeout.duration().is_zero()) {
        return Err(("timeout", "the timeout must be longer than zero".to_owned()));
    }
    Ok(())
}

pub(crate) trait ScanStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> ScanStream for T {}

pub(crate) struct Server {
    pub(crate) url: Url,
    host: ServerName<'static>,
    port: u16,
    failed_at: Mutex<Option<Instant>>,
}

impl Server {
    /// Errors do not repeat the address, which may contain a password.
    pub(crate) fn parse(text: &str) -> Result<Self, ScanError> {
        let invalid = |reason: &str| ScanError::Settings(reason.to_owned());
        let url = Url::parse(text).map_err(|error| invalid(&format!("the address is not a URL: {error}")))?;
        if url.password().is_some() || !url.username().is_empty() {
            return Err(invalid("the address must not contain a user or a password"));
        }
        let default_port = match (url.scheme(), url.path().len() > 1) {
            ("icap", true) => 1344,
            ("icaps", true) => 11344,
            ("clamd", false) => 3310,
            ("icap" | "icaps", false) => return Err(invalid("add the service to the address, such as /avscan")),
            ("clamd", true) => return Err(invalid("write the address as clamd://HOST:PORT, without a path")),
            _ => return Err(invalid("the address must begin with icap://, icaps:// or clamd://")),
        };
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let host = ServerName::try_from(host).map_err(|_| invalid("the address has no valid host"))?;
        Ok(Self { host, port: url.port().unwrap_or(default_port), url, failed_at: Mutex::new(None) })
    }

    pub(crate) fn is_clamd(&self) -> bool {
        self.url.scheme() == "clamd"
    }

    pub(crate) fn recent_failure(&self) -> Option<Instant> {
        self.failed_at.lock().filter(|at| at.elapsed() < DEMOTION)
    }

    pub(crate) fn record_success(&self) {
        *self.failed_at.lock() = None;
    }

    pub(crate) fn record_failure(&self, cause: io::Error) -> ScanError {
        *self.failed_at.lock() = Some(Instant::now());
        ScanError::Server { server: self.name().to_owned(), cause }
    }

    pub(crate) fn name(&self) -> &str {
        &self.url[..url::Position::AfterPath]
    }

    pub(crate) async fn connect(&self, tls: &TlsConnector) -> io::Result<Box<dyn ScanStream>> {
        let stream = TcpStream::connect((&*self.host.to_str(), self.port)).await?;
        stream.set_nodelay(true)?;
        if self.url.scheme() == "icaps" {
            return Ok(Box::new(tls.connect(self.host.clone(), stream).await?));
        }
        Ok(Box::new(stream))
    }
}
