//! Reads the history's segments like any other contents: from this node's disk, from another holder, or from an object store.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_files::{ByteRange, Files, Location, ReadError, StoreError, StreamError};
use flotilla_history::segment::SegmentStore;
use flotilla_model::{BlobId, NodeId, State};
use futures::StreamExt;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// A site's own timeout and repetitions take minutes, for which no search should wait. A long read gets more time.
const STORE_PATIENCE: Duration = Duration::from_secs(10);
const STORE_BYTES_PER_SECOND: u64 = 32 << 10;
/// One answer reads the same table and blocks several times, so reads from an object store are kept for a moment. The oldest give way.
const KEPT_FOR: Duration = Duration::from_secs(30);
const KEPT_READS_MAX: usize = 64;
const KEPT_READ_BYTES_MAX: usize = 512 << 10;

#[derive(Clone)]
pub(crate) struct BlobSegments {
    files: Files,
    runtime: Handle,
    kept: Arc<Mutex<KeptReads>>,
}

struct KeptRead {
    contents: BlobId,
    range: Range<u64>,
    bytes: Vec<u8>,
    at: Instant,
}

#[derive(Default)]
struct KeptReads(VecDeque<KeptRead>);

impl KeptReads {
    fn get(&mut self, contents: BlobId, range: &Range<u64>, now: Instant) -> Option<Vec<u8>> {
        self.0.retain(|read| now < read.at + KEPT_FOR);
        self.0.iter().find(|read| read.contents == contents && read.range == *range).map(|read| read.bytes.clone())
    }

    fn keep(&mut self, contents: BlobId, range: Range<u64>, bytes: &[u8], at: Instant) {
        if bytes.len() <= KEPT_READ_BYTES_MAX {
            self.0.truncate(KEPT_READS_MAX - 1);
            self.0.push_front(KeptRead { contents, range, bytes: bytes.to_vec(), at });
        }
    }
}

impl BlobSegments {
    pub(crate) fn new(files: Files, runtime: Handle) -> Self {
        Self { files, runtime, kept: Arc::default() }
    }

    async fn read_range(&self, state: &State, contents: BlobId, range: Range<u64>) -> io::Result<Vec<u8>> {
        let location = Location::of(state, contents).ok_or(io::ErrorKind::NotFound)?;
        let mut download = self.files.read_contents(location, ByteRange::new(range)).await.map_err(|error| {
            let is_lost = matches!(error, ReadError::NoHolder { .. }) && self.reaches_every_copy(state, contents);
            failure(is_lost, error)
        })?;
        let mut bytes = Vec::with_capacity(download.length as usize);
        while let Some(chunk) = download.chunks.next().await {
            bytes.extend_from_slice(&chunk.map_err(|error| {
                let is_corrupt =
                    matches!(error, StreamError::Damaged { .. } | StreamError::Store(StoreError::Corrupt { .. }));
                failure(is_corrupt && self.reaches_every_copy(state, contents), error)
            })?);
        }
        Ok(bytes)
    }

    /// Whether a failed read has tried all copies. The failure of an object store does not tell a lost object from an outage.
    fn reaches_every_copy(&self, state: &State, contents: BlobId) -> bool {
        let answers =
            |node: &NodeId| state.members.get(node).is_none_or(|member| member.is_up() && self.files.reaches(*node));
        !state.contents.objects().contains(&state.contents.blob_of(contents))
            && state.contents.row_of(contents).is_some_and(|row| row.holders.iter().all(answers))
    }
}

fn failure(is_final: bool, error: impl ToString) -> io::Error {
    io::Error::new(if is_final { io::ErrorKind::InvalidData } else { io::ErrorKind::Other }, error.to_string())
}

impl SegmentStore for BlobSegments {
    fn read(&self, state: &State, contents: BlobId, range: Range<u64>) -> io::Result<Vec<u8>> {
        // Reads from nodes have short timeouts of their own.
        if state.contents.row_of(contents).is_none_or(|row| !row.holders.is_empty()) {
            return self.runtime.block_on(self.read_range(state, contents, range));
        }
        if let Some(bytes) = self.kept.lock().get(contents, &range, Instant::now()) {
            return Ok(bytes);
        }
        let patience = STORE_PATIENCE + Duration::from_secs((range.end - range.start) / STORE_BYTES_PER_SECOND);
        let reading = async { timeout(patience, self.read_range(state, contents, range.clone())).await };
        let bytes = self.runtime.block_on(reading).map_err(|_| {
            tracing::warn!(segment = %contents, "the object store does not respond, or has no free connection");
            failure(false, "the object store does not respond")
        })??;
        self.kept.lock().keep(contents, range, &bytes, Instant::now());
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_reads_are_bounded_in_time_number_and_size() {
        let mut kept = KeptReads::default();
        let now = Instant::now();
        for blob in 0..=KEPT_READS_MAX as u128 {
            kept.keep(BlobId(blob), 0..1, &[blob as u8], now);
        }
        kept.keep(BlobId(99), 0..1, &vec![0; KEPT_READ_BYTES_MAX + 1], now);
        let found =
            [(0, 0..1), (1, 0..1), (1, 1..2), (99, 0..1)].map(|(blob, range)| kept.get(BlobId(blob), &range, now));
        assert_eq!(found, [None, Some(vec![1]), None, None]);
        assert_eq!(kept.get(BlobId(1), &(0..1), now + KEPT_FOR), None);
    }
}
