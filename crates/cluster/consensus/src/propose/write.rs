//! Appends a batch to this node's log, if it is the primary.

use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::impls::ProgressResponder;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use crate::machine::BatchReply;
use crate::types::{Payload, Raft, TypeConfig};

/// Why a batch was not applied, or may not have been.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum WriteFailure {
    /// This node is not the leader, or is not sure that it is; the batch was not appended. Holds the leader's id, if known.
    NotPrimary(Option<u64>),
    /// The batch may have been appended.
    Unknown,
    /// This node no longer accepts writes; the batch was not appended.
    Refused,
}

pub(crate) async fn write(raft: &Raft, payload: Payload, deadline: Instant) -> Result<BatchReply, WriteFailure> {
    let (responder, completed) = ProgressResponder::<TypeConfig, _>::complete_only();
    raft.client_write_ff(payload, Some(responder)).await.map_err(|_| WriteFailure::Refused)?;
    let result = timeout_at(deadline, completed).await.map_err(|_| WriteFailure::Unknown)?;
    match result.map_err(|_| WriteFailure::Unknown)? {
        Ok(response) => Ok(response.data),
        Err(ClientWriteError::ForwardToLeader(ForwardToLeader { leader_id, .. })) => {
            Err(WriteFailure::NotPrimary(leader_id))
        }
        // The entry was appended and then replaced by another leader's log. It may have been committed before that.
        Err(ClientWriteError::LogEntryDiscarded(_)) => Err(WriteFailure::Unknown),
        Err(_) => Err(WriteFailure::Unknown),
    }
}
