//! The typed client for the REST API, used by the command line, the demo, tests and joining nodes.
//!
//! It reuses its connections and is cheap to clone. The rustls configuration passed to it determines which servers it trusts: the cluster's
//! CAs ([`flotilla_pki::https_client_config`]) or the CA that a join token pins.
//!
//! | file | subject |
//! |---|---|
//! | `endpoints`, `resolver` | the nodes to use, and their addresses |
//! | `calls`, `logins` | accounts, routes, parameters and other plain calls |
//! | `shared_routes` | shared routes, and the versions of all routes |
//! | `access`, `acme`, `approvals`, `as2`, `automation`, `backup`, `certificates`, `cluster`, `configuration`, `encryption`, `expectations`, `file_archive`, `files`, `grants`, `guards`, `late_files`, `links`, `migration`, `queue`, `reconciliation`, `record_erasure`, `reports`, `reviews` | calls about that subject |

mod access;
mod acme;
mod approvals;
mod as2;
mod automation;
mod backup;
mod calls;
mod certificates;
mod cluster;
mod configuration;
mod encryption;
mod endpoints;
mod error;
mod expectations;
mod file_archive;
mod files;
mod grants;
mod guards;
mod late_files;
mod links;
mod logins;
mod migration;
mod queue;
mod reconciliation;
mod record_erasure;
mod reports;
mod resolver;
mod reviews;
mod shared_routes;

use std::sync::Arc;
use std::time::Duration;

use flotilla_http_client::HttpPeer;
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderValue, IF_MATCH};
use reqwest::{Method, Request, RequestBuilder, Response, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use zeroize::Zeroizing;

pub use backup::AnswerReader;
pub use endpoints::Endpoints;
pub use error::ClientError;

use crate::{LocalToken, MemberLogin};
use endpoints::Nodes;
use flotilla_api::{BASE_PATH, EMERGENCY_HEADER, MERGE_PATCH, Problem, REQUEST_REASON_HEADER, SYSTEM_USER_HEADER};

/// The largest response is a page of 1000 transfers with all their steps.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// The caller's credentials.
#[derive(Clone)]
pub enum Login {
    /// No credentials, which is enough only for `cluster/join`, `cluster/discovery`, `/livez` and `/readyz`.
    None,
    Local(LocalToken),
    /// Credentials from the first node's folder: its local token for that node, and its member login for the others.
    Folder {
        token: LocalToken,
        elsewhere: MemberLogin,
    },
    Password {
        name: String,
        password: Zeroizing<String>,
    },
    /// An API token, `flt_…`.
    Token(Zeroizing<String>),
}

#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    nodes: Arc<Nodes>,
    login: Login,
    /// The caller's user name in this host's operating system.
    user: Option<String>,
    emergency: Option<String>,
    request_reason: Option<String>,
    patience: Duration,
}

/// A response, and the node that sent it.
struct Answer {
    place: String,
    status: StatusCode,
    body: Vec<u8>,
    /// The header that lists the gaps of an export.
    gaps: Option<HeaderValue>,
}

impl Client {
    /// `url` is a node's admin URL. No request is sent yet.
    pub fn new(url: &str, tls: rustls::ClientConfig, login: Login) -> Result<Self, ClientError> {
        Self::through(&Endpoints::new([url]), tls, login)
    }

    /// Creates a client that uses the first of these nodes that responds.
    pub fn through(endpoints: &Endpoints, tls: rustls::ClientConfig, login: Login) -> Result<Self, ClientError> {
        let nodes = Nodes::of(endpoints)?;
        let http = flotilla_http_client::builder(HttpPeer::Node, tls)
            .https_only(true)
            .user_agent(concat!("flotilla/", env!("CARGO_PKG_VERSION")))
            .dns_resolver(nodes.finder.clone())
            .connect_timeout(endpoints.connect_timeout)
            .timeout(endpoints.request_timeout)
            .build()
            .map_err(|source| ClientError::Build { source })?;
        let user = endpoints.user.clone();
        let emergency = endpoints.emergency.as_deref().map(calls::segment);
        let request_reason = endpoints.request_reason.as_deref().map(calls::segment);
        Ok(Self {
            http,
            nodes: Arc::new(nodes),
            login,
            user,
            emergency,
            request_reason,
            patience: endpoints.request_timeout,
        })
    }

    /// The URL of the node that responded last.
    pub fn url(&self) -> &str {
        self.nodes.current()
    }

    /// Whether the last response came from a node that could not confirm its data with a majority.
    pub fn was_stale(&self) -> bool {
        self.nodes.was_stale()
    }

    /// `path` is relative to [`BASE_PATH`].
    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.request_absolute(method, &format!("{BASE_PATH}/{path}"))
    }

    fn request_absolute(&self, method: Method, path: &str) -> RequestBuilder {
        let request =
            self.http.request(method, format!("{}{path}", self.nodes.template())).header(ACCEPT, "application/json");
        let request = self.emergency.iter().fold(request, |request, reason| request.header(EMERGENCY_HEADER, reason));
        let request =
            self.request_reason.iter().fold(request, |request, reason| request.header(REQUEST_REASON_HEADER, reason));
        match &self.login {
            Login::None => request,
            Login::Local(token) | Login::Folder { token, .. } => {
                let request = request.bearer_auth(token.expose());
                self.user.iter().fold(request, |request, user| request.header(SYSTEM_USER_HEADER, user))
            }
            Login::Token(token) => request.bearer_auth(token.as_str()),
            Login::Password { name, password } => request.basic_auth(name, Some(password.as_str())),
        }
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.read(self.request(Method::GET, path)).await
    }

    async fn query<Q: Serialize + Sync, T: DeserializeOwned>(&self, path: &str, query: &Q) -> Result<T, ClientError> {
        self.read(self.request(Method::GET, path).query(query)).await
    }

    async fn send<B: Serialize + Sync, T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: &B,
        if_version: Option<u64>,
    ) -> Result<T, ClientError> {
        let body = serde_json::to_vec(body).map_err(|source| ClientError::Encode { source })?;
        let mut request = self.request(method, path).header(CONTENT_TYPE, "application/json").body(body);
        if let Some(version) = if_version {
            request = request.header(IF_MATCH, format!("\"{version}\""));
        }
        self.read(request).await
    }

    /// Sends a merge patch for an existing resource.
    async fn patch<B: Serialize + Sync, T: DeserializeOwned>(&self, path: &str, body: &B) -> Result<T, ClientError> {
        let body = serde_json::to_vec(body).map_err(|source| ClientError::Encode { source })?;
        self.read(self.request(Method::PATCH, path).header(CONTENT_TYPE, MERGE_PATCH).body(body)).await
    }

    async fn read<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<T, ClientError> {
        decode(success(self.execute(request).await?)?)
    }

    /// Returns the body of a successful response.
    async fn fetch(&self, request: RequestBuilder) -> Result<Vec<u8>, ClientError> {
        Ok(success(self.execute(request).await?)?.body)
    }

    /// Returns the response of the first node that accepts the request. The next node is tried only if the request has had no effect.
    async fn execute(&self, request: RequestBuilder) -> Result<Answer, ClientError> {
        self.execute_unless(request, Some(StatusCode::SERVICE_UNAVAILABLE)).await
    }

    /// A response with the status `passed_on` causes the next node to be tried.
    async fn execute_unless(
        &self,
        request: RequestBuilder,
        passed_on: Option<StatusCode>,
    ) -> Result<Answer, ClientError> {
        let request = request.build().map_err(|source| ClientError::Request { source })?;
        let mut failed = Vec::new();
        for index in self.nodes.in_turn() {
            // A request can be cloned unless its body is a stream, and no request on this path has a streaming body.
            let Some(mut request) = self.nodes.addressed(&request, index) else { break };
            if !self.log_in_elsewhere(&mut request, index) {
                continue;
            }
            match self.ask(request, index).await {
                Ok(answer) if Some(answer.status) == passed_on && !self.is_own(index) => {
                    failed.extend(success(answer).err())
                }
                Ok(answer) => {
                    self.nodes.answered(index);
                    return Ok(answer);
                }
                Err(error) if error.is_retryable() => failed.push(error),
                Err(error) => return Err(error),
            }
        }
        Err(ClientError::of_all(failed))
    }

    /// Whether this is the node whose folder was read. Other nodes are tried only if it does not respond at all.
    fn is_own(&self, index: usize) -> bool {
        index == 0 && matches!(self.login, Login::Folder { .. })
    }

    /// Switches credentials when the request goes to another node. A folder's token is valid only for the folder's own node, which is first
    /// in the list. Returns `false` if there are no credentials for this node.
    fn log_in_elsewhere(&self, request: &mut Request, index: usize) -> bool {
        let Login::Folder { elsewhere, .. } = &self.login else { return true };
        if index == 0 {
            return true;
        }
        let text = elsewhere.to_text(flotilla_clock::machine_ms());
        let value = text.and_then(|text| HeaderValue::try_from(format!("Bearer {}", *text)).ok());
        let Some(value) = value else { return false };
        request.headers_mut().insert(AUTHORIZATION, value);
        true
    }

    async fn ask(&self, request: Request, index: usize) -> Result<Answer, ClientError> {
        let place = self.nodes.place(index);
        let found = timeout(self.patience, self.nodes.finder.find(request.url())).await;
        let found = found.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
        found.map_err(|source| ClientError::Unfound { url: place.clone(), source })?;
        let is_safe = request.method().is_safe();
        let failed = |source: reqwest::Error| {
            let url = place.clone();
            // A request that never connected, or that is read-only, has had no effect.
            if is_safe || source.is_connect() {
                ClientError::Unreachable { url, source }
            } else {
                ClientError::Unanswered { url, source }
            }
        };
        let response = self.http.execute(request).await.map_err(failed)?;
        self.nodes.report_staleness(index, &response);
        let status = response.status();
        let gaps = response.headers().get(flotilla_api::RecordGap::HEADER).cloned();
        match collect(response).await.map_err(failed)? {
            Some(body) => Ok(Answer { place, status, body, gaps }),
            None => Err(ClientError::TooLarge { url: place }),
        }
    }
}

/// Returns `None` if the body exceeds the size limit.
async fn collect(mut response: Response) -> Result<Option<Vec<u8>>, reqwest::Error> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > ANSWER_BYTES_MAX {
            return Ok(None);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Some(body))
}

/// Converts an error response into an error that carries the node's reason.
fn success(answer: Answer) -> Result<Answer, ClientError> {
    if answer.status.is_success() {
        return Ok(answer);
    }
    match serde_json::from_slice::<Problem>(&answer.body) {
        Ok(problem) => Err(ClientError::Refused { url: answer.place, problem: Box::new(problem) }),
        Err(_) => Err(ClientError::Unexpected { url: answer.place, status: answer.status.as_u16() }),
    }
}

fn decode<T: DeserializeOwned>(answer: Answer) -> Result<T, ClientError> {
    serde_json::from_slice(&answer.body).map_err(|source| ClientError::Decode { url: answer.place, source })
}

impl std::fmt::Debug for Client {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Client").field("url", &self.url()).finish_non_exhaustive()
    }
}
