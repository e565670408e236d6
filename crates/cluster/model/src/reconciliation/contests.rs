//! Deliveries on which both clusters have worked after a recovery. Their facts have the same ids, so that a ledger can take two attempts
//! for one. The restore of late files knows better, and leaves a fact of its own.

use super::addressee::Addressee;
use super::exception::ExceptionKind;
use super::fact::{ClosureKind, Contest, ContestKind, Fact, FactKind, Handover, Occasion};
use super::ledger::{FileLedger, ReceiverCopy};
use super::obligation::{Discharge, Obligation};
use super::recording::note_late_row;
use crate::ids::{EventId, TransferId};
use crate::state::State;
use crate::transfers::{DeliveryId, Transfer};

/// Whether a person or a site has answered that a file of this step has not arrived.
fn denies(fact: &Fact, attempt: DeliveryId) -> bool {
    matches!(&fact.kind, FactKind::Denied(id) if id.event == attempt.event && id.step == attempt.step)
}

impl Transfer {
    /// Whether the old cluster's row plans the contested delivery, and shows no attempt at it since this time.
    /// An unplanned destination may lead to a receiver that already has the file.
    pub(crate) fn has_left_out(&self, contest: &Contest, since_ms: u64) -> bool {
        let ledger = FileLedger::of(self.facts(), u64::MAX);
        let is_planned = |one: &Obligation<'_>| {
            *one.destination == contest.destination
                && one.run() == Some(contest.run)
                && one.occasion != Occasion::Failure
        };
        let mut late =
            ledger.copies.iter().filter(|copy| copy.at_ms > since_ms || copy.is_vouched).map(|copy| copy.handover);
        let is_other_delivery = |one: &Handover| {
            let is_of_step = one.id.event == contest.id.event && one.id.step == contest.id.step;
            one.run == contest.run && !one.is_fallback && !is_of_step && one.destination != contest.destination
        };
        matches!(contest.destination, Addressee::Site(_))
            && ledger.obligations.iter().any(is_planned)
            && !self.has_restarted_after(contest.run, since_ms)
            && late.all(is_other_delivery)
    }

    /// The deliveries of an interrupted step that this cluster has ended without an arrival, a doubt or an answer.
    pub(crate) fn ended_unasked(&self, run: EventId, id: DeliveryId, only: Option<&Addressee>) -> Vec<Contest> {
        let is_unasked = |one: &&Obligation<'_>| {
            one.run() == Some(run)
                && only.map_or(one.work == Some((run, id.step)), |destination| destination == one.destination)
                && matches!(one.end, Some((_, Discharge::Ended(..))))
                && !one.is_doubted
                && !self.facts().iter().any(|fact| denies(fact, id))
        };
        let ledger = FileLedger::of(self.facts(), u64::MAX);
        let ended = ledger.obligations.iter().filter(is_unasked);
        ended.map(|one| Contest::interrupted(run, id, one.destination.clone())).collect()
    }

    /// The deliveries whose outcome this cluster has left unknown since this time.
    pub(crate) fn doubts_since(&self, since_ms: u64) -> Vec<Contest> {
        let copies = FileLedger::of(self.facts(), u64::MAX).copies;
        let doubted = copies.iter().filter(|copy| !copy.is_certain && copy.at_ms >= since_ms).map(|copy| copy.handover);
        doubted.map(|one| Contest::interrupted(one.run, one.id, one.destination.clone())).collect()
    }

    /// Whether a step after `on-failure` may have delivered the file since this time.
    pub(crate) fn has_fallback_since(&self, since_ms: u64) -> bool {
        let copies = FileLedger::of(self.facts(), u64::MAX).copies;
        copies.iter().any(|copy| copy.at_ms >= since_ms && copy.handover.is_fallback)
    }

    /// One contest for each destination to which this cluster itself has sent the file since its recovery. The recovery's doubt about an
    /// inherited run, and a person's confirmation of it, speak of the former cluster.
    pub(crate) fn attempts_since(
        &self,
        at_ms: u64,
        kind: ContestKind,
        is_own: impl Fn(EventId) -> bool,
    ) -> Vec<Contest> {
        let is_tried = |copy: &&ReceiverCopy<'_>| {
            let id = copy.handover.id;
            let is_ordered = self.facts().iter().any(|fact| fact.at_ms >= at_ms && denies(fact, id));
            copy.at_ms >= at_ms && ((copy.is_certain && !copy.is_vouched) || is_own(id.event) || is_ordered)
        };
        let mut found: Vec<Contest> = Vec::new();
        for copy in FileLedger::of(self.facts(), u64::MAX).copies.iter().rev().filter(is_tried) {
            let Handover { run, id, destination, .. } = copy.handover;
            if found.iter().all(|known| known.destination != *destination) {
                found.push(Contest { kind, run: *run, id: *id, destination: destination.clone() });
            }
        }
        found
    }
}

/// The facts get the time of the row's last one, so that they count in the period of the attempts.
pub(crate) fn note_contests(state: &mut State, file: TransferId, contests: &[Contest]) {
    let Some(mut row) = state.transfers.get(&file).cloned() else { return };
    let at_ms = row.last_fact_ms().unwrap_or(row.stored_ms);
    for contest in contests {
        row.add_fact(&Fact { at_ms, by: None, kind: FactKind::Contested(Box::new(contest.clone())) });
    }
    note_late_row(state, &row);
    state.transfers.change(file, |stored| *stored = row);
}

impl Contest {
    pub(crate) fn interrupted(run: EventId, id: DeliveryId, destination: Addressee) -> Self {
        Self { kind: ContestKind::Interrupted, run, id, destination }
    }

    /// The obligation under which the contest is listed; `None` if the other exceptions show the conflict already. `later` are the facts
    /// that follow it.
    pub(super) fn unlisted_in<'a>(&self, ledger: &'a FileLedger<'a>, later: &[Fact]) -> Option<&'a Obligation<'a>> {
        let mut there = ledger.obligations.iter().filter(|one| *one.destination == self.destination);
        let is_shown =
            || there.clone().filter_map(Obligation::exception_kind).any(|kind| kind <= ExceptionKind::OutcomeUnknown);
        let is_listed = match self.kind {
            ContestKind::Sent => is_shown(),
            // A run that is still open asks a person.
            ContestKind::Interrupted => {
                is_shown()
                    || there.clone().any(|one| one.run() == Some(self.run) && (one.is_open() || one.is_delivered()))
            }
            ContestKind::Refused => there.clone().filter(|one| one.run() == Some(self.run)).any(|one| {
                one.is_given_up()
                    || matches!(one.end, Some((_, Discharge::Ended(ClosureKind::Rejected | ClosureKind::Withdrawn, _))))
            }),
        };
        // A person has asked the receiver since, and it has nothing.
        let is_denied = later.iter().any(|fact| denies(fact, self.id));
        there.next_back().filter(|_| !is_listed && (!is_denied || self.kind == ContestKind::Refused))
    }

    /// Whether the contest is listed in place of this obligation's own exception, which would deny the delivery.
    pub(super) fn overrules(&self, one: &Obligation<'_>) -> bool {
        self.kind == ContestKind::Interrupted
            && *one.destination == self.destination
            && one.exception_kind() == Some(ExceptionKind::Skipped)
    }

    pub(super) fn in_words(&self) -> (ExceptionKind, &'static str) {
        match self.kind {
            ContestKind::Sent => (
                ExceptionKind::OutcomeUnknown,
                "both the old and the new cluster have tried to deliver the file, so it may have arrived twice: ask the receiver",
            ),
            ContestKind::Interrupted => (
                ExceptionKind::OutcomeUnknown,
                "the old cluster was lost before it knew the outcome of this delivery, so the file may have arrived: ask the receiver",
            ),
            ContestKind::Refused => (
                ExceptionKind::Rejected,
                "the old cluster has rejected or discarded the file, but the new one has sent it: tell the receiver",
            ),
        }
    }
}
