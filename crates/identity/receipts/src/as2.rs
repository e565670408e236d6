//! The AS2 messages of a transfer, and the receipts (MDNs) that are kept with them.

use std::collections::BTreeMap;

use flotilla_history::Coverage;
use flotilla_model::{As2Arrival, As2Detail, As2Dispatch, As2DispatchId, Protocol, Transfer, TransferId};
use serde::Serialize;

use crate::reader::Reader;
use crate::records::Records;

/// The name of the message that brought the file.
pub(crate) const ARRIVAL_NAME: &str = "in";

/// One AS2 message, and its receipt.
#[derive(Clone, Debug, Serialize)]
pub struct As2Exchange {
    /// Unique within the transfer: `in` for the message that brought the file, and `out-` with eight digits for a sent one.
    pub name: String,
    /// The name of the integration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partner: Option<String>,
    pub message_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    protection: Option<String>,
    /// The checksum that our receipt reports, or that the partner's receipt must report.
    #[serde(skip_serializing_if = "Option::is_none")]
    mic: Option<String>,
    /// The response to a sent message, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<String>,
    /// The receipt's headers and body, as a MIME file. `None` if none was requested, or none has arrived.
    #[serde(skip)]
    pub receipt: Option<Vec<u8>>,
}

impl As2Exchange {
    /// The name under which the receipt is saved.
    pub fn file_name(&self, transfer: u64) -> String {
        format!("transfer-{transfer}-{}.eml", self.name)
    }
}

/// Empty if there is no such transfer, or if the reader may not see it.
pub fn as2_exchanges(records: Records<'_>, transfer: u64, reader: &Reader) -> (Vec<As2Exchange>, Coverage) {
    match records.history.transfer(records.state, TransferId(transfer)) {
        (Some(row), _) if reader.sees_transfer(records.state, &row) => exchanges_of(records, &row, reader),
        (_, coverage) => (Vec::new(), coverage),
    }
}

pub(crate) fn exchanges_of(records: Records<'_>, row: &Transfer, reader: &Reader) -> (Vec<As2Exchange>, Coverage) {
    // A sent message's receipt names its recipient, who may be another partner.
    if row.protocol != Protocol::As2 && !reader.is_staff() {
        return Default::default();
    }
    let (recorded, coverage) = records.history.as2(records.state, row);
    let mut arrival = None;
    let mut dispatches = BTreeMap::new();
    for record in &recorded {
        match &record.detail {
            As2Detail::Arrival(one) => arrival = Some(one),
            As2Detail::Dispatch(id, one) => dispatches.extend([(*id, &**one)]),
        }
    }
    dispatches.extend(records.state.as2.dispatches(row.id));
    let arrival = records.state.as2.arrival(row.id).or(arrival).map(|arrival| received(arrival, reader));
    let dispatches = dispatches
        .into_iter()
        .filter(|(_, one)| reader.is_staff() && !reader.view(records.state).hides_run(row, one.delivery.event()));
    (arrival.into_iter().chain(dispatches.map(|(id, dispatch)| sent(id, dispatch))).collect(), coverage)
}

fn sent(id: As2DispatchId, dispatch: &As2Dispatch) -> As2Exchange {
    As2Exchange {
        name: format!("out-{:08x}", id.0 & 0xffff_ffff),
        partner: Some(dispatch.sealed.partner.to_string()),
        message_id: dispatch.sealed.message_id.clone(),
        protection: Some(dispatch.sealed.protection.clone()),
        mic: Some(dispatch.sealed.mic.clone()),
        result: dispatch.result_in_words(),
        receipt: dispatch.answer.as_ref().and_then(|answer| answer.document.clone()),
    }
}

fn received(arrival: &As2Arrival, reader: &Reader) -> As2Exchange {
    As2Exchange {
        name: ARRIVAL_NAME.to_owned(),
        partner: reader.is_staff().then(|| arrival.partner.to_string()),
        message_id: arrival.message_id.clone(),
        protection: Some(arrival.protection.clone()),
        mic: arrival.receipt.as_ref().map(|receipt| receipt.mic.clone()),
        result: None,
        receipt: arrival.receipt.as_ref().map(|receipt| receipt.document.clone().into_bytes()),
    }
}
