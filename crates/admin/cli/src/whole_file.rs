//! A file that takes a long time to write. It gets its name only when complete, and never replaces another file.

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use tempfile::{Builder, NamedTempFile};

/// Leaves nothing behind if dropped before [`WholeFile::finish`].
pub struct WholeFile {
    name: PathBuf,
    part: NamedTempFile,
}

impl WholeFile {
    /// Creates the temporary file, readable only by its owner.
    pub fn begin(name: &Path) -> Result<Self> {
        let cannot = || format!("cannot create {}", name.display());
        // Fail before the work starts, not just at the end.
        ensure!(name.symlink_metadata().is_err(), "{}: it already exists", cannot());
        let mut prefix = OsString::from(name.file_name().with_context(cannot)?);
        prefix.push(".");
        let dir = name.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let part = Builder::new().prefix(&prefix).suffix(".part").tempfile_in(dir).with_context(cannot)?;
        Ok(Self { name: name.to_owned(), part })
    }

    /// Where the file can be read before it has its name.
    pub fn temporary_path(&self) -> &Path {
        self.part.path()
    }

    pub fn finish(self) -> Result<()> {
        let Self { name, part } = self;
        let dir = part.path().parent().and_then(|dir| std::fs::File::open(dir).ok());
        let finished = part.as_file().sync_all().and_then(|()| Ok(part.persist_noclobber(&name)?));
        // The name should survive a power failure too, but not every file system can sync a folder.
        let _ = dir.map(|dir| dir.sync_all());
        finished.map(drop).with_context(|| format!("cannot create {}", name.display()))
    }
}

impl Write for WholeFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.part.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.part.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_file_appears_only_when_complete_and_never_replaces_another() {
        let dir = tempfile::tempdir().unwrap();
        let name = dir.path().join("audit.jsonl");
        let count = || std::fs::read_dir(dir.path()).unwrap().count();
        let begun = || {
            let mut file = WholeFile::begin(&name).unwrap();
            file.write_all(b"a row\n").unwrap();
            assert!(!name.exists() && count() == 1);
            file
        };
        drop(begun());
        assert_eq!(count(), 0, "nothing is left of one that was broken off");
        let first = begun();
        let second = WholeFile::begin(&name).unwrap();
        first.finish().unwrap();
        assert!(second.finish().is_err(), "somebody was faster");
        assert!(WholeFile::begin(&name).is_err());
        assert_eq!((std::fs::read(&name).unwrap().as_slice(), count()), (&b"a row\n"[..], 1));
        assert_eq!(std::fs::metadata(&name).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
