//! The files that a partner has sent, and what became of each, for the partner's page. The status refines the outcome of the receipt.

use std::ops::ControlFlow;

use flotilla_history::{Coverage, Hint, Query};
use flotilla_model::{
    AccountName, BlobId, FileFault, NameScope, Protocol, State, Transfer, TransferId, UndeliveredKind, configuration,
    runs,
};

use crate::history::was_passed_on;
use crate::reader::Reader;
use crate::records::Records;
use crate::statement::Outcome;
use crate::transfer::{is_partly_delivered, known_fault, outcome, whole};

/// The state of a file as far as its sender may know it. No variant names a site, a step or a guard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileStatus {
    /// The file is stored, and nothing is left to do.
    Received,
    /// A test file, or a file that an office program leaves behind.
    HelperFile,
    AwaitsFile,
    AwaitsSchedule,
    BeingChecked,
    InReview,
    Delivered,
    /// The file has arrived somewhere, but the rest of its work is delayed, has failed or was rejected.
    PartlyDelivered {
        /// Whether work remains that continues without an operator.
        is_open: bool,
    },
    Faulty(FileFault),
    /// No route takes the file. The text describes the files that would be taken, if that is known.
    NoRoute(Option<String>),
    TemporaryName,
    /// The file was replaced or deleted before anything took it.
    Withdrawn,
    Skipped,
    Retrying,
    Stopped,
    Unconfirmed,
}

impl FileStatus {
    pub(crate) fn of(state: &State, row: &Transfer, reader: &Reader) -> Self {
        let (outcome, reason) = outcome(state, row, reader);
        let row = whole(state, row);
        let undelivered = state.undelivered(row);
        let is_stored = state.has_live_contents(row.blob);
        let no_route = undelivered.as_ref().filter(|why| why.kind == UndeliveredKind::NoRoute);
        let no_route = no_route.filter(|why| reason.as_ref() == Some(&why.reason)).map(|why| {
            let mut beginnings = ["the route takes only ", "the routes take only "].into_iter();
            Self::NoRoute(beginnings.find_map(|beginning| why.reason.strip_prefix(beginning)).map(str::to_owned))
        });
        let is_unnamed = undelivered.is_some_and(|why| why.kind == UndeliveredKind::TemporaryName);
        // The steps after a failure may still be running.
        let fault = row.event.and_then(|event| runs::file_fault(state, event));
        let status = match outcome {
            Outcome::Completed | Outcome::Partial if has_left(row) => Self::Delivered,
            Outcome::Completed | Outcome::Partial => Self::Received,
            Outcome::Failed | Outcome::InDoubt if is_partly_delivered(state, row) => {
                Self::PartlyDelivered { is_open: false }
            }
            Outcome::Failed => no_route.or_else(|| known_fault(state, row).map(Self::Faulty)).unwrap_or(Self::Stopped),
            Outcome::Undelivered if no_route.is_some() && is_in_drop_folder(state, row) => Self::Received,
            Outcome::Undelivered => no_route.unwrap_or(Self::Skipped),
            Outcome::InDoubt | Outcome::Unconfirmed => Self::Unconfirmed,
            Outcome::Held => Self::InReview,
            Outcome::Unfinished if is_unnamed && row.is_helper_file() => Self::HelperFile,
            Outcome::Unfinished if (is_unnamed || row.awaited_run().is_some()) && !is_stored => Self::Withdrawn,
            Outcome::Unfinished if is_unnamed => Self::TemporaryName,
            Outcome::Unfinished if row.awaits_trigger() => Self::AwaitsFile,
            Outcome::Unfinished if row.awaits_run() => Self::AwaitsSchedule,
            Outcome::Unfinished => fault.map_or_else(|| Self::of_run(state, row), Self::Faulty),
        };
        if status == Self::Retrying && is_partly_delivered(state, row) {
            Self::PartlyDelivered { is_open: true }
        } else {
            status
        }
    }

    /// A run that waits has a reason like one that has failed, but not every wait is a delay on our side.
    fn of_run(state: &State, row: &Transfer) -> Self {
        let standing = row.standing();
        let Some(reason) = standing.failure else { return Self::BeingChecked };
        let event = standing.event.and_then(|id| state.queue.events().get(&id));
        let step = event.and_then(|event| event.route.steps.get(event.next_step as usize));
        if step.is_some_and(|step| step.kind() == "wait-for") {
            Self::AwaitsFile
        } else if ["waiting for its deliveries", flotilla_model::As2Next::WAITING]
            .iter()
            .any(|usual| reason.starts_with(usual))
        {
            Self::BeingChecked
        } else {
            Self::Retrying
        }
    }

    /// Whether the sender has to send another file in its place.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Faulty(_) | Self::NoRoute(_))
    }
}

/// Whether the file lies in a declared folder that no route is meant for. The partner has then done what it was asked to.
fn is_in_drop_folder(state: &State, row: &Transfer) -> bool {
    let routes = configuration::routes_of_account(state, &row.account);
    let covers = |folder: &str| folder.is_empty() || row.path.folders().any(|own| own == folder);
    state.settings_of(&row.account).folder_at(row.path.as_str()).is_some()
        && !routes.iter().filter_map(|route| route.selector()).any(|selector| covers(&selector.folder))
}

/// Whether the file has gone to a site, another account or a program.
fn has_left(row: &Transfer) -> bool {
    let is_elsewhere = |place: &NameScope| match place {
        NameScope::Site { sent_ms, .. } => sent_ms.is_some(),
        NameScope::Account(account) => *account != row.account,
    };
    row.names().iter().any(|name| is_elsewhere(&name.place)) || !row.receivers().is_empty() || was_passed_on(row)
}

/// A transfer that a login may know of.
#[derive(Clone, Debug)]
pub struct SentFile {
    pub id: TransferId,
    pub contents: BlobId,
    pub path: String,
    pub length: u64,
    pub sha256: Option<String>,
    pub stored_ms: u64,
    /// The time at which the work on the file ended.
    pub ended_ms: Option<u64>,
    /// The login, the protocol and the address of the sender. `None` if the cluster has fetched the file, or a guest has sent it.
    pub sender: Option<(String, &'static str, String)>,
    pub status: FileStatus,
}

impl SentFile {
    /// The number of an account's newest transfers among which [`SentFile::newest`] looks.
    const READ_MAX: usize = 2000;
    /// The age up to which it also looks among the transfers that have left the state. Each view of a folder asks.
    const RECENT_MS: u64 = 31 * 86_400_000;

    /// Reads only the state, and so does not block. `None` if it has no such row, or if the login may not see it.
    pub fn of(state: &State, login: &AccountName, id: TransferId) -> Option<Self> {
        let row = state.transfer(id)?;
        Self::of_rows(state, &Reader::Partner(login.clone()), row, whole(state, row))
    }

    /// Fails with what the search could not read if there is no such row, or if the login may not see it.
    pub fn find(records: Records<'_>, login: &AccountName, id: TransferId) -> Result<Self, Coverage> {
        let (row, coverage) = records.history.transfer(records.state, id);
        let reader = Reader::Partner(login.clone());
        row.and_then(|row| Self::of_rows(records.state, &reader, &row, &records.whole(&row))).ok_or(coverage)
    }

    fn of_rows(state: &State, reader: &Reader, row: &Transfer, whole: &Transfer) -> Option<Self> {
        let by = row.login().unwrap_or(&row.account);
        reader.sees_transfer(state, row).then(|| Self {
            id: row.id,
            contents: row.blob,
            path: reader.path_of(state, row).to_owned(),
            length: row.length,
            sha256: reader.sees_sha256(state, row).then(|| row.sha256.to_string()),
            stored_ms: row.stored_ms,
            ended_ms: whole.standing().ended_ms,
            sender: (row.protocol != Protocol::Fetch && !row.protocol.is_of_visitor())
                .then(|| (by.to_string(), row.protocol.name(), row.remote.clone())),
            status: FileStatus::of(state, whole, reader),
        })
    }

    /// Up to `most` wanted files of the login's account, newest first. A file that came in several parts appears once. Also
    /// returns whether some records cannot be read.
    pub fn newest(
        records: Records<'_>,
        login: &AccountName,
        folder: &str,
        most: usize,
        is_wanted: impl Fn(&Self) -> bool,
    ) -> (Vec<Self>, bool) {
        let reader = Reader::Partner(login.clone());
        let mut files = Vec::new();
        let mut read = 0;
        let hint = if folder.is_empty() { Hint::Any } else { Hint::Name(folder.to_owned()) };
        let state = records.state;
        let own = records.query_of(&reader);
        let logged = own.owner.iter().flat_map(|account| state.transfers.of_account(account, TransferId(u64::MAX)));
        let oldest_ms = logged.take(Self::READ_MAX).last().map_or(u64::MAX, |row| row.stored_ms);
        let since_ms = own.since_ms.max(Some(oldest_ms.min(state.clock_ms().saturating_sub(Self::RECENT_MS))));
        let coverage = records.history.transfers(state, &Query { hint, since_ms, ..own }, |row| {
            if !row.protocol.is_of_visitor()
                && row.continued_by().is_none()
                && reader.path_of(state, row).starts_with(folder)
            {
                files.extend(Self::of_rows(records.state, &reader, row, row).filter(&is_wanted));
            }
            read += 1;
            if files.len() < most && read < Self::READ_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        (files, !coverage.gaps.is_empty() || coverage.resume_after.is_some())
    }
}
