//! Creates the first node of a new cluster from a backup of another cluster. `recover` uses the same parts.
//!
//! | file | subject |
//! |---|---|
//! | `contents` | copies files from the archive into the node's store |
//! | `folder` | keeps a node from starting until the folder is complete |
//! | `follow_up` | counters, Edges, objects and zones that the operator has to check |
//! | `sealed` | whether the archive's secrets decrypt the sealed values in its state |
//! | `verify` | proves that an archive can be restored, without creating a folder |

mod contents;
mod folder;
mod follow_up;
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
use flotilla_model::{Authority, BlobId, Command, NewHome, NodeId, Rejection, SetMemberZone, State};
use flotilla_pki::{ClusterSecret, SecretFileError, Store, StoreError};
use serde::Serialize;
use tokio::runtime::Handle;

use super::preflight::{self, Obstacles};
use super::trust::{TrustError, load_or_make_authority, store_trust};
use super::{NodeLocation, random_number};
use crate::data_dir::{DataDir, DataDirError, Identity};
use crate::root_key::{Protection, RootKeyError};

pub(super) use contents::ContentWriter;
pub use folder::Room;
pub(crate) use folder::check_finished;
pub(super) use folder::{Unfinished, bytes_below};
pub use follow_up::{ContinuedCounter, FollowUp};
pub(super) use follow_up::{guard_warning, skip_counters};
pub(super) use sealed::unopened;
pub use sealed::{lost_key_warning, unopened_data_keys};
pub use verify::{Verified, verify};

/// The settings with which `restore` creates a node from a backup.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    pub place: NodeLocation,
    /// See [`NewHome::runs_pending_steps`].
    pub runs_pending_steps: bool,
    /// See [`NewHome::is_stopped`].
    pub is_stopped: bool,
    /// How many numbers each `{counter}` skips. If `None`, the gap is estimated for each counter.
    pub counter_gap: Option<u64>,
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
    let (state, log_index) = (restorable.state.state, restorable.end.log_index);
    let made = settle(
        options,
        dir,
        store,
        Inheritance { state, log_index, secrets, audit_row: None, absent: BTreeSet::new() },
    )?;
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
    inheritance: Inheritance,
) -> Result<FirstNode, RestoreError> {
    let place = &options.place;
    let Inheritance { mut state, log_index, secrets, audit_row, absent } = inheritance;
    let secret = secrets.first().ok_or(RestoreError::NoSecret)?;
    store.save_secrets(secret, None)?;
    let authority = load_or_make_authority(&store, place)?;
    let cluster_id = random_number().ok_or(RestoreError::Random)?;
    let now_ms = now_ms();
    let follow_up = FollowUp::prepare(&mut state, options, now_ms);
    let node = state.settle(&NewHome {
        cluster_id,
        name: place.name.clone(),
        mesh_address: place.mesh_address(),
        admin_url: place.admin_url(),
        transfer_url: place.transfer_url(),
        authority: Authority {
            fingerprint: authority.fingerprint().to_string(),
            certificate_pem: authority.certificate_pem(),
            node: None,
            added_ms: now_ms,
        },
        runs_pending_steps: options.runs_pending_steps,
        is_stopped: options.is_stopped,
        now_ms,
    })?;
    for command in state.raising_commands(now_ms) {
        state.apply(&command)?;
    }
    if place.zone.is_some() {
        state.apply(&Command::Members(SetMemberZone { node, zone: place.zone.clone(), now_ms }))?;
    }
    state.give_up_contents(&absent);
    if let Some(row) = &audit_row {
        state.apply(row)?;
    }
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
        cluster_id: format!("{cluster_id:032x}"),
        cluster_name: state.cluster().name.clone(),
        node,
        seeds: Vec::new(),
    };
    dir.write_json(&dir.identity_file(), &identity)?;
    dir.write(&dir.config_file(), place.node_file().as_bytes())?;
    Ok(FirstNode {
        node,
        cluster_id: identity.cluster_id,
        authority_fingerprint: authority.fingerprint().to_string(),
        config_file: dir.config_file(),
        admin_url: place.admin_url(),
        transfer_url: place.transfer_url(),
        follow_up,
    })
}
