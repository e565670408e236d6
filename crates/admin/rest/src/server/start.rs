//! Starts and stops the admin server.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use actix_http::HttpService;
use actix_server::Server;
use actix_service::{IntoServiceFactory, ServiceFactoryExt, fn_service, map_config};
use actix_web::dev::{AppConfig, ServerHandle};
use actix_web::middleware::{DefaultHeaders, from_fn};
use actix_web::{App, web};
use flotilla_pki::asking_https_server_config;
use thiserror::Error;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

use super::Admin;
use super::authenticate::record_refused_change;
use super::body::read_to_its_end;
use super::browser_headers::{challenge_for_scripts, renew_cookie};
use super::connection::{Acceptor, Connection};
use super::reads::record_rest_reads;
use super::stale_state::mark_stale_response;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::problems::Code;
use crate::resources;

/// The admin API sees only a few requests per second, and the heavy work happens elsewhere.
const WORKERS: usize = 2;
/// The timeout for reading a request's headers. It does not cover the body.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that a client has to read the last response on a connection.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const KEEP_ALIVE: Duration = Duration::from_secs(60);
/// Requests are short, so shutdown aborts those that are still running after this time.
const SHUTDOWN_TIMEOUT_S: u64 = 5;
/// The time allowed for recording the last refused logins, and again for the last reads.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Error)]
pub enum StartError {
    #[error("the credentials cannot be used for HTTPS: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the admin listener cannot be opened: {0}")]
    Listen(#[from] std::io::Error),
}

/// Adds the routes of the web console and the manual to the admin server.
pub type ConsoleRoutes = dyn Fn(&mut web::ServiceConfig) + Send + Sync;

/// The running server; it runs until [`AdminServer::stop`].
pub struct AdminServer {
    address: SocketAddr,
    handle: ServerHandle,
    admin: Admin,
    recording: JoinHandle<()>,
}

impl AdminServer {
    /// Starts serving on a bound listener. `console` adds the routes of the web console and the manual. Must be called on a tokio runtime.
    pub fn start(
        listener: TcpListener,
        connections_max: usize,
        admin: Admin,
        console: impl Fn(&mut web::ServiceConfig) + Send + Sync + 'static,
    ) -> Result<Self, StartError> {
        Self::serve(listener, connections_max, admin, Arc::new(console))
    }

    /// Not generic, so that the HTTP server is compiled once, in this crate.
    fn serve(
        listener: TcpListener,
        connections_max: usize,
        admin: Admin,
        console: Arc<ConsoleRoutes>,
    ) -> Result<Self, StartError> {
        let address = listener.local_addr()?;
        let asking = admin.clone();
        // Request a client certificate only if one is registered, so that browsers do not prompt their users needlessly.
        let is_asked = move || !asking.view().state.administrators.certificates().is_empty();
        let tls = asking_https_server_config(&admin.parts().credentials.0, is_asked)?;
        let acceptor = Acceptor::new(tls, connections_max);
        let data = web::Data::new(admin.clone());
        let builder = Server::build()
            .workers(WORKERS)
            .max_concurrent_connections(connections_max.div_ceil(WORKERS))
            .shutdown_timeout(SHUTDOWN_TIMEOUT_S)
            .disable_signals();
        let stopping = builder.graceful_shutdown_signal();
        let service = move || {
            let app = App::new()
                .app_data(data.clone())
                .app_data(web::QueryConfig::default().error_handler(|error, _| invalid("query", &error)))
                .app_data(web::PathConfig::default().error_handler(|error, _| invalid("path", &error)))
                // Responses contain secrets and live figures, so browsers must not cache them or sniff their content type.
                .wrap(
                    DefaultHeaders::new().add(("Cache-Control", "no-store")).add(("X-Content-Type-Options", "nosniff")),
                )
                .wrap(from_fn(record_rest_reads))
                .wrap(from_fn(record_refused_change))
                .wrap(from_fn(mark_stale_response))
                .wrap(from_fn(renew_cookie))
                .wrap(from_fn(challenge_for_scripts))
                .wrap(from_fn(read_to_its_end))
                .configure(|config| {
                    let mut routes = Routes::to_serve();
                    resources::add(&mut routes);
                    routes.register(config);
                })
                .configure(&*console)
                .default_service(web::to(resources::not_found))
                .into_factory()
                .map_err(|error: actix_web::Error| error.error_response());
            let acceptor = acceptor.clone();
            let stopping = stopping.clone();
            let http = HttpService::build()
                .keep_alive(KEEP_ALIVE)
                .client_request_timeout(REQUEST_TIMEOUT)
                .client_disconnect_timeout(DISCONNECT_TIMEOUT)
                .graceful_shutdown_signal(move || {
                    let stopping = stopping.clone();
                    async move { stopping.notified().await }
                })
                .on_connect_ext(Connection::note)
                .finish(map_config(app, |()| AppConfig::default()));
            fn_service(move |stream: TcpStream| acceptor.clone().accept(stream)).and_then(http.map_err(drop))
        };
        let server = builder.listen("admin", listener, service)?.run();
        let handle = server.handle();
        // The task ends when `stop` is called.
        tokio::spawn(async move {
            if let Err(error) = server.await {
                tracing::error!(%error, "the admin server failed");
            }
        });
        let recording = {
            let admin = admin.clone();
            tokio::spawn(async move { admin.reads().run().await })
        };
        Ok(Self { address, handle, admin, recording })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops accepting requests, lets those in progress finish, and closes the port.
    pub async fn stop(mut self) {
        self.admin.stop();
        self.handle.stop(true).await;
        if tokio::time::timeout(FLUSH_TIMEOUT, self.admin.login_guard().flush()).await.is_err() {
            tracing::warn!("the last refused logins may be missing from the activity log");
        }
        self.admin.reads().stop();
        if tokio::time::timeout(FLUSH_TIMEOUT, &mut self.recording).await.is_err() {
            self.recording.abort();
            tracing::warn!("the last reads of data may be missing from the audit log");
        }
    }
}

fn invalid(field: &str, error: &dyn std::fmt::Display) -> actix_web::Error {
    ApiError::new(Code::InvalidValue, error.to_string()).at(field).into()
}
