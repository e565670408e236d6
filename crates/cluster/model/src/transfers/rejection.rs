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
}
