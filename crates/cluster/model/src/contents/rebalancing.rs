//! Drops surplus copies.
//!
//! A copy moves in two commands: `ReplicaAdded` and `DropReplica`. Nodes decide on drops independently and from views that may be stale,
//! so the log checks each drop against the holders that remain when it is applied.

use std::collections::BTreeSet;

use super::placement::ZONES_WANTED;
use crate::ids::{BlobId, NodeId, SessionId};
use crate::members::Member;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{NoSuchBlob, TooFewReplicas, TooFewZones};

/// The number of copies that a drop must leave. Unlike [`State::needed_replicas`], it does not fall while members are down.
pub fn lasting_replicas(state: &State) -> usize {
    let is_lasting_holder = |member: &&Member| member.is_full() && state.members.keeps_contents(member.id);
    let members = state.members.values().filter(is_lasting_holder).count();
    let least = if state.members.spans_zones() { ZONES_WANTED } else { 1 };
    state.parameters.wanted_replicas().min(members).max(least)
}

pub(crate) fn drop_replica(
    state: &mut State,
    blob: BlobId,
    node: NodeId,
    verified: &[(NodeId, SessionId)],
) -> Result<Outcome, Rejection> {
    let row = state.contents.get(&blob).ok_or(NoSuchBlob)?;
    // A holder of carried contents may not have written its copy yet.
    if !row.holders.contains(&node) || state.contents.carried().contains(&blob) {
        return Err(Rejection::ConditionFailed);
    }
    // A node that has restarted since its copy was verified may have another disk.
    let counts = |holder: &NodeId| {
        let session = state.members.get(holder).filter(|member| member.is_full()).and_then(|member| member.session);
        *holder != node
            && state.members.keeps_contents(*holder)
            && session.is_some_and(|session| verified.contains(&(*holder, session)))
    };
    let kept: Vec<NodeId> = row.holders.iter().copied().filter(counts).collect();
    let needed = lasting_replicas(state);
    if kept.len() < needed {
        return Err(TooFewReplicas { copies: kept.len() as u64, needed: needed as u64 }.into());
    }
    // Contents keep their two zones even while a member without a zone switches the zone rules off.
    let zones =
        |nodes: &[NodeId]| nodes.iter().filter_map(|node| state.members.zone_of(*node)).collect::<BTreeSet<_>>().len();
    let needed = if state.members.spans_zones() { ZONES_WANTED } else { zones(&row.holders).min(ZONES_WANTED) };
    if needed > 1 && zones(&kept) < needed {
        return Err(TooFewZones { zones: zones(&kept) as u64, needed: needed as u64 }.into());
    }
    state.contents.change_holders(blob, |holders| holders.retain(|holder| *holder != node));
    Ok(Outcome::Done)
}
