//! The message that carries a piece of a snapshot to a follower.

use bytes::{BufMut, Bytes};
use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};

use super::envelope::RequestKind;
use super::reader::{Reader, put_vote};
use super::{VERSION, WireError};
use crate::types::Vote;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SnapshotPiece {
    /// The vote of the sending leader.
    pub(crate) vote: Vote,
    /// Identifies the snapshot.
    pub(crate) id: u64,
    /// The length of the whole snapshot.
    pub(crate) length: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: Bytes,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum SnapshotPieceAnswer {
    /// The sender should continue at this offset.
    Wanted(u64),
    /// The snapshot was installed, or rejected because of a higher vote. Holds the follower's vote.
    Finished(Vote),
}

impl SnapshotPiece {
    pub(crate) fn encode(&self) -> Bytes {
        let mut buffer = Vec::with_capacity(self.bytes.len() + 64);
        buffer.put_u8(VERSION);
        buffer.put_u8(RequestKind::SnapshotPiece as u8);
        put_vote(&mut buffer, &self.vote);
        buffer.put_u64_le(self.id);
        buffer.put_u64_le(self.length);
        buffer.put_u64_le(self.offset);
        buffer.put_u32_le(crc32fast::hash(&self.bytes));
        buffer.put_slice(&self.bytes);
        buffer.into()
    }

    pub(crate) fn decode(from: NodeId, body: Bytes) -> Result<Self, WireError> {
        let mut reader = Reader(body);
        let vote = reader.vote()?;
        if !vote.committed || vote.leader_id.voted_for != from.0 {
            return Err(WireError::InvalidField { field: "vote" });
        }
        let id = reader.u64()?;
        let length = reader.u64()?;
        let offset = reader.u64()?;
        let checksum = reader.u32()?;
        let bytes = reader.0;
        if crc32fast::hash(&bytes) != checksum {
            return Err(WireError::InvalidField { field: "checksum" });
        }
        if offset.checked_add(bytes.len() as u64).is_none_or(|end| end > length) {
            return Err(WireError::InvalidField { field: "offset" });
        }
        Ok(Self { vote, id, length, offset, bytes })
    }
}
