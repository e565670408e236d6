//! Read-only queries on the queue: counts, remaining capacity, and lists of events and lanes.

use serde::{Deserialize, Serialize};

use super::scheduling::open_to;
use crate::ids::{EventId, LaneId, NodeId};
use crate::mention::Mention;
use crate::names::{AccountName, LaneName};
use crate::outcome::Rejection;
use crate::parameters::Parameters;
use crate::queue::Queue;
use crate::queue::event::{EventRecord, EventState};
use crate::queue::lane::{Lane, LaneCounts};
use crate::state::State;
use crate::{QueueBytesFull, QueueFull, parameter_names};

/// The maximum number of (lane, node) pairs that are examined to find the oldest event overall.
const LOOKED_AT_MAX: usize = 1024;

/// Event counts for the whole queue, by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueStatistics {
    pub ready: u64,
    pub waiting: u64,
    pub blocked: u64,
    pub leased: u64,
    pub dead: u64,
    pub outcome_unknown: u64,
    pub held: u64,
    /// Age of the oldest hold by the log's time, in milliseconds.
    pub oldest_held_age_ms: u64,
    /// The total size of application event data.
    pub data_bytes: u64,
    /// Age of the oldest ready event by the log's time, in milliseconds; paused lanes do not count.
    pub oldest_ready_age_ms: u64,
}

impl State {
    pub fn queue_statistics(&self) -> QueueStatistics {
        let queue = &self.queue.index;
        QueueStatistics {
            ready: queue.ready.len(),
            waiting: queue.waiting.len() as u64,
            blocked: queue.blocked,
            leased: queue.leased.len(),
            dead: queue.dead.len() as u64,
            outcome_unknown: queue.outcome_unknown.len() as u64,
            held: queue.held.len() as u64,
            oldest_held_age_ms: queue
                .held_since
                .first()
                .map_or(0, |(since_ms, _)| self.clock_ms().saturating_sub(*since_ms)),
            data_bytes: queue.bytes,
            oldest_ready_age_ms: oldest_ready_age_ms(self),
        }
    }

    /// The remaining capacity for events, by count or by bytes, whichever is lower.
    pub fn queue_room(&self) -> Room {
        let bounds = self.parameters.queue_bounds();
        let filled = |used: u64, limit: u64| used.saturating_mul(1000) / limit.max(1);
        let per_mille =
            filled(self.queue.events.len() as u64, bounds.events).max(filled(self.queue.index.bytes, bounds.bytes));
        match per_mille {
            0..TIGHT_PER_MILLE => Room::Ample,
            TIGHT_PER_MILLE..1000 => Room::Tight { urgency_per_mille: (per_mille - TIGHT_PER_MILLE) * 10 },
            _ => Room::Full,
        }
    }
}

impl Queue {
    /// The number of claimable events that arrived through `node`.
    pub fn ready_at(&self, node: NodeId) -> usize {
        self.index.ready_at.get(&node).map_or(0, |count| *count as usize)
    }

    /// The number of claimable events: all ready events except those in paused lanes.
    pub fn ready_count(&self) -> usize {
        self.index.ready_at.values().sum::<u64>() as usize
    }

    /// Events with the same lane, node and priority are in id order, so the first of each priority is the oldest, apart from retried
    /// events.
    fn oldest_ready_since_ms(&self, lane: LaneId, node: NodeId) -> Option<u64> {
        let (mut oldest, mut rank) = (None, 0);
        while let Some(((.., found), run)) = self.index.ready.range((lane, node, rank)..=(lane, node, u8::MAX)).next() {
            if let Some(EventState::Ready { since_ms }) = self.events.get(&run.first).map(|event| &event.state) {
                oldest = Some(oldest.map_or(*since_ms, |oldest: u64| oldest.min(*since_ms)));
            }
            rank = found + 1;
        }
        oldest
    }

    /// Checks that there is room for one more event with `data_bytes` of data, after `arriving` others in the same command.
    pub(crate) fn check_room(&self, bounds: QueueBounds, arriving: usize, data_bytes: u64) -> Result<(), Rejection> {
        if (self.events.len() + arriving) as u64 >= bounds.events {
            return Err(QueueFull { limit: bounds.events }.into());
        }
        if self.index.bytes + data_bytes > bounds.bytes {
            return Err(QueueBytesFull { limit: bounds.bytes }.into());
        }
        Ok(())
    }

    /// Dead events starting at `from`, in id order.
    pub fn dead_events(&self, from: EventId) -> impl Iterator<Item = &EventRecord> {
        self.index.dead.range(from..).filter_map(|id| self.events.get(id))
    }

    /// Events that became dead letters at or after `since_ms` in the log's time, oldest first.
    pub fn dead_since(&self, since_ms: u64) -> impl Iterator<Item = &EventRecord> {
        self.index.dead_since.range((since_ms, EventId(0))..).filter_map(|(_, id)| self.events.get(id))
    }

    /// Events with an unknown outcome, starting at `from`, in id order.
    pub fn events_with_unknown_outcome(&self, from: EventId) -> impl Iterator<Item = &EventRecord> {
        self.index.outcome_unknown.range(from..).filter_map(|id| self.events.get(id))
    }

    /// Held events starting at `from`, in id order.
    pub fn held_events(&self, from: EventId) -> impl Iterator<Item = &EventRecord> {
        self.index.held.range(from..).filter_map(|id| self.events.get(id))
    }

    /// The ready, waiting and leased events that have failed before, in id order.
    pub(crate) fn retried_events(&self) -> impl Iterator<Item = &EventRecord> {
        self.index.retried.iter().filter_map(|id| self.events.get(id))
    }

    /// Leased events, by node.
    pub fn leased_events(&self) -> impl Iterator<Item = EventId> {
        self.index.leased.ids()
    }

    /// Events that are waiting until a certain time, soonest first.
    pub fn waiting_events(&self) -> impl Iterator<Item = EventId> {
        self.index.waiting.iter().map(|(_, id)| *id)
    }

    /// A lane's ready events, by node and priority.
    pub fn ready_events_of(&self, lane: LaneId) -> impl Iterator<Item = EventId> {
        let keys = (lane, NodeId(0), 0)..=(lane, NodeId(u64::MAX), u8::MAX);
        self.index.ready.range(keys).flat_map(|(_, run)| run.ids())
    }

    /// Lanes starting at `from`, in creation order, with their event counts.
    pub fn lanes_from(&self, from: LaneId) -> impl Iterator<Item = (LaneId, &Lane, LaneCounts)> {
        self.lanes.range(from..).map(|(id, lane)| (*id, lane, self.lane_counts(*id)))
    }
}

impl Parameters {
    /// The current limits. A command reads them only once.
    pub fn queue_bounds(&self) -> QueueBounds {
        QueueBounds {
            events: self.number(parameter_names::MAX_EVENTS, 1_000_000),
            bytes: self.number(parameter_names::MAX_BYTES, 2 << 30),
        }
    }

    /// How many bytes of the most recent event data a node keeps in memory.
    pub fn queue_memory_bytes(&self) -> u64 {
        self.number(parameter_names::MEMORY_BYTES, 256 << 20)
    }
}

/// The number of events that `node` may claim immediately: its own, and those of nodes that do not process events.
pub fn ready_for(state: &State, node: NodeId) -> usize {
    open_to(state, node).map(|(_, count)| count as usize).sum()
}

/// How long the oldest claimable event has waited, in the log's time. With very many lanes, only those next in turn are examined.
/// Paused lanes do not count.
pub fn oldest_ready_age_ms(state: &State) -> u64 {
    let lanes = state.queue.index.lines.iter().take(LOOKED_AT_MAX);
    let since = lanes.filter_map(|(node, lane)| state.queue.oldest_ready_since_ms(lane, node)).min();
    since.map_or(0, |since| state.clock_ms().saturating_sub(since))
}

/// The age of the oldest ready event in one lane, even if it is paused.
pub fn lane_oldest_ready_age_ms(state: &State, lane: LaneId) -> u64 {
    let nodes = state.queue.index.ready_counts.range((lane, NodeId(0))..=(lane, NodeId(u64::MAX)));
    let since = nodes.filter_map(|((lane, node), _)| state.queue.oldest_ready_since_ms(*lane, *node)).min();
    since.map_or(0, |since| state.clock_ms().saturating_sub(since))
}

/// Publishers are throttled above this fill level.
const TIGHT_PER_MILLE: u64 = 900;

/// How full the queue is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Room {
    Ample,
    /// Nearly full, on a scale from 0 (90% full) to 1000 (completely full).
    Tight {
        urgency_per_mille: u64,
    },
    Full,
}

/// The queue's capacity limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueBounds {
    pub events: u64,
    /// The limit on the total size of applications' event data.
    pub bytes: u64,
}

/// Whether a route or an account uses a lane with this name.
pub fn lane_is_named(state: &State, name: &LaneName) -> bool {
    let of_account =
        AccountName::parse(name.as_str()).is_ok_and(|account| state.partners.accounts().contains(&account));
    let mut routes = state.routes.mentioning(Mention::account(name.as_str()));
    of_account || routes.any(|(.., route)| route.lane.as_ref() == Some(name))
}
