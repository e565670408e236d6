//! WebDAV (RFC 4918). A server with only HEAD, GET and PUT works too, without listings and temporary names.

mod access;
mod download;
mod multistatus;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};

use self::access::is_forbidden;
use self::download::read_download;
use self::multistatus::{Multistatus, describe, etag_of, path_on_server, read_multistatus};
use crate::RemoteFile;
use crate::access::{Untested, WRITING_UNTESTED};
use crate::error::{Result, SiteError, found, printable};
use crate::http::{
    copy_of, encode_path, from_offset, header, if_match, is_web_page, may_reject_condition, status_error, with_range,
};
use crate::names::{TEMPORARY_SUFFIXES, split};
use crate::protocol::{FileTree, FolderEntries, Incoming, SiteProtocol, WriteMode};
use crate::retry_delay::{Repeats, asked_pause};
use crate::site::SiteContext;
use crate::throttle::Pieces;
use crate::xml::text_of;

const PROPERTIES: &str = concat!(
    r#"<?xml version="1.0" encoding="utf-8"?><propfind xmlns="DAV:"><prop>"#,
    "<resourcetype/><getcontentlength/><getlastmodified/><getetag/><lockdiscovery/></prop></propfind>"
);

pub(crate) struct WebDavClient {
    site: Arc<SiteContext>,
    /// The URL without a trailing slash.
    base: String,
}

impl WebDavClient {
    pub(crate) fn new(site: Arc<SiteContext>, url: &Url) -> Self {
        Self { site, base: url.as_str().trim_end_matches('/').into() }
    }

    fn url(&self, path: &str) -> String {
        format!("{}/{}", self.base, encode_path(path))
    }

    fn request(&self, method: &'static str, path: &str) -> RequestBuilder {
        let method = Method::from_bytes(method.as_bytes()).expect("the methods in this file are valid");
        let request = self.site.http.client(&self.base).request(method, self.url(path));
        match (self.site.user(), self.site.config.secret.as_str()) {
            ("", "") => request,
            ("", token) => request.bearer_auth(token),
            (user, password) => request.basic_auth(user, Some(password)),
        }
    }

    /// Retries a request that was temporarily refused. After a gateway error, only idempotent requests are retried.
    async fn exchange(&self, request: &RequestBuilder, is_idempotent: bool) -> Result<Response> {
        let mut repeats = Repeats::default();
        loop {
            let response = self.site.http.send(copy_of(request)?).await?;
            let status = response.status();
            let may_pass = is_turned_away(status) || (is_idempotent && matches!(status.as_u16(), 502..=504));
            if !may_pass || !repeats.pause(asked_pause(&response)).await {
                return Ok(response);
            }
        }
    }

    async fn send(&self, request: RequestBuilder, path: &str) -> Result<Response> {
        self.accepted(self.exchange(&request, false).await?, path).await
    }

    async fn accepted(&self, response: Response, path: &str) -> Result<Response> {
        match response.status().as_u16() {
            200..=206 => Ok(response),
            207 => {
                let failed = self.multistatus(response).await?.failed;
                // According to RFC 4918, such a response to MOVE or DELETE lists only failures.
                Err(failed.first().map_or_else(|| SiteError::malformed("WebDAV"), |entry| entry.error(path)))
            }
            _ => Err(self.refusal(response, path).await),
        }
    }

    async fn multistatus(&self, response: Response) -> Result<Multistatus> {
        let asked = response.url().path().to_owned();
        self.site.http.xml(response, "multistatus", move |root| read_multistatus(root, &asked)).await
    }

    /// Servers built on sabre/dav, such as Nextcloud, explain an error in the response body.
    async fn refusal(&self, response: Response, path: &str) -> SiteError {
        let status = response.status();
        let mut detail = String::new();
        if status != StatusCode::NOT_FOUND && header(&response, "content-type").contains("xml") {
            let message = self.site.http.xml(response, "error", |root| Ok(printable(text_of(root, "message")))).await;
            detail.extend(message.ok().filter(|text| !text.is_empty()).map(|text| format!(" ({text})")));
        }
        status_error(status, path, &detail)
    }

    /// An `etag` that is not empty is a condition for the file at `from`.
    async fn send_move(&self, from: &str, to: &str, overwrites: bool, etag: &str) -> Result<()> {
        let request = if_match(self.request("MOVE", from), etag).header("destination", self.url(to));
        let request = request.header("overwrite", if overwrites { "T" } else { "F" });
        let answer = self.send(request, to).await?;
        if answer.status() == StatusCode::ACCEPTED {
            return Err(SiteError::Interrupted(format!("the server has only queued the rename to {to:?}")));
        }
        self.check_departure(&answer, from).await
    }

    /// Some servers confirm a MOVE or DELETE with a web page, but so does a gateway that asks for a login.
    async fn check_departure(&self, answer: &Response, path: &str) -> Result<()> {
        if answer.status() != StatusCode::OK || !is_web_page(answer) || matches!(self.find(path).await, Ok(None)) {
            return Ok(());
        }
        Err(SiteError::Interrupted(format!("the server has answered with a web page, and may still have {path:?}")))
    }

    /// Falls back to listing the folder if the server refuses queries about a single file.
    async fn find(&self, path: &str) -> Result<Option<RemoteFile>> {
        let (folder, name) = split(path);
        match found(self.stat(path).await) {
            Err(SiteError::Refused(_)) => {
                Ok(self.entries(folder).await?.files.into_iter().find(|file| file.path == name))
            }
            file => Ok(file?.flatten()),
        }
    }

    /// Returns the entries with their paths on the server, or `None` if the server does not support WebDAV.
    async fn properties(&self, path: &str, depth: &str) -> Result<Option<Multistatus>> {
        let request = self.request("PROPFIND", path).header("depth", depth).header("content-type", "application/xml");
        let request = request.body(PROPERTIES);
        let mut repeats = Repeats::default();
        let shown = if path.is_empty() { &self.base } else { path };
        loop {
            let response = self.exchange(&request, true).await?;
            let answer = match response.status().as_u16() {
                405 | 501 => return Ok(None),
                200 | 207 => self.multistatus(response).await?,
                _ => return Err(self.refusal(response, shown).await),
            };
            let may_pass = answer.failed.iter().any(|entry| entry.error(shown).is_retryable());
            if !may_pass || !repeats.pause(Duration::ZERO).await {
                // If there is no other entry, the failure applies to the path itself.
                let own_failure = answer.failed.first().filter(|_| answer.entries.count() == 0);
                return own_failure.map(|entry| entry.error(shown)).map_or(Ok(Some(answer)), Err);
            }
        }
    }
}

/// Whether a request was not carried out because of a lock or a rate limit.
fn is_turned_away(status: StatusCode) -> bool {
    matches!(status, StatusCode::LOCKED | StatusCode::TOO_MANY_REQUESTS)
}

impl SiteProtocol for WebDavClient {
    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let properties = match self.properties("", "0").await {
                Err(error) if is_forbidden(&error) => return self.probe_drop_box(error).await,
                properties => properties?,
            };
            match properties {
                Some(answer) if answer.entries.folders.is_empty() => Err(SiteError::Missing(self.base.clone())),
                Some(_) => Ok("the WebDAV server grants access, and the folder exists".into()),
                None => Ok("the server responds but has no WebDAV: the login and the folder were not tested, \
                            files cannot be listed, and sending may need `skip_temporary_name`"
                    .into()),
            }
        })
    }

    /// One request, which is never repeated. A redirection may lead to a page that asks for a new password.
    fn confirm_login(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let response = self.site.http.send(self.request("GET", "")).await?;
            self.site.has_given_password.store(true, std::sync::atomic::Ordering::Relaxed);
            let is_redirected = Url::parse(&self.url("")).is_ok_and(|asked| asked != *response.url());
            match response.status().as_u16() {
                200..=299 if !is_redirected => Ok(()),
                401 if !is_redirected => Err(status_error(response.status(), &self.base, "")),
                _ => Err(SiteError::Unexpected(format!(
                    "the server answered with {} or a redirection; the address must give each partner 200, and strangers 401",
                    response.status()
                ))),
            }
        })
    }

    fn check_sending<'a>(&'a self, _folder: &'a str) -> BoxFuture<'a, Result<Untested>> {
        Box::pin(async move {
            if !self.site.config.settings.skip_temporary_name {
                self.check_renaming().await?;
            }
            Ok(Some(WRITING_UNTESTED))
        })
    }

    fn explain_failed_listing(&self, error: SiteError) -> BoxFuture<'_, SiteError> {
        Box::pin(async move { self.blame_login(error).await })
    }

    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move {
            let path = if folder.is_empty() { String::new() } else { format!("{folder}/") };
            let unable =
                || SiteError::Refused("the server cannot list folders; ask the partner to enable WebDAV".into());
            let Multistatus { entries: mut all, failed } = self.properties(&path, "1").await?.ok_or_else(unable)?;
            // A server behind a reverse proxy may use a different path for the folder: the shortest one in its response.
            let asked = path_on_server(&self.url(&path), "").unwrap_or_default();
            let shortest = all.folders.iter().min_by_key(|path| path.len());
            let own = shortest.filter(|path| split(path).0 != asked).unwrap_or(&asked);
            let name_of = |path: &str| (path != own && split(path).0 == own).then(|| split(path).1.to_owned());
            // An entry with status 404 has disappeared in the meantime.
            for entry in failed.iter().filter(|entry| entry.status != StatusCode::NOT_FOUND) {
                let Some(name) = name_of(&entry.path) else { return Err(entry.error(&self.url(folder))) };
                all.unusable.push((name, entry.is_folder, format!("the server returned {} for it", entry.status)));
            }
            // Some servers ignore the depth and list the contents of subfolders too.
            let folders: BTreeSet<_> = all.folders.iter().map(String::as_str).collect();
            let has_place = |path: &str| {
                name_of(path).is_some() || (folders.contains(own.as_str()) && folders.contains(split(path).0))
            };
            for file in all.files.iter().filter(|file| !has_place(&file.path)) {
                let why = format!("the server lists it as {:?}, which is outside the folder", printable(&file.path));
                all.unusable.push((printable(split(&file.path).1), false, why));
            }
            Ok(FolderEntries {
                files: all
                    .files
                    .into_iter()
                    .filter_map(|file| Some(RemoteFile { path: name_of(&file.path)?, ..file }))
                    .collect(),
                folders: all.folders.iter().filter_map(|path| name_of(path)).collect(),
                unusable: all.unusable,
                links: Vec::new(),
                may_be_unreadable: false,
                ownerships: Default::default(),
                marks: all.marks.iter().filter_map(|(path, mark)| Some((name_of(path)?, *mark))).collect(),
            })
        })
    }

    fn stat<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move {
            if let Some(Multistatus { mut entries, .. }) = self.properties(path, "0").await? {
                if entries.files.is_empty() && entries.folders.is_empty() {
                    return Err(SiteError::Refused(format!("the server's response does not describe {path:?}")));
                }
                let file = entries.files.pop().filter(|_| entries.folders.is_empty());
                return Ok(file.map(|file| RemoteFile { path: path.into(), ..file }));
            }
            let response = self.send(self.request("HEAD", path), path).await?;
            let [length, modified, etag] =
                ["content-length", "last-modified", "etag"].map(|name| header(&response, name));
            Ok(Some(describe(path, length, modified, etag)))
        })
    }

    fn open<'a>(&'a self, file: &'a RemoteFile, range: Range<u64>) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            let request = self.request("GET", &file.path).header("accept-encoding", "identity");
            let request = with_range(request.header("want-repr-digest", "sha-256=1"), file, &range);
            let response = self.send(request, &file.path).await?;
            if response.status() == 200 && response.content_length().is_some_and(|length| length != file.length) {
                return Err(SiteError::Changed(file.path.clone()));
            }
            self.site.http.incoming(response, range.start)
        })
    }

    fn open_to_end<'a>(&'a self, file: &'a RemoteFile, offset: u64) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            let request = self.request("GET", &file.path).header("accept-encoding", "identity");
            let request = from_offset(request.header("want-repr-digest", "sha-256=1"), offset);
            let response = self.send(request, &file.path).await?;
            read_download(&self.site, response, file, offset)
        })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            // DELETE would remove a folder with all its contents.
            let Some(file) = self.find(path).await? else { return Ok(()) };
            match self.send(if_match(self.request("DELETE", path), etag_of(&file)), path).await {
                // The server may have weak ETags, or no conditions. A newer file stays.
                Err(error) if may_reject_condition(&error) && !etag_of(&file).is_empty() => {
                    if self.find(path).await?.is_some_and(|now| etag_of(&now) == etag_of(&file)) {
                        let answer = self.send(self.request("DELETE", path), path).await?;
                        self.check_departure(&answer, path).await?;
                    }
                    Ok(())
                }
                deleted => self.check_departure(&deleted?, path).await,
            }
        })
    }
}

impl FileTree for WebDavClient {
    fn make_folder<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let response = self.exchange(&self.request("MKCOL", &format!("{path}/")), true).await?;
            match response.status().as_u16() {
                // The folder either exists or cannot be created; the upload will reveal which.
                403 | 405 | 501 => Ok(()),
                _ => self.accepted(response, path).await.map(drop),
            }
        })
    }

    fn write<'a>(&'a self, path: &'a str, mode: WriteMode, length: u64, pieces: Pieces) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut request = self.request("PUT", path).header("content-type", "application/octet-stream");
            if mode == WriteMode::Create {
                request = request.header("if-none-match", "*");
            }
            let response = self.site.http.upload(request, length, pieces).await?;
            // The server returns 409 if the file's folder is missing.
            let is_unwritten = is_turned_away(response.status()) || response.status() == StatusCode::CONFLICT;
            match self.accepted(response, path).await {
                Err(SiteError::Failed(why)) if is_unwritten => Err(SiteError::NotOpened(why)),
                // Servers add a page to a 201 too, but gateways send their notices with 200.
                Ok(answer) if answer.status() == StatusCode::OK && is_web_page(&answer) => {
                    Err(SiteError::NotClosed("the answer to the upload is a web page".into()))
                }
                Ok(_) => Ok(()),
                Err(error) => Err(self.blame_login(error).await),
            }
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str, replaces: bool) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            // Overwriting would also remove a folder of that name.
            let overwrites = replaces
                && match self.find(to).await {
                    Err(SiteError::Refused(_)) => false,
                    file => file?.is_some(),
                };
            self.send_move(from, to, overwrites, "").await
        })
    }

    fn move_current<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let file = match self.find(from).await {
                Err(SiteError::Refused(_)) => None,
                file => file?,
            };
            let etag = file.as_ref().map_or("", etag_of);
            match self.send_move(from, to, false, etag).await {
                // As in `remove`, a newer file stays.
                Err(error) if may_reject_condition(&error) && !etag.is_empty() => {
                    let is_same = self.find(from).await?.is_some_and(|now| etag_of(&now) == etag);
                    if is_same { self.send_move(from, to, false, "").await } else { Ok(()) }
                }
                moved => moved,
            }
        })
    }

    fn can_resume(&self) -> bool {
        false
    }

    fn stores_whole_files(&self) -> bool {
        true
    }

    fn temporary_suffix(&self) -> &'static str {
        TEMPORARY_SUFFIXES[1]
    }
}
