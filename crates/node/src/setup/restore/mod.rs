//! Creates the first node of a new cluster from a backup of another cluster. `recover` uses the same parts.
//!
//! | file | subject |
//! |---|---|
//! | `contents` | copies files from the archive into the node's store |
//! | `folder` | keeps a node from starting until the folder is complete |
//! | `follow_up` | counters, Edges, objects and zones that the operator has to check |
//! | `counter_note` | keeps a second restore from using the same numbers |
//! | `new_state` | the state of the new cluster |
//! | `original` | whether the original cluster still works |
//! | `safeguards` | the choices and the report that promotions share |
//! | `sealed` | whether the archive's secrets decrypt the sealed values in its state |
//! | `verify` | proves that an archive can be restored, without creating a folder |

mod contents;
mod counter_note;
mod folder;
mod follow_up;
mod new_state;
mod original;
mod safeguards;
mod sealed;
mod verify;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use flotilla_actors::certificates::alias_in_force;
use flotilla_backup::{ArchiveError, Meter, Password, Source, read};
use flotilla_client::{LocalToken, LocalTokenError};
use flotilla_clock::now_ms;
use flotilla_config::parameters::TlsPort;
use flotilla_consensus::disk::{DirectoryDisk, Disk};
use flotilla_consensus::{BeginError, PeerAddress, begin_with_state};
use flotilla_files::{OpenError, StoreError as FileStoreError};
use flotilla_model::recovery::{RecoveryReport, Way};
use flotilla_model::{Authority, BlobId, Command, NodeId, Rejection, State};
use flotilla_pki::{ClusterSecret, SecretFileError, Store, StoreError};
use serde::Serialize;
use tokio::runtime::Handle;

use self::new_state::SettledState;
use super::NodeLocation;
use super::preflight::{self, Obstacles};
use super::trust::{TrustError, load_or_make_authority, store_trust};
use crate::data_dir::{DataDir, DataDirError, Identity};
use crate::root_key::{Protection, RootKeyError};

pub(super) use contents::ContentWriter;
pub use folder::Room;
pub(crate) use folder::check_finished;
pub(super) use folder::{Unfinished, bytes_below};
pub use follow_up::{ContinuedCounter, FollowUp};
pub(super) use follow_up::{guard_warning, skip_counters};
pub(crate) use original::{ANSWER_TIMEOUT, HandOverUndone, OriginalCluster, WaiverDisproved, WorkingOriginal};
pub use safeguards::SafeguardOptions;
pub(super) use safeguards::{add_unrecorded_losses, report_of};
pub(super) use sealed::unopened;
pub use sealed::{lost_key_warning, unopened_data_keys};
pub use verify::{Verified, verify};

/// The settings with which `restore` creates a node from a backup.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    pub place: NodeLocation,
    pub safeguards: SafeguardOptions,
    /// See [`flotilla_model::NewHome::is_stopped`].
    pub is_stopped: bool,
    /// The folder of the archive or the survivor, which gets a note of the counters.
    pub source_folder: Option<PathBuf>,
}

/// The first node of a new cluster that takes over the state of a former cluster.
#[derive(Clone, Debug, Serialize)]
pub struct FirstNode {
    pub node: NodeId,
    pub cluster_id: String,
    pub authority_fingerprint: String,
    pub config_file: PathBuf,
    pub admin_url: String,
    pub transfer_url: String,
    #[serde(flatten)]
    pub follow_up: FollowUp,
    /// The commands add the report to their JSON, also where they create no node.
    #[serde(skip)]
    pub recovery: RecoveryReport,
}

/// The result of `restore`: the new node, and a summary of the archive.
#[derive(Clone, Debug, Serialize)]
pub struct RestoreReport {
    #[serde(flatten)]
    pub made: FirstNode,
    pub archive: Verified,
}

/// The data that the new cluster inherits from the former one, apart from file contents.
pub(super) struct Inheritance {
    pub(super) way: Way,
    pub(super) state: State,
    pub(super) log_index: u64,
    /// The current secret comes first.
    pub(super) secrets: Vec<ClusterSecret>,
    /// An additional row for the new cluster's audit log.
    pub(super) audit_row: Option<Command>,
    /// Blobs that are recorded as having no copy.
    pub(super) absent: BTreeSet<BlobId>,
}

/// Why `restore` failed. The command can be repeated once the cause is fixed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("--name: {0}")]
    Name(flotilla_config::Mismatch),
    #[error(transparent)]
    Obstacles(#[from] Obstacles),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error("{folder:?} is not empty: choose another --dir, or empty it")]
    NotEmpty { folder: PathBuf },
    #[error("{folder:?} has {free_mib} MiB free, and the new node needs {needed_mib} MiB")]
    NoSpace { folder: PathBuf, free_mib: u64, needed_mib: u64 },
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("the folder for files cannot be used: {0}")]
    Files(#[from] OpenError),
    #[error("a file cannot be stored: {0}")]
    File(#[from] FileStoreError),
    #[error("the cluster secret in the archive is not usable: {0}")]
    Secret(#[from] SecretFileError),
    #[error("the archive holds no cluster secret")]
    NoSecret,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error("the state of the original cluster cannot be used here: {0}")]
    State(#[from] Rejection),
    #[error(transparent)]
    Log(#[from] BeginError),
    #[error(transparent)]
    LocalToken(#[from] LocalTokenError),
    #[error(
        "this host's clock is before the time of the state, {state_time}, so the numbers that counters must skip cannot be estimated: \
         correct the clock, or add --counter-gap"
    )]
    ClockBehind { state_time: String },
    #[error("the note of an earlier restore is not usable: {0}; repair it, or delete it and choose a --counter-gap")]
    CounterNote(DataDirError),
    #[error(
        "an earlier recovery has continued this cluster, so --run-pending-steps could deliver files twice: \
         omit the option, or delete {note:?} if that recovery's cluster has never run"
    )]
    RestoredBefore { note: PathBuf },
    #[error("the new state contains no report of the recovery")]
    NoReport,
    #[error("the system's random number generator failed")]
    Random,
    #[error("the restore was interrupted: repeat it")]
    Interrupted,
}

/// Creates the node. An interrupted restore can be repeated, and no node starts from the folder until it is complete.
pub async fn restore(
    options: RestoreOptions,
    source: Source,
    password: Option<Arc<Password>>,
    meter: Arc<Meter>,
) -> Result<RestoreReport, RestoreError> {
    options.place.check().map_err(RestoreError::Name)?;
    let place = preflight::look_at_place(&options.place).await?;
    let options = RestoreOptions { place, ..options };
    let runtime = Handle::current();
    let work = move || fill(&options, source, password.as_deref(), &meter, runtime);
    tokio::task::spawn_blocking(work).await.map_err(|_| RestoreError::Interrupted)?
}

fn fill(
    options: &RestoreOptions,
    source: Source,
    password: Option<&Password>,
    meter: &Meter,
    runtime: Handle,
) -> Result<RestoreReport, RestoreError> {
    let place = &options.place;
    let unfinished = Unfinished::begin(&place.dir, source.length)?;
    let dir = &unfinished.dir;
    let store = protected_store(dir, place)?;
    let mut contents = ContentWriter::open(dir, runtime)?;
    let restorable = read(source, password, dir.root(), &mut contents, meter)?;
    contents.finish()?;
    let archive = Verified::of(&restorable, meter)?;
    let secrets = restorable.secrets.iter().map(|text| ClusterSecret::from_text(text)).collect::<Result<_, _>>()?;
    let mut absent = restorable.end.missing_contents();
    let log_index = restorable.end.log_index;
    let state = restorable.state.state;
    absent.retain(|blob| state.contents.get(blob).is_some());
    let inheritance = Inheritance { way: Way::Restore, state, log_index, secrets, audit_row: None, absent };
    let mut made = settle(options, dir, store, inheritance)?;
    add_unrecorded_losses(&mut made.recovery, archive.files_without_contents.count as usize);
    unfinished.finish()?;
    Ok(RestoreReport { made, archive })
}

/// Fetches the new node's root key. Call this before the long work begins.
pub(super) fn protected_store(dir: &DataDir, place: &NodeLocation) -> Result<Store, RestoreError> {
    Ok(Protection::of_new_node(dir, place.root_key.as_ref())?.apply()?)
}

/// Sets up everything except the files, with this node as the only member in the state.
pub(super) fn settle(
    options: &RestoreOptions,
    dir: &DataDir,
    store: Store,
    mut inheritance: Inheritance,
) -> Result<FirstNode, RestoreError> {
    let place = &options.place;
    let secret = &inheritance.secrets.first().ok_or(RestoreError::NoSecret)?.clone();
    store.save_secrets(secret, None)?;
    let authority = load_or_make_authority(&store, place)?;
    let trusted = Authority {
        fingerprint: authority.fingerprint().to_string(),
        certificate_pem: authority.certificate_pem(),
        node: None,
        added_ms: now_ms(),
    };
    OriginalCluster::of_restore(&inheritance.state, options).leave_note(dir)?;
    let SettledState { node, mut follow_up, report, note } = inheritance.settle_state(options, trusted)?;
    let Inheritance { state, log_index, secrets, .. } = inheritance;
    let alias = alias_in_force(&state, node, TlsPort::Cluster);
    store_trust(&store, secret, &authority, place, node.0, &alias, &[])?;
    // During a secret rotation, some values are still sealed with the previous secret.
    store.save_secrets(secret, secrets.get(1))?;

    let disk: Arc<dyn Disk> = Arc::new(DirectoryDisk::open(&dir.raft()).map_err(BeginError::from)?);
    let address = PeerAddress { name: place.name.clone(), address: place.mesh_address() };
    begin_with_state(&disk, node, address, log_index.max(1), &state)?;
    LocalToken::load_or_create(dir.root())?;
    let identity = Identity {
        format_version: Identity::FORMAT_VERSION,
        cluster_id: format!("{:032x}", state.cluster().id),
        cluster_name: state.cluster().name.clone(),
        node,
        seeds: Vec::new(),
    };
    dir.write_json(&dir.identity_file(), &identity)?;
    dir.write(&dir.config_file(), place.node_file().as_bytes())?;
    follow_up.leave_note(note, &state, options);
    Ok(FirstNode {
        node,
        cluster_id: identity.cluster_id,
        authority_fingerprint: authority.fingerprint().to_string(),
        config_file: dir.config_file(),
        admin_url: place.admin_url(),
        transfer_url: place.transfer_url(),
        follow_up,
        recovery: report,
    })
}
