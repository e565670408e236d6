//! An HTTP client's connections through Edges.
//!
//! reqwest cannot be given a connected socket, but it can connect to a Unix socket instead of the server. A layer around its connector
//! first dials through an Edge, and then joins that connection with the next one that arrives at the Unix socket. A failure to dial is
//! therefore an ordinary connection error, with its reason, and proves that no request was sent. A local HTTP proxy would offer neither.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use flotilla_config::EdgeDestination;
use flotilla_tcp::EdgeDialler;
use futures::future::BoxFuture;
use reqwest::ClientBuilder;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::io::{BufReader, copy_buf};
use tokio::net::{TcpStream, UnixListener, UnixStream};
use tokio::time::{sleep, timeout};
use tower::{BoxError, Layer, Service};

const BUFFER_BYTES: usize = 128 << 10;
/// The time allowed for the client's connection to the Unix socket, and for a response after the request could not be sent.
const PATIENCE: Duration = Duration::from_secs(10);

/// The way to one server through Edges.
pub(crate) struct EdgeRoute {
    pub(crate) dialler: Arc<dyn EdgeDialler>,
    /// The Edges, in the order in which they are tried.
    pub(crate) edges: Vec<String>,
    pub(crate) server: EdgeDestination,
    /// The time allowed for each connection to be established.
    pub(crate) limit: Duration,
}

impl EdgeRoute {
    /// Makes all connections of the client take this route, whatever the URL of a request. TLS still ends in the client.
    pub(crate) fn apply(self, builder: ClientBuilder) -> io::Result<ClientBuilder> {
        let mut random = [0; 16];
        SystemRandom::new().fill(&mut random).map_err(|_| io::Error::other("the random number generator failed"))?;
        // An abstract socket needs no folder, and disappears with the client.
        let name = format!("flotilla-edge-{}", hex::encode(random));
        let listener = net::UnixListener::bind_addr(&net::SocketAddr::from_abstract_name(&name)?)?;
        listener.set_nonblocking(true)?;
        // Each Edge has its own time limit, and a limit on their sum could end before the last Edge is tried.
        let builder = builder.connect_timeout(Duration::MAX);
        Ok(builder.no_proxy().unix_socket(format!("\0{name}")).connector_layer(EdgeLayer(Arc::new((self, listener)))))
    }
}

#[derive(Clone)]
struct EdgeLayer(Arc<(EdgeRoute, net::UnixListener)>);

impl EdgeLayer {
    /// Dials the server, and waits in the background for the client's end of the connection.
    async fn dial(&self) -> io::Result<()> {
        let (route, listener) = &*self.0;
        let (edge, _) = route.dialler.dial(&route.edges, &route.server.host, route.server.port, route.limit).await?;
        let listener = UnixListener::from_std(listener.try_clone()?)?;
        // The task ends with the connection. All connections lead to the same server, so concurrent ones may be joined in any order.
        tokio::spawn(async move {
            if let Ok(Ok(client)) = timeout(PATIENCE, accept_own(listener)).await {
                join(client, edge).await;
            }
        });
        Ok(())
    }
}

impl<S> Layer<S> for EdgeLayer {
    type Service = EdgeConnector<S>;

    fn layer(&self, connector: S) -> Self::Service {
        EdgeConnector { layer: self.clone(), connector }
    }
}

#[derive(Clone)]
struct EdgeConnector<S> {
    layer: EdgeLayer,
    connector: S,
}

impl<S, Target> Service<Target> for EdgeConnector<S>
where
    S: Service<Target, Error = BoxError> + Clone + Send + 'static,
    S::Future: Send + 'static,
    Target: Send + 'static,
{
    type Response = S::Response;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<S::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.connector.poll_ready(context)
    }

    fn call(&mut self, target: Target) -> Self::Future {
        // Only the instance that was polled is ready.
        let layer = self.layer.clone();
        let fresh = self.connector.clone();
        let mut ready = std::mem::replace(&mut self.connector, fresh);
        Box::pin(async move {
            layer.dial().await?;
            let connecting = ready.call(target);
            connecting.await
        })
    }
}

/// Every process on the host can connect to an abstract socket, so the peer is checked.
async fn accept_own(listener: UnixListener) -> io::Result<UnixStream> {
    loop {
        let (stream, _) = listener.accept().await?;
        if stream.peer_cred()?.pid() == i32::try_from(std::process::id()).ok() {
            return Ok(stream);
        }
    }
}

/// Copies both directions until either side closes. HTTP clients do not use half-closed connections.
async fn join(mut client: UnixStream, mut edge: TcpStream) {
    let (from_client, mut to_client) = client.split();
    let (from_edge, mut to_edge) = edge.split();
    let mut requests = BufReader::with_capacity(BUFFER_BYTES, from_client);
    let mut responses = BufReader::with_capacity(BUFFER_BYTES, from_edge);
    let sending = async {
        // A server that refuses an upload sends its reason before closing.
        if copy_buf(&mut requests, &mut to_edge).await.is_err() {
            sleep(PATIENCE).await;
        }
    };
    tokio::select! {
        () = sending => {}
        _ = copy_buf(&mut responses, &mut to_client) => {}
    }
}
