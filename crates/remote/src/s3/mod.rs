//! S3, with static credentials only.
//!
//! `object_store` signs the requests. Its client is not used: one key such as `a//b` fails a whole listing, a multipart upload
//! cannot be completed on the condition that the key is free, and uploads show no progress for rate limit and timeout.

mod upload;

use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::{HttpRequest, HttpRequestBody};
use percent_encoding::percent_decode_str;
use reqwest::{Method, RequestBuilder, Response};
use roxmltree::Node;
use zeroize::Zeroize;

pub(crate) use self::upload::{MultipartUpload, UnfinishedUploads};
use crate::RemoteFile;
use crate::error::{Result, SiteError, printable};
use crate::http::{date_ms, encode, encode_path, explain, from_offset, header, status_error, with_range};
use crate::names::PATH_BYTES_MAX;
use crate::protocol::{FolderEntries, Incoming, SiteProtocol, check_count};
use crate::site::SiteContext;
use crate::xml::{children, text_of, token_of};

const PAGE_KEYS: usize = 1000;
/// Most pages of one listing. Stores may return pages with few keys or none.
const PAGES_MAX: usize = 2000;

pub(crate) struct S3Client {
    site: Arc<SiteContext>,
    bucket: String,
    bucket_url: String,
    /// Empty, or with a slash at its end.
    prefix: String,
    region: String,
    credential: AwsCredential,
}

impl Drop for S3Client {
    fn drop(&mut self) {
        self.credential.secret_key.zeroize();
    }
}

impl S3Client {
    pub(crate) fn new(site: Arc<SiteContext>, bucket: &str, prefix: &str) -> Result<Self> {
        let (settings, secret) = (&site.config.settings, site.config.secret.trim());
        if secret.is_empty() {
            return Err(SiteError::Invalid("S3 needs the secret access key as the secret of the site".into()));
        }
        let region = settings.region.clone().unwrap_or_else(|| "us-east-1".into());
        let bucket_url = match &settings.endpoint {
            Some(endpoint) => format!("{}/{bucket}", endpoint.trim_end_matches('/')),
            // Amazon's wildcard certificate does not cover names with dots.
            None if bucket.contains(['.', '_']) => format!("https://s3.{region}.amazonaws.com/{bucket}"),
            None => format!("https://{bucket}.s3.{region}.amazonaws.com"),
        };
        let credential = AwsCredential { key_id: site.user().into(), secret_key: secret.into(), token: None };
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        Ok(Self { site, bucket: bucket.into(), bucket_url, prefix, region, credential })
    }

    fn request(&self, method: Method, path: &str, query: &str) -> RequestBuilder {
        let key = encode_path(&format!("{}{path}", self.prefix));
        self.site.http.client.request(method, format!("{}/{key}{query}", self.bucket_url))
    }

    /// Signs a request together with the checksum of its body, which the store compares.
    fn sign(&self, request: RequestBuilder, body_sha256: Option<&[u8]>) -> Result<RequestBuilder> {
        let unsignable = || SiteError::Invalid("cannot sign the request; check `endpoint` and the path".into());
        let mut request = request.build().map_err(explain)?;
        let mut head = HttpRequest::new(HttpRequestBody::empty());
        *head.method_mut() = request.method().clone();
        *head.uri_mut() = request.url().as_str().parse().map_err(|_| unsignable())?;
        std::mem::swap(head.headers_mut(), request.headers_mut());
        let authorizer = AwsAuthorizer::new(&self.credential, "s3", &self.region);
        authorizer.try_authorize(&mut head, body_sha256).map_err(|_| unsignable())?;
        std::mem::swap(head.headers_mut(), request.headers_mut());
        Ok(RequestBuilder::from_parts(self.site.http.client.clone(), request))
    }

    async fn send(&self, request: RequestBuilder, path: &str) -> Result<Response> {
        self.accepted(self.site.http.send(self.sign(request, None)?).await?, path).await
    }

    async fn accepted(&self, response: Response, path: &str) -> Result<Response> {
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let code = self.site.http.xml(response, "Error", |root| Ok(printable(text_of(root, "Code")))).await;
        Err(match code.unwrap_or_default().as_str() {
            "" => status_error(status, path, ""),
            "NoSuchBucket" => SiteError::Refused("the bucket does not exist; check its name and `endpoint`".into()),
            "RequestTimeTooSkewed" => {
                SiteError::Failed("the clocks of node and store differ; set the node's clock".into())
            }
            code @ ("SlowDown" | "RequestTimeout") => SiteError::Failed(format!("the store answered {code}")),
            code => status_error(status, path, &format!(" ({code})")),
        })
    }

    /// Starts a download of the version that the file names, if it names one.
    async fn get(&self, request: RequestBuilder, file: &RemoteFile, offset: u64) -> Result<Incoming> {
        let response = self.send(request.header("x-amz-checksum-mode", "ENABLED"), &file.path).await?;
        if !file.version.is_empty() && version(header(&response, "etag")) != file.version {
            return Err(SiteError::Changed(file.path.clone()));
        }
        self.site.http.incoming(response, offset)
    }

    /// Copies an object within the store, which allows that up to 5 GiB, and removes the original.
    pub(crate) async fn move_object(&self, from: &str, to: &str) -> Result<()> {
        let source = encode_path(&format!("/{}/{}{from}", self.bucket, self.prefix));
        let request = self.request(Method::PUT, to, "").header("x-amz-copy-source", source);
        let response = self.send(request.header("content-length", 0), from).await?;
        // The status is sent before the work is done; only the body shows success.
        self.site.http.xml(response, "CopyObjectResult", |_| Ok(())).await?;
        self.remove(from).await
    }

    /// Adds one page of a listing, and returns the token of the next.
    async fn page(
        &self,
        folder: &str,
        most: usize,
        token: Option<&str>,
        entries: &mut FolderEntries,
    ) -> Result<Option<String>> {
        let prefix = if folder.is_empty() { self.prefix.clone() } else { format!("{}{folder}/", self.prefix) };
        let token = token.map(|token| format!("&continuation-token={}", encode(token))).unwrap_or_default();
        let query = format!("list-type=2&delimiter=%2F&encoding-type=url&max-keys={most}&prefix={}", encode(&prefix));
        let request = self.site.http.client.get(format!("{}?{query}{token}", self.bucket_url));
        let response = self.send(request, &prefix).await?;
        let (page, next) =
            self.site.http.xml(response, "ListBucketResult", move |root| read_page(root, &prefix)).await?;
        entries.files.extend(page.files);
        entries.folders.extend(page.folders);
        Ok(next)
    }
}

fn version(etag: &str) -> String {
    printable(etag.trim_matches('"'))
}

/// Returns the entries of a page, and the token of the next.
fn read_page(root: Node<'_, '_>, prefix: &str) -> Result<(FolderEntries, Option<String>)> {
    let mut entries = FolderEntries::default();
    let is_encoded = text_of(root, "EncodingType") == "url";
    let name_of = |key: &str| {
        let key = if is_encoded {
            percent_decode_str(&key.replace('+', " ")).decode_utf8().ok()?.into_owned()
        } else {
            key.to_owned()
        };
        key.strip_prefix(prefix).filter(|name| name.len() <= PATH_BYTES_MAX).map(str::to_owned)
    };
    entries.files.extend(children(root, "Contents").filter_map(|node| {
        let modified = text_of(node, "LastModified").parse::<jiff::Timestamp>().ok();
        Some(RemoteFile {
            path: name_of(text_of(node, "Key"))?,
            length: text_of(node, "Size").parse().ok()?,
            // Whole seconds, as in the answer to HEAD.
            modified_ms: modified.and_then(|time| u64::try_from(time.as_second() * 1000).ok()),
            version: version(text_of(node, "ETag")),
        })
    }));
    let folders = children(root, "CommonPrefixes").filter_map(|node| name_of(text_of(node, "Prefix")));
    entries.folders.extend(folders.map(|name| name.trim_end_matches('/').to_owned()));
    let next = (text_of(root, "IsTruncated") == "true").then(|| token_of(root, "NextContinuationToken"));
    Ok((entries, next.transpose()?))
}

#[async_trait]
impl SiteProtocol for S3Client {
    async fn probe(&self) -> Result<String> {
        self.page("", 1, None, &mut FolderEntries::default()).await?;
        Ok("the store accepts the access key, and the bucket can be listed".into())
    }

    async fn entries(&self, folder: &str) -> Result<FolderEntries> {
        let (mut entries, mut token) = (FolderEntries::default(), None);
        for _ in 0..PAGES_MAX {
            token = self.page(folder, PAGE_KEYS, token.as_deref(), &mut entries).await?;
            check_count(entries.files.len() + entries.folders.len())?;
            if token.is_none() {
                return Ok(entries);
            }
        }
        Err(SiteError::Failed(format!("the listing has more than {PAGES_MAX} pages; remove old objects and versions")))
    }

    async fn stat(&self, path: &str) -> Result<Option<RemoteFile>> {
        let response = self.send(self.request(Method::HEAD, path, ""), path).await?;
        Ok(Some(RemoteFile {
            path: path.into(),
            length: header(&response, "content-length").parse().map_err(|_| SiteError::malformed("S3"))?,
            modified_ms: date_ms(header(&response, "last-modified")),
            version: version(header(&response, "etag")),
        }))
    }

    async fn open(&self, file: &RemoteFile, range: Range<u64>) -> Result<Incoming> {
        self.get(with_range(self.request(Method::GET, &file.path, ""), file, &range), file, range.start).await
    }

    async fn open_to_end(&self, file: &RemoteFile, offset: u64) -> Result<Incoming> {
        self.get(from_offset(self.request(Method::GET, &file.path, ""), offset), file, offset).await
    }

    async fn remove(&self, path: &str) -> Result<()> {
        self.send(self.request(Method::DELETE, path, ""), path).await.map(drop)
    }
}
