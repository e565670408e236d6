//! Streams the state, encoding it on a separate thread while it is being sent.

use std::io::{self, Write};
use std::sync::Arc;

use actix_web::web::Bytes;
use flotilla_model::State;
use futures::Stream;
use futures::stream::unfold;
use tokio::sync::mpsc::{Sender, channel};

const PIECE_BYTES: usize = 256 << 10;
/// Capacity of the channel from the encoding thread to the response stream. The thread blocks when the channel is full.
const PIECES_MAX: usize = 8;

type Piece = io::Result<Bytes>;

struct Pipe {
    pieces: Sender<Piece>,
    buffer: Vec<u8>,
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= PIECE_BYTES {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let piece = Bytes::from(std::mem::take(&mut self.buffer));
        // Sending fails if the client has disconnected.
        self.pieces.blocking_send(Ok(piece)).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

/// If the state cannot be encoded, the stream ends with an error to show that the data is incomplete.
pub(crate) fn encoded(state: Arc<State>) -> impl Stream<Item = Piece> {
    let (pieces, received) = channel(PIECES_MAX);
    // The task ends when the whole state is encoded or the reader is dropped.
    tokio::task::spawn_blocking(move || {
        let mut pipe = Pipe { pieces: pieces.clone(), buffer: Vec::with_capacity(PIECE_BYTES) };
        let encoded = state.encode_snapshot(&mut pipe).map_err(io::Error::other).and_then(|()| pipe.flush());
        if let Err(error) = encoded {
            let _ = pieces.blocking_send(Err(error));
        }
    });
    unfold(received, |mut received| async move { received.recv().await.map(|piece| (piece, received)) })
}
