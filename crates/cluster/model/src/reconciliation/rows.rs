//! The deliveries of one transfer, for lists and for the comparison with a receiver.

use std::collections::{BTreeMap, BTreeSet};

use super::addressee::Addressee;
use super::endings::UNFINISHED;
use super::fact::{Fact, FactKind, WorkPhase, WorkStatus};
use super::ledger::{FileLedger, ReceiverCopy};
use super::old_rows::facts_of;
use super::recording::PARTS_MAX;
use crate::ids::{EventId, Sha256};
use crate::names::{AccountName, FilePath};
use crate::queue::EventState;
use crate::routes::{Step, passing_steps};
use crate::state::State;
use crate::transfers::{DeliveryId, Transfer};
use crate::{As2Dispatch, As2Next};

/// A file that has reached a destination, or may have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedDelivery {
    pub destination: Addressee,
    /// The path at the receiver.
    pub name: Option<FilePath>,
    pub at_ms: u64,
    /// The checksum of the file as it was sent. A row from before release 0.11 has only that of the received file.
    pub sha256: Sha256,
    pub event: EventId,
    /// 1 for the first copy at this destination. The copies of twins add one.
    pub count: u32,
    /// `false` while the outcome is unknown.
    pub is_certain: bool,
    /// The step has delivered more parts of the file than its row records.
    pub has_unrecorded_parts: bool,
    /// The step follows `on-failure`.
    pub is_fallback: bool,
}

impl WorkStatus {
    /// The rest of the reason, if the step waits for an AS2 receipt.
    pub(super) fn awaited_receipt(&self) -> Option<&str> {
        self.reason.strip_prefix(UNFINISHED)?.strip_prefix(As2Next::WAITING)
    }
}

/// The time of the delivery's last attempt among these facts, if it had to wait for its receipt or was doubted. A receipt may come
/// days after the arrival.
fn attempt_ms(facts: &[Fact], run: EventId, id: DeliveryId, destination: &Addressee) -> Option<u64> {
    let awaits_receipt = |status: &WorkStatus| {
        let names = status.awaited_receipt().zip(destination.name());
        names.is_some_and(|(rest, site)| rest.starts_with(&format!(" of {site} ")))
    };
    let mut waiting_ms = None;
    let mut doubted_ms = None;
    for fact in facts {
        match &fact.kind {
            FactKind::Status(status) if status.affected.run() != Some(run) => {}
            FactKind::Status(status) if awaits_receipt(status) => waiting_ms = waiting_ms.or(Some(fact.at_ms)),
            // A refused message is sent again by a retry.
            FactKind::Status(status) if status.phase == WorkPhase::Failed => waiting_ms = None,
            FactKind::Doubted(one) if one.id == id => doubted_ms = Some(fact.at_ms),
            FactKind::Arrived(one) if one.id == id => (waiting_ms, doubted_ms) = (None, None),
            FactKind::Denied(denied) if **denied == id => (waiting_ms, doubted_ms) = (None, None),
            FactKind::Owed(plan) if plan.run == run => (waiting_ms, doubted_ms) = (None, None),
            _ => {}
        }
    }
    waiting_ms.or(doubted_ms)
}

fn arrival_ms(facts: &[Fact], copy: &ReceiverCopy<'_>) -> u64 {
    let own = copy.handover;
    let end = facts.iter().enumerate().find_map(|(index, fact)| match &fact.kind {
        FactKind::Arrived(one) if std::ptr::eq(&**one, own) => Some(index),
        FactKind::Doubted(one) if std::ptr::eq(&**one, own) => Some(index + 1),
        _ => None,
    });
    end.and_then(|end| attempt_ms(&facts[..end], own.run, own.id, &own.destination)).unwrap_or(copy.at_ms)
}

/// The AS2 messages with the row's file that a partner has taken, and whose receipts are not yet overdue.
pub fn unconfirmed_messages(state: &State, row: &Transfer) -> Vec<RecordedDelivery> {
    let messages = state.as2.dispatches(row.id).map(|(_, message)| message);
    let awaited = messages.filter(|message| message.envelope.is_some() && message.wait.is_some());
    let delivery_of = |message: &As2Dispatch| {
        let id = message.delivery;
        let event = state.queue.events().get(&id.event);
        let event = event.filter(|event| !matches!(event.state, EventState::OutcomeUnknown { .. }))?;
        let destination = Addressee::Site(message.sealed.partner.as_str().to_owned());
        let sent_ms = attempt_ms(row.facts(), event.run_id(), id, &destination);
        Some(RecordedDelivery {
            destination,
            name: Some(message.sealed.name.clone()),
            at_ms: sent_ms.unwrap_or(state.clock_ms()),
            sha256: state.runs.work_files(event).get(id.position as usize)?.file.sha256,
            event: id.event,
            count: 1,
            is_certain: false,
            has_unrecorded_parts: false,
            is_fallback: false,
        })
    };
    awaited.filter_map(delivery_of).collect()
}

/// Oldest first.
pub fn recorded_deliveries(row: &Transfer) -> Vec<RecordedDelivery> {
    let facts = facts_of(row);
    let ledger = FileLedger::of(&facts, u64::MAX);
    let deliveries = ledger.copies.iter().map(|copy| RecordedDelivery {
        destination: copy.handover.destination.clone(),
        name: copy.handover.name.clone(),
        at_ms: arrival_ms(&facts, copy),
        sha256: copy.handover.sha256,
        event: copy.handover.id.event,
        count: copy.count,
        is_certain: copy.is_certain,
        has_unrecorded_parts: copy.handover.parts as usize > PARTS_MAX,
        is_fallback: copy.handover.is_fallback,
    });
    deliveries.collect()
}

/// Whether one of these steps of the account leads to a destination that has the file, or may have.
pub fn may_have_got(state: &State, row: &Transfer, account: &AccountName, steps: &[Step]) -> bool {
    let wanted: Vec<_> = passing_steps(steps).flat_map(|step| Addressee::all_of(state, account, step)).collect();
    let is_wanted =
        |to: &Addressee| wanted.contains(to) || (wanted.contains(&Addressee::Undecided) && *to != Addressee::Mailbox);
    recorded_deliveries(row).iter().any(|one| is_wanted(&one.destination))
}

/// Whether the delivery is recorded with the checksum of the received file.
pub fn has_arrived_unchanged(row: &Transfer, id: DeliveryId) -> bool {
    let mut arrivals = row.facts().iter().filter_map(|fact| match &fact.kind {
        FactKind::Arrived(handover) if handover.id == id => Some(handover),
        _ => None,
    });
    // A fact without a source comes from an earlier release or a late receipt, and only assumes its checksum.
    arrivals.next_back().is_some_and(|handover| handover.source != 0 && handover.sha256 == row.sha256)
}

/// The number of complete deliveries to each destination that was ever owed the file.
pub fn delivery_counts(row: &Transfer) -> BTreeMap<Addressee, u32> {
    let facts = facts_of(row);
    let mut counts: BTreeMap<Addressee, u32> = BTreeMap::new();
    for one in FileLedger::of(&facts, u64::MAX).obligations.iter().filter(|one| !one.is_void()) {
        *counts.entry(one.destination.clone()).or_default() += u32::from(one.is_delivered());
    }
    counts
}

impl Transfer {
    /// Removes the facts of the runs of hidden accounts.
    pub(crate) fn hide_facts(&mut self, is_hidden: impl Fn(&AccountName) -> bool) {
        let is_own_hidden = is_hidden(&self.account);
        let is_visible = |account: &Option<AccountName>| !account.as_ref().map_or(is_own_hidden, &is_hidden);
        let plans = self.facts().iter().filter_map(|fact| match &fact.kind {
            FactKind::Owed(plan) if is_visible(&plan.account) => Some(plan.run),
            _ => None,
        });
        let runs: BTreeSet<_> = plans.collect();
        let keeps = |run: Option<EventId>| run.map_or(!is_own_hidden, |run| runs.contains(&run));
        self.notes.change(|notes| {
            notes.facts.retain(|fact| match &fact.kind {
                FactKind::Owed(plan) => keeps(Some(plan.run)),
                FactKind::Arrived(handover) | FactKind::Doubted(handover) => keeps(Some(handover.run)),
                FactKind::Status(status) => keeps(status.affected.run()),
                FactKind::Ended(closure) => keeps(closure.affected.run()),
                FactKind::SideFile(one) => match &one.destination {
                    Addressee::Account(name) if name.parse::<AccountName>().is_ok_and(|to| is_hidden(&to)) => false,
                    _ => keeps(one.run),
                },
                FactKind::TwinRefused(refused) => keeps(Some(refused.run)),
                FactKind::Trigger(trigger) => keeps(Some(trigger.debtor.run)),
                FactKind::FailureStepsKept(kept) => keeps(Some(kept.run)),
                FactKind::HoldMail(mail) => keeps(Some(mail.run)),
                FactKind::Contested(contest) => keeps(Some(contest.run)),
                FactKind::Onward(work) => keeps(Some(work.run)) && !is_hidden(&work.receiver),
                FactKind::Read(kept) => is_visible(&kept.account),
                FactKind::Received
                | FactKind::Readable
                | FactKind::LeftToOwner
                | FactKind::Downloaded
                | FactKind::Part(_)
                | FactKind::Denied(_)
                | FactKind::Split
                | FactKind::FollowsOtherSite(_)
                | FactKind::LinkUnused
                | FactKind::LinkUsed
                | FactKind::Truncated { .. } => true,
            });
            for fact in &mut notes.facts {
                if let FactKind::Arrived(handover) = &mut fact.kind
                    && let Addressee::Account(name) = &handover.destination
                    && name.parse::<AccountName>().is_ok_and(|account| is_hidden(&account))
                {
                    handover.name = None;
                }
            }
        });
    }
}
