//! SFTP version 3 (draft-ietf-secsh-filexfer-02), one request at a time.

use std::borrow::Cow;
use std::net::{Shutdown, SocketAddr};
use std::os::fd::AsFd;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use russh::client::{self, Handle, Msg};
use russh::keys::PublicKeyOrCertificate;
use russh::{ChannelStream, kex};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::{ClientResult, Failure, OpenMode, no_answer};

const INIT: u8 = 1;
const OPEN: u8 = 3;
const CLOSE: u8 = 4;
const READ: u8 = 5;
const WRITE: u8 = 6;
const REMOVE: u8 = 13;
const STAT: u8 = 17;
const STATUS: u8 = 101;
const EXTENDED: u8 = 200;

const FLAG_READ: u32 = 0x01;
const FLAG_WRITE: u32 = 0x02;
const FLAG_APPEND: u32 = 0x04;
const FLAG_CREATE: u32 = 0x08;
const FLAG_TRUNCATE: u32 = 0x10;
const NO_ATTRIBUTES: [u8; 4] = [0; 4];

/// The request size that OpenSSH uses.
const REQUEST_BYTES: usize = 32 << 10;
const PACKET_BYTES_MAX: u32 = 256 << 10;

/// Accepts any host key: histories only run against nodes that the harness has started.
struct OwnNode;

impl client::Handler for OwnNode {
    type Error = russh::Error;

    async fn check_server_key(&mut self, _: &PublicKeyOrCertificate) -> Result<bool, russh::Error> {
        Ok(true)
    }
}

/// A second handle to the socket, used to cut it. Otherwise russh's task would close it cleanly.
struct Breaker(std::net::TcpStream);

impl Drop for Breaker {
    fn drop(&mut self) {
        // The node may already have closed the socket.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

pub(crate) struct SftpClient {
    /// Declared first, so that the socket is shut down before the channel is dropped.
    _breaker: Breaker,
    stream: ChannelStream<Msg>,
    _session: Handle<OwnNode>,
    request_id: u32,
    /// The handle of the open upload, with its length prefix.
    handle: Bytes,
    offset: u64,
}

fn string(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    [&(bytes.as_ref().len() as u32).to_be_bytes(), bytes.as_ref()].concat()
}

impl SftpClient {
    pub(super) async fn log_in(address: SocketAddr, account: &str, password: &str) -> ClientResult<Self> {
        let socket = TcpStream::connect(address).await.map_err(no_answer)?;
        socket.set_nodelay(true).map_err(no_answer)?;
        let breaker = Breaker(socket.as_fd().try_clone_to_owned().map_err(no_answer)?.into());
        let mut config = client::Config::default();
        // Use the cheapest key exchange, because each interrupted upload needs a new login.
        config.preferred.kex = Cow::Borrowed(&[kex::CURVE25519]);
        let mut session = client::connect_stream(Arc::new(config), socket, OwnNode).await.map_err(no_answer)?;
        if !session.authenticate_password(account, password).await.map_err(no_answer)?.success() {
            return Err(Failure::TryAgain("the login failed".to_owned()));
        }
        let channel = session.channel_open_session().await.map_err(no_answer)?;
        channel.request_subsystem(true, "sftp").await.map_err(no_answer)?;
        let stream = channel.into_stream();
        let mut client =
            Self { _breaker: breaker, stream, _session: session, request_id: 0, handle: Bytes::new(), offset: 0 };
        client.exchange(&[INIT, 0, 0, 0, 3]).await?;
        Ok(client)
    }

    async fn exchange(&mut self, packet: &[u8]) -> ClientResult<Bytes> {
        self.stream.write_all(&string(packet)).await.map_err(no_answer)?;
        let length = self.stream.read_u32().await.map_err(no_answer)?;
        if length > PACKET_BYTES_MAX {
            return Err(no_answer(format!("unexpected packet length of {length} bytes")));
        }
        let mut answer = vec![0; length as usize];
        self.stream.read_exact(&mut answer).await.map_err(no_answer)?;
        Ok(answer.into())
    }

    /// Returns the fields of the response. The statuses "OK" and "end of file" have no fields.
    async fn call(&mut self, kind: u8, fields: &[&[u8]]) -> ClientResult<Bytes> {
        self.request_id += 1;
        let packet = [&[kind][..], &self.request_id.to_be_bytes(), &fields.concat()].concat();
        let mut answer = self.exchange(&packet).await?;
        let kind = answer.try_get_u8().map_err(no_answer)?;
        if answer.try_get_u32().map_err(no_answer)? != self.request_id {
            return Err(no_answer("the response belongs to another request"));
        }
        if kind != STATUS {
            return Ok(answer);
        }
        let status = answer.try_get_u32().map_err(no_answer)?;
        let length = answer.try_get_u32().map_err(no_answer)? as usize;
        let text = format!("status {status}: {}", String::from_utf8_lossy(answer.get(..length).unwrap_or_default()));
        match status {
            0 | 1 => Ok(Bytes::new()),
            2 => Err(Failure::Missing(text)),
            4 if text.contains("quota") || text.contains("has room for") => Err(Failure::Quota(text)),
            4 => Err(Failure::TryAgain(text)),
            _ => Err(Failure::Refused(text)),
        }
    }

    pub(super) async fn size(&mut self, name: &str) -> ClientResult<u64> {
        let mut attributes = self.call(STAT, &[&string(name)]).await?;
        let _flags = attributes.try_get_u32().map_err(no_answer)?;
        attributes.try_get_u64().map_err(no_answer)
    }

    pub(super) async fn download(&mut self, name: &str) -> ClientResult<Vec<u8>> {
        let handle = self.call(OPEN, &[&string(name), &FLAG_READ.to_be_bytes(), &NO_ATTRIBUTES]).await?;
        let mut contents = Vec::new();
        let read = loop {
            let offset = contents.len() as u64;
            let length = 4 * REQUEST_BYTES as u32;
            match self.call(READ, &[&handle, &offset.to_be_bytes(), &length.to_be_bytes()]).await {
                Ok(data) if data.len() > 4 => contents.extend_from_slice(&data[4..]),
                end => break end,
            }
        };
        let closed = self.call(CLOSE, &[&handle]).await;
        read.and(closed).map(|_| contents)
    }

    pub(super) async fn open(&mut self, name: &str, opening: OpenMode) -> ClientResult<()> {
        let (flag, offset) = match opening {
            OpenMode::Truncate => (FLAG_TRUNCATE, 0),
            OpenMode::Append(offset) => (FLAG_APPEND, offset),
            OpenMode::At(offset) => (0, offset),
        };
        let flags = FLAG_WRITE | FLAG_CREATE | flag;
        self.handle = self.call(OPEN, &[&string(name), &flags.to_be_bytes(), &NO_ATTRIBUTES]).await?;
        self.offset = offset;
        Ok(())
    }

    pub(super) async fn send(&mut self, bytes: Bytes) -> ClientResult<()> {
        let handle = self.handle.clone();
        for chunk in bytes.chunks(REQUEST_BYTES) {
            let offset = self.offset.to_be_bytes();
            if let Err(failure) = self.call(WRITE, &[&handle, &offset, &string(chunk)]).await {
                // Real clients close the file after a refused write, and report the write's error.
                let _ = self.finish().await;
                return Err(failure);
            }
            self.offset += chunk.len() as u64;
        }
        Ok(())
    }

    pub(super) async fn finish(&mut self) -> ClientResult<()> {
        let handle = std::mem::take(&mut self.handle);
        self.call(CLOSE, &[&handle]).await.map(drop)
    }

    pub(super) async fn rename(&mut self, from: &str, to: &str) -> ClientResult<()> {
        self.call(EXTENDED, &[&string("posix-rename@openssh.com"), &string(from), &string(to)]).await.map(drop)
    }

    pub(super) async fn delete(&mut self, name: &str) -> ClientResult<()> {
        self.call(REMOVE, &[&string(name)]).await.map(drop)
    }
}
