//! SFTP version 3, one request at a time.

use std::sync::Arc;

use futures::StreamExt;
use russh::ChannelStream;
use russh::client::{self, Handle, Msg};
use russh::keys::ssh_key::private::Ed25519Keypair;
use russh::keys::{PrivateKey, PrivateKeyWithHashAlg, PublicKeyOrCertificate};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{Flow, Outcome, Reply, Status};
use crate::common::PASSWORD;
use crate::rules::access_methods::{Action, Operation};
use crate::rules::fixture::{FILE_BYTES, Server};

const INIT: u8 = 1;
const OPEN: u8 = 3;
const CLOSE: u8 = 4;
const READ: u8 = 5;
const WRITE: u8 = 6;
const LSTAT: u8 = 7;
const SETSTAT: u8 = 9;
const FSETSTAT: u8 = 10;
const OPENDIR: u8 = 11;
const READDIR: u8 = 12;
const REMOVE: u8 = 13;
const MKDIR: u8 = 14;
const RMDIR: u8 = 15;
const STAT: u8 = 17;
const RENAME: u8 = 18;
const STATUS: u8 = 101;
const EXTENDED: u8 = 200;

const END_OF_FILE: Status = Status::Sftp(1);
const FOR_READING: u32 = 0x1;
/// Write, create and truncate.
const FOR_REPLACING: u32 = 0x1a;
/// Write, append and create.
const FOR_APPENDING: u32 = 0xe;
const NO_ATTRIBUTES: [u8; 4] = [0; 4];
/// The attribute flag for timestamps, followed by two timestamps in 2001.
const TIMES: [u8; 12] = [0, 0, 0, 8, 59, 0, 0, 0, 59, 0, 0, 0];
const READ_BYTES: u32 = 32 << 10;

/// Safe because the test started the node itself, on loopback.
struct AnyHostKey;

impl client::Handler for AnyHostKey {
    type Error = russh::Error;

    async fn check_server_key(&mut self, _: &PublicKeyOrCertificate) -> Result<bool, russh::Error> {
        Ok(true)
    }
}

fn private_key() -> PrivateKey {
    Ed25519Keypair::from_seed(&[7; 32]).into()
}

/// The public key for accounts that use key authentication.
pub(in super::super) fn public_key() -> anyhow::Result<String> {
    Ok(private_key().public_key().to_openssh()?)
}

fn string(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    [&(bytes.as_ref().len() as u32).to_be_bytes(), bytes.as_ref()].concat()
}

pub(super) struct SftpPartner {
    channel: ChannelStream<Msg>,
    _connection: Handle<AnyHostKey>,
}

impl SftpPartner {
    pub(super) async fn log_in(server: &Server, account: &str, uses_key: bool) -> Outcome<Self> {
        let mut config = client::Config::default();
        config.nodelay = true;
        let mut connection = client::connect(Arc::new(config), server.node().sftp_address(), AnyHostKey).await?;
        let login = if uses_key {
            connection
                .authenticate_publickey(account, PrivateKeyWithHashAlg::new(Arc::new(private_key()), None))
                .await?
        } else {
            connection.authenticate_password(account, PASSWORD).await?
        };
        if !login.success() {
            return Err(Reply::new(Status::NoLogin, ""));
        }
        let channel = connection.channel_open_session().await?;
        channel.request_subsystem(false, "sftp").await?;
        let mut client = Self { channel: channel.into_stream(), _connection: connection };
        client.call(INIT, &[]).await?;
        Ok(client)
    }

    pub(super) async fn perform(&mut self, verb: &str, action: &Action, flow: &Arc<Flow>) -> Outcome {
        let path = &string(&action.path);
        let target = &string(&action.target);
        let shown = match verb {
            "STAT" => self.call(STAT, &[path]).await,
            "LSTAT" => self.call(LSTAT, &[path]).await,
            "MKDIR" => self.call(MKDIR, &[path, &NO_ATTRIBUTES]).await,
            "REMOVE" => self.call(REMOVE, &[path]).await,
            "RMDIR" => self.call(RMDIR, &[path]).await,
            "RENAME" => self.call(RENAME, &[path, target]).await,
            "posix-rename" => self.call(EXTENDED, &[&string("posix-rename@openssh.com"), path, target]).await,
            "SETSTAT" => self.call(SETSTAT, &[path, &TIMES]).await,
            "FSETSTAT" => {
                let handle = self.open(path, FOR_READING).await?;
                let result = self.call(FSETSTAT, &[&handle, &TIMES]).await;
                self.close(&handle, result).await
            }
            "OPENDIR" => {
                let handle = self.call(OPENDIR, &[path]).await?;
                let result = self.read_to_end(READDIR, &handle, flow).await;
                self.close(&handle, result).await
            }
            "READ" => {
                let handle = self.open(path, FOR_READING).await?;
                let result = self.read_to_end(READ, &handle, flow).await;
                self.close(&handle, result).await
            }
            "WRITE" => {
                let is_append = action.operation == Operation::Append;
                let handle = self.open(path, if is_append { FOR_APPENDING } else { FOR_REPLACING }).await?;
                let result = self.write(&handle, if is_append { FILE_BYTES } else { 0 }, flow).await;
                self.close(&handle, result).await
            }
            "copy-data" => {
                let from = self.open(path, FOR_READING).await?;
                let to = self.open(target, FOR_REPLACING).await?;
                let result = self.call(EXTENDED, &[&string("copy-data"), &from, &[0; 16], &to, &[0; 8]]).await;
                let result = self.close(&to, result).await;
                self.close(&from, result).await
            }
            _ => unreachable!("SFTP has no request {verb}"),
        };
        Ok(super::shown(&shown?))
    }

    /// Returns the fields of the response. Every request has the id 3, which for `INIT` serves as the protocol version.
    async fn call(&mut self, kind: u8, fields: &[&[u8]]) -> Outcome<Vec<u8>> {
        self.channel.write_all(&string([&[kind, 0, 0, 0, 3], &*fields.concat()].concat())).await?;
        self.channel.flush().await?;
        let mut packet = vec![0; self.channel.read_u32().await? as usize];
        self.channel.read_exact(&mut packet).await?;
        let fields = packet.split_off(5);
        if packet[0] != STATUS {
            return Ok(fields);
        }
        match u32::from_be_bytes(fields[..4].try_into()?) {
            0 => Ok(Vec::new()),
            status => {
                let length = u32::from_be_bytes(fields[4..8].try_into()?) as usize;
                Err(Reply::new(Status::Sftp(status), &fields[8..8 + length]))
            }
        }
    }

    async fn open(&mut self, path: &[u8], flags: u32) -> Outcome<Vec<u8>> {
        self.call(OPEN, &[path, &flags.to_be_bytes(), &NO_ATTRIBUTES]).await
    }

    /// Real clients close a handle even after an error.
    async fn close(&mut self, handle: &[u8], result: Outcome<Vec<u8>>) -> Outcome<Vec<u8>> {
        let closed = self.call(CLOSE, &[handle]).await;
        result.and_then(|shown| closed.map(|_| shown))
    }

    async fn read_to_end(&mut self, kind: u8, handle: &[u8], flow: &Flow) -> Outcome<Vec<u8>> {
        let mut bytes = Vec::new();
        loop {
            let range = [&(bytes.len() as u64).to_be_bytes()[..], &READ_BYTES.to_be_bytes()].concat();
            match self.call(kind, &[handle, if kind == READ { &range } else { &[] }]).await {
                Ok(fields) => bytes.extend_from_slice(&fields[4..]),
                Err(reply) if reply.status == END_OF_FILE => return Ok(bytes),
                Err(reply) => return Err(Reply { text: reply.text + &super::shown(&bytes), ..reply }),
            }
            flow.begin();
        }
    }

    async fn write(&mut self, handle: &[u8], mut offset: usize, flow: &Arc<Flow>) -> Outcome<Vec<u8>> {
        let mut pieces = flow.pieces();
        while let Some(piece) = pieces.next().await {
            self.call(WRITE, &[handle, &(offset as u64).to_be_bytes(), &string(&piece)]).await?;
            offset += piece.len();
        }
        Ok(Vec::new())
    }
}
