//! A scanner with several servers, and the acceptance test that checks whether it detects viruses.

use std::sync::Arc;
use std::time::Duration;

use flotilla_config::ScannerSettings;
use tokio::sync::Semaphore;
use tokio_rustls::TlsConnector;

use crate::exchange::exchange;
use crate::samples::{HARMLESS, alone, at_end_of_archive, eicar};
use crate::server::Server;
use crate::source::Source;
use crate::{Chunks, ScanError, Verdict, check_scanner};

/// One node's client for a scanner.
pub struct Scanner {
    servers: Vec<Server>,
    tls: TlsConnector,
    max_bytes: u64,
    timeout: Duration,
    /// Scans beyond `max_connections` wait in order of arrival.
    connections: Semaphore,
}

impl Scanner {
    pub fn new(urls: &[String], settings: ScannerSettings, mut tls: rustls::ClientConfig) -> Result<Self, ScanError> {
        check_scanner(urls, &settings).map_err(|(_, problem)| ScanError::Settings(problem))?;
        tls.alpn_protocols.clear();
        Ok(Self {
            servers: urls.iter().map(|url| Server::parse(url)).collect::<Result<_, _>>()?,
            tls: Arc::new(tls).into(),
            max_bytes: settings.max_size.map_or(25_000_000, |size| size.bytes()),
            timeout: settings.timeout.map_or(Duration::from_secs(120), |timeout| timeout.duration()),
            connections: Semaphore::new(settings.max_connections.unwrap_or(4) as usize),
        })
    }

    /// Scans a whole file. Empty files and files above `max_size` are not sent.
    pub async fn scan(&self, name: &str, length: u64, contents: Chunks) -> Result<Verdict, ScanError> {
        if length > self.max_bytes {
            let reason = format!("the file is {length} bytes long, but max_size is {} bytes", self.max_bytes);
            return Ok(Verdict::NotScanned { reason });
        }
        let mut source = Source::new(length, contents);
        if length == 0 {
            source.next(self.timeout).await.map_err(ScanError::Contents)?;
            return Ok(Verdict::Clean { detail: "the file is empty".to_owned() });
        }
        let _permit = self.connections.acquire().await;
        self.ask_in_order(name, source).await
    }

    /// Scans a tiny file, since `OPTIONS` succeeds even while the engine is down. Does not queue behind other scans.
    pub async fn probe(&self) -> Result<(), ScanError> {
        expect(self.ask_in_order("probe.txt", alone(HARMLESS)).await?, false, "a harmless file", CHECK_RULES)
    }

    /// Checks that one server distinguishes harmless files from EICAR, even at the end of a file of `max_size` bytes.
    pub async fn test(&self, url: &str) -> Result<String, ScanError> {
        let server = Server::parse(url)?;
        let length = self.max_bytes as u32;
        let large = format!("a harmless archive of {length} bytes");
        let hidden = format!("the test virus at the end of a {length}-byte file");
        let cases = [
            ("test-1.txt", alone(HARMLESS), false, "a harmless file", CHECK_RULES),
            ("test-2.txt", alone(&eicar()), true, "the test virus", CHECK_RULES),
            ("test-3.zip", at_end_of_archive(&eicar(), length), true, hidden.as_str(), CHECK_LIMITS),
            // Needed because a scanner that blocks every large file would pass the case above.
            ("test-4.zip", at_end_of_archive(HARMLESS, length), false, large.as_str(), CHECK_LIMITS),
        ];
        for (name, mut source, infected, sample, fix) in cases {
            expect(exchange(&server, &self.tls, self.timeout, name, &mut source).await?, infected, sample, fix)?;
        }
        Ok(format!("passed harmless files, and found the test virus both alone and at the end of a {length}-byte file"))
    }

    async fn ask_in_order(&self, name: &str, mut source: Source) -> Result<Verdict, ScanError> {
        let mut servers: Vec<_> = self.servers.iter().collect();
        servers.sort_by_cached_key(|server| server.recent_failure());
        let mut result = Err(ScanError::Settings("the scanner has no server".to_owned()));
        for server in servers {
            result = exchange(server, &self.tls, self.timeout, name, &mut source).await;
            if !matches!(result, Err(ScanError::Server { .. })) || !source.rewind() {
                break;
            }
        }
        result
    }
}

const CHECK_RULES: &str = "check the service, its rules and its signatures";
const CHECK_LIMITS: &str = "lower max_size, or raise the scanner's size limits and let it open archives";

fn expect(verdict: Verdict, infected: bool, sample: &str, fix: &str) -> Result<(), ScanError> {
    let problem = match (verdict, infected) {
        (Verdict::Clean { .. }, false) | (Verdict::Infected { .. }, true) => return Ok(()),
        (Verdict::Clean { .. }, true) => "was reported as clean".to_owned(),
        (Verdict::Infected { threat }, false) => format!("was reported as infected: {threat}"),
        (Verdict::NotScanned { reason }, _) => format!("was not scanned: {reason}"),
    };
    Err(ScanError::Unreliable(format!("{sample} {problem}; {fix}")))
}
