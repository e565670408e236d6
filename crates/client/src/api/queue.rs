//! The event queue and its lanes in numbers.

use flotilla_model::QueueStatistics;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Events by state; the same on all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueueStatus {
    pub ready: u64,
    pub waiting: u64,
    /// Behind others of their ordering key.
    #[serde(default)]
    pub blocked: u64,
    pub leased: u64,
    pub dead: u64,
    pub outcome_unknown: u64,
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
            oldest_ready_age_ms: queue.oldest_ready_age_ms,
        }
    }
}

/// How full the queue is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RoomStatus {
    /// `ample`; `tight` from nine tenths on, when publishers are slowed; `full`, when they are refused.
    pub level: String,
    pub events: u64,
    /// `EventQueue.maxEvents`.
    pub events_max: u64,
    /// Total size of the data in applications' events.
    pub data_bytes: u64,
    /// `EventQueue.maxBytes`.
    pub data_bytes_max: u64,
}

/// `GET events/statistics`. Totals count from the day that the cluster was made.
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
    /// Published again under their idempotency key.
    #[serde(default)]
    pub repeated_total: u64,
    pub completed_total: u64,
    /// Tries that failed and were put off.
    #[serde(default)]
    pub retried_total: u64,
    /// Became dead letters.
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

/// One lane: events in it wait for each other, lanes share the workers by weight.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LaneView {
    pub name: String,
    /// 1 to 1000: its share against the other lanes that have something to do.
    pub weight: u32,
    /// Nothing of it is given to workers; what they have goes on.
    pub is_paused: bool,
    pub ready: u64,
    pub waiting: u64,
    pub blocked: u64,
    pub leased: u64,
    pub dead: u64,
    pub outcome_unknown: u64,
    pub oldest_ready_age_ms: u64,
    pub published_total: u64,
    pub completed_total: u64,
    /// Tries that failed and were put off.
    pub retried_total: u64,
    /// Became dead letters.
    pub failed_total: u64,
    pub discarded_total: u64,
    pub expired_total: u64,
    pub cancelled_total: u64,
}

/// Query of `GET lanes`, in the order in which the lanes were made.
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
    /// Whether something is in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_events: Option<bool>,
}

/// Body of `PATCH lanes/NAME`. What is absent stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LaneChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_paused: Option<bool>,
}
