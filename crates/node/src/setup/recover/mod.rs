//! Creates the first node of a new cluster from the folder of a node whose cluster cannot continue.
//!
//! A recovery is a restore from another source. It first reads everything and reports what is missing; only then does it write. The
//! folders that it reads stay unchanged, apart from notes of the counters and of the new cluster.
//!
//! | file | subject |
//! |---|---|
//! | `folders` | the old folders: locked for reading, and separate from the new one |
//! | `contents`, `objects` | where the contents of files come from |
//! | `findings`, `entries` | the report |
//! | `old_cluster` | refuses a recovery beside a cluster that still works |

mod contents;
mod entries;
mod findings;
mod folders;
mod objects;
mod old_cluster;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use flotilla_backup::Meter;
use flotilla_clock::now_ms;
use flotilla_consensus::{ReplayError, replay};
use flotilla_model::recovery::{Effect, RecoveryReport, Way};
use flotilla_model::{Command, EncodedCommand, Origin, RecordOperation, State};
use flotilla_pki::{ClusterSecret, SecretSet, Store, StoreError};
use tokio::runtime::Handle;

use self::folders::OldFolder;
use self::objects::ObjectStores;
use super::preflight;
use super::promote::host_clock;
use super::restore::{
    FirstNode, Inheritance, RestoreError, RestoreOptions, Room, Unfinished, add_unrecorded_losses, bytes_below,
    protected_store, settle,
};
use crate::data_dir::{DataDir, DataDirError};
use crate::root_key::{RootKeyError, open_folder};
use crate::succession::Continuation;

pub(super) use contents::Inventory;
pub use contents::{ContentTotals, Loss};
pub use entries::ListedEntry;
pub(super) use findings::missing_files;
pub use findings::{Findings, MissingFile};
pub(super) use folders::check_separate;

/// The settings with which `recover` creates a node.
#[derive(Clone, Debug)]
pub struct RecoverOptions {
    /// The data folder that supplies the state, the secret and file contents.
    pub survivor: PathBuf,
    /// Data folders of other nodes, which supply contents only.
    pub files_from: Vec<PathBuf>,
    /// The first log entry to leave out.
    pub stop_before: Option<u64>,
    pub reads_object_stores: bool,
    pub new_node: RestoreOptions,
}

/// Why `recover` failed. The old folders are unchanged, so the command can be repeated.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Restore(#[from] RestoreError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error("{folder:?} is not the data folder of a node that has run: it has no {part}/")]
    NoNode { folder: PathBuf, part: &'static str },
    #[error("{folder:?} is the result of an interrupted restore or recovery, and is incomplete")]
    Unfinished { folder: PathBuf },
    #[error("the promotion of the reserve in {folder:?} was interrupted: finish it with 'flotilla reserve promote'")]
    Promoting { folder: PathBuf },
    #[error("{new:?} overlaps {old:?}, which must stay unchanged: choose another --dir")]
    Overlap { new: PathBuf, old: PathBuf },
    #[error("{folder:?} passes through a folder that does not exist: write --dir without '..'")]
    Roundabout { folder: PathBuf },
    #[error(transparent)]
    Secret(#[from] StoreError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
    #[error("{0}; {remedy}", remedy = remedy(.0))]
    Replay(ReplayError),
    #[error("the log contains no cluster up to entry {index}: use the folder of another node, or a backup")]
    NoCluster { index: u64 },
    #[error("the files in {folder:?} cannot be read: {reason}")]
    Files { folder: PathBuf, reason: String },
    #[error("contents {content} cannot be copied: {reason}")]
    Copy { content: String, reason: String },
    #[error(
        "the object store at the site {site} cannot be read: {reason}; try again when it is available, or add --without-object-store \
         to give up the files that exist only there"
    )]
    ObjectStore { site: String, reason: String },
    #[error(
        "the original cluster, or its promoted reserve, still works at {address}, and a second cluster would deliver files twice: \
         keep using it, stop all its nodes, or add --stopped for an isolated copy"
    )]
    StillWorking { address: String },
    #[error(
        "a node answers at {address}, where the original cluster ran, and may be the original with a new secret or an earlier recovery: \
         keep using it, stop it, or add --stopped for an isolated copy"
    )]
    UnknownNode { address: String },
    #[error(
        "a node answers at {address:?}, where an earlier recovery has continued this cluster, and a second one would deliver files twice: \
         keep using it, stop it, or add --stopped for an isolated copy"
    )]
    RecoveredBefore { address: String },
    #[error("the recovery ended unexpectedly: {reason}")]
    Failed { reason: String },
}

fn remedy(error: &ReplayError) -> String {
    match error {
        ReplayError::Entry { index, .. } | ReplayError::Damaged { index, .. } => {
            format!("to leave out this entry and all later ones, add --stop-before {index}")
        }
        ReplayError::SnapshotIsPast { .. } | ReplayError::NoSnapshot { .. } => {
            "use the folder of another node, or a backup".to_owned()
        }
        ReplayError::NoSuchEntry { .. } => "correct --stop-before, or leave it out".to_owned(),
        ReplayError::Unreadable { .. } => {
            "run the command as the owner of the folder, with the node's release or a later one".to_owned()
        }
    }
}

/// Applies the survivor's log and discards the result. `begins` is called with the index of each entry before it is applied. Run this in a
/// separate process, because an entry that exhausts the stack or the heap kills the process instead of returning an error. This call
/// blocks.
pub fn rehearse_replay(survivor: &Path, stop_before: Option<u64>, begins: &mut dyn FnMut(u64)) {
    // The real replay reports any errors. Freeing a large state would only waste time.
    std::mem::forget(replay(&DataDir::new(survivor).raft(), stop_before, begins));
}

/// A recovery whose folders have been checked. No node can start from the old folders while this value exists.
pub struct Recovery {
    options: RecoverOptions,
    survivor: OldFolder,
    others: Vec<OldFolder>,
    secrets: SecretSet,
}

/// Everything needed to create the new node. Nothing has been written yet.
pub struct RecoveryPlan {
    pub findings: Findings,
    pub report: RecoveryReport,
    recovery: Recovery,
    state: State,
    inventory: Inventory,
    stores: ObjectStores,
    data_bytes: u64,
}

impl Recovery {
    /// Runs the quick checks.
    pub async fn begin(mut options: RecoverOptions) -> Result<Self, RecoverError> {
        let place = &mut options.new_node.place;
        place.check().map_err(RestoreError::Name)?;
        let survivor = OldFolder::open(&options.survivor, "raft", &place.dir)?;
        let others = options.files_from.iter().map(|folder| OldFolder::open(folder, "blobs", &place.dir));
        let others = others.collect::<Result<_, _>>()?;
        Unfinished::check_usable(&place.dir)?;
        *place = preflight::look_at_place(place).await.map_err(RestoreError::from)?;
        let secrets = open_folder(&survivor.dir)?.load_secrets()?;
        Ok(Self { options, survivor, others, secrets })
    }

    /// Whether the new node would store in clear text a secret that the survivor has wrapped.
    pub fn drops_root_key(&self) -> bool {
        self.options.new_node.place.root_key.is_none() && Store::existing(self.survivor.dir.pki()).has_wrapped_secrets()
    }

    /// Builds the state and reads all contents that it references.
    pub async fn examine(self, meter: Arc<Meter>) -> Result<RecoveryPlan, RecoverError> {
        blocking(move |runtime| self.plan(&meter, runtime)).await
    }

    fn plan(self, meter: &Meter, runtime: Handle) -> Result<RecoveryPlan, RecoverError> {
        let raft = self.survivor.dir.raft();
        let place = &self.options.new_node.place;
        let replayed = replay(&raft, self.options.stop_before, &mut |_| {}).map_err(RecoverError::Replay)?;
        let state = replayed.state.clone();
        if state.cluster().id == 0 {
            return Err(RecoverError::NoCluster { index: replayed.index });
        }
        let refusal = runtime.block_on(self.check_old_cluster(&state)).err();
        let stores = ObjectStores::new(&state, &self.secrets, place, runtime)?;
        let folders = std::iter::once(&self.survivor).chain(&self.others);
        let inventory =
            Inventory::take(&replayed, folders, self.options.reads_object_stores.then_some(&stores), meter)?;
        // The combined size of snapshot and log is an upper bound for the new snapshot.
        let data_bytes = inventory.totals(&state).bytes + bytes_below(&raft);
        let room = Room::at(&place.dir, data_bytes);
        let mut findings = Findings::of(&self.survivor, &replayed, &inventory, &self.kept_secrets(), room);
        findings.warnings.extend(refusal.as_ref().map(ToString::to_string));
        findings.warnings.extend(host_clock::warning(&state, now_ms()));
        let mut report = self.inheritance(state.clone(), &inventory, &findings).preview(&self.options.new_node)?;
        add_findings(&mut report, &findings);
        Ok(RecoveryPlan { findings, report, recovery: self, state, inventory, stores, data_bytes })
    }

    fn inheritance(&self, state: State, inventory: &Inventory, findings: &Findings) -> Inheritance {
        let absent =
            state.contents.iter().map(|(blob, _)| *blob).filter(|blob| inventory.loss(*blob).is_some()).collect();
        Inheritance {
            way: Way::Recover,
            state,
            log_index: findings.log_index,
            secrets: self.kept_secrets(),
            audit_row: Some(audit_row(findings)),
            absent,
        }
    }

    /// The new node keeps the current secret and the one before it.
    fn kept_secrets(&self) -> Vec<ClusterSecret> {
        self.secrets.all().take(2).cloned().collect()
    }
}

impl RecoveryPlan {
    pub fn check_room(&self) -> Result<(), RecoverError> {
        Ok(self.findings.room.check(&self.recovery.options.new_node.place.dir)?)
    }

    /// Creates the node. The returned findings also list objects that turned out to be damaged when they were downloaded.
    pub async fn carry_out(self, meter: Arc<Meter>) -> Result<(FirstNode, Findings), RecoverError> {
        blocking(move |runtime| self.fill(&meter, runtime)).await
    }

    fn fill(self, meter: &Meter, runtime: Handle) -> Result<(FirstNode, Findings), RecoverError> {
        let Self { mut findings, recovery, state, mut inventory, stores, data_bytes, .. } = self;
        runtime.block_on(recovery.check_old_cluster(&state))?;
        let options = &recovery.options.new_node;
        let unfinished = Unfinished::begin(&options.place.dir, Some(data_bytes))?;
        let dir = &unfinished.dir;
        let store = protected_store(dir, &options.place)?;
        inventory.copy(&state, &stores, dir, runtime, meter)?;
        findings.note_contents(&state, &inventory);
        dir.write_json(&dir.recovery_file(), &findings)?;
        let lineage = flotilla_model::recovery::lineage(&state);
        let mut made = settle(options, dir, store, recovery.inheritance(state, &inventory, &findings))?;
        add_findings(&mut made.recovery, &findings);
        if let Some(new) = u128::from_str_radix(&made.cluster_id, 16).ok().filter(|_| !options.is_stopped) {
            super::promote::note_recovery(&recovery.survivor.dir, lineage, new);
            let continuation = Continuation { address: options.place.mesh_address(), since_ms: now_ms() };
            for folder in std::iter::once(&recovery.survivor).chain(&recovery.others) {
                continuation.mark(&folder.dir);
            }
        }
        unfinished.finish()?;
        Ok((made, findings))
    }
}

fn add_findings(report: &mut RecoveryReport, findings: &Findings) {
    add_unrecorded_losses(report, findings.missing.len());
    let remedy = "repeat the uploads and changes that they contain";
    report.add(Effect::Lost, "log-entries", findings.left_out_entries.len(), "log entries that are left out", remedy);
}

fn audit_row(findings: &Findings) -> Command {
    let entries = findings.left_out_entries.len();
    let files = findings.missing.len();
    let noted = Command::Audit(RecordOperation {
        operation: "cluster.recover".to_owned(),
        subject: format!("cluster {} at log index {}", findings.cluster_id, findings.log_index),
        before: None,
        after: Some(format!("log entries left out: {entries}, files without contents: {files}")),
    });
    Command::Attributed {
        origin: Origin { who: "recover".to_owned(), remote: String::new() },
        credential: "folder".to_owned(),
        command: EncodedCommand::new(&noted),
        now_ms: now_ms(),
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce(Handle) -> Result<T, RecoverError> + Send + 'static,
) -> Result<T, RecoverError> {
    let runtime = Handle::current();
    let ended = tokio::task::spawn_blocking(move || work(runtime)).await;
    ended.map_err(|error| RecoverError::Failed { reason: error.to_string() })?
}
