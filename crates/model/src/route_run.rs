//! The run of a route between its steps: the files that it works on, and how far a step has come with them.
//!
//! Most events have none of these rows: their steps work on the file that came in.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::added::{Added, OptionWith};
use crate::audit::EncodedCommand;
use crate::event::{EventRecord, FileSubject};
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::state::State;
use crate::work::StepReport;

/// Most files of one run: a command names them all.
pub const RUN_FILES_MAX: usize = 10_000;

/// A file that steps work on. Its contents stay until the event ends, also if the name is removed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WorkFile {
    pub account: AccountName,
    pub file: FileSubject,
}

/// How far a step has come that handles one file after the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StepProgress {
    pub step: u32,
    /// Files that are finished.
    pub done: u32,
    /// The next file may have been delivered.
    pub is_in_doubt: bool,
    /// The value of `{counter}` for the first file.
    pub first_number: Option<u64>,
}

/// The failure for which the steps behind [`crate::Step::OnFailure`] run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RunFailure {
    /// The progress of the failed step: a retry continues there.
    pub progress: StepProgress,
    pub reason: String,
    pub attempt: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RouteRun {
    pub(crate) progress: StepProgress,
    pub(crate) failure: Option<RunFailure>,
    /// Selected files stay reserved when results have taken their place in the run.
    pub(crate) selected: std::sync::Arc<Vec<(FilePath, BlobId)>>,
    pub(crate) notes: Added<RunNotes>,
}

/// The fields of a run that came with [`crate::Feature::TransferNotes`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RunNotes {
    /// The transfers of all selected files, also of those that results have replaced.
    pub(crate) transfers: BTreeSet<TransferId>,
    /// The transfer of a joint result, such as an archive, and the other transfers whose files are in it.
    pub(crate) merged: Option<(TransferId, BTreeSet<TransferId>)>,
    /// The row that stands for the run in the transfer log, if the run has failed without a file.
    pub(crate) row: Option<TransferId>,
    /// The reason why the last attempt failed or waits.
    pub(crate) reason: Option<String>,
    /// Spare reports of the steps that the present attempt has ended.
    pub(crate) unreported: Vec<StepReport>,
}

impl Serialize for RouteRun {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.progress, self.notes.stored_with(&self.failure), &self.selected).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RouteRun {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (progress, failure, selected) = Deserialize::deserialize(deserializer)?;
        let (failure, notes) = OptionWith::split(failure);
        Ok(Self { progress, failure, selected, notes })
    }
}

/// The fate of the files from which a step has made its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Inputs {
    /// The files stay in their folders; later steps work on the results.
    Left,
    Removed,
    /// Later steps work on them and on the results.
    Included,
}

/// A worker's change of its run. Each can be proposed again without harm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunChange {
    /// A result is synced on `holders`. Nobody sees it yet, and it goes if this attempt ends without `ReleaseResults`.
    HoldResult { result: WorkFile, holders: Vec<NodeId> },
    /// All results appear together. Ends the step.
    ReleaseResults { inputs: Inputs },
    /// Each file gets a further name, or with `moves` another one. `None` is the account that has the file. Ends the step.
    Place { account: Option<AccountName>, paths: Vec<FilePath>, moves: bool, replaces: bool },
    /// Ends the step.
    Delete,
    /// Later steps work on those of these files that are unchanged and belong to no other run. With `adds` it must be all of them.
    /// Ends the step.
    Select { files: Vec<(FilePath, BlobId)>, adds: bool },
    /// Only moves forward, so that a delayed copy of an earlier command cannot take a doubt away.
    Progress { done: u32, is_in_doubt: bool },
    /// The file in doubt was certainly not delivered. The attempt ends after this.
    NotDelivered,
    /// Reserves values of the account's counter for a pattern of names.
    TakeNumbers { pattern: String, count: u32 },
    /// These contents go to the quarantine, each for its reason. The run's other files are released.
    Scanned { refused: Vec<(BlobId, String)> },
    /// A `FileStored`, unless this version of the remote file was fetched before. All three are hashes.
    Fetched { source: Sha256, name: Sha256, version: Sha256, modified_ms: Option<u64>, file: EncodedCommand },
    /// News of fetched files. Each is named with the contents that it became, so that a newer row stays as it is.
    SeenAtSite { source: Sha256, files: Vec<(Sha256, BlobId)>, fate: RemoteFate },
    /// A download begins, or has failed. A mailbox hands a file out once, so the next attempt must know which one may be lost.
    Downloading { path: Option<String> },
    /// The names under which a `send` step will deliver its files from position `first` on. `Progress` then reports each delivery.
    NameAtSite { site: String, first: u32, paths: Vec<FilePath> },
}

/// The state of a fetched file at its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RemoteFate {
    Present,
    /// Not in the listing. The share may only be unmounted, so the row stays for a while.
    Missing,
    /// The row stays for a while too: another run may still be downloading the file.
    Deleted,
}

/// A remote file that was fetched and may still be there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FetchedFile {
    pub version: Sha256,
    pub blob: BlobId,
    pub fate: RemoteFate,
    pub since_ms: u64,
}

impl FetchedFile {
    /// Whether the file has been gone for a day. The next report that it is missing removes the row.
    pub fn is_long_gone(&self, now_ms: u64) -> bool {
        self.fate != RemoteFate::Present && self.since_ms + 86_400_000 <= now_ms
    }
}

impl State {
    /// The files that the next step of an event works on.
    pub fn work_files(&self, event: &EventRecord) -> Vec<WorkFile> {
        let own = || event.file().map(|file| WorkFile { account: event.account.clone(), file: file.clone() });
        self.run_files.get(&event.id).cloned().unwrap_or_else(|| own().into_iter().collect())
    }

    pub fn step_progress(&self, event: EventId, step: u32) -> StepProgress {
        let noted = self.runs.get(&event).map(|run| run.progress).filter(|progress| progress.step == step);
        noted.unwrap_or(StepProgress { step, ..StepProgress::default() })
    }

    pub fn run_failure(&self, event: EventId) -> Option<&RunFailure> {
        self.runs.get(&event)?.failure.as_ref()
    }

    /// Files of the account that unfinished runs work on. No other run selects them: they may have been delivered.
    pub fn reserved_files(&self, account: &AccountName) -> BTreeSet<(FilePath, BlobId)> {
        self.reservations(account).map(|(path, blob)| (path.clone(), blob)).collect()
    }

    /// The same without copies; a file can come twice.
    pub(crate) fn reservations<'a>(&'a self, account: &'a AccountName) -> impl Iterator<Item = (&'a FilePath, BlobId)> {
        let files = self.run_files.values().flatten().filter(move |one| one.account == *account);
        let is_own = move |id| self.events.get(id).is_some_and(|event| event.account == *account);
        let runs = self.runs.iter().filter(move |(id, run)| !run.selected.is_empty() && is_own(id));
        let selected = runs.flat_map(|(_, run)| run.selected.iter().map(|(path, blob)| (path, *blob)));
        files.map(|one| (&one.file.path, one.file.blob)).chain(selected)
    }

    /// Files that were fetched from a remote folder, by the hashes of their names.
    pub fn fetched_from(&self, source: Sha256) -> impl Iterator<Item = (Sha256, FetchedFile)> {
        let rows = self.fetched.range((source, Sha256([0; 32]))..=(source, Sha256([u8::MAX; 32])));
        rows.map(|((_, name), row)| (*name, *row))
    }
}
