//! Replays the facts of one transfer. `apply` asks the result whether a row is open, so a change of these rules needs a `Feature`.

use super::addressee::Addressee;
use super::fact::{
    Affected, Closure, ClosureKind, Decider, DeliveryPlan, Fact, FactKind, Handover, Occasion, RefusedTwin, WorkPhase,
};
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
    is_split: bool,
}

/// A file that a destination has, or may have.
pub(super) struct ReceiverCopy<'a> {
    pub(super) handover: &'a Handover,
    /// The time of the attempt, even if a person has confirmed the arrival later.
    pub(super) at_ms: u64,
    pub(super) is_certain: bool,
    /// A person's answer is the only proof.
    is_vouched: bool,
    /// One more than the number of copies that it repeats.
    pub(super) count: u32,
    obligation: usize,
    /// The run and the step, until that run begins again.
    work: Option<(EventId, u32)>,
}

impl ReceiverCopy<'_> {
    fn awaits_answer(&self, id: DeliveryId) -> bool {
        !self.is_certain && self.work.is_some() && self.handover.id == id
    }
}

impl ReceiverCopy<'_> {
    /// Whether the step of `other` has already delivered the whole file under another name.
    fn is_other_name_of(&self, other: &Handover) -> bool {
        self.is_certain
            && other.parts == 1
            && self.work == Some((other.run, other.id.step))
            && self.handover.id.position != other.id.position
            && self.handover.destination == other.destination
            && self.handover.sha256 == other.sha256
    }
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
        self.apply(fact);
        self.obligations != obligations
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
                for one in self.obligations.iter_mut().filter(|one| one.is_among(&status.affected)) {
                    one.status = (status.phase != WorkPhase::Resumed).then_some((fact.at_ms, &**status));
                    one.credit(fact.by.as_deref());
                }
            }
            FactKind::Ended(closure) => self.close(fact, closure),
            FactKind::SideFile(_) | FactKind::HoldMail(_) => {}
            FactKind::TwinRefused(refused) => self.forget_twin(refused),
            FactKind::Readable => self.note_readable(fact),
            FactKind::LeftToOwner => self.leave_to_owner(fact),
            FactKind::Split => self.is_split = true,
            FactKind::Truncated { .. } => {
                for one in self.obligations.iter_mut().filter(|one| one.is_open()) {
                    one.end = Some((fact.at_ms, Discharge::Unrecorded));
                }
            }
            FactKind::Read(_) => {}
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
            if one.is_open() || is_restart {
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

    /// The obligation that a copy belongs to. If nothing explains the copy, that is one which was never opened.
    fn obligation_for(&mut self, handover: &'a Handover, is_double: bool, at_ms: u64) -> usize {
        let work = Some((handover.run, handover.id.step));
        let plan = self.plans.iter().rfind(|plan| plan.run == handover.run).copied();
        let known = self.position(|one| one.work == work && *one.destination == handover.destination);
        let is_second_name = !is_double && self.copies.iter().any(|copy| copy.is_other_name_of(handover));
        let is_usable = |index: &usize| {
            let one = &self.obligations[*index];
            (one.is_open() && (!is_double || handover.is_fallback))
                || (one.is_delivered() && !is_double && !is_second_name)
        };
        if let Some(index) = known.filter(is_usable) {
            return index;
        }
        // A step may find its receiver only now.
        let is_planned = known.is_none() && (plan.is_some() || self.received_ms.is_none());
        let index = if is_planned && !handover.is_fallback {
            self.claim(&handover.destination, work, at_ms)
        } else {
            let opened_ms = (handover.is_fallback || is_second_name).then_some(at_ms);
            let occasion =
                if is_second_name && !handover.is_fallback { Occasion::Selection } else { Occasion::Failure };
            let new = Obligation::new(&handover.destination, opened_ms);
            self.obligations.push(Obligation { work, occasion, ..new });
            self.obligations.len() - 1
        };
        self.obligations[index].account = plan.and_then(|plan| plan.account.as_ref());
        index
    }

    /// The copy that the same step has made of the same file.
    fn same_copy(&self, handover: &Handover) -> Option<&ReceiverCopy<'a>> {
        self.copies.iter().rfind(|copy| {
            copy.work == Some((handover.run, handover.id.step))
                && copy.handover.id.position == handover.id.position
                && copy.handover.destination == handover.destination
        })
    }

    /// The number of times that the destination has had this file. Other steps and parts of the same run do not count, unless one of
    /// the two steps follows `on-failure`.
    fn earlier_copies(&self, handover: &Handover, occasion: Occasion) -> u32 {
        let needs_same_source =
            matches!(handover.destination, Addressee::Webhook(_)) || (self.is_split && occasion == Occasion::Selection);
        let is_repeated = |copy: &&ReceiverCopy<'a>| {
            let is_of_run = copy.work.is_some_and(|(run, _)| run == handover.run);
            let is_other_branch =
                copy.handover.is_fallback != handover.is_fallback && copy.handover.source == handover.source;
            (!is_of_run || is_other_branch || copy.handover.id == handover.id)
                && copy.handover.destination == handover.destination
                && (!needs_same_source || copy.handover.source == handover.source)
        };
        let earlier = self.copies.iter().filter(|copy| is_repeated(copy) || copy.is_other_name_of(handover));
        earlier.map(|copy| copy.count).max().unwrap_or(0)
    }

    fn add_copy(&mut self, fact: &Fact, handover: &'a Handover, obligation: usize, at_ms: u64, count_max: u32) -> u32 {
        let earlier = self.earlier_copies(handover, self.obligations[obligation].occasion);
        // The first copy in a shared folder may have no fact.
        let follows_copy =
            handover.twin.is_some() || (handover.destination == Addressee::Mailbox && !handover.may_be_known);
        let count = count_max.min(earlier + 1).max(u32::from(follows_copy) + 1);
        let is_certain = matches!(fact.kind, FactKind::Arrived(_));
        let work = Some((handover.run, handover.id.step));
        let is_vouched = is_certain && fact.by.is_some();
        self.copies.push(ReceiverCopy { handover, at_ms, is_certain, is_vouched, count, obligation, work });
        count
    }

    fn note_release(&mut self, fact: &'a Fact, affected: &Affected) {
        let Some(release) = affected.run().zip(fact.by.as_deref()) else { return };
        let open = self.obligations.iter().filter(|one| one.is_among(affected));
        let has_delivered = self.position(|one| one.is_named_by(affected) && one.is_delivered()).is_some();
        if has_delivered || open.clone().next().is_none() {
            let index = self.needless_releases.len();
            self.spent_releases.extend(open.map(|one| (index, one.destination)));
            self.needless_releases.push(release);
        }
    }

    /// A needless release explains one arrival at each destination of its run.
    fn spend_release(&mut self, handover: &'a Handover) -> Option<&'a Decider> {
        let index = (0..self.needless_releases.len()).find(|index| {
            self.needless_releases[*index].0 == handover.run
                && !self.spent_releases.contains(&(*index, &handover.destination))
        })?;
        self.spent_releases.push((index, &handover.destination));
        Some(self.needless_releases[index].1)
    }

    fn arrive(&mut self, fact: &'a Fact, handover: &'a Handover) {
        // The first copy in a shared folder only ends a wait.
        if handover.destination == Addressee::Mailbox && handover.may_be_known {
            // The run of a file that its sender has continued may still share it.
            let is_unexpected = self.obligations.iter().all(Obligation::is_void);
            if !is_unexpected && !self.awaits_mailbox() {
                return;
            }
            self.claim(&handover.destination, Some((handover.run, handover.id.step)), fact.at_ms);
        }
        let confirmed = self.copies.iter().find(|copy| fact.by.is_some() && copy.awaits_answer(handover.id));
        let sent_ms = confirmed.map_or(fact.at_ms, |copy| copy.at_ms);
        // A confirmed copy repeats no attempt that came after it.
        let count_max = confirmed.map_or(u32::MAX, |copy| copy.count);
        let doubted = confirmed.map(|copy| copy.obligation);
        // Late files can add the old site's answer to the same question.
        let confirmer = fact.by.as_deref().filter(|_| confirmed.is_some() || handover.may_be_known);
        self.settle(fact, handover.id);
        let is_double = self.same_copy(handover).is_some_and(|copy| copy.is_certain);
        let order = self.orders.iter().rfind(|(id, _)| *id == handover.id).map(|(_, by)| *by);
        self.orders.retain(|(id, _)| *id != handover.id);
        if is_double && handover.may_be_known && order.is_none() {
            return;
        }
        let ordered = doubted.filter(|index| is_double && self.obligations[*index].is_open());
        let index = ordered.unwrap_or_else(|| self.obligation_for(handover, is_double, fact.at_ms));
        let was_never_opened = self.obligations[index].opened_ms.is_none();
        let release = if was_never_opened { self.spend_release(handover) } else { None };
        let order = order.filter(|_| is_double).or(release).or(confirmer);
        let count = self.add_copy(fact, handover, index, sent_ms, count_max);
        let arrived = self.copies.iter().filter(|copy| {
            copy.is_certain && copy.obligation == index && copy.work == Some((handover.run, handover.id.step))
        });
        let is_whole = arrived.count() >= handover.parts as usize;
        let one = &mut self.obligations[index];
        // Late files have revealed the first delivery, or its end, after a person asked for this one or confirmed it.
        if was_never_opened && order.is_some() {
            one.opened_ms = Some(fact.at_ms);
            one.occasion = Occasion::Arrival;
            one.is_requested_again = is_double;
            one.decider = order;
        }
        if one.is_open() {
            one.has_arrival = true;
            one.is_repetition |= count > 1 || is_double;
            one.twin = one.twin.or(handover.twin);
            one.end = (is_whole || one.opened_ms.is_none()).then_some((fact.at_ms, Discharge::Delivered));
        }
    }

    /// Late files can add an earlier fact that has ended the wait: the same one, or the file's removal at the other site.
    fn note_readable(&mut self, fact: &Fact) {
        // The owner's download may be recorded after the file's deletion. It proves nothing about the other parts of an archive.
        let is_in_folder = |one: &Obligation<'a>| matches!(one.destination, Addressee::Mailbox | Addressee::Account(_));
        for one in self.obligations.iter_mut().filter(|one| !self.is_split && one.work.is_none() && is_in_folder(one)) {
            if let Some((_, discharge @ Discharge::Ended(ClosureKind::Deleted, _))) = &mut one.end {
                *discharge = Discharge::Ended(ClosureKind::Void, "");
            }
        }
        if !self.is_in_mailbox() {
            let index = self.claim(&Addressee::Mailbox, None, fact.at_ms);
            self.obligations[index].end = Some((fact.at_ms, Discharge::Delivered));
        } else if let Some(index) = self.position(|one| one.is_recheck && one.is_waiting()) {
            self.obligations[index].end = Some((fact.at_ms, Discharge::Ended(ClosureKind::Void, "")));
        }
    }

    /// The file's rest in its sender's folder was no delivery after all.
    fn leave_to_owner(&mut self, fact: &Fact) {
        let is_at_rest = self.copies.is_empty() && self.position(Obligation::is_open).is_none();
        let rest = self.position(|one| one.is_delivered() && *one.destination == Addressee::Mailbox);
        let Some(index) = rest.filter(|_| is_at_rest) else { return };
        if let Some((_, discharge)) = &mut self.obligations[index].end {
            *discharge = Discharge::Ended(ClosureKind::Void, "");
        }
        self.obligations.push(Obligation::new(&Addressee::Mailbox, Some(fact.at_ms)));
    }

    pub(super) fn is_in_mailbox(&self) -> bool {
        self.obligations.iter().any(|one| one.is_delivered() && *one.destination == Addressee::Mailbox)
    }

    pub(super) fn awaits_mailbox(&self) -> bool {
        self.obligations.iter().any(|one| one.is_waiting() && *one.destination == Addressee::Mailbox)
    }

    fn doubt(&mut self, fact: &'a Fact, handover: &'a Handover) {
        // Late files can show an arrival before the attempt that a person has ordered in its place.
        let order = self.orders.iter().rfind(|(id, _)| *id == handover.id).map(|(_, by)| *by);
        let order = order.filter(|_| !handover.is_fallback && self.same_copy(handover).is_some());
        let is_double = handover.is_fallback || order.is_some();
        if self.same_copy(handover).is_none_or(|copy| copy.is_certain && is_double) {
            if handover.destination == Addressee::Mailbox && self.awaits_mailbox() {
                self.claim(&handover.destination, Some((handover.run, handover.id.step)), fact.at_ms);
            }
            let index = self.obligation_for(handover, is_double, fact.at_ms);
            self.add_copy(fact, handover, index, fact.at_ms, u32::MAX);
            let one = &mut self.obligations[index];
            one.is_doubted = true;
            one.opened_ms = one.opened_ms.or(Some(fact.at_ms));
            if order.is_some() {
                one.occasion = Occasion::Arrival;
                one.is_requested_again = true;
                one.decider = order;
            }
        }
    }

    /// Removes a copy that a person has confirmed, if a receipt refuses it.
    fn take_back(&mut self, fact: &Fact, id: DeliveryId) {
        let latest = self.copies.iter().rposition(|copy| copy.work.is_some() && copy.handover.id == id);
        let Some(position) = latest.filter(|at| fact.by.is_none() && self.copies[*at].is_vouched) else { return };
        let refused = self.copies.remove(position);
        let one = &mut self.obligations[refused.obligation];
        one.is_refused = true;
        one.has_arrival = self.copies.iter().any(|copy| copy.is_certain && copy.obligation == refused.obligation);
        one.is_repetition &= one.has_arrival;
        if one.is_delivered() {
            one.end = Some((fact.at_ms, Discharge::Refused));
        }
        for later in &mut self.copies[position..] {
            let repeats_it = later.handover.destination == refused.handover.destination && later.count > refused.count;
            if repeats_it && refused.handover.parts == 1 {
                later.count -= 1;
                self.obligations[later.obligation].is_repetition &= later.count > 1;
            }
        }
    }

    /// Stops counting a twin that came before all copies of this file.
    fn forget_twin(&mut self, refused: &RefusedTwin) {
        let first = self.copies.iter().find(|copy| copy.handover.destination == refused.destination);
        if !first.is_some_and(|copy| copy.count > 1 && copy.handover.twin == Some(refused.twin)) {
            return;
        }
        for copy in &mut self.copies {
            if copy.handover.destination == refused.destination && copy.count > 1 {
                copy.count -= 1;
                let one = &mut self.obligations[copy.obligation];
                one.is_repetition &= copy.count > 1;
                one.twin = None;
            }
        }
    }

    /// Ends the doubt about one file of a step.
    fn settle(&mut self, fact: &'a Fact, id: DeliveryId) {
        while let Some(position) = self.copies.iter().position(|copy| copy.awaits_answer(id)) {
            let index = self.copies.remove(position).obligation;
            let has_other = self.copies.iter().any(|copy| copy.obligation == index && !copy.is_certain);
            self.obligations[index].is_doubted = has_other;
            self.answers.extend(fact.by.is_some().then_some((index, fact)));
        }
    }

    /// Whether a later run would bring the file to a destination for which it has no obligation yet.
    fn lacks(&self, destination: &Addressee) -> bool {
        !self.obligations.iter().any(|one| {
            let is_skipped = matches!(one.end, Some((_, Discharge::Ended(ClosureKind::Skipped, _))));
            let is_served = one.is_open() || one.is_delivered() || one.is_void() || (is_skipped && one.work.is_some());
            let has_found_receiver = one.has_arrival && *destination == Addressee::Undecided;
            (is_served && one.destination == destination) || has_found_receiver
        })
    }

    fn close(&mut self, fact: &'a Fact, closure: &'a Closure) {
        if let Affected::Run(run) | Affected::RunAndWaiting(run) = closure.affected {
            self.collecting_runs.retain(|other| *other != run);
        }
        // A run that has selected the file no longer needs its name.
        let is_collected =
            !self.collecting_runs.is_empty() && (closure.kind.is_completion() || closure.kind == ClosureKind::Deleted);
        // Late files can add the end of the file's first run after the start of its second.
        let is_of_former_run = self.plans.iter().any(|plan| {
            Some(plan.run) == closure.affected.run()
                && Some(plan.run) != self.own_run
                && plan.occasion == Occasion::Arrival
        });
        for destination in &closure.awaited {
            if self.lacks(destination) {
                self.claim(destination, None, fact.at_ms);
            }
        }
        for index in 0..self.obligations.len() {
            let one = &self.obligations[index];
            let is_spared =
                (is_collected && *one.destination == Addressee::Mailbox) || (is_of_former_run && one.is_recheck);
            if !one.is_among(&closure.affected) || is_spared {
                continue;
            }
            // Late files can complete a run whose outcome is unknown, because it has not selected the file at the old site.
            let is_unfinished = !closure.kind.is_completion() || (one.is_doubted && !one.has_arrival);
            let may_wait = one.work.is_none() || (is_unfinished && !one.is_requested_again);
            if may_wait && closure.awaited.contains(one.destination) {
                if one.work.is_some() {
                    self.obligations[index].detach();
                }
                continue;
            }
            let discharge = self.discharge_of(one, closure);
            let one = &mut self.obligations[index];
            if discharge == Discharge::Delivered && !one.has_arrival {
                one.destination = &Addressee::Mailbox;
            }
            if !closure.kind.is_completion() {
                one.decider = fact.by.as_deref();
            }
            one.end = Some((fact.at_ms, discharge));
        }
    }

    fn discharge_of(&self, one: &Obligation<'a>, closure: &'a Closure) -> Discharge<'a> {
        if !closure.kind.is_completion() {
            return Discharge::Ended(closure.kind, &closure.reason);
        }
        if one.is_refused {
            return Discharge::Refused;
        }
        let is_kept = one.work.is_none() && *one.destination == Addressee::Undecided;
        if is_kept && one.is_recheck && self.obligations.iter().any(Obligation::is_delivered) {
            return Discharge::Ended(ClosureKind::Void, "");
        }
        if one.has_arrival || is_kept {
            return Discharge::Delivered;
        }
        // The partner's site may have changed since the run began.
        let has_substitute = self.obligations.iter().any(|other| other.work == one.work && other.has_arrival);
        // A run that has delivered the file does not repeat that for a restart at the old site.
        let is_served = one.occasion == Occasion::Restart
            && self.copies.iter().any(|copy| {
                copy.is_certain && Some(copy.handover.run) == one.run() && copy.handover.destination == *one.destination
            });
        let is_due = one.work.is_some() && one.occasion != Occasion::Failure && !has_substitute && !is_served;
        if is_due && closure.kind == ClosureKind::CompletedWithFile && matches!(one.destination, Addressee::Site(_)) {
            return Discharge::Missing;
        }
        Discharge::Ended(ClosureKind::Skipped, "the work on the file has ended without this delivery")
    }
}
