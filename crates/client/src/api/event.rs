//! Events of the queue, and what people do with them.

use flotilla_model::{EventId, NodeId, TransferId};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::{StepChange, StepRunView, StepView};

/// An event that has not ended.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EventView {
    #[schema(value_type = u64)]
    pub id: EventId,
    pub kind: String,
    pub account: String,
    #[serde(default)]
    pub lane: String,
    /// 0 to 9, 9 goes first.
    #[serde(default)]
    pub priority: u8,
    /// Path of the file, if the event is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Size of the file, or of the event's data.
    pub size_bytes: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub transfer: Option<TransferId>,
    /// Events of one account and key run in order, one at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ordering_key: Option<String>,
    /// The event expires at this time unless a worker is processing it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// W3C trace id that its publisher gave: 32 hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace: Option<String>,
    /// The node that took it.
    #[schema(value_type = u64)]
    pub origin: NodeId,
    pub created_at: Timestamp,
    /// `ready`, `waiting`, `blocked`, `leased`, `dead` or `outcome-unknown`.
    pub state: String,
    /// Since when, or until when it waits.
    pub state_at: Timestamp,
    /// Why it is dead or its outcome is unknown, why its last try failed, or what it waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The step, counted from 0, that may or may not have happened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubtful_step: Option<u32>,
    /// The node that works on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub leased_to: Option<NodeId>,
    /// Its lease ends then unless it is renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_expires_at: Option<Timestamp>,
    /// Leases given so far.
    pub attempt: u32,
    /// Tries that failed.
    pub failures: u32,
    /// Leases whose process died.
    #[serde(default)]
    pub lost_leases: u32,
    /// The first step, counted from 0, that has not succeeded.
    pub next_step: u32,
    pub steps: Vec<StepView>,
    /// The step runs so far; returned for a single event only, not in lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub runs: Vec<StepRunView>,
    /// The application's data, exactly as sent; returned for a single event only, not in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<serde_json::Value>)]
    pub data: Option<Box<RawValue>>,
    /// The same when it is no JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_base64: Option<String>,
}

/// Events that wait for an operator and have one cause. Item of `GET events/causes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CauseView {
    pub account: String,
    /// `dead` or `outcome-unknown`.
    pub state: String,
    /// That of the latest event.
    pub reason: String,
    /// The step that failed: its kind, and the object that it works on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    pub count: u64,
    /// When the first of them failed.
    pub since: Timestamp,
    pub latest: Timestamp,
    /// The latest event.
    #[schema(value_type = u64)]
    pub example: EventId,
}

/// Which events are meant: query of `GET events` and `GET events/ids`, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct EventQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// As `state` of an event; `dead` lists the dead letters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lane: Option<String>,
    /// One kind, or those with a beginning: `order.*`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// A part of `reason` of an event, in any case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_before: Option<Timestamp>,
}

/// Most events of one request.
pub const CHANGED_EVENTS_MAX: usize = 1024;

/// A person's word on a step that may or may not have happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Resolution {
    Happened,
    DoItAgain,
}

/// Body of `POST events/ID/operations/resolve`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResolveRequest {
    pub answer: Resolution,
}

/// Body of `POST events/operations/discard` and `…/cancel`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EventSelection {
    #[schema(value_type = Vec<u64>)]
    pub ids: Vec<EventId>,
}

/// Body of `POST events/operations/retry`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RetryManyRequest {
    #[schema(value_type = Vec<u64>)]
    pub ids: Vec<EventId>,
    /// Another route, run from its beginning; absent: go on at the failed step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<StepChange>>,
    /// Use each event's route as it is now: from the failed step if the steps before it are unchanged, otherwise from the beginning. An
    /// event that would repeat a delivery is refused. Not together with `steps`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub current_route: bool,
}

/// Body of `POST events/operations/resolve`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResolveManyRequest {
    #[schema(value_type = Vec<u64>)]
    pub ids: Vec<EventId>,
    pub answer: Resolution,
}

/// The outcome of one request to change events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventsChanged {
    pub changed: u64,
    /// The others, each with the reason.
    pub refused: Vec<RefusedEvent>,
    /// The log index that a node must have applied to show it.
    pub log_index: u64,
}

/// An event that stayed as it was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedEvent {
    #[schema(value_type = u64)]
    pub id: EventId,
    /// As of a problem.
    pub code: String,
    pub detail: String,
}
