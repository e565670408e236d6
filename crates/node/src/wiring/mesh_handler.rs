//! The mesh's handler, which serves requests from other nodes.
//!
//! The mesh starts listening before the components behind it are built. Until a component is set, its requests are refused with "the node
//! is starting".

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use flotilla_actors::ports::Heartbeat;
use flotilla_consensus::Consensus;
use flotilla_files::{BlobDigest, ByteRange, ChunkStream, FileService, Seal, StreamError};
use flotilla_mesh::{ChunkReader, ChunkWriter, Handler, PlainAnswer, PlainRequest, Refusal, TrafficClass};
use flotilla_model::{BlobId, NodeId};
use futures::StreamExt;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::state_stream;
use crate::operations::Operations;
use crate::replication::Replication;
use crate::succession::Succession;

/// The first byte of a request on the control connection selects its handler.
pub(super) const CONSENSUS: u8 = 1;
pub(super) const REMOVE_BLOB: u8 = 2;
/// Followed by JSON: see [`flotilla_api::nodes`].
pub(super) const OPERATION: u8 = 3;
pub(super) const VERIFY_BLOBS: u8 = 4;
pub(super) const DISK_SIZE: u8 = 5;
/// The first header byte of a request for many small blobs. Their ids follow.
pub(super) const BLOB_BATCH: u8 = 17;
/// The first byte of a stream's header.
const FORMAT_VERSION: u8 = 1;

pub(super) const CODE_STARTING: u16 = 503;
pub(super) const CODE_MALFORMED: u16 = 400;
const CODE_NOT_FOUND: u16 = 404;
pub(super) const CODE_FAILED: u16 = 500;

/// The header of a bulk stream that uploads a blob.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct PutHeader {
    pub(super) blob: BlobId,
    pub(super) length: Option<u64>,
    /// The stream ends with a [`Seal`].
    pub(super) is_sealed: bool,
}

/// The header of a bulk stream that downloads a blob.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct GetHeader {
    pub(super) blob: BlobId,
    pub(super) range: ByteRange,
}

/// A callback for each received heartbeat; it never blocks.
pub(crate) type HeartbeatSink = Box<dyn Fn(NodeId, Heartbeat) + Send + Sync>;

/// The components that handle requests. Each is set once it has been built.
#[derive(Default)]
pub(crate) struct MeshHandler {
    pub(crate) consensus: OnceLock<Consensus>,
    pub(crate) files: OnceLock<FileService>,
    pub(crate) replication: OnceLock<Arc<Replication>>,
    pub(crate) heartbeats: OnceLock<HeartbeatSink>,
    pub(crate) operations: OnceLock<Arc<Operations>>,
    pub(crate) succession: OnceLock<Arc<Succession>>,
}

fn starting() -> Refusal {
    Refusal::new(CODE_STARTING, "the node is starting")
}

fn malformed(what: &str) -> Refusal {
    Refusal::new(CODE_MALFORMED, format!("{what} cannot be read"))
}

/// Encodes with named fields, for peers that may run a different version.
pub(super) fn encode_json(value: &impl Serialize) -> Result<Bytes, serde_json::Error> {
    serde_json::to_vec(value).map(Bytes::from)
}

/// Encodes a value, prefixed with the format version.
pub(super) fn encode(value: &impl Serialize) -> Result<Bytes, flotilla_model::PositionalWriteError> {
    postcard::serialize_with_flavor(value, vec![FORMAT_VERSION]).map(Bytes::from)
}

/// Decodes the output of [`encode`].
pub(super) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8], what: &str) -> Result<T, Refusal> {
    match bytes.split_first() {
        Some((&FORMAT_VERSION, body)) => postcard::from_bytes(body).map_err(|_| malformed(what)),
        _ => Err(malformed(what)),
    }
}

impl Handler for MeshHandler {
    fn request(&self, from: NodeId, class: TrafficClass, body: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            match class {
                TrafficClass::Raft => {
                    let consensus = self.consensus.get().ok_or_else(starting)?;
                    Ok(consensus.handle(from, flotilla_consensus::TrafficClass::Raft, body).await)
                }
                TrafficClass::Control => self.control(from, body).await,
                TrafficClass::Liveness => {
                    let heartbeat = flotilla_actor_ports::decode_heartbeat(&body)?;
                    let sink = self.heartbeats.get().ok_or_else(starting)?;
                    sink(from, heartbeat);
                    Ok(Bytes::new())
                }
                TrafficClass::Bulk => Err(malformed("a request on the bulk lane")),
            }
        })
    }

    fn plain_request(&self, request: PlainRequest) -> BoxFuture<'_, Option<PlainAnswer>> {
        Box::pin(async move { Some(self.succession.get()?.answer(request).await) })
    }

    fn upload<'a>(
        &'a self,
        _from: NodeId,
        header: Bytes,
        chunks: &'a mut ChunkReader,
    ) -> BoxFuture<'a, Result<Bytes, Refusal>> {
        Box::pin(async move {
            let files = self.files.get().ok_or_else(starting)?;
            let header = decode::<PutHeader>(&header, "the header of the blob")?;
            let (sealed, seal) = oneshot::channel();
            // The stream ends without an error only if the sender has marked it as complete.
            let stream = futures::stream::unfold(Some((chunks, sealed)), |rest| async move {
                let (chunks, sealed) = rest?;
                match chunks.next().await {
                    Ok(Some(chunk)) => Some((Ok(chunk), Some((chunks, sealed)))),
                    Ok(None) => {
                        // Without a readable seal the channel closes, and the copy is refused.
                        let _ = decode(chunks.trailer(), "the seal").map(|seal: Seal| sealed.send(seal));
                        None
                    }
                    Err(error) => Some((Err(StreamError::Aborted(error.to_string())), None)),
                }
            });
            let seal = header.is_sealed.then_some(seal);
            let digest = files.handle_put(header.blob, header.length, Box::pin(stream), seal).await;
            let digest = digest.map_err(|error| Refusal::new(CODE_FAILED, error.to_string()))?;
            encode(&digest).map_err(|_| malformed("the digest"))
        })
    }

    fn download<'a>(
        &'a self,
        _from: NodeId,
        header: Bytes,
        sink: &'a mut ChunkWriter,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            if header.first() == Some(&state_stream::STATE) {
                let consensus = self.consensus.get().ok_or_else(starting)?;
                return state_stream::send(consensus, sink).await;
            }
            if header.first() == Some(&BLOB_BATCH) {
                let store = self.replication.get().ok_or_else(starting)?.files.store();
                let chunks = store.read_batch(decode(&header[1..], "the list of blobs")?);
                return send_all(Bytes::from_static(&[FORMAT_VERSION]), chunks, sink).await;
            }
            let files = self.files.get().ok_or_else(starting)?;
            let header: GetHeader = decode(&header, "the header of the request")?;
            let (digest, chunks) = files.handle_get(header.blob, header.range).await.map_err(|error| {
                let code = if matches!(error, flotilla_files::StoreError::NotFound { .. }) {
                    CODE_NOT_FOUND
                } else {
                    CODE_FAILED
                };
                Refusal::new(code, error.to_string())
            })?;
            send_all(encode(&digest).map_err(|_| malformed("the digest"))?, chunks, sink).await
        })
    }
}

async fn send_all(header: Bytes, mut chunks: ChunkStream, sink: &mut ChunkWriter) -> Result<(), Refusal> {
    let cut = |error: flotilla_mesh::StreamError| Refusal::new(CODE_FAILED, error.to_string());
    sink.start(header).await.map_err(cut)?;
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|error| Refusal::new(CODE_FAILED, error.to_string()))?;
        sink.send(chunk).await.map_err(cut)?;
    }
    Ok(())
}

impl MeshHandler {
    async fn control(&self, from: NodeId, body: Bytes) -> Result<Bytes, Refusal> {
        match body.first() {
            Some(&CONSENSUS) => {
                let consensus = self.consensus.get().ok_or_else(starting)?;
                Ok(consensus.handle(from, flotilla_consensus::TrafficClass::Control, body.slice(1..)).await)
            }
            Some(&REMOVE_BLOB) => {
                let replication = self.replication.get().ok_or_else(starting)?;
                let blob: BlobId = decode(&body[1..], "the blob's id")?;
                replication
                    .remove_abandoned(blob)
                    .await
                    .map_err(|error| Refusal::new(CODE_FAILED, error.to_string()))?;
                Ok(Bytes::new())
            }
            Some(&VERIFY_BLOBS) => {
                let files = &self.replication.get().ok_or_else(starting)?.files;
                let copies: Vec<(BlobId, BlobDigest)> = decode(&body[1..], "the list of blobs")?;
                encode(&files.verify_copies(&copies).await).map_err(|_| malformed("the list of blobs"))
            }
            Some(&DISK_SIZE) => {
                let size = self.replication.get().ok_or_else(starting)?.files.store().disk_size_bytes();
                let size = size.map_err(|error| Refusal::new(CODE_FAILED, error.to_string()))?;
                encode(&size).map_err(|_| malformed("the size of the disk"))
            }
            Some(&OPERATION) => {
                let operations = self.operations.get().ok_or_else(starting)?;
                let request = serde_json::from_slice(&body[1..])
                    .map_err(|error| Refusal::new(CODE_MALFORMED, error.to_string()))?;
                let answer = operations.carry_out(request).await;
                encode_json(&answer).map_err(|error| Refusal::new(CODE_FAILED, error.to_string()))
            }
            _ => Err(malformed("the request")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// During an upgrade, nodes of different releases send each other copies.
    #[test]
    fn copy_headers_are_compatible_between_releases() {
        let header = PutHeader { blob: BlobId(300), length: Some(5), is_sealed: true };
        let sent = encode(&header).unwrap();
        assert_eq!(sent, encode(&(header.blob, header.length, true)).unwrap());
        assert_eq!(decode::<PutHeader>(&sent, "the header").unwrap(), header);
    }
}
