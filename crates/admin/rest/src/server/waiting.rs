//! The admin port of an empty node that waits for its cluster. It answers the probes of a supervisor, and the questions of its peers.

use std::net::TcpListener;

use actix_http::HttpService;
use actix_server::Server;
use actix_service::{IntoServiceFactory, ServiceFactoryExt, fn_service, map_config};
use actix_web::dev::{AppConfig, ServerHandle};
use actix_web::middleware::from_fn;
use actix_web::{App, HttpResponse, web};
use flotilla_api::join_token::{PeerState, Peers};
use flotilla_api::{BASE_PATH, DiscoveryMessage, ReadyStatus};
use flotilla_pki::{CredentialsHandle, https_server_config};
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::body::read_to_its_end;
use super::connection::Acceptor;
use super::start::REQUEST_TIMEOUT;
use super::{Body, StartError};
use crate::error::ApiError;
use crate::problems::Code;
use crate::resources::{health, peers};

/// Each of at most 100 peers has one connection at a time.
const CONNECTIONS_MAX: usize = 256;

/// The answers of an empty node.
#[derive(Clone, Debug)]
pub struct WaitingStatus {
    pub state: PeerState,
    /// Why the node has no cluster yet.
    pub reasons: Vec<String>,
}

type Status = web::Data<watch::Receiver<WaitingStatus>>;

/// The running server; it runs until [`WaitingServer::stop`].
pub struct WaitingServer(ServerHandle);

impl WaitingServer {
    /// Starts serving on a bound listener. Must be called on a tokio runtime.
    pub fn start(
        listener: TcpListener,
        credentials: &CredentialsHandle,
        peers: Peers,
        status: watch::Receiver<WaitingStatus>,
    ) -> Result<Self, StartError> {
        let acceptor = Acceptor::new(https_server_config(credentials)?, CONNECTIONS_MAX);
        let peers = web::Data::new(peers);
        let status = web::Data::new(status);
        let service = move || {
            let app = App::new()
                .app_data(peers.clone())
                .app_data(status.clone())
                .wrap(from_fn(read_to_its_end))
                .route("/livez", web::get().to(health::live))
                .route("/readyz", web::get().to(ready))
                .route("/readyz/member", web::get().to(ready))
                .route(&format!("{BASE_PATH}{}", peers::DISCOVERY_PATH), web::post().to(discover))
                .default_service(web::to(unavailable))
                .into_factory()
                .map_err(|error: actix_web::Error| error.error_response());
            let http = HttpService::build()
                .client_request_timeout(REQUEST_TIMEOUT)
                .finish(map_config(app, |()| AppConfig::default()));
            let acceptor = acceptor.clone();
            fn_service(move |stream: TcpStream| acceptor.clone().accept(stream)).and_then(http.map_err(drop))
        };
        let builder = Server::build().workers(1).max_concurrent_connections(CONNECTIONS_MAX).disable_signals();
        let server = builder.listen("waiting", listener, service)?.run();
        let handle = server.handle();
        // The task ends when `stop` is called.
        tokio::spawn(server);
        Ok(Self(handle))
    }

    /// Closes the port and its connections.
    pub async fn stop(self) {
        self.0.stop(false).await;
    }
}

async fn ready(status: Status) -> HttpResponse {
    HttpResponse::ServiceUnavailable().json(ReadyStatus { is_ready: false, reasons: status.borrow().reasons.clone() })
}

async fn discover(
    peers: web::Data<Peers>,
    status: Status,
    Body(question): Body<DiscoveryMessage>,
) -> Result<web::Json<DiscoveryMessage>, ApiError> {
    peers::answer(&peers, &question, &status.borrow().state)
}

async fn unavailable() -> Result<HttpResponse, ApiError> {
    Err(ApiError::new(Code::Unavailable, "this node has no cluster yet").remedy("see its log, or /readyz"))
}
