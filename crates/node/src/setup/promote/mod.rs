//! Makes a stopped reserve node the first node of a new main cluster, in its own folder.
//!
//! No contents are read or copied, so the time depends only on the size of the state. The promotion first examines everything and reports
//! what would be lost; only then does it write.
//!
//! | file | subject |
//! |---|---|
//! | `reserve_data` | the state and the contents that the reserve has |
//! | `verdict` | asks the old cluster, and decides whether the promotion is allowed |
//! | `room` | the disk space that the promotion needs |
//! | `findings` | the report |
//! | `host_clock` | the check of this host's clock against the cluster's time |
//! | `switch` | replaces the log in a way that survives a crash |
//! | `rehearsal` | an isolated copy of a running reserve |
//! | `late_files` | the files that an old cluster has and the new one lacks |
//! | `error` | the messages |

mod error;
mod findings;
pub(super) mod host_clock;
mod late_files;
mod rehearsal;
mod reserve_data;
mod room;
mod switch;
mod verdict;

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use bytes::Bytes;
use flotilla_config::NodeConfig;
use flotilla_consensus::{PeerAddress, is_original, replay};
use flotilla_files::{BlobDigest, BlobStore, BlobStoreConfig, StoreError};
use flotilla_model::{BlobId, Promotion};
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;

use self::reserve_data::{PromotedState, ReserveData, ReserveFolder};
use crate::data_dir::{DataDir, DataDirError, Identity};
use crate::setup::SafeguardOptions;
use crate::setup::restore::OriginalCluster;

pub use error::PromoteError;
pub use findings::PromotionFindings;
pub(super) use late_files::note_recovery;
pub use late_files::{
    LateFile, LateFiles, LateFilesOptions, LateRestoreError, Lateness, RestoreResult, RestoredItem, RestoredLateFiles,
    late_files, restore_late_files,
};
pub use rehearsal::rehearse;
pub(crate) use switch::finish_promotion;
pub use verdict::{OldNodeState, OldNodeStatus};

/// This many small contents are written at the same time, so that they share syncs.
const WRITES_MAX: usize = 64;
/// The format version of `promotion.json` and `rehearsal.json`.
const REPORT_VERSION: u32 = 1;

/// The reserve node, and how it is promoted.
#[derive(Clone, Debug)]
pub struct PromoteOptions {
    pub node_file: PathBuf,
    pub config: NodeConfig,
    /// The operating system's user, for the audit log.
    pub operator: String,
    /// A planned switch holds nothing and skips no numbers, so it ignores these.
    pub safeguards: SafeguardOptions,
}

/// The result of [`prepare_promotion`].
pub enum PreparedPromotion {
    /// An earlier run has already promoted the node.
    Done(Promotion),
    Prepared(Box<PromotionPlan>),
}

/// Everything needed to promote the node. Nothing has been written yet, and the node cannot start while this value exists.
pub struct PromotionPlan {
    pub findings: PromotionFindings,
    data: ReserveData,
    _lock: File,
}

/// Contents of `promotion.json`. Only the promotion is read back.
#[derive(Serialize, Deserialize)]
struct PromotionFile<F> {
    promotion: Promotion,
    findings: F,
}

/// Checks that the promotion is allowed, and finds out what it would lose.
pub async fn prepare_promotion(options: PromoteOptions, is_forced: bool) -> Result<PreparedPromotion, PromoteError> {
    let dir = DataDir::new(&options.config.node.data_dir);
    check_user(&dir)?;
    if let Some(promotion) = finished_promotion(&dir)?.filter(|_| !dir.promoting_file().exists()) {
        return Ok(PreparedPromotion::Done(promotion));
    }
    let lock = dir.lock().map_err(|error| match error {
        DataDirError::Locked { path } => PromoteError::Running { folder: path },
        error => error.into(),
    })?;
    finish_promotion(&dir)?;
    if let Some(promotion) = finished_promotion(&dir)? {
        return Ok(PreparedPromotion::Done(promotion));
    }
    let data = blocking(move |runtime| read_stopped(options, &runtime)).await?;
    let old_nodes = data.check_allowed(is_forced).await?;
    blocking(move |_| {
        if !is_forced && !is_original(&data.folder.dir.raft()) {
            return Err(PromoteError::CopiedFolder);
        }
        let full_disk = room::check(&data)?;
        let contact_ms = data.folder.progress.as_ref().and_then(|progress| progress.host_ms);
        let progress_file = data.folder.dir.reserve_progress();
        let late_clock = host_clock::check(&data.replayed.state, contact_ms, flotilla_clock::now_ms(), &progress_file)?;
        let mut findings = PromotionFindings::of(&data, is_forced, old_nodes)?;
        findings.warnings.extend(full_disk.into_iter().chain(late_clock));
        Ok(PreparedPromotion::Prepared(Box::new(PromotionPlan { findings, data, _lock: lock })))
    })
    .await
}

/// The node could not read files that another user has created in its folder.
fn check_user(dir: &DataDir) -> Result<(), PromoteError> {
    let folder = dir.root().to_owned();
    let owner = folder.metadata().map_err(|source| DataDirError::Read { path: folder.clone(), source })?.uid();
    if owner == rustix::process::geteuid().as_raw() { Ok(()) } else { Err(PromoteError::OtherUser { folder, owner }) }
}

fn read_promotion(dir: &DataDir, file: &std::path::Path) -> Result<Option<Promotion>, DataDirError> {
    Ok(dir.read_versioned::<PromotionFile<serde::de::IgnoredAny>>(file, REPORT_VERSION)?.map(|file| file.promotion))
}

/// The report is written before the switch, so it counts only if the node belongs to the cluster that it names.
fn finished_promotion(dir: &DataDir) -> Result<Option<Promotion>, DataDirError> {
    let identity: Option<Identity> = dir.read_json(&dir.identity_file())?;
    let is_own = |promotion: &Promotion| identity.is_some_and(|identity| identity.cluster_id == promotion.cluster);
    Ok(read_promotion(dir, &dir.promotion_file())?.filter(is_own).filter(|_| !dir.superseded_file().exists()))
}

fn read_stopped(options: PromoteOptions, runtime: &Handle) -> Result<ReserveData, PromoteError> {
    let folder = ReserveFolder::open(options)?;
    let replayed = replay(&folder.dir.raft(), None, &mut |_| {}).map_err(PromoteError::Replay)?;
    folder.check_role(&replayed.state)?;
    if replayed.state.is_isolated() {
        return Err(PromoteError::Isolated);
    }
    let store = BlobStore::open(BlobStoreConfig::new(folder.dir.blobs()), runtime.clone())?;
    let data = ReserveData::new(folder, replayed, |blob, _| store.contains(blob) && !store.is_damaged(blob));
    runtime.block_on(store.close());
    Ok(data)
}

impl PromotionPlan {
    /// Promotes the node. If this is interrupted, the node is either still a reserve, or its next start finishes the promotion.
    pub async fn carry_out(self) -> Result<(Promotion, PromotionFindings), PromoteError> {
        let is_forced = self.findings.is_forced;
        if is_forced || self.findings.is_closure_unchecked {
            // The operator may have taken a long time to confirm.
            self.data.check_allowed(is_forced).await?;
        }
        blocking(move |runtime| self.write(&runtime)).await
    }

    fn write(self, runtime: &Handle) -> Result<(Promotion, PromotionFindings), PromoteError> {
        let Self { mut findings, data, _lock } = self;
        let ReserveFolder { dir, identity, options, .. } = &data.folder;
        store_small_contents(&data, runtime)?;
        let PromotedState { state, promotion, counters, report } =
            data.promoted(findings.is_forced, &findings.missing)?;
        findings.counters = counters;
        findings.recovery = report;
        let name = options.config.node.name.clone();
        let address = promotion.mesh_address.clone();
        switch::stage(dir, identity.node, PeerAddress { name, address }, data.replayed.index, &state)?;
        let report = PromotionFile { promotion: promotion.clone(), findings: &findings };
        dir.write_versioned(&dir.promotion_file(), REPORT_VERSION, &report)?;
        let identity = Identity { cluster_id: promotion.cluster.clone(), seeds: Vec::new(), ..identity.clone() };
        let original = if findings.is_forced {
            OriginalCluster::of_promotion(&data.replayed.state, options.safeguards.waivers.runs_pending_steps)
        } else {
            OriginalCluster::of_planned_switch(&data.replayed.state)
        };
        original.leave_note(dir)?;
        switch::decide(dir, &identity)?;
        finish_promotion(dir)?;
        Ok((promotion, findings))
    }
}

/// Writes the contents that the reserve has only in its log, because the new cluster's log starts empty.
fn store_small_contents(data: &ReserveData, runtime: &Handle) -> Result<(), PromoteError> {
    let contents = data.inventory.bytes_from_log(&data.replayed.state).map_err(PromoteError::Log)?;
    if contents.is_empty() {
        return Ok(());
    }
    // `room` has checked the space.
    let config = BlobStoreConfig { reserve_bytes: 0, ..BlobStoreConfig::new(data.folder.dir.blobs()) };
    let store = BlobStore::open(config, runtime.clone())?;
    let writes = stream::iter(contents).map(|(blob, digest, bytes)| write_small(&store, blob, digest, bytes));
    let written = runtime.block_on(writes.buffer_unordered(WRITES_MAX).try_collect::<Vec<()>>());
    runtime.block_on(store.close());
    Ok(written.map(drop)?)
}

async fn write_small(store: &BlobStore, blob: BlobId, digest: BlobDigest, bytes: Bytes) -> Result<(), StoreError> {
    let mut writer = store.replacing_writer(blob, digest)?;
    writer.write(bytes).await?;
    writer.finish(Some(digest)).await.map(drop)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce(Handle) -> Result<T, PromoteError> + Send + 'static,
) -> Result<T, PromoteError> {
    let runtime = Handle::current();
    let ended = tokio::task::spawn_blocking(move || work(runtime)).await;
    ended.map_err(|error| PromoteError::Failed { reason: error.to_string() })?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_format_version_of_the_report_can_be_read() {
        let sample = serde_json::json!({
            "format_version": 1,
            "promotion": {
                "former_cluster": "0a", "cluster": "0b", "node": 4, "mesh_address": "n4:1", "is_forced": true,
                "left_ms": 5, "promoted_ms": 6, "last_transfer": 7, "missing_since_ms": 3,
            },
            "findings": {"files": 2, "missing": []},
        });
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        dir.write_json(&dir.promotion_file(), &sample).unwrap();
        let promotion = read_promotion(&dir, &dir.promotion_file()).unwrap().unwrap();
        assert_eq!(serde_json::to_value(promotion).unwrap(), sample["promotion"]);
    }
}
