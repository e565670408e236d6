//! The cluster, its members, their CAs and the join tokens.
//!
//! A member that is about to be removed claims no events, and its copies no longer count. Its work therefore drains and its files are
//! copied to other nodes. In the meantime it still votes, serves partners and supplies its copies.

use super::Members;
use super::member::{Cluster, Leaving, Member};
use super::roles::note_new_member;
use super::zone::ZoneName;
use crate::ids::{NodeId, SessionId};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{
    AdmitMember, ClusterDisabled, ClusterExists, LastMember, MemberNameTaken, NoSuchMember, NodeStarted, StaleSession,
    TokenExpired, TokenUnknown, TokenUsed, TooManyMembers, WouldLoseQuorum, parameters,
};

/// The maximum number of members. There are far fewer voters; this limit just keeps lists short.
const MAX_MEMBERS: usize = 100;

impl Members {
    pub(crate) fn note_start(&mut self, command: &NodeStarted, changed_ms: u64) {
        let NodeStarted { node, session, version, mesh_address, admin_url, transfer_url, .. } = command;
        self.rows.update(node, |member| {
            if member.session != Some(*session) {
                member.changed_ms = changed_ms;
            }
            member.session = Some(*session);
            member.version.clone_from(version);
            member.mesh_address.clone_from(mesh_address);
            member.admin_url.clone_from(admin_url);
            member.transfer_url.clone_from(transfer_url);
        });
    }

    pub(crate) fn note_loss(&mut self, node: NodeId, changed_ms: u64) {
        self.rows.update(&node, |member| {
            member.session = None;
            member.changed_ms = changed_ms;
        });
    }

    pub(crate) fn remove_row(&mut self, node: NodeId) {
        self.rows.remove(&node);
    }

    /// A cluster cannot consist of witnesses alone.
    pub(crate) fn check_others_serve(&self, node: NodeId) -> Result<(), Rejection> {
        let serves = |other: &Member| other.id != node && other.is_full() && self.keeps_contents(other.id);
        if self.rows.values().any(serves) { Ok(()) } else { Err(LastMember.into()) }
    }

    /// Checks that the quorum survives the member's removal. Removing a member that is already down cannot break the quorum, and
    /// reserves are no part of it.
    pub(crate) fn check_quorum_without(&self, member: &Member) -> Result<(), Rejection> {
        let others = || self.rows.values().filter(|other| other.id != member.id && !other.is_reserve());
        let members = others().count();
        let up = others().filter(|other| other.is_up()).count();
        if member.is_up() && !member.is_reserve() && up * 2 <= members {
            return Err(WouldLoseQuorum { node: member.id, up: up as u64, members: members as u64 }.into());
        }
        Ok(())
    }

    pub(crate) fn rename(&mut self, node: NodeId, name: &str) -> Result<Outcome, Rejection> {
        self.check_member(node)?;
        self.rows.update(&node, |member| name.clone_into(&mut member.name));
        Ok(Outcome::Done)
    }

    /// Checks that this is the node's current session.
    pub(crate) fn check_session(&self, node: NodeId, session: SessionId) -> Result<(), Rejection> {
        let member = self.rows.get(&node).ok_or(NoSuchMember { node })?;
        #[cfg(feature = "planted-bugs")]
        if crate::PlantedBug::IgnoreSession.is_planted() {
            return Ok(());
        }
        if member.session == Some(session) { Ok(()) } else { Err(StaleSession { node }.into()) }
    }
}

pub(crate) fn create_cluster(
    state: &mut State,
    id: u128,
    name: &str,
    parameters: &[(String, String)],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if state.header.cluster.id != 0 || id == 0 {
        return Err(ClusterExists.into());
    }
    state.header.clock_ms = state.header.clock_ms.max(now_ms);
    state.header.cluster = Cluster { id, name: name.to_owned(), created_ms: now_ms };
    for (parameter, value) in parameters {
        parameters::set_without_history(state, parameter, value.clone(), "init", now_ms);
    }
    Ok(Outcome::Done)
}

pub(crate) fn admit_member(state: &mut State, command: &AdmitMember) -> Result<Outcome, Rejection> {
    let AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, zone, now_ms } = command;
    // Only the first member joins without a token: `init` proposes it as the cluster's second command.
    if token.is_none() && !state.members.rows.is_empty() {
        return Err(TokenUnknown.into());
    }
    if let Some(secret_hash) = token {
        let row = state.members.join_tokens.get(secret_hash).ok_or(TokenUnknown)?;
        if let Some(node) = row.used_by {
            let member = state.members.rows.get(&node).ok_or(TokenUsed)?;
            let same = member.name == *name && member.authority == authority.fingerprint;
            return if same { Ok(Outcome::MemberAdmitted { node, again: true }) } else { Err(TokenUsed.into()) };
        }
        if row.expires_ms <= state.header.clock_ms.max(*now_ms) {
            return Err(TokenExpired.into());
        }
    }
    if state.members.rows.values().any(|member| member.name == *name && member.mesh_address == *mesh_address) {
        return Err(MemberNameTaken { name: name.clone() }.into());
    }
    if state.parameters.is_disabled() && !state.members.rows.is_empty() {
        return Err(ClusterDisabled.into());
    }
    if state.members.rows.len() >= MAX_MEMBERS {
        return Err(TooManyMembers { limit: MAX_MEMBERS as u64 }.into());
    }
    state.advance_clock(*now_ms);
    state.header.last_node += 1;
    let node = NodeId(state.header.last_node);
    let member = Member {
        id: node,
        name: name.clone(),
        role: *role,
        mesh_address: mesh_address.clone(),
        admin_url: admin_url.clone(),
        transfer_url: transfer_url.clone(),
        session: None,
        version: String::new(),
        joined_ms: *now_ms,
        changed_ms: *now_ms,
        authority: authority.fingerprint.clone(),
        zone: None,
        filling_since_ms: None,
        leaving: None,
        stopped_tm: None,
        reserve_report: None,
    };
    state.members.rows.insert(node, member);
    state.header.servers.push(node);
    note_new_member(state, node);
    state.trust.trust_authority_of(node, authority);
    if let Some(secret_hash) = token {
        state.members.join_tokens.update(secret_hash, |row| row.used_by = Some(node));
    }
    set_member_zone(state, node, zone.as_ref(), *now_ms)?;
    Ok(Outcome::MemberAdmitted { node, again: false })
}

pub(crate) fn set_member_zone(
    state: &mut State,
    node: NodeId,
    zone: Option<&ZoneName>,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if !state.members.is_member(node) {
        return Err(NoSuchMember { node }.into());
    }
    state.advance_clock(now_ms);
    state.members.rows.update(&node, |member| member.zone = zone.cloned());
    Ok(Outcome::Done)
}

pub(crate) fn move_member(state: &mut State, node: NodeId, position: u32) -> Result<Outcome, Rejection> {
    let servers = &mut state.header.servers;
    let from = servers.iter().position(|other| *other == node).ok_or(NoSuchMember { node })?;
    servers.remove(from);
    servers.insert((position as usize).min(servers.len()), node);
    Ok(Outcome::Done)
}

pub(crate) fn set_member_leaving(
    state: &mut State,
    node: NodeId,
    is_leaving: bool,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let member = state.members.rows.get(&node).cloned().ok_or(NoSuchMember { node })?;
    if is_leaving {
        // Refuse now if the eventual removal would be refused.
        state.members.check_others_serve(node)?;
        state.members.check_quorum_without(&member)?;
    }
    state.advance_clock(now_ms);
    let leaving = member.leaving.unwrap_or(Leaving { since_ms: state.header.clock_ms });
    state.members.rows.update(&node, |member| member.leaving = is_leaving.then_some(leaving));
    Ok(Outcome::Done)
}
