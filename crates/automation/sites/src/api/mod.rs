//! An HTTP API: it takes a file in one request, and serves fixed addresses. It lists nothing and shows no file that it has taken, so only
//! the answer to a request tells its outcome.
//!
//! | file | subject |
//! |---|---|
//! | `access` | checks of the path and the login |

mod access;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use reqwest::{Method, RequestBuilder, Response, StatusCode};

use crate::access::Untested;
use crate::address::SiteAddress;
use crate::error::{Result, SiteError, printable};
use crate::http::{encode, encode_path, from_offset, header, is_web_page, status_error};
use crate::names::{split, tag};
use crate::oauth::with_token;
use crate::protocol::{FolderEntries, Incoming, ObjectSite, SiteProtocol, StagedParts};
use crate::site::SiteContext;
use crate::throttle::{authentic_contents, reporting, signalling, within};
use crate::web_pages::{is_whole_page, may_be_html, without_page};
use crate::{CommitOutcome, Delivery, RemoteFile, Source};

/// The headers that no setting may name.
pub(crate) const OWN_HEADERS: [&str; 6] =
    ["host", "content-length", "content-type", "content-disposition", "transfer-encoding", "idempotency-key"];

pub(crate) struct ApiClient {
    site: Arc<SiteContext>,
    /// Keeps a slash at its end, which some frameworks require.
    url: String,
}

pub(crate) fn url_of_api(address: &SiteAddress) -> String {
    format!("https://{}{}", address.url.authority(), address.url.path())
}

/// The path of the file that an entry of `downloads` gives.
pub(crate) fn without_query(download: &str) -> &str {
    download.split_once('?').map_or(download, |(path, _)| path)
}

fn has_no_files() -> SiteError {
    SiteError::Refused(
        "an API cannot show, move or delete a file; fetch from it without `deletes` and `move_to`".into(),
    )
}

impl ApiClient {
    pub(crate) fn new(site: Arc<SiteContext>, address: &SiteAddress) -> Result<Self> {
        if site.config.settings.needs_api_key() && site.config.further_secrets.api_key.is_empty() {
            return Err(SiteError::Invalid(
                "beside another login, `secret_header` needs the `api_key` part of the secret".into(),
            ));
        }
        Ok(Self { site, url: url_of_api(address) })
    }

    /// A request with the fixed headers and the fixed query, but without a secret.
    fn anonymous_request(&self, method: Method, path: &str, query: &str) -> RequestBuilder {
        let settings = &self.site.config.settings;
        let mut url = if path.is_empty() {
            self.url.clone()
        } else {
            format!("{}/{}{query}", self.url.trim_end_matches('/'), encode_path(path))
        };
        for pair in &settings.query {
            url.push(if url.contains('?') { '&' } else { '?' });
            url.push_str(pair);
        }
        let request = self.site.http.client(&self.url).request(method, url);
        let headers = settings.headers.iter().filter_map(|line| line.split_once(':'));
        headers.fold(request, |request, (name, value)| request.header(name, value.trim()))
    }

    fn request(&self, method: Method, path: &str, query: &str) -> RequestBuilder {
        let config = &self.site.config;
        let secret = config.secret.as_str();
        let mut request = self.anonymous_request(method, path, query);
        if let Some(name) = &config.settings.secret_header {
            let key = if config.settings.needs_api_key() { config.further_secrets.api_key.as_str() } else { secret };
            request = request.header(name, key.trim());
        }
        match &config.settings.user {
            Some(user) => request.basic_auth(user, Some(secret)),
            None if secret.is_empty() || self.site.tokens.is_some() || config.settings.secret_header.is_some() => {
                request
            }
            None => request.bearer_auth(secret.trim()),
        }
    }

    /// Keeps a step's further files and repeated downloads from ignoring `Retry-After`.
    fn check_pause(&self) -> Result<()> {
        let Some(pause) = self.site.blocking_pause() else { return Ok(()) };
        Err(SiteError::Failed(format!("the server has asked to wait for {} s (Retry-After)", pause.as_secs() + 1)))
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response> {
        with_token(&self.site, request, |request| self.site.http.send(request)).await
    }

    /// The beginning of an answer, which often has a reference or the reason of a refusal. Either empty, or preceded by a space.
    async fn excerpt(&self, mut response: Response) -> String {
        let Ok(Ok(Some(start))) = within(self.site.timeout, response.chunk()).await else { return String::new() };
        let mut text = String::from_utf8_lossy(&start).into_owned();
        let secrets = [self.site.config.secret.trim(), self.site.config.further_secrets.api_key.trim()];
        for secret in secrets.into_iter().filter(|secret| !secret.is_empty()) {
            text = text.replace(secret, "…");
        }
        let text = printable(text.trim());
        // Some servers echo the header of the login.
        let text = ["Basic ", "Bearer "]
            .iter()
            .fold(text.as_str(), |text, scheme| text.split_inclusive(scheme).next().unwrap_or_default());
        if text.is_empty() { String::new() } else { format!(" ({text})") }
    }

    /// Judges the answer to an upload. `Interrupted` means that the server may have the file.
    async fn verdict(&self, response: Response, path: &str) -> Result<String> {
        let status = response.status();
        let is_html = is_web_page(&response);
        let asks_for_retry = !header(&response, "retry-after").is_empty();
        let detail = self.excerpt(response).await;
        // A gateway answers with its login page and 200. Many frameworks also call a plain "OK" HTML.
        let is_page = is_html && (detail.is_empty() || detail.contains('<'));
        let detail = if is_page { " and a web page" } else { &detail };
        let answer = format!("the server returned {status}{detail} for {path:?}");
        match status.as_u16() {
            200 if is_page => Err(SiteError::Interrupted(answer)),
            200..=299 => Ok(format!("confirmed by the server with {status}{detail}")),
            _ if flotilla_http_client::is_inconclusive(status) => Err(SiteError::Interrupted(answer)),
            301 | 307 | 308 | 404 | 410 => Err(SiteError::Refused(format!("{answer}; check the address and `method`"))),
            403 => Err(self.explain_forbidden(&answer).await),
            412 if !self.puts() => Err(SiteError::Refused(answer)),
            503 if asks_for_retry => Err(SiteError::Failed(answer)),
            _ => Err(status_error(status, path, detail)),
        }
    }

    fn puts(&self) -> bool {
        self.site.config.settings.method.as_deref() == Some("put")
    }

    /// The request for a delivery, and the bytes before and after the file.
    fn upload_request(&self, delivery: &Delivery) -> (RequestBuilder, [Bytes; 2]) {
        let settings = &self.site.config.settings;
        let (folder, name) = split(&delivery.path);
        let media_type = settings.content_type.as_deref().unwrap_or("application/octet-stream");
        let (request, around) = match settings.method.as_deref() {
            Some("put") => {
                let request = self.request(Method::PUT, &delivery.path, "").header("content-type", media_type);
                (if delivery.replaces { request } else { request.header("if-none-match", "*") }, Default::default())
            }
            Some("form") => {
                // No file contains its own hash, and a repeated request has the same bytes.
                let boundary = hex::encode(delivery.hash.0);
                let field = settings.form_field.as_deref().unwrap_or("file");
                let disposition = format!("form-data; name=\"{field}\"; filename=\"{}\"", name.replace('"', "%22"));
                let head =
                    format!("--{boundary}\r\nContent-Disposition: {disposition}\r\nContent-Type: {media_type}\r\n\r\n");
                let request = self
                    .request(Method::POST, folder, "")
                    .header("content-type", format!("multipart/form-data; boundary={boundary}"));
                (request, [head.into(), format!("\r\n--{boundary}--\r\n").into()])
            }
            _ => {
                let plain = name.replace(|one: char| !one.is_ascii() || one == '"', "_");
                let disposition = format!("attachment; filename=\"{plain}\"; filename*=UTF-8''{}", encode(name));
                let request = self.request(Method::POST, folder, "").header("content-type", media_type);
                (request.header("content-disposition", disposition), Default::default())
            }
        };
        (request.header("idempotency-key", tag(delivery)), around)
    }
}

impl ObjectSite for ApiClient {
    fn stage_parts<'a>(
        &'a self,
        delivery: &'a Delivery,
        _source: &'a dyn Source,
    ) -> BoxFuture<'a, Result<StagedParts>> {
        Box::pin(async move {
            self.check_pause()?;
            if !delivery.replaces && self.has_unlisted_file(&delivery.path).await? {
                return Err(SiteError::Exists(delivery.path.clone()));
            }
            Ok(StagedParts::Nothing)
        })
    }

    fn commit_parts<'a>(
        &'a self,
        delivery: &'a Delivery,
        _parts: StagedParts,
        source: &'a dyn Source,
    ) -> BoxFuture<'a, Result<Option<String>>> {
        Box::pin(async move {
            let (request, around) = self.upload_request(delivery);
            let [head, tail] = &around;
            let upload = |request| async move {
                let file = authentic_contents(source, delivery, 0).await?;
                let body = stream::iter([Ok(head.clone())]).chain(file).chain(stream::iter([Ok(tail.clone())]));
                let (pieces, signal) = signalling(self.site.pacer.pace(body.boxed()));
                let length = delivery.length + (head.len() + tail.len()) as u64;
                reporting(source, &signal, self.site.http.upload(request, length, pieces)).await
            };
            let answer = Box::pin(async {
                self.check_pause()?;
                self.verdict(with_token(&self.site, request, upload).await?, &delivery.path).await
            });
            let answer = if self.site.config.secret.is_empty() {
                answer.await
            } else {
                self.site.http.upload_turns.upload(self.site.timeout, answer).await
            };
            match answer {
                Err(SiteError::Interrupted(why)) if !self.site.config.settings.idempotent => {
                    Err(SiteError::Unconfirmed(format!(
                        "{why}; ask the partner about the request with the Idempotency-Key {}",
                        tag(delivery)
                    )))
                }
                answer => answer.map(Some),
            }
        })
    }

    fn outcome_of<'a>(&'a self, _delivery: &'a Delivery) -> BoxFuture<'a, Result<CommitOutcome>> {
        Box::pin(async move {
            Ok(if self.site.config.settings.idempotent { CommitOutcome::NotDelivered } else { CommitOutcome::Unknown })
        })
    }

    fn move_file<'a>(&'a self, _from: &'a str, _to: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { Err(has_no_files()) })
    }
}

impl SiteProtocol for ApiClient {
    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let status = self.send(self.request(Method::HEAD, "", "")).await?.status();
            match status.as_u16() {
                401 | 407 => Err(status_error(status, &self.url, "")),
                502..=504 => Err(SiteError::Unreachable(format!("the server returned {status}"))),
                _ => Ok(format!("the server answers HEAD with {status}")),
            }
        })
    }

    fn check_sending<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Untested>> {
        Box::pin(async move { self.check_upload_path(folder).await })
    }

    fn check_fetching<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Untested>> {
        Box::pin(async move {
            self.entries(folder).await?;
            self.check_downloads(folder).await
        })
    }

    /// Many servers ignore the condition of a PUT, so the name is also looked up.
    fn has_unlisted_file<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            if !self.puts() {
                return Ok(false);
            }
            let status = self.send(self.request(Method::HEAD, path, "")).await?.status();
            match status.as_u16() {
                401 | 407 | 408 | 429 | 500 | 502.. => Err(status_error(status, path, "")),
                _ => Ok(status == StatusCode::OK),
            }
        })
    }

    /// The files have no size and no time, so `fetch` recognises them by their contents.
    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move {
            let mut entries = FolderEntries::default();
            let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
            for rest in
                self.site.config.settings.downloads.iter().filter_map(|path| without_query(path).strip_prefix(&prefix))
            {
                match rest.split_once('/') {
                    Some((inner, _)) if entries.folders.iter().any(|known| known == inner) => {}
                    Some((inner, _)) => entries.folders.push(inner.to_owned()),
                    None => entries.files.push(RemoteFile {
                        path: rest.to_owned(),
                        length: 0,
                        modified_ms: None,
                        version: "0-0".to_owned(),
                    }),
                }
            }
            if entries.count() == 0 {
                return Err(SiteError::Refused(format!(
                    "an API has no listing, and the site's `downloads` names no path in {folder:?}"
                )));
            }
            Ok(entries)
        })
    }

    /// Frameworks answer HEAD with the code for GET, which could use up a message.
    fn stat<'a>(&'a self, _path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move { Err(has_no_files()) })
    }

    fn open<'a>(&'a self, file: &'a RemoteFile, range: Range<u64>) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move { self.open_to_end(file, range.start).await })
    }

    fn open_to_end<'a>(&'a self, file: &'a RemoteFile, offset: u64) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            self.check_pause()?;
            let download =
                self.site.config.settings.downloads.iter().find(|download| without_query(download) == file.path);
            let query = download.map_or("", |download| &download[file.path.len()..]);
            let request = self.request(Method::GET, &file.path, query).header("accept-encoding", "identity");
            let response = self.send(from_offset(request, offset)).await?;
            let status = response.status();
            if status == StatusCode::NO_CONTENT {
                return Err(SiteError::NothingNew);
            }
            if status == StatusCode::FORBIDDEN {
                let detail = self.excerpt(response).await;
                let answer = format!("the server returned {status}{detail} for {:?}", file.path);
                return Err(self.explain_forbidden(&answer).await);
            }
            if !status.is_success() {
                return Err(status_error(status, &file.path, &self.excerpt(response).await));
            }
            if !matches!(header(&response, "content-encoding"), "" | "identity") && !file.path.ends_with(".gz") {
                return Err(SiteError::Refused(format!(
                    "the server has compressed {:?}, although it was asked not to",
                    file.path
                )));
            }
            let refusal = SiteError::Unexpected(format!("the server returned a web page instead of {:?}", file.path));
            if is_web_page(&response) && !file.path.contains(".htm") {
                return Err(refusal);
            }
            // An API has no sizes, and its names need no ending.
            let is_unchecked = header(&response, "content-type").is_empty() && offset == 0 && !may_be_html(&file.path);
            let mut incoming = self.site.http.incoming(response, offset)?;
            if is_unchecked {
                incoming.pieces = without_page(incoming.pieces, 0, is_whole_page, refusal);
            }
            Ok(incoming)
        })
    }

    fn remove<'a>(&'a self, _path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { Err(has_no_files()) })
    }
}
