//! Replaces the reserve's log and identity with those of the new cluster, so that a crash leaves either the reserve or the promoted node.
//!
//! The new log is built in a subfolder of `raft/`, which may be a disk of its own. Writing the file `promoting` decides the promotion.
//! Each step after that can be repeated, and both the command and a starting node repeat them.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flotilla_consensus::disk::{DirectoryDisk, Disk};
use flotilla_consensus::{BeginError, PeerAddress, begin_with_state};
use flotilla_model::{NodeId, State};

use crate::data_dir::{DataDir, DataDirError, Identity};
use crate::setup::restore::OriginalCluster;

/// The new log while the old one still exists.
const STAGED: &str = "promoted";
/// The new log while its files move up.
const ARRIVING: &str = "arriving";

/// Builds the new cluster's log. The reserve ignores it until [`decide`].
pub(super) fn stage(
    dir: &DataDir,
    node: NodeId,
    address: PeerAddress,
    index: u64,
    state: &State,
) -> Result<(), BeginError> {
    let disk: Arc<dyn Disk> = Arc::new(DirectoryDisk::open(&dir.raft().join(STAGED))?);
    begin_with_state(&disk, node, address, index.max(1), state)?;
    Ok(sync(&dir.raft())?)
}

pub(super) fn decide(dir: &DataDir, identity: &Identity) -> Result<(), DataDirError> {
    dir.write_json(&dir.promoting_file(), identity)
}

/// Finishes a promotion that was decided, or removes the remains of one that was not. The caller holds the folder's lock.
pub(crate) fn finish_promotion(dir: &DataDir) -> Result<(), DataDirError> {
    let raft = dir.raft();
    let wrong = |source| DataDirError::Write { path: raft.clone(), source };
    let Some(identity) = dir.read_versioned::<Identity>(&dir.promoting_file(), Identity::FORMAT_VERSION)? else {
        if raft.join(STAGED).is_dir() {
            dir.remove(&dir.promotion_file())?;
            OriginalCluster::remove_note(dir)?;
            fs::remove_dir_all(raft.join(STAGED)).map_err(wrong)?;
        }
        return Ok(());
    };
    replace_log(&raft).map_err(wrong)?;
    // The commands on this host must not fall back to the nodes of the old cluster.
    dir.remove(&dir.addresses_file())?;
    dir.remove(&dir.reserve_progress())?;
    dir.write_json(&dir.identity_file(), &identity)?;
    dir.remove(&dir.promoting_file())?;
    sync(dir.root()).map_err(|source| DataDirError::Write { path: dir.root().to_owned(), source })
}

fn replace_log(raft: &Path) -> io::Result<()> {
    let staged = raft.join(STAGED);
    let arriving = raft.join(ARRIVING);
    if staged.try_exists()? {
        for name in files_in(raft)? {
            fs::remove_file(raft.join(name))?;
        }
        sync(raft)?;
        fs::rename(&staged, &arriving)?;
        sync(raft)?;
    }
    if arriving.try_exists()? {
        for name in files_in(&arriving)? {
            fs::rename(arriving.join(&name), raft.join(&name))?;
        }
        sync(raft)?;
        fs::remove_dir(&arriving)?;
    }
    sync(raft)
}

pub(super) fn files_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for item in fs::read_dir(folder)? {
        let item = item?;
        if item.file_type()?.is_file() {
            names.push(PathBuf::from(item.file_name()));
        }
    }
    names.sort();
    Ok(names)
}

fn sync(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first format version of `promoting`.
    const MARKER: &str = r#"{"format_version": 1, "cluster_id": "new", "cluster_name": "", "node": 3, "seeds": []}"#;

    fn identity(cluster: &str) -> Identity {
        Identity {
            format_version: Identity::FORMAT_VERSION,
            cluster_id: cluster.to_owned(),
            cluster_name: String::new(),
            node: NodeId(3),
            seeds: Vec::new(),
        }
    }

    #[test]
    fn a_crash_at_any_step_leaves_the_reserve_or_ends_in_the_promoted_node() {
        // Each file contains its initial path. The old and the new log both have a file `origin`.
        for (is_decided, own_cluster, files, expected) in [
            (false, "old", &["log", "origin", "promoted/snapshot"][..], ["log", "origin"]),
            (true, "old", &["log", "origin", "promoted/origin", "promoted/snapshot"], ["origin", "snapshot"]),
            (true, "old", &["origin", "promoted/origin", "promoted/snapshot"], ["origin", "snapshot"]),
            (true, "old", &["arriving/origin", "arriving/snapshot"], ["origin", "snapshot"]),
            (true, "old", &["origin", "arriving/snapshot"], ["origin", "snapshot"]),
            (true, "old", &["origin", "snapshot"], ["origin", "snapshot"]),
            (true, "new", &["origin", "snapshot"], ["origin", "snapshot"]),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let dir = DataDir::new(folder.path());
            for file in files {
                let path = dir.raft().join(file);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, file).unwrap();
            }
            dir.write_json(&dir.identity_file(), &identity(own_cluster)).unwrap();
            fs::write(dir.promotion_file(), "{}").unwrap();
            OriginalCluster::of_promotion(&State::default(), false).leave_note(&dir).unwrap();
            if is_decided {
                fs::write(dir.promoting_file(), MARKER).unwrap();
            }
            finish_promotion(&dir).unwrap();
            assert_eq!(dir.promotion_file().exists(), is_decided);
            assert_eq!(dir.root().join("original.json").exists(), is_decided);
            assert_eq!(files_in(&dir.raft()).unwrap(), expected.map(PathBuf::from), "{files:?}");
            assert_eq!(fs::read_dir(dir.raft()).unwrap().count(), 2, "{files:?}");
            let newest = files.iter().rev().find(|file| file.ends_with("origin")).unwrap();
            assert_eq!(fs::read_to_string(dir.raft().join("origin")).unwrap(), *newest);
            let own = dir.read_json::<Identity>(&dir.identity_file()).unwrap();
            assert_eq!(
                (own, dir.promoting_file().exists()),
                (Some(identity(if is_decided { "new" } else { "old" })), false)
            );
        }
    }
}
