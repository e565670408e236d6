//! The pool's decisions: which leases to hand out, what to claim, what to report. Pure: no clock, no I/O.
//!
//! Level-triggered: the view determines which leases this process holds, regardless of the response to a claim. One proposal carries
//! results, renewals and the next claim together. While two proposals are in flight, results accumulate for the next, so batches grow
//! automatically with the load.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use flotilla_model::{Command, EventId, EventState, NodeId, Outcome, SessionId, WorkEnd, WorkItem, WorkResult};

use super::claimable::ClaimableEvents;
use super::leases::Leases;
use super::majority_contact::MajorityContact;
use super::prefetch::PrefetchEstimator;
use super::proposal::Round;
use super::result_delay::ResultDelay;
use super::sizing::Sizer;
use super::status::PoolTotals;
use crate::ports::{Applied, Now, ProposalError, View};

/// The limits on the events in one proposal and on the size of their results. An entry holds 512 KiB, and the results in an oversized
/// proposal could never be recorded.
const BATCH_MAX: usize = 512;
const BATCH_BYTES_MAX: usize = 256 << 10;
/// The limit on proposals in flight: one is being committed while the next fills up.
const ROUNDS_MAX: usize = 2;
/// The pause after a proposal that was not accepted. It doubles up to a maximum.
const FIRST_PAUSE_MS: u64 = 50;
const LONGEST_PAUSE_MS: u64 = 2_000;
/// The pause after a claim that returned nothing, because other nodes were faster or the ready events may not run yet. It doubles up to a
/// maximum. Without it, the claim would be repeated as fast as the log responds.
const FIRST_BARREN_PAUSE_MS: u64 = 5;
const LONGEST_BARREN_PAUSE_MS: u64 = 250;
/// The workers count as tied up in long-running work when none has taken an event for this multiple of the steal delay. With a smaller
/// factor, events would bounce between workers that start and finish together.
const STANDSTILL_FACTOR: u64 = 5;

/// The identity of the pool's node and process, and the delay before it steals events.
#[derive(Debug, Clone, Copy)]
pub struct PoolConfig {
    pub node: NodeId,
    pub session: SessionId,
    /// How long another node's events are reserved for that node.
    pub steal_after_ms: u64,
}

/// An action that the core asks the shell to perform.
#[derive(Debug)]
pub enum Effect {
    /// Give the event to a worker.
    Hand(Arc<WorkItem>),
    /// The lease is lost: stop working on the event, since its result would be rejected.
    Revoke(EventId, u32),
    /// Propose the commands and return the result to the core.
    Propose(u64, Arc<[Command]>),
    /// Decide again after this delay.
    DecideAfter(u64),
}

/// A delay that doubles with each failure.
#[derive(Debug, Clone, Copy)]
struct Pause {
    until_ms: u64,
    next_ms: u64,
    first_ms: u64,
    longest_ms: u64,
}

impl Pause {
    fn new(first_ms: u64, longest_ms: u64) -> Self {
        Self { until_ms: 0, next_ms: first_ms, first_ms, longest_ms }
    }

    fn begin(&mut self, now: Now) {
        self.until_ms = now.monotonic_ms + self.next_ms;
        self.next_ms = (self.next_ms * 2).min(self.longest_ms);
    }

    fn end(&mut self) {
        self.next_ms = self.first_ms;
    }

    fn left_ms(&self, now: Now) -> Option<u64> {
        self.until_ms.checked_sub(now.monotonic_ms).filter(|left_ms| *left_ms > 0)
    }
}

/// The pool's decision logic.
#[derive(Debug)]
pub struct PoolCore {
    config: PoolConfig,
    target: u32,
    claims: bool,
    lease_timeout_ms: u64,
    stopping: bool,
    leases: Leases,
    rounds: BTreeMap<u64, Round>,
    next_round: u64,
    refused: Pause,
    barren: Pause,
    result_delay: ResultDelay,
    looked_at_leases_ms: u64,
    /// The leases of workers that have exceeded their step's timeout. These are not renewed.
    overdue: BTreeSet<(EventId, u32)>,
    /// All workers are tied up in long-running work, so prefetched events would wait here while other nodes have capacity.
    stands_still: bool,
    pub(crate) sizer: Sizer,
    pub(crate) pace: PrefetchEstimator,
    pub(crate) contact: MajorityContact,
    pub(crate) totals: PoolTotals,
}

impl PoolCore {
    /// Creates a pool that holds no events.
    pub fn new(config: PoolConfig, target: u32) -> Self {
        Self {
            config,
            target,
            claims: true,
            lease_timeout_ms: super::settings::LEASE_TIMEOUT_MS,
            stopping: false,
            leases: Leases::default(),
            rounds: BTreeMap::new(),
            next_round: 0,
            refused: Pause::new(FIRST_PAUSE_MS, LONGEST_PAUSE_MS),
            barren: Pause::new(FIRST_BARREN_PAUSE_MS, LONGEST_BARREN_PAUSE_MS),
            result_delay: ResultDelay::default(),
            looked_at_leases_ms: 0,
            overdue: BTreeSet::new(),
            stands_still: false,
            sizer: Sizer::default(),
            pace: PrefetchEstimator::default(),
            contact: MajorityContact::default(),
            totals: PoolTotals::default(),
        }
    }

    pub(crate) fn config(&self) -> PoolConfig {
        self.config
    }

    /// Sets the target number of workers, whether this node claims events, and the lease timeout.
    pub fn on_settings(&mut self, target: u32, claims: bool, lease_timeout_ms: u64) {
        self.target = target;
        self.claims = claims;
        self.lease_timeout_ms = lease_timeout_ms;
    }

    /// Whether the next decision may renew leases. If so, the caller should first report which leases are overdue.
    pub fn looks_at_leases(&self, now: Now) -> bool {
        now.monotonic_ms >= self.looked_at_leases_ms + self.lease_timeout_ms / 12
    }

    /// Records the leases of workers that have exceeded their step's timeout and could not be replaced yet. These leases are left to
    /// expire, so that other nodes get the events.
    pub fn on_overdue(&mut self, overdue: BTreeSet<(EventId, u32)>) {
        self.overdue = overdue;
    }

    /// Records how long all workers have been busy, and returns whether that is too long for events to wait here. If so, prefetching stops
    /// until a worker is free again.
    pub fn on_standstill(&mut self, standstill_ms: u64) -> bool {
        self.stands_still = standstill_ms > self.config.steal_after_ms * STANDSTILL_FACTOR;
        self.stands_still
    }

    /// Stops claiming. Events that are still granted afterwards are returned.
    pub fn on_stop(&mut self) {
        self.stopping = true;
    }

    /// Handles a restart of the shell, which loses pending responses and incomplete hand-overs. `known` lists the leases that the workers
    /// hold.
    pub fn on_restart(&mut self, known: &BTreeSet<(EventId, u32)>) {
        for round in std::mem::take(&mut self.rounds).into_values() {
            self.leases.take_back(round.results());
        }
        self.leases.on_restart(known);
        self.contact.on_restart();
    }

    /// Handles the result of an event that a worker has finished.
    pub fn on_result(&mut self, result: WorkResult, duration_us: u64) {
        let is_work = !matches!(result.end, WorkEnd::Returned | WorkEnd::OutcomeUnknown { .. });
        if !self.leases.end(result) {
            // The lease was revoked in the meantime.
            self.totals.stale += 1;
        } else if is_work {
            self.pace.worked(duration_us);
        }
    }

    /// Handles the response to a proposal.
    pub fn on_answer(&mut self, id: u64, answer: Result<Applied, ProposalError>, now: Now) {
        let Some(round) = self.rounds.remove(&id) else { return };
        self.pace.proposed(now.monotonic_ms.saturating_sub(round.proposed_ms).saturating_mul(1000));
        match answer {
            Err(_) => {
                self.totals.rounds_failed += 1;
                self.refused.begin(now);
                self.leases.take_back(round.results());
            }
            Ok(applied) => {
                self.refused.end();
                self.contact.on_entry(applied.index, round.proposed_ms);
                self.record(&round, applied, now);
            }
        }
    }

    fn record(&mut self, round: &Round, applied: Applied, now: Now) {
        let mut answers = applied.answers.into_iter();
        let results = round.results();
        if !results.is_empty() {
            let stale = match answers.next() {
                Some(Ok(Outcome::Completed { stale })) => stale,
                _ => results.iter().map(|result| result.event).collect(),
            };
            results.iter().for_each(|result| self.count(result, stale.contains(&result.event)));
        }
        if round.renews {
            answers.next();
        }
        let granted = match answers.next() {
            Some(Ok(Outcome::Claimed { leases, .. })) => leases,
            _ => Vec::new(),
        };
        if !granted.is_empty() {
            self.barren.end();
        } else if round.claim > 0 && !round.is_guess {
            self.barren.begin(now);
        }
        self.leases.record(applied.index, results, granted);
    }

    fn count(&mut self, result: &WorkResult, is_stale: bool) {
        let totals = &mut self.totals;
        let counter = match (&result.end, is_stale) {
            (_, true) => &mut totals.stale,
            (WorkEnd::Done, _) => &mut totals.completed,
            (WorkEnd::Failed { .. } | WorkEnd::FailedInternally { .. } | WorkEnd::Postponed { .. }, _) => {
                &mut totals.failed
            }
            (WorkEnd::OutcomeUnknown { .. }, _) => &mut totals.outcome_unknown,
            (WorkEnd::Returned | WorkEnd::Waiting { .. }, _) => &mut totals.returned,
        };
        *counter += 1;
    }

    /// Compares the desired state with the actual state. Called after every change.
    pub fn decide(&mut self, view: &View, now: Now) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.leases.follow(view, &self.config, self.stopping, now, &mut self.totals, &mut effects);
        self.propose(view, now, &mut effects);
        effects
    }

    fn propose(&mut self, view: &View, now: Now, effects: &mut Vec<Effect>) {
        if let Some(left_ms) = self.refused.left_ms(now) {
            effects.push(Effect::DecideAfter(left_ms));
            return;
        }
        if !self.may_begin_round(view) {
            return;
        }
        let claim = self.claim_now(view, now, effects);
        let renewals = self.renewals(view, now);
        if claim == 0 && renewals.is_empty() {
            if self.leases.unreported() == 0 {
                return self.result_delay.end();
            }
            if !self.stopping
                && let Some(left_ms) = self.result_delay.left_ms(&view.state, self.leases.results(), now)
            {
                return effects.push(Effect::DecideAfter(left_ms));
            }
        }
        let results = self.leases.take_results(BATCH_MAX, BATCH_BYTES_MAX);
        let (id, commands) = self.begin_round(Round::new(&self.config, results, renewals, claim, now));
        effects.push(Effect::Propose(id, commands));
    }

    /// Returns the commands that follow an upload's command in its entry, as [`Effect::Propose`] does. They report the waiting results,
    /// and claim the upload's event if it `starts_route`. They also claim all that a round of the pool would, because they take its place.
    pub fn join_upload(&mut self, view: &View, starts_route: bool, now: Now) -> Option<(u64, Arc<[Command]>)> {
        let claims_upload = starts_route && self.room() > 0;
        let is_useful = claims_upload || (self.result_delay.has_results() && self.leases.unreported() > 0);
        if !is_useful || self.refused.left_ms(now).is_some() || !self.may_begin_round(view) {
            return None;
        }
        // Only the pool's own rounds renew leases, because only the pool knows which are overdue. Uploads must leave room for them.
        if self.looks_at_leases(now) {
            return None;
        }
        // The response wakes the pool, which then sets its own alarms.
        let ready = self.claim_now(view, now, &mut Vec::new());
        let claim = self.room().min(ready + u32::from(claims_upload));
        let results = self.leases.take_results(BATCH_MAX, BATCH_BYTES_MAX);
        self.result_delay.on_upload(now);
        let mut round = Round::new(&self.config, results, Vec::new(), claim, now);
        round.is_guess = ready == 0;
        Some(self.begin_round(round))
    }

    fn may_begin_round(&self, view: &View) -> bool {
        let session = view.state.members.get(&self.config.node).and_then(|member| member.session);
        self.rounds.len() < ROUNDS_MAX && session == Some(self.config.session)
    }

    fn begin_round(&mut self, round: Round) -> (u64, Arc<[Command]>) {
        let commands = round.commands();
        self.result_delay.end();
        self.next_round += 1;
        self.totals.rounds += 1;
        self.rounds.insert(self.next_round, round);
        (self.next_round, commands)
    }

    /// The number of events that the rounds in flight ask for.
    fn claiming(&self) -> u32 {
        self.rounds.values().map(|round| round.claim).sum()
    }

    /// How many more events the pool may take.
    fn room(&self) -> u32 {
        if !self.is_claiming() {
            return 0;
        }
        let in_advance = if self.stands_still { 0 } else { self.pace.prefetch(self.target) };
        (self.target + in_advance).saturating_sub(self.leases.taken() as u32 + self.claiming()).min(BATCH_MAX as u32)
    }

    /// How many events to claim now, including prefetched ones. Events that arrived through this node, or through a node that claims none,
    /// are claimed immediately. Other events are claimed once they have waited for a while, which shows that their node cannot keep up.
    fn claim_now(&self, view: &View, now: Now, effects: &mut Vec<Effect>) -> u32 {
        let room = self.room();
        if room == 0 {
            return 0;
        }
        let supply = ClaimableEvents::read(&view.state, &self.config, now);
        // Events that were claimed at an index beyond the view still appear as ready.
        let claimed = self.claiming() + self.leases.granted() as u32;
        let unclaimed = supply.own.saturating_sub(claimed);
        // Only one claim for other nodes' events runs at a time, because the number that may be stolen is unknown.
        let stealable = if claimed == 0 { supply.others } else { 0 };
        let claim = if unclaimed > 0 {
            room.min(unclaimed)
        } else if supply.may_steal {
            room.min(stealable)
        } else {
            if stealable > 0 {
                effects.push(Effect::DecideAfter(supply.ripe_in_ms.max(1)));
            }
            0
        };
        match self.barren.left_ms(now) {
            Some(left_ms) if claim > 0 => {
                effects.push(Effect::DecideAfter(left_ms));
                0
            }
            _ => claim,
        }
    }

    /// The leases that have used up a third of their timeout. They are checked at most twelve times per timeout.
    fn renewals(&mut self, view: &View, now: Now) -> Vec<(EventId, u32)> {
        if !self.looks_at_leases(now) {
            return Vec::new();
        }
        self.looked_at_leases_ms = now.monotonic_ms;
        // Use the log's time as well; otherwise a node whose clock is behind would let its leases expire.
        let due_ms = now.unix_ms.max(view.state.clock_ms()) + self.lease_timeout_ms / 3 * 2;
        let is_due = |event: &EventId| match view.state.queue.events().get(event).map(|row| &row.state) {
            Some(EventState::Leased(lease)) => lease.expires_ms < due_ms,
            _ => false,
        };
        self.leases.held().filter(|held| is_due(&held.0) && !self.overdue.contains(held)).collect()
    }

    /// Whether the pool holds no events and has reported all results.
    pub fn is_drained(&self) -> bool {
        self.leases.is_empty() && self.rounds.is_empty()
    }

    pub fn is_claiming(&self) -> bool {
        self.claims && !self.stopping
    }

    /// The number of results that are not yet in the log.
    pub fn unrecorded(&self) -> usize {
        self.leases.unreported() + self.rounds.values().map(|round| round.results().len()).sum::<usize>()
    }
}
