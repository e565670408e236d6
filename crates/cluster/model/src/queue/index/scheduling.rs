//! Fair scheduling: which events a claim gets, and how the claim is divided among the nodes whose events it may take.
//!
//! A node first claims events that arrived through it or through nodes that process none themselves, and then events that other nodes have
//! left unclaimed for a while. Among each node's events, lanes take turns by weight; within a lane, urgent and old events go first.

use std::collections::BTreeMap;

use super::ReadyKey;
use crate::ids::{EventId, LaneId, NodeId};
use crate::mix::mixed;
use crate::queue::Queue;
use crate::queue::event::{EventRecord, EventState, Run};
use crate::state::State;
use crate::{contents, parameter_names};

/// The events chosen for a claim, and the resulting changes to the lanes' turns.
#[derive(Debug, Default)]
pub(crate) struct Choice {
    /// In the order they are handed to workers.
    pub(crate) events: Vec<(ReadyKey, Run)>,
    count: u64,
    /// The new passes of the lanes that were served, at the node that their events arrived through.
    passes: BTreeMap<(NodeId, LaneId), u64>,
}

/// A filter on events. `None` accepts all of them without looking at their rows.
type Wanted<'a> = Option<&'a dyn Fn(&EventRecord) -> bool>;

/// A lane that is being served, with its events at one node.
struct Open<'a> {
    runs: Box<dyn Iterator<Item = (ReadyKey, Run)> + 'a>,
    /// The remainder of the run that is being handed out.
    next: (ReadyKey, Run),
    stride: u64,
}

impl Queue {
    /// Adds events that arrived through `origin`, serving the lanes in turn, until there are `count`.
    fn take_turns(&self, origin: NodeId, count: u64, is_wanted: Wanted<'_>, choice: &mut Choice) {
        let mut turns = self.index.lines.at(origin).peekable();
        let mut open: BTreeMap<(u64, LaneId), Open<'_>> = BTreeMap::new();
        while choice.count < count {
            // A lane is only opened when it is about to be served, so the number of open lanes never exceeds the number of requested
            // events.
            let mut next_turn = None;
            while let Some((pass, lane)) = turns.peek().copied() {
                if open.first_key_value().is_some_and(|(first, _)| *first < (pass, lane)) {
                    next_turn = Some((pass, lane));
                    break;
                }
                turns.next();
                if let Some(lane_events) = self.open(lane, origin, is_wanted) {
                    open.insert((pass, lane), lane_events);
                }
            }
            let Some(((mut pass, lane), mut served)) = open.pop_first() else { return };
            let next_open = open.first_key_value().map(|(turn, _)| *turn);
            let next = next_turn.into_iter().chain(next_open).min();
            // Serve this lane until it is another lane's turn.
            let mut is_open = true;
            while is_open && choice.count < count && next.is_none_or(|next| (pass, lane) < next) {
                let times = next.map_or(u64::MAX, |(next_pass, _)| (next_pass - pass).div_ceil(served.stride).max(1));
                let wanted = if is_wanted.is_some() { 1 } else { times.min(count - choice.count) };
                pass += served.give(wanted, choice) * served.stride;
                is_open = self.advance_lane(&mut served, is_wanted);
            }
            choice.passes.insert((origin, lane), pass);
            if is_open {
                open.insert((pass, lane), served);
            }
        }
    }

    fn open(&self, lane: LaneId, origin: NodeId, is_wanted: Wanted<'_>) -> Option<Open<'_>> {
        let stride = self.lanes.get(&lane)?.stride();
        let none = ((lane, origin, 0), Run { first: EventId(0), count: 0 });
        let mut open = Open { runs: self.ready_from(none.0), next: none, stride };
        self.advance_lane(&mut open, is_wanted).then_some(open)
    }

    fn ready_from(&self, first: ReadyKey) -> Box<dyn Iterator<Item = (ReadyKey, Run)> + '_> {
        let (lane, origin, _) = first;
        Box::new(self.index.ready.range(first..=(lane, origin, u8::MAX)))
    }

    /// Advances to the lane's next wanted event, if there is one.
    fn advance_lane<'a>(&'a self, open: &mut Open<'a>, is_wanted: Wanted<'_>) -> bool {
        loop {
            if open.next.1.count == 0 {
                match open.runs.next() {
                    Some(next) => open.next = next,
                    None => return false,
                }
            }
            let ((lane, origin, rank), run) = open.next;
            if is_wanted.is_none_or(|is_wanted| self.events.get(&run.first).is_some_and(is_wanted)) {
                return true;
            }
            // The remaining events of this priority arrived even later, but less urgent events may have waited longer.
            let Some(rank) = rank.checked_add(1) else { return false };
            open.runs = self.ready_from((lane, origin, rank));
            open.next.1.count = 0;
        }
    }

    /// Moves the lanes that were served to their new positions.
    pub(crate) fn note_turns(&mut self, choice: &Choice) {
        for ((origin, lane), pass) in &choice.passes {
            self.index.lines.move_to(*origin, *lane, *pass);
        }
    }
}

/// Chooses up to `count` ready events for a claim by `node`.
pub(crate) fn choose(state: &State, node: NodeId, count: u64, steal_after_ms: u64) -> Choice {
    let mut choice = Choice::default();
    let open: Vec<_> = open_to(state, node).collect();
    for (origin, share) in shares(&open, count, state.header.totals.leases_granted) {
        state.queue.take_turns(origin, choice.count + share, None, &mut choice);
    }
    if choice.count < count {
        choose_of_others(state, node, count, steal_after_ms, state.clock_ms(), &mut choice);
    }
    choice
}

/// Whether a claim by `node` would now get an event that another node has left unclaimed for a while.
pub fn may_steal(state: &State, node: NodeId, steal_after_ms: u64, now_ms: u64) -> bool {
    let mut choice = Choice::default();
    choose_of_others(state, node, 1, steal_after_ms, now_ms, &mut choice);
    choice.count > 0
}

/// The nodes whose events `node` may claim immediately, each with its number of ready events.
pub(super) fn open_to(state: &State, node: NodeId) -> impl Iterator<Item = (NodeId, u64)> {
    let counts = state.queue.index.ready_at.iter().map(|(origin, count)| (*origin, *count));
    let may_claim = !leaves_events_to_others(state, node);
    counts.filter(move |(origin, _)| may_claim && (*origin == node || !takes_events(state, *origin)))
}

/// Whether the node processes the events that arrive through it.
fn takes_events(state: &State, node: NodeId) -> bool {
    is_working(state, node) && !leaves_events_to_others(state, node)
}

/// Steps write to the node's disk, so a node with a full or failing one only gets events while no other node can work.
fn leaves_events_to_others(state: &State, node: NodeId) -> bool {
    contents::store_fault(state, node).is_some()
        && state
            .members
            .values()
            .any(|other| is_working(state, other.id) && contents::store_fault(state, other.id).is_none())
}

/// In a passive cluster only the primary works, and it may claim everything immediately.
fn is_working(state: &State, node: NodeId) -> bool {
    if state.parameters.effective(parameter_names::CLUSTER_MODE, None).is_some_and(|row| row.value == "passive") {
        return false;
    }
    state.members.get(&node).is_some_and(|member| {
        member.is_up() && member.is_full() && member.stopped_tm.is_none() && member.leaving.is_none()
    })
}

fn choose_of_others(state: &State, node: NodeId, count: u64, steal_after_ms: u64, now_ms: u64, choice: &mut Choice) {
    if leaves_events_to_others(state, node) {
        return;
    }
    let is_left = |event: &EventRecord| match event.state {
        EventState::Ready { since_ms } => since_ms.saturating_add(steal_after_ms) <= now_ms,
        _ => false,
    };
    let others =
        state.queue.index.ready_at.keys().copied().filter(|other| *other != node && takes_events(state, *other));
    for other in others {
        state.queue.take_turns(other, count, Some(&is_left), choice);
    }
}

impl Open<'_> {
    /// Hands out between one and `wanted` events from the current run, and returns how many.
    fn give(&mut self, wanted: u64, choice: &mut Choice) -> u64 {
        let (key, run) = &mut self.next;
        let given = Run { count: run.count.min(wanted), ..*run };
        *run = Run { first: given.end(), count: run.count - given.count };
        choice.count += given.count;
        match choice.events.last_mut() {
            Some((last_key, last)) if last_key == key && last.end() == given.first => last.count += given.count,
            _ => choice.events.push((*key, given)),
        }
        given.count
    }
}

/// Divides `count` equally among the nodes. If a node has too few events for its share, the rest goes to the others. The first node is
/// chosen at random, because it gets the whole of a single-event claim. Otherwise a flood at one node could starve the events of a dead
/// node.
pub(super) fn shares(ready: &[(NodeId, u64)], count: u64, chance: u64) -> Vec<(NodeId, u64)> {
    let mut shares: Vec<(NodeId, u64)> = ready.iter().map(|(node, _)| (*node, 0)).collect();
    let first = if ready.len() > 1 { mixed(chance) as usize % ready.len() } else { 0 };
    let mut left = count.min(ready.iter().map(|(_, ready)| ready).sum());
    while left > 0 {
        let open = shares.iter().zip(ready).filter(|(share, ready)| share.1 < ready.1).count() as u64;
        let part = left.div_ceil(open);
        for at in (first..ready.len()).chain(0..first) {
            let more = part.min(ready[at].1 - shares[at].1).min(left);
            shares[at].1 += more;
            left -= more;
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(ready: &[u64], count: u64, chance: u64) -> Vec<u64> {
        let ready: Vec<_> = ready.iter().enumerate().map(|(node, ready)| (NodeId(node as u64), *ready)).collect();
        shares(&ready, count, chance).into_iter().map(|(_, share)| share).collect()
    }

    #[test]
    fn shares_are_equal_as_long_as_there_are_enough_events() {
        assert!(of(&[], 10, 0).is_empty());
        assert_eq!(of(&[100], 10, 0), [10]);
        assert_eq!(of(&[100, 100], 10, 0), [5, 5]);
        assert_eq!(of(&[100, 1], 10, 0), [9, 1]);
        assert_eq!(of(&[100, 1, 3], 12, 0), [8, 1, 3]);
        assert_eq!(of(&[2, 1, 3], 12, 0), [2, 1, 3]);
    }

    #[test]
    fn single_event_claims_reach_every_node() {
        let mut served = [0; 3];
        for chance in 0..3000 {
            for (served, share) in served.iter_mut().zip(of(&[9, 9, 9], 1, chance)) {
                *served += share;
            }
        }
        assert!(served.iter().all(|served| (900..1100).contains(served)), "{served:?}");
    }
}
