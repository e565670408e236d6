//! The files that an old cluster acknowledged and its promoted reserve may lack. The old folders only gain a note.
//!
//! | file | subject |
//! |---|---|
//! | `set_aside` | the logs of nodes that have returned with entries which their cluster lacks |
//! | `listing` | the late files and their deliveries |
//! | `contents` | their bytes, and the export |
//! | `receivers` | the note of the clusters that have received them |
//! | `records` | their transfers, if these have left the old cluster's log |
//! | `restore`, `report` | brings them back to the new cluster, and says what became of each |

mod contents;
mod listing;
mod receivers;
mod records;
mod report;
mod restore;
mod set_aside;

use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;

use flotilla_consensus::{Replayed, replay};
use flotilla_model::{OldSiteState, Promotion, State, recovery};

use self::set_aside::LateSources;
use super::{PromoteError, read_promotion};
use crate::data_dir::{DataDir, Identity};
use crate::succession::Superseded;

pub use listing::{LateFile, LateFiles, LateFilesOptions, Lateness, late_files};
pub(in crate::setup) use receivers::note_recovery;
pub use report::{RestoreResult, RestoredItem, RestoredLateFiles};
pub use restore::{LateRestoreError, restore_late_files};

/// The folders of an old cluster. Their nodes cannot start while this value exists.
struct OldFolders {
    dirs: Vec<DataDir>,
    /// See [`LateSources`].
    stores: Vec<DataDir>,
    homes: Vec<DataDir>,
    /// The folder with the newest log, and the state at its end.
    newest: DataDir,
    state: State,
    /// The number of full members whose folders are missing.
    unread_nodes: usize,
    _locks: Vec<Option<File>>,
}

impl OldFolders {
    fn read(folders: &[PathBuf]) -> Result<Self, PromoteError> {
        let LateSources { logs: dirs, stores, homes } = LateSources::find(folders.iter().map(DataDir::new).collect())?;
        let _locks = dirs.iter().map(DataDir::lock_for_reading).collect::<Result<Vec<_>, _>>()?;
        let mut newest: Option<(&DataDir, Replayed)> = None;
        let mut read_nodes = BTreeSet::new();
        for dir in &dirs {
            read_nodes.extend(dir.read_json::<Identity>(&dir.identity_file())?.map(|identity| identity.node));
            let replayed = replay(&dir.raft(), None, &mut |_| {}).map_err(PromoteError::Replay)?;
            if let Some((first, _)) = newest
                .as_ref()
                .filter(|(_, other)| recovery::lineage(&other.state) != recovery::lineage(&replayed.state))
            {
                return Err(PromoteError::TwoClusters {
                    folder: dir.root().to_owned(),
                    other: first.root().to_owned(),
                });
            }
            let age = |replayed: &Replayed| (replayed.state.clock_ms(), replayed.index);
            if newest.as_ref().is_none_or(|(_, other)| age(other) < age(&replayed)) {
                newest = Some((dir, replayed));
            }
        }
        let (newest, Replayed { state, .. }) = newest.ok_or(PromoteError::NoPromotion)?;
        let unread_nodes = state.members.values().filter(|one| one.is_full() && !read_nodes.contains(&one.id)).count();
        Ok(Self { newest: DataDir::new(newest.root()), dirs, stores, homes, state, unread_nodes, _locks })
    }

    fn cluster_id(&self) -> String {
        format!("{:032x}", self.state.cluster().id)
    }

    /// The promotion according to a copy of `promotion.json`, or else to a notice in one of the folders.
    fn promotion(&self, file: Option<&PathBuf>) -> Result<Promotion, PromoteError> {
        for dir in &self.dirs {
            let promotion = match file {
                Some(file) => read_promotion(dir, file)?,
                None => Superseded::read(dir)?.map(|record| record.promotion),
            };
            if let Some(promotion) = promotion {
                return Ok(promotion);
            }
        }
        Err(PromoteError::NoPromotion)
    }

    /// Every majority includes a full node, so the logs of all full nodes contain every step that was recorded before it ran.
    fn old_site(&self, promotion: Promotion) -> Result<OldSiteState, PromoteError> {
        // Other recoveries than promotions name no cluster.
        if !promotion.former_cluster.is_empty() && self.cluster_id() != promotion.former_cluster {
            let folder = self.newest.root().to_owned();
            return Err(PromoteError::OtherCluster { folder, cluster: promotion.former_cluster });
        }
        // The replay fails if a snapshot has replaced that part of the log.
        let until = |dir: &DataDir| replay(&dir.raft(), Some(promotion.last_index? + 1), &mut |_| {}).ok();
        let base = self.dirs.iter().filter(|_| promotion.is_forced).find_map(until).map(|replayed| replayed.state);
        // Without a known parting, the whole history would count as late.
        let state =
            if promotion.left_ms == 0 { self.state.clone() } else { records::with_late_transfers(self, &promotion) };
        Ok(OldSiteState::new(state, base, promotion, self.unread_nodes == 0))
    }
}
