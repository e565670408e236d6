//! The transfer log: one row per received file, recording everything that was done with it.

use serde::{Deserialize, Serialize};

use super::status::TransferNotes;
use crate::files::ArrivalNotes;
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId, WorkerId};
use crate::names::{AccountName, FilePath};
use crate::queue::{StepReport, StepResult};
use crate::sparse::Sparse;

/// How a file arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    Https,
    Webdav,
    Sftp,
    Ftps,
    /// Without TLS. Accounts must allow it explicitly.
    Ftp,
    /// The cluster fetched the file from a site.
    Fetch,
    As2,
    /// A `publish` step has given the file to the account, and has started its route.
    Publish,
    /// The recipient of a link or of a file request, who has no login.
    Link,
    /// An administrator has put the file into the account.
    Admin,
    /// A schedule with `passes_on` has fetched the file from the old server.
    #[serde(rename = "pass-on")]
    PassOn,
}

impl Protocol {
    /// Whether the sender has no login of the account. Such a file needs no route, and takes only one that asks for its protocol.
    pub fn is_of_visitor(self) -> bool {
        matches!(self, Self::Link | Self::Admin | Self::PassOn)
    }

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Https => "https",
            Self::Webdav => "webdav",
            Self::Sftp => "sftp",
            Self::Ftps => "ftps",
            Self::Ftp => "ftp",
            Self::Fetch => "fetch",
            Self::As2 => "as2",
            Self::Publish => "publish",
            Self::Link => "link",
            Self::Admin => "admin",
            Self::PassOn => "pass-on",
        }
    }
}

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
        let (path, Self { length, protocol, remote, stored_ms, .. }) = (self.sent_as(), self);
        crate::RouteInput { path, length: *length, protocol: *protocol, remote, properties: &None, at_ms: *stored_ms }
    }
}
