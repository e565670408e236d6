//! Chooses which files of a listing a run fetches, and in which order.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_clock::now_ms;
use flotilla_model::{RemoteFate, TemporaryNames, matches_pattern};
use flotilla_routes::{FetchStep, Marker, matches_any};
use flotilla_sites::{EntryMark, Listing, RemoteFile, SiteError, readable};

use super::known::FetchedFiles;
use super::tally::Tally;

pub(super) const HELD_BACK: &str = "the site has `in_order`, and an earlier file was not fetched";
const POSSIBLY_UNREADABLE: &str =
    "listed as empty, as an unreadable folder can be without MLSD; if you expect files, ask the partner";
const POSSIBLY_LINKED: &str =
    "another folder lists the same name, size and time; if one is a link, add it to `exclude`";
const STALE_MARKER: &str = "its marker is older, and may belong to an earlier file: have the partner write it again, or replace `marker` with `stable_for`";
const OLDER_MARKER: &str = "may be incomplete: its marker is older, and may belong to an earlier file";
/// A file that has waited this long for a new marker needs an operator.
const MARKER_WAIT_MS: u64 = 3_600_000;
/// A marker that is this much older than its file is probably left from a file that has gone.
const MARKER_LEAD_MS: u64 = 3_600_000;

/// A file to download, or one that is already stored and still has to be deleted or moved at the site.
#[derive(Clone)]
pub(super) struct Chosen {
    pub file: RemoteFile,
    pub marker: Option<String>,
    /// The site lists several files with this name, so a delete could remove one that was not read.
    pub is_repeated: bool,
    pub is_locked: bool,
}

pub(super) struct Choice<'a> {
    pub step: &'a FetchStep,
    pub names: Vec<String>,
    pub exclude: Vec<String>,
    pub temporary: TemporaryNames<'a>,
    pub known: &'a FetchedFiles,
    /// The folder at the site to which fetched files are moved.
    pub archive: Option<&'a str>,
    /// A healthy partner may keep one marker for good, or copy it with its old time. So only a cluster that asks waits for a new one.
    pub awaits_new_markers: bool,
}

/// rsync writes `pay.csv` as `.pay.csv.Ab12Cd`, with six random letters and digits.
fn is_name_of_rsync(name: &str) -> bool {
    let Some((own, random)) = name.strip_prefix('.').and_then(|rest| rest.rsplit_once('.')) else { return false };
    let is_random = random.len() == 6 && random.bytes().all(|byte| byte.is_ascii_alphanumeric());
    is_random && (own.contains('.') || !random.bytes().all(|byte| byte.is_ascii_lowercase()))
}

fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

/// The file's time, if the server shows that it was written more than `lead_ms` after its marker.
fn time_after_marker(file: &RemoteFile, marker: &RemoteFile, lead_ms: u64) -> Option<u64> {
    let marked_ms = marker.modified_ms?;
    file.modified_ms.filter(|written_ms| written_ms.saturating_sub(marked_ms) > lead_ms)
}

pub(super) fn is_excluded(patterns: &[String], path: &str) -> bool {
    patterns.iter().any(|pattern| matches_pattern(pattern, &readable(split(path).1)))
}

impl Choice<'_> {
    /// Why an entry is never fetched. `names` can ask for a hidden or system file by its whole name, or by its leading dot.
    fn reason_to_ignore(&self, listing: &Listing, path: &str) -> Option<EntryMark> {
        if is_excluded(&self.exclude, path) {
            return Some(EntryMark::Excluded);
        }
        let is_named = |pattern: &String| {
            (pattern.starts_with('.') || !pattern.contains(['*', '?'])) && matches_pattern(pattern, split(path).1)
        };
        listing.marks.get(path).copied().filter(|mark| match mark {
            EntryMark::Locked => false,
            EntryMark::Hidden | EntryMark::System => !self.names.iter().any(is_named),
            _ => true,
        })
    }

    fn name_ignored(&self, listing: &Listing, tally: &mut Tally) {
        listing.skipped_folders.iter().for_each(|(path, mark)| tally.ignore(path, mark.reason()));
        let paths = listing.files.iter().map(|file| &file.path).chain(listing.left_out.iter().map(|entry| &entry.path));
        for path in listing.marks.keys().chain(paths.filter(|path| !listing.marks.contains_key(*path))) {
            if let Some(mark) = self.reason_to_ignore(listing, path).filter(|_| self.is_wanted(path, false)) {
                tally.ignore(path, mark.reason());
            }
        }
    }

    /// If `path` is inside the folder for moved files, returns that folder as `path` spells it. Many servers ignore case.
    fn archive_of<'p>(&self, path: &'p str) -> Option<&'p str> {
        let archive = self.archive?;
        let end = path.match_indices('/').nth(archive.matches('/').count()).map_or(path.len(), |(end, _)| end);
        Some(&path[..end]).filter(|folder| folder.to_lowercase() == archive.to_lowercase())
    }

    fn is_wanted(&self, path: &str, is_folder: bool) -> bool {
        let is_archived = self.archive_of(path).is_some();
        let name = readable(split(path).1);
        let is_marker = self.step.marker.as_deref().is_some_and(|pattern| Marker(pattern).matches(&name));
        !is_archived && (is_folder || (matches_any(&self.names, &name) && !is_marker))
    }

    fn marker_of(&self, path: &str) -> Option<String> {
        let (folder, name) = split(path);
        self.step.marker.as_deref().map(|pattern| format!("{folder}{}", Marker(pattern).of(name)))
    }

    /// The markers that have released a file which is still listed, in that version or another.
    fn used_markers(&self, listing: &Listing) -> BTreeSet<String> {
        let is_left = |path: &str| self.known.row(path).is_some_and(|row| row.fate != RemoteFate::Deleted);
        listing.files.iter().filter_map(|file| self.marker_of(&file.path).filter(|_| is_left(&file.path))).collect()
    }

    /// Returns the files oldest first, and adds the skipped ones to the tally.
    pub(super) fn among(&self, listing: &Listing, tally: &mut Tally) -> Vec<Chosen> {
        self.name_ignored(listing, tally);
        for folder in listing.possibly_unreadable.iter().filter(|folder| self.is_wanted(folder, true)) {
            tally.ignore(&format!("{folder}/"), POSSIBLY_UNREADABLE);
        }
        let is_kept =
            |path: &str| self.reason_to_ignore(listing, path).is_none_or(|mark| mark == EntryMark::FolderMark);
        for entry in listing.left_out.iter().filter(|entry| is_kept(&entry.path)) {
            let is_wanted = self.is_wanted(&entry.path, entry.is_folder);
            match &entry.cause {
                _ if !is_wanted && entry.is_unreadable_line() => {
                    tally.note(&entry.path, "an unreadable line of the listing")
                }
                _ if !is_wanted => {}
                SiteError::Missing(_) => tally.note(&entry.path, "it has disappeared"),
                _ if !entry.is_folder && self.temporary.contain(split(&entry.path).1) => {
                    tally.note(&entry.path, "a temporary name");
                }
                cause => tally.fail(&entry.path, cause, cause.is_retryable()),
            }
        }
        let spellings: BTreeSet<_> = listing.files.iter().filter_map(|file| self.archive_of(&file.path)).collect();
        for folder in spellings.into_iter().filter(|folder| Some(*folder) != self.archive) {
            tally.note(folder, "it differs from the folder in `move_to` only in case");
        }
        let mut chosen = Vec::new();
        let used_markers = self.used_markers(listing);
        let disposes = self.step.deletes || self.step.move_to.is_some();
        for file in listing.files.iter().filter(|file| self.is_wanted(&file.path, false)) {
            if self.reason_to_ignore(listing, &file.path).is_some() {
                continue;
            }
            let name = split(&file.path).1;
            let is_stored = self.known.stored(file).is_some();
            let marker = self.marker_of(&file.path);
            let present = marker.clone().filter(|marker| listing.find(marker).is_some());
            // A file is known by its contents if a download changes its time.
            let has_usable_time = || self.known.row(&file.path).is_none_or(|row| row.checksum != Some(row.version));
            let unmarked_ms = present.as_ref().filter(|_| !is_stored && has_usable_time()).and_then(|marker| {
                // A step that removes its files removes their markers too, unless a batch had no file for it.
                let may_be_stale = !disposes || self.awaits_new_markers;
                let lead_ms =
                    if used_markers.contains(marker) { Some(0) } else { may_be_stale.then_some(MARKER_LEAD_MS) };
                time_after_marker(file, listing.find(marker)?, lead_ms?)
            });
            if self.temporary.contain(name) || is_name_of_rsync(name) {
                tally.note(&file.path, "a temporary name");
            } else if marker.is_some() && present.is_none() && !is_stored {
                tally.note(&file.path, "its marker is not there yet");
            } else if let Some(written_ms) = unmarked_ms.filter(|_| self.awaits_new_markers) {
                if now_ms().saturating_sub(written_ms) < MARKER_WAIT_MS {
                    tally.note(&file.path, STALE_MARKER);
                } else {
                    tally.fail(&file.path, STALE_MARKER, false);
                }
            } else if disposes || !is_stored {
                if unmarked_ms.is_some() {
                    tally.doubt(&file.path, OLDER_MARKER);
                }
                // Empty files of one name are common in separate folders.
                if !is_stored && file.length > 0 && listing.possibly_linked.contains(&file.path) {
                    tally.doubt(&file.path, POSSIBLY_LINKED);
                }
                let is_repeated = listing.repeated.contains(&file.path);
                let is_locked = listing.marks.get(&file.path) == Some(&EntryMark::Locked);
                chosen.push(Chosen { file: file.clone(), marker: present, is_repeated, is_locked });
            }
        }
        // A file's own path comes before that through a link, so that excluding the link solves the problem.
        let rank = |file: &RemoteFile| {
            (file.modified_ms, listing.possibly_linked.contains(&file.path) && listing.link_above(&file.path).is_some())
        };
        chosen.sort_by(|a, b| (rank(&a.file), &a.file.path).cmp(&(rank(&b.file), &b.file.path)));
        chosen
    }
}

/// How many files each marker covers.
pub(super) fn count_by_marker(chosen: &[Chosen]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    chosen.iter().filter_map(|one| one.marker.clone()).for_each(|marker| *counts.entry(marker).or_default() += 1);
    counts
}

/// Keeps the files that a later listing shows unchanged. With `in_order`, no file may overtake one that is dropped.
pub(super) fn keep_stable(chosen: &mut Vec<Chosen>, later: &Listing, in_order: bool, tally: &mut Tally) {
    let mut is_held_back = false;
    chosen.retain(|Chosen { file, .. }| {
        match later.find(&file.path) {
            Some(_) if later.marks.get(&file.path) == Some(&EntryMark::Locked) => {
                tally.note(&file.path, EntryMark::Locked.reason())
            }
            Some(now) if now.version == file.version && is_held_back => tally.note(&file.path, HELD_BACK),
            Some(now) if now.version == file.version => return true,
            Some(now) if now.length == file.length && now.modified_ms != file.modified_ms => {
                let why = "its time changes, but not its size: either it is being written in place, \
                           or the server reports the current time and the site needs `ignore_times`";
                tally.fail(&file.path, why, true);
            }
            Some(_) => tally.note(&file.path, "it is still being written"),
            None => tally.note(&file.path, "it has disappeared"),
        }
        is_held_back = in_order;
        false
    });
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_temporary_names_of_rsync_are_recognised() {
        assert!([".pay.csv.Ab12Cd", ".pay.csv.qwerty", ".PAY.x1y2z3"].into_iter().all(super::is_name_of_rsync));
        assert!(!["pay.csv.Ab12Cd", ".pay.csv", ".ssh.config"].into_iter().any(super::is_name_of_rsync));
    }
}
