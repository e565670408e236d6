//! Contents as files of a folder, beside the archives that refer to them: those that are there are not written again.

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
    /// In the folder of an archive. It is made with the first content.
    pub(crate) fn beside(folder: &Path) -> Self {
        Self { root: folder.join(CONTENTS) }
    }

    /// A thousand folders with a thousand files each are looked through faster than one with a million.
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

    /// The bytes of a content; `None` if there is no such file.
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

    /// Makes all of them durable at once: one by one would take as long as the disk needs to turn, for each.
    pub(crate) fn sync(&self) -> Result<(), ArchiveError> {
        if !self.root.exists() {
            return Ok(());
        }
        let synced = File::open(&self.root).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
        synced.map_err(|source| ArchiveError::Write { path: self.root.clone(), source })
    }
}

/// The newest archive of a folder: their names begin with the time.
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
