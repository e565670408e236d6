//! The state of a route run between steps: the files that it works on, and the current step's progress through them.
//!
//! Most events have none of these rows, because their steps work on the received file.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Runs;
use crate::command::EncodedCommand;
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId};
use crate::legacy::LegacyRunChange;
use crate::names::{AccountName, FilePath};
use crate::numbered::{numbered, serde_by_number};
use crate::queue::{EventRecord, FileSubject};
use crate::sparse::{Sparse, sparse_fields};
use crate::step_report::StepReport;

/// The maximum number of files per run. A single command has to list them all.
pub const RUN_FILES_MAX: usize = 10_000;
/// The maximum number of unfinished downloads that the state remembers for one run.
pub const DOWNLOADS_MAX: usize = 128;

/// A file that steps work on. Its contents are kept until the event ends, even if its name is removed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WorkFile {
    pub account: AccountName,
    pub file: FileSubject,
}

/// The progress of a step that handles files one at a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StepProgress {
    pub step: u32,
    /// The number of finished files.
    pub done: u32,
    /// The next file may have been delivered.
    pub is_in_doubt: bool,
    /// The value of `{counter}` for the first file.
    pub first_number: Option<u64>,
}

/// The failure that triggered the steps after [`crate::Step::OnFailure`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RunFailure {
    /// The progress of the failed step: a retry continues there.
    pub progress: StepProgress,
    pub reason: String,
    pub attempt: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RouteRun {
    pub(crate) progress: StepProgress,
    pub(crate) failure: Option<RunFailure>,
    /// Selected files stay reserved even after results have replaced them in the run.
    pub(crate) selected: std::sync::Arc<Vec<(FilePath, BlobId)>>,
    pub(crate) notes: Sparse<RunNotes>,
    /// See [`Runs::upload_generation`](crate::Runs::upload_generation).
    pub(crate) upload_generation: u32,
}

const _: () = assert!(size_of::<RouteRun>() <= 120);

/// The parts of a run's state that simple routes do not need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunNotes {
    /// The transfers of all selected files, including those that results have replaced.
    pub(crate) transfers: BTreeSet<TransferId>,
    /// The transfer of a combined result, such as an archive, and the other transfers whose files it contains.
    pub(crate) merged: Option<(TransferId, BTreeSet<TransferId>)>,
    /// The row that represents the run in the transfer log, if the run has failed without a file.
    pub(crate) row: Option<TransferId>,
    /// Why the last attempt failed, or what it is waiting for.
    pub(crate) reason: Option<String>,
    /// Spare reports for the steps that the current attempt has completed.
    pub(crate) unreported: Vec<StepReport>,
    /// See [`file_fault`](crate::runs::file_fault).
    pub(crate) fault: Option<crate::FileFault>,
    /// The transfers that each step has selected, if the route works on several sets of files.
    pub(crate) selections: Sparse<Vec<(u32, BTreeSet<TransferId>)>>,
    /// `None` while the values follow from the event.
    pub(crate) values: Option<Box<crate::RunValues>>,
    /// The positions of the `when` steps whose conditions the files have not met.
    pub(crate) unmet_conditions: Sparse<Vec<u32>>,
    /// See [`Runs::hold`](crate::Runs::hold).
    pub(crate) hold: Option<Box<crate::Hold>>,
    /// The deliveries of the last step with several destinations.
    pub(crate) branches: Option<Box<super::Branches>>,
    /// The cut-offs that were still ahead when their guards ran.
    pub(crate) cut_offs_ms: Sparse<Vec<u64>>,
    /// The run repeats a transfer that had been processed.
    pub(crate) repeats_processed: bool,
    pub(crate) failure_work: Sparse<Vec<super::FailureWork>>,
}

const _: () = assert!(size_of::<RunNotes>() <= 192);

sparse_fields!(RunNotes);

/// How a step's input files are treated once it has produced its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Inputs {
    /// The files stay in their folders; later steps work on the results.
    Left,
    Removed,
    /// Later steps work on both the inputs and the results.
    Included,
}

/// A change that a worker makes to its run. Each is idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum RunChange {
    /// Records a result that is synced on `holders`. It is not visible yet, and is dropped if this attempt ends without `ReleaseResults`.
    HoldResult { result: WorkFile, holders: Vec<NodeId> },
    /// Makes all results visible together. Ends the step.
    ReleaseResults { inputs: Inputs },
    /// Gives each file an additional name, or a new name if `moves` is set. An `account` of `None` means the file's own account. Ends the
    /// step.
    Place { account: Option<AccountName>, paths: Vec<FilePath>, moves: bool, replaces: bool },
    /// Deletes the run's files. Ends the step.
    Delete,
    /// Selects the listed files for later steps, if they are unchanged and belong to no other run. With `adds`, all of them must qualify.
    /// Ends the step.
    Select { files: Vec<(FilePath, BlobId)>, adds: bool },
    /// Records the progress of a step that handles one file or recipient at a time. It only moves forward, so that a delayed duplicate of
    /// an earlier command cannot clear `is_in_doubt`.
    Progress { done: u32, is_in_doubt: bool },
    /// Reserves values from the account's counter for a name pattern.
    TakeNumbers { pattern: String, count: u32 },
    /// Quarantines these blobs, each with its reason, and releases the run's other files.
    Scanned { refused: Vec<(BlobId, String)> },
    /// A `StoreFile`, unless this version of the remote file was fetched before. `source`, `name` and `version` are hashes.
    Fetched { source: Sha256, name: Sha256, version: Sha256, modified_ms: Option<u64>, file: EncodedCommand },
    /// Updates the status of fetched files. Each is listed with the blob that it was stored as, so that a newer row is left unchanged.
    SeenAtSite { source: Sha256, files: Vec<(Sha256, BlobId)>, fate: RemoteFate },
    /// The names under which a `send` step will deliver its files from position `first` onwards. `Deliveries` then reports each delivery.
    NameAtSite { site: String, first: u32, paths: Vec<FilePath> },
    /// Keeps, moves or deletes the originals, and puts the run's files into a folder if they are to stay. Ends the step.
    Conclude(crate::Conclusion),
    /// Lists up to [`DOWNLOADS_MAX`] unfinished downloads. A mailbox site hands out each file only once, so the next attempt must know
    /// which files may have been lost. A file is left out if the cluster has stored the blob that is given with it, so that this change can
    /// share a log entry with `Fetched` changes that may be rejected.
    Downloading { files: Vec<(String, Option<BlobId>)> },
    /// Reports the states of up to [`crate::DELIVERIES_MAX`] files of a `send` step, by position.
    Deliveries { files: Vec<(u32, crate::DeliveryState)> },
    /// Reports on an AS2 message of a `send` step.
    As2 { id: crate::As2DispatchId, change: Box<crate::As2Change> },
    /// Raises the run's [upload generation](crate::Runs::upload_generation). No delivery may be in doubt.
    BeginUploads { generation: u32 },
    /// The step is about to fail permanently, because of this fault of the partner's file.
    NoteFault { fault: crate::FileFault },
    /// Reports on a site that the step cannot use.
    AtSite { site: crate::IntegrationName, change: crate::SiteChange },
    /// Replaces the values of the run's files.
    SetValues(crate::RunValues),
    /// The files do not meet the condition of this `when`. Ends the step, and those that it governs.
    SkipSteps,
    /// Stops the run until a person decides. The run accepts no further change until then.
    Hold(crate::HoldRequest),
    /// Gives up to [`crate::DELIVERIES_MAX`] files to their receivers, except those that the step has already delivered.
    Publish { files: Vec<crate::PublishedFile>, starts_route: bool },
    /// Starts an event for each destination of a `send` step.
    StartDeliveries,
    /// Compares the run's files with earlier ones, remembers them, and holds the run if there is a reason. Ends the step.
    Guard(Box<crate::GuardCheck>),
    /// Lets a [closed gate](crate::gate::is_closed) stop the run before this step, by the worker's time.
    AskGate { now_ms: u64 },
    /// Mails each recipient a link to the run's files. Ends the step.
    Share { recipients: Vec<String>, terms: Box<crate::links::LinkTerms> },
    /// The first `fetch` after a recovery has stored all that its site lists, except the paths with these hashes.
    ResumeFetch { left_out: Vec<Sha256> },
    /// Records a lasting fact about a site for `fetch`, such as a folder that holds moved files.
    MarkAtSite { source: Sha256, name: Sha256, value: Sha256 },
    /// The step is about to tell this person of a hold or a failure, so the person is owed the outcome.
    NoteMail { about: crate::EventId, person: crate::outcomes::NotifiedPerson },
    /// The temporary file of this generation is about to get contents, or is known not to have reached the partner.
    NoteUpload { position: u32, generation: u32, is_begun: bool },
    /// The step has sent these trigger files or answers.
    NoteSideFiles { site: String, files: Vec<crate::reconciliation::SideFile> },
    /// Gives the position of each held result's input. It is needed only if several inputs belong to one transfer.
    NoteSources { results: Vec<(BlobId, u32)> },
    #[serde(skip)]
    Legacy(LegacyRunChange),
}

numbered! {
    RunChange {
        HoldResult = 0, ReleaseResults = 1, Place = 2, Delete = 3, Select = 4, Progress = 5, TakeNumbers = 7, Scanned = 8, Fetched = 9,
        SeenAtSite = 10, NameAtSite = 12, Conclude = 13, Downloading = 14, Deliveries = 15, As2 = 16, BeginUploads = 17, NoteFault = 18,
        AtSite = 19,
        SetValues = 20, SkipSteps = 21,
        Hold = 22,
        Publish = 23,
        StartDeliveries = 24,
        Guard = 25, AskGate = 26,
        Share = 27,
        ResumeFetch = 28,
        MarkAtSite = 29,
        NoteMail = 30,
        NoteUpload = 31,
        NoteSideFiles = 32,
        NoteSources = 33,
    }
    Legacy(LegacyRunChange) { NotDelivered = 6, DownloadingOne = 11, }
}

serde_by_number!(RunChange);

/// The state of a fetched file at its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RemoteFate {
    Present,
    /// The file is not in the listing. The share may just be unmounted, so the row is kept for a while.
    Missing,
    /// The file was deleted. The row is kept for a while, because another run may still be downloading the file.
    Deleted,
}

impl Runs {
    /// The files that the next step of an event works on.
    pub fn work_files(&self, event: &EventRecord) -> Vec<WorkFile> {
        let own = || event.file().map(|file| WorkFile { account: event.account.clone(), file: file.clone() });
        self.files.get(&event.id).cloned().unwrap_or_else(|| own().into_iter().collect())
    }

    pub fn step_progress(&self, event: EventId, step: u32) -> StepProgress {
        let noted = self.rows.get(&event).map(|run| run.progress).filter(|progress| progress.step == step);
        let noted = noted.or_else(|| self.earlier_progress(event, step));
        noted.unwrap_or(StepProgress { step, ..StepProgress::default() })
    }

    /// The number in the temporary names of the run's uploads. It rises before uploads are repeated, so that a late request of an earlier
    /// attempt names a file that nobody uses.
    pub fn upload_generation(&self, event: EventId) -> u32 {
        self.rows.get(&event).map_or(0, |run| run.upload_generation)
    }

    pub fn run_failure(&self, event: EventId) -> Option<&RunFailure> {
        self.rows.get(&event)?.failure.as_ref()
    }

    /// The step at which the event stands, or at which it has failed while its failure steps run.
    pub(crate) fn open_step(&self, event: &EventRecord) -> u32 {
        self.run_failure(event.id).map_or(event.next_step, |failure| failure.progress.step)
    }

    pub(crate) fn cut_offs_ms(&self, event: EventId) -> &[u64] {
        self.run_notes(event).map_or(&[], |notes| &notes.cut_offs_ms)
    }

    pub(crate) fn selected_count(&self, event: EventId) -> usize {
        self.rows.get(&event).map_or(0, |run| run.selected.len())
    }

    /// The files whose downloads a run has begun, but not stored, as its `fetch` step has described them.
    pub fn downloads_of(&self, event: EventId) -> impl Iterator<Item = &str> {
        self.downloads.get(&event).into_iter().flat_map(|paths| paths.split('\n'))
    }

    /// Files that were fetched from a remote folder, by the hashes of their names.
    pub fn fetched_from(&self, source: Sha256) -> impl Iterator<Item = (Sha256, super::FetchedFile)> {
        let rows = self.fetched.range((source, Sha256([0; 32]))..=(source, Sha256([u8::MAX; 32])));
        rows.map(|((_, name), row)| (*name, *row))
    }

    pub(crate) fn run_notes(&self, event: EventId) -> Option<&RunNotes> {
        self.rows.get(&event)?.notes.get()
    }

    pub(crate) fn change_notes(&mut self, event: EventId, change: impl FnOnce(&mut RunNotes)) {
        self.update_run(event, |run| run.notes.change(change));
    }

    /// Sets the last value of a `{counter}`. Outside `apply`, this may only be called before the new cluster has a log.
    pub fn continue_counter(&mut self, account: &AccountName, pattern: &str, last: u64) {
        self.counters.insert((account.clone(), pattern.to_owned()), last);
    }
}
