//! The envelope around every message: the version, followed by the request kind or the response status.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{MESSAGE_BYTES_MAX, VERSION, WireError};

/// The operation that a request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum RequestKind {
    AppendEntries = 1,
    Vote = 2,
    PreVote = 3,
    SnapshotPiece = 4,
    TransferLeader = 5,
    Forward = 16,
    ReadIndex = 17,
    Situation = 18,
    CommitPosition = 19,
}

impl RequestKind {
    const ALL: [Self; 9] = [
        Self::AppendEntries,
        Self::Vote,
        Self::PreVote,
        Self::SnapshotPiece,
        Self::TransferLeader,
        Self::Forward,
        Self::ReadIndex,
        Self::Situation,
        Self::CommitPosition,
    ];
}

const STATUS_OK: u8 = 0;
const STATUS_REFUSED: u8 = 1;
const REFUSAL_BYTES_MAX: usize = 1024;

/// The reason for rejecting a request or a response. The text is sent to the peer.
pub(crate) struct Refusal(pub(crate) String);

impl<E: std::error::Error> From<E> for Refusal {
    fn from(error: E) -> Self {
        Self(error.to_string())
    }
}

/// The first two bytes of a request: version and kind.
pub(crate) fn head(kind: RequestKind) -> [u8; 2] {
    [VERSION, kind as u8]
}

/// Encodes a request with a postcard body.
pub(crate) fn request(kind: RequestKind, body: &impl Serialize) -> Result<Bytes, WireError> {
    Ok(postcard::serialize_with_flavor(body, head(kind).to_vec())?.into())
}

/// Encodes a response with a postcard body.
pub(crate) fn answer(body: &impl Serialize) -> Result<Bytes, Refusal> {
    Ok(postcard::serialize_with_flavor(body, vec![VERSION, STATUS_OK])?.into())
}

/// Encodes a refusal as a response.
pub(crate) fn refuse(refusal: Refusal) -> Bytes {
    let text = refusal.0.as_bytes();
    let mut bytes = vec![VERSION, STATUS_REFUSED];
    bytes.extend_from_slice(&text[..text.len().min(REFUSAL_BYTES_MAX)]);
    bytes.into()
}

fn open(message: &Bytes) -> Result<(u8, Bytes), WireError> {
    if message.len() > MESSAGE_BYTES_MAX {
        return Err(WireError::TooLong { length: message.len() });
    }
    match message[..] {
        [VERSION, what, ..] => Ok((what, message.slice(2..))),
        [found, _, ..] => Err(WireError::UnknownVersion { found }),
        _ => Err(WireError::Truncated),
    }
}

/// Splits a request into its kind and body.
pub(crate) fn accept_request(message: &Bytes) -> Result<(RequestKind, Bytes), WireError> {
    let (found, body) = open(message)?;
    let kind = RequestKind::ALL.into_iter().find(|kind| *kind as u8 == found);
    Ok((kind.ok_or(WireError::UnknownKind { found })?, body))
}

/// Decodes the body of a response.
pub(crate) fn accept_answer<T: DeserializeOwned>(message: &Bytes) -> Result<T, WireError> {
    let (status, body) = open(message)?;
    match status {
        STATUS_OK => body_of(&body),
        _ => Err(WireError::Refused { message: String::from_utf8_lossy(&body).into_owned() }),
    }
}

/// Decodes a postcard body, which must have no trailing bytes.
pub(crate) fn body_of<T: DeserializeOwned>(body: &Bytes) -> Result<T, WireError> {
    let (value, rest) = postcard::take_from_bytes(body)?;
    if rest.is_empty() { Ok(value) } else { Err(WireError::TrailingBytes { count: rest.len() }) }
}
