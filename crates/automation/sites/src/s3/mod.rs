//! The S3 client.
//!
//! `object_store` signs the requests, but its client is not used: a single key such as `a//b` fails a whole listing, a multipart upload
//! cannot be completed conditionally on the key being free, and uploads do not report the progress that the rate limit and the timeout
//! need.

mod commit;
mod finished_objects;
mod requests;
mod upload;

use std::ops::Range;
use std::sync::Arc;

use flotilla_config::SiteSettings;
use futures::future::BoxFuture;
use object_store::aws::AwsCredential;
use percent_encoding::percent_decode_str;
use reqwest::{Method, RequestBuilder, Response};
use roxmltree::Node;
use zeroize::Zeroize;

pub(crate) use self::commit::AfterDoubt;
use self::requests::{ACCESS_DENIED, repeating};
pub(crate) use self::upload::{MultipartUpload, UnfinishedUploads};
use crate::entry_marks::WriterSign;
use crate::error::{Result, SiteError, found, printable};
use crate::http::{date_ms, encode, encode_path, from_offset, header, if_match, may_reject_condition, with_range};
use crate::names::PATH_BYTES_MAX;
use crate::protocol::{FolderEntries, Incoming, ObjectSite, SiteProtocol, StagedParts, check_count};
use crate::site::SiteContext;
use crate::xml::{children, text_of, token_of};
use crate::{CommitOutcome, Delivery, RemoteFile, Source};

const PAGE_KEYS: usize = 1000;
/// The maximum number of pages in a listing. Stores may return pages with few keys or none.
const PAGES_MAX: usize = 2000;

pub(crate) struct S3Client {
    site: Arc<SiteContext>,
    bucket: String,
    bucket_url: String,
    /// Either empty or ending with a slash.
    prefix: String,
    region: String,
    credential: AwsCredential,
}

impl Drop for S3Client {
    fn drop(&mut self) {
        self.credential.secret_key.zeroize();
    }
}

fn region_of(settings: &SiteSettings) -> &str {
    settings.region.as_deref().unwrap_or("us-east-1")
}

pub(crate) fn url_of_bucket(settings: &SiteSettings, bucket: &str) -> String {
    let region = region_of(settings);
    match &settings.endpoint {
        Some(endpoint) => format!("{}/{bucket}", endpoint.trim_end_matches('/')),
        // Amazon's wildcard certificate does not cover names with dots.
        None if bucket.contains(['.', '_']) => format!("https://s3.{region}.amazonaws.com/{bucket}"),
        None => format!("https://{bucket}.s3.{region}.amazonaws.com"),
    }
}

impl S3Client {
    pub(crate) fn new(site: Arc<SiteContext>, bucket: &str, prefix: &str) -> Result<Self> {
        let settings = &site.config.settings;
        let secret = site.config.secret.trim();
        if secret.is_empty() {
            return Err(SiteError::Invalid("S3 requires the site's secret to be the secret access key".into()));
        }
        let region = region_of(settings).to_owned();
        let bucket_url = url_of_bucket(settings, bucket);
        let token = Some(site.config.further_secrets.session_token.trim().to_owned()).filter(|token| !token.is_empty());
        let credential = AwsCredential { key_id: site.user().into(), secret_key: secret.into(), token };
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        Ok(Self { site, bucket: bucket.into(), bucket_url, prefix, region, credential })
    }

    fn request(&self, method: Method, path: &str, query: &str) -> RequestBuilder {
        let key = encode_path(&format!("{}{path}", self.prefix));
        self.site.http.client(&self.bucket_url).request(method, format!("{}/{key}{query}", self.bucket_url))
    }

    /// A HEAD response has no error code, so the reason for a refusal is fetched with GET.
    async fn head(&self, path: &str) -> Result<Response> {
        let refusal = match self.send(self.request(Method::HEAD, path, ""), path).await {
            Err(refusal @ SiteError::Refused(_)) => refusal,
            answer => return answer,
        };
        match self.send(self.request(Method::GET, path, "").header("range", "bytes=0-0"), path).await {
            Err(reason @ (SiteError::Refused(_) | SiteError::LoginRejected(_))) => Err(reason),
            _ => Err(refusal),
        }
    }

    /// Returns `None` for a missing object, and an empty ETag if the store withholds it.
    async fn etag(&self, path: &str) -> Result<Option<String>> {
        match found(self.send(self.request(Method::HEAD, path, ""), path).await) {
            Err(SiteError::Refused(_)) => Ok(Some(String::new())),
            head => Ok(head?.map(|head| version(header(&head, "etag")))),
        }
    }

    /// Deletes an object unless it has been replaced since it had this ETag.
    async fn remove_version(&self, path: &str, etag: &str) -> Result<()> {
        let request = || self.request(Method::DELETE, path, "");
        match self.send(if_match(request(), etag), path).await {
            // The store may not support the condition.
            Err(error) if may_reject_condition(&error) && !etag.is_empty() => {
                if self.etag(path).await?.is_some_and(|now| now == etag) {
                    self.send(request(), path).await?;
                }
                Ok(())
            }
            deleted => deleted.map(drop),
        }
    }

    /// Starts a download. Requests the file's specific version, if it has one.
    async fn get(&self, request: RequestBuilder, file: &RemoteFile, offset: u64) -> Result<Incoming> {
        let response = self.send(request.header("x-amz-checksum-mode", "ENABLED"), &file.path).await?;
        if !file.version.is_empty() && version(header(&response, "etag")) != file.version {
            return Err(SiteError::Changed(file.path.clone()));
        }
        let in_etag = self.checksum_in_etag(&response);
        let mut incoming = self.site.http.incoming(response, offset)?;
        incoming.other_checksum = incoming.other_checksum.or(in_etag);
        Ok(incoming)
    }

    /// Starts the download of a whole object, and returns its version.
    pub(crate) async fn open_object(&self, path: &str) -> Result<(String, Incoming)> {
        let response = self.send(self.request(Method::GET, path, ""), path).await?;
        Ok((version(header(&response, "etag")), self.site.http.incoming(response, 0)?))
    }

    /// Deletes an object, whichever version it has.
    pub(crate) async fn remove_object(&self, path: &str) -> Result<()> {
        self.send(self.request(Method::DELETE, path, ""), path).await.map(drop)
    }

    /// Copies an object within the store and removes the original. S3 can copy objects of up to 5 GiB.
    pub(crate) async fn move_object(&self, from: &str, to: &str) -> Result<()> {
        let source = encode_path(&format!("/{}/{}{from}", self.bucket, self.prefix));
        let etag = self.etag(from).await?.ok_or_else(|| SiteError::Missing(from.into()))?;
        let mut request = self.with_encryption(self.request(Method::PUT, to, ""));
        if !etag.is_empty() {
            request = request.header("x-amz-copy-source-if-match", format!("\"{etag}\""));
        }
        let request = request.header("x-amz-copy-source", source).header("content-length", 0);
        let copy =
            || async { self.finished(self.send_once(&request, None, from).await?, "CopyObjectResult", from).await };
        repeating(copy).await?;
        self.remove_version(from, &etag).await
    }

    /// Adds one page of a listing, and returns the token for the next page.
    async fn page(&self, folder: &str, token: Option<&str>, entries: &mut FolderEntries) -> Result<Option<String>> {
        let prefix = if folder.is_empty() { self.prefix.clone() } else { format!("{}{folder}/", self.prefix) };
        let token = token.map(|token| format!("&continuation-token={}", encode(token))).unwrap_or_default();
        let query =
            format!("list-type=2&delimiter=%2F&encoding-type=url&max-keys={PAGE_KEYS}&prefix={}", encode(&prefix));
        let request = self.site.http.client(&self.bucket_url).get(format!("{}?{query}{token}", self.bucket_url));
        let response = self.send(request, if prefix.is_empty() { &self.bucket } else { &prefix }).await?;
        let (page, next) =
            self.site.http.xml(response, "ListBucketResult", move |root| read_page(root, &prefix)).await?;
        entries.files.extend(page.files);
        entries.folders.extend(page.folders);
        entries.unusable.extend(page.unusable);
        Ok(next)
    }
}

fn version(etag: &str) -> String {
    printable(etag.trim_matches('"'))
}

/// Returns the entries of a page, and the token for the next page.
fn read_page(root: Node<'_, '_>, prefix: &str) -> Result<(FolderEntries, Option<String>)> {
    let mut entries = FolderEntries::default();
    let is_encoded = text_of(root, "EncodingType") == "url";
    let files = children(root, "Contents").map(|node| (node, false));
    for (node, is_folder) in files.chain(children(root, "CommonPrefixes").map(|node| (node, true))) {
        let key = text_of(node, if is_folder { "Prefix" } else { "Key" });
        let key: Vec<u8> = if is_encoded { percent_decode_str(&key.replace('+', " ")).collect() } else { key.into() };
        let Some(name) = key.strip_prefix(prefix.as_bytes()) else { continue };
        // A name that exceeds the limit is still too long after this truncation.
        let shown: String = String::from_utf8_lossy(name).chars().take(PATH_BYTES_MAX + 1).collect();
        let shown = if is_folder { shown.trim_end_matches('/').to_owned() } else { shown };
        let length = text_of(node, "Size").parse().unwrap_or(0);
        if str::from_utf8(name).is_err() {
            entries.unusable.push((shown, is_folder, "the name is not UTF-8; ask the partner to rename it".into()));
        } else if matches!(shown.as_str(), "." | "..") || (shown.is_empty() && (is_folder || length > 0)) {
            let why = format!(
                "the key {:?} is not a valid file path; ask the partner to rename it",
                printable(&String::from_utf8_lossy(&key))
            );
            entries.unusable.push((if is_folder { shown + "/" } else { shown }, is_folder, why));
        } else if is_folder {
            entries.folders.push(shown);
        } else {
            let modified = text_of(node, "LastModified").parse::<jiff::Timestamp>().ok();
            entries.files.push(RemoteFile {
                path: shown,
                length,
                // Whole seconds, as in a HEAD response.
                modified_ms: modified.and_then(|time| u64::try_from(time.as_second() * 1000).ok()),
                version: version(text_of(node, "ETag")),
            });
        }
    }
    let next = (text_of(root, "IsTruncated") == "true").then(|| token_of(root, "NextContinuationToken"));
    Ok((entries, next.transpose()?))
}

impl ObjectSite for S3Client {
    fn stage_parts<'a>(&'a self, delivery: &'a Delivery, source: &'a dyn Source) -> BoxFuture<'a, Result<StagedParts>> {
        Box::pin(
            async move { Ok(self.stage(delivery, source).await?.map_or(StagedParts::Nothing, StagedParts::Upload)) },
        )
    }

    fn commit_parts<'a>(
        &'a self,
        delivery: &'a Delivery,
        parts: StagedParts,
        source: &'a dyn Source,
    ) -> BoxFuture<'a, Result<Option<String>>> {
        Box::pin(async move {
            let upload = if let StagedParts::Upload(upload) = parts { Some(upload) } else { None };
            self.commit(delivery, upload, source, AfterDoubt::Stop).await.map(|()| None)
        })
    }

    fn outcome_of<'a>(&'a self, delivery: &'a Delivery) -> BoxFuture<'a, Result<CommitOutcome>> {
        Box::pin(async move {
            if self.can_complete(delivery).await? {
                return Ok(CommitOutcome::NotDelivered);
            }
            Ok(if self.holds(delivery).await? { CommitOutcome::Delivered } else { CommitOutcome::Unknown })
        })
    }

    fn move_file<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.move_object(from, to).await })
    }

    fn into_store(self: Arc<Self>) -> Option<Arc<Self>> {
        Some(self)
    }
}

impl SiteProtocol for S3Client {
    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let query = format!("list-type=2&max-keys=1&prefix={}", encode(&self.prefix));
            let request = self.site.http.client(&self.bucket_url).get(format!("{}?{query}", self.bucket_url));
            let listing = || async {
                match self.send_once(&request, None, &self.prefix).await {
                    // The store checks the signature before the permissions, so the login is valid.
                    Err(failure) if failure.code == ACCESS_DENIED => Ok(None),
                    answer => answer.map(Some),
                }
            };
            let Some(response) = repeating(listing).await? else {
                return Ok("the store accepts the access key, but denies listing the bucket: \
                           `fetch` cannot work, and write access was not tested"
                    .into());
            };
            self.site.http.xml(response, "ListBucketResult", |_| Ok(())).await?;
            Ok("the store accepts the access key, and the bucket can be listed".into())
        })
    }

    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move {
            let mut entries = FolderEntries::default();
            let mut token = None;
            for _ in 0..PAGES_MAX {
                token = self.page(folder, token.as_deref(), &mut entries).await?;
                check_count(entries.count())?;
                if token.is_none() {
                    return Ok(entries);
                }
            }
            Err(SiteError::Failed(format!(
                "the listing has more than {PAGES_MAX} pages; remove old objects and versions"
            )))
        })
    }

    fn stat<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move {
            let response = self.head(path).await?;
            Ok(Some(RemoteFile {
                path: path.into(),
                length: header(&response, "content-length").parse().map_err(|_| SiteError::malformed("S3"))?,
                modified_ms: date_ms(header(&response, "last-modified")),
                version: version(header(&response, "etag")),
            }))
        })
    }

    fn writer_sign<'a>(&'a self, file: &'a RemoteFile) -> BoxFuture<'a, Result<WriterSign>> {
        Box::pin(
            async move { if file.length > 0 { Ok(WriterSign::Absent) } else { self.sign_of_empty_object(file).await } },
        )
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
            // A gateway answers HEAD with 404 for more reasons than a missing object, so DELETE is sent in any case.
            self.remove_version(path, &self.etag(path).await?.unwrap_or_default()).await
        })
    }
}
