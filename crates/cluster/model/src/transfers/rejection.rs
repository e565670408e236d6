//! The rejections that concern transfers.

use serde::{Deserialize, Serialize};

use crate::TransferId;

/// A rejection that concerns transfers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TransferRejection {
    #[error("there is no transfer {transfer}")]
    NoSuchTransfer { transfer: TransferId },
    #[error("the contents of transfer {transfer} are gone: the file was removed or replaced")]
    ContentsGone { transfer: TransferId },
    #[error("there is no archived file {number}")]
    NoSuchArchivedFile { number: u64 },
    #[error(
        "only files that transfer {transfer} has sent to one destination with the same settings can be sent again together: choose one sent file"
    )]
    NotOneDelivery { transfer: TransferId },
    #[error("event {event} is already sending the file there again: wait for it, retry it or discard it")]
    ResendUnderWay { event: crate::EventId },
    #[error("the stopped parts or copies of file {transfer} could be delivered beside the new ones: {remedy}")]
    StoppedCopiesRemain { transfer: TransferId, remedy: String },
    #[error(
        "transfer {transfer} has been readable in a shared folder, and its route would put another copy there before its checks: \
         put that step after the last `guard`, `hold` or `fail`; `transfer resubmit --to SITE` repeats only an earlier delivery to a site"
    )]
    SharedBeforeChecks { transfer: TransferId },
}
