//! The commands that concern events and lanes. `apply` dispatches them.

use serde::{Deserialize, Serialize};

use crate::{AccountName, EventId, LaneName, NewEvent, NodeId, SessionId, Step, Transfer, TransferId, WorkResult};

/// A command that concerns events and lanes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum QueueCommand {
    /// Claims up to `count` events. Events that arrived through `node` are available immediately, and others once they have been ready for
    /// `steal_after_ms`.
    Claim { node: NodeId, session: SessionId, count: u32, steal_after_ms: u64, now_ms: u64 },
    /// A worker is about to run a step that must not be repeated.
    BeginStep { event: EventId, attempt: u32, node: NodeId, session: SessionId, step: u32, now_ms: u64 },
    /// Extends leases whose work is still in progress.
    RenewLeases { node: NodeId, session: SessionId, leases: Vec<(EventId, u32)>, now_ms: u64 },
    /// Reports the results of one node's leases.
    Complete { node: NodeId, session: SessionId, results: Vec<WorkResult>, now_ms: u64 },
    /// Publishes an application's events. Each is accepted or rejected individually.
    PublishEvents {
        account: AccountName,
        /// The node that received the events.
        node: NodeId,
        events: Vec<NewEvent>,
        now_ms: u64,
    },
    /// Applies an operator's action to several events. Each is changed or rejected individually.
    ChangeEvents { events: Vec<EventId>, action: EventAction, now_ms: u64 },
    /// Sets a lane's weight, or pauses or resumes it. `None` keeps the current value.
    SetLane { lane: LaneName, weight: Option<u32>, is_paused: Option<bool>, now_ms: u64 },
    /// Runs the account's route on a received file again, from the beginning. `node` may claim the event first.
    ResubmitTransfer {
        transfer: TransferId,
        /// If this lists sent files of the archive, they go to their destination again, and no route runs.
        #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
        archived: Vec<u64>,
        /// The transfer's row from the history. It returns to the log, unless the log has the transfer.
        #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
        recorded: Option<Box<Transfer>>,
        node: NodeId,
        now_ms: u64,
    },
}

/// An operator's verdict on a step whose outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ResolveAnswer {
    Happened,
    DoItAgain,
}

/// An operator's action on waiting events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum EventAction {
    /// Resumes a dead or waiting event from its failed step. If `steps` is given, those steps are run from the beginning instead.
    Retry { steps: Option<Vec<Step>> },
    /// Discards a dead event, or one whose outcome is unknown.
    Discard,
    /// Cancels an event that has not ended.
    Cancel,
    /// Declares either that the step with the unknown outcome took effect, or that it must be run again.
    Resolve(ResolveAnswer),
    /// Retries with the current route: from the failed step if the steps before it are unchanged, otherwise from the beginning.
    RetryWithCurrentRoute,
    /// Lets a held event continue after the step that has held it.
    Release(crate::DecisionRequest),
    /// Ends a held event as failed. Its files stay.
    Reject(crate::DecisionRequest),
    /// Like `Resolve`, but refused unless each event is still at its attempt. A later attempt may ask about another file.
    ResolveAttempts { answer: ResolveAnswer, attempts: Vec<u32> },
    /// Like `Retry` without steps, but refused unless the event is still dead after this attempt.
    RetryFailure { attempt: u32 },
    /// Like `Discard`, with the same condition.
    DiscardFailure { attempt: u32 },
}

impl EventAction {
    pub(crate) fn answer(&self) -> Option<ResolveAnswer> {
        match self {
            Self::Resolve(answer) | Self::ResolveAttempts { answer, .. } => Some(*answer),
            _ => None,
        }
    }

    /// The plain retry or discard, if the action is one about a particular failure.
    pub fn unconditional(&self) -> Option<Self> {
        match self {
            Self::RetryFailure { .. } => Some(Self::Retry { steps: None }),
            Self::DiscardFailure { .. } => Some(Self::Discard),
            _ => None,
        }
    }

    /// Refuses an answer that is about another attempt. `position` is the event's place in the command.
    pub fn check_attempt(&self, position: usize, event: &crate::EventRecord) -> Result<(), crate::Rejection> {
        match self {
            Self::RetryFailure { attempt } | Self::DiscardFailure { attempt }
                if *attempt != event.attempt || !matches!(event.state, crate::EventState::Dead { .. }) =>
            {
                let state = "past that failure, after another attempt or decision: look at it again".to_owned();
                Err(crate::WrongEventState { event: event.id, state }.into())
            }
            Self::ResolveAttempts { attempts, .. } if attempts.get(position) != Some(&event.attempt) => {
                let state = crate::EventState::OTHER_ATTEMPT.to_owned();
                Err(crate::WrongEventState { event: event.id, state }.into())
            }
            _ => Ok(()),
        }
    }

    /// Whether the action has fields that came with the gate.
    pub(crate) fn names_copies(&self) -> bool {
        matches!(self, Self::Release(request) | Self::Reject(request) if request.copies > 0 || request.withdraws_earlier)
    }
}

/// A person's decision about the events of one command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DecisionRequest {
    /// For each event, in the same order, the [attempt](crate::Hold::attempt) of the hold that the person has seen. A decision that arrives
    /// late therefore cannot answer a later hold of the same run.
    pub attempts: Vec<u32>,
    pub comment: String,
    /// The number of [earlier copies](crate::gate::earlier_copies) that the person has seen. It counts only in a decision about one event.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub copies: u32,
    /// The released file takes the place of the hold's earlier file, which is then never delivered.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub withdraws_earlier: bool,
}
