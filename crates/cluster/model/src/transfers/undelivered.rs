//! Files that are stored, but that nothing will deliver. Their transfers have no open work, so their state alone looks like success.

use serde::{Deserialize, Serialize};

use super::notable::RESTORE_KIND;
use super::transfer::{Transfer, TransferState};
use super::waiting_rows::waiting_transfers;
use crate::ids::TransferId;
use crate::parameters::TemporaryNames;
use crate::state::State;
use crate::{legacy, routes};

/// Rows are in the order of the log, but have their times from the nodes that proposed them.
const CLOCKS_DIFFER_MS: u64 = 600_000;

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum UndeliveredKind {
    /// The account has routes, and none of them takes the file.
    NoRoute,
    /// The file waits for its sender to rename it.
    TemporaryName,
    /// A failed run was repeated with steps that leave out a delivery, a step has left nothing to deliver, or conditions have
    /// excluded every delivery.
    DeliverySkipped,
}

impl UndeliveredKind {
    pub const ALL: [Self; 3] = [Self::NoRoute, Self::TemporaryName, Self::DeliverySkipped];

    /// The name in JSON, metrics and the feed.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoRoute => "no-route",
            Self::TemporaryName => "temporary-name",
            Self::DeliverySkipped => "delivery-skipped",
        }
    }

    /// The text that people see in place of *Processed*.
    pub fn title(self) -> &'static str {
        match self {
            Self::NoRoute => "No route",
            Self::TemporaryName => "Temporary name",
            Self::DeliverySkipped => "Delivery skipped",
        }
    }
}

/// The stored reason why a transfer without open work has not delivered its file. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Undelivered {
    NoRoute {
        reason: String,
        /// The transfer counts as failed.
        fails: bool,
    },
    TemporaryName,
    /// The kinds of the delivering steps that were left out.
    DeliverySkipped(Vec<String>),
    /// A schedule, or the route of a trigger file, is going to select the file. Nothing is wrong.
    AwaitsRun {
        needs_trigger: bool,
    },
    /// A later transfer has added to the waiting file, and answers for all of it.
    ContinuedBy(TransferId),
    /// A step has turned the file into no file at all, before a step that delivers.
    NothingLeft,
    /// The file has met the condition of no step that delivers.
    ConditionsNotMet,
    /// A later version had reached the path that the file would have replaced.
    Outdated,
    /// A person has released a twin in its place.
    Replaced,
    /// The file has lost its name before its schedule has selected it.
    Gone,
    /// A scheduled run has ended over another of its files. The file may have had a route already, so a new name starts none.
    AwaitsNextRun,
    /// A recovery has stopped a link to the file, and no download is recorded.
    LinkSuspended,
    /// That link was not renewed.
    LinkWithdrawn,
    /// The contents were lost before the recipient of a link had downloaded them.
    LinkedFileLost,
    /// Like `Gone`, for a file whose records may lack a delivery.
    GoneInDoubt,
    /// Like `Replaced`, for a file whose records may lack a delivery.
    ReplacedInDoubt,
    /// A restore of late files has left out an uncollected publication, because the file was sent again.
    PublicationDropped,
    /// Like `Gone`, for some of the parts of an archive.
    PartGone,
}

/// Why a file is not delivered, as shown to users. Partners may read the reason, so it names no site, route or other account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotDelivered {
    pub kind: UndeliveredKind,
    pub reason: String,
}

impl Undelivered {
    fn kind(&self) -> Option<UndeliveredKind> {
        match self {
            Self::NoRoute { .. } => Some(UndeliveredKind::NoRoute),
            Self::TemporaryName => Some(UndeliveredKind::TemporaryName),
            Self::DeliverySkipped(_)
            | Self::NothingLeft
            | Self::ConditionsNotMet
            | Self::Outdated
            | Self::PublicationDropped
            | Self::LinkSuspended
            | Self::LinkWithdrawn
            | Self::LinkedFileLost
            | Self::Replaced
            | Self::ReplacedInDoubt
            | Self::GoneInDoubt
            | Self::PartGone
            | Self::Gone => Some(UndeliveredKind::DeliverySkipped),
            Self::AwaitsRun { .. } | Self::AwaitsNextRun | Self::ContinuedBy(_) => None,
        }
    }

    fn shown(&self) -> Option<NotDelivered> {
        let reason = match self {
            Self::NoRoute { reason, .. } => reason.clone(),
            Self::TemporaryName => "the file has a temporary name, and waits for its sender to rename it".to_owned(),
            Self::DeliverySkipped(kinds) => {
                format!("after a failure, the run was repeated without its {} step", kinds.join(" and "))
            }
            Self::NothingLeft => "a step has found nothing to deliver in the file, as in an empty archive".to_owned(),
            Self::Replaced => "the file was withdrawn in favour of a later copy".to_owned(),
            Self::ReplacedInDoubt => "a later copy has taken the place of the file, with no delivery on record; \
                the records are incomplete, so the receiver may have both"
                .to_owned(),
            Self::Gone => "the file was moved, overwritten or deleted before its delivery".to_owned(),
            Self::PartGone => "a part of the file was overwritten, moved or deleted before a schedule took it; \
                the other parts are not affected, so do not send the whole file again"
                .to_owned(),
            Self::GoneInDoubt => "the file was overwritten or deleted with no delivery on record; \
                the records are incomplete, so ask the receiver before sending it again"
                .to_owned(),
            Self::LinkSuspended => "a recovery has suspended a link to the file, with no download on record; \
                an administrator can renew the link, and other deliveries are not affected"
                .to_owned(),
            Self::LinkWithdrawn => {
                "a link to the file was cancelled after a recovery, with no download on record".to_owned()
            }
            Self::LinkedFileLost => "the contents were lost, with no download through their link on record".to_owned(),
            Self::PublicationDropped => {
                "a published copy with no download on record was not restored after a recovery; \
                the file was sent again, and that transfer has to publish it"
                    .to_owned()
            }
            Self::Outdated => "a later version of the file had already been delivered".to_owned(),
            Self::ConditionsNotMet => "the file meets none of the conditions for a delivery".to_owned(),
            Self::AwaitsRun { .. } | Self::AwaitsNextRun | Self::ContinuedBy(_) => return None,
        };
        Some(NotDelivered { kind: self.kind()?, reason })
    }
}

impl Transfer {
    pub(crate) fn mark(&self) -> Option<&Undelivered> {
        self.arrival.undelivered.as_ref()
    }

    pub(crate) fn marked_as(&self) -> Option<UndeliveredKind> {
        self.mark().and_then(Undelivered::kind)
    }

    pub(crate) fn set_mark(&mut self, mark: Option<Undelivered>) {
        if self.mark() != mark.as_ref() {
            self.arrival.change(|notes| notes.undelivered = mark);
        }
    }

    /// Why the file is not delivered, judged by the row alone, as in the feed. [`State::undelivered`] also covers rows of earlier releases.
    pub fn undelivered(&self) -> Option<NotDelivered> {
        self.mark().and_then(Undelivered::shown)
    }

    /// The reason, if the file waits for a run that is set up to select it.
    pub fn awaited_run(&self) -> Option<&'static str> {
        match self.mark()? {
            Undelivered::AwaitsRun { needs_trigger: true } => Some("the file waits for the file that starts its route"),
            Undelivered::AwaitsRun { needs_trigger: false } => Some("the file waits for a schedule"),
            Undelivered::AwaitsNextRun => Some("the file waits for the next run of its schedule"),
            _ => None,
        }
    }

    /// Like [`Self::awaited_run`], but includes a file that its own route has only checked or moved.
    pub fn awaits_run(&self) -> bool {
        self.awaits_first_delivery()
            || (self.mark().is_none()
                && (self.waits_after_copies()
                    || self.is_in_later_run()
                    || self.open_handovers().any(|work| work.successor.is_none()))
                && self.standing().state == super::TransferState::Processed)
    }

    /// Like [`Self::awaits_run`], if nothing of the file has left.
    pub(crate) fn awaits_first_delivery(&self) -> bool {
        match self.mark() {
            Some(_) => self.awaited_run().is_some(),
            None => self.is_left_to_later_run() && self.standing().state == super::TransferState::Processed,
        }
    }

    /// Whether the file has a temporary name that nobody is going to change.
    pub fn is_helper_file(&self) -> bool {
        TemporaryNames::HELPERS.contain(self.path.file_name())
    }

    /// Whether the file waits for another file of its sender.
    pub fn awaits_trigger(&self) -> bool {
        self.mark() == Some(&Undelivered::AwaitsRun { needs_trigger: true })
    }

    /// The transfer that has added to the file before anything took it.
    pub fn continued_by(&self) -> Option<TransferId> {
        if let Undelivered::ContinuedBy(next) = self.mark()? { Some(*next) } else { None }
    }
}

impl State {
    /// A row of the transfer log, or one that has left the log while its file still waits.
    pub fn transfer(&self, id: TransferId) -> Option<&Transfer> {
        self.transfers.get(&id).or_else(|| self.contents.waiting().rows().get(&id))
    }

    /// Why a file is not delivered. `None` also for the files of a mailbox, which is an account without routes.
    pub fn undelivered(&self, row: &Transfer) -> Option<NotDelivered> {
        match undelivered_kinds(self)(row)? {
            kind @ UndeliveredKind::TemporaryName if !self.has_live_contents(row.blob) => Some(NotDelivered {
                kind,
                reason: "the file was replaced or deleted under its temporary name".to_owned(),
            }),
            UndeliveredKind::TemporaryName => Undelivered::TemporaryName.shown(),
            kind => {
                row.undelivered().or_else(|| Some(NotDelivered { kind, reason: routes::why_never_routed(self, row)? }))
            }
        }
    }
}

/// Returns a function that tells whether and how a file is not delivered, and is cheap enough for a scan of the log.
///
/// Rows from before the upgrade to release 0.10 have no marks. If nothing has worked on such a file, today's settings decide.
pub fn undelivered_kinds(state: &State) -> impl Fn(&Transfer) -> Option<UndeliveredKind> {
    let names = crate::parameters::temporary_names(state);
    let marked_since_ms = legacy::marks_since_ms(state);
    move |row: &Transfer| {
        let is_untouched = row.event.is_none()
            && row.state == TransferState::Processed
            && row.steps.iter().all(|report| report.kind == RESTORE_KIND);
        if row.mark().is_some() || !is_untouched {
            row.marked_as()
        } else if names.contain(row.path.file_name()) {
            Some(UndeliveredKind::TemporaryName)
        } else {
            let is_unrouted = row.stored_ms < marked_since_ms && routes::why_never_routed(state, row).is_some();
            is_unrouted.then_some(UndeliveredKind::NoRoute)
        }
    }
}

/// Like [`Transfer::awaited_run`], with another reason if the file is gone.
pub fn awaited_run(state: &State, row: &Transfer) -> Option<&'static str> {
    if state.has_lost_schedule(row) {
        return Some(
            "the file was moved, or the schedule or route that was going to take it has been changed or removed",
        );
    }
    // Steps may have replaced the contents of such a file.
    if row.mark().is_none() {
        return row.awaits_run().then(|| {
            if row.is_in_later_run() {
                "a run has selected the file, and has yet to deliver it"
            } else {
                "the file has passed its route, and waits for a schedule or a trigger file"
            }
        });
    }
    let reason = row.awaited_run()?;
    Some(if state.has_live_contents(row.blob) {
        reason
    } else {
        "the file was replaced or deleted before a run took it"
    })
}

/// The stored files that wait for a route or for their final name, roughly newest first. Of the transfer log, only the marked
/// rows are read, and those from before the upgrade to release 0.10.
///
/// The helper files of Office and macOS are left out, because nobody is going to rename them. So are quarantined files.
pub fn waiting_files(state: &State) -> impl Iterator<Item = (&Transfer, UndeliveredKind)> {
    let kind_of = undelivered_kinds(state);
    let unmarked_until_ms = legacy::marks_since_ms(state).saturating_add(CLOCKS_DIFFER_MS);
    let early = state.transfers.values().take_while(|row| row.stored_ms < unmarked_until_ms);
    let first_marked = TransferId(early.last().map_or(0, |row| row.id.0 + 1));
    let marked = state.transfers.possibly_waiting().rev().take_while(move |row| row.id >= first_marked);
    let early = state.transfers.range(..first_marked).rev().map(|(_, row)| row);
    let rows = marked.chain(early).chain(waiting_transfers(state).values().rev());
    rows.filter_map(move |row| Some((row, kind_of(row)?))).filter(|(row, kind)| {
        *kind != UndeliveredKind::DeliverySkipped
            && state.has_live_contents(row.blob)
            && !state.files.quarantine().contains(&row.blob)
            && !TemporaryNames::HELPERS.contain(row.path.file_name())
    })
}
