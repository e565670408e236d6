//! Deliveries on which both clusters have worked after a recovery. Their facts have the same ids, so that a ledger can take two attempts
//! for one. The restore of late files knows better, and leaves a fact of its own.

use std::collections::BTreeMap;

use super::addressee::Addressee;
use super::exception::ExceptionKind;
use super::fact::{ClosureKind, Contest, ContestKind, Fact, FactKind};
use super::ledger::{FileLedger, ReceiverCopy};
use super::obligation::{Discharge, Obligation};
use crate::ids::EventId;
use crate::transfers::Transfer;

/// The last run that has sent a file to each destination.
pub(crate) type Attempts = BTreeMap<Addressee, EventId>;

impl Transfer {
    fn destinations_of(&self, is_meant: impl Fn(&ReceiverCopy<'_>) -> bool) -> Attempts {
        let copies = FileLedger::of(self.facts(), u64::MAX).copies;
        copies
            .iter()
            .filter(|copy| is_meant(copy))
            .map(|copy| (copy.handover.destination.clone(), copy.handover.run))
            .collect()
    }

    /// The destinations that may have got the file after this time.
    pub(crate) fn destinations_reached_after(&self, at_ms: u64) -> Attempts {
        self.destinations_of(|copy| copy.at_ms > at_ms || copy.is_vouched)
    }

    /// The destinations to which this cluster itself has sent the file since its recovery. The recovery's doubt about an inherited run,
    /// and a person's confirmation of it, speak of the former cluster.
    pub(crate) fn destinations_tried_since(&self, at_ms: u64, is_own_run: impl Fn(EventId) -> bool) -> Attempts {
        let recent = || self.facts().iter().filter(|fact| fact.at_ms >= at_ms);
        let is_ordered = |copy: &ReceiverCopy<'_>| {
            recent().any(|fact| matches!(&fact.kind, FactKind::Denied(id) if id.event == copy.handover.id.event))
        };
        self.destinations_of(|copy| {
            let is_sent = copy.is_certain && !copy.is_vouched;
            copy.at_ms >= at_ms && (is_sent || is_own_run(copy.handover.id.event) || is_ordered(copy))
        })
    }

    /// The facts get the time of the row's last one, so that they count in the period of the attempts.
    pub(crate) fn note_contests(&mut self, kind: ContestKind, destinations: Attempts) {
        let at_ms = self.last_fact_ms().unwrap_or(self.stored_ms);
        for (destination, run) in destinations {
            self.add_fact(&Fact {
                at_ms,
                by: None,
                kind: FactKind::Contested(Box::new(Contest { kind, run, destination })),
            });
        }
    }
}

impl Contest {
    /// The obligation under which the contest is listed; `None` if the other exceptions show the conflict already. `later` are the facts
    /// that follow it.
    pub(super) fn unlisted_in<'a>(&self, ledger: &'a FileLedger<'a>, later: &[Fact]) -> Option<&'a Obligation<'a>> {
        let mut there = ledger.obligations.iter().filter(|one| *one.destination == self.destination);
        let is_listed = match self.kind {
            ContestKind::Sent => {
                there.clone().any(|one| one.is_repetition || one.is_doubted || one.opened_ms.is_none())
            }
            ContestKind::Refused => ledger.obligations.iter().any(|one| {
                one.is_given_up()
                    || matches!(one.end, Some((_, Discharge::Ended(ClosureKind::Rejected | ClosureKind::Withdrawn, _))))
            }),
        };
        // A person has asked the receiver since, and it has nothing.
        let is_denied = later.iter().any(|fact| matches!(&fact.kind, FactKind::Denied(id) if id.event == self.run));
        there.next_back().filter(|_| !is_listed && (!is_denied || self.kind == ContestKind::Refused))
    }

    pub(super) fn in_words(&self) -> (ExceptionKind, &'static str) {
        match self.kind {
            ContestKind::Sent => (
                ExceptionKind::OutcomeUnknown,
                "both the old and the new cluster have tried to deliver the file, so it may have arrived twice: ask the receiver",
            ),
            ContestKind::Refused => (
                ExceptionKind::Rejected,
                "the old cluster has rejected or discarded the file, but the new one has sent it: tell the receiver",
            ),
        }
    }
}
