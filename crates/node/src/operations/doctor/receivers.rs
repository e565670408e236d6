//! Connects to webhook receivers exactly as the step does, with the same proxy, trust and library. The connection is closed before a
//! request is sent, so the receiver has nothing to act on.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use flotilla_http_client::HttpPeer;
use tower::{BoxError, Layer, Service};

use flotilla_steps::{ClientError, HttpClients, causes, refused_certificate};

/// The timeout for name resolution, the connection, the proxy's response and the TLS handshake together.
const DEADLINE: Duration = Duration::from_secs(5);

/// The settings that determine a connection to a webhook receiver.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Receiver {
    /// The URL without its path.
    pub(super) url: String,
    pub(super) authorities_pem: Option<String>,
}

/// Why a receiver could not be reached.
pub(super) struct ConnectFailure {
    pub(super) reason: String,
    pub(super) refused_certificate: bool,
}

impl From<ClientError> for ConnectFailure {
    fn from(error: ClientError) -> Self {
        Self { reason: error.to_string(), refused_certificate: false }
    }
}

impl Receiver {
    /// The host and port of the proxy that the environment configures for this receiver.
    pub(super) fn proxy(&self) -> Option<(String, u16)> {
        HttpPeer::Service.proxy_for(&self.url)
    }

    /// Connects, and returns the time taken in microseconds.
    pub(super) async fn connect(&self, http: &HttpClients) -> Result<u64, ConnectFailure> {
        let builder = http.builder(self.authorities_pem.as_deref())?.timeout(DEADLINE);
        let client = builder.connector_layer(OnlyConnect).build().map_err(ClientError::from)?;
        let begun = Instant::now();
        let took = || u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
        match client.head(&self.url).send().await {
            Ok(_) => Ok(took()),
            Err(error) if causes(&error).any(|cause| cause.is::<Connected>()) => Ok(took()),
            Err(error) => {
                let innermost = causes(&error).last().map(ToString::to_string).unwrap_or_default();
                let reason = if error.is_timeout() { format!("no response within {DEADLINE:?}") } else { innermost };
                let refused_certificate = refused_certificate(&error).is_some();
                Err(ConnectFailure { reason: reason + &http.missing_trust(&error), refused_certificate })
            }
        }
    }
}

/// Returned instead of the connection once it has been established.
#[derive(Debug, thiserror::Error)]
#[error("connected")]
struct Connected;

#[derive(Clone)]
struct OnlyConnect;

impl<S> Layer<S> for OnlyConnect {
    type Service = Connecting<S>;

    fn layer(&self, connector: S) -> Self::Service {
        Connecting(connector)
    }
}

#[derive(Clone)]
struct Connecting<S>(S);

impl<S, Destination> Service<Destination> for Connecting<S>
where
    S: Service<Destination, Error = BoxError>,
    S::Future: Send + 'static,
{
    type Response = S::Response;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<S::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, destination: Destination) -> Self::Future {
        let connecting = self.0.call(destination);
        Box::pin(async move {
            drop(connecting.await?);
            Err(Connected.into())
        })
    }
}
