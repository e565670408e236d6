//! Where the copies of new contents go, which holders a reader asks first, and whether a set of holders is enough.
//!
//! Every answer depends on the state alone, so a node that plans an upload and the log that records it apply the same rule.

use super::store_faults::takes_copies;
use super::zones::{keepers, zones_of_keepers};
use crate::ids::{BlobId, NodeId};
use crate::members::{Member, ZoneName};
use crate::outcome::Rejection;
use crate::parameters::Parameters;
use crate::state::State;
use crate::{TooFewReplicas, TooFewZones, parameter_names};

/// Contents with copies in this many zones survive the loss of any one zone.
pub const ZONES_WANTED: usize = 2;

impl Parameters {
    /// Whether `Files.zoneLoss` is `refuse`.
    pub fn refuses_single_zone(&self) -> bool {
        self.effective(parameter_names::ZONE_LOSS, None).is_some_and(|row| row.value == "refuse")
    }
}

impl State {
    /// Checks that copies on these distinct nodes are enough for new contents.
    pub fn check_copies(&self, holders: &[NodeId]) -> Result<(), Rejection> {
        let needed_zones = needed_zones(self);
        #[cfg(feature = "planted-bugs")]
        let needed_zones = if crate::PlantedBug::AcceptOneZone.is_planted() { 1 } else { needed_zones };
        if needed_zones > 1 && self.members.zones_among(holders) < needed_zones {
            return Err(Rejection::Contents(TooFewZones {
                zones: self.members.zones_among(holders) as u64,
                needed: needed_zones as u64,
            }));
        }
        let needed = self.needed_replicas();
        let stay = holders.iter().filter(|node| self.members.keeps_contents(**node)).count();
        if stay < needed {
            return Err(TooFewReplicas { copies: stay as u64, needed: needed as u64 }.into());
        }
        Ok(())
    }

    /// The other nodes that can store a copy of a blob that `node` receives, best first. The random part of the blob's id rotates the
    /// order, which spreads the copies across the nodes.
    ///
    /// With zones, each candidate is in a zone with the fewest copies so far. The own zone wins a tie, because its link is the fastest.
    ///
    /// Nodes that step aside come last. They may still have room for a copy that no other node can take.
    pub fn copy_candidates(&self, node: NodeId, blob: BlobId) -> Vec<NodeId> {
        let running = keepers(self).filter(|member| member.is_up() && member.id != node).map(|member| member.id);
        let (aside, others): (Vec<_>, Vec<_>) = running.partition(|other| self.steps_aside(*other));
        let mut candidates = rank_candidates(self, node, blob, others);
        candidates.extend(rotated(aside, blob));
        candidates
    }
}

/// In how many zones new contents currently need a copy; 0 if the cluster does not span zones.
///
/// Unless `Files.zoneLoss` is `refuse`, a zone stops counting once the log has declared all its nodes lost, or they
/// [step aside](State::steps_aside). A zone whose members have joined but never run does not count yet.
pub fn needed_zones(state: &State) -> usize {
    if !state.members.spans_zones() {
        return 0;
    }
    let refuses = state.parameters.refuses_single_zone();
    let counts = |member: &Member| if refuses { member.has_run() } else { takes_copies(state, member) };
    zones_of_keepers(state, counts).len().clamp(1, ZONES_WANTED)
}

fn rank_candidates(state: &State, node: NodeId, blob: BlobId, others: Vec<NodeId>) -> Vec<NodeId> {
    if !state.members.spans_zones() {
        return rotated(others, blob);
    }
    let own_zone = state.members.zone_of(node);
    let (near, far): (Vec<_>, Vec<_>) = others.into_iter().partition(|other| state.members.zone_of(*other) == own_zone);
    // The copy on a node that is about to be removed does not count, and a node that steps aside makes none.
    let has_own_copy = state.members.keeps_contents(node) && !state.steps_aside(node);
    let mut taken: Vec<Option<&ZoneName>> = if has_own_copy { vec![own_zone] } else { Vec::new() };
    let mut ranked = Vec::new();
    for other in rotated(near, blob).into_iter().chain(rotated(far, blob)) {
        let zone = state.members.zone_of(other);
        ranked.push((taken.iter().filter(|earlier| **earlier == zone).count(), other));
        taken.push(zone);
    }
    ranked.sort_by_key(|(copies_in_zone, _)| *copies_in_zone);
    ranked.into_iter().map(|(_, other)| other).collect()
}

/// Sorts holders for a read on `node`: running ones first, and among them those in its own zone.
pub fn sort_for_reading(state: &State, node: NodeId, holders: &mut [NodeId]) {
    let own_zone = state.members.zone_of(node);
    holders.sort_by_key(|holder| {
        let is_far = own_zone.is_some() && state.members.zone_of(*holder) != own_zone;
        (!state.members.get(holder).is_some_and(Member::is_up), is_far)
    });
}

/// Whether a blob that is in two zones would be in only one if `holders` replaced its copies.
pub fn would_lose_zone(state: &State, blob: BlobId, holders: &[NodeId]) -> bool {
    // An object store does not depend on any zone.
    let is_safe = |old: &[NodeId]| old.is_empty() || state.members.zones_among(old) >= ZONES_WANTED;
    state.members.spans_zones()
        && state.members.zones_among(holders) < ZONES_WANTED
        && state.contents.get(&blob).is_some_and(|row| is_safe(&row.holders))
}

fn rotated(mut nodes: Vec<NodeId>, blob: BlobId) -> Vec<NodeId> {
    let count = nodes.len().max(1) as u128;
    nodes.rotate_left((blob.0 % count) as usize);
    nodes
}
