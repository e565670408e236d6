//! Azure Blob Storage: listings, downloads and removals. The only credential is the site's secret, so no metadata address is ever asked.

mod requests;
mod upload;

use std::ops::Range;
use std::sync::Arc;

use flotilla_config::SiteSettings;
use futures::future::BoxFuture;
use reqwest::{Method, RequestBuilder, Response};
use roxmltree::Node;

use self::requests::AzureLogin;
pub use self::requests::signature_expiry_ms;
use crate::RemoteFile;
use crate::access::{Untested, WRITING_UNTESTED};
use crate::address::SiteAddress;
use crate::entry_marks::{EntryMark, WriterSign};
use crate::error::{IN_USE, Result, SiteError, found, printable};
use crate::http::{date_ms, encode, encode_path, from_offset, header, if_match, with_range};
use crate::names::PATH_BYTES_MAX;
use crate::protocol::{FolderEntries, Incoming, SiteProtocol, check_count};
use crate::site::SiteContext;
use crate::xml::{children, text_of, token_of};

/// The metadata of an empty blob that stands for a folder, in Data Lake Storage and for programs that mount a container.
const FOLDER_MARK: &str = "hdi_isfolder";
const PAGE_BLOBS: usize = 1000;
/// A page that ends at a partition has few blobs or none.
const PAGES_MAX: usize = 2000;

pub(crate) struct AzureClient {
    site: Arc<SiteContext>,
    container_url: String,
    /// Either empty or ending with a slash.
    prefix: String,
    login: AzureLogin,
}

pub(crate) fn url_of_container(address: &SiteAddress, settings: &SiteSettings) -> String {
    match &settings.endpoint {
        Some(endpoint) => format!("{}/{}", endpoint.trim_end_matches('/'), address.host),
        None => {
            format!("https://{}.blob.core.windows.net/{}", settings.user.as_deref().unwrap_or_default(), address.host)
        }
    }
}

/// A listing has an ETag without its quotes.
fn version(etag: &str) -> String {
    printable(etag.trim_matches('"'))
}

impl AzureClient {
    pub(crate) fn new(site: Arc<SiteContext>, address: &SiteAddress) -> Result<Self> {
        let prefix = if address.path.is_empty() { String::new() } else { format!("{}/", address.path) };
        Ok(Self {
            container_url: url_of_container(address, &site.config.settings),
            prefix,
            login: AzureLogin::of(&site)?,
            site,
        })
    }

    fn url(&self, path: &str, query: &str) -> String {
        self.login.url(&format!("{}/{}", self.container_url, encode_path(&format!("{}{path}", self.prefix))), query)
    }

    fn request(&self, method: Method, path: &str, query: &str) -> RequestBuilder {
        self.site.http.client(&self.container_url).request(method, self.url(path, query))
    }

    async fn head(&self, path: &str) -> Result<Response> {
        self.send(self.request(Method::HEAD, path, ""), path).await
    }

    async fn get(&self, request: RequestBuilder, file: &RemoteFile, offset: u64) -> Result<Incoming> {
        let response = self.send(request, &file.path).await?;
        if !file.version.is_empty() && version(header(&response, "etag")) != file.version {
            return Err(SiteError::Changed(file.path.clone()));
        }
        // A blob is empty while Azure copies to it, and after that has failed.
        match printable(header(&response, "x-ms-copy-status")).as_str() {
            "" | "success" => self.site.http.incoming(response, offset),
            "pending" => Err(SiteError::NotOpened(format!("{:?} is still being copied{IN_USE}", file.path))),
            status => Err(SiteError::Refused(format!(
                "the copy to {:?} has the status {status}; ask the partner to repeat it",
                file.path
            ))),
        }
    }

    /// Deletes a blob unless it has been replaced since it had this version.
    async fn remove_version(&self, path: &str, version: &str) -> Result<()> {
        match self.send(if_match(self.request(Method::DELETE, path, ""), version), path).await {
            Err(SiteError::Exists(_)) => Ok(()),
            deleted => found(deleted).map(drop),
        }
    }

    /// Only a SAS without a stored policy shows its permissions.
    fn require_one_of(&self, permissions: &[char], refusal: &str) -> Result<()> {
        let AzureLogin::Signature(query) = &self.login else { return Ok(()) };
        match query.split('&').find_map(|pair| pair.strip_prefix("sp=")) {
            Some(granted) if !granted.contains(permissions) => Err(SiteError::Refused(refusal.into())),
            _ => Ok(()),
        }
    }

    /// Returns a page of a listing, and the marker of the next.
    async fn page(&self, folder: &str, marker: Option<&str>, count: usize) -> Result<(FolderEntries, Option<String>)> {
        let prefix = if folder.is_empty() { self.prefix.clone() } else { format!("{}{folder}/", self.prefix) };
        let mut query = format!("restype=container&comp=list&include=metadata&delimiter=%2F&maxresults={count}");
        for (name, value) in [("prefix", prefix.as_str()), ("marker", marker.unwrap_or_default())] {
            query.extend((!value.is_empty()).then(|| format!("&{name}={}", encode(value))));
        }
        let request = self.site.http.client(&self.container_url).get(self.login.url(&self.container_url, &query));
        let response = self.send(request, &format!("{}/{prefix}", self.container_url)).await?;
        self.site.http.xml(response, "EnumerationResults", move |root| read_page(root, &prefix)).await
    }
}

/// The names of metadata ignore case.
fn is_folder_mark(blob: Node<'_, '_>) -> bool {
    text_of(blob, "ResourceType") == "directory"
        || blob.descendants().any(|node| {
            node.tag_name().name().eq_ignore_ascii_case(FOLDER_MARK)
                && node.text().is_some_and(|text| text.eq_ignore_ascii_case("true"))
        })
}

fn read_page(root: Node<'_, '_>, prefix: &str) -> Result<(FolderEntries, Option<String>)> {
    let mut entries = FolderEntries::default();
    let malformed = || SiteError::malformed("Azure");
    let blobs = children(root, "Blobs").next().ok_or_else(malformed)?;
    for node in children(blobs, "Blob").chain(children(blobs, "BlobPrefix")) {
        let is_folder = node.has_tag_name("BlobPrefix");
        let element = children(node, "Name").next().ok_or_else(malformed)?;
        let key = element.text().unwrap_or_default();
        let name = key.strip_prefix(prefix).unwrap_or(key);
        let name: String = name.strip_suffix('/').unwrap_or(name).chars().take(PATH_BYTES_MAX + 1).collect();
        let length = if is_folder { 0 } else { text_of(node, "Content-Length").parse().map_err(|_| malformed())? };
        if element.attribute("Encoded") == Some("true")
            || matches!(name.as_str(), "." | "..")
            || (name.is_empty() && length > 0)
        {
            entries.unusable.push((
                name,
                is_folder,
                "the blob's name is not a valid file path; ask the partner to rename it".into(),
            ));
        } else if is_folder {
            entries.folders.push(name);
        } else if length == 0 && is_folder_mark(node) {
            entries.marks.push((name, EntryMark::FolderMark));
        } else {
            let modified_ms = date_ms(text_of(node, "Last-Modified"));
            let version = version(text_of(node, "Etag"));
            entries.files.push(RemoteFile { path: name, length, modified_ms, version });
        }
    }
    Ok((entries, (!text_of(root, "NextMarker").is_empty()).then(|| token_of(root, "NextMarker")).transpose()?))
}

impl SiteProtocol for AzureClient {
    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let login = self.login.in_words();
            match self.page("", None, 1).await {
                Ok(_) => Ok(format!("Azure accepts {login}, and the container can be listed")),
                Err(SiteError::Refused(why)) if requests::NO_PERMISSION.iter().any(|code| why.contains(code)) => {
                    if !self.login.may_be_write_only() {
                        return Err(SiteError::Refused(format!(
                            "{why}; Azure accepts {login}, but it may not list the container: give an application a role such as Storage Blob Data Contributor, or a SAS the permissions for its steps"
                        )));
                    }
                    Ok(format!(
                        "Azure accepts {login}, but denies listing the container: `fetch` cannot work, and write access was not tested"
                    ))
                }
                Err(error) => Err(error),
            }
        })
    }

    fn check_sending<'a>(&'a self, _folder: &'a str) -> BoxFuture<'a, Result<Untested>> {
        Box::pin(async move {
            self.check_writing()?;
            Ok(Some(WRITING_UNTESTED))
        })
    }

    fn check_writing(&self) -> Result<()> {
        self.require_one_of(&['w', 'c'], "the SAS allows neither writing nor creating")
    }

    fn check_reading(&self) -> Result<()> {
        self.require_one_of(&['r'], "the SAS does not allow reading")
    }

    fn check_removing(&self) -> Result<()> {
        self.require_one_of(&['d'], "the SAS does not allow deleting")
    }

    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move {
            let mut entries = FolderEntries::default();
            let mut marker = None;
            for _ in 0..PAGES_MAX {
                let (page, next) = self.page(folder, marker.as_deref(), PAGE_BLOBS).await?;
                entries.files.extend(page.files);
                entries.folders.extend(page.folders);
                entries.unusable.extend(page.unusable);
                entries.marks.extend(page.marks);
                check_count(entries.count().max(entries.marks.len()))?;
                marker = next;
                if marker.is_none() {
                    // A prefix may appear on both sides of a page's end.
                    entries.folders.dedup();
                    return Ok(entries);
                }
            }
            Err(SiteError::Failed(format!(
                "the listing has more than {PAGES_MAX} pages; remove old blobs and versions"
            )))
        })
    }

    fn stat<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move {
            let response = self.head(path).await?;
            let file = RemoteFile {
                path: path.into(),
                length: header(&response, "content-length").parse().map_err(|_| SiteError::malformed("Azure"))?,
                modified_ms: date_ms(header(&response, "last-modified")),
                version: version(header(&response, "etag")),
            };
            let is_marked = header(&response, &format!("x-ms-meta-{FOLDER_MARK}")).eq_ignore_ascii_case("true");
            Ok((file.length > 0 || !is_marked).then_some(file))
        })
    }

    /// Staging a block changes neither the time nor the ETag of a blob.
    fn writer_sign<'a>(&'a self, file: &'a RemoteFile) -> BoxFuture<'a, Result<WriterSign>> {
        Box::pin(async move {
            let blob = match self.head(&file.path).await {
                // The download reports these errors.
                Err(SiteError::Missing(_) | SiteError::Refused(_)) => return Ok(WriterSign::Absent),
                answer => answer?,
            };
            if header(&blob, "x-ms-lease-status") == "locked" {
                return Ok(WriterSign::Present(EntryMark::Locked));
            }
            if header(&blob, "x-ms-blob-type") != "BlockBlob" {
                return Ok(WriterSign::Absent);
            }
            // Data Lake Storage has a second interface for writers, whose data need not appear as blocks.
            let is_data_lake = !header(&blob, "x-ms-resource-type").is_empty();
            match self.uncommitted_blocks(&file.path).await {
                Ok(blocks) if !blocks.is_empty() => Ok(WriterSign::Present(EntryMark::Uploading)),
                Ok(_) if !is_data_lake => Ok(WriterSign::Absent),
                Ok(_) | Err(SiteError::Missing(_) | SiteError::Refused(_)) => Ok(WriterSign::Withheld),
                Err(error) => Err(error),
            }
        })
    }

    fn open<'a>(&'a self, file: &'a RemoteFile, range: Range<u64>) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            self.get(with_range(self.request(Method::GET, &file.path, ""), file, &range), file, range.start).await
        })
    }

    fn open_to_end<'a>(&'a self, file: &'a RemoteFile, offset: u64) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(
            async move { self.get(from_offset(self.request(Method::GET, &file.path, ""), offset), file, offset).await },
        )
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            match self.stat(path).await {
                Ok(Some(file)) => self.remove_version(path, &file.version).await,
                // The login may delete, but not read.
                Err(SiteError::Refused(_)) => self.remove_version(path, "").await,
                other => other.map(drop),
            }
        })
    }
}
