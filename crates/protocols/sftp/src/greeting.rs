//! Reads the client's version and its algorithms from the start of a connection, which the SSH library does not report.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use flotilla_model::LoginClient;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// RFC 4253 lets a client assume packets of this size, and the version line has at most 255 bytes.
const GREETING_BYTES_MAX: usize = 35_000 + 255;
const KEXINIT: u8 = 20;

/// Passes a connection on unchanged, and keeps its bytes until the greeting is complete.
pub(crate) struct GreetingReader<S> {
    stream: S,
    /// `None` after the greeting.
    bytes: Option<Vec<u8>>,
    client: Arc<OnceLock<LoginClient>>,
}

impl<S> GreetingReader<S> {
    pub(crate) fn new(stream: S, client: Arc<OnceLock<LoginClient>>) -> Self {
        Self { stream, bytes: Some(Vec::new()), client }
    }
}

/// The version line, and the algorithms of the first packet (RFC 4253, 4.2 and 7.1). `None` while the bytes are incomplete.
pub(crate) fn parse(bytes: &[u8]) -> Option<LoginClient> {
    let (line, rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
    let software = String::from_utf8_lossy(line.trim_ascii_end());
    let software = software.strip_prefix("SSH-2.0-").unwrap_or(&software).to_owned();
    let mut client = LoginClient { software, ..LoginClient::default() };
    // The padding's length and the type precede the cookie.
    let [_, KEXINIT, payload @ ..] = string(rest)?.0 else { return Some(client) };
    let mut lists = payload.get(16..).unwrap_or_default();
    // The key exchange, the host key, and both directions of the cipher and the MAC. Clients offer the same in both directions.
    for is_read in [true, true, true, false, true] {
        let Some((list, rest)) = string(lists) else { break };
        if is_read {
            String::from_utf8_lossy(list).split(',').for_each(|name| client.note_offer(name));
        }
        lists = rest;
    }
    Some(client)
}

/// The bytes after a length, and the rest.
fn string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u32::from_be_bytes(*length) as usize)
}

impl<S: AsyncRead + Unpin> AsyncRead for GreetingReader<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, target: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = target.filled().len();
        ready!(Pin::new(&mut this.stream).poll_read(context, target))?;
        if let Some(bytes) = &mut this.bytes {
            bytes.extend_from_slice(&target.filled()[before..]);
            if let Some(client) = parse(bytes) {
                this.client.get_or_init(|| client);
                this.bytes = None;
            } else if bytes.len() > GREETING_BYTES_MAX {
                this.bytes = None;
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for GreetingReader<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn with_length(bytes: &[u8]) -> Vec<u8> {
        [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
    }

    #[test]
    fn a_greeting_is_read_once_its_first_packet_is_complete() {
        let lists = ["sntrup761x25519-sha512,curve25519-sha256", "ssh-rsa", "aes128-cbc", "aes256-ctr", "hmac-sha1"];
        let lists = lists.map(|list| with_length(list.as_bytes())).concat();
        let packet = with_length(&[&[4, KEXINIT][..], &[0; 16], &lists, &[0; 4]].concat());
        let bytes = [b"SSH-2.0-JSCH-0.1.54\r\n".as_slice(), &packet].concat();
        assert!((0..bytes.len()).all(|end| parse(&bytes[..end]).is_none()));
        let client = parse(&bytes).unwrap();
        let offers: Vec<_> = client.offers().map(|one| one.name).collect();
        assert_eq!(client.software, "JSCH-0.1.54");
        assert_eq!(offers, ["curve25519-sha256", "ssh-rsa", "aes128-cbc", "hmac-sha1"]);
    }

    proptest! {
        #[test]
        fn any_complete_packet_ends_the_greeting(payload in prop::collection::vec(0..32_u8, 0..80)) {
            let packet = with_length(&[&[4, KEXINIT][..], &payload].concat());
            prop_assert!(parse(&[b"SSH-2.0-x\n".as_slice(), &packet].concat()).is_some());
        }
    }
}
