//! The worker threads and their connection pipeline: accept, TLS, HTTP.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use actix_http::{HttpService, KeepAlive, Request};
use actix_server::Server;
use actix_service::{IntoServiceFactory, ServiceFactoryExt, fn_service, map_config};
use actix_web::dev::AppConfig;
use actix_web::{App, web};
use flotilla_pki::ACME_TLS_PROTOCOL;
use flotilla_tcp::BurstReader;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::context::Context;
use crate::files::DOWNLOAD_PIECE_BYTES;
use crate::server::activity::Activity;
use crate::server::connection::Connection;
use crate::server::connections::Connections;
use crate::server::service;
use flotilla_file_space::add;
use flotilla_file_space::connected::ListedConnection;

/// The length of the kernel's accept queue. The kernel refuses connections beyond it.
const BACKLOG: i32 = 1024;

/// The read buffer size. The TLS library reads 4 KiB at a time. Without a buffer, a stream would need a system call for every few events.
const READ_BYTES: usize = 64 << 10;

/// Binds the listening socket before any worker starts.
pub(crate) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    flotilla_tcp::listen(address, BACKLOG)
}

pub(crate) fn server(
    listener: TcpListener,
    tls: TlsAcceptor,
    context: Arc<Context>,
    connections: Connections,
) -> io::Result<Server> {
    let config = context.config.clone();
    let workers = config.workers.max(1);
    Ok(Server::build()
        .workers(workers)
        .disable_signals()
        // The grace period is passed to `stop` instead.
        .shutdown_timeout(u64::MAX)
        // Our own limit sheds excess connections. actix's limit would only leave them in the kernel's queue.
        .max_concurrent_connections(usize::MAX >> 1)
        .listen("https", listener, move || {
            let accepting = Accepting::new(tls.clone(), &context, connections.clone());
            let config = config.clone();
            let app_context = web::Data::from(context.clone());
            let expect_context = context.clone();
            let draining = connections.draining();
            let app = App::new()
                .app_data(app_context)
                .default_service(web::to(service::serve))
                .into_factory()
                .map_err(|error: actix_web::Error| error.as_response_error().error_response());
            let http = HttpService::build()
                .secure()
                // `Connection` closes idle connections, because actix's timeout cannot be changed at run time.
                .keep_alive(KeepAlive::Os)
                .client_request_timeout(config.header_timeout)
                // How long the connection lingers after responding to a request whose body was not read, so that the client can read the
                // response.
                .client_disconnect_timeout(config.header_timeout)
                .graceful_shutdown_signal(move || draining.clone().cancelled_owned())
                .on_connect_ext(|connection: &Connection, data| {
                    data.insert(connection.activity().clone());
                    data.insert(connection.tls_algorithms());
                })
                .expect(fn_service(move |request: Request| service::expected(expect_context.clone(), request)))
                .h1(map_config(app, |()| AppConfig::default()));
            fn_service(move |stream: TcpStream| accepting.clone().accept(stream))
                .and_then(http.map_err(|error| tracing::debug!(%error, "a connection ended with an error")))
        })?
        .run())
}

#[derive(Clone)]
struct Accepting {
    tls: TlsAcceptor,
    context: Arc<Context>,
    connections: Connections,
}

impl Accepting {
    fn new(tls: TlsAcceptor, context: &Arc<Context>, connections: Connections) -> Self {
        Self { tls, context: Arc::clone(context), connections }
    }

    /// Returns `None` if the client has too many unauthenticated connections.
    fn admit(&self, client: Option<SocketAddr>, is_through_edge: bool) -> Option<Activity> {
        let listed = ListedConnection::new(&self.context.counters, is_through_edge);
        let proxies = &self.context.config.forwarded_for;
        match client.map(|client| client.ip()).filter(|address| !proxies.iter().any(|proxy| proxy.contains(address))) {
            Some(address) => self.connections.admit(address).map(|login_slot| Activity::new(Some(login_slot), listed)),
            None => Some(Activity::new(None, listed)),
        }
    }

    async fn accept(self, stream: TcpStream) -> Result<(Connection, Option<SocketAddr>), ()> {
        // Dropping the stream closes it.
        let open = self.connections.open().ok_or(())?;
        let config = &self.context.config;
        let peer = stream.peer_addr().ok().map(flotilla_tcp::canonical);
        let (stream, through_edge) = flotilla_tcp::take_over(stream, peer).await.map_err(drop)?;
        let peer = through_edge.or(peer);
        flotilla_tcp::prepare(&stream).unwrap_or_else(
            |error| tracing::debug!(?peer, %error, "cannot set socket options; keeping the system defaults"),
        );
        let is_balancer = |peer: &SocketAddr| {
            through_edge.is_none() && config.proxy_protocol.iter().any(|network| network.contains(&peer.ip()))
        };
        let mut stream = BurstReader::with_capacity(READ_BYTES, stream);
        let handshake = async {
            let client = match peer.filter(is_balancer) {
                Some(_) => flotilla_tcp::proxied_client(&mut stream).await?,
                None => None,
            };
            let client = client.or(peer);
            let Some(activity) = self.admit(client, through_edge.is_some()) else { return Ok(None) };
            // TLS must accept a whole piece of a download, so that the piece costs one system call.
            let accepting = self.tls.accept_with(stream, |tls| tls.set_buffer_limit(Some(DOWNLOAD_PIECE_BYTES)));
            Ok::<_, io::Error>(Some((accepting.await?, client, activity)))
        };
        match timeout(config.handshake_timeout, handshake).await {
            Ok(Ok(None)) => Err(()),
            // An ACME validation is complete after the handshake (RFC 8737).
            Ok(Ok(Some((stream, ..)))) if stream.get_ref().1.alpn_protocol() == Some(ACME_TLS_PROTOCOL) => Err(()),
            Ok(Ok(Some((stream, client, activity)))) => {
                let idle_limit = self.context.parameters(&self.context.state()).gateway_idle_timeout();
                let counters = Arc::clone(&self.context.counters);
                Ok((Connection::new(stream, open, activity, counters, idle_limit, config.body_timeout), client))
            }
            Ok(Err(error)) => {
                tracing::debug!(?peer, %error, "a TLS handshake failed");
                add(&self.context.metrics.handshakes_failed, 1);
                Err(())
            }
            Err(_) => {
                tracing::debug!(?peer, "a TLS handshake timed out");
                add(&self.context.metrics.handshakes_failed, 1);
                Err(())
            }
        }
    }
}
