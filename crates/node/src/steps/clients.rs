//! The HTTP clients of webhooks. Only of a receiver that was never reached is it certain that it has not acted. So a dial must fail
//! before the call's own time is up, and how long to dial is a matter of the client, not of the request. So is whom it trusts.
//!
//! Proxies are those of the environment (`HTTP_PROXY`, `HTTPS_PROXY`, `NO_PROXY`), which reqwest reads.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use flotilla_pki::{ReceiverAuthorities, ReceiverTrust};
use parking_lot::Mutex;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder};
use rustls::CertificateError;

/// As long as a webhook may take. It is for the name, the connection and the TLS handshake: a resolver alone may take seconds when its first
/// server is away.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(300);
/// A connection that has been idle for longer is not used again: the receiver may close it in that very moment, and nobody could tell whether
/// it has acted. Servers close idle connections after 2 seconds and more.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// The shortest time-out of a webhook is a millisecond.
const HALVINGS_MAX: u32 = 19;
/// Far more than routes need at one time. Then all are made again, as most belong to routes that were changed since.
const CLIENTS_MAX: usize = 256;
/// Some filters refuse requests without one.
const USER_AGENT: &str = concat!("flotilla/", env!("CARGO_PKG_VERSION"));

/// One client for each time to dial and each set of a step's own CAs, made when it is needed first.
pub(crate) struct HttpClients {
    trust: ReceiverTrust,
    clients: Mutex<BTreeMap<(Duration, Option<String>), Client>>,
}

/// Why there is no client for a step.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClientError {
    #[error("the CA certificates of the step cannot be read ({0}): set the route again")]
    Authorities(#[from] flotilla_pki::CertificateError),
    #[error("TLS cannot be set up: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the HTTP client cannot be made: {0}")]
    Client(#[from] reqwest::Error),
}

impl HttpClients {
    pub(crate) fn new(trust: ReceiverTrust) -> Self {
        Self { trust, clients: Mutex::default() }
    }

    /// For a call that may take so long, to a receiver that is trusted by these CAs (PEM) besides those of all webhooks.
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

    /// A builder with the settings that all HTTP clients share.
    pub(crate) fn builder(&self, authorities_pem: Option<&str>) -> Result<ClientBuilder, ClientError> {
        let authorities = authorities_pem.map(|pem| ReceiverAuthorities::parse(pem.as_bytes())).transpose()?;
        let tls = self.trust.client_config(&authorities.unwrap_or_default())?;
        Ok(Client::builder().tls_backend_preconfigured(tls).redirect(Policy::none()).user_agent(USER_AGENT))
    }

    /// An error with its causes, and what helps if a CA is missing. The URL may hold a password and is left out.
    pub(super) fn explain(&self, error: &reqwest::Error) -> String {
        let text = if error.is_timeout() { "no answer in time" } else { "the request failed" };
        let causes = causes(error).skip(1).map(|cause| format!(": {cause}"));
        format!("{text}{}{}", causes.collect::<String>(), self.missing_trust(error))
    }

    /// A hint to append to the error message if no trusted CA has signed the receiver's certificate; otherwise empty.
    pub(crate) fn missing_trust(&self, error: &reqwest::Error) -> String {
        if refused_certificate(error) != Some(&CertificateError::UnknownIssuer) {
            return String::new();
        }
        let host = if self.trust.has_system_authorities() {
            ""
        } else {
            ", and this host has no CA certificates of its own (package ca-certificates)"
        };
        format!(
            ": no CA that is trusted here has signed it{host}; trust its CA with 'flotilla ca import FILE', or for one route \
             with --webhook-ca FILE"
        )
    }
}

/// The error and what it comes from, the outermost first.
pub(crate) fn causes(error: &reqwest::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    let mut next = Some(error as &(dyn Error + 'static));
    std::iter::from_fn(move || {
        let cause = next?;
        next = cause.source();
        Some(cause)
    })
}

/// Why the receiver's certificate was refused, if that is what went wrong.
pub(crate) fn refused_certificate(error: &reqwest::Error) -> Option<&CertificateError> {
    match causes(error).find_map(tls_error)? {
        rustls::Error::InvalidCertificate(reason) => Some(reason),
        _ => None,
    }
}

/// Errors of TLS come inside of those of the connection, which do not name them as their source.
fn tls_error<'a>(cause: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    match cause.downcast_ref::<std::io::Error>() {
        Some(wrapped) => tls_error(wrapped.get_ref()?),
        None => cause.downcast_ref(),
    }
}

/// [`CONNECT_TIMEOUT`], or of its halves the longest that ends before the call.
fn connect_timeout(call: Duration) -> Duration {
    let mut halves = (0..=HALVINGS_MAX).map(|halvings| CONNECT_TIMEOUT / (1 << halvings));
    halves.find(|half| *half < call).unwrap_or(CONNECT_TIMEOUT / (1 << HALVINGS_MAX))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket, TcpStream};
    use tokio::sync::mpsc;

    use super::*;
    use crate::testing::credentials;

    fn clients() -> HttpClients {
        HttpClients::new(ReceiverTrust::new(credentials()))
    }

    #[test]
    fn a_dial_ends_before_the_call() {
        for (call_ms, expected_us) in
            [(300_000, 150_000_000), (10_000, 9_375_000), (3_000, 2_343_750), (1_000, 585_937), (1, 572)]
        {
            assert_eq!(connect_timeout(Duration::from_millis(call_ms)).as_micros(), expected_us, "{call_ms} ms");
        }
    }

    #[tokio::test]
    async fn a_host_that_does_not_answer_was_not_reached() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap();
        // Nobody takes them, so that the system drops whatever else comes.
        let mut waiting = Vec::new();
        while let Ok(Ok(one)) = tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(address)).await {
            waiting.push(one);
        }
        let timeout = Duration::from_millis(500);
        let client = clients().for_call(timeout, None).unwrap();
        let error = client.post(format!("http://{address}/")).timeout(timeout).send().await.unwrap_err();
        assert!(error.is_connect(), "{error:?}");
    }

    #[tokio::test]
    async fn a_connection_that_was_idle_is_not_used_again() {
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
        // How long a connection rests is what this is about.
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
