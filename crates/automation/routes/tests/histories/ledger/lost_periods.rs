//! The meaning of a recovery: receivers keep what they have got, and the decisions of the lost period are undone.

use flotilla_model::TransferId;

use super::{KnownFile, Ledger};
use crate::action::FileNumber;
use crate::flows::Receiver;
use crate::rules::{Cause, Rule};

impl Ledger {
    pub(crate) fn go_back_to(&mut self, saved: &Self) {
        for (number, file) in &mut self.files {
            match saved.files.get(number) {
                Some(earlier) => file.take_decisions_of(earlier),
                None => file.is_lost = true,
            }
        }
        // An order that was carried out in the lost period stays used.
        for (receiver, file) in &self.arrivals[saved.arrivals.len()..] {
            let orders = self.files.get_mut(file).unwrap().orders.entry(*receiver).or_default();
            *orders = orders.saturating_sub(1);
        }

        self.forgotten = saved.forgotten.iter().copied().chain(saved.arrivals.len()..self.arrivals.len()).collect();
        self.waived = saved.waived.clone();
        self.denied = saved.denied.clone();
        self.sender_generations = saved.sender_generations.clone();
        self.customer_generation = saved.customer_generation;
    }

    pub(crate) fn forgotten_arrivals(&self, file: FileNumber, receiver: Receiver) -> usize {
        self.forgotten.iter().filter(|index| self.arrivals[**index] == (receiver, file)).count()
    }

    /// A person accepts that a partner may repeat a file which the guards have forgotten.
    pub(crate) fn note_trust(&mut self) {
        self.waived = self.forgotten.clone();
    }

    /// The trust covers neither the file itself nor a twin that a guard of this cluster has seen.
    pub(super) fn has_only_waived_copies(&self, file: FileNumber, receiver: Receiver) -> bool {
        self.arrivals.iter().enumerate().all(|(index, (at, other))| {
            let is_copy = *at == receiver && !self.denied.contains(&index) && self.relation(file, *other).is_some();
            // The file has passed its guard under the trust, and a further recovery has interrupted it.
            let has_overtaken = self.file(file).causes.contains(&Cause::Recovery)
                && self.file(file).first_judged_ms < self.file(*other).first_judged_ms;
            let is_unknown = self.file(*other).is_lost || !self.file(*other).is_judged || has_overtaken;
            !is_copy || (self.waived.contains(&index) && *other != file && is_unknown)
        })
    }

    /// A resend is restored by a change of its own, so its order counts even if its file is omitted.
    pub(crate) fn note_restored_resend(&mut self, old: &Self, file: FileNumber, receiver: Receiver) {
        let late = old.file(file).orders.get(&receiver).copied().unwrap_or_default();
        let own = self.file_mut(file).orders.entry(receiver).or_default();
        *own = late.max(*own);
    }

    /// The files and decisions of `old` count again. The report leaves the `omitted` files and those `to_check` to a person.
    pub(crate) fn note_late_files(&mut self, base: &Self, old: &Self, omitted: &[TransferId], to_check: &[TransferId]) {
        for (number, late) in old.files.iter().filter(|(_, late)| !late.is_lost) {
            let file = self.files.get_mut(number).unwrap();
            if omitted.contains(&late.transfer) {
                // The gate's facts are restored apart from their file.
                if late.bars.contains(&Rule::NoRejectedFile) {
                    file.owed_to.clear();
                }
                continue;
            }
            if file.is_lost {
                file.take_decisions_of(late);
                // The configuration is not restored.
                file.bars.remove(&Rule::NoFileOfStoppedSender);
            } else if let Some(common) = base.files.get(number) {
                file.add_decisions_between(common, late);
            }
            if to_check.contains(&late.transfer) {
                file.owed_to.clear();
            }
        }
        self.denied.extend(&old.denied);
    }
}

impl KnownFile {
    fn take_decisions_of(&mut self, other: &Self) {
        *self = Self { causes: std::mem::take(&mut self.causes), triggers: self.triggers, ..other.clone() };
    }

    fn add_decisions_between(&mut self, common: &Self, late: &Self) {
        self.owed_to.retain(|to| late.owed_to.contains(to) || !common.owed_to.contains(to));
        if late.is_submitted != common.is_submitted && self.is_submitted == common.is_submitted {
            self.is_submitted = late.is_submitted;
            self.submitted_ms = late.submitted_ms;
            // A rejection here outlasts a submission whose author could not know of it.
            if !self.bars.contains(&Rule::NoRejectedFile) || common.bars.contains(&Rule::NoRejectedFile) {
                self.owed_to = late.owed_to.clone();
            }
        }
        // A run that a person has released at the old site replaces that of the new site, whose guard may have run later.
        if self.cut_off_ms == common.cut_off_ms || late.lifted_cut_off_ms > common.lifted_cut_off_ms {
            self.cut_off_ms = late.cut_off_ms.filter(|at_ms| Some(*at_ms) != self.lifted_cut_off_ms);
        } else if late.cut_off_ms != common.cut_off_ms {
            self.rival_cut_off_ms = late.cut_off_ms;
        }
        self.bars.retain(|bar| late.bars.contains(bar) || !common.bars.contains(bar));
        for bar in late.bars.difference(&common.bars).filter(|bar| **bar != Rule::NoFileOfStoppedSender) {
            if self.late_bars.insert(*bar) {
                self.bars.insert(*bar);
            }
        }
        self.consents.extend(late.consents.difference(&common.consents));
        for (receiver, orders) in &late.orders {
            let own = self.orders.entry(*receiver).or_default();
            *own = *orders.max(own);
        }

        self.said_to_be_at.extend(&late.said_to_be_at);
        self.checked_arrivals = self.checked_arrivals.max(late.checked_arrivals);
        self.is_reopened |= late.is_reopened;
        self.is_judged |= late.is_judged;
        self.is_erased |= late.is_erased;
        self.may_replace |= late.may_replace;
    }
}
