//! AS2 receipts that no step waits for any more. One that contradicts the recorded outcome unbalances its day.

use super::addressee::Addressee;
use super::fact::{Fact, FactKind, Handover, RefusedTwin};
use super::ledger::FileLedger;
use super::recording::{is_recording, record};
use crate::ids::{EventId, Sha256, TransferId};
use crate::state::State;
use crate::transfers::{DeliveryId, Transfer};
use crate::{As2DispatchId, As2Result, gate};

/// The run of a late arrival. No plan has it, so the arrival is unexplained, and any further one is a repetition.
pub(super) const NO_RUN: EventId = EventId(0);
pub(super) const LATE_CONFIRMATION: &str =
    "a late AS2 receipt confirms a message that was given up or replaced: ask the receiver how many copies it has";
pub(crate) const LATE_REFUSAL: &str =
    "a late AS2 receipt refuses a message that was settled as delivered: ask the receiver whether it has the file";

/// Call this after the message has got its answer.
pub(crate) fn note_late_receipt(state: &mut State, id: As2DispatchId) {
    let Some(row) = state.as2.dispatch(id).filter(|_| is_recording(state)) else { return };
    let is_replaced = state.as2.is_replaced(id, row);
    // The answers and doubts at the file's position concern its newest message.
    let position = if is_replaced { u32::MAX } else { row.delivery.position };
    let fact = match row.answer.as_ref().map(|answer| &answer.result) {
        Some(result) if result.is_delivered() => FactKind::Arrived(Box::new(Handover {
            run: NO_RUN,
            id: DeliveryId { position, ..row.delivery },
            destination: Addressee::Site(row.sealed.partner.as_str().to_owned()),
            name: Some(row.sealed.name.clone()),
            // The transfer's row supplies the checksum.
            sha256: Sha256([0; 32]),
            parts: 1,
            source: 0,
            twin: None,
            is_fallback: false,
            may_be_known: false,
        })),
        Some(As2Result::Refused(_)) if !is_replaced && !row.answer_leaves_doubt() => {
            FactKind::Denied(Box::new(row.delivery))
        }
        _ => return,
    };
    let files = row.transfers.clone();
    for &file in &files {
        if let FactKind::Denied(id) = &fact {
            take_back_arrival(state, file, **id);
        } else {
            crate::outcomes::settle_soon(state, file);
        }
    }
    record(state, vec![(files, fact)]);
}

/// Corrects the gate's records and the file's outcome, if a person has confirmed the refused delivery.
fn take_back_arrival(state: &mut State, file: TransferId, id: DeliveryId) {
    let Some(row) = state.transfer(file) else { return };
    let Some(refused) = vouched_arrival(row.facts(), id).cloned() else { return };
    let Addressee::Site(site) = &refused.destination else { return };
    let copies = FileLedger::of(row.facts(), u64::MAX).copies;
    let arrived = || copies.iter().filter(|copy| copy.is_certain).map(|copy| copy.handover);
    let has_other_copy = arrived().any(|one| one.destination == refused.destination && one.run != refused.run);
    let is_handed_over = arrived().any(|one| matches!(one.destination, Addressee::Account(_)));
    let other_account = row.facts().iter().find_map(|fact| match &fact.kind {
        FactKind::Owed(plan) if plan.run == refused.run => plan.account.clone(),
        _ => None,
    });
    // Otherwise a delivery to another account counts for the sender, whatever that account then does.
    let is_followed = state.parameters.asks_when_in_doubt() && state.gate.is_guarded(file);
    let sender = (other_account.is_none() || !is_handed_over || is_followed).then(|| row.account.clone());
    let mut paths = row.names().iter().map(|name| &name.path).chain(&refused.name);
    let part = paths.find(|path| gate::short_digest_of(path.as_str()) == refused.source).cloned();
    let is_part = refused.parts > 1 || row.facts().iter().any(|fact| fact.kind == FactKind::Split);

    let path = part.as_ref().filter(|_| is_part);
    let copy = gate::RefusedCopy { run: refused.run, source: refused.source, path, is_alone: refused.parts == 1 };
    gate::note_late_refusal(state, file, site, &copy);
    if let Some((other, run)) = gate::only_twin_at(state, file, site) {
        let fact = RefusedTwin { run, twin: file, destination: refused.destination.clone() };
        record(state, vec![(vec![other], FactKind::TwinRefused(Box::new(fact)))]);
    }
    if !has_other_copy {
        for account in sender.into_iter().chain(other_account) {
            crate::outcomes::note_late_refusal(state, file, account);
        }
    }
}

/// The arrival, if a person's answer is the latest fact about this delivery.
pub(super) fn vouched_arrival(facts: &[Fact], id: DeliveryId) -> Option<&Handover> {
    for fact in facts.iter().rev() {
        match &fact.kind {
            FactKind::Arrived(one) if one.id == id => return fact.by.is_some().then_some(&**one),
            FactKind::Denied(denied) if **denied == id => return None,
            FactKind::Owed(plan) if plan.run == id.event && plan.occasion == super::Occasion::Restart => return None,
            _ => {}
        }
    }
    None
}

/// The deliveries, each with its site, that a receipt has refused after a person had confirmed them, and that no later one has replaced.
pub(crate) fn late_refusals(row: &Transfer) -> impl Iterator<Item = (DeliveryId, &str)> {
    let facts = row.facts();
    facts.iter().enumerate().filter_map(move |(index, fact)| {
        let FactKind::Denied(id) = &fact.kind else { return None };
        let refused = vouched_arrival(&facts[..index], **id).filter(|_| fact.by.is_none())?;
        let is_replaced = facts[index..].iter().any(|later| makes_up_for(later, refused));
        (!is_replaced).then_some((refused.id, refused.destination.name()?))
    })
}

/// Whether each refused delivery has been replaced. A row that was rebuilt without its facts proves nothing until the file arrives.
pub(crate) fn has_made_up_for_refusals(row: &Transfer) -> bool {
    late_refusals(row).next().is_none() && row.facts().iter().any(|fact| matches!(fact.kind, FactKind::Arrived(_)))
}

fn makes_up_for(fact: &Fact, refused: &Handover) -> bool {
    let FactKind::Arrived(one) = &fact.kind else { return false };
    let is_other_part = one.id.event == refused.id.event && one.id.step == refused.id.step && one.id != refused.id;
    one.destination == refused.destination && !is_other_part
}
