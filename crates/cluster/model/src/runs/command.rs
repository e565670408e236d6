//! The commands that concern runs of routes, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::changes::change_run;
use super::publish_step::publish_file;
use crate::{AccountName, EventId, FilePath, NodeId, Outcome, Rejection, RunChange, SessionId, State};

/// A command that concerns runs of routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum RunCommand {
    PublishFile(PublishFile),
    ChangeRun(ChangeRun),
}

impl RunCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::PublishFile(command) => publish_file(state, command),
            Self::ChangeRun(command) => change_run(state, command),
        }
    }
}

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
