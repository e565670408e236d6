//! Stores blobs as files in a folder, next to the archives that refer to them. A blob that already exists is not written again.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use crate::ArchiveError;
use crate::format::{CONTENTS, ContentName};
use crate::read::open_layer;
use crate::sealing::{Password, SealedWriter};

pub(crate) struct ContentFolder {
    root: PathBuf,
}

impl ContentFolder {
    /// The contents folder within an archive's folder. It is created when the first content file is written.
    pub(crate) fn beside(folder: &Path) -> Self {
        Self { root: folder.join(CONTENTS) }
    }

    /// Uses subfolders, because a thousand folders of a thousand files are faster to search than one folder of a million.
    fn path(&self, name: &ContentName) -> PathBuf {
        let text = name.to_string();
        let id = text.split('-').next().unwrap_or_default();
        self.root.join(&id[id.len().saturating_sub(2)..]).join(&text)
    }

    pub(crate) fn has(&self, name: &ContentName) -> bool {
        self.path(name).exists()
    }

    /// Writes a content file, which gets its final name only when it is complete.
    pub(crate) fn write(
        &self,
        name: &ContentName,
        bytes: &mut dyn Read,
        password: Option<&Password>,
    ) -> Result<(), ArchiveError> {
        let path = self.path(name);
        let wrong = |source| ArchiveError::Write { path: path.clone(), source };
        let folder = path.parent().unwrap_or(&self.root);
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(wrong)?;
        let part = tempfile::Builder::new().prefix(".part-").tempfile_in(folder).map_err(wrong)?;
        let copied = match password {
            Some(password) => {
                let mut sealed = SealedWriter::new(part.as_file(), password)?;
                io::copy(bytes, &mut sealed)?;
                sealed.finish().map(drop)
            }
            None => io::copy(bytes, &mut part.as_file()).map(drop),
        };
        copied.and_then(|()| part.as_file().flush()).map_err(wrong)?;
        part.persist(&path).map(drop).map_err(|error| wrong(error.error))
    }

    /// Opens a content file. Returns `None` if it does not exist.
    pub(crate) fn open(
        &self,
        name: &ContentName,
        password: Option<&Password>,
    ) -> Result<Option<Box<dyn Read>>, ArchiveError> {
        let path = self.path(name);
        match File::open(&path) {
            Ok(file) => open_layer(Box::new(file), password).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(ArchiveError::Open { path, source }),
        }
    }

    /// Makes all content files durable in one operation. Syncing them one by one would cost a disk rotation each.
    pub(crate) fn sync(&self) -> Result<(), ArchiveError> {
        if !self.root.exists() {
            return Ok(());
        }
        let synced = File::open(&self.root).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
        synced.map_err(|source| ArchiveError::Write { path: self.root.clone(), source })
    }
}

/// The newest archive in a folder. Archive names begin with a timestamp.
pub(crate) fn newest_archive(folder: &Path) -> Result<PathBuf, ArchiveError> {
    let wrong = |source| ArchiveError::Open { path: folder.to_owned(), source };
    let mut newest = None;
    for item in fs::read_dir(folder).map_err(wrong)? {
        let path = item.map_err(wrong)?.path();
        if path.extension().is_some_and(|extension| extension == "tar") && path.is_file() {
            newest = newest.max(Some(path));
        }
    }
    newest.ok_or_else(|| ArchiveError::EmptyFolder { path: folder.to_owned() })
}
