//! Records an AS2 message together with its file, and queues the receipts that are sent asynchronously.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::As2;
use super::inbox::{As2Arrival, As2Message, As2ReceiptDelivery, StoreAs2Message};
use super::outbox::As2Dispatch;
use crate::files::{self, WayIn};
use crate::ids::{As2DispatchId, NodeId, TransferId};
use crate::names::{AccountName, KindPattern, LaneName};
use crate::outcome::{Outcome, Rejection};
use crate::parameters::Parameters;
use crate::queue::{self, EventKind, Subject};
use crate::routes::{ActionKind, Route, Step};
use crate::state::State;
use crate::{NoSuchAccount, PutCondition, legacy, parameter_names};

/// The kind of the events that send receipts. Applications cannot publish kinds that begin with `file.`.
const RECEIPT_KIND: &str = "file.as2-receipt";
/// A lane of their own keeps receipts from waiting behind the partner's files.
const RECEIPT_LANE: &str = "as2-receipts";
/// The rows that one message may remove from each table. If a limit was lowered, the table then shrinks gradually.
const REMOVED_PER_MESSAGE: usize = 8;
pub(crate) const REMOVED_PER_TICK: usize = 300;

/// An event for which the queue has room.
struct ReceiptEvent {
    kind: KindPattern,
    lane: LaneName,
    data: Vec<u8>,
}

impl As2 {
    pub(crate) fn note_late_messages(
        &mut self,
        id: TransferId,
        received: Option<(As2Message, Option<As2Arrival>)>,
        sent: &[(As2DispatchId, As2Dispatch)],
    ) -> Result<(), Rejection> {
        if let Some((message, arrival)) = received.filter(|_| !self.inbox.messages.contains(&id)) {
            if self.message(&message.partner, &message.message_id).is_some() {
                return Err(Rejection::ConditionFailed);
            }
            let (partner, message_id, has_details) =
                (message.partner.clone(), message.message_id.clone(), arrival.is_some());
            let blank = As2Arrival { partner, message_id, protection: String::new(), receipt: None };
            self.inbox.add(id, message, arrival.unwrap_or(blank));
            if !has_details {
                self.inbox.remove_arrival(id);
            }
        }
        for (dispatch, message) in sent {
            let is_distinct = message.transfers.iter().collect::<BTreeSet<_>>().len() == message.transfers.len();
            if self.dispatch(*dispatch).is_none() && is_distinct {
                self.outbox.insert(*dispatch, As2Dispatch { envelope: None, ..message.clone() });
            }
        }
        Ok(())
    }

    /// Drops the details of a message whose transfer leaves the log.
    pub(crate) fn forget_arrival(&mut self, transfer: TransferId) {
        self.inbox.remove_arrival(transfer);
    }
}

pub(super) fn store_as2_message(state: &mut State, command: &StoreAs2Message) -> Result<Outcome, Rejection> {
    let StoreAs2Message { file: store, arrival, receipt_url } = command;
    let file = &store.file;
    if state.transfers.committed_as(file.blob).is_some() {
        return files::store_file(state, store);
    }
    if state.as2.message(&arrival.partner, &arrival.message_id).is_some() {
        return Err(Rejection::ConditionFailed);
    }
    let is_another =
        |created_ms| state.partners.accounts().get(&file.account).is_some_and(|row| row.incarnation() != created_ms);
    if store.account_created_ms.is_some_and(is_another) {
        return Err(NoSuchAccount { name: file.account.clone() }.into());
    }
    let mut file = file.clone();
    if file.condition == PutCondition::MustNotExist {
        file.path = files::free_name(state, &file.account, &file.path)?;
    }
    // Release 0.9 chooses the route by the numbered name.
    let sent_as = if legacy::has_arrivals(state) { &store.file.path } else { &file.path };
    let target = files::check_file(state, &file, WayIn::As2, sent_as, 0, false)?;
    let (partner, message_id) = (arrival.partner.clone(), arrival.message_id.clone());
    let delivery = receipt_url.clone().zip(arrival.receipt.as_ref()).map(|(url, receipt)| As2ReceiptDelivery {
        partner: partner.clone(),
        message_id: message_id.clone(),
        url,
        document: receipt.document.clone(),
    });
    // The file's own event needs room too.
    let event = delivery.map(|delivery| check_receipt_event(state, &delivery, 1)).transpose()?;
    let outcome = files::record_file(state, &file, target);
    let transfer = TransferId(state.header.last_transfer);
    let message = As2Message { partner, message_id, sha256: file.sha256, received_ms: state.header.clock_ms };
    state.as2.inbox.add(transfer, message, arrival.clone());
    // A log that is full of unfinished transfers drops a finished one immediately.
    if !state.transfers.contains(&transfer) {
        state.as2.inbox.remove_arrival(transfer);
    }
    trim_inbox(state, REMOVED_PER_MESSAGE);
    if let Some(event) = event {
        announce_receipt(state, &file.account, file.node, event);
    }
    Ok(outcome)
}

pub(super) fn queue_as2_receipt(
    state: &mut State,
    account: &AccountName,
    delivery: &As2ReceiptDelivery,
    node: NodeId,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if !state.partners.accounts().contains(account) {
        return Err(NoSuchAccount { name: account.clone() }.into());
    }
    let event = check_receipt_event(state, delivery, 0)?;
    state.advance_clock(now_ms);
    announce_receipt(state, account, node, event);
    Ok(Outcome::Done)
}

fn check_receipt_event(
    state: &State,
    delivery: &As2ReceiptDelivery,
    arriving: usize,
) -> Result<ReceiptEvent, Rejection> {
    let (Ok(kind), Ok(lane), Ok(data)) =
        (KindPattern::parse(RECEIPT_KIND), LaneName::parse(RECEIPT_LANE), serde_json::to_vec(delivery))
    else {
        return Err(Rejection::Unreadable);
    };
    state.queue.check_room(state.parameters.queue_bounds(), arriving, data.len() as u64)?;
    state.queue.check_lane(&lane)?;
    Ok(ReceiptEvent { kind, lane, data })
}

fn announce_receipt(state: &mut State, account: &AccountName, node: NodeId, event: ReceiptEvent) {
    let ReceiptEvent { kind, lane, data } = event;
    let steps = vec![Step::Action { kind: ActionKind::As2Receipt, settings: "{}".to_owned() }];
    let kind = EventKind::Scheduled { kind, due_ms: state.header.clock_ms };
    let subject = Subject::Data(bytes::Bytes::from(data).into());
    let route = Arc::new(Route { steps, ..Route::default() });
    queue::announce(state, account, kind, subject, queue::EventStart::immediate(node), route, &lane);
}

pub(super) fn messages_max(parameters: &Parameters) -> usize {
    parameters.number(parameter_names::MAX_AS2_IDS, 200_000) as usize
}

/// Removes up to `most` rows from each table, if they are too old or over their limit.
pub(crate) fn trim_inbox(state: &mut State, most: usize) {
    if state.as2.inbox.messages.is_empty() && state.as2.inbox.arrivals.is_empty() {
        return;
    }
    let retention_ms = state.parameters.number(parameter_names::AS2_ID_RETENTION, 30 * 86_400).saturating_mul(1000);
    let oldest_ms = state.header.clock_ms.saturating_sub(retention_ms);
    let messages_max = messages_max(&state.parameters);
    let arrivals_max = state.parameters.number(parameter_names::MAX_AS2_RECEIPTS, 50_000) as usize;
    state.as2.inbox.trim_messages(oldest_ms, messages_max, most);
    for (transfer, arrival) in state.as2.inbox.trim_arrivals(arrivals_max, most) {
        crate::history::keep_as2(state, transfer, crate::As2Detail::Arrival(arrival));
    }
}
