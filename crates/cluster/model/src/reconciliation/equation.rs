//! The figures of one destination in one period.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::amount::Amount;
use super::obligation::{Discharge, Obligation};

/// *open before + received = delivered once + delivered again + ended + still open*
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Equation {
    pub open_before: Tally,
    pub received: Tally,
    pub delivered_once: Tally,
    pub delivered_again: Tally,
    pub ended: Tally,
    pub still_open: Tally,
    /// The part of `received` that is a resend, a resubmission or another run of a schedule.
    pub requested_again: Tally,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub count: u64,
    pub sums: BTreeMap<SumKey, Amount>,
}

/// Amounts are added only if they agree in both fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SumKey {
    pub name: String,
    /// The file's value `currency`, if its route reads one.
    pub currency: Option<String>,
}

impl Tally {
    pub(super) fn count_file(&mut self, sums: &[(SumKey, Amount)]) {
        self.count += 1;
        sums.iter().for_each(|(key, amount)| self.add_amount(key, *amount));
    }

    fn add_amount(&mut self, key: &SumKey, amount: Amount) {
        if let Some(sum) = self.sums.get_mut(key) {
            *sum = sum.plus(amount);
        } else {
            self.sums.insert(key.clone(), amount);
        }
    }

    fn total_of(tallies: &[&Self]) -> Self {
        let mut total = Self::default();
        for tally in tallies {
            total.count += tally.count;
            tally.sums.iter().for_each(|(key, amount)| total.add_amount(key, *amount));
        }
        total
    }
}

impl Equation {
    /// Whether both sides have the same count and the same sums.
    pub fn holds(&self) -> bool {
        Tally::total_of(&[&self.open_before, &self.received])
            == Tally::total_of(&[&self.delivered_once, &self.delivered_again, &self.ended, &self.still_open])
    }

    /// The left side comes from what routes and people have asked for, and the right side from what has happened.
    pub(super) fn count(&mut self, one: &Obligation<'_>, since_ms: u64, sums: &[(SumKey, Amount)]) {
        match one.opened_ms {
            Some(at_ms) if at_ms < since_ms => self.open_before.count_file(sums),
            Some(_) => {
                self.received.count_file(sums);
                if one.is_requested_again && (one.is_repetition || !one.is_delivered()) {
                    self.requested_again.count_file(sums);
                }
            }
            None => {}
        }
        match one.end.map(|(_, discharge)| discharge) {
            None => self.still_open.count_file(sums),
            Some(Discharge::Delivered) if one.is_repetition => self.delivered_again.count_file(sums),
            Some(Discharge::Delivered) => self.delivered_once.count_file(sums),
            Some(Discharge::Ended(..) | Discharge::Refused | Discharge::Unrecorded) => self.ended.count_file(sums),
            Some(Discharge::Missing) => {}
        }
    }

    /// Counts a file once for all its obligations in the period. A file that a destination has got must not read as undelivered, because
    /// its sender would send it again.
    pub(super) fn count_once(
        &mut self,
        all: &[&Obligation<'_>],
        has_arrived: bool,
        since_ms: u64,
        sums: &[(SumKey, Amount)],
    ) {
        let is_only_request = all.iter().all(|one| one.is_requested_again);
        match all.iter().filter_map(|one| one.opened_ms).min() {
            Some(at_ms) if at_ms < since_ms => self.open_before.count_file(sums),
            Some(_) => {
                self.received.count_file(sums);
                if is_only_request {
                    self.requested_again.count_file(sums);
                }
            }
            None => {}
        }
        if all.iter().any(|one| one.is_open()) {
            self.still_open.count_file(sums);
        } else if all.iter().any(|one| one.is_repetition) {
            self.delivered_again.count_file(sums);
        } else if all.iter().any(|one| one.is_delivered()) || has_arrived {
            self.delivered_once.count_file(sums);
        } else if all.iter().all(|one| !matches!(one.end, Some((_, Discharge::Missing)))) {
            self.ended.count_file(sums);
        }
    }
}
