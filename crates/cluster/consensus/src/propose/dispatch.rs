//! Delivers a batch to the primary, local or remote. Waits if there is currently no primary.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep, timeout_at};

use super::search::find_primary;
use super::{ForwardReply, ProposeError, WriteFailure, write};
use crate::election::succeeded;
use crate::machine::BatchReply;
use crate::restored::RecoveryGate;
use crate::state_machine::PublishedState;
use crate::transport::{TrafficClass, Transport, TransportError};
use crate::types::{Payload, Raft};
use crate::wire::{self, RequestKind};

/// The delay before retrying a node that has just refused a batch.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// If no known primary accepts a group for this long, the node asks its peers for the leader, and repeats the query at this interval. An
/// election takes less time than this.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// No attempt starts if less time than this is left, because it could turn a definite "nothing was changed" into "unknown".
const TIME_TO_TRY: Duration = Duration::from_millis(100);
/// A former primary that is still running may yet respond, because it receives the entry from its successor after a hand-over. This timeout
/// allows for a few round trips on a high-latency link.
const LAST_ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a proposer waits for its own node to apply the entry. After that, the result is returned anyway.
const READ_YOUR_WRITES_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Dispatcher {
    pub(crate) node: NodeId,
    pub(crate) raft: Raft,
    pub(crate) gate: RecoveryGate,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) published: Arc<PublishedState>,
}

/// The result of one attempt, which decides whether to retry.
enum AttemptOutcome {
    Done(BatchReply),
    /// Nothing was changed: look for the primary again.
    Again,
    /// Nothing was changed: the primary has no room for the batch yet.
    Overloaded,
    Failed(ProposeError),
}

impl Dispatcher {
    /// `place` is the group's in-flight slot. It is released early if the group is waiting for a former primary, so that other groups can
    /// reach the new one.
    pub(crate) async fn dispatch(
        &self,
        payload: Payload,
        deadline: Instant,
        mut place: Option<OwnedSemaphorePermit>,
    ) -> Result<BatchReply, ProposeError> {
        let mut metrics = self.raft.server_metrics();
        let mut search_at = Instant::now() + SEARCH_INTERVAL;
        loop {
            let known = metrics.borrow_and_update().current_leader.map(NodeId);
            let mut found = None;
            if Instant::now() >= search_at {
                search_at = Instant::now() + SEARCH_INTERVAL;
                let search_end = search_at.min(deadline - TIME_TO_TRY);
                found = tokio::select! {
                    biased;
                    found = find_primary(&self.raft, self.node, &*self.transport, search_end) => found,
                    // Do not keep waiting for a dead node's response once a new primary has been elected.
                    _ = metrics.changed() => continue,
                };
            }
            let leader = found.or(known);
            let tried = match leader {
                Some(leader) if leader == self.node => self.write_here(payload.clone(), deadline).await,
                Some(leader) => self.forward(leader, known, &payload, deadline, &mut place).await,
                None => AttemptOutcome::Again,
            };
            let refusal = match tried {
                AttemptOutcome::Done(reply) => return Ok(reply),
                AttemptOutcome::Failed(error) => return Err(error),
                AttemptOutcome::Again => ProposeError::NoPrimary,
                AttemptOutcome::Overloaded => ProposeError::Overloaded,
            };
            let pause = if leader.is_some() { Instant::now() + RETRY_DELAY } else { search_at.min(deadline) };
            if let Ok(Err(_)) = timeout_at(pause, metrics.changed()).await {
                return Err(ProposeError::Shutdown);
            }
            if Instant::now() + TIME_TO_TRY > deadline {
                return Err(refusal);
            }
        }
    }

    async fn write_here(&self, payload: Payload, deadline: Instant) -> AttemptOutcome {
        if self.gate.is_closed() {
            return AttemptOutcome::Again;
        }
        match write(&self.raft, payload, deadline).await {
            Ok(reply) => AttemptOutcome::Done(reply),
            Err(failure) => after(failure, ProposeError::Shutdown),
        }
    }

    /// `known` is the leader as this node currently sees it.
    async fn forward(
        &self,
        leader: NodeId,
        known: Option<NodeId>,
        payload: &Payload,
        deadline: Instant,
        place: &mut Option<OwnedSemaphorePermit>,
    ) -> AttemptOutcome {
        let head = Bytes::copy_from_slice(&wire::head(RequestKind::Forward));
        let message = std::iter::once(head).chain(payload.0.iter().cloned()).collect();
        let time_left = deadline.saturating_duration_since(Instant::now());
        let call = self.transport.call(leader, TrafficClass::Control, message, time_left);
        let in_vain = async {
            succeeded(&self.raft, [leader, known.unwrap_or(leader)]).await;
            drop(place.take());
            sleep(LAST_ANSWER_TIMEOUT).await;
        };
        let answered = tokio::select! {
            biased;
            answered = timeout_at(deadline, call) => answered.ok(),
            () = in_vain => None,
        };
        let answer = match answered {
            Some(Ok(answer)) => answer,
            Some(Err(TransportError::Unreachable { .. })) => return AttemptOutcome::Again,
            Some(Err(TransportError::Unknown { .. })) | None => return AttemptOutcome::Failed(ProposeError::Unknown),
        };
        match wire::accept_answer(&answer) {
            Ok(ForwardReply::Applied(reply)) => {
                self.wait_until_visible(reply.index).await;
                AttemptOutcome::Done(reply)
            }
            Ok(ForwardReply::Failed(failure)) => match after(failure, ProposeError::NoPrimary) {
                // Only the peer is shutting down, so retry.
                AttemptOutcome::Failed(ProposeError::NoPrimary) => AttemptOutcome::Again,
                other => other,
            },
            Ok(ForwardReply::Overloaded) => AttemptOutcome::Overloaded,
            Err(error) => {
                tracing::warn!(%leader, %error, "the primary did not accept a batch");
                AttemptOutcome::Failed(ProposeError::Unknown)
            }
        }
    }

    /// Waits until the change is visible on this node, so that the proposer reads its own write.
    async fn wait_until_visible(&self, index: u64) {
        // A timeout does not matter: the change has been made, and the view will catch up.
        drop(tokio::time::timeout(READ_YOUR_WRITES_TIMEOUT, self.published.view_at(index)).await);
    }
}

fn after(failure: WriteFailure, refused: ProposeError) -> AttemptOutcome {
    match failure {
        WriteFailure::NotPrimary(_) => AttemptOutcome::Again,
        WriteFailure::Unknown => AttemptOutcome::Failed(ProposeError::Unknown),
        WriteFailure::Refused => AttemptOutcome::Failed(refused),
    }
}
