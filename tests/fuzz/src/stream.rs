//! In-memory connections. The runtime has no I/O driver, so a target cannot open a socket through it.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, ReadBuf};
use tokio::runtime::{Builder, Runtime};

/// For parsers that require a timeout. libFuzzer reports a hang long before it expires.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    thread_local! {
        static RUNTIME: Runtime = Builder::new_current_thread().enable_time().build().expect("a runtime without threads starts");
    }
    RUNTIME.with(|runtime| runtime.block_on(work))
}

/// A size that splits the input into at most about 30 pieces.
pub(crate) fn piece_bytes(input: &[u8]) -> usize {
    1 + input.len() / 32
}

/// Delivers the input in small pieces, as a network may.
pub(crate) struct Trickle {
    input: Vec<u8>,
    position: usize,
}

impl Trickle {
    pub(crate) fn new(input: &[u8]) -> Self {
        Self { input: input.to_vec(), position: 0 }
    }
}

impl AsyncRead for Trickle {
    fn poll_read(mut self: Pin<&mut Self>, _: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let rest = &self.input[self.position..];
        let length = piece_bytes(&self.input).min(rest.len()).min(buffer.remaining());
        buffer.put_slice(&rest[..length]);
        self.position += length;
        Poll::Ready(Ok(()))
    }
}
