//! The membership actor's decisions. Pure and level-triggered: it compares the `servers` list with the actual cluster.
//!
//! - **Caller:** the shell calls [`MembershipCore::decide`] at each tick, and whenever the log or Raft's status has changed.
//! - **Output:** effects. The mesh and Raft receive each list once per change. An announcement ends with [`MembershipCore::on_announced`],
//!   and a change of Raft's membership with [`MembershipCore::on_changed`]. The shell then calls `decide` again.
//! - **Work in progress:** the core tracks at most one announcement and one change, and pauses after a failure. The shell only holds the
//!   futures. A restart cancels them, and the new core reads their progress from Raft's status.

use std::collections::BTreeSet;

use flotilla_model::{
    Command, Feature, Member, MemberRole, NodeId, NodeStarted, RenameMember, SessionId, State, members,
};

use super::status::MembershipStatus;
use super::voters::{VoterFacts, desired_voters};
use super::zoned_voters::{ZonedMember, desired_zoned_voters};
use crate::ports::{Now, Peer, ProposalError, RaftFailure, RaftStatus, View};

/// The details that this node announces about its process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Announcement {
    /// The name in the node file.
    pub name: String,
    /// The software version.
    pub version: String,
    /// The `host:port` at which other nodes reach the cluster listener.
    pub mesh_address: String,
    /// The URL for administrators.
    pub admin_url: String,
    /// The URL for partners.
    pub transfer_url: String,
}

/// The identity of this node and process.
#[derive(Debug, Clone)]
pub struct MembershipConfig {
    pub node: NodeId,
    pub session: SessionId,
    /// The version and addresses that this node announces.
    pub announcement: Announcement,
}

/// An action that the core asks the shell to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The peers that the mesh keeps connections with.
    SetPeers(Vec<Peer>),
    /// Former members, whose connections are refused.
    SetBarred(Vec<NodeId>),
    SetPromotionOrder(Vec<NodeId>),
    /// Propose a command that announces this process. The result goes to [`MembershipCore::on_announced`].
    Announce(Box<Command>),
    /// Start replicating to a member. The results of this and the following effects go to [`MembershipCore::on_changed`].
    AddLearner(Peer),
    /// Make these nodes the voters.
    ChangeVoters(Vec<NodeId>),
    /// Stop replicating to a former member.
    RemoveNode(NodeId),
    /// This node was removed, or is about to be, and must not be the primary.
    TransferLeadership(NodeId),
}

/// A learner this close to the end of the log counts as caught up: it receives the rest within a heartbeat.
const CAUGHT_UP_LAG: u64 = 1_000;
/// A voter that has been down for this long loses its vote if another member can replace it.
const LONG_GONE_MS: u64 = 60_000;
/// The pause after a failure.
const RETRY_MS: u64 = 1_000;

#[derive(Debug)]
pub struct MembershipCore {
    config: MembershipConfig,
    peers: Option<Vec<Peer>>,
    order: Option<Vec<NodeId>>,
    barred: Vec<NodeId>,
    announcing: bool,
    changing: bool,
    announce_not_before_ms: u64,
    change_not_before_ms: u64,
    status: MembershipStatus,
}

impl MembershipCore {
    pub fn new(config: MembershipConfig) -> Self {
        Self {
            config,
            peers: None,
            order: None,
            barred: Vec::new(),
            announcing: false,
            changing: false,
            announce_not_before_ms: 0,
            change_not_before_ms: 0,
            status: MembershipStatus::default(),
        }
    }

    /// The current status, which the actor publishes.
    pub fn status(&self) -> &MembershipStatus {
        &self.status
    }

    /// Handles the result of an announcement.
    pub fn on_announced(&mut self, outcome: Result<(), ProposalError>, now: Now) {
        self.announcing = false;
        if let Err(error) = outcome {
            self.announce_not_before_ms = now.monotonic_ms + RETRY_MS;
            self.status.last_failure = Some(error.to_string());
        }
    }

    /// Handles the result of a change of Raft's membership.
    pub fn on_changed(&mut self, outcome: Result<(), RaftFailure>, now: Now) {
        self.changing = false;
        match outcome {
            Ok(()) => self.status.changes += 1,
            Err(error) => {
                self.change_not_before_ms = now.monotonic_ms + RETRY_MS;
                self.status.last_failure = Some(error.to_string());
            }
        }
    }

    /// Compares the desired state with the actual state.
    pub fn decide(&mut self, view: &View, raft: &RaftStatus, now: Now) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.tell_mesh_and_raft(view, &mut effects);
        self.announce(view, now, &mut effects);
        if raft.is_primary
            && !self.changing
            && now.monotonic_ms >= self.change_not_before_ms
            && !view.state.members.is_empty()
            && let Some(change) = self.next_change(view, raft, now)
        {
            self.changing = true;
            // When Raft reports a hand-over as done, it has only started: the successor still has to win an election.
            if matches!(change, Effect::TransferLeadership(_)) {
                self.change_not_before_ms = now.monotonic_ms + RETRY_MS;
            }
            effects.push(change);
        }
        self.status.servers = view.state.servers().to_vec();
        self.status.voters.clone_from(&raft.voters);
        self.status.learners.clone_from(&raft.learners);
        effects
    }

    fn tell_mesh_and_raft(&mut self, view: &View, effects: &mut Vec<Effect>) {
        let others = view.state.members.values().filter(|member| member.id != self.config.node);
        let peers: Vec<_> = others.map(peer).collect();
        // An empty state has no members yet, so a joining node keeps the peers that it was started with.
        if self.peers.as_ref() != Some(&peers) && !view.state.members.is_empty() {
            effects.push(Effect::SetPeers(peers.clone()));
            self.peers = Some(peers);
        }
        let barred: Vec<_> = members::former_members(&view.state).collect();
        if self.barred != barred {
            effects.push(Effect::SetBarred(barred.clone()));
            self.barred = barred;
        }
        let order = view.state.promotion_order();
        if self.order.as_ref() != Some(&order) && !order.is_empty() {
            effects.push(Effect::SetPromotionOrder(order.clone()));
            self.order = Some(order);
        }
    }

    /// Records in the log that this process is running: at start-up, and again if it was declared lost while still alive.
    fn announce(&mut self, view: &View, now: Now, effects: &mut Vec<Effect>) {
        let MembershipConfig { node, session, announcement } = &self.config;
        let Some(member) = view.state.members.get(node) else {
            self.status.announced = false;
            return;
        };
        self.status.announced = member.session == Some(*session);
        let is_renamed = member.name != announcement.name && view.state.formats().has(Feature::SafeRecovery);
        if (self.status.announced && !is_renamed) || self.announcing || now.monotonic_ms < self.announce_not_before_ms {
            return;
        }
        self.announcing = true;
        if self.status.announced {
            let rename = RenameMember { node: *node, name: announcement.name.clone() };
            effects.push(Effect::Announce(Box::new(Command::Members(rename))));
            return;
        }
        effects.push(Effect::Announce(Box::new(Command::Members(NodeStarted(NodeStarted {
            node: *node,
            session: *session,
            version: announcement.version.clone(),
            mesh_address: announcement.mesh_address.clone(),
            admin_url: announcement.admin_url.clone(),
            transfer_url: announcement.transfer_url.clone(),
            now_ms: now.unix_ms,
        })))));
    }

    fn next_change(&self, view: &View, raft: &RaftStatus, now: Now) -> Option<Effect> {
        let members = &view.state.members;
        let own = self.config.node;
        if !view.state.members.keeps_contents(own) {
            let remains_member = |node: &&NodeId| **node != own && view.state.members.keeps_contents(**node);
            let heirs: Vec<_> = raft.voters.iter().filter(remains_member).copied().collect();
            let order = view.state.promotion_order();
            let best = order.iter().find(|node| heirs.contains(node) && has_log(raft, **node));
            if let Some(heir) = best.or(heirs.first()) {
                return Some(Effect::TransferLeadership(*heir));
            }
            if !members.contains(&own) {
                return None;
            }
        }
        let voters: BTreeSet<_> = raft.voters.iter().copied().collect();
        let follows = |node: &NodeId| voters.contains(node) || raft.learners.contains(node);
        match &raft.next_voters {
            // The previous primary died halfway through a change. Until the change completes, commits need majorities of both the old and
            // the new voters.
            Some(next) if next.contains(&own) => return Some(Effect::ChangeVoters(next.clone())),
            // That change would remove this primary's vote, so complete it with different voters.
            Some(_) => {}
            None => {
                if let Some(stranger) = raft.learners.iter().find(|node| !members.contains(node)) {
                    return Some(Effect::RemoveNode(*stranger));
                }
                if let Some(joined) = members.values().find(|member| !follows(&member.id)) {
                    return Some(Effect::AddLearner(peer(joined)));
                }
            }
        }
        let desired = self.choose_voters(&view.state, raft, now);
        (desired != voters || raft.next_voters.is_some()).then(|| Effect::ChangeVoters(desired.into_iter().collect()))
    }

    fn choose_voters(&self, state: &State, raft: &RaftStatus, now: Now) -> BTreeSet<NodeId> {
        let own = self.config.node;
        let may_vote = |member: &&Member| {
            // A node about to be removed gives up its vote while still running: with two voters, the other could not make that change alone.
            let remains_member = member.id == own || state.members.keeps_contents(member.id);
            remains_member && matches!(member.role, MemberRole::Full | MemberRole::Witness)
        };
        let facts = |member: &Member| VoterFacts {
            node: member.id,
            votes: raft.voters.contains(&member.id),
            // Raft may elect a node that has just lost its vote, and it reports no replication progress for the primary itself.
            caught_up: (member.id == own || has_log(raft, member.id)) && member.is_up(),
            long_gone: !member.is_up() && now.unix_ms.saturating_sub(member.changed_ms) >= LONG_GONE_MS,
        };
        let members = state.servers().iter().filter_map(|node| state.members.get(node)).filter(may_vote);
        if !state.members.spans_zones() {
            return desired_voters(&members.map(facts).collect::<Vec<_>>(), own);
        }
        let zoned = members.map(|member| ZonedMember {
            facts: facts(member),
            zone: state.members.zone_of(member.id),
            is_witness: member.role == MemberRole::Witness,
            is_up: member.is_up(),
        });
        desired_zoned_voters(&zoned.collect::<Vec<_>>(), own)
    }
}

fn has_log(raft: &RaftStatus, node: NodeId) -> bool {
    raft.replicated_index.get(&node).is_some_and(|index| index + CAUGHT_UP_LAG >= raft.last_log_index)
}

fn peer(member: &Member) -> Peer {
    Peer { node: member.id, name: member.name.clone(), address: member.mesh_address.clone() }
}
