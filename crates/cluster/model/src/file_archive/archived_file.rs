//! The rows of the archive, and how long each is kept.

use serde::{Deserialize, Serialize};

use crate::files::ArrivalNotes;
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::protocol::Protocol;
use crate::routes::NamedValues;
use crate::sparse::Sparse;
use crate::state::State;
use crate::transfers::{Transfer, TransferState};
use crate::{Destination, NameScope};

/// A hundred years.
pub const ARCHIVE_DAYS_MAX: u32 = 36_525;
const DAY_MS: u64 = 86_400_000;

/// A file as it was received or sent. Persisted by position.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ArchivedFile {
    /// The account that has uploaded the file, or whose route has sent it.
    pub account: AccountName,
    /// The path at the arrival, or at the destination.
    pub path: FilePath,
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
    pub transfer: TransferId,
    pub at_ms: u64,
    /// The file stays at least this long, whatever the settings say later.
    pub days: u32,
    pub kind: ArchivedAs,
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ArchivedAs {
    Received(ArchivedArrival),
    Sent(ArchivedDelivery),
}

/// The facts that choose a route once the transfer has left the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivedArrival {
    pub protocol: Protocol,
    /// The client's address, or the site's name.
    pub remote: String,
    pub(crate) node: NodeId,
    pub(crate) notes: Option<Box<ArrivalNotes>>,
    /// The failed event that the transfer had when it left the log.
    pub(crate) event: Option<EventId>,
    /// The transfer counted as failed when it left the log, although it had no such event.
    pub(crate) has_other_failure: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ArchivedDelivery {
    pub destination: Destination,
    /// The run that has sent the file. The files of one run are sent again together.
    pub run: EventId,
    /// An operator has had the file sent again.
    pub is_resend: bool,
    /// The path that the step asked for, if the file has got another: a number in an account, or a new generation on a mainframe.
    pub(super) requested_path: Option<FilePath>,
    /// The step's settings as JSON, except for the destination and the name. `None` if they all have their defaults.
    pub(super) settings: Option<String>,
    /// The file's values that these settings use, such as in a trigger file.
    pub(super) values: NamedValues,
}

impl ArchivedDelivery {
    /// The settings of a `publish` step that has started the receiver's route.
    pub(super) const STARTS_ROUTE: &str = r#"{"starts_route":true}"#;

    /// Whether the file went on through its receiver's route. A resend would leave it in the folder, unprocessed.
    pub fn has_started_route(&self) -> bool {
        self.settings.as_deref() == Some(Self::STARTS_ROUTE)
    }
}

impl ArchivedFile {
    /// `None` for a received file.
    pub fn delivery(&self) -> Option<&ArchivedDelivery> {
        if let ArchivedAs::Sent(delivery) = &self.kind { Some(delivery) } else { None }
    }

    /// The account into whose folders a route has put the file.
    pub fn receiver(&self) -> Option<AccountName> {
        let destination = &self.delivery()?.destination;
        destination.is_account.then(|| AccountName::parse(&destination.name).ok()).flatten()
    }

    /// Whether the transfer has recorded this sent file as its own. A file that is made from several transfers names only the first.
    pub fn carries(&self, row: &Transfer) -> bool {
        let Some(sent) = self.delivery().filter(|_| self.account == row.account) else { return false };
        if sent.destination.is_account {
            let mut there = row.receivers().iter().filter(|one| one.account.as_str() == sent.destination.name);
            return self.at_ms >= row.stored_ms && there.any(|one| one.path == self.path && one.sha256 == self.sha256);
        }
        row.names().iter().filter(|name| name.path == self.path).any(|name| match &name.place {
            NameScope::Site { site, sent_ms, .. } => *site == sent.destination.name && *sent_ms == Some(self.at_ms),
            NameScope::Account(_) => false,
        })
    }

    /// Whether this account exists, and is not a later one with the same name.
    pub fn knows_account(&self, state: &State, name: &AccountName) -> bool {
        state.partners.accounts().get(name).is_some_and(|row| row.created_ms <= self.at_ms)
    }

    /// When the file will leave the archive, if the settings stay as they are.
    pub fn kept_until_ms(&self, state: &State) -> u64 {
        self.after_days(self.days.max(self.days_now(state)))
    }

    pub(super) fn promised_until_ms(&self) -> u64 {
        self.after_days(self.days)
    }

    /// The time that the present settings of the file's accounts ask for.
    pub(super) fn days_now(&self, state: &State) -> u32 {
        let receiver = self.receiver();
        let accounts = std::iter::once(&self.account).chain(&receiver).filter(|name| self.knows_account(state, name));
        accounts.filter_map(|name| state.settings_of(name).archive_days()).max().unwrap_or(0)
    }

    fn after_days(&self, days: u32) -> u64 {
        self.at_ms.saturating_add(u64::from(days) * DAY_MS)
    }

    /// Whether the monthly figures counted the transfer as failed when it left the log.
    pub(crate) fn is_counted_as_failed(&self) -> bool {
        let ArchivedAs::Received(arrival) = &self.kind else { return false };
        arrival.event.is_some() || arrival.has_other_failure
    }

    /// A new row for the transfer log, without the history of the former one. `None` for a sent file.
    pub(crate) fn to_transfer(&self) -> Option<Transfer> {
        let ArchivedAs::Received(arrival) = &self.kind else { return None };
        let mut row = Transfer {
            id: self.transfer,
            account: self.account.clone(),
            path: self.path.clone(),
            protocol: arrival.protocol,
            remote: arrival.remote.clone(),
            length: self.length,
            sha256: self.sha256,
            blob: self.blob,
            node: arrival.node,
            replicas: Vec::new(),
            started_ms: self.at_ms,
            stored_ms: self.at_ms,
            ended_ms: Some(self.at_ms),
            state: TransferState::Processed,
            event: arrival.event,
            worker: None,
            steps: Vec::new(),
            failure: None,
            notes: Sparse::default(),
            arrival: Sparse::default(),
            holds: Vec::new(),
        };
        if let Some(kept) = &arrival.notes {
            row.arrival.change(|notes| *notes = ArrivalNotes::clone(kept));
        }
        Some(row)
    }
}
