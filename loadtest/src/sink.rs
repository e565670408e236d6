//! A webhook receiver that responds to each request after a fixed delay, to simulate an I/O step of known duration.
//!
//! It speaks plain HTTP/1.1 with persistent connections. It shares the machine with the servers that it measures, so it does as little as
//! possible. Requests are split off the stream without further parsing, and because all have the same delay, one FIFO queue orders the
//! responses. A dedicated thread waits until the next response is due, because the runtime's timer rounds up to whole milliseconds. That
//! error would be a noticeable part of 50 ms, and no server could make up for it.

mod request;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

pub(crate) use request::Requests;

const ANSWER: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
const READ_BYTES: usize = 16 * 1024;

/// The running receiver. It stops when this value is dropped.
pub(crate) struct Sink {
    pub(crate) url: String,
    counters: Arc<Counters>,
    _stop: oneshot::Sender<()>,
}

#[derive(Default)]
struct Counters {
    answered: AtomicU64,
    /// The total time between the end of each request and its response.
    held_us: AtomicU64,
    broken: AtomicU64,
}

/// A snapshot of the receiver's counters.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SinkTotals {
    pub(crate) answered: u64,
    pub(crate) held_us: u64,
    /// Connections that closed in the middle of a request or sent an invalid one, plus responses that could not be written.
    pub(crate) broken: u64,
}

/// A request whose response is not due yet.
struct Waiting {
    arrived: Instant,
    stream: Arc<TcpStream>,
}

impl Sink {
    pub(crate) fn start(delay: Duration) -> Result<Self> {
        Self::start_at(Ipv4Addr::LOCALHOST.into(), delay)
    }

    pub(crate) fn start_at(address: IpAddr, delay: Duration) -> Result<Self> {
        let listener = std::net::TcpListener::bind(SocketAddr::from((address, 0)))?;
        listener.set_nonblocking(true)?;
        let url = format!("http://{}/", listener.local_addr()?);
        let counters = Arc::new(Counters::default());
        // Bounded by the number of connections, because each waits for its response before sending again.
        let (sender, receiver) = mpsc::channel();
        let shared = Arc::clone(&counters);
        // The thread ends when the readers and the acceptor, which hold the senders, have ended.
        std::thread::Builder::new()
            .name("sink-answers".to_owned())
            .spawn(move || answer_when_due(&receiver, delay, &shared))?;
        let (stop, stopped) = oneshot::channel::<()>();
        let shared = Arc::clone(&counters);
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start the runtime")?;
        std::thread::Builder::new().name("sink-requests".to_owned()).spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    ended = accept(listener, sender, shared) => report(&ended),
                    // The handle was dropped.
                    _ = stopped => {}
                }
            });
        })?;
        Ok(Self { url, counters, _stop: stop })
    }

    pub(crate) fn totals(&self) -> SinkTotals {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let Counters { answered, held_us, broken } = &*self.counters;
        SinkTotals { answered: read(answered), held_us: read(held_us), broken: read(broken) }
    }
}

#[expect(clippy::print_stderr, reason = "explains why the measurement is about to fail for lack of responses")]
fn report(ended: &Result<()>) {
    if let Err(error) = ended {
        eprintln!("the webhook receiver stopped: {error:#}");
    }
}

async fn accept(listener: std::net::TcpListener, line: mpsc::Sender<Waiting>, counters: Arc<Counters>) -> Result<()> {
    let listener = TcpListener::from_std(listener)?;
    loop {
        let (stream, _) = listener.accept().await.context("cannot accept")?;
        stream.set_nodelay(true)?;
        let line = line.clone();
        let counters = Arc::clone(&counters);
        // The task ends when its connection closes.
        tokio::spawn(async move {
            if read_requests(Arc::new(stream), line).await.is_err() {
                counters.broken.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
}

async fn read_requests(stream: Arc<TcpStream>, line: mpsc::Sender<Waiting>) -> Result<()> {
    let mut requests = Requests::default();
    let mut buffer = vec![0; READ_BYTES];
    // Wait for writability now, so that a response can later be written without waiting.
    stream.writable().await?;
    loop {
        stream.readable().await?;
        let length = match stream.try_read(&mut buffer) {
            Ok(0) => return requests.end(),
            Ok(length) => length,
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => continue,
            Err(error) => return Err(error.into()),
        };
        for _ in 0..requests.feed(&buffer[..length])? {
            line.send(Waiting { arrived: Instant::now(), stream: Arc::clone(&stream) }).context("nobody answers")?;
        }
    }
}

fn answer_when_due(line: &mpsc::Receiver<Waiting>, delay: Duration, counters: &Counters) {
    // Requests are due in the order in which they arrived.
    for Waiting { arrived, stream } in line {
        let mut left = delay.saturating_sub(arrived.elapsed());
        while !left.is_zero() {
            std::thread::park_timeout(left);
            left = delay.saturating_sub(arrived.elapsed());
        }
        // Count before writing, because a client may read the counters as soon as it has the response.
        counters.answered.fetch_add(1, Ordering::Relaxed);
        counters.held_us.fetch_add(arrived.elapsed().as_micros() as u64, Ordering::Relaxed);
        // Do not wait for a client that has disconnected or is not reading.
        if stream.try_write(ANSWER).ok() != Some(ANSWER.len()) {
            counters.broken.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn each_response_arrives_soon_after_the_delay() {
        const DELAY: Duration = Duration::from_millis(20);
        let sink = Sink::start(DELAY).unwrap();
        let address = sink.url.strip_prefix("http://").unwrap().strip_suffix('/').unwrap().to_owned();
        let clients = (0..8).map(|_| {
            let address = address.clone();
            tokio::spawn(async move {
                let mut stream = TcpStream::connect(address).await.unwrap();
                for _ in 0..5 {
                    let begun = Instant::now();
                    // Send a request with a body in two pieces.
                    stream.write_all(b"POST / HTTP/1.1\r\nHost: a\r\ncontent-").await.unwrap();
                    stream.write_all(b"length: 4\r\n\r\nbody").await.unwrap();
                    let mut answer = vec![0; ANSWER.len()];
                    stream.read_exact(&mut answer).await.unwrap();
                    assert_eq!(answer, ANSWER);
                    assert!(begun.elapsed() >= DELAY);
                }
            })
        });
        for client in clients.collect::<Vec<_>>() {
            client.await.unwrap();
        }
        let totals = sink.totals();
        assert_eq!((totals.answered, totals.broken), (40, 0));
        assert!(totals.held_us >= 40 * 20_000);
    }
}
