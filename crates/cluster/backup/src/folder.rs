//! Stores blobs as files in a folder, next to the archives that refer to them. A sound file is not written again.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use crate::ArchiveError;
use crate::folder_password::check_replacement;
use crate::format::{CONTENTS, ContentName};
use crate::read::open_layer;
use crate::sealing::{Password, SealedWriter};
use crate::write::VerifyingReader;

/// The start of a content file's name until the file is complete.
const UNFINISHED: &str = ".part-";

/// The condition of a blob in the folder of earlier backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SavedContent {
    Sound,
    Absent,
    Damaged(PathBuf),
}

pub(crate) struct ContentFolder {
    root: PathBuf,
}

impl ContentFolder {
    /// The contents folder within an archive's folder. It is created when the first content file is written.
    pub(crate) fn beside(folder: &Path) -> Self {
        Self { root: folder.join(CONTENTS) }
    }

    /// Uses subfolders, because a thousand folders of a thousand files are faster to search than one folder of a million.
    pub(crate) fn path(&self, name: &ContentName) -> PathBuf {
        let text = name.to_string();
        let id = text.split('-').next().unwrap_or_default();
        self.root.join(&id[id.len().saturating_sub(2)..]).join(&text)
    }

    /// Reads a content file in full. Fails if the file must not be replaced.
    pub(crate) fn examine(
        &self,
        name: &ContentName,
        length: u64,
        password: Option<&Password>,
    ) -> Result<SavedContent, ArchiveError> {
        let path = self.path(name);
        if !path.exists() {
            return Ok(SavedContent::Absent);
        }
        if self.verify(name, length, password).is_ok() {
            return Ok(SavedContent::Sound);
        }
        check_replacement(self.root.parent().unwrap_or(&self.root), &path, password)?;
        Ok(SavedContent::Damaged(path))
    }

    pub(crate) fn verify(
        &self,
        name: &ContentName,
        length: u64,
        password: Option<&Password>,
    ) -> Result<(), ArchiveError> {
        let file = self.open(name, length, password)?;
        io::copy(&mut VerifyingReader::new(file, name.hash, length, name.part()), &mut io::sink())?;
        Ok(())
    }

    /// The complete content files that can be listed, in no particular order.
    pub(crate) fn files(&self) -> impl Iterator<Item = PathBuf> {
        self.entries()
            .filter(|entry| ContentName::parse(&entry.file_name().to_string_lossy()).is_some())
            .map(|entry| entry.path())
    }

    pub(crate) fn unfinished_files(&self) -> impl Iterator<Item = PathBuf> {
        self.entries()
            .filter(|entry| entry.file_name().to_string_lossy().starts_with(UNFINISHED))
            .map(|entry| entry.path())
    }

    fn entries(&self) -> impl Iterator<Item = fs::DirEntry> {
        entries_of(&self.root).flat_map(|group| entries_of(&group.path()))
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
        let part = tempfile::Builder::new().prefix(UNFINISHED).tempfile_in(folder).map_err(wrong)?;
        let copied = match password {
            Some(password) => {
                let mut sealed = SealedWriter::new(part.as_file(), password).map_err(wrong)?;
                io::copy(bytes, &mut sealed).map_err(wrong)?;
                sealed.finish().map(drop)
            }
            None => io::copy(bytes, &mut part.as_file()).map(drop),
        };
        copied.and_then(|()| part.as_file().flush()).map_err(wrong)?;
        part.persist(&path).map(drop).map_err(|error| wrong(error.error))
    }

    pub(crate) fn open(
        &self,
        name: &ContentName,
        length: u64,
        password: Option<&Password>,
    ) -> Result<Box<dyn Read>, ArchiveError> {
        let path = self.path(name);
        let file = File::open(&path).map_err(|source| ArchiveError::Open { path, source })?;
        // Encryption makes a file longer. The first bytes prove nothing, because a partner's file may be an encrypted archive.
        if file.metadata()?.len() == length {
            return Ok(Box::new(io::BufReader::with_capacity(256 << 10, file)));
        }
        open_layer(Box::new(file), password)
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

/// The entries of a folder that can be listed.
pub(crate) fn entries_of(folder: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}

/// The archives in a folder, the newest last. Archive names begin with a timestamp.
pub(crate) fn archives(folder: &Path) -> Result<Vec<PathBuf>, ArchiveError> {
    let wrong = |source| ArchiveError::Open { path: folder.to_owned(), source };
    let mut archives = Vec::new();
    for item in fs::read_dir(folder).map_err(wrong)? {
        let path = item.map_err(wrong)?.path();
        if path.extension().is_some_and(|extension| extension == "tar") && path.is_file() {
            archives.push(path);
        }
    }
    archives.sort();
    Ok(archives)
}

pub(crate) fn newest_archive(folder: &Path) -> Result<PathBuf, ArchiveError> {
    archives(folder)?.pop().ok_or_else(|| ArchiveError::EmptyFolder { path: folder.to_owned() })
}
