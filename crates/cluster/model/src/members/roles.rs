//! The duties of a member: its place in the order of promotion, its Transaction Manager, and its share of the contents.

use super::Members;
use super::member::{Member, MemberRole, StoppedTm};
use crate::ids::NodeId;
use crate::outcome::{Outcome, Rejection};
use crate::parameters::Parameters;
use crate::state::State;
use crate::trust::Authority;
use crate::{legacy, parameter_names};

impl State {
    /// The order in which nodes are promoted: the `servers` list, but with witnesses last, since they hold no files, and without reserves.
    /// Nodes that [step aside](State::steps_aside) follow the other full nodes, because their log may run out of space next.
    pub fn promotion_order(&self) -> Vec<NodeId> {
        let is_full = |node: &&NodeId| self.members.get(node).is_some_and(Member::is_full);
        let eligible = self.header.servers.iter().filter(|node| !self.members.is_reserve(**node));
        let (mut full, witnesses): (Vec<&NodeId>, Vec<&NodeId>) = eligible.partition(is_full);
        full.sort_by_key(|node| self.steps_aside(**node));
        full.into_iter().chain(witnesses).copied().collect()
    }
}

impl Parameters {
    /// Whether the cluster is limited to a single member.
    pub(super) fn is_disabled(&self) -> bool {
        self.effective(parameter_names::CLUSTER_MODE, None).is_some_and(|row| row.value == "disabled")
    }
}

impl Members {
    pub(crate) fn member_filled(&mut self, node: NodeId) -> Result<Outcome, Rejection> {
        self.check_member(node)?;
        self.rows.update(&node, |member| member.filling_since_ms = None);
        Ok(Outcome::Done)
    }

    /// Records the CA that issues the member's certificates.
    pub(crate) fn set_authority(&mut self, node: NodeId, authority: &Authority) {
        self.rows.update(&node, |member| member.authority.clone_from(&authority.fingerprint));
    }

    pub(crate) fn stop_transaction_manager(&mut self, node: NodeId, since_ms: u64) {
        self.rows.update(&node, |member| member.stopped_tm = Some(StoppedTm { since_ms }));
    }
}

pub(crate) fn set_transaction_manager(
    state: &mut State,
    node: Option<NodeId>,
    is_stopped: bool,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if let Some(node) = node {
        state.members.check_member(node)?;
    }
    state.advance_clock(now_ms);
    let nodes: Vec<NodeId> = match node {
        Some(node) => vec![node],
        None => state.members.rows.iter().map(|(id, _)| *id).collect(),
    };
    let now = StoppedTm { since_ms: state.header.clock_ms };
    for node in nodes {
        state.members.rows.update(&node, |row| row.stopped_tm = is_stopped.then_some(row.stopped_tm.unwrap_or(now)));
    }
    Ok(Outcome::Done)
}

/// Records that a full member has joined a cluster that already stores contents.
pub(super) fn note_new_member(state: &mut State, node: NodeId) {
    let is_full = state.members.rows.get(&node).is_some_and(Member::is_full);
    if is_full && state.members.rows.len() > 1 && !state.contents.is_empty() && legacy::has_full_records(state) {
        let since_ms = state.header.clock_ms;
        state.members.rows.update(&node, |member| member.filling_since_ms = Some(since_ms));
    }
}

/// Removes the row and the place in the `servers` list, without any check.
pub(crate) fn drop_member(state: &mut State, node: NodeId) {
    state.members.rows.remove(&node);
    state.header.servers.retain(|other| *other != node);
}

/// Turns a reserve into a full member that has yet to start.
pub(crate) fn make_only_server(state: &mut State, node: NodeId, now_ms: u64) {
    state.members.rows.update(&node, |member| {
        member.role = MemberRole::Full;
        member.session = None;
        member.changed_ms = now_ms;
        member.leaving = None;
    });
    state.header.servers = vec![node];
}
