//! Carries SMB's messages over a socket that the site has dialled, so that proxies, Edges and fencing apply.

use std::io;
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use bytes::Buf;
use smb2::client::connection::Connection;
use smb2::crypto::kdf::PreauthHasher;
use smb2::msg::header::Header;
use smb2::msg::negotiate::{CIPHER_AES_128_CCM, CIPHER_AES_128_GCM, NegotiateContext, NegotiateRequest};
use smb2::pack::{Pack, ReadCursor, Unpack, WriteCursor};
use smb2::transport::{TransportReceive, TransportSend};
use smb2::types::Command;
use smb2::types::flags::Capabilities;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::gcm::SmbGcm;
use crate::fencing::FencedSocket;

/// A message follows its length in three bytes, after a zero byte (MS-SMB2, section 2.1).
const MESSAGE_BYTES_MAX: usize = 0xff_ffff;

/// The state that both directions of a connection share.
#[derive(Default)]
pub(super) struct SmbTraffic {
    first_request: OnceLock<Vec<u8>>,
    first_response: OnceLock<Vec<u8>>,
    /// The bytes of the last SESSION_SETUP request, until the login takes them.
    pub(super) login_request: parking_lot::Mutex<Vec<u8>>,
    pub(super) last_received: parking_lot::Mutex<Option<Instant>>,
    /// The cipher of all messages after the login, unless the library protects them.
    pub(super) cipher: OnceLock<SmbGcm>,
}

struct MessageWriter(Mutex<WriteHalf<FencedSocket>>, Arc<SmbTraffic>);
struct MessageReader(Mutex<ReadHalf<FencedSocket>>, Arc<SmbTraffic>);

/// Agrees on a dialect. The connection never reconnects by itself, and follows no referral.
///
/// The writer amends the library's offer, so the hash from which the keys are derived is computed from the messages that were really
/// exchanged.
pub(super) async fn negotiate(socket: FencedSocket, host: &str, traffic: &Arc<SmbTraffic>) -> smb2::Result<Connection> {
    let (reader, writer) = tokio::io::split(socket);
    let writer = MessageWriter(writer.into(), traffic.clone());
    let reader = MessageReader(reader.into(), traffic.clone());
    let mut connection = Connection::from_transport(Box::new(writer), Box::new(reader), host);
    connection.set_compression_requested(false);
    // The site's own timeout applies instead.
    connection.set_response_timeout(None);
    connection.set_send_timeout(None);
    connection.set_keepalive(None);
    connection.negotiate().await?;
    connection.with_preauth_hasher_mut(|hash| {
        *hash = PreauthHasher::new();
        [traffic.first_request.get(), traffic.first_response.get()]
            .into_iter()
            .flatten()
            .for_each(|message| hash.update(message));
    });
    Ok(connection)
}

fn amended_offer(negotiate: &[u8]) -> smb2::Result<Vec<u8>> {
    let mut original = ReadCursor::new(negotiate);
    let mut amended = WriteCursor::new();
    amended.write_bytes(original.read_bytes(Header::SIZE)?);
    let mut offer = NegotiateRequest::unpack(&mut original)?;
    // Without this capability, Samba chooses no cipher.
    offer.capabilities = Capabilities::new(offer.capabilities.bits() | Capabilities::ENCRYPTION);
    for context in &mut offer.negotiate_contexts {
        if let NegotiateContext::Encryption { ciphers } = context {
            // With AES-256, the library derives a signing key of the wrong length.
            *ciphers = vec![CIPHER_AES_128_GCM, CIPHER_AES_128_CCM];
        }
    }
    offer.pack(&mut amended);
    Ok(amended.into_inner())
}

#[async_trait]
impl TransportSend for MessageWriter {
    async fn send(&self, message: &[u8]) -> smb2::Result<()> {
        let first = &self.1.first_request;
        let offer = first.get().is_none().then(|| amended_offer(message)).transpose()?;
        let message = offer.map_or(message, |offer| first.get_or_init(|| offer).as_slice());
        if Header::unpack(&mut ReadCursor::new(message)).is_ok_and(|header| header.command == Command::SessionSetup) {
            *self.1.login_request.lock() = message.to_vec();
        }
        let sealed = self.1.cipher.get().map(|cipher| cipher.seal(message)).transpose()?;
        let message = sealed.as_deref().unwrap_or(message);
        let length = (message.len() as u32).to_be_bytes();
        Ok(self.0.lock().await.write_all_buf(&mut Buf::chain(&length[..], message)).await?)
    }
}

#[async_trait]
impl TransportReceive for MessageReader {
    async fn receive(&self) -> smb2::Result<Vec<u8>> {
        let mut reader = self.0.lock().await;
        let length = reader.read_u32().await? as usize;
        if length > MESSAGE_BYTES_MAX {
            return Err(io::Error::other("the response is not valid SMB").into());
        }
        let mut message = Vec::with_capacity(length);
        let mut body = (&mut *reader).take(length as u64);
        while message.len() < length {
            if body.read_buf(&mut message).await? == 0 {
                return Err(smb2::Error::Disconnected);
            }
            *self.1.last_received.lock() = Some(Instant::now());
        }
        self.1.first_response.get_or_init(|| message.clone());
        match self.1.cipher.get() {
            Some(cipher) => cipher.open(message),
            None => Ok(message),
        }
    }
}
