//! Which stored contents depend on a single zone. The counts go by sets of holders, so their cost does not depend on the number of blobs.

use std::collections::BTreeSet;

use super::Contents;
use super::placement::ZONES_WANTED;
use crate::OnlyHolderInZone;
use crate::ids::NodeId;
use crate::members::{self, Member, ZoneName};
use crate::outcome::Rejection;
use crate::state::State;

/// The members whose copies count for their zone.
///
/// A copy on a node that is down does not count while its zone runs, because another node there can replace it. It counts while its whole
/// zone is down: nothing could replace it, and it returns with the zone.
struct CountedMembers<'a>(Vec<(NodeId, &'a ZoneName)>);

impl<'a> CountedMembers<'a> {
    fn of(state: &'a State) -> Self {
        let running = members::running_zones(state);
        let counted = keepers(state).filter_map(|member| {
            let zone = state.members.zone_of(member.id)?;
            (member.is_up() || !running.contains(zone)).then_some((member.id, zone))
        });
        Self(counted.collect())
    }

    fn zones(&self, holders: &[NodeId]) -> BTreeSet<&'a ZoneName> {
        self.0.iter().filter(|(node, _)| holders.contains(node)).map(|(_, zone)| *zone).collect()
    }

    fn is_short(&self, holders: &[NodeId]) -> bool {
        // Contents without holders are in an object store.
        !holders.is_empty() && self.zones(holders).len() < ZONES_WANTED
    }
}

impl State {
    /// Counts the blobs with copies in fewer than two zones, in a cluster that spans zones. The missing zone may be down, so that no copy
    /// can be made yet.
    ///
    /// Copies on leaving members do not count. A copy on a node that is down counts only while its whole zone is down.
    pub fn contents_short_of_zones(&self) -> u64 {
        if !self.members.spans_zones() {
            return 0;
        }
        let counted = CountedMembers::of(self);
        self.contents.count(|holders| counted.is_short(holders))
    }
}

impl Contents {
    /// The stored length of all blobs that list this node as a holder.
    pub fn bytes_held_by(&self, node: NodeId) -> u64 {
        self.holding(|holders| holders.contains(&node)).bytes
    }
}

/// The full members that are not leaving.
pub(super) fn keepers(state: &State) -> impl Iterator<Item = &Member> {
    state.members.values().filter(|member| member.is_full() && state.members.keeps_contents(member.id))
}

pub(crate) fn zones_of_keepers(state: &State, is_meant: impl Fn(&Member) -> bool) -> BTreeSet<&ZoneName> {
    keepers(state).filter(|member| is_meant(member)).filter_map(|member| state.members.zone_of(member.id)).collect()
}

/// Refuses the removal of a running member while contents need its copy for their second zone. A member that is down cannot hand
/// anything over, and after the last member of the second zone no node could take over, so both may go.
pub fn check_zones_without(state: &State, node: NodeId) -> Result<(), Rejection> {
    match state.contents.count(loses_zone_without(state, node)) {
        0 => Ok(()),
        contents => Err(OnlyHolderInZone { node, contents }.into()),
    }
}

/// Returns the test of [`check_zones_without`] for one set of holders.
pub(super) fn loses_zone_without(state: &State, node: NodeId) -> impl Fn(&[NodeId]) -> bool {
    let mut others = CountedMembers::of(state);
    others.0.retain(|(other, _)| *other != node);
    let is_needed = state.members.spans_zones()
        && zones_of_keepers(state, |member| member.id != node).len() >= ZONES_WANTED
        && state.members.get(&node).is_some_and(Member::is_up);
    let zone = state.members.zone_of(node).filter(|_| is_needed);
    move |holders: &[NodeId]| {
        zone.is_some_and(|zone| {
            holders.contains(&node) && others.is_short(holders) && !others.zones(holders).contains(zone)
        })
    }
}
