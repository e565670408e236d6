//! Brings facts into the rows of their transfers, wherever those are.

use std::collections::BTreeSet;

use super::addressee::Addressee;
use super::fact::{Affected, ClosureKind, Decider, Fact, FactKind, Occasion, WorkPhase, WorkStatus, bounded};
use super::late_receipts::{NO_RUN, vouched_arrival};
use super::ledger::FileLedger;
use super::obligation::Obligation;
use crate::ChangeEvents;
use crate::author::{Author, approvers_in};
use crate::command::Command;
use crate::correction::Correction;
use crate::formats::Feature;
use crate::history::{self, RecordFlaw};
use crate::ids::TransferId;
use crate::queue::EventAction;
use crate::state::State;
use crate::transfers::{self, NameScope, Transfer, TransferNote};

/// Each change hashes the whole row, so a file that a schedule sends for ever must not grow for ever.
const FACTS_MAX: usize = 1024;
const _: () = assert!(FACTS_MAX <= crate::outcomes::HANDOVERS_MAX, "a handover that is not followed must leave a gap");
/// The parts of a file that one step records. The end of the run stands for the others.
pub(super) const PARTS_MAX: usize = 200;
/// A site may word each refusal differently, and a long outage must not fill the row.
const RETRY_REASONS_MAX: usize = 16;

/// The person whose command is being applied.
#[derive(Clone)]
pub(crate) struct Authorship {
    decider: Decider,
    pub(super) is_rejection: bool,
}

pub(super) fn is_recording(state: &State) -> bool {
    !state.bypasses_gate && state.formats().has(Feature::BalancedDays)
}

/// Names the author in all facts that `apply` records.
pub(crate) fn with_author<R>(
    state: &mut State,
    by: Author<'_>,
    command: &Command,
    apply: impl FnOnce(&mut State) -> R,
) -> R {
    let comment = match command {
        // A restore replays the decisions of other people.
        Command::Recovery(_) => return apply(state),
        Command::Queue(ChangeEvents {
            action: EventAction::Release(request) | EventAction::Reject(request), ..
        }) => bounded(&request.comment),
        _ => String::new(),
    };
    let approved_by = approvers_in(by.1).map(str::to_owned);
    let decider = Decider { by: by.0.who.clone(), approved_by, comment };
    let is_rejection = matches!(command, Command::Queue(ChangeEvents { action: EventAction::Reject(_), .. }));
    let former = state.transfers.author.replace(Box::new(Authorship { decider, is_rejection }));
    let result = apply(state);
    state.transfers.author = former;
    result
}

pub(super) fn fact_now(state: &State, kind: FactKind) -> Fact {
    let by = state.transfers.author.as_ref().map(|author| Box::new(author.decider.clone()));
    Fact { at_ms: state.header.clock_ms, by, kind }
}

/// Records each fact in its transfers, in order with the other notes of runs.
pub(super) fn record(state: &mut State, facts: Vec<(Vec<TransferId>, FactKind)>) {
    let are_rows_current = !transfers::has_waiting_notes(state);
    let mut notes = Vec::new();
    for (mut files, kind) in facts {
        let fact = fact_now(state, kind);
        files.iter().for_each(|file| return_kept_row(state, *file, &fact));
        files.retain(|file| file.recorded() != TransferId(0) && (!are_rows_current || may_change(state, *file, &fact)));
        notes.push((files, TransferNote::Fact(Box::new(fact))));
    }
    transfers::send_notes(state, notes);
}

/// Without a history, nothing would bring the fact of a run to a row that is kept apart from the log.
fn return_kept_row(state: &mut State, file: TransferId, fact: &Fact) {
    let is_of_run = !matches!(&fact.kind, FactKind::Ended(closure) if closure.affected == Affected::Waiting);
    if is_of_run
        && !state.history.is_begun()
        && transfers::waiting_transfers(state).get(&file).is_some_and(|row| row.is_changed_by(fact))
    {
        transfers::return_to_log(state, file);
    }
}

/// A needless fact would copy and hash a row, or recall it from the history.
fn may_change(state: &State, file: TransferId, fact: &Fact) -> bool {
    match (state.transfers.get(&file), &fact.kind) {
        (Some(row), _) => row.is_changed_by(fact),
        (None, FactKind::Trigger(one)) if one.news.is_open() => true,
        (None, FactKind::Status(_) | FactKind::Ended(_) | FactKind::Trigger(_)) => {
            state.history.open_transfers().contains(&file)
                || state.history.is_amended(file)
                || state.transfer(file).is_some_and(Transfer::keeps_period_open)
        }
        (None, _) => true,
    }
}

/// Marks the period whose figures a late file changes. Call this before its row is stored.
pub(crate) fn note_late_row(state: &mut State, row: &Transfer) {
    let known = state.transfers.get(&row.id);
    let mut added = row.facts().iter().filter(|fact| known.is_none_or(|known| !known.facts().contains(fact)));
    let Some(first) = added.next() else { return };
    let is_open = row.is_owed() || known.is_some_and(Transfer::is_owed);
    let last_ms = row.last_fact_ms().filter(|_| !is_open).unwrap_or(state.header.clock_ms);
    history::note_flaw(state, RecordFlaw::Revised, Some(&row.account), first.at_ms.min(last_ms)..=last_ms);
}

impl Fact {
    pub(crate) fn may_deliver(&self) -> bool {
        matches!(self.kind, FactKind::Arrived(_) | FactKind::Doubted(_))
    }

    /// Whether the file waits for no later run after this fact.
    pub(crate) fn ends_wait(&self) -> bool {
        let FactKind::Ended(closure) = &self.kind else { return false };
        closure.awaited.is_empty() && !matches!(closure.affected, Affected::Run(_) | Affected::Steps { .. })
    }

    pub(super) fn last_ms(&self) -> u64 {
        if let FactKind::Truncated { until_ms } = self.kind { until_ms } else { self.at_ms }
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        by.redate(&mut self.at_ms);
        if let FactKind::Truncated { until_ms } = &mut self.kind {
            by.redate(until_ms);
        }
    }
}

impl Transfer {
    pub(super) fn facts(&self) -> &[Fact] {
        &self.notes.facts
    }

    /// Whether the file's own run has ended without a delivery, and has left it to a run that is set up to select it.
    pub(crate) fn is_left_to_later_run(&self) -> bool {
        let mut is_left = false;
        for fact in self.facts() {
            match &fact.kind {
                FactKind::Arrived(_)
                | FactKind::Readable
                | FactKind::Downloaded
                | FactKind::Doubted(_)
                | FactKind::Truncated { .. } => {
                    return false;
                }
                FactKind::Ended(closure) => is_left = closure.kind.is_completion() && !closure.awaited.is_empty(),
                FactKind::Owed(_) => is_left = false,
                // A wait for an unknown destination changes nothing, so its fact is not stored.
                FactKind::Received => is_left = self.event.is_none(),
                _ => {}
            }
        }
        is_left
    }

    /// Whether the file's latest wait was only for schedules that take old files.
    pub(super) fn was_left_to_clean_up(&self) -> bool {
        let mut waits = self.facts().iter().filter_map(|fact| match &fact.kind {
            FactKind::Ended(closure) if !closure.awaited.is_empty() => Some(closure),
            _ => None,
        });
        waits.next_back().is_some_and(|closure| closure.reason == super::endings::AWAITS_CLEAN_UP)
    }

    /// Whether a later run is still owed the file, which has only been copied or announced, or has left in part.
    pub(crate) fn waits_after_copies(&self) -> bool {
        let may_wait = |fact: &Fact| match &fact.kind {
            FactKind::Ended(closure) => !closure.awaited.is_empty(),
            other => matches!(other, FactKind::Part(_) | FactKind::LeftToOwner),
        };
        if !self.facts().iter().any(may_wait) || self.was_left_to_clean_up() {
            return false;
        }

        let ledger = FileLedger::of(self.facts(), u64::MAX);
        let has_left = ledger.copies.iter().any(|copy| matches!(copy.handover.destination, Addressee::Site(_)))
            || self.steps.iter().any(|report| report.kind == "publish");
        let is_part = |to: &Addressee| matches!(to, Addressee::Undecided | Addressee::Mailbox);
        ledger.obligations.iter().any(|one| one.is_waiting() && (!has_left || is_part(one.destination)))
    }

    /// The times at which links have ended unused, unless a later download before `until_ms` has made up for one.
    pub(super) fn unused_links(&self, until_ms: u64) -> impl Iterator<Item = u64> {
        let mut times = Vec::new();
        for fact in self.facts().iter().take_while(|fact| fact.at_ms < until_ms) {
            match fact.kind {
                FactKind::LinkUnused => times.push(fact.at_ms),
                FactKind::LinkUsed => _ = times.pop(),
                _ => {}
            }
        }
        times.dedup();
        times.into_iter()
    }

    pub(crate) fn last_fact_ms(&self) -> Option<u64> {
        self.facts().last().map(Fact::last_ms)
    }

    /// Whether a destination is still owed the file.
    pub fn is_owed(&self) -> bool {
        FileLedger::of(self.facts(), u64::MAX).obligations.iter().any(Obligation::is_open)
            || self.open_handovers().next().is_some()
    }

    /// Whether a later run has selected the waiting file, and has yet to deliver it.
    pub(crate) fn is_in_later_run(&self) -> bool {
        let was_waiting = |fact: &Fact| matches!(&fact.kind, FactKind::Ended(closure) if !closure.awaited.is_empty());
        if !self.facts().iter().any(was_waiting) || self.was_left_to_clean_up() {
            return false;
        }
        let is_selected = |one: &Obligation<'_>| one.work.is_some() && one.occasion == Occasion::Selection;
        let obligations = FileLedger::of(self.facts(), u64::MAX).obligations;
        obligations.iter().any(|one| one.is_open() && is_selected(one) && !one.is_requested_again)
    }

    /// Whether a wait of this step is on record, and no failure or answer has ended it since.
    fn awaits_same_message(&self, new: &WorkStatus) -> bool {
        let latest = self.facts().iter().rev().find_map(|known| match &known.kind {
            FactKind::Status(one) if one.affected == new.affected => Some(one.awaited_receipt().is_some()),
            FactKind::Status(one) if one.phase == WorkPhase::Failed => Some(false),
            FactKind::Denied(_) | FactKind::Owed(_) => Some(false),
            _ => None,
        });
        latest.unwrap_or(false)
    }

    fn is_changed_by(&self, fact: &Fact) -> bool {
        let changes_ledger = || FileLedger::of(self.facts(), u64::MAX).is_changed_by(fact);
        match &fact.kind {
            _ if self.is_run() => false,
            FactKind::Received | FactKind::Owed(_) | FactKind::Truncated { .. } => true,
            // Side files and mails must leave room for the facts of deliveries.
            FactKind::SideFile(_) | FactKind::HoldMail(_) => {
                self.facts().len() < FACTS_MAX / 2 && self.facts().iter().all(|known| known.kind != fact.kind)
            }
            FactKind::LinkUnused => self.facts().len() < FACTS_MAX / 2,
            FactKind::LinkUsed => self.unused_links(u64::MAX).next().is_some(),
            FactKind::Trigger(new) => self.is_trigger_news(new),
            FactKind::FailureStepsKept(kept) => self.facts().iter().any(|known| match &known.kind {
                FactKind::Arrived(one) | FactKind::Doubted(one) => one.is_fallback && one.run == kept.run,
                _ => false,
            }),
            FactKind::Onward(work) => self.news_of(work) != Some(work.news),
            FactKind::Split | FactKind::Contested(_) | FactKind::FollowsOtherSite(_) => {
                self.facts().iter().all(|known| known.kind != fact.kind)
            }
            FactKind::Read(new) => {
                let latest = self.readings(u64::MAX).next_back();
                latest.is_none_or(|known| known.values != new.values || known.sums != new.sums)
            }
            FactKind::Status(new) if new.phase == WorkPhase::Retrying => {
                let retries = self.facts().iter().filter_map(|known| match &known.kind {
                    FactKind::Status(one) if one.phase == WorkPhase::Retrying => Some(one),
                    _ => None,
                });
                // The wait for a receipt dates its message, so each message needs its own.
                if new.awaited_receipt().is_some() && !self.awaits_same_message(new) {
                    return changes_ledger();
                }
                let latest = retries.clone().rfind(|one| one.affected == new.affected);
                latest != Some(new) && retries.count() < RETRY_REASONS_MAX && changes_ledger()
            }
            FactKind::Arrived(new) if new.run == NO_RUN => vouched_arrival(self.facts(), new.id).is_none(),
            // A person's answer explains the next arrival, even if late files have settled the question.
            FactKind::Denied(id) if fact.by.is_some() || vouched_arrival(self.facts(), **id).is_some() => true,
            FactKind::Arrived(new) | FactKind::Doubted(new) => {
                let of_step = self.facts().iter().filter(|known| match (&known.kind, &fact.kind) {
                    (FactKind::Arrived(one), FactKind::Arrived(_)) | (FactKind::Doubted(one), FactKind::Doubted(_)) => {
                        one.id.event == new.id.event && one.id.step == new.id.step
                    }
                    _ => false,
                });
                let names_twin = |known: &Fact| matches!(&known.kind, FactKind::Arrived(one) if one.twin.is_some());
                let is_first_repetition = new.twin.is_some() && !of_step.clone().any(names_twin);
                let has_room = new.parts as usize <= PARTS_MAX || is_first_repetition || of_step.count() < PARTS_MAX;
                has_room && (!new.may_be_known || changes_ledger())
            }
            FactKind::Denied(_)
            | FactKind::Status(_)
            | FactKind::Ended(_)
            | FactKind::TwinRefused(_)
            | FactKind::LeftToOwner
            | FactKind::Downloaded
            | FactKind::Part(_)
            | FactKind::Readable => changes_ledger(),
        }
    }

    pub(crate) fn add_fact(&mut self, fact: &Fact) {
        if !self.is_changed_by(fact) {
            return;
        }
        let mut fact = self.with_details(fact.clone());
        self.notes.change(|notes| {
            if let Some(Fact { kind: FactKind::Truncated { until_ms }, .. }) = notes.facts.last_mut() {
                *until_ms = fact.at_ms;
                return;
            }
            if notes.facts.len() >= FACTS_MAX {
                fact.kind = FactKind::Truncated { until_ms: fact.at_ms };
            }
            notes.facts.reserve_exact(1);
            notes.facts.push(fact);
        });
    }

    /// Adds what only the row knows.
    fn with_details(&self, mut fact: Fact) -> Fact {
        fact.at_ms = fact.at_ms.max(self.last_fact_ms().unwrap_or(self.stored_ms));
        // A repetition in a shared folder is owed only after its release.
        if matches!(&fact.kind, FactKind::Owed(plan) if matches!(plan.steps[..], [(_, Addressee::Mailbox)])) {
            let release =
                self.holds().iter().filter_map(|hold| hold.decision.clone()).rfind(|decision| decision.is_release);
            fact.by =
                release.map(|one| Box::new(Decider { by: one.by, approved_by: one.approved_by, comment: one.comment }));
        }
        match &mut fact.kind {
            FactKind::Owed(plan) if plan.account.as_ref() == Some(&self.account) => plan.account = None,
            FactKind::Read(kept) if kept.account.as_ref() == Some(&self.account) => kept.account = None,
            FactKind::Arrived(shared) if shared.destination == Addressee::Mailbox => shared.sha256 = self.sha256,
            FactKind::Arrived(late) if late.run == NO_RUN => {
                let sent = self.facts().iter().rev().find_map(|known| match &known.kind {
                    FactKind::Doubted(one) if one.id.event == late.id.event && one.name == late.name => {
                        Some(one.sha256)
                    }
                    _ => None,
                });
                late.sha256 = sent.unwrap_or(self.sha256);
            }
            // A correction may have replaced the `send` that has left a name.
            FactKind::Arrived(handover) | FactKind::Doubted(handover)
                if matches!(handover.destination, Addressee::Site(_) | Addressee::Undecided) =>
            {
                for name in self.names() {
                    if let NameScope::Site { site, delivery, sent_ms: None } = &name.place
                        && *delivery == handover.id
                    {
                        handover.destination = Addressee::Site(site.clone());
                        handover.name = Some(name.path.clone());
                    }
                }
            }
            // The gate ends a busy run some time after the decision.
            FactKind::Ended(closure)
                if fact.by.is_none() && matches!(closure.kind, ClosureKind::Rejected | ClosureKind::Withdrawn) =>
            {
                let mut decisions = self.holds().iter().filter_map(|hold| hold.decision.clone());
                let refusal = decisions.rfind(|decision| !decision.is_release);
                fact.by = refusal
                    .map(|one| Box::new(Decider { by: one.by, approved_by: one.approved_by, comment: one.comment }));
            }
            _ => {}
        }
        fact
    }

    /// The number of facts from before the sites parted at `left_ms`. Either site may since have moved them, by correcting its clock.
    fn common_facts(&self, old: &Self, left_ms: u64) -> usize {
        let shift_ms = self.stored_ms.abs_diff(old.stored_ms);
        let common = self.facts().iter().zip(old.facts()).take_while(|(own, other)| {
            let is_inherited = own.at_ms.min(other.at_ms) <= left_ms || own.at_ms.abs_diff(other.at_ms) == shift_ms;
            is_inherited && own.kind == other.kind && own.by == other.by
        });
        common.count()
    }

    /// The facts that only the old site has recorded. None is dated before the common ones.
    fn late_facts(&self, old: &Self, left_ms: u64) -> Vec<Fact> {
        let (common, own) = self.facts().split_at(self.common_facts(old, left_ms));
        let earliest_ms = common.last().map_or(0, |fact| fact.at_ms);
        let later = old.facts()[common.len()..].iter().filter(|fact| fact.kind != FactKind::Received);
        let dated = later.map(|fact| Fact { at_ms: fact.at_ms.max(earliest_ms), ..fact.clone() });
        dated.filter(|fact| !own.contains(fact)).collect()
    }

    /// Whether the file is open here, and the old site knows of another arrival or of a person's refusal. The answer "it happened" and the
    /// rejection of a repetition leave no other trace.
    pub(crate) fn lacks_late_end(&self, old: &Self, left_ms: u64) -> bool {
        let is_end = |fact: &Fact| match fact.kind {
            FactKind::Ended(_) => fact.by.is_some(),
            _ => matches!(fact.kind, FactKind::Arrived(_)),
        };
        self.is_owed() && self.late_facts(old, left_ms).iter().any(is_end)
    }

    /// Whether the run has begun again after this time, possibly with other steps.
    pub(crate) fn has_restarted_after(&self, run: crate::EventId, at_ms: u64) -> bool {
        self.facts().iter().filter(|fact| fact.at_ms > at_ms).any(|fact| {
            matches!(&fact.kind, FactKind::Owed(plan)
                if plan.run == run && matches!(plan.occasion, Occasion::Restart | Occasion::NewRoute))
        })
    }

    /// The runs whose deliveries were doubted since this time, unless somebody has ruled out the arrival.
    pub(crate) fn runs_doubted_since(&self, since_ms: u64) -> Vec<crate::EventId> {
        let mut doubted = Vec::new();
        for fact in self.facts().iter().filter(|fact| fact.at_ms >= since_ms) {
            match &fact.kind {
                FactKind::Doubted(handover) => doubted.push(handover),
                FactKind::Denied(id) => doubted.retain(|handover| handover.id != **id),
                _ => {}
            }
        }
        doubted.into_iter().map(|handover| handover.run).collect()
    }

    /// Whether a person has answered "do it again" since this time.
    pub(crate) fn is_ordered_again_since(&self, since_ms: u64) -> bool {
        let is_order = |fact: &Fact| matches!(fact.kind, FactKind::Denied(_)) && fact.by.is_some();
        self.facts().iter().any(|fact| fact.at_ms >= since_ms && is_order(fact))
    }

    /// The runs whose arrivals a person has confirmed since this time. Empty if a step has delivered the file too.
    pub(crate) fn runs_only_confirmed_since(&self, since_ms: u64) -> Vec<crate::EventId> {
        let recent = self.facts().iter().filter(|fact| fact.at_ms >= since_ms);
        let arrivals = recent.filter_map(|fact| match &fact.kind {
            FactKind::Arrived(one) => {
                Some((fact.by.is_some() && one.destination != Addressee::Mailbox).then_some(one.run))
            }
            _ => None,
        });
        arrivals.collect::<Option<_>>().unwrap_or_default()
    }

    pub(crate) fn add_late_facts(&mut self, old: &Self, left_ms: u64) {
        let missing = self.late_facts(old, left_ms);
        self.notes.change(|notes| {
            notes.facts.extend(missing);
            notes.facts.sort_by_key(|fact| fact.at_ms);
        });
    }

    /// Forgets the questions that a recovery has raised, because the old site's records have answered them.
    pub(crate) fn drop_doubts_since(&mut self, since_ms: u64) {
        let is_doubt = |fact: &Fact| fact.at_ms >= since_ms && matches!(fact.kind, FactKind::Doubted(_));
        self.notes.change(|notes| notes.facts.retain(|fact| !is_doubt(fact)));
    }

    /// Ends the deliveries that the old site has asked for again in a run that the new site has finished.
    pub(crate) fn end_restart(&mut self, run: crate::EventId) {
        let reason = "the new cluster had already finished the run";
        let kind = FactKind::ended(Affected::Run(run), ClosureKind::Cancelled, reason, Vec::new());
        self.add_fact(&Fact { at_ms: self.last_fact_ms().unwrap_or(self.stored_ms), by: None, kind });
    }

    /// The runs that owe the file a delivery.
    pub(crate) fn owing_runs(&self) -> BTreeSet<crate::EventId> {
        let obligations = FileLedger::of(self.facts(), u64::MAX).obligations;
        obligations.iter().filter(|one| one.is_open()).filter_map(Obligation::run).collect()
    }

    /// Ends the wait of a late row for its schedule, because the new site has lost the file.
    pub(crate) fn end_wait_as_deleted(&mut self, at_ms: u64) {
        let kind = FactKind::ended(Affected::Waiting, ClosureKind::Deleted, super::endings::DELETED, Vec::new());
        self.add_fact(&Fact { at_ms, by: None, kind });
    }

    /// Ends the open deliveries of a late file whose work is not restored, because its sender has sent it again.
    pub(crate) fn leave_work_to(&mut self, again: TransferId, at_ms: u64) {
        let reason = format!("the file was sent again as transfer {again}");
        let kind = FactKind::ended(Affected::All, ClosureKind::Replaced, &reason, Vec::new());
        self.add_fact(&Fact { at_ms, by: None, kind });
    }
}
