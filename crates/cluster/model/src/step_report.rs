//! The report of a step, which events, transfers, the feed and the history all store.

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, WorkerId};

/// One run of one step.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StepReport {
    pub step: u32,
    pub kind: String,
    pub attempt: u32,
    pub node: NodeId,
    pub worker: WorkerId,
    pub started_ms: u64,
    pub duration_us: u64,
    pub result: StepResult,
}

/// The outcome of a step.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum StepResult {
    Succeeded { detail: String },
    Failed { message: String },
}
