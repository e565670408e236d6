//! A folder has one password, or none, because its archives share their content files.
//!
//! Damage at the start of a file looks like a wrong password, so several files are tried.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use crate::ArchiveError;
use crate::folder::{ContentFolder, archives};
use crate::read::{beginning_of, open_layer};
use crate::sealing::{Password, salt_of};

/// The number of archives, and of content files, that are tried. Each may cost a key derivation.
const SAMPLES_MAX: usize = 8;

fn salt(path: &Path) -> Option<[u8; 16]> {
    salt_of(File::open(path).ok()?)
}

/// Whether the first piece of a file can be read.
fn opens(path: &Path, password: Option<&Password>) -> bool {
    let layer = File::open(path).ok().and_then(|file| open_layer(Box::new(file), password).ok());
    layer.is_some_and(|layer| io::copy(&mut layer.take(1), &mut io::sink()).is_ok())
}

fn refusal(path: &Path, password: Option<&Password>) -> ArchiveError {
    let path = path.to_owned();
    if password.is_some() { ArchiveError::OtherPassword { path } } else { ArchiveError::EncryptedFolder { path } }
}

/// Fails unless earlier backups into the folder had this password.
pub(crate) fn check_password(folder: &Path, password: Option<&Password>) -> Result<(), ArchiveError> {
    let contents: Vec<PathBuf> = ContentFolder::beside(folder).files().take(SAMPLES_MAX).collect();
    // Archives that were written as single files share nothing.
    if contents.is_empty() && !archives(folder)?.iter().any(|path| path.to_string_lossy().ends_with("Z.tar")) {
        return Ok(());
    }
    let newest: Vec<PathBuf> = archives(folder)?.into_iter().rev().take(SAMPLES_MAX).collect();
    let clear_archive = newest.iter().find(|path| beginning_of(path, None).is_some());
    // Beside an unencrypted archive, a content file that looks encrypted may be a partner's own archive.
    let samples = newest.iter().chain(contents.iter().filter(|_| clear_archive.is_none()));
    let sealed: Vec<&PathBuf> = samples.filter(|path| salt(path).is_some()).collect();
    if let Some(first) = sealed.first() {
        return if sealed.iter().any(|path| opens(path, password)) { Ok(()) } else { Err(refusal(first, password)) };
    }
    let has_bytes = |path: &&PathBuf| path.metadata().is_ok_and(|file| file.len() > 0);
    match clear_archive.or_else(|| contents.iter().find(has_bytes)) {
        Some(path) if password.is_some() => Err(ArchiveError::ClearFolder { path: path.clone() }),
        _ => Ok(()),
    }
}

/// Fails if an unreadable content file belongs to an archive with another password, which its replacement would ruin. Releases up to
/// 0.10 let passwords mix in a folder.
pub(crate) fn check_replacement(folder: &Path, file: &Path, password: Option<&Password>) -> Result<(), ArchiveError> {
    let Some(own) = salt(file).filter(|_| !opens(file, password)) else { return Ok(()) };
    match archives(folder)?.iter().find(|path| salt(path) == Some(own) && !opens(path, password)) {
        Some(archive) => Err(refusal(archive, password)),
        None => Ok(()),
    }
}
