//! The commands that concern AS2 messages and receipts, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::receiving::{queue_as2_receipt, store_as2_message};
use super::sending::record_as2_receipt;
use crate::{
    AccountName, As2Answer, As2DispatchId, As2ReceiptDelivery, NodeId, Outcome, Rejection, State, StoreAs2Message,
};

/// A command that concerns AS2 messages and receipts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum As2Command {
    StoreAs2Message(Box<StoreAs2Message>),
    /// Queues the asynchronous receipt for a message that was refused or repeated.
    QueueAs2Receipt {
        account: AccountName,
        delivery: As2ReceiptDelivery,
        node: NodeId,
        now_ms: u64,
    },
    /// Records a verified asynchronous receipt. Rejected with `ConditionFailed` if the message is unknown.
    RecordAs2Receipt {
        id: As2DispatchId,
        answer: Box<As2Answer>,
    },
}

impl As2Command {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::StoreAs2Message(command) => store_as2_message(state, command),
            Self::QueueAs2Receipt { account, delivery, node, now_ms } => {
                queue_as2_receipt(state, account, delivery, *node, *now_ms)
            }
            Self::RecordAs2Receipt { id, answer } => record_as2_receipt(state, *id, answer),
        }
    }
}
