//! Statistics of the event queue and its lanes.

use flotilla_model::QueueStatistics;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Event counts by state, which are the same on all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueueStatus {
    pub ready: u64,
    pub waiting: u64,
    /// Events blocked by earlier events with the same ordering key.
    #[serde(default)]
    pub blocked: u64,
    pub leased: u64,
    pub dead: u64,
    pub outcome_unknown: u64,
    /// Events that wait for a person to release or reject them.
    #[serde(default)]
    pub held: u64,
    pub oldest_ready_age_ms: u64,
}

impl From<QueueStatistics> for QueueStatus {
    fn from(queue: QueueStatistics) -> Self {
        Self {
            ready: queue.ready,
            waiting: queue.waiting,
            blocked: queue.blocked,
            leased: queue.leased,
            dead: queue.dead,
            outcome_unknown: queue.outcome_unknown,
            held: queue.held,
            oldest_ready_age_ms: queue.oldest_ready_age_ms,
        }
    }
}

/// The fill level of the queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RoomStatus {
    /// `ample`, `tight` (from 90 % full; publishers are slowed down) or `full` (publishers are refused).
    pub level: String,
    pub events: u64,
    /// `EventQueue.maxEvents`.
    pub events_max: u64,
    /// Total size of the data in application events.
    pub data_bytes: u64,
    /// `EventQueue.maxBytes`.
    pub data_bytes_max: u64,
}

/// Response of `GET events/statistics`. Totals are counted since the cluster was created.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventStatistics {
    pub queue: QueueStatus,
    #[serde(default)]
    pub room: RoomStatus,
    #[serde(default)]
    pub lanes: u64,
    #[serde(default)]
    pub lanes_paused: u64,
    pub published_total: u64,
    /// Events published again with the same idempotency key.
    #[serde(default)]
    pub repeated_total: u64,
    pub completed_total: u64,
    /// Failed attempts that were scheduled for a retry.
    #[serde(default)]
    pub retried_total: u64,
    /// Events that became dead letters.
    pub failed_total: u64,
    pub discarded_total: u64,
    #[serde(default)]
    pub expired_total: u64,
    #[serde(default)]
    pub cancelled_total: u64,
    pub leases_granted_total: u64,
    pub leases_lost_total: u64,
    pub results_stale_total: u64,
}

/// One lane. Events within a lane wait in one queue, and lanes share the workers by weight.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LaneView {
    pub name: String,
    /// From 1 to 1000: the lane's share relative to the other lanes that have work.
    pub weight: u32,
    /// A paused lane dispatches no new events to workers; events in progress continue.
    pub is_paused: bool,
    pub ready: u64,
    pub waiting: u64,
    pub blocked: u64,
    pub leased: u64,
    pub dead: u64,
    pub outcome_unknown: u64,
    /// Events that wait for a person to release or reject them.
    #[serde(default)]
    pub held: u64,
    pub oldest_ready_age_ms: u64,
    pub published_total: u64,
    pub completed_total: u64,
    /// Failed attempts that were scheduled for a retry.
    pub retried_total: u64,
    /// Events that became dead letters.
    pub failed_total: u64,
    pub discarded_total: u64,
    pub expired_total: u64,
    pub cancelled_total: u64,
}

/// Query of `GET lanes`, which lists lanes in creation order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct LaneQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_paused: Option<bool>,
    /// Only lanes that have events, or only those that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_events: Option<bool>,
}

/// Body of `PATCH lanes/NAME`. Omitted fields stay unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LaneChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_paused: Option<bool>,
}
