//! Streams the whole state over a bulk connection to a node that is being repaired.

use std::io::{BufWriter, Write};

use bytes::Bytes;
use flotilla_consensus::Consensus;
use flotilla_mesh::{ChunkWriter, Refusal};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt;
use tokio::runtime::Handle;
use tokio_util::io::SyncIoBridge;

use super::mesh_handler::{CODE_FAILED, decode, encode};

/// The first header byte of a request for the state. Headers of blob streams start with their format version instead.
pub(super) const STATE: u8 = 16;
/// The size of the buffer between the encoding thread and the stream.
const PIPE_BYTES: usize = 4 << 20;
const PIECE_BYTES: usize = 256 << 10;

/// The header that precedes the state in the stream.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StateHeader {
    /// The log index of the state.
    pub(crate) index: u64,
}

impl StateHeader {
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, Refusal> {
        decode(bytes, "the header of the state")
    }
}

/// The header that requests the state.
pub(crate) fn state_request() -> Bytes {
    Bytes::from_static(&[STATE])
}

/// Sends the current state without blocking writers.
pub(super) async fn send(consensus: &Consensus, sink: &mut ChunkWriter) -> Result<(), Refusal> {
    let failed = |error: &dyn std::fmt::Display| Refusal::new(CODE_FAILED, error.to_string());
    let view = consensus.view();
    let header = encode(&StateHeader { index: view.index }).map_err(|error| failed(&error))?;
    sink.start(header).await.map_err(|error| failed(&error))?;
    let (mut pipe, far_end) = tokio::io::duplex(PIPE_BYTES);
    let runtime = Handle::current();
    let encoding = tokio::task::spawn_blocking(move || {
        let mut writer = BufWriter::with_capacity(PIECE_BYTES, SyncIoBridge::new_with_handle(far_end, runtime));
        view.state.encode_snapshot(&mut writer).map_err(|error| error.to_string())?;
        writer.flush().map_err(|error| error.to_string())
    });
    let mut piece = bytes::BytesMut::with_capacity(PIECE_BYTES);
    while pipe.read_buf(&mut piece).await.map_err(|error| failed(&error))? > 0 {
        if piece.len() >= PIECE_BYTES {
            sink.send(piece.split().freeze()).await.map_err(|error| failed(&error))?;
            piece.reserve(PIECE_BYTES);
        }
    }
    // A failed encoding closes the pipe early, so the data that was sent is incomplete.
    encoding.await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
    sink.send(piece.freeze()).await.map_err(|error| failed(&error))
}
