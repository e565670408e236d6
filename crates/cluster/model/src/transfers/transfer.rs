//! The transfer log: one row per received file, recording everything that was done with it.

use serde::{Deserialize, Serialize};

use super::NameScope;
use super::status::TransferNotes;
use crate::correction::Correction;
use crate::files::ArrivalNotes;
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId, WorkerId};
use crate::names::{AccountName, FilePath};
use crate::protocol::Protocol;
use crate::sparse::Sparse;
use crate::step_report::{StepReport, StepResult};

/// A transfer's state, in standard file-transfer terminology.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TransferState {
    #[serde(rename = "In progress")]
    InProgress,
    Processed,
    /// A scheduled run failed without a file.
    Failed,
    /// The file arrived, but its processing failed.
    #[serde(rename = "Failed subtransmission")]
    FailedSubtransmission,
    Paused,
    /// A step has stopped the file until a person releases or rejects it.
    Held,
}

impl TransferState {
    pub const ALL: [Self; 6] =
        [Self::InProgress, Self::Processed, Self::Failed, Self::FailedSubtransmission, Self::Paused, Self::Held];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::InProgress => "In progress",
            Self::Processed => "Processed",
            Self::Failed => "Failed",
            Self::FailedSubtransmission => "Failed subtransmission",
            Self::Paused => "Paused",
            Self::Held => "Held",
        }
    }
}

/// A row of the transfer log. `ended_ms`, `state`, `event` and `failure` describe the file's own route; users see [`Transfer::standing`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    pub id: TransferId,
    pub account: AccountName,
    pub path: FilePath,
    pub protocol: Protocol,
    /// The client's address.
    pub remote: String,
    pub length: u64,
    pub sha256: Sha256,
    pub blob: BlobId,
    /// The node that received the file.
    pub node: NodeId,
    /// Nodes that had a synced copy when the upload was acknowledged.
    pub replicas: Vec<NodeId>,
    pub started_ms: u64,
    pub stored_ms: u64,
    pub ended_ms: Option<u64>,
    pub state: TransferState,
    /// The follow-up event; `None` if there is no route.
    pub event: Option<EventId>,
    /// The node and worker that finished the transfer.
    pub worker: Option<(NodeId, WorkerId)>,
    /// Step reports in log order. After many retries, only the most recent are kept.
    pub steps: Vec<StepReport>,
    /// Why the transfer failed, if it did.
    pub failure: Option<String>,
    pub notes: Sparse<TransferNotes>,
    pub arrival: Sparse<ArrivalNotes>,
    pub holds: Vec<crate::Hold>,
}

const _: () = assert!(size_of::<Transfer>() <= 320);

impl Transfer {
    /// The number of step reports that a row keeps.
    pub const STEPS_MAX: usize = 64;

    /// Whether a scanner has checked the file and not rejected it.
    pub fn is_scanned(&self) -> bool {
        self.steps.iter().any(|report| report.kind == "scan" && matches!(report.result, StepResult::Succeeded { .. }))
    }

    /// The transfer's file, in the form used to select a route.
    pub fn route_input(&self) -> crate::RouteInput<'_> {
        let path = self.sent_as();
        let Self { length, protocol, remote, stored_ms, .. } = self;
        crate::RouteInput { path, length: *length, protocol: *protocol, remote, properties: &None, at_ms: *stored_ms }
    }
}

pub(crate) fn redate_transfer(row: &mut Transfer, by: Correction) {
    let steps = row.steps.iter_mut().map(|report| &mut report.started_ms);
    let times = [&mut row.started_ms, &mut row.stored_ms].into_iter().chain(&mut row.ended_ms).chain(steps);
    times.for_each(|at_ms| by.redate(at_ms));
    row.arrival.change(|notes| notes.receivers.iter_mut().for_each(|receiver| by.redate(&mut receiver.at_ms)));
    row.holds.iter_mut().for_each(|hold| hold.redate(by));
    row.notes.change(|notes| {
        notes.runs.iter_mut().for_each(|run| by.redate(&mut run.since_ms));
        notes.facts.iter_mut().for_each(|fact| fact.redate(by));
        for name in &mut notes.names {
            if let NameScope::Site { sent_ms: Some(at_ms), .. } = &mut name.place {
                by.redate(at_ms);
            }
        }
    });
}
