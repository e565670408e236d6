//! Reads file contents for a backup, from this node's disk or another node's.

use async_trait::async_trait;
use flotilla_files::{BlobDigest, ByteRange, Files, ReadRequest};
use flotilla_rest::{ContentSource, ContentStream, WantedContent};
use futures::{StreamExt, TryStreamExt};

pub(super) struct Contents(pub(super) Files);

#[async_trait]
impl ContentSource for Contents {
    async fn open(&self, content: &WantedContent) -> Result<ContentStream, String> {
        let request = ReadRequest {
            blob: content.id,
            digest: BlobDigest { sha256: content.sha256, length: content.length },
            range: ByteRange { start: content.from, end: None },
            holders: content.holders.clone(),
        };
        let download = self.0.read(request).await.map_err(|error| error.to_string())?;
        Ok(download.chunks.map_err(std::io::Error::other).boxed())
    }
}
