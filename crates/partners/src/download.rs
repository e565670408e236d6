//! A file's bytes, from a node that has them.

use std::ops::Range;

use flotilla_files::{BlobDigest, ByteRange, ChunkStream, Download, ReadError, ReadRequest, StreamError};
use flotilla_model::{BlobId, FileRecord, NodeId, PartialUpload, State};
use futures::{StreamExt, TryStreamExt, stream};

use crate::partners::Partners;

pub async fn open(
    partners: &Partners,
    state: &State,
    record: &FileRecord,
    range: Range<u64>,
) -> Result<Download, ReadError> {
    if state.is_held(record.blob) {
        return Err(ReadError::Held);
    }
    open_even_if_held(partners, state, record, range).await
}

pub(crate) async fn open_even_if_held(
    partners: &Partners,
    state: &State,
    record: &FileRecord,
    range: Range<u64>,
) -> Result<Download, ReadError> {
    let request = ReadRequest {
        blob: record.blob,
        digest: BlobDigest { sha256: record.sha256, length: record.length },
        range: ByteRange::new(range),
        holders: holders(state, record.blob),
    };
    partners.files.read(request).await
}

/// Nodes that have the contents, those that run first.
fn holders(state: &State, blob: BlobId) -> Vec<NodeId> {
    let mut holders = state.blobs.get(&blob).map_or_else(Vec::new, |blob| blob.holders.clone());
    holders.sort_by_key(|node| !state.members.get(node).is_some_and(flotilla_model::Member::is_up));
    holders
}

/// The first `length` bytes of an upload in parts, one part after the other.
pub fn open_parts(partners: &Partners, state: &State, upload: &PartialUpload, length: u64) -> ChunkStream {
    let mut left = length;
    let mut reads = Vec::with_capacity(upload.parts.len());
    for part in &upload.parts {
        let Some(row) = state.blobs.get(&part.blob) else { break };
        let wanted = left.min(part.length);
        if wanted == 0 {
            break;
        }
        left -= wanted;
        let digest = BlobDigest { sha256: row.sha256, length: row.length };
        let (range, holders) = (ByteRange::new(0..wanted), holders(state, part.blob));
        reads.push(ReadRequest { blob: part.blob, digest, range, holders });
    }
    let files = partners.files.clone();
    let parts = stream::iter(reads).then(move |read| {
        let files = files.clone();
        async move {
            let opened = files.read(read).await;
            opened.map(|part| part.chunks).map_err(|error| StreamError::Aborted(error.to_string()))
        }
    });
    Box::pin(parts.try_flatten())
}
