//! Reserves, and the planned switch to one: `cluster/reserve`.

use flotilla_model::{NodeId, rounded_duration};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A possible loss above this raises a warning. The rule in `alerts.yml` uses the same number.
const LOSS_WARNING_MS: u64 = 60_000;

/// Response of `GET cluster/reserve`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReserveStatus {
    pub reserves: Vec<ReserveView>,
    /// Present while this cluster is closed for a switch to a reserve.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hand_over: Option<SiteHandOver>,
}

/// How much a reserve would lack if it had to take over now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReserveView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    /// Whether a primary has recently confirmed the reserve's state.
    pub is_in_contact: bool,
    /// Absent if the reserve has never had contact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_contact_at: Option<Timestamp>,
    /// The reserve has everything that was acknowledged before this moment.
    pub complete_at: Timestamp,
    /// The time since `complete_at`; 0 if the reserve is in contact and lacks nothing. Only a node of the main cluster can report 0.
    pub possible_loss_ms: u64,
    /// The contents that the reserve is known to lack. A reserve without contact cannot count files that it has not heard of.
    pub missing_files: u64,
    pub missing_bytes: u64,
    /// Why the reserve cannot fetch contents, such as a full disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// How far the clock of the reserve's host is ahead of the cluster's time: negative if it is behind. Absent if the difference is
    /// unknown, or a minute or less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ahead_ms: Option<i64>,
}

impl ReserveView {
    /// A promotion moves the cluster's time to the reserve's clock, which has no effect until then.
    pub fn clock_warning(&self) -> Option<String> {
        let ahead_ms = self.clock_ahead_ms?;
        let size = rounded_duration(ahead_ms.unsigned_abs());
        let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
        Some(format!(
            "WARNING: the clock of the reserve, node {}, is {size} {side} the cluster's time: if it is wrong, correct it before a \
             promotion, because files then expire by that clock",
            self.node
        ))
    }

    /// Why the reserve needs attention, as a clause about it.
    pub fn problem(&self) -> Option<String> {
        match &self.obstacle {
            _ if self.last_contact_at.is_none() => Some("has not reported yet".to_owned()),
            _ if !self.is_in_contact => Some("has no contact with a primary".to_owned()),
            Some(reason) => Some(format!("is falling behind: {reason}")),
            None => (self.possible_loss_ms > LOSS_WARNING_MS).then(|| "is far behind".to_owned()),
        }
    }
}

/// The hand-over that has closed this cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteHandOver {
    #[schema(value_type = u64)]
    pub to: NodeId,
    pub started_at: Timestamp,
    pub phase: SiteHandOverPhase,
    /// The number of events that are still running.
    pub running_events: u64,
    /// The first few of them.
    pub running: Vec<RunningEvent>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SiteHandOverPhase {
    /// Events are still running, or the reserve is still fetching.
    Draining,
    /// The reserve has everything and can be promoted.
    Ready,
    /// The cluster stays closed until the reserve confirms that it has not been promoted.
    Cancelling,
}

impl SiteHandOverPhase {
    /// The state of the hand-over, as a clause.
    pub fn description(self) -> &'static str {
        match self {
            Self::Draining => "running events are finishing, and the reserve is catching up",
            Self::Ready => "the reserve has everything and can be promoted",
            Self::Cancelling => "the cancellation waits for the reserve to confirm that it has not been promoted",
        }
    }
}

/// An event that a hand-over waits for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RunningEvent {
    pub event: u64,
    pub account: String,
    #[schema(value_type = u64)]
    pub node: NodeId,
}

/// Body of `POST cluster/reserve/handover`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteHandOverRequest {
    /// Required if the cluster has several reserves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub to: Option<NodeId>,
}
