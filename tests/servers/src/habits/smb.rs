//! The connection of one SMB 2.1 session: its frames, the login with NTLMv2, and the signatures. `smb_files` handles the other requests.
//!
//! Nothing is encrypted, and the client's signatures are not checked; the tests with Samba cover both.

use hmac::{Hmac, KeyInit, Mac};
use md4::{Digest, Md4};
use smb2::crypto::signing::{SigningAlgorithm, sign_message};
use smb2::msg::header::{ErrorResponse, Header};
use smb2::msg::negotiate::NegotiateResponse;
use smb2::msg::session_setup::{SessionFlags, SessionSetupRequest, SessionSetupResponse};
use smb2::msg::tree_connect::{ShareType, TreeConnectResponse};
use smb2::pack::{Guid, Pack, ReadCursor, Unpack, WriteCursor};
use smb2::types::flags::{Capabilities, HeaderFlags, SecurityMode, ShareCapabilities, ShareFlags};
use smb2::types::status::NtStatus;
use smb2::types::{Command, Dialect, SessionId, TreeId};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::hold::in_turn;
use super::smb_files::{OpenHandles, target_of_rename};
use super::{HabitServer, SharedState};

pub(super) const SHARE: &str = "share";
/// The smallest limit that the protocol allows, so that most files need several requests.
const REQUEST_BYTES_MAX: u32 = 64 << 10;
const CREDITS_GRANTED: u16 = 32;
const CHALLENGE: &[u8; 8] = b"12345678";

/// The body of a response, or the status of a failure.
pub(super) type SmbOutcome<T = Vec<u8>> = Result<T, NtStatus>;

pub(super) struct SmbRequest<'a> {
    pub header: Header,
    body: &'a [u8],
}

impl SmbRequest<'_> {
    pub(super) fn read<T: Unpack>(&self) -> SmbOutcome<T> {
        T::unpack(&mut ReadCursor::new(self.body)).map_err(|_| NtStatus::INVALID_PARAMETER)
    }
}

pub(super) fn packed(message: &impl Pack) -> Vec<u8> {
    let mut bytes = WriteCursor::new();
    message.pack(&mut bytes);
    bytes.into_inner()
}

/// Answers requests until the client or a fault ends the session. A chain of requests in one frame counts as one request.
pub(super) async fn serve(mut stream: TcpStream, state: SharedState) -> Option<()> {
    let mut key = None;
    let mut handles = OpenHandles::default();
    loop {
        let mut frame = vec![0; stream.read_u32().await.ok()? as usize];
        stream.read_exact(&mut frame).await.ok()?;
        let chain = chain_in(&frame)?;
        let outcomes = match chain[0].header.command {
            Command::Negotiate => vec![Ok(negotiated())],
            Command::SessionSetup => vec![log_in(&chain[0], &state, &mut key)],
            Command::TreeConnect => vec![Ok(connected())],
            _ => in_turn(&state, target_of_rename(&chain).as_deref(), |state| handles.answer(state, &chain)).await?,
        };
        for (request, outcome) in chain.iter().zip(outcomes) {
            let message = response(&request.header, outcome, key)?;
            stream.write_all(&[&(message.len() as u32).to_be_bytes(), &message[..]].concat()).await.ok()?;
        }
    }
}

fn chain_in(mut frame: &[u8]) -> Option<Vec<SmbRequest<'_>>> {
    let mut chain = Vec::new();
    loop {
        let header = Header::unpack(&mut ReadCursor::new(frame)).ok()?;
        let next = header.next_command as usize;
        chain.push(SmbRequest { header, body: &frame[Header::SIZE..] });
        if next == 0 {
            return Some(chain);
        }
        frame = frame.get(next..)?;
    }
}

fn response(request: &Header, outcome: SmbOutcome, key: Option<[u8; 16]>) -> Option<Vec<u8>> {
    let (status, body) = match outcome {
        Ok(body) => (NtStatus::SUCCESS, body),
        Err(status @ NtStatus::MORE_PROCESSING_REQUIRED) => (status, with_token(challenge())),
        Err(status) => (status, packed(&ErrorResponse { error_context_count: 0, error_data: vec![0] })),
    };
    let header = Header {
        status,
        credits: CREDITS_GRANTED,
        flags: HeaderFlags(HeaderFlags::SERVER_TO_REDIR | key.map_or(0, |_| HeaderFlags::SIGNED)),
        next_command: 0,
        tree_id: Some(TreeId(1)),
        session_id: SessionId((request.command != Command::Negotiate).into()),
        signature: [0; 16],
        ..request.clone()
    };
    let mut message = [packed(&header), body].concat();
    if let Some(key) = key {
        sign_message(&mut message, &key, SigningAlgorithm::HmacSha256, request.message_id.0, false).ok()?;
    }
    Some(message)
}

fn negotiated() -> Vec<u8> {
    packed(&NegotiateResponse {
        security_mode: SecurityMode(SecurityMode::SIGNING_ENABLED | SecurityMode::SIGNING_REQUIRED),
        dialect_revision: Dialect::Smb2_1,
        server_guid: Guid::ZERO,
        capabilities: Capabilities::default(),
        max_transact_size: REQUEST_BYTES_MAX,
        max_read_size: REQUEST_BYTES_MAX,
        max_write_size: REQUEST_BYTES_MAX,
        system_time: 0,
        server_start_time: 0,
        security_buffer: Vec::new(),
        negotiate_contexts: Vec::new(),
    })
}

fn connected() -> Vec<u8> {
    let share_flags = ShareFlags::default();
    let capabilities = ShareCapabilities::default();
    packed(&TreeConnectResponse { share_type: ShareType::Disk, share_flags, capabilities, maximal_access: u32::MAX })
}

fn with_token(security_buffer: Vec<u8>) -> Vec<u8> {
    packed(&SessionSetupResponse { session_flags: SessionFlags::default(), security_buffer })
}

/// A `CHALLENGE_MESSAGE` (MS-NLMP, section 2.2.1.2) without a target. Its only flag asks for Unicode.
fn challenge() -> Vec<u8> {
    [&b"NTLMSSP\0"[..], &2_u32.to_le_bytes(), &[0; 8], &1_u32.to_le_bytes(), CHALLENGE, &[0; 16]].concat()
}

fn log_in(request: &SmbRequest<'_>, state: &SharedState, key: &mut Option<[u8; 16]>) -> SmbOutcome {
    let token = request.read::<SessionSetupRequest>()?.security_buffer;
    if token.get(8) == Some(&1) {
        return Err(NtStatus::MORE_PROCESSING_REQUIRED);
    }
    let proven = session_key(&token);
    *key = proven.filter(|_| !state.lock().ledger.is_locked);
    if state.lock().log_in(proven.is_some()) { Ok(with_token(Vec::new())) } else { Err(NtStatus::LOGON_FAILURE) }
}

/// The session's key, if the `AUTHENTICATE_MESSAGE` proves the password (MS-NLMP, section 3.3.2).
fn session_key(token: &[u8]) -> Option<[u8; 16]> {
    let wide = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let keyed = |key: &[u8], data: &[u8]| -> Option<[u8; 16]> {
        Some(Hmac::<md5::Md5>::new_from_slice(key).ok()?.chain_update(data).finalize().into_bytes().into())
    };
    let mut field = ReadCursor::new(token.get(20..)?);
    let length = field.read_u16_le().ok()?;
    let _ = field.read_u16_le();
    let offset = field.read_u32_le().ok()?;
    let (proof, nonce) = token.get(offset as usize..)?.get(..length.into())?.split_at_checked(16)?;
    let secret = keyed(&Md4::digest(wide(HabitServer::PASSWORD)), &wide(&HabitServer::USER.to_uppercase()))?;
    keyed(&secret, proof).filter(|_| keyed(&secret, &[CHALLENGE, nonce].concat()).is_some_and(|right| right == proof))
}
