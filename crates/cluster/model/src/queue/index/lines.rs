//! The order in which lanes are served at each node, using stride scheduling (see [`Lane`](crate::Lane)).
//!
//! A node processes the events that arrived through it, so each node has its own waiting line: the service that a lane got at one node must
//! not count against it at another. A lane leaves the line when it runs out of events. When it returns, it waits for one stride, so it
//! accumulates no credit and gains nothing by leaving and rejoining.

use crate::ids::{LaneId, NodeId};
use crate::ordered_map::OrderedSet;
use crate::table::Table;

/// The unpaused lanes that have ready events at each node.
#[derive(Clone, Default)]
pub(crate) struct Lines {
    /// The only queue index that cannot be derived from the events, so it is included in the digest and in snapshots.
    passes: Table<(NodeId, LaneId), u64>,
    turns: OrderedSet<(NodeId, u64, LaneId)>,
}

impl Lines {
    /// Restores the lines from the passes in a snapshot.
    pub(crate) fn of(passes: Table<(NodeId, LaneId), u64>) -> Self {
        let turns = passes.iter().map(|((node, lane), pass)| (*node, *pass, *lane)).collect();
        Self { passes, turns }
    }

    pub(crate) fn passes(&self) -> &Table<(NodeId, LaneId), u64> {
        &self.passes
    }

    /// The lanes at `node` with their passes, in serving order.
    pub(crate) fn at(&self, node: NodeId) -> impl Iterator<Item = (u64, LaneId)> {
        let all = (node, 0, LaneId(0))..=(node, u64::MAX, LaneId(u32::MAX));
        self.turns.range(all).map(|(_, pass, lane)| (*pass, *lane))
    }

    /// All lanes, node by node.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, LaneId)> {
        self.turns.iter().map(|(node, _, lane)| (*node, *lane))
    }

    pub(super) fn join(&mut self, node: NodeId, lane: LaneId, stride: u64) {
        // Subtract one. Otherwise, with equal weights, the first lane would be served twice before this one.
        let pass = self.at(node).next().map_or(0, |(first, _)| first + stride - 1);
        self.passes.insert((node, lane), pass);
        self.turns.insert((node, pass, lane));
    }

    pub(super) fn leave(&mut self, node: NodeId, lane: LaneId) {
        if let Some(pass) = self.passes.remove(&(node, lane)) {
            self.turns.remove(&(node, *pass, lane));
        }
    }

    /// Moves a lane that was served to its new position, unless it has left the line.
    pub(super) fn move_to(&mut self, node: NodeId, lane: LaneId, pass: u64) {
        if let Some(old) = self.passes.update(&(node, lane), |row| std::mem::replace(row, pass)) {
            self.turns.remove(&(node, old, lane));
            self.turns.insert((node, pass, lane));
        }
    }

    /// Gives each lane the position that it has in `others`.
    pub(crate) fn take_places_of(&mut self, others: &Self) {
        for ((node, lane), pass) in others.passes.iter() {
            self.move_to(*node, *lane, *pass);
        }
    }
}

impl PartialEq for Lines {
    fn eq(&self, other: &Self) -> bool {
        self.turns == other.turns
    }
}
