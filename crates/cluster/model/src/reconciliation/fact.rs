//! The facts of a transfer. They are only appended, so a past period keeps its figures.
//!
//! All types here are stored by position: variants are only added, at the end.

use serde::{Deserialize, Serialize};

use super::addressee::Addressee;
use super::equation::SumKey;
use crate::ids::{EventId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::step_report::StepReport;
use crate::text::shortened_to;
use crate::transfers::DeliveryId;

const REASON_BYTES_MAX: usize = 600;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Fact {
    pub(crate) at_ms: u64,
    pub(super) by: Option<Box<Decider>>,
    pub(super) kind: FactKind,
}

/// The person whose command has caused a fact.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Decider {
    pub by: String,
    /// The second administrator, under four eyes.
    pub approved_by: Option<String>,
    pub comment: String,
}

/// The details are boxed, because every row of the transfer log has several facts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum FactKind {
    /// The first fact, unless the row is older than the feature.
    Received,
    Owed(Box<DeliveryPlan>),
    Arrived(Box<Handover>),
    /// Nobody knows whether the file has arrived.
    Doubted(Box<Handover>),
    /// A person or the site has answered that the file has not arrived.
    Denied(Box<DeliveryId>),
    Status(Box<WorkStatus>),
    Ended(Box<Closure>),
    Read(Box<KeptValues>),
    /// A step has made several files of this one, which schedules may take one by one.
    Split,
    /// The row was full, and lacks its facts up to this time.
    Truncated {
        until_ms: u64,
    },
    SideFile(Box<SideDelivery>),
    HoldMail(Box<HoldMail>),
    TwinRefused(Box<RefusedTwin>),
    /// The readers of a shared folder can take the file.
    Readable,
    /// The sender has moved or copied a file that was at rest into a shared folder, from which a run of the owner takes it.
    LeftToOwner,
    /// The owner of a shared folder has downloaded all that seemed lost or still open.
    Downloaded,
    Part(PartNews),
    Contested(Box<Contest>),
    /// A link has ended before its recipient downloaded the file.
    LinkUnused,
    Onward(Box<crate::outcomes::OnwardWork>),
    /// The download through a link that had ended is on record after all.
    LinkUsed,
    Trigger(Box<super::triggers::OwedTrigger>),
    FailureStepsKept(Box<super::failure_steps::KeptFailureSteps>),
    /// The delivery repeats nothing but a copy through another site, which may have led to another folder.
    FollowsOtherSite(Box<DeliveryId>),
}

/// A change among the parts of an archive that later runs take one by one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum PartNews {
    /// A part has gone before a run took it.
    Lost,
    /// All that was lost, be it a part or the whole file, has been selected or downloaded after all.
    Found,
    /// A run has ended, and has left a part for a later one.
    Left,
}

/// A delivery on which both the old and the new cluster have worked.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Contest {
    pub(super) kind: ContestKind,
    /// The new cluster's run, and its last attempt.
    pub(crate) run: EventId,
    pub(crate) id: DeliveryId,
    pub(crate) destination: Addressee,
}

/// The old cluster's share in the conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum ContestKind {
    Sent,
    Refused,
    /// The old cluster was lost during an attempt, and the new one has ended the delivery without asking.
    Interrupted,
}

/// A twin that the file seemed to repeat, until a late receipt refused it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct RefusedTwin {
    /// The run that has delivered the file itself.
    pub(super) run: EventId,
    pub(super) twin: TransferId,
    pub(super) destination: Addressee,
}

/// The result of a step that tells people of a hold or an unknown outcome.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct HoldMail {
    /// The run that has stopped.
    pub(super) run: EventId,
    pub(super) report: StepReport,
}

/// A trigger file or an answer that has arrived.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct SideDelivery {
    /// `None` for an answer, which belongs to the transfer's own account.
    pub(super) run: Option<EventId>,
    pub(super) id: DeliveryId,
    pub(super) destination: Addressee,
    pub(super) name: FilePath,
    pub(super) sha256: Sha256,
}

/// The deliveries that a run takes on.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct DeliveryPlan {
    pub(super) run: EventId,
    /// The run's account, unless that is the transfer's.
    pub(super) account: Option<AccountName>,
    pub(super) occasion: Occasion,
    /// Each destination with the index of its step.
    pub(super) steps: Vec<(u32, Addressee)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Occasion {
    Arrival,
    Resubmission,
    Selection,
    Resend,
    /// The run begins again, with other steps.
    Restart,
    /// The run continues with the current version of its route.
    NewRoute,
    Failure,
}

/// One file, or one part of it, at a destination.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Handover {
    pub(super) run: EventId,
    pub(super) id: DeliveryId,
    pub(super) destination: Addressee,
    pub(super) name: Option<FilePath>,
    pub(super) sha256: Sha256,
    /// The number of the step's files that belong to the transfer.
    pub(super) parts: u32,
    /// A digest of a guarded file's part, or else of the path in the run. That of a webhook includes its URL.
    pub(super) source: u64,
    /// A twin that the destination had already got. The file itself stands for another of its forms or parts.
    pub(super) twin: Option<TransferId>,
    /// The step follows `on-failure`.
    pub(super) is_fallback: bool,
    /// The fact may restate a known arrival: it comes from the end of an attempt, or from a person.
    pub(super) may_be_known: bool,
}

/// The open deliveries that a fact is about.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Affected {
    /// The deliveries that no run has taken on.
    Waiting,
    /// Those of the run, and the waiting ones.
    RunAndWaiting(EventId),
    Run(EventId),
    Steps {
        run: EventId,
        first: u32,
        last: u32,
        destination: Option<Addressee>,
    },
    All,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct WorkStatus {
    pub(super) affected: Affected,
    pub(super) phase: WorkPhase,
    pub(super) reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum WorkPhase {
    Resumed,
    Waiting,
    Held,
    Failed,
    /// The delivery waits for its next attempt.
    Retrying,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Closure {
    pub(super) affected: Affected,
    pub(super) kind: ClosureKind,
    pub(super) reason: String,
    /// The destinations of later runs that are set up to select the file. These stay open, or become so.
    pub(super) awaited: Vec<Addressee>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum ClosureKind {
    Completed,
    /// The run has had the whole file to the end, so each of its sites must have got it.
    CompletedWithFile,
    /// The delivery was never needed, or another transfer or run answers for it.
    Void,
    Rejected,
    Withdrawn,
    Replaced,
    Discarded,
    Cancelled,
    Deleted,
    Skipped,
}

/// The result of a `read` step. A later one replaces the values and sums of the same names.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct KeptValues {
    /// The run's account, unless that is the transfer's.
    pub(super) account: Option<AccountName>,
    pub(super) values: Vec<(String, String)>,
    /// Each amount in its plain form.
    pub(super) sums: Vec<(SumKey, String)>,
}

impl FactKind {
    pub(super) fn ended(affected: Affected, kind: ClosureKind, reason: &str, awaited: Vec<Addressee>) -> Self {
        Self::Ended(Box::new(Closure { affected, kind, reason: bounded(reason), awaited }))
    }

    pub(super) fn status(affected: Affected, phase: WorkPhase, reason: &str) -> Self {
        Self::Status(Box::new(WorkStatus { affected, phase, reason: bounded(reason) }))
    }
}

impl Affected {
    pub(super) fn run(&self) -> Option<EventId> {
        match self {
            Self::RunAndWaiting(run) | Self::Run(run) | Self::Steps { run, .. } => Some(*run),
            Self::Waiting | Self::All => None,
        }
    }
}

impl ClosureKind {
    pub(super) fn is_completion(self) -> bool {
        matches!(self, Self::Completed | Self::CompletedWithFile)
    }
}

pub(super) fn bounded(text: &str) -> String {
    shortened_to(text.trim().replace(char::is_control, " "), REASON_BYTES_MAX)
}
