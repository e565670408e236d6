//! Reads the files of an OpenSSH host, or of its copy. Users control some of them, so only regular files of a limited size are read.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use flotilla_importer::openssh::HostFiles;
use rustix::fs::{Mode, OFlags};

use crate::exit::{USAGE, coded};

const FILE_BYTES_MAX: u64 = 16 << 20;
const NAMES_MAX: usize = 100_000;
const MAIN_CONFIG: &str = "/etc/ssh/sshd_config";

pub(super) struct HostFolder {
    root: PathBuf,
}

fn read_regular(path: &Path) -> io::Result<String> {
    // Opening a named pipe would otherwise wait for a writer.
    let file = File::from(rustix::fs::open(path, OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY, Mode::empty())?);
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    if file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it is longer than {FILE_BYTES_MAX} bytes")));
    }
    // Old hosts have comments and full names in Latin-1.
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

impl HostFolder {
    pub(super) fn at(root: &Path) -> Result<Self> {
        let root = root.canonicalize().map_err(|error| coded(USAGE, format!("--root {}: {error}", root.display())))?;
        Ok(Self { root })
    }

    /// The name and the text of `sshd_config`.
    pub(super) fn main_config(&self, given: Option<&Path>) -> Result<(String, String)> {
        if let Some(path) = given {
            let text = read_regular(path).with_context(|| format!("cannot read {}", path.display()))?;
            return Ok((path.display().to_string(), text));
        }
        let text = self.read(MAIN_CONFIG).with_context(|| format!("cannot read {MAIN_CONFIG}"))?;
        let missing = || coded(USAGE, format!("{} has no {MAIN_CONFIG}: give --sshd-config", self.root.display()));
        Ok((MAIN_CONFIG.to_owned(), text.ok_or_else(missing)?))
    }

    /// A link in a copy must not lead to the files of this machine, which would be taken for the old host's.
    fn locate(&self, path: &str) -> io::Result<Option<PathBuf>> {
        match self.root.join(path.trim_start_matches('/')).canonicalize() {
            Ok(found) if found.starts_with(&self.root) => Ok(Some(found)),
            Ok(_) => Err(io::Error::other("it leads out of --root: copy the file itself instead of a link")),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn metadata(&self, path: &str) -> Option<std::fs::Metadata> {
        self.locate(path).ok()??.metadata().ok()
    }
}

impl HostFiles for HostFolder {
    fn read(&self, path: &str) -> io::Result<Option<String>> {
        self.locate(path)?.as_deref().map(read_regular).transpose()
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let Some(folder) = self.locate(folder)? else { return Ok(Vec::new()) };
        let names = folder.read_dir()?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        let names: Vec<String> = names.take(NAMES_MAX + 1).collect::<io::Result<_>>()?;
        if names.len() > NAMES_MAX {
            return Err(io::Error::other(format!("it has more than {NAMES_MAX} entries")));
        }
        Ok(names)
    }

    fn is_folder(&self, path: &str) -> bool {
        self.metadata(path).is_some_and(|found| found.is_dir())
    }

    fn is_writable_by_all(&self, path: &str) -> bool {
        self.metadata(path).is_some_and(|found| found.mode() & 0o002 != 0)
    }
}
