//! One HTTP request on a connection of its own. A general client can neither choose its address for each request nor show when a piece of
//! the body has left.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub(super) struct HttpRequest(TlsStream<TcpStream>);

pub(super) struct HttpAnswer {
    head: String,
    pub(super) body: String,
}

impl HttpRequest {
    /// `head` is the request line without its version, and `headers` are lines with their ends.
    pub(super) async fn begin(
        tls: &Arc<rustls::ClientConfig>,
        from: IpAddr,
        to: SocketAddr,
        head: &str,
        headers: &str,
        length: usize,
    ) -> Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.bind(SocketAddr::new(from, 0))?;
        let socket = socket.connect(to).await?;
        socket.set_nodelay(true)?;
        let mut request = Self(TlsConnector::from(Arc::clone(tls)).connect(to.ip().into(), socket).await?);
        request
            .send(format!("{head} HTTP/1.1\r\nHost: {to}\r\nContent-Length: {length}\r\n{headers}\r\n").as_bytes())
            .await?;
        Ok(request)
    }

    pub(super) async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        let sent = async {
            self.0.write_all(bytes).await?;
            self.0.flush().await
        };
        let Err(error) = sent.await else { return Ok(()) };
        // A node that refuses a request sends its reason before it closes the connection.
        self.answer().await.and(Err(error.into()))
    }

    /// Fails unless the status is below 400.
    pub(super) async fn answer(&mut self) -> Result<HttpAnswer> {
        let mut stream = BufReader::new(&mut self.0);
        let mut answer = HttpAnswer { head: String::new(), body: String::new() };
        while !answer.head.ends_with("\r\n\r\n") {
            ensure!(stream.read_line(&mut answer.head).await? > 0, "the connection was closed without a response");
        }
        let length: u64 = answer.header("content-length").map_or(Ok(0), str::parse)?;
        stream.take(length).read_to_string(&mut answer.body).await?;
        let status: u16 = answer.head.split(' ').nth(1).context("the response has no status")?.parse()?;
        ensure!(status < 400, "the request was refused: {status} {:.2000}", answer.body);
        Ok(answer)
    }
}

impl HttpAnswer {
    pub(super) fn header(&self, name: &str) -> Result<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(": "));
        headers
            .find(|(other, _)| other.eq_ignore_ascii_case(name))
            .map(|(_, value)| value)
            .with_context(|| format!("no {name}"))
    }
}
