//! Handles the batches that other nodes forward to the primary.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::{WriteFailure, write};
use crate::batch;
use crate::commit_waiters::CommitWaiters;
use crate::machine::BatchReply;
use crate::pieces::Pieces;
use crate::restored::RecoveryGate;
use crate::types::{Payload, Raft};
use crate::wire::{self, Refusal};

/// The maximum number of forwarded batches in progress; each node sends only a few at a time. Further batches are rejected, and their
/// senders retry.
const FORWARDED_MAX: usize = 64;

/// The outcome of a forwarded batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ForwardReply {
    Applied(BatchReply),
    Failed(WriteFailure),
    Overloaded,
}

pub(crate) struct ForwardServer {
    raft: Raft,
    timeout: Duration,
    awaited: Arc<CommitWaiters>,
    slots: Semaphore,
    gate: RecoveryGate,
}

impl ForwardServer {
    pub(crate) fn new(raft: Raft, timeout: Duration, awaited: Arc<CommitWaiters>, gate: RecoveryGate) -> Self {
        Self { raft, timeout, awaited, slots: Semaphore::new(FORWARDED_MAX), gate }
    }

    /// The body is the raw batch. It is validated here, because an unreadable entry would stop every node.
    pub(crate) async fn handle(&self, from: NodeId, body: Bytes) -> Result<Bytes, Refusal> {
        let payload = Payload(Pieces::apart(body));
        batch::decode(&payload)?;
        if self.gate.is_closed() {
            return wire::answer(&ForwardReply::Failed(WriteFailure::NotPrimary(None)));
        }
        let Ok(_slot) = self.slots.try_acquire() else {
            return wire::answer(&ForwardReply::Overloaded);
        };
        let batch = self.awaited.batch(from);
        let reply = match write(&self.raft, payload, Instant::now() + self.timeout).await {
            Ok(reply) => {
                batch.applied(reply.index);
                ForwardReply::Applied(reply)
            }
            Err(failure) => ForwardReply::Failed(failure),
        };
        wire::answer(&reply)
    }
}
