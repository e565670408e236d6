//! Makes files to transfer, and checks that their copies are identical.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use anyhow::{Context, Result, ensure};

const CHUNK_BYTES: u64 = 1 << 20;

/// Writes incompressible bytes. The kernel generates them, because a development build of this program would take minutes.
pub(super) fn write_random(file: &Path, bytes: u64) -> Result<()> {
    let mut target = File::create(file).with_context(|| format!("cannot create {}", file.display()))?;
    io::copy(&mut File::open("/dev/urandom")?.take(bytes), &mut target)?;
    Ok(())
}

/// Writes random digits and commas, which compress about as well as exported records.
pub(super) fn write_digits(file: &Path, bytes: u64) -> Result<()> {
    write_random(file, bytes)?;
    let mut text = fs::read(file)?;
    for byte in &mut text {
        *byte = b"0123456789012,,,"[usize::from(*byte % 16)];
    }
    Ok(fs::write(file, text)?)
}

pub(super) fn check_copy(original: &Path, copy: &Path) -> Result<()> {
    let open = |file: &Path| File::open(file).with_context(|| format!("cannot open {}", file.display()));
    let files = [open(original)?, open(copy)?];
    let mut chunks = [Vec::new(), Vec::new()];
    loop {
        for (file, chunk) in files.iter().zip(&mut chunks) {
            chunk.clear();
            file.take(CHUNK_BYTES).read_to_end(chunk)?;
        }
        ensure!(chunks[0] == chunks[1], "{} differs from {}", copy.display(), original.display());
        if chunks[0].is_empty() {
            return Ok(());
        }
    }
}

/// Frees the disk after a round. Small files stay until the end: after many deletions, the file system is slow to create files for several
/// minutes.
pub(super) fn remove_large_files(dir: &Path) -> Result<()> {
    for entry in fs::read_dir(dir).with_context(|| format!("cannot list {}", dir.display()))? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            remove_large_files(&entry.path())?;
        } else if metadata.len() > 16 * CHUNK_BYTES {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_changed_shorter_or_longer_copy_is_found() {
        let dir = tempfile::tempdir().unwrap();
        let original = dir.path().join("original");
        let copy = dir.path().join("copy");
        write_digits(&original, CHUNK_BYTES + 2).unwrap();
        assert!(check_copy(&original, &copy).is_err());
        let text = fs::read(&original).unwrap();
        let whole = text.as_slice();
        let start = &text[..text.len() - 1];
        for (head, tail, is_same) in [(whole, "", true), (start, "", false), (start, "x", false), (whole, "x", false)] {
            fs::write(&copy, [head, tail.as_bytes()].concat()).unwrap();
            assert_eq!(check_copy(&original, &copy).is_ok(), is_same, "{} bytes and {tail:?}", head.len());
        }
    }
}
