//! Files that were fetched under another name of their site or folder, or while the site had another address.
//!
//! The keys of their rows cannot be computed from the present settings. So each step marks the sources that it uses, with their addresses.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{EventKind, Feature, FetchedFile, IntegrationName, RemoteFate, RunChange, Sha256, State};
use flotilla_sites::RemoteFile;

use super::super::StepFailure;
use super::Fetching;
use super::copies::CLOCK_DIFFERENCE_MS_MAX;
use super::known::{folder_source, hash, listed_version, version_of};
use super::one_file::{After, Downloaded};
use super::other_steps::FetchPlace;

/// The hash of a path, and its row.
type NamedRow = (Sha256, FetchedFile);

pub(super) struct FormerAddresses {
    /// The source of the marks of recognised files, which outlast the rows.
    of_files: Sha256,
    /// The source of the marks of the step's earlier sources, unless placeholders have led to another folder since its last change.
    of_predecessors: Option<Sha256>,
    /// The time of the step's first run with its present site and folder.
    changed_ms: u64,
    /// The files that were left at a former address, with their sources. The keys come from [`search_key`].
    by_checksum: BTreeMap<Sha256, Vec<(Sha256, NamedRow)>>,
}

fn mark_name(subject: Sha256, place: &str) -> Sha256 {
    hash(&format!("{subject} {place}"))
}

/// The source of the marks that spell the folder of `source`, in pieces of 32 bytes.
fn of_spelling(source: Sha256) -> Sha256 {
    mark_name(source, "spelling")
}

fn folder_of(state: &State, source: Sha256) -> String {
    let pieces = state.runs.fetched_from(of_spelling(source));
    let bytes: Vec<u8> = pieces.flat_map(|(_, mark)| mark.version.0).take_while(|byte| *byte != 0).collect();
    String::from_utf8_lossy(&bytes).into_owned()
}

fn differs_only_in_case(one: &str, other: &str) -> bool {
    one != other && one.to_lowercase() == other.to_lowercase()
}

/// The checksum of a row's file. A row from before release 0.11 has none, and once the file and its transfer are gone, only its version
/// is left.
fn search_key(state: &State, row: &FetchedFile) -> Sha256 {
    row.checksum
        .or_else(|| state.contents.clear_digest(row.blob).map(|(_, sha256)| sha256))
        .or_else(|| state.transfers.upload_of(row.blob).map(|upload| upload.sha256))
        .unwrap_or(row.version)
}

/// Decides which rows may describe the step's files.
struct FormerSearch {
    /// The sources of the marks whose values are the sources that the step and the account have used.
    of_step: Sha256,
    of_account: Sha256,
    folder: String,
    address: String,
    own: Vec<Sha256>,
    /// The present sources of the account's other steps, except paused neighbours.
    in_use: BTreeSet<Sha256>,
    /// At the present address, only rows from before the last change of the folders count.
    changed_ms: u64,
}

impl FormerSearch {
    fn rows(&self, state: &State) -> BTreeMap<Sha256, Vec<(Sha256, NamedRow)>> {
        let abandoned =
            state.runs.fetched_from(self.of_account).filter(|(_, mark)| !self.in_use.contains(&mark.version));
        let marks: BTreeMap<_, _> =
            state.runs.fetched_from(self.of_step).chain(abandoned).map(|(name, mark)| (name, mark.version)).collect();
        let mut by_checksum: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (mark, source) in marks {
            let is_here = mark == mark_name(source, &self.address);
            if is_here && self.own.contains(&source) {
                continue;
            }
            let is_limited = is_here && !differs_only_in_case(&folder_of(state, source), &self.folder);
            let until_ms = if is_limited { self.changed_ms } else { u64::MAX };
            for (name, row) in state.runs.fetched_from(source).filter(|(_, row)| row.since_ms <= until_ms) {
                if row.fate != RemoteFate::Deleted {
                    by_checksum.entry(search_key(state, &row)).or_default().push((source, (name, row)));
                }
            }
        }
        by_checksum
    }
}

impl Fetching<'_> {
    /// The site's present name and addresses.
    pub(super) fn address(&self) -> String {
        let state = self.run.state();
        let site = &self.step.site;
        let urls =
            IntegrationName::parse(site).ok().and_then(|name| Some(state.integrations.get(&name)?.urls.join(" ")));
        format!("{site} {}", urls.unwrap_or_default())
    }

    /// Also marks the present address. The rows must already reflect this run's listing.
    pub(super) async fn read_former_addresses(&self, has_files: bool) -> Result<(), StepFailure> {
        let event = &self.run.work.event;
        let EventKind::Scheduled { kind, .. } = &event.kind else { return Ok(()) };
        if !self.run.state().formats().has(Feature::OutsideServers) {
            return Ok(());
        }
        let created_ms = self.run.state().partners.accounts().get(&event.account).map_or(0, |row| row.incarnation());
        let account = format!("{} {created_ms}", event.account);
        let step = format!("{account} {kind} {}", self.run.index);
        let own_place = FetchPlace::of(self.step);
        let changed_ms = self.last_change_ms(&step).await?;
        let sources = &self.known.sources;
        let source_of =
            |place: &FetchPlace| folder_source(&format!("{account} {}", place.site), &place.folder, place.is_recursive);
        let is_in_use = |place: &&FetchPlace| !(place.is_paused && place.needs_copy_beside(&own_place));
        let search = FormerSearch {
            of_step: hash(&format!("sources of {step}")),
            of_account: hash(&format!("sources of {account}")),
            folder: self.folder.clone(),
            address: self.address(),
            own: sources.both(),
            in_use: self.other_steps.iter().filter(is_in_use).map(source_of).collect(),
            changed_ms,
        };
        // A folder that is named after the time would get marks in every run.
        if !own_place.is_dated() || (has_files && !self.removes()) {
            for list in [search.of_step, search.of_account] {
                self.add_mark(list, mark_name(sources.own, &search.address), sources.own).await?;
            }
            self.mark_spelling().await?;
            for source in &sources.foreign {
                self.add_mark(sources.of_neighbours(), *source, *source).await?;
            }
        }
        if has_files {
            let first_folder = hash(&format!("first folder of {step} {changed_ms}"));
            self.add_mark(sources.of_marks(), first_folder, sources.own).await?;
            let is_first_folder = self.known.mark(first_folder).is_none_or(|source| source == sources.own);
            let of_predecessors = is_first_folder.then_some(search.of_step);
            let by_checksum = self.run.computed(move |state, _| Ok(search.rows(state))).await?;
            self.former_addresses.get_or_init(|| FormerAddresses {
                of_files: hash(&format!("files of {step}")),
                of_predecessors,
                changed_ms,
                by_checksum,
            });
        }
        Ok(())
    }

    async fn mark_spelling(&self) -> Result<(), StepFailure> {
        for (number, piece) in (0..=u8::MAX).zip(self.folder.as_bytes().chunks(32)) {
            let mut value = Sha256([0; 32]);
            value.0[..piece.len()].copy_from_slice(piece);
            self.add_mark(of_spelling(self.known.sources.own), Sha256([number; 32]), value).await?;
        }
        Ok(())
    }

    /// The time of the step's first run with its present folder and neighbours. The mark has that time, followed by their digest.
    async fn last_change_ms(&self, step: &str) -> Result<u64, StepFailure> {
        let sources = &self.known.sources;
        let neighbours: Vec<_> = sources.neighbours.iter().map(FetchPlace::origin).collect();
        let mut value = mark_name(hash(&FetchPlace::of(self.step).origin()), &neighbours.join("\n"));
        let name = hash(&format!("folders of {step}"));
        if let Some(mark) = self.known.mark(name).filter(|mark| mark.0[8..] == value.0[8..]) {
            return Ok(u64::from_le_bytes(mark.0.first_chunk().copied().unwrap_or_default()));
        }
        let changed_ms = self.run.state().clock_ms();
        value.0[..8].copy_from_slice(&changed_ms.to_le_bytes());
        self.set_mark(name, value).await?;
        Ok(changed_ms)
    }

    pub(super) fn has_mark(&self, source: Sha256, name: Sha256) -> bool {
        self.run.state().runs.fetched().get(&(source, name)).is_some()
    }

    async fn add_mark(&self, source: Sha256, name: Sha256, value: Sha256) -> Result<(), StepFailure> {
        if self.has_mark(source, name) {
            return Ok(());
        }
        self.run.change(RunChange::MarkAtSite { source, name, value }).await
    }

    /// Whether an earlier run has recognised this version, so that it needs no further download.
    pub(super) fn is_known_from_former_address(&self, file: &RemoteFile) -> bool {
        let former = self.former_addresses.get();
        former.is_some_and(|former| self.has_mark(former.of_files, mark_name(listed_version(file), &file.path)))
    }

    pub(super) async fn is_from_former_address(&self, download: &Downloaded<'_>) -> Result<bool, StepFailure> {
        // If the site has dropped the file, this download is the only copy.
        let Some(former) = self.former_addresses.get().filter(|_| !matches!(download.after, After::Gone)) else {
            return Ok(false);
        };
        let sha256 = download.stored.sha256;
        let mark = mark_name(version_of(download.file, sha256), &download.file.path);
        let twins = former.by_checksum.get(&sha256);
        if twins.is_some_and(|twins| twins.iter().any(|(source, row)| self.is_same_file(download, *source, row))) {
            self.add_mark(former.of_files, mark, sha256).await?;
            return Ok(true);
        }
        Ok(self.has_mark(former.of_files, mark))
    }

    /// Whether a former address had a file with this name and version whose checksum is no longer known.
    pub(super) fn may_be_from_former_address(&self, download: &Downloaded<'_>) -> bool {
        let path = &download.file.path;
        let former = self.former_addresses.get().filter(|_| !matches!(download.after, After::Gone));
        let rows = former.and_then(|former| former.by_checksum.get(&listed_version(download.file)));
        rows.into_iter().flatten().any(|(source, (name, _))| {
            hash(path) == *name || self.former_path(*source, path).is_some_and(|path| hash(&path) == *name)
        })
    }

    /// Whether a former address had these contents. A copy to a new server may have lost its time, so it is recognised by its name, or
    /// because it is older than the change of the step.
    pub(super) fn has_former_namesake(&self, download: &Downloaded<'_>) -> bool {
        let path = &download.file.path;
        let former = self.former_addresses.get().filter(|_| download.stored.length > 0);
        let rows = former.and_then(|former| former.by_checksum.get(&download.stored.sha256));
        let predates_change = former
            .zip(download.file.modified_ms)
            .is_some_and(|(former, at_ms)| at_ms <= former.changed_ms + CLOCK_DIFFERENCE_MS_MAX);
        rows.into_iter().flatten().filter(|(source, _)| *source != self.known.sources.own).any(|(source, (name, _))| {
            let former_path = format!("{}/{}", folder_of(&self.run.state(), *source), self.below(path));
            predates_change || tails_of(path).chain([former_path.trim_start_matches('/')]).any(|one| hash(one) == *name)
        })
    }

    /// Compares a download with a row that has the same contents. Another base changes the path, and another protocol the version.
    fn is_same_file(&self, download: &Downloaded<'_>, source: Sha256, named_row: &NamedRow) -> bool {
        let (name, row) = named_row;
        let RemoteFile { path, modified_ms, .. } = download.file;
        let is_listed = source == self.known.sources.own && row.fate == RemoteFate::Present;
        if is_listed && *name != hash(path) {
            return false;
        }
        if tails_of(path).any(|tail| hash(tail) == *name) && modified_ms.is_none_or(|at_ms| at_ms <= row.since_ms) {
            return true;
        }
        let has_version = row.version == listed_version(download.file);
        if has_version && download.stored.length > 0 {
            return true;
        }
        // Many files are empty or lack a time, so their names must agree too.
        (has_version || modified_ms.is_none())
            && self.former_path(source, path).is_some_and(|path| hash(&path) == *name)
    }

    /// The path that a file had, if the folder of `source` may be the present one under another name.
    fn former_path(&self, source: Sha256, path: &str) -> Option<String> {
        let folder = folder_of(&self.run.state(), source);
        let list = self.former_addresses.get()?.of_predecessors;
        let is_predecessor = list.is_some_and(|list| self.has_mark(list, mark_name(source, &self.address())));
        (is_predecessor || differs_only_in_case(&folder, &self.folder))
            .then(|| format!("{folder}/{}", self.below(path)).trim_start_matches('/').to_owned())
    }
}

/// The path, and its remainders after each folder.
fn tails_of(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(slash, _)| &path[slash + 1..]).chain([path])
}

#[cfg(test)]
mod tests {
    use flotilla_model::BlobId;

    use super::*;

    #[test]
    fn a_row_whose_checksum_is_lost_is_found_by_its_version() {
        let state = State::default();
        let version = hash("version");
        let old = FetchedFile { version, blob: BlobId(1), fate: RemoteFate::Present, since_ms: 0, checksum: None };
        assert_eq!(search_key(&state, &old), version);
        assert_eq!(search_key(&state, &FetchedFile { checksum: Some(hash("contents")), ..old }), hash("contents"));
    }
}
