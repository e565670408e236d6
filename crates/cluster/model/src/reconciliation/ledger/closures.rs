//! The effect of an end on the obligations that it names.

use super::FileLedger;
use super::failure_steps::{UNFINISHED, overlooks_failure_step};
use crate::reconciliation::addressee::Addressee;
use crate::reconciliation::endings::CLEARED;
use crate::reconciliation::fact::{Affected, Closure, ClosureKind, Fact, Occasion};
use crate::reconciliation::obligation::{Discharge, Obligation};

impl<'a> FileLedger<'a> {
    /// Whether a later run would bring the file to a destination for which it has no obligation yet.
    fn lacks(&self, destination: &Addressee) -> bool {
        !self.obligations.iter().any(|one| {
            let is_skipped = matches!(one.end, Some((_, Discharge::Ended(ClosureKind::Skipped, _))));
            let is_served = one.is_open() || one.is_delivered() || one.is_void() || (is_skipped && one.work.is_some());
            let has_found_receiver = one.has_arrival && *destination == Addressee::Undecided;
            (is_served && one.destination == destination) || has_found_receiver
        })
    }

    pub(super) fn close(&mut self, fact: &'a Fact, closure: &'a Closure) {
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
            if closure.kind == ClosureKind::Deleted {
                self.forget_lost_part();
            }
        }
    }

    fn discharge_of(&self, one: &Obligation<'a>, closure: &'a Closure) -> Discharge<'a> {
        if one.is_partial_fallback() && overlooks_failure_step(closure) {
            return UNFINISHED;
        }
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
        // Only late files complete a run that has a doubt, and that run may have been without this file.
        let has_had_file = closure.kind == ClosureKind::CompletedWithFile && !one.is_doubted;
        if is_due && has_had_file && matches!(one.destination, Addressee::Site(_)) {
            return Discharge::Missing;
        }
        let is_cleared = one.work.is_none() && closure.reason == CLEARED;
        let reason = if is_cleared { CLEARED } else { "the work on the file has ended without this delivery" };
        Discharge::Ended(ClosureKind::Skipped, reason)
    }
}
