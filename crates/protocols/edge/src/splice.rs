//! Moves bytes between a partner and a node inside the kernel. An idle connection has neither a pipe nor a buffer.

use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use parking_lot::Mutex;
use rustix::net::{Shutdown, shutdown};
use rustix::pipe::{PipeFlags, SpliceFlags, fcntl_setpipe_size, pipe_with, splice};
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

const PIPE_BYTES: usize = 1 << 20;
/// Linux grants a user 64 MiB for pipes. Slow receivers can tie up all pipes, in which case further data is copied through a buffer.
pub(crate) const PIPES_MAX: usize = 48;
const BUFFER_BYTES: usize = 64 << 10;
/// The time allowed for the remaining bytes in one direction after the other direction has ended.
const LINGER: Duration = Duration::from_secs(10);

/// The read end and the write end.
type Pipe = (OwnedFd, OwnedFd);

pub(crate) struct Pipes {
    /// Holds only empty pipes, since leftover bytes would reach another partner.
    empty: Mutex<Vec<Pipe>>,
    permits: Semaphore,
}

impl Pipes {
    pub(crate) fn new(pipes_max: usize) -> Self {
        Self { empty: Mutex::default(), permits: Semaphore::new(pipes_max) }
    }

    /// Relays both directions. The node decides when a connection is over, so a partner cannot keep it half open.
    pub(crate) async fn join(&self, partner: &TcpStream, node: &TcpStream) {
        let inwards = self.forward(partner, node);
        let outwards = self.forward(node, partner);
        tokio::pin!(inwards, outwards);
        tokio::select! {
            ended = &mut inwards => {
                if ended.is_ok() {
                    let _ = outwards.await;
                } else {
                    // A node that refuses an upload sends its reason before closing.
                    let _ = timeout(LINGER, outwards).await;
                }
            }
            _ = &mut outwards => {
                let _ = timeout(LINGER, inwards).await;
            }
        }
    }

    async fn forward(&self, from: &TcpStream, to: &TcpStream) -> io::Result<()> {
        let ended = loop {
            match self.forward_some(from, to).await {
                Ok(0) => break Ok(()),
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => break Err(error),
                _ => tokio::task::coop::consume_budget().await,
            }
        };
        let _ = shutdown(to, Shutdown::Write);
        ended
    }

    /// Returns the number of bytes forwarded, or 0 at the end of the stream.
    async fn forward_some(&self, from: &TcpStream, to: &TcpStream) -> io::Result<usize> {
        from.readable().await?;
        let taken = self.permits.try_acquire().ok().and_then(|permit| Some((permit, self.take()?)));
        let Some((_permit, pipe)) = taken else { return copy_some(from, to).await };
        let flags = SpliceFlags::MOVE | SpliceFlags::NONBLOCK;
        let read = from.try_io(Interest::READABLE, || Ok(splice(from, None, &pipe.1, None, PIPE_BYTES, flags)?));
        let mut left = *read.as_ref().unwrap_or(&0);
        while left > 0 {
            left -= to.async_io(Interest::WRITABLE, || Ok(splice(&pipe.0, None, to, None, left, flags)?)).await?;
        }
        self.empty.lock().push(pipe);
        match read {
            // `splice` stops before urgent data, which `read` skips. Only `read` can report the end of the stream.
            Ok(0) => copy_some(from, to).await,
            read => read,
        }
    }

    fn take(&self) -> Option<Pipe> {
        let used = self.empty.lock().pop();
        used.or_else(|| {
            let pipe = pipe_with(PipeFlags::CLOEXEC | PipeFlags::NONBLOCK).ok()?;
            // Ignore a failure: a smaller pipe is slower, but works.
            let _ = fcntl_setpipe_size(&pipe.1, PIPE_BYTES);
            Some(pipe)
        })
    }
}

async fn copy_some(from: &TcpStream, to: &TcpStream) -> io::Result<usize> {
    let mut buffer = Vec::with_capacity(BUFFER_BYTES);
    let length = from.try_read_buf(&mut buffer)?;
    let mut sent = 0;
    while sent < length {
        sent += to.async_io(Interest::WRITABLE, || Ok(rustix::io::write(to, &buffer[sent..])?)).await?;
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    async fn pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let near = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (near, listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn a_response_arrives_after_a_half_close_with_and_without_pipes() {
        let sent: Vec<u8> = (0..5_000_000_u32).map(|at| (at % 251) as u8).collect();
        for pipes in [Pipes::new(0), Pipes::new(1)] {
            let (mut partner, outer) = pair().await;
            let (inner, mut node) = pair().await;
            let mut request = Vec::new();
            let mut answer = Vec::new();
            let asking = async {
                partner.write_all(&sent).await.unwrap();
                partner.shutdown().await.unwrap();
                partner.read_to_end(&mut answer).await.unwrap();
            };
            let answering = async {
                node.read_to_end(&mut request).await.unwrap();
                node.write_all(&request).await.unwrap();
                node.shutdown().await.unwrap();
            };
            tokio::join!(asking, answering, pipes.join(&outer, &inner));
            assert!(answer == sent);
        }
    }

    #[tokio::test]
    async fn a_pipe_with_leftover_bytes_is_not_reused() {
        let (mut partner, outer) = pair().await;
        let (mut inner, _node) = pair().await;
        partner.write_all(b"private").await.unwrap();
        inner.shutdown().await.unwrap();
        let pipes = Pipes::new(1);
        assert!(pipes.forward(&outer, &inner).await.is_err());
        assert_eq!((pipes.empty.lock().len(), pipes.permits.available_permits()), (0, 1));
    }
}
