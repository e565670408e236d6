//! Files that are delivered by being read, and parts that are lost in their folders.

use super::FileLedger;
use crate::reconciliation::addressee::Addressee;
use crate::reconciliation::fact::{ClosureKind, Fact};
use crate::reconciliation::obligation::{Discharge, Obligation};

const LOST_PART: Discharge<'static> = Discharge::Ended(
    ClosureKind::Deleted,
    "a part of the file was deleted, moved or overwritten before a route took it",
);

impl<'a> FileLedger<'a> {
    /// Late files can add an earlier fact that has ended the wait: the same one, or the file's removal at the other site.
    pub(super) fn note_readable(&mut self, fact: &Fact) {
        if !self.is_in_mailbox() {
            let index = self.claim(&Addressee::Mailbox, None, fact.at_ms);
            self.obligations[index].end = Some((fact.at_ms, Discharge::Delivered));
        } else if let Some(index) = self.position(|one| one.is_recheck && one.is_waiting()) {
            self.obligations[index].end = Some((fact.at_ms, Discharge::Ended(ClosureKind::Void, "")));
        }
    }

    /// The owner's download may be recorded after the file's deletion, and a sender may put back a file that it had moved away.
    pub(super) fn forget_losses(&mut self) {
        for one in self.obligations.iter_mut().filter(|one| one.work.is_none()) {
            if let Some((_, discharge @ Discharge::Ended(ClosureKind::Deleted, _))) = &mut one.end {
                *discharge = Discharge::Ended(ClosureKind::Void, "");
            }
        }
    }

    /// The loss counts beside the other parts, which stay open or delivered.
    pub(super) fn note_lost_part(&mut self, fact: &Fact) {
        let is_deleted = |one: &Obligation<'a>| matches!(one.end, Some((_, Discharge::Ended(ClosureKind::Deleted, _))));
        if self.position(is_deleted).is_none() {
            let end = Some((fact.at_ms, LOST_PART));
            self.obligations.push(Obligation { end, ..Obligation::new(&Addressee::Undecided, Some(fact.at_ms)) });
        }
    }

    /// The part counts as a further file, because its destination may have got the others already.
    pub(super) fn await_part(&mut self, fact: &Fact) {
        if self.position(Obligation::is_open).is_none() {
            self.obligations.push(Obligation::new(&Addressee::Undecided, Some(fact.at_ms)));
        }
    }

    /// The loss of the rest stands for the whole file.
    pub(super) fn forget_lost_part(&mut self) {
        for (_, discharge) in self.obligations.iter_mut().filter_map(|one| one.end.as_mut()) {
            if *discharge == LOST_PART {
                *discharge = Discharge::Ended(ClosureKind::Void, "");
            }
        }
    }

    /// The file's rest in its sender's folder was no delivery after all.
    pub(super) fn leave_to_owner(&mut self, fact: &Fact) {
        let is_at_rest = self.copies.is_empty() && self.position(Obligation::is_open).is_none();
        let rest = self.position(|one| one.is_delivered() && *one.destination == Addressee::Mailbox);
        let Some(index) = rest.filter(|_| is_at_rest) else { return };
        if let Some((_, discharge)) = &mut self.obligations[index].end {
            *discharge = Discharge::Ended(ClosureKind::Void, "");
        }
        self.obligations.push(Obligation::new(&Addressee::Mailbox, Some(fact.at_ms)));
    }

    pub(in crate::reconciliation) fn is_in_mailbox(&self) -> bool {
        self.obligations.iter().any(|one| one.is_delivered() && *one.destination == Addressee::Mailbox)
    }

    pub(in crate::reconciliation) fn awaits_mailbox(&self) -> bool {
        self.obligations.iter().any(|one| one.is_waiting() && *one.destination == Addressee::Mailbox)
    }
}
