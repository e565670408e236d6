//! The note in an old folder that names the clusters which have received its late files. These clusters may not know of each other.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::PromoteError;
use crate::data_dir::DataDir;

const FORMAT_VERSION: u32 = 1;

#[derive(Default, Serialize, Deserialize)]
struct Note {
    restores: BTreeSet<NotedRestore>,
}

/// Two lineages. The first is needed because a folder may later serve another cluster.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct NotedRestore {
    from: String,
    into: String,
}

#[derive(Default)]
pub(super) struct Receivers {
    /// Another cluster has received the files, and may have delivered them.
    pub(super) has_other: bool,
    /// No folder is an original, so the note of an earlier restore may be missing.
    pub(super) has_only_copies: bool,
    /// The number of folders in which the note could not be written.
    pub(super) unnoted_folders: usize,
}

/// Whether no folder has an original elsewhere, which would lack the note and yet vouch for a later restore.
pub(super) fn are_originals(dirs: &[DataDir]) -> bool {
    dirs.iter().all(|dir| flotilla_consensus::is_original(&dir.raft()))
}

/// Whether there are both copies and originals. An earlier restore may have left its note only in the originals of the copies.
pub(super) fn are_mixed(dirs: &[DataDir]) -> bool {
    !are_originals(dirs) && dirs.iter().any(|dir| flotilla_consensus::is_original(&dir.raft()))
}

/// Notes a restore between two lineages. Call this before the first change, because an interrupted restore delivers files too.
pub(super) fn note_receiver(dirs: &[DataDir], from: u128, into: u128) -> Result<Receivers, PromoteError> {
    let has_only_copies = !dirs.iter().any(|dir| flotilla_consensus::is_original(&dir.raft()));
    let mut receivers = Receivers { has_only_copies, ..Receivers::default() };
    for dir in dirs {
        let own = NotedRestore { from: format!("{from:032x}"), into: format!("{into:032x}") };
        let path = dir.late_receivers_file();
        let mut note: Note = dir.read_versioned(&path, FORMAT_VERSION)?.unwrap_or_default();
        receivers.has_other |= note.restores.iter().any(|one| one.from == own.from && one.into != own.into);
        if note.restores.insert(own) && dir.write_versioned(&path, FORMAT_VERSION, &note).is_err() {
            receivers.unnoted_folders += 1;
        }
    }
    Ok(receivers)
}

/// Notes that `recover` has continued from the folder, so that a later restore of its late files asks before each delivery. A folder
/// that cannot be written is reported by that restore.
pub(in crate::setup) fn note_recovery(dir: &DataDir, from: u128, into: u128) {
    if let Err(error) = note_receiver(std::slice::from_ref(dir), from, into) {
        tracing::warn!(%error, "the recovery was not noted in the survivor's folder");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_V1: &str = r#"{"format_version": 1, "restores": [
        {"from": "00000000000000000000000000000001", "into": "00000000000000000000000000000002"}]}"#;

    #[test]
    fn an_original_does_not_vouch_for_a_copy_of_another_folder() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let dirs = folders.each_ref().map(|folder| DataDir::new(folder.path()));
        assert!(note_receiver(&dirs, 1, 2).unwrap().has_only_copies);
        assert!(!are_mixed(&dirs));

        std::fs::create_dir(dirs[1].raft()).unwrap();
        std::fs::write(dirs[1].raft().join("moved"), "").unwrap();
        assert!(!note_receiver(&dirs, 1, 2).unwrap().has_only_copies);
        assert!(are_mixed(&dirs) && !are_mixed(&dirs[1..]));
    }

    #[test]
    fn a_note_in_a_copy_does_not_protect_the_original() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let dirs = folders.each_ref().map(|folder| DataDir::new(folder.path()));
        for dir in &dirs {
            assert!(!are_originals(&dirs));
            std::fs::create_dir(dir.raft()).unwrap();
            std::fs::write(dir.raft().join("moved"), "").unwrap();
        }
        assert!(are_originals(&dirs));
    }

    #[test]
    fn only_another_receiver_of_the_same_files_counts() {
        let folder = tempfile::tempdir().unwrap();
        let dirs = [DataDir::new(folder.path())];
        std::fs::write(dirs[0].late_receivers_file(), SAMPLE_V1).unwrap();
        for (from, into, has_other) in [(1, 2, false), (4, 5, false), (1, 3, true), (1, 3, true), (1, 2, true)] {
            assert_eq!(note_receiver(&dirs, from, into).unwrap().has_other, has_other, "{from} into {into}");
        }
    }
}
