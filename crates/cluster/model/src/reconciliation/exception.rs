//! The files that a reconciliation lists: all that were not simply delivered once.

use super::addressee::Addressee;
use super::endings::CLEARED;
use super::fact::{ClosureKind, Decider, Occasion, WorkPhase};
use super::obligation::{Discharge, Obligation};
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::routes::NamedValues;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception {
    pub kind: ExceptionKind,
    pub transfer: TransferId,
    pub account: AccountName,
    pub path: FilePath,
    pub received_ms: u64,
    pub destination: Addressee,
    pub at_ms: u64,
    /// For staff. Partners never see it.
    pub reason: String,
    pub decided: Option<Decider>,
    /// The twin that the destination had already got.
    pub earlier: Option<TransferId>,
    /// Some destination has got the file, possibly by another delivery.
    pub has_arrived: bool,
    /// Only a part of the file has arrived at this destination, or that is an account which has not delivered what it got.
    pub is_partial: bool,
    pub values: NamedValues,
}

impl Exception {
    /// Whether a sender, who sees no destinations, would take this line for the end of a file that has in fact been delivered.
    pub fn misleads_sender(&self) -> bool {
        self.has_arrived && (ExceptionKind::Rejected..=ExceptionKind::Skipped).contains(&self.kind)
    }

    /// The line in a sender's report. A file with a missing part counts as failed, as in its answer.
    pub fn for_sender(&self) -> Option<Self> {
        match (self.misleads_sender(), self.is_partial) {
            (false, _) => Some(self.clone()),
            (true, true) => Some(Self { kind: ExceptionKind::Failed, ..self.clone() }),
            (true, false) => None,
        }
    }
}

/// Gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExceptionKind {
    /// A delivery that nothing had asked for, or a success without its delivery. The period does not balance.
    Unexplained,
    DeliveredAgain,
    OutcomeUnknown,
    Held,
    Failed,
    Open,
    Rejected,
    Withdrawn,
    Replaced,
    Discarded,
    Cancelled,
    Deleted,
    Skipped,
    /// A link has ended before its recipient downloaded the file.
    NotDownloaded,
    /// A person has answered an unknown outcome.
    Settled,
    /// The row lacks its facts.
    Unrecorded,
}

impl ExceptionKind {
    /// The name in JSON and CSV.
    pub fn name(self) -> &'static str {
        self.words().0
    }

    pub fn title(self) -> &'static str {
        self.words().1
    }

    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Unexplained => ("unexplained", "Unexplained"),
            Self::DeliveredAgain => ("delivered-again", "Delivered again"),
            Self::OutcomeUnknown => ("outcome-unknown", "Outcome unknown"),
            Self::Held => ("held", "Held"),
            Self::Failed => ("failed", "Failed"),
            Self::Open => ("open", "Open"),
            Self::Rejected => ("rejected", "Rejected"),
            Self::Withdrawn => ("withdrawn", "Withdrawn"),
            Self::Replaced => ("replaced", "Replaced"),
            Self::Discarded => ("discarded", "Discarded"),
            Self::Cancelled => ("cancelled", "Cancelled"),
            Self::Deleted => ("deleted", "Deleted or moved"),
            Self::Skipped => ("skipped", "Skipped"),
            Self::NotDownloaded => ("not-downloaded", "Not downloaded"),
            Self::Settled => ("settled", "Settled"),
            Self::Unrecorded => ("unrecorded", "Not recorded"),
        }
    }

    fn of_closure(kind: ClosureKind) -> Option<Self> {
        match kind {
            ClosureKind::Rejected => Some(Self::Rejected),
            ClosureKind::Withdrawn => Some(Self::Withdrawn),
            ClosureKind::Replaced => Some(Self::Replaced),
            ClosureKind::Discarded => Some(Self::Discarded),
            ClosureKind::Cancelled => Some(Self::Cancelled),
            ClosureKind::Deleted => Some(Self::Deleted),
            ClosureKind::Skipped => Some(Self::Skipped),
            ClosureKind::Completed | ClosureKind::CompletedWithFile | ClosureKind::Void => None,
        }
    }
}

impl Obligation<'_> {
    pub(super) fn exception_kind(&self) -> Option<ExceptionKind> {
        match self.end.map(|(_, discharge)| discharge) {
            _ if self.opened_ms.is_none() => Some(ExceptionKind::Unexplained),
            Some(Discharge::Missing) => Some(ExceptionKind::Unexplained),
            Some(Discharge::Delivered) => self.is_repetition.then_some(ExceptionKind::DeliveredAgain),
            Some(Discharge::Ended(..)) if self.is_repetition => Some(ExceptionKind::DeliveredAgain),
            // Giving up a delivery does not answer whether it has happened.
            Some(Discharge::Ended(..)) if self.is_doubted => Some(ExceptionKind::OutcomeUnknown),
            Some(Discharge::Ended(kind, _)) => ExceptionKind::of_closure(kind),
            // The receipt itself is listed.
            Some(Discharge::Refused) => None,
            Some(Discharge::Unrecorded) => Some(ExceptionKind::Unrecorded),
            None if self.is_doubted => Some(ExceptionKind::OutcomeUnknown),
            None => Some(match self.status.map(|(_, status)| status.phase) {
                Some(WorkPhase::Held) => ExceptionKind::Held,
                Some(WorkPhase::Failed) => ExceptionKind::Failed,
                _ => ExceptionKind::Open,
            }),
        }
    }

    pub(super) fn changed_ms(&self) -> u64 {
        let stopped_ms = self.status.map(|(at_ms, _)| at_ms);
        self.end.map(|(at_ms, _)| at_ms).or(stopped_ms).or(self.opened_ms).unwrap_or(0)
    }

    pub(super) fn reason(&self, twin: Option<TransferId>) -> String {
        let reason = match (self.end.map(|(_, discharge)| discharge), self.status) {
            (Some(Discharge::Delivered), _) => return self.reason_of_repetition(twin),
            (Some(Discharge::Missing), _) => "the run has succeeded, but no delivery is on record: ask the receiver",
            (Some(Discharge::Refused), _) => super::LATE_REFUSAL,
            (Some(Discharge::Unrecorded), _) => "the file's record is full",
            (Some(Discharge::Ended(_, "")), _) => "the run was ended before this delivery",
            (Some(Discharge::Ended(_, CLEARED)), _) => "a clean-up has taken the file before this delivery",
            (Some(Discharge::Ended(_, reason)), _) => reason,
            (None, Some((_, status))) => status.reason.as_str(),
            (None, None) if self.is_handed_on => "the receiving account has the file, and has yet to deliver it",
            (None, None) if self.work.is_some() => "the delivery is in progress, or waits for its next attempt",
            (None, None) => "the file waits for its route or its schedule",
        };
        let doubt = if self.is_doubted { "; the file may have arrived" } else { "" };
        let part = match (self.is_repetition, self.has_arrival) {
            (true, _) => "; a part of the file has arrived again",
            (false, true) => "; a part of the file has arrived",
            (false, false) => "",
        };
        format!("{reason}{doubt}{part}")
    }

    fn reason_of_repetition(&self, twin: Option<TransferId>) -> String {
        let reason = match (twin, self.occasion) {
            _ if self.opened_ms.is_none() => "no route and no person had asked for this delivery: tell the receiver",
            (Some(twin), _) => return format!("the file repeats transfer {twin}, which had been sent there"),
            _ if self.is_doubted => "an earlier attempt may have arrived too",
            (_, Occasion::Resend) => "the file was sent again from the archive",
            (_, Occasion::Resubmission) => "the file was resubmitted",
            (_, Occasion::Restart | Occasion::NewRoute) => "the run was repeated with other steps",
            (_, Occasion::Selection) => "the file was selected again, by another run or under another name",
            (_, Occasion::Arrival) => {
                "the file's route has delivered it again: after a new name or a failure, or in equal parts"
            }
            (_, Occasion::Failure) => "a step for failures has delivered the file again",
        };
        reason.to_owned()
    }
}
