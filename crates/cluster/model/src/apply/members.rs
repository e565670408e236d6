//! The cluster, its members, their CAs and the join tokens.
//!
//! A member that is about to be removed claims no events, and its copies no longer count. Its work therefore drains and its files are
//! copied to other nodes. In the meantime it still votes, serves partners and supplies its copies.

use crate::command::{AdmitMember, NodeStarted};
use crate::ids::{NodeId, SessionId, Sha256};
use crate::member::{Authority, Cluster, JoinToken, Leaving, Member};
use crate::outcome::{Outcome, Rejection};
use crate::parameter::Parameter;
use crate::state::State;
use crate::zone::ZoneName;

use super::backlog::Job;

/// The maximum number of members. There are far fewer voters; this limit just keeps lists short.
const MAX_MEMBERS: usize = 100;

impl State {
    pub(super) fn create_cluster(
        &mut self,
        id: u128,
        name: &str,
        parameters: &[(String, String)],
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if self.header.cluster.id != 0 || id == 0 {
            return Err(Rejection::ClusterExists);
        }
        self.header.clock_ms = self.header.clock_ms.max(now_ms);
        self.header.cluster = Cluster { id, name: name.to_owned(), created_ms: now_ms };
        for (parameter, value) in parameters {
            let row = Parameter {
                value: value.clone(),
                version: self.next_version(),
                changed_by: "init".to_owned(),
                changed_ms: now_ms,
            };
            self.parameters.insert((parameter.clone(), None), row);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn create_join_token(
        &mut self,
        secret_hash: Sha256,
        expires_ms: u64,
        created_by: &str,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        self.advance_clock(now_ms);
        let token = JoinToken { created_ms: now_ms, expires_ms, created_by: created_by.to_owned(), used_by: None };
        self.join_tokens.insert(secret_hash, token);
        Ok(Outcome::Done)
    }

    pub(super) fn admit_member(&mut self, command: &AdmitMember) -> Result<Outcome, Rejection> {
        let AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, zone, now_ms } = command;
        // Only the first member joins without a token: `init` proposes it as the cluster's second command.
        if token.is_none() && !self.members.is_empty() {
            return Err(Rejection::TokenUnknown);
        }
        if let Some(secret_hash) = token {
            let row = self.join_tokens.get(secret_hash).ok_or(Rejection::TokenUnknown)?;
            if let Some(node) = row.used_by {
                let member = self.members.get(&node).ok_or(Rejection::TokenUsed)?;
                let same = member.name == *name && member.authority == authority.fingerprint;
                return if same {
                    Ok(Outcome::MemberAdmitted { node, again: true })
                } else {
                    Err(Rejection::TokenUsed)
                };
            }
            if row.expires_ms <= self.header.clock_ms.max(*now_ms) {
                return Err(Rejection::TokenExpired);
            }
        }
        if self.members.values().any(|member| member.name == *name && member.mesh_address == *mesh_address) {
            return Err(Rejection::MemberNameTaken { name: name.clone() });
        }
        if self.is_disabled() && !self.members.is_empty() {
            return Err(Rejection::ClusterDisabled);
        }
        if self.members.len() >= MAX_MEMBERS {
            return Err(Rejection::TooManyMembers { limit: MAX_MEMBERS as u64 });
        }
        self.advance_clock(*now_ms);
        self.header.last_node += 1;
        let node = NodeId(self.header.last_node);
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
        self.members.insert(node, member);
        self.header.servers.push(node);
        self.note_new_member(node);
        self.authorities.insert(authority.fingerprint.clone(), Authority { node: Some(node), ..authority.clone() });
        if let Some(secret_hash) = token {
            self.join_tokens.update(secret_hash, |row| row.used_by = Some(node));
        }
        self.set_member_zone(node, zone.as_ref(), *now_ms)?;
        Ok(Outcome::MemberAdmitted { node, again: false })
    }

    pub(super) fn set_member_zone(
        &mut self,
        node: NodeId,
        zone: Option<&ZoneName>,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if !self.is_member(node) {
            return Err(Rejection::NoSuchMember { node });
        }
        self.advance_clock(now_ms);
        self.members.update(&node, |member| member.zone = zone.cloned());
        Ok(Outcome::Done)
    }

    pub(super) fn remove_member(&mut self, node: NodeId, now_ms: u64) -> Result<Outcome, Rejection> {
        let member = self.members.get(&node).cloned().ok_or(Rejection::NoSuchMember { node })?;
        self.check_others_serve(node)?;
        self.check_quorum_without(&member)?;
        let alone = self.contents_held_by_none_but(node);
        if alone > 0 {
            return Err(Rejection::OnlyHolder { node, contents: alone });
        }
        self.check_zones_without(node)?;
        self.advance_clock(now_ms);
        self.return_leases(node);
        self.release_sites_of(node);
        self.members.remove(&node);
        self.header.servers.retain(|other| *other != node);
        self.forget_trust_of(&member);
        self.forget_parameters_of(node);
        self.forget_reserve(node);
        if self.has_limits() {
            self.queue_job(Job::DropHolders { after: None });
        } else {
            let held: Vec<_> =
                self.blobs.iter().filter(|(_, blob)| blob.holders.contains(&node)).map(|(id, _)| *id).collect();
            held.into_iter().for_each(|blob| self.drop_former_holders(blob));
        }
        Ok(Outcome::Done)
    }

    pub(super) fn forget_parameters_of(&mut self, node: NodeId) {
        let own: Vec<_> =
            self.parameters.iter().map(|(key, _)| key).filter(|key| key.1 == Some(node)).cloned().collect();
        for parameter in own {
            self.parameters.remove(&parameter);
        }
    }

    /// A cluster cannot consist of witnesses alone.
    pub(super) fn check_others_serve(&self, node: NodeId) -> Result<(), Rejection> {
        let serves = |other: &Member| other.id != node && other.is_full() && self.keeps_contents(other.id);
        if self.members.values().any(serves) { Ok(()) } else { Err(Rejection::LastMember) }
    }

    /// Checks that the quorum survives the member's removal. Removing a member that is already down cannot break the quorum, and
    /// reserves are no part of it.
    pub(super) fn check_quorum_without(&self, member: &Member) -> Result<(), Rejection> {
        let others = || self.members.values().filter(|other| other.id != member.id && !other.is_reserve());
        let (members, up) = (others().count(), others().filter(|other| other.is_up()).count());
        if member.is_up() && !member.is_reserve() && up * 2 <= members {
            return Err(Rejection::WouldLoseQuorum { node: member.id, up: up as u64, members: members as u64 });
        }
        Ok(())
    }

    pub(super) fn move_member(&mut self, node: NodeId, position: u32) -> Result<Outcome, Rejection> {
        let servers = &mut self.header.servers;
        let from = servers.iter().position(|other| *other == node).ok_or(Rejection::NoSuchMember { node })?;
        servers.remove(from);
        servers.insert((position as usize).min(servers.len()), node);
        Ok(Outcome::Done)
    }

    pub(super) fn node_started(&mut self, command: &NodeStarted) -> Result<Outcome, Rejection> {
        let NodeStarted { node, session, version, mesh_address, admin_url, transfer_url, now_ms } = command;
        let member = self.members.get(node).ok_or(Rejection::NoSuchMember { node: *node })?;
        let same = member.session == Some(*session);
        self.advance_clock(*now_ms);
        if !same {
            self.return_leases(*node);
            self.release_sites_of(*node);
        }
        let changed_ms = self.header.clock_ms;
        self.members.update(node, |member| {
            if !same {
                member.changed_ms = changed_ms;
            }
            member.session = Some(*session);
            member.version.clone_from(version);
            member.mesh_address.clone_from(mesh_address);
            member.admin_url.clone_from(admin_url);
            member.transfer_url.clone_from(transfer_url);
        });
        Ok(Outcome::Done)
    }

    pub(super) fn node_lost(&mut self, node: NodeId, session: SessionId, now_ms: u64) -> Result<Outcome, Rejection> {
        self.check_session(node, session)?;
        self.advance_clock(now_ms);
        self.return_leases(node);
        self.release_sites_of(node);
        let changed_ms = self.header.clock_ms;
        self.members.update(&node, |member| {
            member.session = None;
            member.changed_ms = changed_ms;
        });
        Ok(Outcome::Done)
    }

    /// Checks that this is the node's current session.
    pub(super) fn check_session(&self, node: NodeId, session: SessionId) -> Result<(), Rejection> {
        let member = self.members.get(&node).ok_or(Rejection::NoSuchMember { node })?;
        #[cfg(feature = "planted-bugs")]
        if crate::PlantedBug::IgnoreSession.is_planted() {
            return Ok(());
        }
        if member.session == Some(session) { Ok(()) } else { Err(Rejection::StaleSession { node }) }
    }
}

impl State {
    pub(super) fn set_member_leaving(
        &mut self,
        node: NodeId,
        is_leaving: bool,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let member = self.members.get(&node).cloned().ok_or(Rejection::NoSuchMember { node })?;
        if is_leaving {
            // Refuse now if the eventual removal would be refused.
            self.check_others_serve(node)?;
            self.check_quorum_without(&member)?;
        }
        self.advance_clock(now_ms);
        let leaving = member.leaving.unwrap_or(Leaving { since_ms: self.header.clock_ms });
        self.members.update(&node, |member| member.leaving = is_leaving.then_some(leaving));
        Ok(Outcome::Done)
    }
}
