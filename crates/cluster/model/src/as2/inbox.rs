//! The AS2 messages that partners have sent: their Message-IDs, which identify repetitions, and our receipts.
//!
//! Both tables are keyed by the message's transfer, so they are ordered by age. When a table is full, the partner with the largest share
//! loses its oldest row.

use serde::{Deserialize, Serialize};

use super::As2;
use crate::StoreFile;
use crate::ids::{Sha256, TransferId};
use crate::names::IntegrationName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::state::State;
use crate::table::Table;

/// A row counts as one more record for each full block of this size, so that a limit on records also bounds memory.
const MESSAGE_RECORD_BYTES: usize = 256;
pub(crate) const ARRIVAL_RECORD_BYTES: usize = 4096;

/// A message whose repetition is recognised. The row is independent of the transfer log, which may be shorter.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Message {
    pub partner: IntegrationName,
    /// Without angle brackets.
    pub message_id: String,
    /// The SHA-256 of the file.
    pub sha256: Sha256,
    pub received_ms: u64,
}

/// The AS2 details of a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Arrival {
    pub partner: IntegrationName,
    /// Without angle brackets.
    pub message_id: String,
    /// The signature, encryption and compression of the message, in words.
    pub protection: String,
    /// `None` if the partner asked for no receipt.
    pub receipt: Option<As2Receipt>,
}

/// Our positive receipt for a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Receipt {
    /// The field `Received-Content-MIC`.
    pub mic: String,
    pub is_signed: bool,
    /// The headers and the body, as a MIME file.
    pub document: String,
}

/// Records a file together with its message. If the partner has already used the Message-ID, the command is rejected with
/// [`Rejection::ConditionFailed`](crate::Rejection::ConditionFailed). Repeating the command with the same blob changes nothing.
///
/// A file that must not replace another gets a number if its name is taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreAs2Message {
    pub file: StoreFile,
    pub arrival: As2Arrival,
    /// The address to which an event sends the receipt.
    pub receipt_url: Option<String>,
}

/// A receipt that has to be sent in a request of its own. As JSON, this is the data of the event that sends it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct As2ReceiptDelivery {
    pub partner: IntegrationName,
    pub message_id: String,
    pub url: String,
    /// The headers and the body, as a MIME file.
    pub document: String,
}

impl As2Message {
    fn records(&self) -> usize {
        1 + self.message_id.len() / MESSAGE_RECORD_BYTES
    }
}

impl As2Arrival {
    fn records(&self) -> usize {
        let receipt_bytes = self.receipt.as_ref().map_or(0, |receipt| receipt.document.len());
        1 + (self.message_id.len() + self.protection.len() + receipt_bytes) / ARRIVAL_RECORD_BYTES
    }
}

#[derive(Clone, Default)]
pub(crate) struct As2Inbox {
    pub(crate) messages: Table<TransferId, As2Message>,
    pub(crate) arrivals: Table<TransferId, As2Arrival>,
    // Derived from the tables.
    by_message_id: OrderedMap<(IntegrationName, String), TransferId>,
    message_shares: PartnerShares<TransferId>,
    arrival_shares: PartnerShares<TransferId>,
}

impl As2Inbox {
    pub(crate) fn add(&mut self, transfer: TransferId, message: As2Message, arrival: As2Arrival) {
        self.by_message_id.insert((message.partner.clone(), message.message_id.clone()), transfer);
        self.message_shares.add(&message.partner, transfer, message.records());
        self.arrival_shares.add(&arrival.partner, transfer, arrival.records());
        self.messages.insert(transfer, message);
        self.arrivals.insert(transfer, arrival);
    }

    pub(crate) fn remove_arrival(&mut self, transfer: TransferId) -> Option<As2Arrival> {
        let row = self.arrivals.remove(&transfer)?;
        self.arrival_shares.remove(&row.partner, transfer, row.records());
        Some(std::sync::Arc::unwrap_or_clone(row))
    }

    /// Removes up to `most` messages that were received before `oldest_ms` or exceed `limit` records.
    pub(crate) fn trim_messages(&mut self, oldest_ms: u64, limit: usize, most: usize) {
        for _ in 0..most {
            let expired = self.messages.first().filter(|(_, row)| row.received_ms < oldest_ms).map(|(id, _)| *id);
            let Some(transfer) = expired.or_else(|| self.message_shares.surplus(limit)) else { return };
            if let Some(row) = self.messages.remove(&transfer) {
                self.by_message_id.remove(&(row.partner.clone(), row.message_id.clone()));
                self.message_shares.remove(&row.partner, transfer, row.records());
            }
        }
    }

    /// Removes and returns up to `most` arrivals that exceed `limit` records.
    pub(crate) fn trim_arrivals(&mut self, limit: usize, most: usize) -> Vec<(TransferId, As2Arrival)> {
        let take = |_| {
            let transfer = self.arrival_shares.surplus(limit)?;
            Some((transfer, self.remove_arrival(transfer)?))
        };
        (0..most).map_while(take).collect()
    }

    pub(crate) fn rebuild_indexes(&mut self) {
        *self = Self { messages: self.messages.clone(), arrivals: self.arrivals.clone(), ..Self::default() };
        for (transfer, row) in self.messages.iter() {
            self.by_message_id.insert((row.partner.clone(), row.message_id.clone()), *transfer);
            self.message_shares.add(&row.partner, *transfer, row.records());
        }
        for (transfer, row) in self.arrivals.iter() {
            self.arrival_shares.add(&row.partner, *transfer, row.records());
        }
    }
}

/// Each partner's part of a table whose keys ascend with time, from their default value.
#[derive(Clone, Default)]
pub(crate) struct PartnerShares<Key> {
    rows: OrderedSet<(IntegrationName, Key)>,
    records_of: OrderedMap<IntegrationName, usize>,
    by_records: OrderedSet<(usize, IntegrationName)>,
    pub(crate) records: usize,
}

impl<Key: Copy + Default + Ord> PartnerShares<Key> {
    pub(crate) fn add(&mut self, partner: &IntegrationName, key: Key, records: usize) {
        self.rows.insert((partner.clone(), key));
        self.records += records;
        self.resize(partner, |before| before + records);
    }

    pub(crate) fn remove(&mut self, partner: &IntegrationName, key: Key, records: usize) {
        self.rows.remove(&(partner.clone(), key));
        self.records -= records;
        self.resize(partner, |before| before - records);
    }

    fn resize(&mut self, partner: &IntegrationName, change: impl FnOnce(usize) -> usize) {
        let before = self.records_of.remove(partner).unwrap_or(0);
        self.by_records.remove(&(before, partner.clone()));
        let after = change(before);
        if after > 0 {
            self.records_of.insert(partner.clone(), after);
            self.by_records.insert((after, partner.clone()));
        }
    }

    /// The oldest row of the largest share, if there are more than `limit` records.
    pub(crate) fn surplus(&self, limit: usize) -> Option<Key> {
        let (_, partner) = self.by_records.iter().next_back().filter(|_| self.records > limit)?;
        self.rows.range((partner.clone(), Key::default())..).next().map(|(_, key)| *key)
    }
}

impl As2 {
    /// Whether the next message displaces a Message-ID before its time.
    pub fn is_inbox_full(&self, parameters: &crate::parameters::Parameters) -> bool {
        self.inbox.message_shares.records >= super::receiving::messages_max(parameters)
    }

    /// The earlier message of this partner with this Message-ID, and its transfer.
    pub fn message(&self, partner: &IntegrationName, message_id: &str) -> Option<(TransferId, &As2Message)> {
        let inbox = &self.inbox;
        let transfer = *inbox.by_message_id.find(|key| key.0.cmp(partner).then(key.1.as_str().cmp(message_id)))?;
        Some((transfer, inbox.messages.get(&transfer)?))
    }

    /// `None` if the transfer was no AS2 message, or if its details were removed to keep `As2.maxReceipts`.
    pub fn arrival(&self, transfer: TransferId) -> Option<&As2Arrival> {
        self.inbox.arrivals.get(&transfer)
    }
}

pub(crate) fn inbox_violation(state: &State) -> Option<String> {
    let As2Inbox { messages, arrivals, by_message_id, message_shares, arrival_shares } = &state.as2.inbox;
    let is_found = |(transfer, row): (&TransferId, &As2Message)| {
        state.as2.message(&row.partner, &row.message_id).is_some_and(|(found, _)| found == *transfer)
    };
    let rules = [
        (by_message_id.len() == messages.len() && messages.iter().all(is_found), "a Message-ID is not indexed"),
        (
            message_shares.records == messages.values().map(As2Message::records).sum::<usize>(),
            "messages are miscounted",
        ),
        (
            arrival_shares.records == arrivals.values().map(As2Arrival::records).sum::<usize>(),
            "arrivals are miscounted",
        ),
        (arrivals.iter().all(|(transfer, _)| state.transfers.contains(transfer)), "an arrival has no transfer"),
    ];
    rules.into_iter().find(|(holds, _)| !holds).map(|(_, text)| format!("AS2: {text}"))
}
