//! Indexes of the event queue: which events are ready, waiting or leased. Derived from the events' rows.
//!
//! | file | subject |
//! |---|---|
//! | `lines`, `scheduling` | which lane and which events come next |
//! | `runs` | sets of events |
//! | `statistics` | counts and listings |

mod lines;
mod runs;
mod scheduling;
mod statistics;

use super::Queue;
use super::event::{EventRecord, EventState, EventsByKey, Run};
use super::lane::{Lane, LaneCounts};
use crate::ids::{BlobId, EventId, LaneId, NodeId};
use crate::names::{AccountName, EventKey};
use crate::ordered_map::{OrderedMap, OrderedSet};

use super::site_lines::SiteLines;
pub(crate) use lines::Lines;
use runs::EventSets;
pub(crate) use scheduling::choose;
pub use scheduling::may_steal;
pub use statistics::{
    QueueBounds, QueueStatistics, Room, lane_is_named, lane_oldest_ready_age_ms, oldest_ready_age_ms, ready_for,
};

/// The per-lane data that the indexes need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LaneIndex {
    pub(crate) counts: LaneCounts,
    stride: u64,
    is_paused: bool,
}

/// A ready event's sort key: its lane, the node that it arrived through, and its rank (most urgent first).
pub(crate) type ReadyKey = (LaneId, NodeId, u8);

/// Consecutive ready events, collected so that they can be indexed together.
#[derive(Debug, Default)]
pub(crate) struct Arrivals(Option<(ReadyKey, Run)>);

/// The queue's indexes. Each event is in exactly one of `ready`, `waiting`, `leased`, `blocked`, `held`, `dead` and `outcome_unknown`.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct QueueIndex {
    ready: EventSets<ReadyKey>,
    /// The number of ready events per lane and node. Zero counts have no entry.
    ready_counts: OrderedMap<(LaneId, NodeId), u64>,
    /// The number of ready events per origin node, excluding paused lanes. Zero counts have no entry.
    ready_at: OrderedMap<NodeId, u64>,
    pub(crate) lines: Lines,
    /// Events that are waiting until a certain time.
    pub(crate) waiting: OrderedSet<(u64, EventId)>,
    /// Leased events by node.
    pub(crate) leased: EventSets<NodeId>,
    /// Events that expire unless a worker claims them, by expiry time.
    pub(crate) expiries: OrderedSet<(u64, EventId)>,
    blocked: u64,
    pub(crate) dead: OrderedSet<EventId>,
    /// Dead events, by the time they became dead letters.
    pub(crate) dead_since: OrderedSet<(u64, EventId)>,
    pub(crate) outcome_unknown: OrderedSet<EventId>,
    held: OrderedSet<EventId>,
    /// Held events, by the time of their hold.
    held_since: OrderedSet<(u64, EventId)>,
    /// The ready, waiting and leased events that have failed before.
    retried: OrderedSet<EventId>,
    /// Events with an ordering key, in order.
    pub(crate) ordered: OrderedSet<(AccountName, EventKey, EventId)>,
    pub(crate) site_lines: SiteLines,
    pub(crate) lanes: OrderedMap<LaneId, LaneIndex>,
    /// The total size of all event data, before encryption.
    pub(crate) bytes: u64,
    /// Applications' events, by the key of their data.
    pub(crate) by_key: EventsByKey,
    /// The events that are about a file, by its contents.
    by_contents: OrderedSet<(BlobId, EventId)>,
}

impl QueueIndex {
    /// Registers a lane that was created or read from a snapshot. Call this before adding its events.
    pub(crate) fn open_lane(&mut self, id: LaneId, lane: &Lane) {
        let index = LaneIndex { counts: LaneCounts::default(), stride: lane.stride(), is_paused: lane.is_paused };
        self.lanes.insert(id, index);
    }

    pub(crate) fn add(&mut self, event: &EventRecord) {
        let mut arrivals = Arrivals::default();
        self.add_arriving(event, &mut arrivals);
        self.settle(&mut arrivals);
    }

    /// Adds one event of a batch. The collected events are only indexed once they are [settled](QueueIndex::settle).
    pub(crate) fn add_arriving(&mut self, event: &EventRecord, arrivals: &mut Arrivals) {
        self.bytes += event.counted_bytes();
        if let Some(file) = event.file() {
            self.by_contents.insert((file.blob, event.id));
        }
        if let Some(data) = event.published_data() {
            self.by_key.add(data);
        }
        if let Some(key) = event.ordering_key() {
            self.ordered.insert((event.account.clone(), key.clone(), event.id));
        }
        if !matches!(event.state, EventState::Ready { .. })
            || event.expires_ms().is_some()
            || event.site_wait().is_some()
            || is_retried(event)
        {
            return self.place(event);
        }
        let key = ready_key(event);
        match &mut arrivals.0 {
            Some((known, run)) if *known == key && run.end() == event.id => run.count += 1,
            _ => {
                self.settle(arrivals);
                arrivals.0 = Some((key, Run::one(event.id)));
            }
        }
    }

    /// Adds the collected events to the indexes.
    pub(crate) fn settle(&mut self, arrivals: &mut Arrivals) {
        if let Some((key, run)) = arrivals.0.take() {
            self.add_ready(key, run);
        }
    }

    /// Stops counting the data and the retry of an event that leaves the queue.
    pub(crate) fn release_data(&mut self, event: &EventRecord) {
        self.bytes -= event.counted_bytes();
        if is_retried(event) {
            self.retried.remove(&event.id);
        }
        if let Some(file) = event.file() {
            self.by_contents.remove(&(file.blob, event.id));
        }
        if let Some(data) = event.published_data() {
            self.by_key.remove(data);
        }
    }

    pub(crate) fn remove(&mut self, event: &EventRecord) {
        self.release_data(event);
        if let Some(key) = event.ordering_key() {
            self.ordered.remove(&(event.account.clone(), key.clone(), event.id));
        }
        self.displace(event);
    }

    /// Adds an event to the index for its state.
    fn place(&mut self, event: &EventRecord) {
        self.site_lines.add(event);
        if is_retried(event) {
            self.retried.insert(event.id);
        }
        if let Some(expires_ms) = expiry(event) {
            self.expiries.insert((expires_ms, event.id));
        }
        let counts = &mut self.lanes.get_or_default(&event.lane).counts;
        match &event.state {
            EventState::Ready { .. } => self.add_ready(ready_key(event), Run::one(event.id)),
            EventState::Waiting { not_before_ms } => {
                counts.waiting += 1;
                self.waiting.insert((*not_before_ms, event.id));
            }
            EventState::Leased(lease) => {
                counts.leased += 1;
                self.leased.insert(lease.node, Run::one(event.id));
            }
            EventState::Dead { since_ms, .. } => {
                counts.dead += 1;
                self.dead.insert(event.id);
                self.dead_since.insert((*since_ms, event.id));
            }
            EventState::OutcomeUnknown { .. } => {
                counts.outcome_unknown += 1;
                self.outcome_unknown.insert(event.id);
            }
            EventState::Blocked { .. } => {
                counts.blocked += 1;
                self.blocked += 1;
            }
            EventState::Held { since_ms } => {
                counts.held += 1;
                self.held.insert(event.id);
                self.held_since.insert((*since_ms, event.id));
            }
        }
    }

    /// Removes an event from the index for its state.
    fn displace(&mut self, event: &EventRecord) {
        self.site_lines.remove(event);
        if is_retried(event) {
            self.retried.remove(&event.id);
        }
        if let Some(expires_ms) = expiry(event) {
            self.expiries.remove(&(expires_ms, event.id));
        }
        let counts = &mut self.lanes.get_or_default(&event.lane).counts;
        match &event.state {
            EventState::Ready { .. } => self.take_ready(ready_key(event), Run::one(event.id)),
            EventState::Waiting { not_before_ms } => {
                counts.waiting -= 1;
                self.waiting.remove(&(*not_before_ms, event.id));
            }
            EventState::Leased(lease) => {
                counts.leased -= 1;
                self.leased.remove(lease.node, Run::one(event.id));
            }
            EventState::Dead { since_ms, .. } => {
                counts.dead -= 1;
                self.dead.remove(&event.id);
                self.dead_since.remove(&(*since_ms, event.id));
            }
            EventState::OutcomeUnknown { .. } => {
                counts.outcome_unknown -= 1;
                self.outcome_unknown.remove(&event.id);
            }
            EventState::Blocked { .. } => {
                counts.blocked -= 1;
                self.blocked -= 1;
            }
            EventState::Held { since_ms } => {
                counts.held -= 1;
                self.held.remove(&event.id);
                self.held_since.remove(&(*since_ms, event.id));
            }
        }
    }

    fn add_ready(&mut self, key: ReadyKey, run: Run) {
        let (lane_id, node, _) = key;
        let lane = self.lanes.get_or_default(&lane_id);
        lane.counts.ready += run.count;
        let count = self.ready_counts.get_or_default(&(lane_id, node));
        if !lane.is_paused {
            if *count == 0 {
                self.lines.join(node, lane_id, lane.stride);
            }
            *self.ready_at.get_or_default(&node) += run.count;
        }
        *count += run.count;
        self.ready.insert(key, run);
    }

    fn take_ready(&mut self, key: ReadyKey, run: Run) {
        let (lane_id, node, _) = key;
        let lane = self.lanes.get_or_default(&lane_id);
        lane.counts.ready -= run.count;
        let is_paused = lane.is_paused;
        let was_last = count_down(&mut self.ready_counts, &(lane_id, node), run.count);
        if !is_paused {
            count_down(&mut self.ready_at, &node, run.count);
            if was_last {
                self.lines.leave(node, lane_id);
            }
        }
        self.ready.remove(key, run);
    }

    /// Leases ready events to workers on `node`. Each must also be [kept from expiring](QueueIndex::keep_from_expiring).
    pub(crate) fn lease(&mut self, key: ReadyKey, run: Run, node: NodeId) {
        self.take_ready(key, run);
        self.lanes.get_or_default(&key.0).counts.leased += run.count;
        self.leased.insert(node, run);
    }

    /// Removes events that were leased to `node`. `lanes` has the count for each lane.
    pub(crate) fn end_leases(&mut self, node: NodeId, run: Run, lanes: &[(LaneId, u64)]) {
        self.leased.remove(node, run);
        for (lane, count) in lanes {
            self.lanes.get_or_default(lane).counts.leased -= count;
        }
    }

    /// Cancels the expiry of an event that a worker has claimed.
    pub(crate) fn keep_from_expiring(&mut self, event: &EventRecord) {
        if let Some(expires_ms) = event.expires_ms() {
            self.expiries.remove(&(expires_ms, event.id));
        }
    }

    /// Updates the indexes after a lane was paused, resumed or given a new weight.
    pub(crate) fn set_lane(&mut self, id: LaneId, lane: &Lane) {
        let Some(index) = self.lanes.get_mut(&id) else { return };
        index.stride = lane.stride();
        if std::mem::replace(&mut index.is_paused, lane.is_paused) == lane.is_paused {
            return;
        }
        let nodes = (id, NodeId(0))..=(id, NodeId(u64::MAX));
        for ((_, node), count) in self.ready_counts.range(nodes) {
            if lane.is_paused {
                self.lines.leave(*node, id);
                count_down(&mut self.ready_at, node, *count);
            } else {
                self.lines.join(*node, id, lane.stride());
                *self.ready_at.get_or_default(node) += count;
            }
        }
    }

    /// The events with an ordering key, in order.
    pub(crate) fn of_key(&self, account: &AccountName, key: &EventKey) -> impl Iterator<Item = EventId> {
        let bound = |id| (account.clone(), key.clone(), EventId(id));
        self.ordered.range(bound(0)..=bound(u64::MAX)).map(|(_, _, id)| *id)
    }

    /// Any one of the account's events that has an ordering key.
    pub(crate) fn ordered_event_of(&self, account: &AccountName) -> Option<EventId> {
        let first = self.ordered.range((account.clone(), EventKey::lowest(), EventId(0))..).next();
        first.filter(|(owner, _, _)| owner == account).map(|(_, _, id)| *id)
    }
}

fn ready_key(event: &EventRecord) -> ReadyKey {
    (event.lane, event.origin, event.priority.rank())
}

fn is_retried(event: &EventRecord) -> bool {
    event.failures > 0
        && matches!(event.state, EventState::Ready { .. } | EventState::Waiting { .. } | EventState::Leased(_))
}

/// When the event expires. It cannot expire while it is leased or waiting for an operator.
fn expiry(event: &EventRecord) -> Option<u64> {
    match event.state {
        EventState::Ready { .. } | EventState::Waiting { .. } | EventState::Blocked { .. } => event.expires_ms(),
        EventState::Leased(_)
        | EventState::Dead { .. }
        | EventState::OutcomeUnknown { .. }
        | EventState::Held { .. } => None,
    }
}

/// Subtracts `less`, and returns whether the count has reached zero.
fn count_down<K: Ord + Clone>(counts: &mut OrderedMap<K, u64>, key: &K, less: u64) -> bool {
    match counts.get_mut(key) {
        Some(count) if *count > less => {
            *count -= less;
            false
        }
        _ => {
            counts.remove(key);
            true
        }
    }
}

impl Queue {
    /// Events leased to `node`, in order.
    pub fn leased_to(&self, node: NodeId) -> impl Iterator<Item = &EventRecord> {
        let ids = self.index.leased.range(node..=node).flat_map(|(_, run)| run.ids());
        ids.filter_map(|id| self.events.get(&id))
    }

    /// The unfinished events that are about a file with these contents.
    pub fn events_of_contents(&self, contents: BlobId) -> impl Iterator<Item = &EventRecord> {
        let entries = self.index.by_contents.range((contents, EventId(0))..=(contents, EventId(u64::MAX)));
        entries.filter_map(|(_, id)| self.events.get(id))
    }

    /// Changes an event's state and updates the indexes.
    pub(crate) fn set_event_state(&mut self, id: EventId, change: impl FnOnce(&mut EventRecord)) {
        let queue = &mut self.index;
        self.events.update(&id, |event| {
            queue.displace(event);
            change(event);
            queue.place(event);
        });
    }

    /// Removes an event and updates the indexes.
    pub(crate) fn take_event(&mut self, id: EventId) -> Option<EventRecord> {
        let event = self.events.remove(&id)?;
        self.index.remove(&event);
        Some(event)
    }
}
