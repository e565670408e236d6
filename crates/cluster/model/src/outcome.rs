//! The results of commands: outcomes and rejections.

use serde::{Deserialize, Serialize};

use crate::ids::{EventId, NodeId, TransferId};
use crate::names::FilePath;
use crate::{
    AdministratorRejection, AuditRejection, ConfigurationRejection, ContentRejection, EncryptionRejection,
    ExpectationRejection, FileRejection, HandedOver, IntegrationRejection, MemberRejection, ParameterRejection,
    PartnerRejection, QueueBytesFull, QueueFull, QueueRejection, RecoveryRejection, RouteRejection, RunRejection,
    TooFewReplicas, TooFewZones, TransferRejection, TrustRejection, UploadRejection,
};

/// The result of a command that took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done,
    /// The new version of a versioned row.
    Version(u64),
    MemberAdmitted {
        node: NodeId,
        /// Whether the node was already a member (a repeated join).
        again: bool,
    },
    /// A file was stored or renamed. Identifies the transfer that delivered it.
    FileStored {
        transfer: TransferId,
        event: Option<EventId>,
        /// Whether a file with that name was replaced.
        replaced: bool,
    },
    /// The leases granted, as event and attempt.
    Claimed {
        leases: Vec<(EventId, u32)>,
        /// More events are ready than this claim requested or was allowed to take.
        more: bool,
    },
    /// Lists the events whose lease was no longer valid. Their results were dropped.
    Completed {
        stale: Vec<EventId>,
    },
    /// One result per event, in order.
    Published(Vec<Publication>),
    /// The number of events that changed, and the events that did not.
    EventsChanged {
        changed: u64,
        refused: Vec<(EventId, Rejection)>,
    },
    /// The event that reprocesses a transfer, or the run of a schedule.
    Resubmitted {
        event: EventId,
    },
    /// A file or folder was moved or copied. Reports whether it replaced another.
    Placed {
        replaced: bool,
    },
    /// The name under which the receiver sees the file.
    PublishedAs {
        path: FilePath,
    },
    /// The command was not applied. It waits for a second administrator.
    AwaitsApproval {
        request: u64,
        needs_repeat: bool,
    },
    /// The changes that were not made, by their position in the command.
    LateFilesRestored {
        refused: Vec<(u32, Rejection)>,
    },
    /// A guest's code was wrong. The try has been counted, so this is no rejection.
    CodeRefused {
        tries_left: u32,
    },
    /// The [gate](crate::gate) is closed, so the worker must not deliver. Its attempt ends.
    Stopped {
        /// Why the step must try again later. `None` if the state of the event has changed instead.
        wait: Option<String>,
    },
}

/// The result of publishing one of an application's events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Publication {
    New(EventId),
    /// The event was already published under its idempotency key.
    Again(EventId),
    Refused(Rejection),
}

/// Why a command was rejected. A rejected command changes nothing. The table in `rejection_numbers` decides how each variant is written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(remote = "Self")]
pub enum Rejection {
    #[error("the cluster has not been created yet")]
    NoCluster,
    #[error("the version is {actual}, not {expected}: reload the item and repeat the change")]
    VersionConflict { expected: u64, actual: u64 },
    #[error("the existing file does not match the condition")]
    ConditionFailed,
    #[error("the nested command cannot be read, or may not be nested")]
    NestedCommand,
    /// Returned before the command reaches the log. `older` lists the members that cannot read it, with their versions.
    #[error("{feature} are new in {release}, and the upgrade to it is not finished: {}", how_to_finish(older))]
    FeatureNotActive { feature: String, release: String, older: Vec<String> },
    #[error("the cluster is still processing earlier changes to many files: try again later")]
    BacklogFull,
    /// Returned before the command reaches the log.
    #[error("the change contains a name or value that the nodes could not read back, so it was not recorded")]
    Unreadable,
    #[error("{0}")]
    Approval(crate::ApprovalRefusal),
    #[error("{0}")]
    Link(crate::links::LinkRefusal),
    #[serde(skip)]
    #[error(transparent)]
    Members(MemberRejection),
    #[serde(skip)]
    #[error(transparent)]
    Trust(TrustRejection),
    #[serde(skip)]
    #[error(transparent)]
    Parameters(ParameterRejection),
    #[serde(skip)]
    #[error(transparent)]
    Partners(PartnerRejection),
    #[serde(skip)]
    #[error(transparent)]
    Administrators(AdministratorRejection),
    #[serde(skip)]
    #[error(transparent)]
    Configuration(ConfigurationRejection),
    #[serde(skip)]
    #[error(transparent)]
    Files(FileRejection),
    #[serde(skip)]
    #[error(transparent)]
    Uploads(UploadRejection),
    #[serde(skip)]
    #[error(transparent)]
    Contents(ContentRejection),
    #[serde(skip)]
    #[error(transparent)]
    Encryption(EncryptionRejection),
    #[serde(skip)]
    #[error(transparent)]
    Queue(QueueRejection),
    #[serde(skip)]
    #[error(transparent)]
    Routes(RouteRejection),
    #[serde(skip)]
    #[error(transparent)]
    Runs(RunRejection),
    #[serde(skip)]
    #[error(transparent)]
    Integrations(IntegrationRejection),
    #[serde(skip)]
    #[error(transparent)]
    Transfers(TransferRejection),
    #[serde(skip)]
    #[error(transparent)]
    Audit(AuditRejection),
    #[serde(skip)]
    #[error(transparent)]
    Expectations(ExpectationRejection),
    #[serde(skip)]
    #[error(transparent)]
    Recovery(RecoveryRejection),
    #[serde(skip)]
    #[error(transparent)]
    Grants(crate::GrantRejection),
    #[serde(skip)]
    #[error(transparent)]
    Migration(crate::MigrationRejection),
}

fn how_to_finish(older: &[String]) -> String {
    match older {
        [] => "all nodes are upgraded, so finish it with 'flotilla upgrade finish'".to_owned(),
        older => format!("{}; upgrade, then 'flotilla upgrade finish'", older.join(", ")),
    }
}

impl Rejection {
    /// Whether the same command may succeed later without being changed.
    pub fn is_temporary(&self) -> bool {
        matches!(
            self,
            Self::Queue(QueueFull { .. } | QueueBytesFull { .. })
                | Self::Contents(TooFewReplicas { .. } | TooFewZones { .. })
                | Self::Members(HandedOver { .. })
                | Self::Routes(RouteRejection::RouteAwaitsClock { .. })
                | Self::BacklogFull
        )
    }
}

pub(crate) fn check_version(expected: Option<u64>, actual: u64) -> Result<(), Rejection> {
    match expected {
        Some(expected) if expected != actual => Err(Rejection::VersionConflict { expected, actual }),
        _ => Ok(()),
    }
}
