//! The ways in which a file gets a name, and what its transfer records about them. `arrivals.rs` has the reactions.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::protocol::Protocol;
use crate::runs::{ArchiveLinks, FileFault};
use crate::sparse::{Sparse, sparse_fields};
use crate::state::State;
use crate::transfers::{KnownName, NameBound, NameScope, Transfer, TransferState, Undelivered};

/// The number of receivers that a transfer records. Each needs a step or a shared folder of its own.
const RECEIVERS_MAX: usize = 256;

macro_rules! ways_in {
    ($($(#[$comment:meta])* $way:ident,)*) => {
        /// How a file gets a name. The test `everything_reacts_to_all_arrivals` of the REST crate does not compile without rows for each way.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum WayIn {
            $($(#[$comment])* $way,)*
        }

        impl WayIn {
            /// For tests.
            pub const ALL: &[Self] = &[$(Self::$way,)*];
        }
    };
}

ways_in! {
    /// A whole file in one request, over any protocol except AS2.
    Upload,
    /// A multipart upload has all its parts.
    Resumable,
    /// A partner adds bytes to a stored file.
    Append,
    /// A partner completes an interrupted upload.
    Resume,
    As2,
    /// A `fetch` step has read the file from a site.
    Fetch,
    /// A guest answers a file request.
    Link,
    /// An administrator puts a file into the account.
    Put,
    /// An administrator copies a file from the old server.
    Import,
    /// A schedule with `passes_on` fetches a file that the old server has made for the partner.
    PassOn,
    /// A partner renames or copies an upload that has a temporary name, or one that no route took under its former name.
    FinalName,
    /// Any other rename or move by a partner.
    Rename,
    /// Any other copy by a partner.
    Copy,
    /// A `publish` step, or a `copy` or `move` step that names another account. Only `publish` can start the receiver's route.
    Publish,
    /// Any other name that a step gives to a file or to a result.
    Step,
    /// A scanner or an administrator releases held contents.
    Release,
    /// A restore of late files.
    Restore,
    /// The sample file of a route's test, in a private copy of the state.
    Sample,
}

/// The circumstances of a file's arrival. The archive keeps them after the transfer has left the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArrivalNotes {
    /// The name that the sender used, if it was taken and the file got a number.
    pub(crate) sent_as: Option<FilePath>,
    /// The bytes at the start of the file that earlier transfers brought.
    pub(crate) kept_bytes: u64,
    pub(crate) undelivered: Option<Undelivered>,
    pub(crate) receivers: Vec<Receiver>,
    /// The fault of the file with which its run had failed when an operator ended it.
    pub(crate) fault: Option<FileFault>,
    pub(crate) provenance: Option<Arc<Provenance>>,
    pub(crate) login: Option<AccountName>,
    pub(crate) archive_links: Sparse<ArchiveLinks>,
}

const _: () = assert!(size_of::<ArrivalNotes>() <= 120);

sparse_fields!(ArrivalNotes);

/// The origin of a transfer that a `publish` step has begun for its receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Provenance {
    /// The sender's transfer.
    pub(crate) transfer: TransferId,
    /// The account and the route's version of each run that has passed the file on, oldest first.
    pub(crate) runs: Vec<(AccountName, u64)>,
}

/// The first file of a transfer that came into the folders of another account. Steps may have changed its contents.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Receiver {
    pub account: AccountName,
    /// The path as this account sees it.
    pub path: FilePath,
    /// The path without a number, if the file has got one here or at its upload.
    pub sent_as: Option<FilePath>,
    pub length: u64,
    pub sha256: Sha256,
    pub at_ms: u64,
}

impl Transfer {
    /// The name that the sender used. Routes and expectations match this name.
    pub fn sent_as(&self) -> &FilePath {
        self.arrival.sent_as.as_ref().unwrap_or(&self.path)
    }

    /// The further login that has sent the file. `None` for the account's first login, and for the cluster itself.
    pub fn login(&self) -> Option<&AccountName> {
        self.arrival.login.as_ref()
    }

    /// The bytes that this transfer brought: fewer than `length` after an append. Rows from before release 0.10 report the whole length.
    pub fn brought_bytes(&self) -> u64 {
        self.length.saturating_sub(self.arrival.kept_bytes)
    }

    /// The other accounts that have received the file, oldest first.
    pub fn receivers(&self) -> &[Receiver] {
        &self.arrival.receivers
    }

    /// The sender's transfer, if a `publish` step has begun this one. Both have the same contents, unless a step has changed them.
    pub fn published_from(&self) -> Option<TransferId> {
        self.source().filter(|_| self.protocol == Protocol::Publish)
    }

    /// The transfer whose run has begun this one: the sender's, or that of the archive.
    pub fn source(&self) -> Option<TransferId> {
        Some(self.arrival.provenance.as_ref()?.transfer)
    }

    /// Whether the file is for the partner, rather than from it: an administrator has put it there, or the old server has made it.
    pub fn is_for_partner(&self) -> bool {
        self.protocol == Protocol::Admin || self.protocol == Protocol::PassOn
    }

    pub(crate) fn publishing_runs(&self) -> &[(AccountName, u64)] {
        self.arrival.provenance.as_ref().map_or(&[], |provenance| &provenance.runs)
    }

    /// Whether the contents came with this transfer. Only such a row can be found by its contents.
    pub(crate) fn brought_contents(&self) -> bool {
        self.protocol != Protocol::Publish && self.member_of().is_none()
    }

    /// The fault that the partner was told of, after the failed run has been discarded.
    pub fn last_fault(&self) -> Option<FileFault> {
        self.arrival.fault.filter(|_| self.state == TransferState::FailedSubtransmission)
    }

    /// Whether the list is full, so that a receiver may have been dropped.
    pub fn may_lack_receivers(&self) -> bool {
        self.receivers().len() >= RECEIVERS_MAX
    }

    /// The transfer as far as a receiver may know it: the file that the receiver has got and the receiver's own runs, without the sender
    /// and the sender's route.
    pub fn as_seen_by(&self, receiver: &Receiver) -> Self {
        let Receiver { account, path, length, sha256, at_ms, .. } = receiver.clone();
        let mut row = Self {
            id: self.id,
            account,
            path,
            protocol: Protocol::Fetch,
            remote: String::new(),
            length,
            sha256,
            blob: self.blob,
            node: self.node,
            replicas: Vec::new(),
            started_ms: at_ms,
            stored_ms: at_ms,
            ended_ms: Some(at_ms),
            state: TransferState::Processed,
            event: None,
            worker: None,
            steps: Vec::new(),
            failure: None,
            notes: Sparse::default(),
            arrival: Sparse::default(),
            holds: Vec::new(),
        };
        let is_own = |name: &&KnownName| matches!(&name.place, NameScope::Account(owner) if *owner == receiver.account);
        row.add_names(&self.names().iter().filter(is_own).cloned().collect::<Vec<_>>(), NameBound::OF_STEPS);

        let runs: Vec<_> = self.notes.runs.iter().filter(|run| run.route.0 == receiver.account).cloned().collect();
        if !runs.is_empty() {
            let holds = self.holds.iter().filter(|hold| runs.iter().any(|run| run.event == hold.event));
            row.holds = holds.cloned().collect();
            row.notes.change(|notes| notes.runs = runs);
        }
        row
    }

    pub(crate) fn is_new_receiver(&self, account: &AccountName) -> bool {
        let is_known = *account == self.account || self.receivers().iter().any(|known| known.account == *account);
        !is_known && !self.may_lack_receivers()
    }

    pub(crate) fn remove_receiver(&mut self, account: &AccountName) {
        self.arrival.change(|notes| notes.receivers.retain(|one| one.account != *account));
    }

    pub(crate) fn add_receiver(&mut self, receiver: &Receiver) {
        if self.is_new_receiver(&receiver.account) {
            self.arrival.change(|notes| {
                notes.receivers.reserve_exact(1);
                notes.receivers.push(receiver.clone());
            });
        }
    }
}

/// The name that a file of this transfer would have if neither its upload nor its placement had got a number. `None` if it has none.
pub fn name_before_numbering(state: &State, transfer: TransferId, file_name: &str) -> Option<String> {
    // Most names have no number, and a search of a large folder asks for each of them.
    let row = file_name.contains(" (").then(|| state.transfer(transfer))??;
    let placed = row.receivers().iter().find(|receiver| receiver.path.file_name() == file_name);
    if let Some(sent_as) = placed.and_then(|receiver| receiver.sent_as.as_ref()) {
        return Some(sent_as.file_name().to_owned());
    }
    let stored = row.path.file_name();
    let sent = row.sent_as().file_name();
    if file_name == stored {
        return (stored != sent).then(|| sent.to_owned());
    }
    // Steps keep the number when they change an extension.
    let start = stored.rfind(" (").filter(|_| stored != sent)?;
    let (before, after) = file_name.rsplit_once(&stored[start..=start + stored[start..].find(')')?])?;
    Some(format!("{before}{after}"))
}

/// Like [`name_before_numbering`], with the file's folder.
pub(crate) fn path_before_numbering(state: &State, transfer: TransferId, path: &FilePath) -> Option<FilePath> {
    let name = FilePath::parse(&name_before_numbering(state, transfer, path.file_name())?).ok()?;
    name.inside(path.folders().last().unwrap_or_default()).ok()
}
