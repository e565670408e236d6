//! The HTTP client for one address of an AS2 partner. Messages, receipts and the connection test all use it.
//!
//! The client uses hyper directly, because reqwest hides interim responses such as `102 Processing`. A connection has no task of its own,
//! so no byte is sent after its request has ended or was dropped.

use std::error::Error;
use std::future::{pending, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use flotilla_as2::{Document, Headers, RECEIPT_MAX_BYTES};
use flotilla_config::TimeSpan;
use flotilla_model::{Integration, recovery};
use flotilla_settings::SecretPart;
use flotilla_sites::{Chunks, HttpProxy, ProxyError, destination_of_url};
use futures::future::{BoxFuture, Fuse};
use futures::{FutureExt, TryStreamExt};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{ACCEPT, AUTHORIZATION, HOST, HeaderValue, USER_AGENT};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use reqwest::{Body, Url};
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::as2_read_limit::ReadLimited;
use crate::as2_route::{As2ConnectError, As2Path, As2Route};
use crate::clients::{ServiceError, unusable};
use crate::edges::check_privacy;
use crate::{As2Partner, Payload, Services};

const USUAL_TIMEOUT: Duration = Duration::from_secs(120);
/// A server might close an older connection just as a message is sent.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Some filters reject requests without a user agent.
const PRODUCT: &str = concat!("flotilla/", env!("CARGO_PKG_VERSION"));

/// Why a request got no complete response.
#[derive(Debug, thiserror::Error)]
pub enum As2HttpError {
    #[error("the request cannot be written")]
    Invalid(#[from] hyper::http::Error),
    #[error(transparent)]
    NotConnected(#[from] As2ConnectError),
    #[error("the request failed")]
    Interrupted(#[from] hyper::Error),
    #[error("no progress for {} s", .0.as_secs())]
    Stalled(Duration),
    #[error("the partner was still answering after {} s; if it needs longer, raise receipt_timeout", .0.as_secs())]
    Overdue(Duration),
}

impl As2HttpError {
    /// Whether any part of the request may have reached the partner.
    pub fn was_connected(&self) -> bool {
        !matches!(self, Self::Invalid(_) | Self::NotConnected(_))
    }

    /// Repeating a rejected login could lock the account at the proxy.
    pub fn is_retryable(&self) -> bool {
        !matches!(self, Self::Invalid(_) | Self::NotConnected(As2ConnectError::Proxy(ProxyError::LoginRejected { .. })))
    }
}

pub struct As2Request<'a> {
    pub method: Method,
    /// With `Content-Length` if there is a body.
    pub headers: &'a Headers,
    pub body: Option<Chunks>,
    /// Whether the response's body is read, which stops when it is too long for a receipt.
    pub reads_body: bool,
    /// Called whenever the partner has sent something.
    pub on_progress: Arc<dyn Fn() + Send + Sync>,
}

pub struct As2Response {
    pub status: StatusCode,
    pub document: Document,
    /// The error that has ended a body without a stated length. The body may be complete nevertheless.
    pub unclear_end: Option<As2HttpError>,
}

pub struct As2Exchange {
    /// How much of the request's body the client had taken when the result was known.
    pub sent_bytes: u64,
    pub result: Result<As2Response, As2HttpError>,
}

#[derive(Clone, Copy)]
struct As2Traffic {
    sent_bytes: u64,
    last_sent: Instant,
    last_received: Instant,
}

struct As2HttpConnection {
    sender: SendRequest<Body>,
    /// Reads and writes while it is polled, and ends with the connection.
    io: Fuse<BoxFuture<'static, ()>>,
    read_bytes: Arc<AtomicUsize>,
}

pub struct As2Client {
    route: As2Route,
    url: Url,
    authorization: Option<HeaderValue>,
    /// The longest time without progress.
    pub(crate) timeout: Duration,
    /// The longest time from the end of a request to the end of its response.
    response_timeout: Duration,
    /// The connection of the last request, and the end of that request.
    idle: Mutex<Option<(As2HttpConnection, Instant)>>,
}

impl As2Client {
    /// Follows no redirect, and never repeats a request.
    pub async fn exchange(&self, request: As2Request<'_>) -> As2Exchange {
        let now = Instant::now();
        let traffic = Arc::new(Mutex::new(As2Traffic { sent_bytes: 0, last_sent: now, last_received: now }));
        let (result, connection) = match self.converse(request, &traffic).await {
            Ok((response, connection)) => (Ok(response), connection),
            Err(error) => (Err(error), None),
        };
        let sent_bytes = traffic.lock().sent_bytes;
        // A server may answer before it has read the whole request. The connection is ready when the rest has been sent.
        if let Some(mut connection) = connection
            && self.drive(&mut connection.io, &traffic, connection.sender.ready()).await.is_ok()
        {
            *self.idle.lock() = Some((connection, Instant::now()));
        }
        As2Exchange { sent_bytes, result }
    }

    /// Also returns the connection if the response is a success and has been read.
    async fn converse(
        &self,
        request: As2Request<'_>,
        traffic: &Arc<Mutex<As2Traffic>>,
    ) -> Result<(As2Response, Option<As2HttpConnection>), As2HttpError> {
        let As2Request { method, headers, body, reads_body, on_progress } = request;
        let sending = Arc::clone(traffic);
        let receiving = Arc::clone(traffic);
        let body = body.map(|chunks| {
            Body::wrap_stream(chunks.inspect_ok(move |chunk| {
                let mut traffic = sending.lock();
                (traffic.sent_bytes, traffic.last_sent) = (traffic.sent_bytes + chunk.len() as u64, Instant::now());
            }))
        });
        let note_received = move || {
            receiving.lock().last_received = Instant::now();
            on_progress();
        };
        let mut request = self.request(method, headers, body.unwrap_or_default())?;
        let note_interim = note_received.clone();
        hyper::ext::on_informational(&mut request, move |_| note_interim());

        let mut connection = self.connection().await?;
        traffic.lock().last_sent = Instant::now();
        let (head, body) =
            self.drive(&mut connection.io, traffic, connection.sender.send_request(request)).await?.into_parts();
        note_received();
        let headers = head.headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes())).collect();
        let document = Document { headers, body: Vec::new() };
        let mut response = As2Response { status: head.status, document, unclear_end: None };
        if reads_body {
            self.drive(&mut connection.io, traffic, read_body(body, &mut response, note_received)).await?;
        }
        let is_read = reads_body && response.document.body.len() <= RECEIPT_MAX_BYTES;
        let connection = (is_read && response.status.is_success()).then_some(connection);
        Ok((response, connection))
    }

    /// The first request already has the login: a challenge would cost a second upload, and some servers send none.
    fn request(&self, method: Method, headers: &Headers, body: Body) -> hyper::http::Result<Request<Body>> {
        let query = self.url.query().map(|query| format!("?{query}")).unwrap_or_default();
        let request = Request::builder().method(method).uri(format!("{}{query}", self.url.path()));
        let mut request = request.header(HOST, self.url.authority()).header(USER_AGENT, PRODUCT).header(ACCEPT, "*/*");
        if let Some(value) = &self.authorization {
            request = request.header(AUTHORIZATION, value);
        }
        headers.iter().fold(request, |request, (name, value)| request.header(name, value)).body(body)
    }

    async fn connection(&self) -> Result<As2HttpConnection, As2HttpError> {
        let idle = self.idle.lock().take().filter(|(_, since)| since.elapsed() < IDLE_TIMEOUT);
        // Polling lets the connection notice that the server has closed it.
        if let Some((mut connection, _)) = idle
            && (&mut connection.io).now_or_never().is_none()
            && connection.sender.is_ready()
        {
            connection.read_bytes.store(0, Ordering::Relaxed);
            return Ok(connection);
        }
        let stream = self.route.connect(self.timeout).await?;
        let read_bytes = Arc::new(AtomicUsize::new(0));
        let stream = ReadLimited { stream, read_bytes: Arc::clone(&read_bytes) };
        let mut builder = http1::Builder::new();
        // Some products copy the folded `Content-Type` of a receipt into the HTTP headers.
        builder.title_case_headers(true).allow_obsolete_multiline_headers_in_responses(true);
        let (sender, io) = builder.handshake(TokioIo::new(stream)).await?;
        // An error of the connection also reaches its request.
        Ok(As2HttpConnection { sender, io: io.map(drop).boxed().fuse(), read_bytes })
    }

    /// Runs the connection until `work` ends or a timeout expires.
    async fn drive<T>(
        &self,
        io: &mut Fuse<BoxFuture<'static, ()>>,
        traffic: &Mutex<As2Traffic>,
        work: impl Future<Output = hyper::Result<T>>,
    ) -> Result<T, As2HttpError> {
        tokio::select! {
            result = work => Ok(result?),
            never = io.then(|()| pending()) => never,
            error = self.expiry(traffic) => Err(error),
        }
    }

    async fn expiry(&self, traffic: &Mutex<As2Traffic>) -> As2HttpError {
        loop {
            let As2Traffic { last_sent, last_received, .. } = *traffic.lock();
            let stalled_at = last_sent.max(last_received) + self.timeout;
            let overdue_at = last_sent + self.response_timeout;
            match Instant::now() {
                now if now >= stalled_at => return As2HttpError::Stalled(self.timeout),
                now if now >= overdue_at => return As2HttpError::Overdue(self.response_timeout),
                _ => tokio::time::sleep_until(stalled_at.min(overdue_at)).await,
            }
        }
    }
}

async fn read_body(mut body: Incoming, response: &mut As2Response, note_received: impl Fn()) -> hyper::Result<()> {
    let Document { headers, body: bytes } = &mut response.document;
    let ends_with_connection = ["Content-Length", "Transfer-Encoding"].iter().all(|name| headers.get(name).is_none());
    while bytes.len() <= RECEIPT_MAX_BYTES {
        match poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            Some(Ok(frame)) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            None => break,
            Some(Err(error)) if ends_with_connection => {
                response.unclear_end = Some(error.into());
                break;
            }
            Some(Err(error)) => return Err(error),
        }
        note_received();
    }
    Ok(())
}

fn basic_login(user: &str, password: &str) -> Result<HeaderValue, Box<dyn Error>> {
    if password.is_empty() {
        return Err("it has a user but no password; see 'flotilla integration set-secret'".into());
    }
    let pair = Zeroizing::new(format!("{user}:{password}"));
    let mut value =
        HeaderValue::from_str(&Zeroizing::new(format!("Basic {}", BASE64_STANDARD.encode(pair.as_bytes()))))?;
    value.set_sensitive(true);
    Ok(value)
}

impl Services {
    /// `edges` are the partner's Edges, or one of them. Fails if the cluster is isolated.
    pub fn as2_client(
        &self,
        partner: &As2Partner,
        url: &str,
        edges: &[String],
        payload: Payload,
    ) -> Result<As2Client, ServiceError> {
        let name = partner.name.as_str();
        let settings = &partner.settings;
        recovery::check_contact(&self.log.view().state).map_err(|error| unusable(name, error))?;
        let (key, row) = self.row(Integration::AS2_PARTNER, name)?;
        let build = || -> Result<As2Client, Box<dyn Error>> {
            let parts = self.secret(&key, &row)?;
            let path = if let Some(proxy) = &settings.proxy {
                let password = parts.text(SecretPart::ProxyPassword);
                As2Path::Proxy(HttpProxy::new(proxy, settings.proxy_user.as_deref(), &password)?)
            } else if edges.is_empty() {
                As2Path::Direct
            } else {
                check_privacy(url, payload)?;
                As2Path::Edges { dialler: self.edges.clone(), names: edges.to_vec() }
            };
            let server = destination_of_url(url).ok_or("the address is not an HTTP URL")?;
            let url = Url::parse(url)?;
            let tls = (url.scheme() == "https").then(|| self.tls(&row, &parts)).transpose()?.map(Arc::new);
            let login = settings.user.as_ref().map(|user| basic_login(user, &parts.text(SecretPart::Password)));
            let timeout = settings.timeout.as_ref().map_or(USUAL_TIMEOUT, TimeSpan::duration);
            Ok(As2Client {
                route: As2Route { path, server, tls },
                url,
                authorization: login.transpose()?,
                timeout,
                response_timeout: partner.receipt_timeout().max(timeout),
                idle: Mutex::default(),
            })
        };
        build().map_err(|error| unusable(name, error))
    }
}
