//! The failure detector's decisions. Pure: it turns link levels and heartbeats into effects.
//!
//! - **Caller:** the shell calls [`FailoverCore::decide`] with its observations and the monotonic time, at each tick and whenever a link or
//!   Raft's status has changed. It then sends the [`FailoverCore::heartbeat`] if this is a tick or a link is new
//!   ([`FailoverCore::takes_new_link`]).
//! - **Output:** effects, which must be carried out immediately and in order. They have no results: the next observation shows whether an
//!   election or a hand-over succeeded.
//! - **Work in progress:** the core records what it requested and when, and retries after a pause for as long as the reason persists. The
//!   shell keeps no state. A new core starts empty and observes briefly before it acts.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{Member, NodeId, SessionId, State};

use super::candidates::{Candidate, is_fit, next_primary};
use super::debounce::DebouncedChoice;
use super::fences::PeerFences;
use super::health::{Health, Track};
use super::round_trips::{is_slow, to_majority};
use super::status::{FailoverStatus, PeerStatus};
use crate::ports::{Fitness, Heartbeat, LinkView, RaftStatus, closes_after_ms, taken_after_ms};

/// The identity of this node and process.
#[derive(Debug, Clone, Copy)]
pub struct FailoverConfig {
    pub node: NodeId,
    pub session: SessionId,
}

/// The parameters that the failure detector uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DetectorSettings {
    /// `Cluster.connectionTimeout`.
    pub connection_timeout_ms: u64,
    /// Whether `Cluster.failback` is `auto`.
    pub fails_back: bool,
}

/// The inputs to a decision.
pub struct Observed<'a> {
    pub links: &'a [LinkView],
    /// The latest heartbeats, with their monotonic arrival times.
    pub beats: &'a BTreeMap<NodeId, (Heartbeat, u64)>,
    pub raft: &'a RaftStatus,
    /// The replicated state.
    pub state: &'a State,
    /// This node's own fitness.
    pub fitness: Fitness,
    /// The log index up to which this node's components have applied the parameters.
    pub parameters_index: u64,
    /// The time on this machine's clock, which may be wrong. Peers compare it with their own.
    pub machine_ms: u64,
}

/// An action that the core asks the shell to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Report the dead primary and its successor to Raft.
    SuspectDead {
        /// The dead primary.
        primary: NodeId,
        /// The first suitable node in promotion order.
        next: Option<NodeId>,
    },
    /// This node is the successor: stand for election now.
    Campaign,
    /// Propose a command that declares the process lost, which frees its leases.
    ProposeLost {
        node: NodeId,
        /// The process that is gone.
        session: SessionId,
        /// A human-readable reason.
        reason: &'static str,
    },
    /// Hand over the primary role.
    TransferLeadership {
        to: NodeId,
        /// A human-readable reason.
        reason: &'static str,
    },
}

/// The pause before an action that had no effect is retried.
const RETRY_MS: u64 = 1_000;
/// The pause after a failed hand-over. Each attempt briefly blocks writes.
const HAND_OVER_RETRY_MS: u64 = 5_000;
/// Unless the primary is failing, an equal or better candidate must qualify for this long before it receives the primary role.
const STEADY_MS: u64 = 10_000;
/// A peer that has sent no heartbeat for two intervals may be cut off, although its link still counts as connected.
const OVERDUE_MS: u64 = 500;

/// The other voters, compared with this node as candidates for the primary role.
struct OtherVoters {
    /// The next node in promotion order that is fit to be the primary.
    fitter: Option<NodeId>,
    /// The next node in promotion order whose links are much faster than this node's.
    nearer: Option<NodeId>,
    /// The voters whose links are slow compared with this node's.
    farther: Vec<NodeId>,
    /// Whether a full member may be about to be declared lost.
    is_loss_pending: bool,
}

#[derive(Debug)]
pub struct FailoverCore {
    config: FailoverConfig,
    tracks: BTreeMap<NodeId, Track>,
    last_ms: Option<u64>,
    woken_ms: Option<u64>,
    suspected: Option<(u64, NodeId, u64)>,
    lost: BTreeMap<NodeId, (SessionId, u64)>,
    handed_over_ms: Option<u64>,
    better: DebouncedChoice,
    nearer: DebouncedChoice,
    unheard_since_ms: Option<u64>,
    fences: PeerFences,
    lacks_majority: bool,
    has_new_link: bool,
    status: FailoverStatus,
}

impl FailoverCore {
    pub fn new(config: FailoverConfig) -> Self {
        Self {
            config,
            tracks: BTreeMap::new(),
            last_ms: None,
            woken_ms: None,
            suspected: None,
            lost: BTreeMap::new(),
            handed_over_ms: None,
            better: DebouncedChoice::default(),
            nearer: DebouncedChoice::default(),
            unheard_since_ms: None,
            fences: PeerFences::default(),
            lacks_majority: false,
            has_new_link: false,
            status: FailoverStatus::default(),
        }
    }

    /// Called with the monotonic time at each tick and whenever a link level changes.
    pub fn decide(&mut self, observed: &Observed<'_>, patience: DetectorSettings, now_ms: u64) -> Vec<Effect> {
        self.notice_pause(patience, now_ms);
        self.follow_links(observed, now_ms);
        let healths = self.healths(observed, patience, now_ms);
        self.lacks_majority = !self.hears_majority(observed, &healths);
        let candidates = self.candidates(observed, &healths);
        let stall_limit_ms = patience.connection_timeout_ms * 2;
        let order = observed.state.promotion_order();
        let mut effects = Vec::new();
        self.replace_dead_primary(observed, &healths, &candidates, patience, now_ms, &mut effects);
        if let Some(leads_since_ms) = self.fences.follow(observed, self.config.node, now_ms) {
            let taken_after_ms = taken_after_ms(patience.connection_timeout_ms);
            let fenced = self.fences.closed(observed, &self.tracks, &healths, taken_after_ms, now_ms);
            self.declare_lost(observed, &healths, &fenced, now_ms, &mut effects);
            let others: Vec<_> = candidates.iter().copied().filter(|other| other.node != self.config.node).collect();
            let unheard = self.is_unheard(observed, &healths, stall_limit_ms, now_ms);
            let unfit = unheard || !is_fit(observed.fitness, stall_limit_ms);
            let near = to_majority(self.config.node, &observed.raft.voters, observed.links);
            let nearer: Vec<_> =
                others.iter().copied().filter(|other| is_slow(near, other.majority_round_trip_us)).collect();
            let others = OtherVoters {
                fitter: next_primary(&others, &order, stall_limit_ms),
                nearer: next_primary(&nearer, &order, stall_limit_ms),
                farther: others
                    .iter()
                    .filter(|other| is_slow(other.majority_round_trip_us, near))
                    .map(|it| it.node)
                    .collect(),
                is_loss_pending: now_ms.saturating_sub(leads_since_ms) < taken_after_ms * 2
                    && self.is_loss_pending(observed, &healths, now_ms),
            };
            self.hand_over(observed, unfit, &others, patience, now_ms, &mut effects);
        }
        self.report(observed, &healths, next_primary(&candidates, &order, stall_limit_ms), stall_limit_ms);
        let misses_primary = !observed.raft.is_primary
            && observed.raft.primary_age_ms >= closes_after_ms(patience.connection_timeout_ms);
        self.status.is_cut_off = observed.state.members.spans_zones() && (self.lacks_majority || misses_primary);
        effects
    }

    /// How long after the last decision a silent node can be declared lost. The shell should decide again then, even between ticks.
    pub fn next_loss_in_ms(&self) -> Option<u64> {
        self.fences.next_closed_in_ms()
    }

    /// Whether a peer has connected since the last call. Such a peer needs a heartbeat immediately. Otherwise it may mistake this process
    /// for its dead predecessor, and suspect this node as soon as this node becomes the primary.
    pub fn takes_new_link(&mut self) -> bool {
        std::mem::take(&mut self.has_new_link)
    }

    /// The heartbeat to send at a tick, and over a new link.
    pub fn heartbeat(&self, observed: &Observed<'_>) -> Heartbeat {
        let raft = observed.raft;
        let hears = |primary: &NodeId| {
            *primary == self.config.node || self.tracks.get(primary).is_some_and(|track| track.level().is_connected())
        };
        Heartbeat {
            node: self.config.node,
            session: self.config.session,
            term: raft.term,
            hears_primary: raft.primary.filter(hears),
            last_log_index: raft.last_log_index,
            applied_index: raft.applied_index,
            fitness: observed.fitness,
            checkpoint: raft.checkpoint,
            current: raft.current,
            parameters_index: observed.parameters_index,
            majority_round_trip_us: to_majority(self.config.node, &raft.voters, observed.links),
            unix_ms: Some(observed.machine_ms),
            former_primary_age_ms: Some(raft.former_primary_age_ms),
            lacks_majority: self.lacks_majority,
        }
    }

    /// The current status, which the actor publishes.
    pub fn status(&self) -> &FailoverStatus {
        &self.status
    }

    /// Detects from the clock that this process was paused. The other nodes kept running, so this node's information about them is stale.
    fn notice_pause(&mut self, patience: DetectorSettings, now_ms: u64) {
        let passed_ms = self.last_ms.map_or(0, |last_ms| now_ms.saturating_sub(last_ms));
        self.last_ms = Some(now_ms);
        if passed_ms < patience.connection_timeout_ms {
            return;
        }
        self.woken_ms = Some(now_ms);
        self.fences.on_woken(now_ms);
        self.suspected = None;
        self.lost.clear();
        self.better.forget();
        self.nearer.forget();
        self.unheard_since_ms = None;
        self.tracks.values_mut().for_each(|track| track.on_woken(now_ms));
        self.status.pauses += 1;
        self.status.last_pause_ms = passed_ms;
    }

    fn follow_links(&mut self, observed: &Observed<'_>, now_ms: u64) {
        self.tracks.retain(|node, _| observed.links.iter().any(|link| link.node == *node));
        for link in observed.links {
            let was_connected = self.tracks.get(&link.node).is_some_and(|track| track.level().is_connected());
            self.has_new_link |= link.level.is_connected() && !was_connected;
            let track = self.tracks.entry(link.node).or_insert_with(|| Track::new(link.level, now_ms));
            track.on_level(link.level, now_ms);
            track.on_session(observed.beats.get(&link.node).map(|(beat, _)| beat.session));
        }
    }

    fn healths(&self, observed: &Observed<'_>, patience: DetectorSettings, now_ms: u64) -> BTreeMap<NodeId, Health> {
        let timeout_ms = patience.connection_timeout_ms;
        let health = |node: &NodeId, track: &Track| {
            let is_heard = observed.beats.get(node).is_some_and(|(beat, at_ms)| {
                track.is_heard_first(beat.session) && now_ms.saturating_sub(*at_ms) < timeout_ms
            });
            if is_heard { Health::Alive } else { track.health(now_ms, self.woken_ms, timeout_ms) }
        };
        self.tracks.iter().map(|(node, track)| (*node, health(node, track))).collect()
    }

    /// This node and every reachable voter. With zones, a node that reaches no majority is left out: its election could only fail.
    fn candidates(&self, observed: &Observed<'_>, healths: &BTreeMap<NodeId, Health>) -> Vec<Candidate> {
        let raft = observed.raft;
        let candidate = |node: &NodeId| {
            if *node == self.config.node {
                let last_log_index = raft.last_log_index;
                let fitness = observed.fitness;
                let majority_round_trip_us = to_majority(*node, &raft.voters, observed.links);
                return Some(Candidate { node: *node, last_log_index, fitness, majority_round_trip_us });
            }
            let (beat, _) = observed.beats.get(node).filter(|_| healths.get(node) == Some(&Health::Alive))?;
            Some(Candidate {
                node: *node,
                last_log_index: beat.last_log_index,
                fitness: beat.fitness,
                majority_round_trip_us: beat.majority_round_trip_us,
            })
        };
        let lacks_majority = |node: &NodeId| match observed.beats.get(node) {
            Some((beat, _)) => beat.lacks_majority,
            None => *node == self.config.node && self.lacks_majority,
        };
        let spans_zones = observed.state.members.spans_zones();
        raft.voters.iter().filter(|node| !(spans_zones && lacks_majority(node))).filter_map(candidate).collect()
    }

    fn replace_dead_primary(
        &mut self,
        observed: &Observed<'_>,
        healths: &BTreeMap<NodeId, Health>,
        candidates: &[Candidate],
        patience: DetectorSettings,
        now_ms: u64,
        effects: &mut Vec<Effect>,
    ) {
        let raft = observed.raft;
        let Some(primary) = raft.primary.filter(|primary| *primary != self.config.node) else { return };
        // A reserve takes no part in elections.
        if observed.state.members.is_reserve(self.config.node) {
            return;
        }
        let health = healths.get(&primary).copied().unwrap_or(Health::Suspected);
        if !health.is_dead() || (health == Health::Lost && self.others_hear(observed, healths, primary)) {
            self.suspected = None;
            return;
        }
        let retried = |at_ms: u64| now_ms.saturating_sub(at_ms) < RETRY_MS;
        if self.suspected.is_some_and(|(term, node, at_ms)| (term, node) == (raft.term, primary) && retried(at_ms)) {
            return;
        }
        self.suspected = Some((raft.term, primary, now_ms));
        let living: Vec<_> = candidates.iter().copied().filter(|candidate| candidate.node != primary).collect();
        let next = next_primary(&living, &observed.state.promotion_order(), patience.connection_timeout_ms * 2);
        effects.push(Effect::SuspectDead { primary, next });
        if next == Some(self.config.node) {
            self.status.campaigns += 1;
            effects.push(Effect::Campaign);
        }
    }

    /// Whether a reachable peer has reported contact with the primary since this node lost contact. If so, only this node's link is down.
    fn others_hear(&self, observed: &Observed<'_>, healths: &BTreeMap<NodeId, Health>, primary: NodeId) -> bool {
        let silent_ms = self.tracks.get(&primary).map_or(0, Track::seen_ms);
        observed.beats.iter().any(|(node, (beat, at_ms))| {
            *node != primary
                && !observed.state.members.is_reserve(*node)
                && healths.get(node) == Some(&Health::Alive)
                && *at_ms > silent_ms
                && beat.hears_primary == Some(primary)
        })
    }

    /// Whether a full member of a cluster with zones is running according to the log, but does not respond.
    fn is_loss_pending(&self, observed: &Observed<'_>, healths: &BTreeMap<NodeId, Health>, now_ms: u64) -> bool {
        let responds = |node: NodeId| {
            let beat = observed.beats.get(&node);
            healths.get(&node) == Some(&Health::Alive)
                && beat.is_some_and(|(_, at_ms)| now_ms.saturating_sub(*at_ms) < OVERDUE_MS)
        };
        let mut others = observed.state.members.values().filter(|member| member.id != self.config.node);
        observed.state.members.spans_zones()
            && others.any(|member| member.is_full() && member.is_up() && !responds(member.id))
    }

    fn declare_lost(
        &mut self,
        observed: &Observed<'_>,
        healths: &BTreeMap<NodeId, Health>,
        fenced: &BTreeSet<NodeId>,
        now_ms: u64,
        effects: &mut Vec<Effect>,
    ) {
        // Without a majority, this node may be the one that is cut off, while its peers continue under the next primary.
        if self.lacks_majority {
            return;
        }
        for member in observed.state.members.values() {
            let Some(session) = member.session else { continue };
            let reason = match healths.get(&member.id) {
                Some(Health::Gone) => "its process is gone",
                // Until it is fenced, the node may still be working on events that other nodes would run again.
                _ if fenced.contains(&member.id) => "it has been silent for too long",
                _ => continue,
            };
            let proposed = self.lost.get(&member.id);
            if proposed.is_some_and(|(of, at_ms)| *of == session && now_ms.saturating_sub(*at_ms) < RETRY_MS) {
                continue;
            }
            self.lost.insert(member.id, (session, now_ms));
            effects.push(Effect::ProposeLost { node: member.id, session, reason });
        }
    }

    /// Whether this node sees a majority of the voters, including itself, as alive.
    fn hears_majority(&self, observed: &Observed<'_>, healths: &BTreeMap<NodeId, Health>) -> bool {
        let voters = &observed.raft.voters;
        let is_alive = |node: &&NodeId| **node == self.config.node || healths.get(node) == Some(&Health::Alive);
        voters.iter().filter(is_alive).count() * 2 > voters.len()
    }

    fn hand_over(
        &mut self,
        observed: &Observed<'_>,
        unfit: bool,
        others: &OtherVoters,
        patience: DetectorSettings,
        now_ms: u64,
        effects: &mut Vec<Effect>,
    ) {
        let is_full = |node: &NodeId| observed.state.members.get(node).is_none_or(Member::is_full);
        let fitter = others.fitter;
        let stores_files = |node: &NodeId| is_full(node) && !observed.state.steps_aside(*node);
        let nearer = self.nearer.look(others.nearer.filter(stores_files), STEADY_MS, now_ms);
        let (to, reason) = if unfit {
            (fitter, "this node is not fit to be the primary")
        } else if !is_full(&self.config.node) {
            // The successor may be in a zone that was just cut off. Any other successor would have to wait for the fences again.
            let successor = fitter.filter(is_full).filter(|_| !others.is_loss_pending);
            (successor, "this node is a witness, and a full node can be the primary")
        } else if !stores_files(&self.config.node) {
            (fitter.filter(stores_files), "this node's disk is full or failing, and that of another node is not")
        } else if nearer.is_some() {
            (nearer, "another node is much closer to the others")
        } else {
            let better = fitter.filter(|node| {
                patience.fails_back && self.is_better(observed, *node) && !others.farther.contains(node)
            });
            (self.better.look(better, STEADY_MS, now_ms), "a node earlier in the promotion order has caught up")
        };
        let Some(to) = to else { return };
        if self.handed_over_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) < HAND_OVER_RETRY_MS) {
            return;
        }
        self.handed_over_ms = Some(now_ms);
        self.status.hand_overs += 1;
        effects.push(Effect::TransferLeadership { to, reason });
    }

    /// Whether most reachable peers report that they receive nothing from this primary, which means that its links fail in one direction.
    fn is_unheard(
        &mut self,
        observed: &Observed<'_>,
        healths: &BTreeMap<NodeId, Health>,
        limit_ms: u64,
        now_ms: u64,
    ) -> bool {
        let own = self.config.node;
        let fresh = |(node, (_, at_ms)): &(&NodeId, &(Heartbeat, u64))| {
            healths.get(node) == Some(&Health::Alive)
                && now_ms.saturating_sub(*at_ms) < limit_ms
                && !observed.state.members.is_reserve(**node)
        };
        let words: Vec<bool> =
            observed.beats.iter().filter(fresh).map(|(_, (beat, _))| beat.hears_primary == Some(own)).collect();
        let deaf = words.iter().filter(|hears| !**hears).count();
        if deaf * 2 <= words.len() {
            self.unheard_since_ms = None;
            return false;
        }
        now_ms.saturating_sub(*self.unheard_since_ms.get_or_insert(now_ms)) >= limit_ms
    }

    fn is_better(&self, observed: &Observed<'_>, node: NodeId) -> bool {
        let order = observed.state.promotion_order();
        let place = |node: NodeId| order.iter().position(|listed| *listed == node);
        matches!((place(node), place(self.config.node)), (Some(its), Some(own)) if its < own)
    }

    fn report(
        &mut self,
        observed: &Observed<'_>,
        healths: &BTreeMap<NodeId, Health>,
        next_primary: Option<NodeId>,
        stall_limit_ms: u64,
    ) {
        let peer = |link: &LinkView| {
            let beat = observed.beats.get(&link.node).map(|(beat, _)| beat);
            PeerStatus {
                node: link.node,
                health: healths.get(&link.node).copied().unwrap_or(Health::Suspected),
                level: link.level,
                round_trip_us: link.round_trip_us,
                last_log_index: beat.map(|beat| beat.last_log_index),
                applied_index: beat.map(|beat| beat.applied_index),
                fitness: beat.map(|beat| beat.fitness),
                parameters_index: beat.map(|beat| beat.parameters_index),
            }
        };
        self.status.peers = observed.links.iter().map(peer).collect();
        self.status.next_primary = next_primary;
        self.status.fit = is_fit(observed.fitness, stall_limit_ms);
    }
}
