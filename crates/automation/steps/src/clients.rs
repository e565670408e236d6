//! The HTTP clients for webhooks. Only a failure to connect proves that the receiver has not acted, so the connect timeout must expire
//! before the call's own timeout. Both the connect timeout and the trusted CAs are settings of the client, not of the request.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use flotilla_http_client::HttpPeer;
use flotilla_pki::{ReceiverAuthorities, ReceiverTrust};
use parking_lot::Mutex;
use reqwest::{Client, ClientBuilder};
use rustls::CertificateError;

/// Equal to the longest webhook timeout. It covers name resolution, the connection and the TLS handshake. Resolution alone may take seconds
/// if the first name server is down.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(300);
/// A connection that has been idle for longer is not reused, because the receiver might close it just as the request is sent, leaving the
/// outcome unknown. Servers close idle connections after 2 seconds or more.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// The shortest webhook timeout is one millisecond.
const HALVINGS_MAX: u32 = 19;
/// The cache limit, far above the number of clients that routes need at one time. At this limit the cache is cleared, since most entries
/// belong to routes that have changed.
const CLIENTS_MAX: usize = 256;
const CA_OF_ROUTE: &str = "for one route with --webhook-ca FILE";
const CA_OF_AS2_PARTNER: &str = "for this partner with 'flotilla integration change NAME --server-ca FILE'";
/// Some filters reject requests without a user agent.
const USER_AGENT: &str = concat!("flotilla/", env!("CARGO_PKG_VERSION"));

/// A cache with one client for each combination of connect timeout and step-specific CAs. Clients are created on first use.
pub struct HttpClients {
    trust: ReceiverTrust,
    clients: Mutex<BTreeMap<(Duration, Option<String>), Client>>,
}

/// Why no client could be created for a step.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("the step's CA certificates cannot be read ({0}): set the route again")]
    Authorities(#[from] flotilla_pki::CertificateError),
    #[error("TLS cannot be set up: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the HTTP client cannot be created: {0}")]
    Client(#[from] reqwest::Error),
}

impl HttpClients {
    pub fn new(trust: ReceiverTrust) -> Self {
        Self { trust, clients: Mutex::default() }
    }

    /// The client for a call with this timeout. It trusts these CAs (PEM) in addition to the CAs that all webhooks trust.
    pub(super) fn for_call(&self, timeout: Duration, authorities_pem: Option<&str>) -> Result<Client, ClientError> {
        let key = (connect_timeout(timeout), authorities_pem.map(str::to_owned));
        let mut clients = self.clients.lock();
        if let Some(client) = clients.get(&key) {
            return Ok(client.clone());
        }
        let client = self.builder(authorities_pem)?.connect_timeout(key.0).pool_idle_timeout(IDLE_TIMEOUT).build()?;
        if clients.len() >= CLIENTS_MAX {
            clients.clear();
        }
        clients.insert(key, client.clone());
        Ok(client)
    }

    /// A builder with the settings that all webhooks share.
    pub fn builder(&self, authorities_pem: Option<&str>) -> Result<ClientBuilder, ClientError> {
        let authorities = authorities_pem.map(|pem| ReceiverAuthorities::parse(pem.as_bytes())).transpose()?;
        let tls = self.trust.client_config(&authorities.unwrap_or_default())?;
        Ok(flotilla_http_client::builder(HttpPeer::Service, tls).user_agent(USER_AGENT))
    }

    /// Describes an error with its causes, and adds a hint if a CA is missing. The URL is omitted because it may contain a password.
    pub(super) fn explain(&self, error: &reqwest::Error) -> String {
        let text = if error.is_timeout() { "no response in time" } else { "the request failed" };
        let causes = causes(error).skip(1).map(|cause| format!(": {cause}"));
        format!("{text}{}{}", causes.collect::<String>(), self.missing_trust(error))
    }

    pub(super) fn explain_for_as2(&self, error: &(dyn Error + 'static)) -> String {
        let causes: Vec<_> = causes(error).map(ToString::to_string).collect();
        format!("{}{}", causes.join(": "), self.trust_hint(error, CA_OF_AS2_PARTNER))
    }

    /// A hint to append to the error message if no trusted CA has signed the receiver's certificate; otherwise empty.
    pub fn missing_trust(&self, error: &reqwest::Error) -> String {
        self.trust_hint(error, CA_OF_ROUTE)
    }

    fn trust_hint(&self, error: &(dyn Error + 'static), own_ca: &str) -> String {
        if refused_certificate(error) != Some(&CertificateError::UnknownIssuer) {
            return String::new();
        }
        let host = if self.trust.has_system_authorities() {
            ""
        } else {
            ", and this host has no CA certificates of its own (package ca-certificates)"
        };
        format!(
            ": no CA that is trusted here has signed it{host}; trust its CA with 'flotilla ca import FILE', or {own_ca}"
        )
    }
}

/// The error and its causes, outermost first.
pub fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    let mut next = Some(error);
    std::iter::from_fn(move || {
        let cause = next?;
        next = cause.source();
        Some(cause)
    })
}

/// Why the receiver's certificate was refused, if that is what went wrong.
pub fn refused_certificate<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a CertificateError> {
    match causes(error).find_map(tls_error)? {
        rustls::Error::InvalidCertificate(reason) => Some(reason),
        _ => None,
    }
}

/// TLS errors are wrapped in connection errors, which do not expose them as their source.
fn tls_error<'a>(cause: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    match cause.downcast_ref::<std::io::Error>() {
        Some(wrapped) => tls_error(wrapped.get_ref()?),
        None => cause.downcast_ref(),
    }
}

/// [`CONNECT_TIMEOUT`], halved until it expires before the call's timeout.
fn connect_timeout(call: Duration) -> Duration {
    let mut halves = (0..=HALVINGS_MAX).map(|halvings| CONNECT_TIMEOUT / (1 << halvings));
    halves.find(|half| *half < call).unwrap_or(CONNECT_TIMEOUT / (1 << HALVINGS_MAX))
}

#[cfg(test)]
mod tests {
    use flotilla_pki::{
        Authority, AuthorityParameters, Credentials, CredentialsHandle, CredentialsParts, IssueParameters,
        KeyAlgorithm, RevokedSerials, TrustStore,
    };
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket, TcpStream};
    use tokio::sync::mpsc;

    use super::*;

    /// The credentials of a node that trusts only its own CA.
    fn credentials() -> CredentialsHandle {
        let day = Duration::from_secs(86_400);
        let algorithm = KeyAlgorithm::default();
        let parameters = AuthorityParameters { common_name: "CA 1".to_owned(), lifetime: 100 * day, algorithm };
        let authority = Authority::generate(&parameters).unwrap();
        let parameters = IssueParameters {
            common_name: "ft1".to_owned(),
            names: vec!["ft1".to_owned()],
            node_id: Some(1),
            lifetime: 10 * day,
            algorithm,
        };
        let local = authority.issue("cluster".parse().unwrap(), &parameters).unwrap();
        let mut trust = TrustStore::new();
        trust.add(authority.certificate().clone()).unwrap();
        let parts = CredentialsParts { local, trust, revoked: RevokedSerials::default() };
        CredentialsHandle::new(Credentials::new(parts).unwrap())
    }

    fn clients() -> HttpClients {
        HttpClients::new(ReceiverTrust::new(credentials()))
    }

    #[test]
    fn the_connect_timeout_expires_before_the_call_timeout() {
        for (call_ms, expected_us) in
            [(300_000, 150_000_000), (10_000, 9_375_000), (3_000, 2_343_750), (1_000, 585_937), (1, 572)]
        {
            assert_eq!(connect_timeout(Duration::from_millis(call_ms)).as_micros(), expected_us, "{call_ms} ms");
        }
    }

    #[tokio::test]
    async fn an_unresponsive_host_counts_as_not_reached() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap();
        // These connections are never accepted, so the system drops any further ones.
        let mut waiting = Vec::new();
        while let Ok(Ok(one)) = tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(address)).await {
            waiting.push(one);
        }
        let timeout = Duration::from_millis(500);
        let client = clients().for_call(timeout, None).unwrap();
        // In real time, a stalled thread would find both timeouts expired.
        tokio::time::pause();
        let error = client.post(format!("http://{address}/")).timeout(timeout).send().await.unwrap_err();
        assert!(error.is_connect(), "{error:?}");
    }

    #[tokio::test]
    async fn an_idle_connection_is_not_reused() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let (accepted, mut connections) = mpsc::unbounded_channel();
        let receiver = tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                accepted.send(()).unwrap();
                tokio::spawn(answer(connection));
            }
        });
        let client = clients().for_call(Duration::from_secs(10), None).unwrap();
        let call = async || client.post(&url).send().await.unwrap().bytes().await.unwrap();
        call().await;
        connections.try_recv().expect("a new connection");
        // The test is about idle time, so it has to sleep.
        tokio::time::sleep(IDLE_TIMEOUT + Duration::from_millis(100)).await;
        call().await;
        connections.try_recv().expect("a new connection");
        receiver.abort();
    }

    /// Answers requests until the client closes the connection.
    async fn answer(mut connection: TcpStream) {
        let mut request = Vec::new();
        while connection.read_buf(&mut request).await.is_ok_and(|length| length > 0) {
            if request.ends_with(b"\r\n\r\n") {
                request.clear();
                connection.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
            }
        }
    }
}
