//! The commands for members, and the reactions of all subjects when a node starts, is lost or is removed.

use crate::backlog::Job;
use crate::ids::{NodeId, SessionId};
use crate::members::{
    MemberCommand, admit_member, change_reserve, create_cluster, create_join_token, move_member, set_member_leaving,
    set_member_zone, set_transaction_manager,
};
use crate::{NoSuchMember, NodeStarted, OnlyHolder, Outcome, Rejection, State, backlog, contents, legacy, trust};

impl MemberCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::CreateCluster { id, name, parameters, now_ms } => {
                create_cluster(state, *id, name, parameters, *now_ms)
            }
            Self::CreateJoinToken { secret_hash, expires_ms, created_by, now_ms, host: _ } => {
                create_join_token(state, *secret_hash, *expires_ms, created_by, *now_ms)
            }
            Self::AdmitMember(command) => admit_member(state, command),
            Self::SetMemberZone { node, zone, now_ms } => set_member_zone(state, *node, zone.as_ref(), *now_ms),
            Self::RemoveMember { node, now_ms } => remove_member(state, *node, *now_ms),
            Self::MoveMember { node, position } => move_member(state, *node, *position),
            Self::NodeStarted(command) => node_started(state, command),
            Self::NodeLost { node, session, now_ms, .. } => node_lost(state, *node, *session, *now_ms),
            Self::RecordFailover { failover } => Ok(state.members.record_failover(*failover)),
            Self::RenameMember { node, name } => state.members.rename(*node, name),
            Self::MemberFilled { node } => state.members.member_filled(*node),
            Self::SetTransactionManager { node, is_stopped, now_ms } => {
                set_transaction_manager(state, *node, *is_stopped, *now_ms)
            }
            Self::SetMemberLeaving { node, is_leaving, now_ms } => {
                set_member_leaving(state, *node, *is_leaving, *now_ms)
            }
            Self::ChangeReserve { change, now_ms } => change_reserve(state, change, *now_ms),
        }
    }
}

fn node_started(state: &mut State, command: &NodeStarted) -> Result<Outcome, Rejection> {
    let NodeStarted { node, session, now_ms, .. } = command;
    let member = state.members.get(node).ok_or(NoSuchMember { node: *node })?;
    let same = member.session == Some(*session);
    state.advance_clock(*now_ms);
    if !same {
        crate::runs::return_leases(state, *node);
        state.integrations.release_sites_of(*node);
    }
    state.members.note_start(command, state.header.clock_ms);
    Ok(Outcome::Done)
}

fn node_lost(state: &mut State, node: NodeId, session: SessionId, now_ms: u64) -> Result<Outcome, Rejection> {
    state.members.check_session(node, session)?;
    state.advance_clock(now_ms);
    crate::runs::return_leases(state, node);
    state.integrations.release_sites_of(node);
    state.members.note_loss(node, state.header.clock_ms);
    Ok(Outcome::Done)
}

fn remove_member(state: &mut State, node: NodeId, now_ms: u64) -> Result<Outcome, Rejection> {
    let member = state.members.get(&node).cloned().ok_or(NoSuchMember { node })?;
    state.members.check_others_serve(node)?;
    state.members.check_quorum_without(&member)?;
    let alone = contents::count_held_only_by(state, node);
    if alone > 0 {
        return Err(OnlyHolder { node, contents: alone }.into());
    }
    contents::check_zones_without(state, node)?;
    state.advance_clock(now_ms);
    crate::runs::return_leases(state, node);
    state.integrations.release_sites_of(node);
    state.members.remove_row(node);
    state.header.servers.retain(|other| *other != node);
    trust::forget_member(state, &member);
    state.parameters.forget_values_of(node);
    state.members.forget_reserve(node);
    if legacy::has_limits(state) {
        backlog::queue_job(state, Job::DropHolders { after: None });
    } else {
        let held: Vec<_> =
            state.contents.iter().filter(|(_, blob)| blob.holders.contains(&node)).map(|(id, _)| *id).collect();
        held.into_iter().for_each(|blob| contents::drop_former_holders(state, blob));
    }
    Ok(Outcome::Done)
}
