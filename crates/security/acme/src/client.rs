//! The HTTPS client for requests to the CA.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use flotilla_http_client::HttpPeer;
use http_1::Request;
use http_1::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use parking_lot::Mutex;
use rustls::{ClientConfig, RootCertStore};

use crate::failure::{OrderFailure, with_causes};

/// A request is only a few kilobytes, and the CA answers it from its database.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest expected response is a certificate chain.
const ANSWER_MAX_BYTES: usize = 256 * 1024;

/// The delay that the CA requested in its last error response.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestedPause(Arc<Mutex<Option<Duration>>>);

impl RequestedPause {
    pub(crate) fn get(&self) -> Option<Duration> {
        *self.0.lock()
    }
}

pub(crate) struct Client {
    http: reqwest::Client,
    pause: RequestedPause,
}

/// Builds the HTTP client for orders. `roots` are the host's CAs, against which the ACME server is verified.
pub fn http_client(roots: RootCertStore) -> Result<reqwest::Client, OrderFailure> {
    if roots.is_empty() {
        return Err(OrderFailure::new("this host has no CA certificates: install the package ca-certificates"));
    }
    let tls = ClientConfig::builder_with_provider(Arc::new(flotilla_http_client::ring_provider()));
    let tls = tls.with_safe_default_protocol_versions().map_err(|error| OrderFailure::new(error.to_string()))?;
    let tls = tls.with_root_certificates(roots).with_no_client_auth();
    let builder = flotilla_http_client::builder(HttpPeer::Service, tls).timeout(REQUEST_TIMEOUT).https_only(true);
    builder.build().map_err(|error| OrderFailure::new(with_causes(&error)))
}

impl Client {
    pub(crate) fn new(http: reqwest::Client, pause: RequestedPause) -> Self {
        Self { http, pause }
    }
}

impl HttpClient for Client {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let http = self.http.clone();
        let pause = self.pause.clone();
        Box::pin(async move {
            let request = reqwest::Request::try_from(request.map(reqwest::Body::wrap)).map_err(failed)?;
            let response = http.execute(request).await.map_err(failed)?;
            let (parts, body) = http_1::Response::<reqwest::Body>::from(response).into_parts();
            let body = read(body).await?;
            if parts.status.is_client_error() || parts.status.is_server_error() {
                *pause.0.lock() = requested_pause(&parts.headers);
                // An error page from a proxy or load balancer is not machine-readable.
                let kind = parts.headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
                if !kind.contains("json") {
                    return Err(Error::Other(format!("the server responded with {}", parts.status).into()));
                }
            }
            Ok(BytesResponse { parts, body: Box::new(body) })
        })
    }
}

fn failed(error: reqwest::Error) -> Error {
    Error::Other(with_causes(&error).into())
}

async fn read(body: reqwest::Body) -> Result<Bytes, Error> {
    let mut response = reqwest::Response::from(http_1::Response::new(body));
    let mut read = BytesMut::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        if read.len() + chunk.len() > ANSWER_MAX_BYTES {
            return Err(Error::Other(format!("the response is longer than {ANSWER_MAX_BYTES} bytes").into()));
        }
        read.extend_from_slice(&chunk);
    }
    Ok(read.freeze())
}

/// Parses `Retry-After`, which is either a number of seconds or a date (RFC 9110).
fn requested_pause(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    httpdate::parse_http_date(text).ok()?.duration_since(flotilla_clock::now()).ok()
}
