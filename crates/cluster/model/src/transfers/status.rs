//! A file's overall state, derived from its own route, from other runs that have selected it, and from the quarantine.
//!
//! Lists, statistics, metrics, the feed and the database all read [`Transfer::standing`]. It depends only on the row, because feed entries
//! outlive their events.

use super::file_names::KnownName;
use super::transfer::{Transfer, TransferState};
use super::undelivered::Undelivered;
use crate::ids::EventId;
use crate::names::AccountName;
use crate::reconciliation::{LATE_REFUSAL, late_refusals};
use crate::sparse::sparse_fields;

/// The maximum number of other runs that one row records. Beyond this, the oldest finished run is dropped or, if none has finished, the
/// oldest run.
const OTHER_RUNS_MAX: usize = 32;

/// The work on a file beyond its own run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferNotes {
    pub(crate) runs: Vec<OtherRun>,
    pub(crate) names: Vec<KnownName>,
    /// The number of the transfer's files that are in quarantine.
    pub(crate) quarantined: u32,
    /// The row represents a failed scheduled run that had no file.
    pub(crate) is_run: bool,
    /// Since release 0.11. Oldest first.
    pub(crate) facts: Vec<crate::reconciliation::Fact>,
}

const _: () = assert!(size_of::<TransferNotes>() <= 80);

sparse_fields!(TransferNotes);

/// A run that has had a problem and is not the transfer's own run. Runs that succeed leave no such record, except for deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OtherRun {
    pub(crate) event: EventId,
    /// The account and kind of the event.
    pub(crate) route: (AccountName, String),
    pub(crate) state: TransferState,
    pub(crate) failure: Option<String>,
    pub(crate) since_ms: u64,
    /// The run has ended without processing the file completely. The record stays until a later run of the same route processes the file.
    pub(crate) is_over: bool,
    pub(crate) delivery: Option<Box<super::deliveries::DeliveryNotes>>,
}

/// The state of a transfer as shown to users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferStatus<'a> {
    pub state: TransferState,
    pub failure: Option<&'a str>,
    /// The event responsible for the state.
    pub event: Option<EventId>,
    pub ended_ms: Option<u64>,
}

impl TransferState {
    /// Whether the state counts as a failure. An unknown outcome counts, because it needs an operator.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::FailedSubtransmission | Self::Paused)
    }

    fn severity(self) -> u8 {
        match self {
            Self::Processed => 0,
            Self::InProgress => 1,
            Self::Failed | Self::FailedSubtransmission => 2,
            Self::Held => 3,
            Self::Paused => 4,
        }
    }
}

impl Transfer {
    /// The worst state of all work on the file.
    pub fn standing(&self) -> TransferStatus<'_> {
        let Self { state, event, ended_ms, .. } = *self;
        let mut worst = TransferStatus { state, failure: self.failure.as_deref(), event, ended_ms };
        if let (TransferState::Processed, Some(Undelivered::NoRoute { reason, fails: true })) = (state, self.mark()) {
            (worst.state, worst.failure) =
                (TransferState::FailedSubtransmission, worst.failure.or(Some(reason.as_str())));
        }
        let Some(notes) = self.notes.get() else { return worst };
        if state == TransferState::InProgress
            && let Some(at_ms) = notes.main_delivered_ms(event)
        {
            worst = TransferStatus { state: TransferState::Processed, failure: None, event, ended_ms: Some(at_ms) };
        }
        if notes.quarantined > 0 && !state.is_failure() {
            worst.state = TransferState::FailedSubtransmission;
            worst.failure = worst.failure.or(Some("the file is in the quarantine"));
        }
        let resubmission = event.filter(|_| state == TransferState::InProgress);
        for run in notes.runs.iter().filter(|run| !resubmission.is_some_and(|own| self.has_lifted_rejection(run, own)))
        {
            // At equal severity, a run that an operator can still retry takes precedence.
            if run.state.severity() + u8::from(!run.is_over) > worst.state.severity() && run.counts_beside(worst.state)
            {
                let is_dead = run.state == TransferState::FailedSubtransmission;
                worst = TransferStatus {
                    state: if is_dead && notes.is_run { TransferState::Failed } else { run.state },
                    failure: run.failure.as_deref(),
                    event: Some(run.event),
                    ended_ms: is_dead.then_some(run.since_ms),
                };
            }
        }
        if worst.state == TransferState::Processed && late_refusals(self).next().is_some() {
            worst.state = TransferState::FailedSubtransmission;
            worst.failure = Some(LATE_REFUSAL);
        }
        worst
    }

    /// Whether a rejection has ended the run, and the `resubmission` has followed it.
    pub(super) fn has_lifted_rejection(&self, run: &OtherRun, resubmission: EventId) -> bool {
        if !run.is_over || !run.state.is_failure() || run.event >= resubmission {
            return false;
        }
        // The run of a rejected repetition leaves a record without a failure.
        let is_repetition = |id: EventId| self.notes.runs.iter().any(|run| run.event == id && !run.state.is_failure());
        let holds = self.holds().iter().filter(|hold| !is_repetition(hold.event));
        let rejections = holds.filter_map(|hold| hold.decision.as_ref()).filter(|one| !one.is_release);
        let mut periods = rejections.filter_map(|one| Some(one.at_ms..=self.resubmitted_from(one.at_ms)?));
        periods.any(|period| period.contains(&run.since_ms))
    }

    /// Whether the row represents a failed scheduled run that had no file. Its path names the schedule, and it has no contents.
    pub fn is_run(&self) -> bool {
        self.notes.is_run
    }

    /// The name of the protocol, or `schedule` for a run without files.
    pub fn protocol_name(&self) -> &'static str {
        if self.is_run() { "schedule" } else { self.protocol.name() }
    }

    /// Ranks the accounts that have received the file by the worst state of their runs.
    pub fn severity_at(&self, account: &AccountName) -> u8 {
        let own = self.notes.runs.iter().filter(|run| run.route.0 == *account);
        let counted = own.filter(|run| run.counts_beside(TransferState::Processed));
        counted.map(|run| run.state.severity()).max().unwrap_or(0)
    }

    /// Other runs that have had a problem with the file and have not ended.
    pub(crate) fn open_runs(&self) -> impl Iterator<Item = EventId> {
        self.notes.runs.iter().filter(|run| !run.is_over).map(|run| run.event)
    }

    /// Whether the row may be evicted from a full log.
    pub(crate) fn is_finished(&self) -> bool {
        self.ended_ms.is_some() && self.open_runs().next().is_none()
    }
}

impl TransferNotes {
    pub(crate) fn set_run(&mut self, run: &OtherRun) {
        self.runs.retain(|other| other.event != run.event);
        self.supersede_by(run);
        if self.runs.len() >= OTHER_RUNS_MAX {
            let oldest = self.runs.iter().position(|other| other.is_over).unwrap_or(0);
            self.runs.remove(oldest);
        }
        self.runs.push(run.clone());
    }
}
