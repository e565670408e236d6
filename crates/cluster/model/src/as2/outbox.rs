//! The AS2 messages that `send` steps have sealed: their stored envelopes, the expected checksums, and the partners' receipts.
//!
//! A message is *open* while its run may still post it, and holds its envelope until then. A closed message is kept with its transfers.

use serde::{Deserialize, Serialize};

use super::As2;
use super::inbox::{ARRIVAL_RECORD_BYTES, PartnerShares};
use crate::ids::{As2DispatchId, BlobId, EventId, NodeId, Sha256, TransferId};
use crate::names::{FilePath, IntegrationName};
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::runs::DeliveryState;
use crate::state::State;
use crate::table::Table;
use crate::transfers::DeliveryId;

/// The errors in a receipt that lie in the message's own bytes, so that every copy of the message gets them.
const FAULTS_OF_MESSAGE: [&str; 7] = [
    "authentication-failed",
    "decompression-failed",
    "decryption-failed",
    "insufficient-message-security",
    "integrity-check-failed",
    "unknown-trading",
    "unsupported",
];

/// The facts about a message that are fixed when it is sealed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Sealed {
    pub partner: IntegrationName,
    /// The newest version among the settings of the partner and its identities.
    pub settings_version: u64,
    /// Without angle brackets.
    pub message_id: String,
    /// The file name in the message.
    pub name: FilePath,
    /// The signature, encryption and compression of the message, in words.
    pub protection: String,
    /// The checksum that the receipt must report.
    pub mic: String,
    pub requests_signature: bool,
}

/// The stored HTTP request of a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Envelope {
    pub headers: String,
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
}

/// The partner has accepted the HTTP request, so the message is not repeated. Its receipt is missing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Wait {
    pub until_ms: u64,
    /// Why the outcome is unknown after that time.
    pub reason: String,
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum As2Result {
    Confirmed {
        warning: Option<String>,
    },
    /// No receipt was requested, and the HTTP request has succeeded.
    Accepted,
    /// The error in the partner's words.
    Refused(String),
    /// The checksum that the receipt reports.
    WrongMic(String),
    /// Why the partner's receipt shows neither success nor failure.
    Inconclusive(String),
}

/// The partner's final response to a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Answer {
    pub result: As2Result,
    /// The receipt as a MIME file. `None` if there is none, or if it is too large to keep.
    pub document: Option<Vec<u8>>,
    pub received_ms: u64,
}

/// One message to a partner.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Dispatch {
    pub sealed: As2Sealed,
    pub delivery: DeliveryId,
    /// The transfers whose files the message carries.
    pub transfers: Vec<TransferId>,
    /// `None` once the message is closed.
    pub envelope: Option<As2Envelope>,
    /// The partner may have received the message more than once.
    pub is_repeated: bool,
    pub wait: Option<As2Wait>,
    pub answer: Option<As2Answer>,
}

/// A worker's report about a message. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum As2Change {
    /// Records a new message for the file at `position`, and marks the file as in doubt. The envelope is synced on `holders`.
    Sealed {
        position: u32,
        sealed: As2Sealed,
        envelope: As2Envelope,
        holders: Vec<NodeId>,
    },
    /// Marks the file as in doubt before its message is posted again.
    Repeating,
    Awaiting(As2Wait),
    Answered(As2Answer),
}

/// The next action of a `send` step for one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum As2Next {
    Nothing,
    Seal,
    Repeat(As2DispatchId),
    Wait { until_ms: u64 },
    AskOperator(String),
    Fail(String),
}

impl As2Result {
    pub fn is_delivered(&self) -> bool {
        matches!(self, Self::Confirmed { .. } | Self::Accepted)
    }

    fn weight(&self) -> u8 {
        match self {
            Self::Inconclusive(_) => 0,
            Self::Refused(_) | Self::WrongMic(_) => 1,
            Self::Confirmed { .. } | Self::Accepted => 2,
        }
    }
}

impl As2Dispatch {
    /// Whether the answer changes the message. A confirmation replaces a failure, and both replace an inconclusive receipt.
    pub fn takes(&self, answer: &As2Answer) -> bool {
        self.answer.as_ref().is_none_or(|former| answer.result.weight() > former.result.weight())
    }

    /// Whether the partner may have the file although its receipt does not confirm that. Products word the refusal of a known Message-ID
    /// in many ways, so the refusal of a repetition counts only if the first copy must have failed too.
    pub(crate) fn answer_leaves_doubt(&self) -> bool {
        match self.answer.as_ref().map(|answer| &answer.result) {
            Some(As2Result::Inconclusive(_)) => true,
            Some(As2Result::Refused(text)) if self.is_repeated => {
                let text = text.to_ascii_lowercase();
                text.contains("duplicate") || !FAULTS_OF_MESSAGE.iter().any(|fault| text.contains(fault))
            }
            _ => false,
        }
    }

    /// The partner's response in words; `None` if there is none.
    pub fn result_in_words(&self) -> Option<String> {
        Some(match &self.answer.as_ref()?.result {
            As2Result::Confirmed { warning: None } => "confirmed by a receipt".to_owned(),
            As2Result::Confirmed { warning: Some(text) } => format!("confirmed by a receipt, with a warning: {text}"),
            As2Result::Accepted => "accepted; no receipt was requested".to_owned(),
            As2Result::Refused(text) => format!("refused by a receipt: {text}"),
            As2Result::WrongMic(mic) => format!(
                "the receipt reports the checksum (MIC) {mic} instead of {}, so the partner may have processed other bytes",
                self.sealed.mic
            ),
            As2Result::Inconclusive(text) => format!("not confirmed by its receipt: {text}"),
        })
    }

    fn records(&self) -> usize {
        let receipt_bytes = self.answer.as_ref().and_then(|answer| answer.document.as_ref()).map_or(0, Vec::len);
        1 + (receipt_bytes + self.sealed.name.as_str().len() + 32 * self.transfers.len()) / ARRIVAL_RECORD_BYTES
    }
}

impl As2Next {
    /// The first words of a run's reason while it waits. Stored facts are recognised by them.
    pub const WAITING: &str = "waiting for the receipt";

    /// `message` is the file's open message. `is_current` tells whether the present settings would seal it in the same way.
    pub fn decide(
        state: DeliveryState,
        message: Option<(As2DispatchId, &As2Dispatch)>,
        is_current: bool,
        now_ms: u64,
    ) -> Self {
        let is_in_doubt = state != DeliveryState::NotDelivered;
        let (id, row) = match message {
            _ if state == DeliveryState::Delivered => return Self::Nothing,
            None if is_in_doubt => return Self::AskOperator("it was begun for a site of another kind".to_owned()),
            None => return Self::Seal,
            Some(message) => message,
        };
        let about = |text: &str| format!("message {}: {text}", row.sealed.message_id);
        match (row.result_in_words(), &row.wait) {
            (Some(text), _) if is_in_doubt && row.is_repeated => {
                Self::AskOperator(about(&format!("its repetition was {text}")))
            }
            (Some(text), _) if is_in_doubt => Self::AskOperator(about(&text)),
            // An operator has asked for the file to be sent again. The old Message-ID would only get the same receipt.
            (Some(_), _) if row.answer_leaves_doubt() => Self::Seal,
            (Some(text), _) => Self::Fail(about(&text)),
            (None, Some(wait)) if is_in_doubt && now_ms < wait.until_ms => Self::Wait { until_ms: wait.until_ms },
            (None, Some(wait)) if is_in_doubt => Self::AskOperator(about(&wait.reason)),
            (None, _) if is_in_doubt || is_current => Self::Repeat(id),
            (None, _) => Self::Seal,
        }
    }
}

#[derive(Clone, Default)]
pub(crate) struct As2Outbox {
    pub(crate) messages: Table<As2DispatchId, As2Dispatch>,
    /// The events that got a receipt while a worker had them, each with its step. The worker may not have seen the receipt.
    pub(crate) unseen: Table<EventId, u32>,
    // Derived from `messages`.
    open: OrderedMap<(EventId, u32, u32), As2DispatchId>,
    by_transfer: OrderedSet<(TransferId, As2DispatchId)>,
    closed_shares: PartnerShares<As2DispatchId>,
}

impl As2Outbox {
    pub(crate) fn insert(&mut self, id: As2DispatchId, row: As2Dispatch) {
        self.index(id, &row);
        self.messages.insert(id, row);
    }

    fn index(&mut self, id: As2DispatchId, row: &As2Dispatch) {
        for transfer in &row.transfers {
            self.by_transfer.insert((*transfer, id));
        }
        let DeliveryId { event, step, position } = row.delivery;
        if row.envelope.is_some() {
            self.open.insert((event, step, position), id);
        } else {
            self.closed_shares.add(&row.sealed.partner, id, row.records());
        }
    }

    pub(crate) fn remove(&mut self, id: As2DispatchId) -> Option<As2Dispatch> {
        let row = std::sync::Arc::unwrap_or_clone(self.messages.remove(&id)?);
        for transfer in &row.transfers {
            self.by_transfer.remove(&(*transfer, id));
        }
        let DeliveryId { event, step, position } = row.delivery;
        if row.envelope.is_some() {
            self.open.remove(&(event, step, position));
        } else {
            self.closed_shares.remove(&row.sealed.partner, id, row.records());
        }
        Some(row)
    }

    pub(crate) fn open_of(&self, event: EventId) -> Vec<As2DispatchId> {
        self.open.range((event, 0, 0)..=(event, u32::MAX, u32::MAX)).map(|(_, id)| *id).collect()
    }

    /// Removes and returns up to `most` closed messages that exceed `limit` records.
    pub(crate) fn trim(&mut self, limit: usize, most: usize) -> Vec<(As2DispatchId, As2Dispatch)> {
        let take = |_| {
            let id = self.closed_shares.surplus(limit)?;
            Some((id, self.remove(id)?))
        };
        (0..most).map_while(take).collect()
    }

    pub(crate) fn rebuild_indexes(&mut self) {
        let messages = self.messages.clone();
        *self = Self { messages: messages.clone(), unseen: self.unseen.clone(), ..Self::default() };
        for (id, row) in messages.iter() {
            self.index(*id, row);
        }
    }
}

impl As2 {
    pub fn dispatch(&self, id: As2DispatchId) -> Option<&As2Dispatch> {
        self.outbox.messages.get(&id)
    }

    /// The open message for the file at `position` of a step.
    pub fn open_dispatch(&self, event: EventId, step: u32, position: u32) -> Option<(As2DispatchId, &As2Dispatch)> {
        let id = *self.outbox.open.get(&(event, step, position))?;
        Some((id, self.dispatch(id)?))
    }

    /// Whether a later message was sealed for the same delivery.
    pub(crate) fn is_replaced(&self, id: As2DispatchId, row: &As2Dispatch) -> bool {
        let Some(file) = row.transfers.first() else { return false };
        self.dispatches(*file).any(|(other_id, other)| other_id > id && other.delivery == row.delivery)
    }

    /// The messages that carry a transfer's file, oldest first.
    pub fn dispatches(&self, transfer: TransferId) -> impl Iterator<Item = (As2DispatchId, &As2Dispatch)> {
        let keys = (transfer, As2DispatchId(0))..=(transfer, As2DispatchId(u128::MAX));
        self.outbox.by_transfer.range(keys).filter_map(move |(_, id)| Some((*id, self.dispatch(*id)?)))
    }
}

pub(crate) fn outbox_violation(state: &State) -> Option<String> {
    let As2Outbox { messages, unseen, open, by_transfer, closed_shares } = &state.as2.outbox;
    let open_rows = || messages.iter().filter(|(_, row)| row.envelope.is_some());
    let is_indexed = |(id, row): (&As2DispatchId, &As2Dispatch)| {
        let DeliveryId { event, step, position } = row.delivery;
        state.runs.rows().contains(&event) && open.get(&(event, step, position)) == Some(id)
    };
    let closed_records: usize = messages.values().filter(|row| row.envelope.is_none()).map(As2Dispatch::records).sum();
    let links: usize = messages.values().map(|row| row.transfers.len()).sum();
    let rules = [
        (open_rows().count() == open.len() && open_rows().all(is_indexed), "an open message has no run or index"),
        (closed_shares.records == closed_records, "closed messages are miscounted"),
        (by_transfer.len() == links, "a sent message is not indexed by its transfers"),
        (unseen.iter().all(|(event, _)| state.runs.rows().contains(event)), "an unseen receipt has no run"),
    ];
    rules.into_iter().find(|(holds, _)| !holds).map(|(_, text)| format!("AS2: {text}"))
}
