//! Uploads to S3. Objects appear whole, so no temporary name is needed: the commit is one PUT, or the completion of staged parts.

use std::collections::VecDeque;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use reqwest::{Method, RequestBuilder, Response};
use ring::digest::{Context, SHA256, digest};

use super::S3Client;
use crate::error::{Result, SiteError, found, printable};
use crate::flow::{Pieces, contents, reporting, signalling};
use crate::http::{SHA256_METADATA, encode, header};
use crate::names::tag;
use crate::xml::token_of;
use crate::{Delivery, Source};

/// Size of a part, of which one is in memory. Files above 78 GiB need larger ones.
const PART_BYTES: u64 = 8 * 1024 * 1024;
const PARTS_MAX: u64 = 10_000;
/// Most remembered uploads; the oldest is then left to the lifecycle rule of the bucket.
const UNFINISHED_MAX: usize = 256;
const DELIVERY_METADATA: &str = "x-amz-meta-flotilla-delivery";

#[derive(Debug, Clone)]
pub(crate) struct MultipartUpload {
    id: String,
    /// The checksum and the ETag of each stored part.
    parts: Vec<(Vec<u8>, String)>,
}

/// Uploads that a later try on this node can resume. The store's own list does not show which delivery began an upload.
#[derive(Default)]
pub(crate) struct UnfinishedUploads(Mutex<VecDeque<(String, MultipartUpload)>>);

impl UnfinishedUploads {
    fn key(delivery: &Delivery) -> String {
        tag(delivery) + &BASE64_STANDARD.encode(delivery.sha256)
    }

    fn take(&self, delivery: &Delivery) -> Option<MultipartUpload> {
        let (wanted, mut uploads) = (Self::key(delivery), self.0.lock());
        let index = uploads.iter().position(|(key, _)| *key == wanted)?;
        uploads.remove(index).map(|(_, upload)| upload)
    }

    fn keep(&self, delivery: &Delivery, upload: &MultipartUpload) {
        self.take(delivery);
        let mut uploads = self.0.lock();
        uploads.push_front((Self::key(delivery), upload.clone()));
        uploads.truncate(UNFINISHED_MAX);
    }
}

fn with_metadata(request: RequestBuilder, delivery: &Delivery) -> RequestBuilder {
    request
        .header("content-type", "application/octet-stream")
        .header(DELIVERY_METADATA, tag(delivery))
        .header(SHA256_METADATA, BASE64_STANDARD.encode(delivery.sha256))
}

fn with_condition(request: RequestBuilder, delivery: &Delivery) -> RequestBuilder {
    if delivery.replaces { request } else { request.header("if-none-match", "*") }
}

impl S3Client {
    /// Uploads the parts of a large file.
    pub(crate) async fn stage(&self, delivery: &Delivery, source: &dyn Source) -> Result<Option<MultipartUpload>> {
        if delivery.length <= PART_BYTES {
            return Ok(None);
        }
        let mut upload = self.resume_or_begin(delivery).await?;
        self.site.uploads.keep(delivery, &upload);
        match self.send_parts(delivery, &mut upload, source).await {
            Err(error) if !error.is_retryable() => {
                self.abort(delivery, &upload).await;
                Err(error)
            }
            sent => sent.map(|()| Some(upload)),
        }
    }

    pub(crate) async fn commit(
        &self,
        delivery: &Delivery,
        upload: Option<MultipartUpload>,
        source: &dyn Source,
    ) -> Result<()> {
        let Some(upload) = upload else {
            let request = with_metadata(self.request(Method::PUT, &delivery.path, ""), delivery);
            let request = self.sign(with_condition(request, delivery), Some(&delivery.sha256))?;
            let pieces = contents(source, delivery, 0).await?;
            return self.put(request, &delivery.path, delivery.length, pieces, source).await.map(drop);
        };
        let completed = self.complete(delivery, &upload).await;
        match &completed {
            Ok(()) => drop(self.site.uploads.take(delivery)),
            Err(error) if error.is_retryable() => {}
            Err(_) => self.abort(delivery, &upload).await,
        }
        completed
    }

    /// Tells whether the object exists and was written by this delivery.
    pub(crate) async fn holds(&self, delivery: &Delivery) -> Result<bool> {
        let response = found(self.send(self.request(Method::HEAD, &delivery.path, ""), &delivery.path).await)?;
        Ok(response.is_some_and(|response| header(&response, DELIVERY_METADATA) == tag(delivery)))
    }

    fn upload_request(&self, method: Method, path: &str, upload: &MultipartUpload, query: &str) -> RequestBuilder {
        self.request(method, path, &format!("?{query}uploadId={}", encode(&upload.id)))
    }

    async fn resume_or_begin(&self, delivery: &Delivery) -> Result<MultipartUpload> {
        let path = &delivery.path;
        if let Some(upload) = self.site.uploads.take(delivery) {
            self.site.uploads.keep(delivery, &upload);
            match self.send(self.upload_request(Method::GET, path, &upload, "max-parts=1&"), path).await {
                Err(error) if !error.is_retryable() => self.abort(delivery, &upload).await,
                exists => return exists.map(|_| upload),
            }
        }
        let request = with_metadata(self.request(Method::POST, path, "?uploads="), delivery);
        let response = self.send(request.header("content-length", 0), path).await?;
        let id =
            self.site.http.xml(response, "InitiateMultipartUploadResult", |root| token_of(root, "UploadId")).await?;
        Ok(MultipartUpload { id, parts: Vec::new() })
    }

    /// Reads the whole source, so that its checksum is compared, and sends the parts that the store lacks.
    async fn send_parts(&self, delivery: &Delivery, upload: &mut MultipartUpload, source: &dyn Source) -> Result<()> {
        let part_bytes = PART_BYTES.max(delivery.length.div_ceil(PARTS_MAX));
        let (mut pieces, mut rest) = (contents(source, delivery, 0).await?, Bytes::new());
        for (index, offset) in (0..delivery.length).step_by(part_bytes as usize).enumerate() {
            let length = part_bytes.min(delivery.length - offset);
            let (mut part, mut hash, mut missing) = (Vec::new(), Context::new(&SHA256), length as usize);
            while missing > 0 {
                if rest.is_empty() {
                    rest = pieces.try_next().await?.ok_or_else(|| SiteError::Source("the file ended early".into()))?;
                    source.advanced();
                }
                let piece = rest.split_to(missing.min(rest.len()));
                missing -= piece.len();
                hash.update(&piece);
                part.push(Ok(piece));
            }
            let sha256 = hash.finish().as_ref().to_vec();
            if upload.parts.get(index).is_some_and(|(stored, _)| *stored == sha256) {
                continue;
            }
            upload.parts.truncate(index);
            let request =
                self.upload_request(Method::PUT, &delivery.path, upload, &format!("partNumber={}&", index + 1));
            let request = self.sign(request, Some(&sha256))?;
            let response = self.put(request, &delivery.path, length, stream::iter(part).boxed(), source).await?;
            upload.parts.push((sha256, printable(header(&response, "etag"))));
            self.site.uploads.keep(delivery, upload);
        }
        Ok(())
    }

    async fn put(
        &self,
        signed: RequestBuilder,
        path: &str,
        length: u64,
        pieces: Pieces,
        source: &dyn Source,
    ) -> Result<Response> {
        let (pieces, signal) = signalling(self.site.pacer.pace(pieces));
        self.accepted(reporting(source, &signal, self.site.http.upload(signed, length, pieces)).await?, path).await
    }

    async fn complete(&self, delivery: &Delivery, upload: &MultipartUpload) -> Result<()> {
        let mut body = String::from("<CompleteMultipartUpload>");
        for (number, (_, etag)) in (1..).zip(&upload.parts) {
            let etag = etag.replace('&', "&amp;").replace('<', "&lt;");
            body += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        body += "</CompleteMultipartUpload>";
        let request = with_condition(self.upload_request(Method::POST, &delivery.path, upload, ""), delivery);
        let request = self.sign(request, Some(digest(&SHA256, body.as_bytes()).as_ref()))?;
        let response = self.accepted(self.site.http.send(request.body(body)).await?, &delivery.path).await?;
        // The status is sent before the work is done; only the body shows success.
        self.site.http.xml(response, "CompleteMultipartUploadResult", |_| Ok(())).await
    }

    async fn abort(&self, delivery: &Delivery, upload: &MultipartUpload) {
        self.site.uploads.take(delivery);
        // A failure leaves the parts to the lifecycle rule of the bucket.
        let _ = self.send(self.upload_request(Method::DELETE, &delivery.path, upload, ""), &delivery.path).await;
    }
}
