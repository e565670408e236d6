//! Keeps a log that contradicted the cluster's, together with all that is needed to read its files.
//!
//! Each `raft.diverged/NUMBER/` is laid out like the folder of a stopped node. Its contents are hard links, which the blob store does not
//! overwrite. An empty file `lineage-ID` names the lineage of its state, so that the node need not read the log at every start.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use crate::data_dir::{DataDir, DataDirError};

const KEPT_PATHS: [&str; 4] = ["identity.json", "pki", "blobs/large", "blobs/segments"];
const UNFINISHED_NAME: &str = "unfinished";

fn lineage_name(lineage: u128) -> String {
    format!("lineage-{lineage:032x}")
}

impl DataDir {
    /// Moves the log and snapshots to a new folder, so that the next start finds none. `lineage` is that of their state.
    pub fn set_log_aside(&self, lineage: u128) -> Result<PathBuf, DataDirError> {
        let number = self.numbered_folders()?.last().map_or(1, |(last, _)| last + 1);
        let aside = Self::new(self.diverged_raft().join(format!("{number:04}")));
        let path = aside.root().to_owned();
        self.move_log(&aside, lineage).map_err(|source| DataDirError::Write { path: path.clone(), source })?;
        Ok(path)
    }

    /// The log moves last. After an interruption, the node therefore finds the contradiction again.
    fn move_log(&self, aside: &Self, lineage: u128) -> io::Result<()> {
        let unfinished = Self::new(self.diverged_raft().join(UNFINISHED_NAME));
        if unfinished.root().exists() {
            fs::remove_dir_all(unfinished.root())?;
        }
        DirBuilder::new().recursive(true).mode(0o700).create(unfinished.blobs())?;
        for path in KEPT_PATHS {
            link_all(&self.root().join(path), &unfinished.root().join(path))?;
        }
        File::create(unfinished.root().join(lineage_name(lineage)))?;
        sync(&unfinished.blobs())?;
        sync(unfinished.root())?;
        fs::rename(unfinished.root(), aside.root())?;
        sync(&self.diverged_raft())?;
        fs::rename(self.raft(), aside.raft())?;
        sync(aside.root())?;
        sync(self.root())
    }

    /// The logs that this node has set aside, oldest first. They can be read while the node runs.
    pub fn diverged_folders(&self) -> Result<Vec<Self>, DataDirError> {
        let folders = self.numbered_folders()?.into_iter().map(|(_, path)| Self::new(path));
        Ok(folders.filter(|folder| folder.raft().is_dir()).collect())
    }

    /// The folders whose `blobs/` may have contents of a diverged log. The node's own folder is the last.
    pub fn set_aside_folders(&self) -> Result<Vec<Self>, DataDirError> {
        let mut folders = self.diverged_folders()?;
        folders.push(self.clone());
        Ok(folders)
    }

    /// Whether this node has set aside a log whose state has this lineage.
    pub fn has_diverged_in(&self, lineage: u128) -> Result<bool, DataDirError> {
        Ok(self.diverged_folders()?.iter().any(|folder| folder.root().join(lineage_name(lineage)).exists()))
    }

    /// The folder of the node that has set this folder aside, or else this folder itself.
    pub(crate) fn node_folder(&self) -> Self {
        let above = self.root().ancestors().nth(2).map(Self::new);
        above.filter(|node| self.root().starts_with(node.diverged_raft())).unwrap_or_else(|| self.clone())
    }

    fn numbered_folders(&self) -> Result<Vec<(u64, PathBuf)>, DataDirError> {
        let unreadable = |source| DataDirError::Read { path: self.diverged_raft(), source };
        let items = match fs::read_dir(self.diverged_raft()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            items => items.map_err(unreadable)?,
        };
        let mut folders = Vec::new();
        for item in items {
            let item = item.map_err(unreadable)?;
            if let Ok(number) = item.file_name().to_string_lossy().parse::<u64>() {
                folders.push((number, item.path()));
            }
        }
        folders.sort();
        Ok(folders)
    }
}

/// Links a file, or all files below a folder. A file on another file system is copied, and a missing one is skipped.
fn link_all(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return match fs::hard_link(from, to) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => fs::copy(from, to).and_then(|_| sync(to)),
            _ => Ok(()),
        };
    }
    DirBuilder::new().mode(0o700).create(to)?;
    for item in fs::read_dir(from)? {
        let name = item?.file_name();
        link_all(&from.join(&name), &to.join(&name))?;
    }
    sync(to)
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_diverged_log_is_kept_with_its_contents() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        fs::create_dir_all(dir.blobs().join("large")).unwrap();
        for lineage in [7, 8] {
            fs::create_dir(dir.raft()).unwrap();
            fs::write(dir.blobs().join("large/blob"), format!("{lineage}")).unwrap();
            dir.set_log_aside(lineage).unwrap();
            fs::remove_file(dir.blobs().join("large/blob")).unwrap();
        }
        let kept = dir.diverged_folders().unwrap();
        let contents = kept.iter().map(|aside| fs::read_to_string(aside.blobs().join("large/blob")).unwrap());
        assert_eq!(contents.collect::<Vec<_>>(), ["7", "8"]);
        assert_eq!([7, 8, 9].map(|lineage| dir.has_diverged_in(lineage).unwrap()), [true, true, false]);
        assert_eq!(kept[0].node_folder().root(), dir.root());
        assert!(dir.root().join("raft.diverged/0001/lineage-00000000000000000000000000000007").exists());
    }
}
