//! The parts in which a file goes to S3 or Azure.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use md5::{Digest, Md5};
use reqwest::{RequestBuilder, Response};
use ring::digest::{Context, SHA256};

use crate::error::{Result, SiteError};
use crate::site::SiteContext;
use crate::throttle::{Pieces, contents, reporting, signalling};
use crate::{Delivery, Source};

/// The body of one request. It is held in memory, since its checksums must be sent first.
pub(crate) struct Payload {
    pub pieces: Vec<Bytes>,
    pub length: u64,
    /// Empty unless the reader computes it.
    pub sha256: Vec<u8>,
    /// Object Lock requires a checksum header, and MD5 is the one that all stores support.
    pub md5: String,
}

/// Splits a source into payloads.
pub(crate) struct PayloadReader<'a> {
    source: &'a dyn Source,
    pieces: Pieces,
    rest: Bytes,
    /// S3 signs the SHA-256 of each request.
    pub computes_sha256: bool,
}

impl<'a> PayloadReader<'a> {
    pub(crate) async fn new(delivery: &Delivery, source: &'a dyn Source) -> Result<Self> {
        Ok(Self { source, pieces: contents(source, delivery, 0).await?, rest: Bytes::new(), computes_sha256: true })
    }

    pub(crate) async fn next(&mut self, length: u64) -> Result<Payload> {
        let mut pieces = Vec::new();
        let mut missing = length as usize;
        let mut sha256 = self.computes_sha256.then(|| Context::new(&SHA256));
        let mut md5 = Md5::new();
        while missing > 0 {
            if self.rest.is_empty() {
                let next = self.pieces.try_next().await?;
                self.rest = next.ok_or_else(|| SiteError::Source("the file ended early".into()))?;
                self.source.advanced();
            }
            let piece = self.rest.split_to(missing.min(self.rest.len()));
            missing -= piece.len();
            sha256.iter_mut().for_each(|hash| hash.update(&piece));
            md5.update(&piece);
            pieces.push(piece);
        }
        let sha256 = sha256.map(|hash| hash.finish().as_ref().to_vec()).unwrap_or_default();
        let md5 = BASE64_STANDARD.encode(md5.finalize());
        Ok(Payload { pieces, length, sha256, md5 })
    }
}

impl Payload {
    /// Sends the payload within the site's rate, and reports the progress.
    pub(crate) async fn send(
        &self,
        site: &SiteContext,
        request: RequestBuilder,
        source: &dyn Source,
    ) -> Result<Response> {
        let (pieces, signal) = signalling(site.pacer.pace(stream::iter(self.pieces.clone()).map(Ok).boxed()));
        reporting(source, &signal, site.http.upload(request, self.length, pieces)).await
    }
}
