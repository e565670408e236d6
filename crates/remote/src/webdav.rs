//! WebDAV (RFC 4918). A server with only HEAD, GET and PUT works too, without listings and temporary names.

use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use percent_encoding::percent_decode_str;
use reqwest::{Method, RequestBuilder, Response, Url};
use roxmltree::Node;

use crate::RemoteFile;
use crate::error::{Result, SiteError, found, printable};
use crate::flow::{Pieces, at_least};
use crate::http::{date_ms, encode_path, from_offset, header, status_error, with_range};
use crate::names::{TEMPORARY_SUFFIXES, split};
use crate::protocol::{FileTree, FolderEntries, Incoming, SiteProtocol, WriteMode, check_count};
use crate::site::SiteContext;
use crate::xml::{children, elements, text_of};

const PROPERTIES: &str = concat!(
    r#"<?xml version="1.0" encoding="utf-8"?><propfind xmlns="DAV:"><prop>"#,
    "<resourcetype/><getcontentlength/><getlastmodified/><getetag/></prop></propfind>"
);

pub(crate) struct WebDavClient {
    site: Arc<SiteContext>,
    /// The URL without a slash at its end.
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
        let request = self.site.http.client.request(method, self.url(path));
        match (self.site.user(), self.site.config.secret.as_str()) {
            ("", "") => request,
            ("", token) => request.bearer_auth(token),
            (user, password) => request.basic_auth(user, Some(password)),
        }
    }

    async fn send(&self, request: RequestBuilder, path: &str) -> Result<Response> {
        accepted(self.site.http.send(request).await?, path)
    }

    /// Returns the entries with their paths on the server, or `None` if the server has no WebDAV.
    async fn properties(&self, path: &str, depth: &str) -> Result<Option<FolderEntries>> {
        let request = self.request("PROPFIND", path).header("depth", depth).header("content-type", "application/xml");
        let response = self.site.http.send(request.body(PROPERTIES)).await?;
        match response.status().as_u16() {
            405 | 501 => Ok(None),
            200 | 207 => self.site.http.xml(response, "multistatus", read_entries).await.map(Some),
            _ => Err(status_error(response.status(), if path.is_empty() { &self.base } else { path }, "")),
        }
    }
}

fn accepted(response: Response, path: &str) -> Result<Response> {
    match response.status().as_u16() {
        200..=206 => Ok(response),
        _ => Err(status_error(response.status(), path, "")),
    }
}

fn describe(path: &str, length: &str, modified: &str, etag: &str) -> RemoteFile {
    let (length, modified_ms) = (length.trim().parse().unwrap_or(0), date_ms(modified).filter(|time_ms| *time_ms > 0));
    // Apache marks the tag of a file as weak during its first second.
    let etag = printable(etag.trim_start_matches("W/").trim_matches('"'));
    let version = format!("{length}-{}-{etag}", modified_ms.unwrap_or_default());
    RemoteFile { path: path.into(), length, modified_ms, version }
}

/// Returns the decoded path of a URL or an absolute path, without outer slashes.
fn path_on_server(href: &str) -> Option<String> {
    let path = if href.starts_with('/') { href } else { href.splitn(4, '/').nth(3).unwrap_or_default() };
    Some(percent_decode_str(path).decode_utf8().ok()?.trim_matches('/').into())
}

fn read_entries(root: Node<'_, '_>) -> Result<FolderEntries> {
    let mut entries = FolderEntries::default();
    for node in children(root, "response") {
        check_count(entries.count())?;
        let (href, is_folder) = (text_of(node, "href").trim(), elements(node, "collection").next().is_some());
        let Some(path) = path_on_server(href) else {
            let name = printable(split(href.trim_end_matches('/')).1);
            entries.unusable.push((name, is_folder, "the name is not UTF-8; ask the partner to rename it".into()));
            continue;
        };
        if is_folder {
            entries.folders.push(path);
        } else {
            let [length, modified, etag] =
                ["getcontentlength", "getlastmodified", "getetag"].map(|name| text_of(node, name));
            entries.files.push(describe(&path, length, modified, etag));
        }
    }
    Ok(entries)
}

#[async_trait]
impl SiteProtocol for WebDavClient {
    async fn probe(&self) -> Result<String> {
        match self.properties("", "0").await? {
            Some(entries) if entries.folders.is_empty() => Err(SiteError::Missing(self.base.clone())),
            Some(_) => Ok("the WebDAV server grants access, and the folder exists".into()),
            None => Ok("the server answers but has no WebDAV: login and folder are untested, \
                        files cannot be listed, and sending needs `skip_temporary_name`"
                .into()),
        }
    }

    async fn entries(&self, folder: &str) -> Result<FolderEntries> {
        let path = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        let unable = || SiteError::Refused("the server cannot list folders; ask the partner to enable WebDAV".into());
        let all = self.properties(&path, "1").await?.ok_or_else(unable)?;
        // A server behind a reverse proxy may know the folder by another path: the shortest one in its answer.
        let asked = path_on_server(&self.url(&path)).unwrap_or_default();
        let shortest = all.folders.iter().min_by_key(|path| path.len());
        let own = shortest.filter(|path| split(path).0 != asked).unwrap_or(&asked);
        let name_of = |path: &str| (split(path).0 == own).then(|| split(path).1.to_owned());
        Ok(FolderEntries {
            files: all
                .files
                .into_iter()
                .filter_map(|file| Some(RemoteFile { path: name_of(&file.path)?, ..file }))
                .collect(),
            folders: all.folders.iter().filter_map(|path| name_of(path)).collect(),
            unusable: all.unusable,
        })
    }

    async fn stat(&self, path: &str) -> Result<Option<RemoteFile>> {
        if let Some(mut entries) = self.properties(path, "0").await? {
            let file = entries.files.pop().filter(|_| entries.folders.is_empty());
            return Ok(file.map(|file| RemoteFile { path: path.into(), ..file }));
        }
        let response = self.send(self.request("HEAD", path), path).await?;
        let [length, modified, etag] = ["content-length", "last-modified", "etag"].map(|name| header(&response, name));
        Ok(Some(describe(path, length, modified, etag)))
    }

    async fn open(&self, file: &RemoteFile, range: Range<u64>) -> Result<Incoming> {
        let request = self.request("GET", &file.path).header("accept-encoding", "identity");
        let request = with_range(request.header("want-repr-digest", "sha-256=1"), file, &range);
        let response = self.send(request, &file.path).await?;
        if response.status() == 200 && response.content_length().is_some_and(|length| length != file.length) {
            return Err(SiteError::Changed(file.path.clone()));
        }
        self.site.http.incoming(response, range.start)
    }

    async fn open_to_end(&self, file: &RemoteFile, offset: u64) -> Result<Incoming> {
        let request = self.request("GET", &file.path).header("accept-encoding", "identity");
        let request = from_offset(request.header("want-repr-digest", "sha-256=1"), offset);
        let response = self.send(request, &file.path).await?;
        // Such a body ends with its connection, so only the listed size can show that it is complete.
        if response.content_length().is_none() && !header(&response, "transfer-encoding").contains("chunked") {
            let incoming = self.site.http.incoming(response, offset)?;
            return Ok(Incoming { pieces: at_least(incoming.pieces, file.length.saturating_sub(offset)), ..incoming });
        }
        self.site.http.incoming(response, offset)
    }

    async fn remove(&self, path: &str) -> Result<()> {
        // DELETE would remove a folder with all that it contains.
        if self.stat(path).await?.is_some() {
            self.send(self.request("DELETE", path), path).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl FileTree for WebDavClient {
    async fn make_folder(&self, path: &str) -> Result<()> {
        let response = self.site.http.send(self.request("MKCOL", &format!("{path}/"))).await?;
        match response.status().as_u16() {
            // The folder exists or cannot be created; the upload shows which.
            403 | 405 | 501 => Ok(()),
            _ => accepted(response, path).map(drop),
        }
    }

    async fn write(&self, path: &str, mode: WriteMode, length: u64, pieces: Pieces) -> Result<()> {
        let mut request = self.request("PUT", path).header("content-type", "application/octet-stream");
        if mode == WriteMode::Create {
            request = request.header("if-none-match", "*");
        }
        accepted(self.site.http.upload(request, length, pieces).await?, path).map(drop)
    }

    async fn rename(&self, from: &str, to: &str, replaces: bool) -> Result<()> {
        // Overwriting would also remove a folder of that name.
        let overwrites = replaces && found(self.stat(to).await)?.flatten().is_some();
        let request = self.request("MOVE", from).header("destination", self.url(to));
        let request = request.header("overwrite", if overwrites { "T" } else { "F" });
        self.send(request, to).await.map(drop)
    }

    fn can_resume(&self) -> bool {
        false
    }

    fn temporary_suffix(&self) -> &'static str {
        TEMPORARY_SUFFIXES[1]
    }
}
