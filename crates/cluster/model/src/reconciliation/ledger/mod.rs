//! Replays the facts of one transfer. `apply` asks the result whether a row is open, so a change of these rules needs a `Feature`.

mod closures;
mod copies;
mod distributions;
mod failure_steps;
mod mailbox;

use super::addressee::Addressee;
use super::fact::{Decider, DeliveryPlan, Fact, FactKind, Handover, Occasion, PartNews, WorkPhase};
use super::obligation::{Discharge, Obligation};
use crate::ids::EventId;
use crate::transfers::DeliveryId;

#[derive(Default)]
pub(super) struct FileLedger<'a> {
    pub(super) obligations: Vec<Obligation<'a>>,
    pub(super) copies: Vec<ReceiverCopy<'a>>,
    /// The answers to unknown outcomes, each with the index of its obligation.
    pub(super) answers: Vec<(usize, &'a Fact)>,
    pub(super) received_ms: Option<u64>,
    plans: Vec<&'a DeliveryPlan>,
    /// The answers "do it again" that no arrival has followed yet.
    orders: Vec<(DeliveryId, &'a Decider)>,
    /// The runs that a person has released although, as late files have shown since, a destination already had the file.
    needless_releases: Vec<(EventId, &'a Decider)>,
    /// The index of such a release, with a destination at which it can explain no further arrival.
    spent_releases: Vec<(usize, &'a Addressee)>,
    own_run: Option<EventId>,
    /// The open runs of other accounts that have selected the file while it was open at the mailbox.
    collecting_runs: Vec<EventId>,
    held_runs: Vec<EventId>,
    is_split: bool,
}

/// A file that a destination has, or may have.
pub(super) struct ReceiverCopy<'a> {
    pub(super) handover: &'a Handover,
    /// The time of the attempt, even if a person has confirmed the arrival later.
    pub(super) at_ms: u64,
    pub(super) is_certain: bool,
    /// A person's answer is the only proof.
    pub(super) is_vouched: bool,
    /// One more than the number of copies that it repeats.
    pub(super) count: u32,
    obligation: usize,
    /// The run was held after this delivery.
    precedes_hold: bool,
    /// The run and the step, until that run begins again.
    work: Option<(EventId, u32)>,
}

impl<'a> FileLedger<'a> {
    /// The state just before `until_ms`.
    pub(super) fn of(facts: &'a [Fact], until_ms: u64) -> Self {
        let mut ledger = Self::default();
        facts.iter().take_while(|fact| fact.at_ms < until_ms).for_each(|fact| ledger.apply(fact));
        ledger
    }

    /// Applies the fact, and returns whether it has changed anything.
    pub(super) fn is_changed_by(&mut self, fact: &'a Fact) -> bool {
        let obligations = self.obligations.clone();
        let copies = self.copies.len();
        let answers = self.answers.len();
        let collecting_runs = self.collecting_runs.len();
        let needless_releases = self.needless_releases.len();
        self.apply(fact);
        self.obligations != obligations
            || self.needless_releases.len() != needless_releases
            || self.collecting_runs.len() != collecting_runs
            || self.copies.len() != copies
            || self.answers.len() != answers
    }

    fn apply(&mut self, fact: &'a Fact) {
        match &fact.kind {
            FactKind::Received => {
                self.received_ms = Some(fact.at_ms);
                self.obligations.push(Obligation::new(&Addressee::Undecided, Some(fact.at_ms)));
            }
            FactKind::Owed(plan) => self.owe(fact, plan),
            FactKind::Arrived(handover) => self.arrive(fact, handover),
            FactKind::Doubted(handover) => self.doubt(fact, handover),
            FactKind::Denied(id) => {
                self.take_back(fact, **id);
                self.settle(fact, **id);
                self.orders.extend(fact.by.as_deref().map(|by| (**id, by)));
            }
            FactKind::Status(status) => {
                if status.phase == WorkPhase::Resumed {
                    self.note_release(fact, &status.affected);
                }
                if let Some(run) = status.affected.run().filter(|_| status.phase == WorkPhase::Held) {
                    self.held_runs.push(run);
                    self.copies.iter_mut().for_each(|copy| copy.precedes_hold |= copy.handover.run == run);
                }
                for one in self.obligations.iter_mut().filter(|one| one.is_among(&status.affected)) {
                    one.status = (status.phase != WorkPhase::Resumed).then_some((fact.at_ms, &**status));
                    one.credit(fact.by.as_deref());
                }
            }
            FactKind::Ended(closure) => self.close(fact, closure),
            FactKind::SideFile(_)
            | FactKind::HoldMail(_)
            | FactKind::Contested(_)
            | FactKind::LinkUnused
            | FactKind::LinkUsed
            | FactKind::Trigger(_) => {}
            FactKind::FailureStepsKept(kept) => self.follow_correction(fact, kept),
            FactKind::TwinRefused(refused) => self.forget_twin(refused),
            FactKind::Readable => self.note_readable(fact),
            FactKind::Downloaded => {
                self.forget_losses();
                self.note_readable(fact);
            }
            FactKind::Part(PartNews::Lost) => self.note_lost_part(fact),
            FactKind::Part(PartNews::Found) => self.forget_losses(),
            FactKind::Part(PartNews::Left) => self.await_part(fact),
            FactKind::LeftToOwner => self.leave_to_owner(fact),
            FactKind::Split => self.is_split = true,
            FactKind::Truncated { .. } => {
                for one in self.obligations.iter_mut().filter(|one| one.is_open()) {
                    one.end = Some((fact.at_ms, Discharge::Unrecorded));
                }
            }
            FactKind::Read(_) | FactKind::Onward(_) | FactKind::FollowsOtherSite(_) => {}
        }
    }

    fn position(&self, is_meant: impl Fn(&Obligation<'a>) -> bool) -> Option<usize> {
        self.obligations.iter().rposition(is_meant)
    }

    /// Returns the obligation that waits for this destination or has none yet, or else a new one.
    fn claim(&mut self, destination: &'a Addressee, work: Option<(EventId, u32)>, at_ms: u64) -> usize {
        let is_free = |one: &Obligation<'a>| one.is_open() && (one.work.is_none() || one.work == work);
        let found = self
            .position(|one| one.is_waiting() && one.destination == destination)
            .or_else(|| self.position(|one| is_free(one) && *one.destination == Addressee::Undecided));
        let is_requested_again = self
            .obligations
            .iter()
            .any(|one| one.is_delivered() && one.destination == destination && one.run() != work.map(|(run, _)| run));
        let index = found.unwrap_or(self.obligations.len());
        if found.is_none() {
            self.obligations.push(Obligation::new(destination, Some(at_ms)));
        }
        let one = &mut self.obligations[index];
        one.destination = destination;
        one.work = work;
        one.status = None;
        one.is_requested_again = is_requested_again;
        one.was_awaited = found.is_some();
        index
    }

    fn owe(&mut self, fact: &'a Fact, plan: &'a DeliveryPlan) {
        let former = match plan.occasion {
            Occasion::Arrival | Occasion::Resubmission => self.own_run.replace(plan.run),
            Occasion::Restart | Occasion::NewRoute => Some(plan.run),
            Occasion::Selection | Occasion::Resend | Occasion::Failure => None,
        };
        let is_restart = plan.occasion == Occasion::Restart;
        for one in self.obligations.iter_mut().filter(|one| former.is_some() && one.run() == former) {
            if one.is_partial_fallback() {
                // Only a correction lets the step continue.
                if plan.occasion != Occasion::NewRoute {
                    one.lose_failure_step(fact.at_ms);
                }
            } else if one.is_open() || (is_restart && !one.has_lost_failure_step()) {
                one.detach();
            }
        }
        for copy in self.copies.iter_mut().filter(|copy| is_restart && copy.handover.run == plan.run) {
            copy.work = None;
        }
        // A moved or resubmitted file meets a route that may hold or reject it, but has no destination.
        let is_checked_again = match plan.occasion {
            Occasion::Arrival => former.is_some(),
            Occasion::Resubmission => former.is_some() && self.position(Obligation::is_delivered).is_none(),
            _ => false,
        };
        if is_checked_again && plan.steps.is_empty() && self.position(Obligation::is_open).is_none() {
            let recheck = Obligation::new(&Addressee::Undecided, Some(fact.at_ms));
            self.obligations.push(Obligation { is_recheck: true, ..recheck });
        }
        if plan.occasion == Occasion::Selection && plan.account.is_some() && self.awaits_mailbox() {
            self.collecting_runs.push(plan.run);
        }
        self.plans.push(plan);
        for (step, destination) in &plan.steps {
            let work = Some((plan.run, *step));
            // A run that the old site has given up may select the file again after a recovery.
            let stands = |one: &Obligation<'a>| plan.occasion != Occasion::Selection || !one.is_given_up();
            if self.position(|one| one.work == work && one.destination == destination && stands(one)).is_none() {
                let index = self.claim(destination, work, fact.at_ms);
                let one = &mut self.obligations[index];
                one.account = plan.account.as_ref();
                one.occasion = plan.occasion;
                one.credit(fact.by.as_deref());
            } else if plan.occasion == Occasion::Selection && *destination == Addressee::Mailbox {
                // Both sites have shared the file, each after a release of its own.
                self.needless_releases.extend(fact.by.as_deref().map(|by| (plan.run, by)));
            }
        }
    }
}
