//! Adds up the transfers of a period. The result does not depend on their order, and memory does not grow with their number.

use std::collections::{BTreeMap, BTreeSet};

use super::addressee::Addressee;
use super::amount::Amount;
use super::equation::{Equation, SumKey, Tally};
use super::exception::{Exception, ExceptionKind};
use super::fact::{Fact, FactKind};
use super::gaps::{RecordGap, RecordGapKind};
use super::late_receipts::{LATE_CONFIRMATION, LATE_REFUSAL, NO_RUN, vouched_arrival};
use super::ledger::FileLedger;
use super::obligation::{Discharge, Obligation};
use super::old_rows::facts_of;
use super::triggers::TriggerNews;
use crate::ids::TransferId;
use crate::names::AccountName;
use crate::transfers::{Transfer, Undelivered};

/// The number of exceptions that a reconciliation lists.
pub const EXCEPTIONS_MAX: usize = 10_000;
/// Partners' files name the currencies, so their number needs a limit. Exceeding it is a gap.
const SUM_KEYS_MAX: usize = 2000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReconciliationScope {
    pub since_ms: u64,
    /// Exclusive.
    pub until_ms: u64,
    /// The senders, each with the time from which files under its name count. `None` stands for all.
    pub accounts: Option<BTreeMap<AccountName, u64>>,
    pub destination: Option<Addressee>,
}

impl ReconciliationScope {
    /// Whether one of the senders had sent the file by the end of the period.
    pub fn includes(&self, row: &Transfer) -> bool {
        !row.is_run() && self.covers(&row.account, row.stored_ms)
    }

    pub(crate) fn covers(&self, account: &AccountName, stored_ms: u64) -> bool {
        stored_ms < self.until_ms && self.first_ms_of(account).is_some_and(|first_ms| stored_ms >= first_ms)
    }

    /// The time from which the account's files count; `None` if it is not among the senders.
    pub(super) fn first_ms_of(&self, account: &AccountName) -> Option<u64> {
        self.accounts.as_ref().map_or(Some(0), |accounts| accounts.get(account).copied())
    }

    /// Whether the work of an account counts. `None` stands for the sender.
    pub(super) fn sees(&self, account: Option<&AccountName>) -> bool {
        account.zip(self.accounts.as_ref()).is_none_or(|(account, all)| all.contains_key(account))
    }

    fn shows(&self, one: &Obligation<'_>) -> bool {
        self.sees(one.account) && self.destination.as_ref().is_none_or(|wanted| wanted == one.destination)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reconciliation {
    pub total: Equation,
    /// The total for a sender, in which each file counts once.
    pub by_file: Equation,
    pub destinations: BTreeMap<Addressee, Equation>,
    /// The files that have arrived in the period, each once however many destinations it has.
    pub files: Tally,
    /// Whether a file with a sum counts at several destinations, so that `total` has its money several times.
    pub multiplies_sums: bool,
    /// Whether a delivered file still lacks its trigger, without which the receiver does not take it.
    pub owes_trigger: bool,
    /// The gravest kind first, then by transfer.
    pub exceptions: Vec<Exception>,
    pub omitted_exceptions: u64,
    pub gaps: Vec<RecordGap>,
}

impl Reconciliation {
    /// Whether the records are complete, and explain every delivery. A missing file does not make up for a doubled one.
    pub fn balances(&self) -> bool {
        self.gaps.is_empty()
            && self.destinations.values().all(Equation::holds)
            && self.exceptions.iter().all(|one| one.kind != ExceptionKind::Unexplained)
    }

    /// The total for a report. A payment with two destinations must not look like twice the money, so such a total has only counts.
    pub fn reported_total(&self) -> Equation {
        let mut total = self.total.clone();
        if self.multiplies_sums {
            let Equation { open_before, received, delivered_once, delivered_again, ended, still_open, requested_again } =
                &mut total;
            for tally in [open_before, received, delivered_once, delivered_again, ended, still_open, requested_again] {
                tally.sums.clear();
            }
        }
        total
    }

    pub fn has_open(&self) -> bool {
        self.total.still_open.count > 0 || self.owes_trigger
    }

    /// Includes the unknown outcomes whose runs were given up without an answer.
    pub fn has_unknown_outcomes(&self) -> bool {
        self.exceptions.iter().any(|one| one.kind == ExceptionKind::OutcomeUnknown)
    }

    pub fn has_repetitions(&self) -> bool {
        self.total.delivered_again.count > 0
            || self.exceptions.iter().any(|one| one.kind == ExceptionKind::DeliveredAgain)
    }
}

pub struct Reconciler {
    scope: ReconciliationScope,
    result: Reconciliation,
    /// The last part of the key keeps the order within a transfer.
    exceptions: BTreeMap<(ExceptionKind, TransferId, u64), Exception>,
    exception_count: u64,
    gaps: BTreeMap<RecordGapKind, RecordGap>,
    sum_keys: BTreeSet<SumKey>,
}

impl Reconciler {
    pub fn new(scope: ReconciliationScope) -> Self {
        Self {
            scope,
            result: Reconciliation::default(),
            exceptions: BTreeMap::new(),
            exception_count: 0,
            gaps: BTreeMap::new(),
            sum_keys: BTreeSet::new(),
        }
    }

    /// Each transfer must be added once, in its newest version.
    pub fn add(&mut self, row: &Transfer) {
        if !self.scope.includes(row) {
            return;
        }
        let ReconciliationScope { since_ms, until_ms, .. } = self.scope;
        let facts = facts_of(row);
        self.check_completeness(row, &facts);
        let mut ledger = FileLedger::of(&facts, until_ms);
        self.check_receivers(&ledger);
        ledger.count_further_parts_as_new();
        ledger.defer_to_receivers(&facts, until_ms);
        self.list_late_refusals(row, &facts, &ledger);
        self.list_unused_links(row, &ledger);
        self.list_owed_triggers(row, &ledger);
        let contests = self.list_contests(row, &facts, &ledger);
        let is_counted = |one: &&Obligation<'_>| {
            // A needless delivery appears only if an earlier period has shown it as open.
            let was_never_shown = one.is_void() && one.opened_ms >= Some(since_ms);
            !was_never_shown && one.end.is_none_or(|(at_ms, _)| at_ms >= since_ms) && self.scope.shows(one)
        };
        let counted: Vec<_> = ledger.obligations.iter().filter(is_counted).collect();
        if counted.is_empty() {
            return;
        }
        let sums = self.sums_of(row);
        self.result.multiplies_sums |=
            !sums.is_empty() && counted.iter().any(|one| one.destination != counted[0].destination);
        if ledger.received_ms >= Some(since_ms) {
            self.result.files.count_file(&sums);
        }
        let is_arrival = |one: &Obligation<'_>| one.has_arrival && (one.is_handed_on || !one.is_void());
        let has_arrived = ledger.obligations.iter().any(|one| is_arrival(one) && self.scope.shows(one));
        // A stopped repetition appears in the sender's total only if an earlier period has shown it as open.
        if !counted.iter().all(|one| is_stopped_repetition(&ledger, one) && one.opened_ms >= Some(since_ms)) {
            self.result.by_file.count_once(&counted, has_arrived, since_ms, &sums);
        }
        for one in counted {
            self.result.total.count(one, since_ms, &sums);
            self.result.destinations.entry(one.destination.clone()).or_default().count(one, since_ms, &sums);
            if let Some(kind) = one.exception_kind().filter(|_| !contests.iter().any(|contest| contest.overrules(one)))
            {
                let has_lost_part = kind == ExceptionKind::Deleted && row.mark() == Some(&Undelivered::PartGone);
                let is_partial =
                    (one.has_arrival && !is_made_up_for(&ledger, one)) || has_lost_part || one.is_handed_on;
                let mut exception = Exception { has_arrived, is_partial, ..self.exception(row, one, kind) };
                if is_stopped_repetition(&ledger, one) {
                    exception.reason.push_str("; this was a repetition, and the destination has the file");
                }
                if kind == ExceptionKind::DeliveredAgain
                    && one.is_delivered()
                    && ledger.repeats_only_other_site(one, &facts)
                {
                    let earlier =
                        exception.earlier.map_or("the file".to_owned(), |twin| format!("its twin, transfer {twin},"));
                    exception.reason = format!(
                        "{earlier} had reached this server through another site; the receiver has it twice if both lead to the same folder"
                    );
                }
                if kind == ExceptionKind::DeliveredAgain && ledger.repeats_only_vouched_copies(one) {
                    exception.reason.push_str(
                        "; only a person had confirmed the earlier delivery, so this may be the receiver's first copy",
                    );
                }
                self.list(exception);
            }
            if let Some(copy) = ledger.repeated_part_of(one).filter(|copy| copy.at_ms >= since_ms) {
                let reason = "the delivery is unfinished, but has already repeated a part of the file".to_owned();
                let exception = self.exception(row, one, ExceptionKind::DeliveredAgain);
                self.list(Exception { at_ms: copy.at_ms, reason, has_arrived: true, is_partial: true, ..exception });
            }
        }
        for (index, fact) in ledger.answers.iter().filter(|(_, fact)| fact.at_ms >= since_ms) {
            self.list_answer(row, &ledger.obligations[*index], fact);
        }
    }

    fn sums_of(&mut self, row: &Transfer) -> Vec<(SumKey, Amount)> {
        let mut sums = row.sums_before(self.scope.until_ms, |account| self.scope.sees(account));
        let count = sums.len();
        let keys = &mut self.sum_keys;
        sums.retain(|(key, _)| keys.contains(key) || (keys.len() < SUM_KEYS_MAX && keys.insert(key.clone())));
        if sums.len() < count {
            self.add_gap(RecordGap::of_row(RecordGapKind::Truncated, row.stored_ms, row.stored_ms));
        }
        sums
    }

    fn check_completeness(&mut self, row: &Transfer, facts: &[Fact]) {
        let ReconciliationScope { since_ms, until_ms, .. } = self.scope;
        let is_old = facts.first().is_none_or(|fact| fact.kind != FactKind::Received);
        if is_old && (row.touched_ms() >= since_ms || !row.is_finished()) {
            self.add_gap(RecordGap::of_row(RecordGapKind::Unrecorded, row.stored_ms, row.stored_ms));
            self.list_unrecorded(row, "the file's record does not reach back to its arrival: check its transfer");
        }
        let is_cut = |fact: &&Fact| matches!(fact.kind, FactKind::Truncated { .. });
        if let Some(cut) = facts.iter().rfind(is_cut).filter(|cut| cut.at_ms < until_ms && cut.last_ms() >= since_ms) {
            self.add_gap(RecordGap::of_row(RecordGapKind::Truncated, cut.at_ms, cut.last_ms().min(until_ms)));
            self.list_unrecorded(
                row,
                "the file's record is full: upload the file again if a schedule keeps sending it",
            );
        }
    }

    /// An account that the row does not name may be among the further receivers of a large step.
    fn check_receivers(&mut self, ledger: &FileLedger<'_>) {
        let Some(wanted @ Addressee::Account(_)) = &self.scope.destination else { return };
        if ledger.obligations.iter().any(|one| one.destination == wanted) {
            return;
        }
        for one in ledger.unrecorded_receivers() {
            if self.scope.sees(one.account) && one.end.is_none_or(|(at_ms, _)| at_ms >= self.scope.since_ms) {
                self.add_gap(RecordGap::of_row(RecordGapKind::Truncated, one.changed_ms(), one.changed_ms()));
            }
        }
    }

    fn list_unrecorded(&mut self, row: &Transfer, reason: &str) {
        let unknown = Obligation::new(&Addressee::Undecided, Some(row.stored_ms));
        self.list(Exception { reason: reason.to_owned(), ..self.exception(row, &unknown, ExceptionKind::Unrecorded) });
    }

    fn list_late_refusals(&mut self, row: &Transfer, facts: &[Fact], ledger: &FileLedger<'_>) {
        for (index, fact) in facts.iter().enumerate() {
            if let FactKind::Denied(id) = &fact.kind
                && fact.by.is_none()
                && (self.scope.since_ms..self.scope.until_ms).contains(&fact.at_ms)
                && let Some(arrival) = vouched_arrival(&facts[..index], **id)
                && let Some(one) = ledger.obligations.iter().rfind(|one| *one.destination == arrival.destination)
                && self.scope.shows(one)
            {
                let exception = self.exception(row, one, ExceptionKind::Unexplained);
                self.list(Exception { at_ms: fact.at_ms, reason: LATE_REFUSAL.to_owned(), decided: None, ..exception });
            }
        }
    }

    fn list_unused_links(&mut self, row: &Transfer, ledger: &FileLedger<'_>) {
        let since_ms = self.scope.since_ms;
        for at_ms in row.unused_links(self.scope.until_ms).filter(|at_ms| *at_ms >= since_ms) {
            let linked = ledger.obligations.iter().rfind(|one| *one.destination == Addressee::Links);
            let Some(one) = linked.filter(|one| self.scope.shows(one)) else { continue };
            let reason = "a link has expired or was revoked before the download: resubmit the file for a new link";
            let exception = self.exception(row, one, ExceptionKind::NotDownloaded);
            self.list(Exception { at_ms, reason: reason.to_owned(), decided: None, ..exception });
        }
    }

    fn list_owed_triggers(&mut self, row: &Transfer, ledger: &FileLedger<'_>) {
        for wait in row.trigger_waits(self.scope.until_ms) {
            let (kind, words) = match wait.news {
                TriggerNews::Delayed => (ExceptionKind::Open, "has yet to finish its triggers"),
                TriggerNews::Stopped => (ExceptionKind::Failed, "has yet to finish its triggers"),
                TriggerNews::Abandoned if wait.latest.at_ms >= self.scope.since_ms => {
                    (ExceptionKind::Discarded, "was given up before it had finished its triggers")
                }
                TriggerNews::Abandoned | TriggerNews::Settled => continue,
            };
            // The partner's site may have changed since the file arrived.
            let at_sites = ledger.obligations.iter().filter(|one| matches!(one.destination, Addressee::Site(_)));
            let arrived = at_sites.filter(|one| one.has_arrival || one.is_delivered());
            let served = arrived.max_by_key(|one| one.destination == wait.destination);
            let Some(one) = served.filter(|one| self.scope.shows(one)) else { continue };
            let colon = if wait.reason.is_empty() { "" } else { ": " };
            self.result.owes_trigger |= wait.news.is_open();
            self.list(Exception {
                at_ms: wait.latest.at_ms,
                reason: format!("the file has arrived, but its step {words}{colon}{}", wait.reason),
                decided: wait.latest.by.as_deref().cloned(),
                has_arrived: true,
                ..self.exception(row, one, kind)
            });
        }
    }

    /// Returns the listed contests.
    fn list_contests<'a>(
        &mut self,
        row: &Transfer,
        facts: &'a [Fact],
        ledger: &FileLedger<'_>,
    ) -> Vec<&'a super::Contest> {
        let mut listed = Vec::new();
        let facts = &facts[..facts.partition_point(|fact| fact.at_ms < self.scope.until_ms)];
        for (index, fact) in facts.iter().enumerate() {
            if let FactKind::Contested(contest) = &fact.kind
                && let Some(one) = contest.unlisted_in(ledger, &facts[index..])
                && fact.at_ms.max(one.changed_ms()) >= self.scope.since_ms
                && self.scope.shows(one)
            {
                let (kind, reason) = contest.in_words();
                let exception = self.exception(row, one, kind);
                self.list(Exception {
                    reason: reason.to_owned(),
                    decided: None,
                    has_arrived: one.has_arrival,
                    ..exception
                });
                listed.push(&**contest);
            }
        }
        listed
    }

    fn list_answer(&mut self, row: &Transfer, one: &Obligation<'_>, answer: &Fact) {
        if self.scope.shows(one) {
            let verdict = if matches!(answer.kind, FactKind::Denied(_)) { "not delivered" } else { "delivered" };
            self.list(Exception {
                at_ms: answer.at_ms,
                reason: format!("the outcome was unknown, and was settled as {verdict}"),
                decided: answer.by.as_deref().cloned(),
                ..self.exception(row, one, ExceptionKind::Settled)
            });
        }
    }

    fn exception(&self, row: &Transfer, one: &Obligation<'_>, kind: ExceptionKind) -> Exception {
        // A file that reaches a shared folder by a second way is recorded as its own twin.
        let earlier = one.twin.filter(|twin| *twin != row.id);
        Exception {
            kind,
            transfer: row.id,
            account: row.account.clone(),
            path: row.path.clone(),
            received_ms: row.stored_ms,
            destination: one.destination.clone(),
            at_ms: one.changed_ms(),
            reason: if one.run() == Some(NO_RUN) { LATE_CONFIRMATION.to_owned() } else { one.reason(earlier) },
            decided: one.decider.cloned(),
            earlier,
            has_arrived: false,
            is_partial: false,
            values: row.values_before(self.scope.until_ms, |account| self.scope.sees(account)),
        }
    }

    fn list(&mut self, exception: Exception) {
        self.exception_count += 1;
        self.exceptions.insert((exception.kind, exception.transfer, self.exception_count), exception);
        if self.exceptions.len() > EXCEPTIONS_MAX {
            self.exceptions.pop_last();
        }
    }

    /// Gaps of one kind are merged.
    pub fn add_gap(&mut self, gap: RecordGap) {
        if let Some(known) = self.gaps.get_mut(&gap.kind) {
            known.from_ms = known.from_ms.min(gap.from_ms);
            known.until_ms = known.until_ms.max(gap.until_ms);
            known.records = known.records.zip(gap.records).map(|(one, other)| one + other);
        } else {
            self.gaps.insert(gap.kind, gap);
        }
    }

    pub fn finish(self) -> Reconciliation {
        Reconciliation {
            omitted_exceptions: self.exception_count - self.exceptions.len() as u64,
            exceptions: self.exceptions.into_values().collect(),
            gaps: self.gaps.into_values().collect(),
            ..self.result
        }
    }
}

fn has_got_whole_file(ledger: &FileLedger<'_>, destination: &Addressee) -> bool {
    ledger.obligations.iter().any(|one| one.destination == destination && one.is_delivered() && one.has_arrival)
}

/// Whether another delivery has done the work of this unfinished one. A failure step only stands in for the other destinations.
fn is_made_up_for(ledger: &FileLedger<'_>, one: &Obligation<'_>) -> bool {
    has_got_whole_file(ledger, one.destination)
        || (one.is_fallback && ledger.obligations.iter().any(|other| has_got_whole_file(ledger, other.destination)))
}

fn is_stopped_repetition(ledger: &FileLedger<'_>, one: &Obligation<'_>) -> bool {
    one.is_requested_again
        && !one.is_repetition
        && matches!(one.end, Some((_, Discharge::Ended(..))))
        && has_got_whole_file(ledger, one.destination)
}
