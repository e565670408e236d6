//! Uploads to S3. Objects appear atomically, so no temporary name is needed. A large file is staged as parts; a small one needs no staging.

use std::collections::VecDeque;

use base64::prelude::{BASE64_STANDARD, Engine};
use parking_lot::Mutex;
use reqwest::{Method, RequestBuilder, Response};

use super::S3Client;
use super::requests::{ACCESS_DENIED, StoreResult, repeating};
use crate::error::{Result, SiteError, found, printable};
use crate::http::{SHA256_METADATA, copy_of, encode, header, is_web_page};
use crate::names::tag;
use crate::payload::{Payload, PayloadReader};
use crate::xml::token_of;
use crate::{Delivery, HashAlgorithm, Source};

/// The size of a part. One part is held in memory at a time. Files above 78 GiB need larger parts.
const PART_BYTES: u64 = 8 * 1024 * 1024;
const PARTS_MAX: u64 = 10_000;
/// The maximum number of remembered uploads. Beyond that, the oldest is dropped and left for the bucket's lifecycle rule to clean up.
const UNFINISHED_MAX: usize = 256;
const DELIVERY_METADATA: &str = "x-amz-meta-flotilla-delivery";

#[derive(Debug, Clone)]
pub(crate) struct MultipartUpload {
    pub(super) id: String,
    /// The checksum and the ETag of each stored part.
    pub(super) parts: Vec<(Vec<u8>, String)>,
    /// Whether completion was requested but its outcome is unknown.
    pub(super) is_in_doubt: bool,
}

impl MultipartUpload {
    /// The body of the request that completes the upload.
    pub(super) fn list_of_parts(&self) -> String {
        let mut body = String::from("<CompleteMultipartUpload>");
        for (number, (_, etag)) in (1..).zip(&self.parts) {
            let etag = etag.replace('&', "&amp;").replace('<', "&lt;");
            body += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        body + "</CompleteMultipartUpload>"
    }
}

/// Uploads that a later attempt on this node can resume. The store's own list does not show which delivery started an upload.
#[derive(Default)]
pub(crate) struct UnfinishedUploads(Mutex<VecDeque<(String, MultipartUpload)>>);

impl UnfinishedUploads {
    fn key(delivery: &Delivery) -> String {
        tag(delivery) + &BASE64_STANDARD.encode(delivery.hash.0)
    }

    pub(super) fn get(&self, delivery: &Delivery) -> Option<MultipartUpload> {
        let wanted = Self::key(delivery);
        self.0.lock().iter().find(|(key, _)| *key == wanted).map(|(_, upload)| upload.clone())
    }

    pub(super) fn forget(&self, delivery: &Delivery) {
        let unwanted = Self::key(delivery);
        self.0.lock().retain(|(key, _)| *key != unwanted);
    }

    pub(super) fn keep(&self, delivery: &Delivery, upload: &MultipartUpload) {
        self.forget(delivery);
        let mut uploads = self.0.lock();
        uploads.push_front((Self::key(delivery), upload.clone()));
        uploads.truncate(UNFINISHED_MAX);
    }
}

/// Readers compare an object with the SHA-256 in its metadata, so another hash needs another name.
fn hash_metadata(delivery: &Delivery) -> &'static str {
    match delivery.hash.algorithm() {
        HashAlgorithm::Sha256 => SHA256_METADATA,
        HashAlgorithm::Blake3 => "x-amz-meta-flotilla-blake3",
    }
}

/// Whether an object's headers show that this delivery wrote it.
pub(super) fn describes(head: &Response, delivery: &Delivery) -> bool {
    header(head, DELIVERY_METADATA) == tag(delivery)
        && header(head, hash_metadata(delivery)) == BASE64_STANDARD.encode(delivery.hash.0)
}

impl S3Client {
    /// Uploads the parts of a large file.
    pub(crate) async fn stage(&self, delivery: &Delivery, source: &dyn Source) -> Result<Option<MultipartUpload>> {
        if delivery.length <= PART_BYTES {
            return Ok(None);
        }
        let mut upload = match self.site.uploads.get(delivery) {
            // Even if this upload has finished in the meantime, a new one could deliver a second copy.
            Some(upload) if upload.is_in_doubt => return Ok(Some(upload)),
            earlier => self.resume_or_begin(delivery, earlier).await?,
        };
        self.site.uploads.keep(delivery, &upload);
        match self.send_parts(delivery, &mut upload, source).await {
            Err(SiteError::Missing(_)) => {
                self.site.uploads.forget(delivery);
                Err(SiteError::Failed(format!("the store has aborted the upload of {:?}", delivery.path)))
            }
            Err(error) if !error.is_retryable() => {
                self.abort(delivery, &upload).await;
                Err(error)
            }
            sent => sent.map(|()| Some(upload)),
        }
    }

    /// A request that creates a delivery's object, or starts its multipart upload.
    pub(super) fn new_object(&self, method: Method, delivery: &Delivery, query: &str) -> RequestBuilder {
        self.with_encryption(self.request(method, &delivery.path, query))
            .header("content-type", "application/octet-stream")
            .header(DELIVERY_METADATA, tag(delivery))
            .header(hash_metadata(delivery), BASE64_STANDARD.encode(delivery.hash.0))
    }

    /// Only requests that create an object may carry these headers.
    pub(super) fn with_encryption(&self, request: RequestBuilder) -> RequestBuilder {
        let settings = &self.site.config.settings;
        let key = settings.kms_key.as_deref();
        let chosen = settings.encryption.as_deref();
        let headers = [
            ("x-amz-server-side-encryption", chosen.or(key.and(Some("aws:kms")))),
            ("x-amz-server-side-encryption-aws-kms-key-id", key),
        ];
        let given = headers.into_iter().filter_map(|(name, value)| Some((name, value?)));
        given.fold(request, |request, (name, value)| request.header(name, value))
    }

    /// Adds advice on encryption, since a denied upload does not say which rule of the bucket policy denied it.
    pub(super) fn advising_on_encryption(&self, error: SiteError) -> SiteError {
        if !error.to_string().contains(ACCESS_DENIED) {
            return error;
        }
        error.advising(match self.site.config.settings.kms_key {
            Some(_) => "an upload with `kms_key` also needs permission to use that key",
            None => "if the bucket requires encryption, set `kms_key` or `encryption`",
        })
    }

    pub(super) fn upload_request(
        &self,
        method: Method,
        path: &str,
        upload: &MultipartUpload,
        query: &str,
    ) -> RequestBuilder {
        self.request(method, path, &format!("?{query}uploadId={}", encode(&upload.id)))
    }

    pub(super) async fn is_open(&self, path: &str, upload: &MultipartUpload) -> Result<bool> {
        Ok(found(self.send(self.upload_request(Method::GET, path, upload, "max-parts=1&"), path).await)?.is_some())
    }

    async fn resume_or_begin(&self, delivery: &Delivery, earlier: Option<MultipartUpload>) -> Result<MultipartUpload> {
        let path = &delivery.path;
        if let Some(upload) = earlier {
            match self.is_open(path, &upload).await {
                // Without permission to check, the next request will show whether the upload is open.
                Ok(true) | Err(SiteError::Refused(_)) => return Ok(upload),
                Ok(false) => self.site.uploads.forget(delivery),
                Err(error) => return Err(error),
            }
        }
        let request = self.new_object(Method::POST, delivery, "?uploads=").header("content-length", 0);
        let response = self.send(request, path).await.map_err(|error| self.advising_on_encryption(error))?;
        let id =
            self.site.http.xml(response, "InitiateMultipartUploadResult", |root| token_of(root, "UploadId")).await?;
        Ok(MultipartUpload { id, parts: Vec::new(), is_in_doubt: false })
    }

    /// Reads the whole source so that its checksum is verified, and sends the parts that the store lacks.
    async fn send_parts(&self, delivery: &Delivery, upload: &mut MultipartUpload, source: &dyn Source) -> Result<()> {
        let path = &delivery.path;
        let part_bytes = PART_BYTES.max(delivery.length.div_ceil(PARTS_MAX));
        let mut reader = PayloadReader::new(delivery, source).await?;
        for (index, offset) in (0..delivery.length).step_by(part_bytes as usize).enumerate() {
            let part = reader.next(part_bytes.min(delivery.length - offset)).await?;
            if upload.parts.get(index).is_some_and(|(stored, _)| *stored == part.sha256) {
                continue;
            }
            upload.parts.truncate(index);
            let request = self.upload_request(Method::PUT, path, upload, &format!("partNumber={}&", index + 1));
            let response = repeating(|| self.put(&request, path, &part, source)).await?;
            upload.parts.push((part.sha256, printable(header(&response, "etag"))));
            self.site.uploads.keep(delivery, upload);
        }
        Ok(())
    }

    pub(super) async fn put(
        &self,
        request: &RequestBuilder,
        path: &str,
        payload: &Payload,
        source: &dyn Source,
    ) -> StoreResult<Response> {
        let signed = self.sign(copy_of(request)?.header("content-md5", &payload.md5), Some(&payload.sha256))?;
        let response = payload.send(&self.site, signed, source).await?;
        let response = self.accepted(response, path).await?;
        if header(&response, "etag").is_empty() || is_web_page(&response) {
            let why =
                format!("the answer to the upload of {path:?} has no ETag or is a web page, so it proves nothing");
            return Err(SiteError::Interrupted(why).into());
        }
        Ok(response)
    }

    pub(super) async fn abort(&self, delivery: &Delivery, upload: &MultipartUpload) {
        self.site.uploads.forget(delivery);
        // If this fails, the bucket's lifecycle rule has to clean up the parts.
        let _ = self.send(self.upload_request(Method::DELETE, &delivery.path, upload, ""), &delivery.path).await;
    }
}
