//! A partner's AS2 URL on the loopback interface. The test takes each request, and decides when and how it is answered.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_as2::{Document, Headers};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::common::DEADLINE;

const INTERIM: &[u8] = b"HTTP/1.1 102 Processing\r\n\r\n";

pub(super) struct ScriptedPartner {
    pub(super) url: String,
    listener: TcpListener,
}

/// A request that has been read completely. Dropping it closes the connection without a response.
pub(super) struct Posted {
    pub(super) message: Document,
    stream: BufReader<TcpStream>,
}

/// Whether a header is passed on to the next connection.
pub(super) fn is_end_to_end(name: &str) -> bool {
    !["connection", "content-length", "host"].iter().any(|other| name.eq_ignore_ascii_case(other))
}

impl ScriptedPartner {
    pub(super) async fn start() -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        Ok(Self { url: format!("http://{}/as2", listener.local_addr()?), listener })
    }

    pub(super) async fn request(&self) -> Result<Posted> {
        tokio::time::timeout(DEADLINE, self.read()).await.context("no message has arrived")?
    }

    async fn read(&self) -> Result<Posted> {
        let mut stream = BufReader::new(self.listener.accept().await?.0);
        let mut first_line = String::new();
        let mut head = String::new();
        stream.read_line(&mut first_line).await?;
        ensure!(first_line == "POST /as2 HTTP/1.1\r\n", "{first_line:?}");
        while !head.ends_with("\r\n\r\n") {
            ensure!(stream.read_line(&mut head).await? > 0, "the request has ended early");
        }
        let headers = Headers::parse(head.as_bytes())?;
        // Some products refuse a chunked body.
        let length: usize = headers.get("Content-Length").context("no Content-Length")?.parse()?;
        let mut body = vec![0; length];
        stream.read_exact(&mut body).await?;
        Ok(Posted { message: Document { headers, body }, stream })
    }
}

impl Posted {
    pub(super) fn message_id(&self) -> String {
        self.message.headers.get("Message-ID").unwrap_or_default().to_owned()
    }

    /// Sends `102 Processing` regularly, until the node closes the connection.
    pub(super) async fn report_progress(&mut self) {
        let mut ticks = tokio::time::interval(Duration::from_millis(200));
        while self.stream.write_all(INTERIM).await.is_ok() {
            ticks.tick().await;
        }
    }

    /// Sends `102 Processing` as fast as possible, until the node closes the connection.
    pub(super) async fn flood(mut self) {
        let responses = INTERIM.repeat(1000);
        while self.stream.write_all(&responses).await.is_ok() {}
    }

    pub(super) async fn answer(mut self, status: &str, document: Option<&Document>) -> Result<()> {
        let body = document.map(|document| document.body.as_slice()).unwrap_or_default();
        let headers = document.into_iter().flat_map(|document| document.headers.iter());
        let headers: Headers = headers.filter(|(name, _)| is_end_to_end(name)).collect();
        // Some products fold the long headers of a receipt.
        let headers = String::from_utf8(headers.to_bytes())?.replace("; ", ";\r\n\t");
        let start = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n", body.len());
        self.stream.write_all(&[start.as_bytes(), headers.as_bytes(), body].concat()).await?;
        Ok(self.stream.shutdown().await?)
    }
}
