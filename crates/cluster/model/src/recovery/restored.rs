//! Moves the state from a backup into a new cluster on a new host.
//!
//! This happens once, before the new cluster has a log, and never through a command. The original cluster may still be running, so
//! the new one keeps none of its members and none of its objects.

use super::isolation::original_members;
use super::notes::write_note;
use super::report::Way;
use super::routine::{Gap, Waivers, audit_recovery, continue_from_the_past};
use crate::command::Command;
use crate::ids::NodeId;
use crate::members::{self, Member, MemberRole};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::trust::{self, Authority};
use crate::{AdmitMember, parameter_names};

/// Describes the new cluster for a restored state.
#[derive(Clone, Debug)]
pub struct NewHome {
    /// The new cluster's random id.
    pub cluster_id: u128,
    /// The name of the first node. The next fields are its addresses.
    pub name: String,
    pub mesh_address: String,
    pub admin_url: String,
    pub transfer_url: String,
    pub authority: Authority,
    /// A restore, or a recovery from a node's folder.
    pub way: Way,
    pub waivers: Waivers,
    /// The cluster processes no events and is [isolated](crate::Isolated) until an operator starts a Transaction Manager.
    pub is_stopped: bool,
    pub now_ms: u64,
}

impl State {
    /// Turns this into the state of a new single-member cluster, and returns the member's id.
    pub fn settle(&mut self, home: &NewHome) -> Result<NodeId, Rejection> {
        let way = if home.is_stopped { Way::IsolatedCopy } else { home.way };
        if home.is_stopped {
            let original = original_members(self);
            write_note(self, parameter_names::ORIGINAL_MEMBERS, &original);
        }
        self.members.forget_reserves();
        continue_from_the_past(self, &Gap { way, waivers: home.waivers, now_ms: home.now_ms }, |state| {
            take_over(state, home)
        })
    }
}

fn take_over(state: &mut State, home: &NewHome) -> Result<NodeId, Rejection> {
    for member in state.members.values().cloned().collect::<Vec<_>>() {
        leave_behind(state, &member);
    }
    // Only the promoted cluster itself stops the nodes of its old site.
    state.parameters.unset_without_history(parameter_names::OLD_NODES);
    state.header.cluster.id = home.cluster_id;
    let node = move_in(state, home)?;

    // The archive stores carried contents like any other contents.
    state.contents.drop_all_carried();
    // Objects belong to the original cluster, which may still delete them.
    state.contents.forget_all_objects();
    for content in state.contents.iter().map(|(id, _)| *id).collect::<Vec<_>>() {
        state.contents.change_holders(content, |holders| *holders = vec![node]);
    }

    if home.is_stopped {
        state.members.stop_transaction_manager(node, state.header.clock_ms);
    }
    Ok(node)
}

pub(super) fn leave_behind(state: &mut State, member: &Member) {
    members::drop_member(state, member.id);
    trust::forget_member(state, member);
    state.parameters.forget_values_of(member.id);
}

/// The first member of a cluster needs no token.
fn move_in(state: &mut State, home: &NewHome) -> Result<NodeId, Rejection> {
    let admitted = state.apply(&Command::Members(AdmitMember(AdmitMember {
        token: None,
        name: home.name.clone(),
        role: MemberRole::Full,
        mesh_address: home.mesh_address.clone(),
        admin_url: home.admin_url.clone(),
        transfer_url: home.transfer_url.clone(),
        authority: home.authority.clone(),
        zone: None,
        now_ms: home.now_ms,
    })))?;
    let Outcome::MemberAdmitted { node, .. } = admitted else { return Err(Rejection::NestedCommand) };

    let after = format!("cluster {:032x}", home.cluster_id);
    audit_recovery(state, "restore", "archive", "cluster.restore", node, [None, Some(after)])?;
    Ok(node)
}
