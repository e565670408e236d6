//! Encodes the payload of a log entry as a kind plus bytes. The log and the mesh use the same encoding.

use bytes::Bytes;

use crate::pieces::Pieces;
use crate::types::{EntryPayload, Payload, RaftMembership};

pub(crate) const KIND_BLANK: u8 = 1;
pub(crate) const KIND_BATCH: u8 = 2;
pub(crate) const KIND_MEMBERSHIP: u8 = 3;

/// Why the payload of an entry could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EntryCodecError {
    /// This version does not support the kind.
    #[error("unknown kind of log entry: {kind}")]
    UnknownKind { kind: u8 },
    /// The membership is malformed.
    #[error("malformed membership in a log entry")]
    Membership(#[from] flotilla_model::PositionalReadError),
    #[error("the membership cannot be encoded")]
    UnwritableMembership(#[from] flotilla_model::PositionalWriteError),
}

/// Encodes a payload as its kind and bytes. A batch is not copied.
pub(crate) fn encode(payload: &EntryPayload) -> Result<(u8, Pieces), EntryCodecError> {
    Ok(match payload {
        EntryPayload::Blank => (KIND_BLANK, Pieces::default()),
        EntryPayload::Normal(batch) => (KIND_BATCH, batch.0.clone()),
        EntryPayload::Membership(membership) => (KIND_MEMBERSHIP, Bytes::from(postcard::to_vec(membership)?).into()),
    })
}

/// Decodes a payload from its kind and bytes. A batch is neither copied nor parsed.
pub(crate) fn decode(kind: u8, bytes: Pieces) -> Result<EntryPayload, EntryCodecError> {
    match kind {
        KIND_BLANK => Ok(EntryPayload::Blank),
        KIND_BATCH => Ok(EntryPayload::Normal(Payload(bytes))),
        KIND_MEMBERSHIP => Ok(EntryPayload::Membership(postcard::from_bytes::<RaftMembership>(&bytes.joined())?)),
        kind => Err(EntryCodecError::UnknownKind { kind }),
    }
}
