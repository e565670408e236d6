//! Drops surplus copies, and tracks which new members still have to take their share of the stored contents.
//!
//! A copy moves in two commands: `ReplicaAdded` and `DropReplica`. Nodes decide on drops independently and from views that may be stale,
//! so the log checks each drop against the holders that remain when it is applied.

use std::collections::BTreeSet;

use crate::contents::ZONES_WANTED;
use crate::ids::{BlobId, NodeId, SessionId};
use crate::member::Member;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    /// The number of copies that a drop must leave. Unlike [`State::needed_replicas`], it does not fall while members are down.
    pub fn lasting_replicas(&self) -> usize {
        let stays = |member: &&Member| member.is_full() && self.keeps_contents(member.id);
        let members = self.members.values().filter(stays).count();
        let least = if self.spans_zones() { ZONES_WANTED } else { 1 };
        self.wanted_replicas().min(members).max(least)
    }

    pub(super) fn drop_replica(
        &mut self,
        blob: BlobId,
        node: NodeId,
        verified: &[(NodeId, SessionId)],
    ) -> Result<Outcome, Rejection> {
        let row = self.blobs.get(&blob).ok_or(Rejection::NoSuchBlob)?;
        // A holder of carried contents may not have written its copy yet.
        if !row.holders.contains(&node) || self.blobs.carried().contains(&blob) {
            return Err(Rejection::ConditionFailed);
        }
        // A node that has restarted since its copy was verified may have another disk.
        let counts = |holder: &NodeId| {
            let session = self.members.get(holder).filter(|member| member.is_full()).and_then(|member| member.session);
            *holder != node
                && self.keeps_contents(*holder)
                && session.is_some_and(|session| verified.contains(&(*holder, session)))
        };
        let kept: Vec<NodeId> = row.holders.iter().copied().filter(counts).collect();
        let needed = self.lasting_replicas();
        if kept.len() < needed {
            return Err(Rejection::TooFewReplicas { copies: kept.len() as u64, needed: needed as u64 });
        }
        // Contents keep their two zones even while a member without a zone switches the zone rules off.
        let zones =
            |nodes: &[NodeId]| nodes.iter().filter_map(|node| self.zone_of(*node)).collect::<BTreeSet<_>>().len();
        let needed = if self.spans_zones() { ZONES_WANTED } else { zones(&row.holders).min(ZONES_WANTED) };
        if needed > 1 && zones(&kept) < needed {
            return Err(Rejection::TooFewZones { zones: zones(&kept) as u64, needed: needed as u64 });
        }
        self.blobs.change_holders(blob, |holders| holders.retain(|holder| *holder != node));
        Ok(Outcome::Done)
    }

    /// Records that a full member has joined a cluster that already stores contents.
    pub(super) fn note_new_member(&mut self, node: NodeId) {
        let is_full = self.members.get(&node).is_some_and(Member::is_full);
        if is_full && self.members.len() > 1 && !self.blobs.is_empty() && self.has_full_records() {
            let since_ms = self.header.clock_ms;
            self.members.update(&node, |member| member.filling_since_ms = Some(since_ms));
        }
    }

    pub(super) fn member_filled(&mut self, node: NodeId) -> Result<Outcome, Rejection> {
        self.check_member(node)?;
        self.members.update(&node, |member| member.filling_since_ms = None);
        Ok(Outcome::Done)
    }
}
