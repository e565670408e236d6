//! The fields of the larger commands that route steps propose.

use serde::{Deserialize, Serialize};

use crate::ids::{EventId, NodeId, SessionId};
use crate::names::{AccountName, FilePath};
use crate::runs::RunChange;

/// The `publish` step of a leased event, which makes the file visible in `target_account` as well.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishFile {
    pub event: EventId,
    pub attempt: u32,
    pub node: NodeId,
    pub session: SessionId,
    pub target_account: AccountName,
    pub target_path: FilePath,
    pub now_ms: u64,
}

/// Changes files or records progress for a step of a leased event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRun {
    pub event: EventId,
    pub attempt: u32,
    pub node: NodeId,
    pub session: SessionId,
    pub step: u32,
    pub change: RunChange,
    pub now_ms: u64,
}
