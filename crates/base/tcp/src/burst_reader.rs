//! Buffered reading for sockets of which thousands may be open. TLS and SSH read a few KiB at a time, so a burst needs a buffer to cost
//! one system call. A connection that waits for its peer needs none.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// Like tokio's `BufReader`, but frees its buffer whenever the stream has nothing to read.
#[derive(Debug)]
pub struct BurstReader<S> {
    stream: S,
    capacity: usize,
    buffer: Vec<u8>,
    /// The bytes of `buffer` that have been handed out.
    consumed: usize,
}

impl<S> BurstReader<S> {
    pub fn with_capacity(capacity: usize, stream: S) -> Self {
        Self { stream, capacity, buffer: Vec::new(), consumed: 0 }
    }

    pub fn get_ref(&self) -> &S {
        &self.stream
    }

    /// The bytes that were read from the stream, but not handed out.
    pub fn buffer(&self) -> &[u8] {
        &self.buffer[self.consumed..]
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for BurstReader<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, target: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.buffer().is_empty() {
            let mut buffer = std::mem::take(&mut this.buffer);
            this.consumed = 0;
            if target.remaining() >= this.capacity {
                return Pin::new(&mut this.stream).poll_read(context, target);
            }
            buffer.clear();
            buffer.reserve_exact(this.capacity);
            let read = pin!(this.stream.read_buf(&mut buffer)).poll(context);
            ready!(read)?;
            this.buffer = buffer;
        }
        let count = this.buffer().len().min(target.remaining());
        target.put_slice(&this.buffer()[..count]);
        this.consumed += count;
        // The reader of a short message may not ask again for hours.
        if this.buffer().is_empty() && this.consumed < this.capacity {
            this.buffer = Vec::new();
            this.consumed = 0;
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for BurstReader<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn bytes_arrive_in_order_and_a_waiting_reader_has_no_buffer() {
        let sent: Vec<u8> = (0..=255).collect();
        for (capacity, step) in [(64, 1), (64, 32), (100, 16), (8, 64)] {
            let (mut near, far) = duplex(1024);
            let mut reader = BurstReader::with_capacity(capacity, far);
            let mut received = vec![0; sent.len()];
            near.write_all(&sent).await.unwrap();
            for piece in received.chunks_mut(step) {
                reader.read_exact(piece).await.unwrap();
            }
            assert_eq!(received, sent);
            assert!(reader.read_u8().now_or_never().is_none());
            assert_eq!(reader.buffer.capacity(), 0);
            drop(near);
            assert_eq!(reader.read(&mut [0]).await.unwrap(), 0);
        }
    }
}
