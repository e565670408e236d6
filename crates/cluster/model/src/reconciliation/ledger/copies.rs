//! The copies that destinations have, or may have.

use std::collections::BTreeSet;

use super::{FileLedger, ReceiverCopy};
use crate::reconciliation::addressee::Addressee;
use crate::reconciliation::fact::{Affected, Decider, DeliveryPlan, Fact, FactKind, Handover, Occasion, RefusedTwin};
use crate::reconciliation::obligation::{Discharge, Obligation};
use crate::transfers::DeliveryId;

impl ReceiverCopy<'_> {
    fn awaits_answer(&self, id: DeliveryId) -> bool {
        !self.is_certain && self.work.is_some() && self.handover.id == id
    }

    /// Whether a further failure step, or a released step, brings this copy of a failure step into the same folder again. A `move`
    /// changes its source.
    fn is_repeated_in_folder(&self, other: &Handover) -> bool {
        let folder_of = |one: &Handover| one.name.as_ref().map(|name| name.folders().last().map(str::to_owned));
        let is_same_contents = self.handover.sha256 == other.sha256 && folder_of(self.handover) == folder_of(other);
        (self.precedes_hold || other.is_fallback)
            && self.handover.is_fallback
            && self.work != Some((other.run, other.id.step))
            && is_same_contents
    }

    /// Whether `other` is the same file of the same step, which a correction may have moved.
    fn has_place_of(&self, other: &Handover) -> bool {
        self.work == Some((other.run, other.id.step))
            && self.handover.id.event == other.id.event
            && self.handover.id.position == other.id.position
    }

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
    /// The obligation that a copy belongs to. If nothing explains the copy, that is one which was never opened.
    fn obligation_for(&mut self, handover: &'a Handover, is_double: bool, at_ms: u64) -> usize {
        let work = Some((handover.run, handover.id.step));
        let plan = self.plans.iter().rfind(|plan| plan.run == handover.run).copied();
        let known = self.position(|one| one.work == work && *one.destination == handover.destination);
        // One step may deliver the file in two archives. A finished delivery has no room for the second.
        let is_finished =
            |index: usize| self.obligations[index].is_delivered() && !self.obligations[index].is_repetition;
        let is_second_form = handover.twin.is_some() && !handover.may_be_known && known.is_some_and(is_finished);
        let is_second_name =
            !is_double && (is_second_form || self.copies.iter().any(|copy| copy.is_other_name_of(handover)));
        let is_usable = |index: &usize| {
            let one = &self.obligations[*index];
            (one.is_open() && (!is_double || handover.is_fallback))
                || (one.is_delivered() && !is_double && !is_second_name)
        };
        if let Some(index) = known.filter(is_usable) {
            return index;
        }
        // Late files discard a delivery in favour of the one that the old site has made when it started the run again.
        let is_replaced = |index: usize| {
            let one = &self.obligations[index];
            let is_restart = |plan: &&DeliveryPlan| plan.run == handover.run && plan.occasion == Occasion::Restart;
            one.is_given_up() && one.decider.is_none() && !one.has_arrival && self.plans.iter().any(is_restart)
        };
        // A step may find its receiver only now.
        let is_planned = known.is_none_or(is_replaced) && (plan.is_some() || self.received_ms.is_none());
        let index = if is_planned && !handover.is_fallback {
            let index = self.claim(&handover.destination, work, at_ms);
            if plan.is_some_and(|plan| plan.occasion == Occasion::Resubmission) {
                self.obligations[index].occasion = Occasion::Resubmission;
            }
            index
        } else {
            let opened_ms = (handover.is_fallback || is_second_name).then_some(at_ms);
            let occasion =
                if is_second_name && !handover.is_fallback { Occasion::Selection } else { Occasion::Failure };
            let new = Obligation::new(&handover.destination, opened_ms);
            self.obligations.push(Obligation { work, occasion, is_fallback: handover.is_fallback, ..new });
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
        let is_same_part =
            |other: &Handover| other.sha256 == handover.sha256 && !matches!(other.destination, Addressee::Webhook(_));
        // A schedule may unpack the file itself, and a later run then delivers the remaining parts. The gate holds a run
        // that has the earlier parts under new names.
        let is_continued = |copy: &ReceiverCopy<'a>| {
            handover.parts == copy.handover.parts
                && handover.parts > 1
                && (handover.id.position != copy.handover.id.position || !self.held_runs.contains(&handover.run))
                && matches!(occasion, Occasion::Selection | Occasion::Failure)
                && !self.obligations[copy.obligation].is_delivered()
        };
        let is_repeated = |copy: &&ReceiverCopy<'a>| {
            let needs_same_source = needs_same_source || is_continued(copy);
            let is_of_run = copy.work.is_some_and(|(run, _)| run == handover.run);
            let is_other_branch =
                copy.handover.is_fallback != handover.is_fallback && copy.handover.source == handover.source;
            (!is_of_run || is_other_branch || copy.has_place_of(handover) || copy.is_repeated_in_folder(handover))
                && copy.handover.destination == handover.destination
                && (!needs_same_source || copy.handover.source == handover.source || is_same_part(copy.handover))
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
        self.copies.push(ReceiverCopy {
            handover,
            at_ms,
            is_certain,
            is_vouched,
            count,
            obligation,
            precedes_hold: false,
            work,
        });
        count
    }

    pub(super) fn note_release(&mut self, fact: &'a Fact, affected: &Affected) {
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

    pub(super) fn arrive(&mut self, fact: &'a Fact, handover: &'a Handover) {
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
        let has_other_name = self.copies.iter().any(|copy| copy.is_other_name_of(handover));
        let count_max = confirmed.filter(|_| !has_other_name).map_or(u32::MAX, |copy| copy.count);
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
        // An earlier answer "do it again" may have opened the obligation for this attempt.
        let is_ordered = |one: &Obligation<'a>| {
            one.is_requested_again
                && one.work == Some((handover.run, handover.id.step))
                && *one.destination == handover.destination
        };
        let attempted = doubted.or_else(|| order.and_then(|_| self.position(is_ordered)));
        let ordered = attempted.filter(|index| is_double && self.obligations[*index].is_open());
        let index = ordered.unwrap_or_else(|| self.obligation_for(handover, is_double, fact.at_ms));
        let was_never_opened = self.obligations[index].opened_ms.is_none();
        let release = if was_never_opened { self.spend_release(handover) } else { None };
        let order = order.filter(|_| is_double || was_never_opened).or(release).or(confirmer);
        let count = self.add_copy(fact, handover, index, sent_ms, count_max);
        let arrived = self.copies.iter().filter(|copy| {
            copy.is_certain && copy.obligation == index && copy.work == Some((handover.run, handover.id.step))
        });
        let is_whole = arrived.count() >= handover.parts as usize || self.completes_fallback(handover);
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

    /// Whether the failure steps have now delivered all parts, some of them at an earlier failure.
    fn completes_fallback(&self, handover: &Handover) -> bool {
        let is_open_part = |copy: &&ReceiverCopy<'a>| {
            let Handover { is_fallback, destination, parts, .. } = copy.handover;
            *is_fallback
                && (destination, *parts) == (&handover.destination, handover.parts)
                && copy.is_certain
                && copy.count == 1
                && !self.obligations[copy.obligation].is_delivered()
        };
        let sources = || self.copies.iter().filter(is_open_part).map(|copy| copy.handover.source);
        handover.is_fallback && BTreeSet::from_iter(sources()).len() >= handover.parts as usize
    }

    /// The latest copy with which this open delivery has already repeated a part.
    pub(in crate::reconciliation) fn repeated_part_of(&self, one: &Obligation<'a>) -> Option<&ReceiverCopy<'a>> {
        let is_own = |copy: &ReceiverCopy<'a>| std::ptr::eq(&self.obligations[copy.obligation], one);
        self.copies.iter().rfind(|copy| one.is_open() && copy.is_certain && copy.count > 1 && is_own(copy))
    }

    pub(super) fn doubt(&mut self, fact: &'a Fact, handover: &'a Handover) {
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
            // The other cluster has ended this delivery, and a person has asked for it again here.
            one.is_requested_again |= one.opened_ms.is_none() && !handover.is_fallback;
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
    pub(super) fn take_back(&mut self, fact: &Fact, id: DeliveryId) {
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

    /// Whether a person's answer is the only proof of the file's earlier copies at this destination.
    pub(in crate::reconciliation) fn repeats_only_vouched_copies(&self, one: &Obligation<'a>) -> bool {
        let there = self.copies.iter().filter(|copy| copy.handover.destination == *one.destination);
        let mut earlier = there.take_while(|copy| self.obligations[copy.obligation] != *one).peekable();
        one.twin.is_none() && earlier.peek().is_some() && earlier.all(|copy| copy.is_vouched)
    }

    /// Whether this is the site's first delivery, and repeats only copies through another site.
    pub(in crate::reconciliation) fn repeats_only_other_site(&self, one: &Obligation<'a>, facts: &[Fact]) -> bool {
        let is_marked = |copy: &ReceiverCopy<'a>| {
            facts.iter().any(|fact| matches!(&fact.kind, FactKind::FollowsOtherSite(id) if **id == copy.handover.id))
        };
        let is_own = |copy: &&ReceiverCopy<'a>| self.obligations[copy.obligation] == *one;
        let first = self.copies.iter().find(|copy| copy.handover.destination == *one.destination);
        let mut repeated = self.copies.iter().filter(is_own).filter(|copy| copy.count > 1).peekable();
        first.is_some_and(|copy| is_own(&copy))
            && !one.is_doubted
            && repeated.peek().is_some()
            && repeated.all(is_marked)
    }

    /// Stops counting a twin that came before all copies of this file.
    pub(super) fn forget_twin(&mut self, refused: &RefusedTwin) {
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
    pub(super) fn settle(&mut self, fact: &'a Fact, id: DeliveryId) {
        while let Some(position) = self.copies.iter().position(|copy| copy.awaits_answer(id)) {
            let index = self.copies.remove(position).obligation;
            let has_other = self.copies.iter().any(|copy| copy.obligation == index && !copy.is_certain);
            self.obligations[index].is_doubted = has_other;
            self.answers.extend(fact.by.is_some().then_some((index, fact)));
        }
    }
}
