//! Uploads to Azure. A large file is staged as uncommitted blocks, which no listing shows and which Azure discards after a week.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use futures::future::BoxFuture;
use futures::future::try_join;
use md5::{Digest, Md5};
use reqwest::{Method, RequestBuilder};
use ring::digest::{SHA256, digest};

use super::AzureClient;
use crate::error::{IN_USE, Result, SiteError, found, printable};
use crate::http::{encode, header, if_match};
use crate::names::tag;
use crate::payload::PayloadReader;
use crate::protocol::{ObjectSite, SiteProtocol, StagedParts};
use crate::throttle::within;
use crate::xml::{elements, text_of};
use crate::{CommitOutcome, Delivery, Source};

/// One block is sent while the next is read. Files above 390 GiB need larger blocks.
const BLOCK_BYTES: u64 = 8 << 20;
const BLOCKS_MAX: u64 = 50_000;
const DELIVERY_METADATA: &str = "x-ms-meta-flotilladelivery";
const COPY_POLL: Duration = Duration::from_millis(500);

fn mark(delivery: &Delivery) -> String {
    format!("{}-{}", tag(delivery), hex::encode(delivery.hash.0))
}

async fn reader<'a>(delivery: &Delivery, source: &'a dyn Source) -> Result<PayloadReader<'a>> {
    let mut reader = PayloadReader::new(delivery, source).await?;
    reader.computes_sha256 = false;
    Ok(reader)
}

fn check_name(path: &str) -> Result<()> {
    if path.split('/').any(|name| name.ends_with('.')) {
        return Err(SiteError::Invalid(format!(
            "Azure may drop the dot at the end of a name in {path:?}; choose another name"
        )));
    }
    Ok(())
}

impl AzureClient {
    /// Aborts a pending copy, and deletes the empty blob that Azure keeps. Azure refuses the abort if the blob is no longer that copy.
    async fn cancel_copy(&self, path: &str, copy_id: &str) -> Result<()> {
        let request = self.request(Method::PUT, path, &format!("comp=copy&copyid={}", encode(copy_id)));
        self.send(request.header("content-length", 0).header("x-ms-copy-action", "abort"), path).await?;
        match self.stat(path).await? {
            Some(blob) if blob.length == 0 => self.remove_version(path, &blob.version).await,
            _ => Ok(()),
        }
    }

    /// The blocks of an unfinished upload, such as an earlier attempt on any node.
    pub(super) async fn uncommitted_blocks(&self, path: &str) -> Result<BTreeSet<String>> {
        let response =
            self.send(self.request(Method::GET, path, "comp=blocklist&blocklisttype=uncommitted"), path).await?;
        self.site
            .http
            .xml(response, "BlockList", |root| {
                let blocks = elements(root, "UncommittedBlocks").flat_map(|list| elements(list, "Block"));
                Ok(blocks.map(|block| printable(text_of(block, "Name"))).collect())
            })
            .await
    }

    /// A delayed commit must not replace a blob that is newer than the delivery.
    async fn conditional(&self, request: RequestBuilder, delivery: &Delivery) -> Result<RequestBuilder> {
        let present = if delivery.replaces { found(self.stat(&delivery.path).await) } else { Ok(None) };
        match present.map(Option::flatten) {
            Ok(None) => Ok(request.header("if-none-match", "*")),
            Ok(Some(file)) => Ok(if_match(request, &file.version)),
            Err(SiteError::Refused(_)) => Ok(request),
            Err(SiteError::Interrupted(why)) => Err(SiteError::NotOpened(why)),
            Err(error) => Err(error),
        }
    }
}

impl ObjectSite for AzureClient {
    fn stage_parts<'a>(&'a self, delivery: &'a Delivery, source: &'a dyn Source) -> BoxFuture<'a, Result<StagedParts>> {
        Box::pin(async move {
            let path = &delivery.path;
            let block_bytes = BLOCK_BYTES.max(delivery.length.div_ceil(BLOCKS_MAX));
            check_name(path)?;
            if delivery.length <= BLOCK_BYTES {
                return Ok(StagedParts::Nothing);
            }
            let stored = self.uncommitted_blocks(path).await.unwrap_or_default();
            let mut reader = reader(delivery, source).await?;
            let mut block = reader.next(block_bytes).await?;
            let mut unread = delivery.length;
            let mut ids = Vec::new();
            let mut whole = Md5::new();
            while block.length > 0 {
                block.pieces.iter().for_each(|piece| whole.update(piece));
                unread -= block.length;
                // The id covers the bytes, so a block from a damaged copy is never reused. Its 64 digits are valid base64.
                let id =
                    hex::encode(digest(&SHA256, format!("{} {} {}", mark(delivery), ids.len(), block.md5).as_bytes()));
                let sending = async {
                    if !stored.contains(&id) {
                        let request = self.request(Method::PUT, path, &format!("comp=block&blockid={id}"));
                        self.exchange(&request, Some((&block, source)), path, true).await?;
                    }
                    Ok(())
                };
                block = try_join(sending, reader.next(block_bytes.min(unread))).await?.1;
                ids.push(id);
            }
            Ok(StagedParts::Blocks { ids, md5: BASE64_STANDARD.encode(whole.finalize()) })
        })
    }

    fn commit_parts<'a>(
        &'a self,
        delivery: &'a Delivery,
        parts: StagedParts,
        source: &'a dyn Source,
    ) -> BoxFuture<'a, Result<Option<String>>> {
        Box::pin(async move {
            let path = &delivery.path;
            let (request, payload) = if let StagedParts::Blocks { ids, md5 } = parts {
                let blocks: String = ids.iter().map(|id| format!("<Uncommitted>{id}</Uncommitted>")).collect();
                let list = format!("<?xml version=\"1.0\" encoding=\"utf-8\"?><BlockList>{blocks}</BlockList>");
                (
                    self.request(Method::PUT, path, "comp=blocklist")
                        .header("content-type", "application/xml")
                        .header("x-ms-blob-content-md5", md5)
                        .body(list),
                    None,
                )
            } else {
                let payload = reader(delivery, source).await?.next(delivery.length).await?;
                (self.request(Method::PUT, path, "").header("x-ms-blob-type", "BlockBlob"), Some(payload))
            };
            let request = request
                .header("x-ms-blob-content-type", "application/octet-stream")
                .header(DELIVERY_METADATA, mark(delivery));
            let request = self.conditional(request, delivery).await?;
            match self.exchange(&request, payload.as_ref().map(|payload| (payload, source)), path, false).await {
                Err(SiteError::Exists(_) | SiteError::Missing(_)) if delivery.replaces => {
                    Err(SiteError::Failed(format!("{path:?} changed while it was being replaced")))
                }
                // Blocks are committed at most once. A failure of the repetition says nothing about the first request.
                Err(lost @ SiteError::Interrupted(_)) if payload.is_none() => {
                    self.send(request, path).await.map(|_| None).map_err(|_| lost)
                }
                committed => committed.map(|_| None),
            }
        })
    }

    fn outcome_of<'a>(&'a self, delivery: &'a Delivery) -> BoxFuture<'a, Result<CommitOutcome>> {
        Box::pin(async move {
            match self.head(&delivery.path).await {
                Ok(blob) if header(&blob, DELIVERY_METADATA) == mark(delivery) => Ok(CommitOutcome::Delivered),
                Ok(_) | Err(SiteError::Missing(_) | SiteError::Refused(_)) => Ok(CommitOutcome::Unknown),
                Err(error) => Err(error),
            }
        })
    }

    /// Azure may finish a copy in the background. The original stays until it has.
    fn move_file<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            check_name(to)?;
            let original = self.head(from).await?;
            if header(&original, "x-ms-lease-status") == "locked" {
                return Err(SiteError::Failed(format!("{from:?} has a lease{IN_USE}")));
            }
            let version = super::version(header(&original, "etag"));
            let request = self.request(Method::PUT, to, "").header("content-length", 0).header("if-none-match", "*");
            let request = request
                .header("x-ms-copy-source", self.url(from, ""))
                .header("x-ms-source-if-match", format!("\"{version}\""));
            let mut copy = self.exchange(&request, None, to, false).await?;
            let copy_id = header(&copy, "x-ms-copy-id").to_owned();
            let finishing = async {
                while header(&copy, "x-ms-copy-status") == "pending" {
                    tokio::time::sleep(COPY_POLL).await;
                    copy = self.head(to).await?;
                }
                Ok::<_, SiteError>(printable(header(&copy, "x-ms-copy-status")))
            };
            let Ok(status) = within(self.site.timeout, finishing).await else {
                let fate = match self.cancel_copy(to, &copy_id).await {
                    Ok(()) => "was cancelled:",
                    Err(_) => "the next attempt makes another: delete one of them, and",
                };
                return Err(SiteError::Failed(format!(
                    "the copy to {to:?} took too long, and {fate} raise the site's `timeout`"
                )));
            };
            match status?.as_str() {
                "success" => self.remove_version(from, &version).await,
                status => Err(SiteError::Failed(format!(
                    "the copy to {to:?} has the status {status:?}, so the original stays"
                ))),
            }
        })
    }
}
