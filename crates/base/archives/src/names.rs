//! Paths inside archives. An unsafe path is refused rather than repaired, so that no file lands in a surprising place.

use std::collections::BTreeSet;

use crate::ArchiveError;

const PATH_BYTES_MAX: usize = 1024;

/// The paths of one archive, in lower case.
#[derive(Default)]
pub(crate) struct Names(BTreeSet<String>);

impl Names {
    /// Returns the safe form of `name`. Fails if it collides with an earlier file or folder.
    pub(crate) fn add(&mut self, name: &str) -> Result<String, ArchiveError> {
        let path = safe_path(name)?;
        let folded = path.to_lowercase();
        let as_folder = format!("{folded}/");
        let is_folder = self.0.range(as_folder.clone()..).next().is_some_and(|other| other.starts_with(&as_folder));
        let is_below_file = folded.match_indices('/').any(|(end, _)| self.0.contains(&folded[..end]));
        if is_folder || is_below_file || !self.0.insert(folded) {
            return Err(ArchiveError::DuplicateName(path));
        }
        Ok(path)
    }
}

/// Backslashes count as separators, because some Windows programs write them.
fn safe_path(name: &str) -> Result<String, ArchiveError> {
    let parts: Vec<_> = name.split(['/', '\\']).filter(|part| !matches!(*part, "" | ".")).collect();
    let has_drive =
        parts.first().is_some_and(|part| matches!(part.as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic()));
    let escapes = has_drive || name.starts_with(['/', '\\']) || parts.contains(&"..");
    if escapes || parts.is_empty() || name.len() > PATH_BYTES_MAX || name.contains(char::is_control) {
        return Err(ArchiveError::UnsafeName(name.chars().take(200).collect()));
    }
    Ok(parts.join("/"))
}

/// The name for the contents of a gzip, bzip2 or zstd file. Like gunzip, ignores a name in the header.
pub(crate) fn without_extension(archive: &str) -> Result<String, ArchiveError> {
    let name = archive.rsplit(['/', '\\']).next().unwrap_or(archive);
    let (stem, extension) = name.rsplit_once('.').filter(|(stem, _)| !stem.is_empty()).unwrap_or((name, ""));
    match extension.to_ascii_lowercase().as_str() {
        "gz" | "gzip" | "bz2" | "zst" | "zstd" => safe_path(stem),
        "tgz" | "tbz" | "tbz2" | "tzst" => safe_path(&format!("{stem}.tar")),
        _ => safe_path(name),
    }
}
