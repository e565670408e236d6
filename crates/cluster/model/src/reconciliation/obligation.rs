//! One file at one destination: the unit that a reconciliation counts.

use super::addressee::Addressee;
use super::fact::{Affected, ClosureKind, Decider, Occasion, WorkStatus};
use crate::ids::{EventId, TransferId};
use crate::names::AccountName;

#[derive(Clone, PartialEq)]
pub(super) struct Obligation<'a> {
    pub(super) destination: &'a Addressee,
    /// The run and the step that have taken it on.
    pub(super) work: Option<(EventId, u32)>,
    /// The run's account, unless that is the transfer's.
    pub(super) account: Option<&'a AccountName>,
    pub(super) occasion: Occasion,
    /// `None` for a delivery that nothing had asked for.
    pub(super) opened_ms: Option<u64>,
    pub(super) is_requested_again: bool,
    /// The file, or a part of it, was waiting when the run took it on.
    pub(super) was_awaited: bool,
    pub(super) decider: Option<&'a Decider>,
    /// The reason why the work has stopped, and since when.
    pub(super) status: Option<(u64, &'a WorkStatus)>,
    pub(super) is_doubted: bool,
    pub(super) has_arrival: bool,
    /// A receipt has refused a copy that a person had confirmed.
    pub(super) is_refused: bool,
    pub(super) is_repetition: bool,
    /// The step follows `on-failure`.
    pub(super) is_fallback: bool,
    /// The obligation only keeps the file open while a second route checks it.
    pub(super) is_recheck: bool,
    /// The destination is an account, and the end is that of its own work on the file.
    pub(super) is_handed_on: bool,
    pub(super) twin: Option<TransferId>,
    pub(super) end: Option<(u64, Discharge<'a>)>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Discharge<'a> {
    Delivered,
    Ended(ClosureKind, &'a str),
    /// The run has succeeded, but no delivery is on record.
    Missing,
    /// See [`Obligation::is_refused`].
    Refused,
    /// The row had no room for the outcome.
    Unrecorded,
}

impl<'a> Obligation<'a> {
    pub(super) fn new(destination: &'a Addressee, opened_ms: Option<u64>) -> Self {
        Self {
            destination,
            work: None,
            account: None,
            occasion: Occasion::Arrival,
            opened_ms,
            is_requested_again: false,
            was_awaited: false,
            decider: None,
            status: None,
            is_doubted: false,
            has_arrival: false,
            is_refused: false,
            is_repetition: false,
            is_fallback: false,
            is_recheck: false,
            is_handed_on: false,
            twin: None,
            end: None,
        }
    }

    pub(super) fn run(&self) -> Option<EventId> {
        self.work.map(|(run, _)| run)
    }

    pub(super) fn is_open(&self) -> bool {
        self.end.is_none()
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.is_open() && self.work.is_none()
    }

    /// Whether a failure step has delivered some parts of the file, and still owes others.
    pub(super) fn is_partial_fallback(&self) -> bool {
        self.is_open() && self.is_fallback && self.has_arrival
    }

    pub(super) fn is_delivered(&self) -> bool {
        matches!(self.end, Some((_, Discharge::Delivered)))
    }

    pub(super) fn is_void(&self) -> bool {
        matches!(self.end, Some((_, Discharge::Ended(ClosureKind::Void, _))))
    }

    pub(super) fn is_given_up(&self) -> bool {
        matches!(self.end, Some((_, Discharge::Ended(ClosureKind::Discarded | ClosureKind::Cancelled, _))))
    }

    pub(super) fn is_among(&self, affected: &Affected) -> bool {
        self.is_named_by(affected) && self.is_open()
    }

    pub(super) fn is_named_by(&self, affected: &Affected) -> bool {
        match affected {
            Affected::Waiting => self.work.is_none(),
            Affected::RunAndWaiting(run) => self.run().is_none_or(|own| own == *run),
            Affected::Run(run) => self.run() == Some(*run),
            Affected::Steps { run, first, last, destination } => {
                self.work.is_some_and(|(own, step)| own == *run && (*first..=*last).contains(&step))
                    && destination.as_ref().is_none_or(|one| one == self.destination)
            }
            Affected::All => true,
        }
    }

    /// Leaves the delivery to a later run.
    pub(super) fn detach(&mut self) {
        self.work = None;
        self.status = None;
        self.has_arrival = false;
        self.is_refused = false;
    }

    /// A decision with a comment outranks the retries that follow it.
    pub(super) fn credit(&mut self, by: Option<&'a Decider>) {
        let has_comment = self.decider.is_some_and(|known| !known.comment.is_empty());
        self.decider = by.filter(|by| !has_comment || !by.comment.is_empty()).or(self.decider);
    }
}
