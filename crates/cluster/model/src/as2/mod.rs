//! AS2 messages and their receipts.
//!
//! | file | subject |
//! |---|---|
//! | `command` | the commands |
//! | `inbox`, `receiving` | received messages, and our receipts |
//! | `outbox`, `sending` | sent messages, and the partners' receipts |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod command;
mod inbox;
mod outbox;
mod receiving;
mod sending;
pub(crate) mod snapshot;

use crate::history::{self, As2Detail};
use crate::ids::TransferId;
use crate::state::State;

use crate::correction::Correction;
pub use command::As2Command;
use inbox::As2Inbox;
pub(crate) use inbox::inbox_violation;
pub use inbox::{As2Arrival, As2Message, As2Receipt, As2ReceiptDelivery, StoreAs2Message};
use outbox::As2Outbox;
pub(crate) use outbox::outbox_violation;
pub use outbox::{As2Answer, As2Change, As2Dispatch, As2Envelope, As2Next, As2Result, As2Sealed, As2Wait};
pub(crate) use receiving::{REMOVED_PER_TICK, trim_inbox};
pub(crate) use sending::{
    change_dispatch, close_dispatches, forget_dispatches, name_delivery_in_doubt, rerun_for_receipt, trim_outbox,
};

/// The AS2 messages that were received and sent.
#[derive(Clone, Default)]
pub struct As2 {
    inbox: As2Inbox,
    outbox: As2Outbox,
}

impl As2 {
    pub(crate) fn inbox(&self) -> &As2Inbox {
        &self.inbox
    }

    pub(crate) fn outbox(&self) -> &As2Outbox {
        &self.outbox
    }

    pub(crate) fn redate_inbox(&mut self, by: Correction) {
        self.inbox.messages.change_all(|row| by.redate(&mut row.received_ms));
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.outbox.messages.change_all(|row| row.wait.iter_mut().for_each(|wait| by.shift(&mut wait.until_ms)));
    }
}

/// Copies the messages of a transfer that is about to leave the log to the history.
pub(crate) fn keep_messages(state: &mut State, transfer: TransferId) {
    if !state.history.is_begun() {
        return;
    }
    let received = state.as2.arrival(transfer).cloned().map(As2Detail::Arrival);
    let sent = state.as2.dispatches(transfer).map(|(id, row)| As2Detail::Dispatch(id, Box::new(row.clone())));
    for detail in received.into_iter().chain(sent).collect::<Vec<_>>() {
        history::keep_as2(state, transfer, detail);
    }
}
