//! The control connection: reads command lines and writes replies.

use std::fmt::Display;
use std::io;

use bytes::{Buf, BytesMut};
use flotilla_file_space::{Problem, codes};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// A path can be up to 4,096 bytes long.
const LINE_BYTES_MAX: usize = 8 << 10;
/// Telnet's IAC, IP and DM: some clients send them before ABOR.
const TELNET: [u8; 3] = [0xff, 0xf4, 0xf2];

/// A connection, with or without TLS.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

pub(crate) struct Control {
    stream: Box<dyn Duplex>,
    buffer: BytesMut,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) code: u16,
    /// The lines between the first and the last line of the reply.
    pub(crate) body: Vec<String>,
    pub(crate) text: String,
}

impl Reply {
    pub(crate) fn new(code: u16, text: impl Display) -> Self {
        Self { code, body: Vec::new(), text: text.to_string() }
    }

    pub(crate) fn with(self, body: Vec<String>) -> Self {
        Self { body, ..self }
    }

    fn write(&self) -> String {
        // A file name in a reply must not inject a line break.
        let clean = |text: &str| text.replace(['\r', '\n'], " ");
        let Self { code, body, text } = self;
        let mut all = String::new();
        if let Some((first, rest)) = body.split_first() {
            all = format!("{code}-{}\r\n", clean(first));
            for line in rest {
                all.push_str(&format!(" {}\r\n", clean(line)));
            }
        }
        all + &format!("{code} {}\r\n", clean(text))
    }
}

impl From<Problem> for Reply {
    fn from(problem: Problem) -> Self {
        let is = |codes: &[&codes::Code]| codes.iter().any(|code| problem.is_of(code));
        let code = if is(&[&codes::QUOTA_EXCEEDED, &codes::TOO_LARGE]) {
            552
        } else if is(&[&codes::BAD_PATH]) {
            553
        } else if is(&[
            &codes::UNAUTHORIZED,
            &codes::ACCOUNT_DISABLED,
            &codes::ACCOUNT_CHANGED,
            &codes::CODE_NEEDED,
            &codes::PASSWORD_EXPIRED,
        ]) {
            530
        } else if is(&[&codes::STANDBY, &codes::STOPPING, &codes::SESSIONS_FULL, &codes::UPGRADE_UNFINISHED]) {
            421
        } else if problem.code().status.is_server_error()
            || is(&[&codes::LOCKED, &codes::UPLOAD_BUSY, &codes::TOO_MANY_ATTEMPTS])
        {
            // This code makes clients retry later.
            450
        } else {
            550
        };
        Self::new(code, problem.detail())
    }
}

impl Control {
    pub(crate) fn new(stream: Box<dyn Duplex>) -> Self {
        Self { stream, buffer: BytesMut::new() }
    }

    /// Reads the next line, or `None` at the end of the connection. Cancel-safe.
    pub(crate) async fn line(&mut self) -> io::Result<Option<Vec<u8>>> {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                let line = self.buffer.split_to(end);
                self.buffer.advance(1);
                let begin = line.iter().position(|byte| !TELNET.contains(byte)).unwrap_or(line.len());
                let line = &line[begin..];
                return Ok(Some(line.strip_suffix(b"\r").unwrap_or(line).to_vec()));
            }
            if self.buffer.len() > LINE_BYTES_MAX {
                return Err(io::Error::other(format!("a line is longer than {LINE_BYTES_MAX} bytes")));
            }
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Ok(None);
            }
        }
    }

    pub(crate) async fn reply(&mut self, reply: &Reply) -> io::Result<()> {
        self.stream.write_all(reply.write().as_bytes()).await?;
        self.stream.flush().await
    }

    /// Returns the raw connection for the TLS handshake. Fails if more input is buffered, since an attacker may have injected it.
    pub(crate) fn into_stream(self) -> io::Result<Box<dyn Duplex>> {
        if self.buffer.is_empty() {
            Ok(self.stream)
        } else {
            Err(io::Error::other("unexpected bytes between AUTH and the TLS handshake"))
        }
    }

    pub(crate) async fn close(mut self) {
        let _ = self.stream.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn lines(bytes: &[u8]) -> Vec<Vec<u8>> {
        let (mut client, server) = tokio::io::duplex(64 << 10);
        client.write_all(bytes).await.unwrap();
        drop(client);
        let mut control = Control::new(Box::new(server));
        let mut lines = Vec::new();
        while let Ok(Some(line)) = control.line().await {
            lines.push(line);
        }
        lines
    }

    #[tokio::test]
    async fn lines_are_read_with_and_without_control_bytes() {
        assert_eq!(lines(b"USER a\r\nPASS b\n\xff\xf4\xf2ABOR\r\nrest").await, [&b"USER a"[..], b"PASS b", b"ABOR"]);
        assert!(lines(&[b'x'; 20_000]).await.is_empty());
    }

    #[tokio::test]
    async fn bytes_sent_before_the_tls_handshake_close_the_connection() {
        let (mut client, server) = tokio::io::duplex(100);
        client.write_all(b"AUTH TLS\r\nUSER eve\r\n").await.unwrap();
        let mut control = Control::new(Box::new(server));
        assert_eq!(control.line().await.unwrap().unwrap(), b"AUTH TLS");
        assert!(control.into_stream().is_err());
    }

    #[test]
    fn a_name_cannot_inject_a_reply() {
        let reply = Reply::new(550, "no \"a\r\n226 done\"").with(vec!["x".to_owned(), "y\n".to_owned()]);
        assert_eq!(reply.write(), "550-x\r\n y \r\n550 no \"a  226 done\"\r\n");
    }
}
