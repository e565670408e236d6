//! A plain HTTP listener for port 80 that serves HTTP-01 challenge responses and nothing else.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use actix_web::dev::ServerHandle;
use actix_web::http::KeepAlive;
use actix_web::{App, HttpResponse, HttpServer, web};

/// CAs validate from only a few locations; all other traffic on port 80 comes from scanners.
const CONNECTIONS_MAX: usize = 256;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Looks up the key authorization for a token.
type TokenLookup = dyn Fn(&str) -> Option<String> + Send + Sync;

/// The running listener; it runs until [`HttpAnswers::stop`].
pub struct HttpAnswers {
    address: SocketAddr,
    handle: ServerHandle,
}

impl HttpAnswers {
    /// Starts serving on a bound listener. Must be called on a tokio runtime.
    pub fn start(
        listener: TcpListener,
        find: impl Fn(&str) -> Option<String> + Send + Sync + 'static,
    ) -> std::io::Result<Self> {
        let address = listener.local_addr()?;
        let find: web::Data<TokenLookup> = web::Data::from(Arc::new(find) as Arc<TokenLookup>);
        let server = HttpServer::new(move || {
            App::new().app_data(find.clone()).route("/.well-known/acme-challenge/{token}", web::get().to(answer))
        })
        .workers(1)
        .max_connections(CONNECTIONS_MAX)
        .client_request_timeout(REQUEST_TIMEOUT)
        // A CA sends only one request per connection.
        .keep_alive(KeepAlive::Disabled)
        .shutdown_timeout(0)
        .disable_signals()
        .listen(listener)?
        .run();
        let handle = server.handle();
        // The task ends when `stop` is called.
        tokio::spawn(async move {
            if let Err(error) = server.await {
                tracing::error!(%error, "the HTTP-01 listener failed");
            }
        });
        Ok(Self { address, handle })
    }

    /// The address that the listener is bound to.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Closes the port.
    pub async fn stop(self) {
        self.handle.stop(false).await;
    }
}

async fn answer(find: web::Data<TokenLookup>, token: web::Path<String>) -> HttpResponse {
    match find(&token) {
        Some(key_authorization) => HttpResponse::Ok().content_type("application/octet-stream").body(key_authorization),
        None => HttpResponse::NotFound().finish(),
    }
}
