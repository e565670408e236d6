//! Steps that name no account, but put a guarded file into a shared folder. Only the paths in their commands show that they deliver.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::copies::DeliveryKey;
use super::lost_originals::LostOriginals;
use super::objection::Objection;
use super::passage::{Departure, Passage, Recipient};
use super::shares::{copy_by_other_way, digest_of_share};
use super::standing::Bar;
use super::verdicts::makes_checks;
use crate::files::OwnedPath;
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::queue::{EventRecord, FileSubject};
use crate::runs::{self, OriginalFate, RunChange, WorkFile};
use crate::state::State;
use crate::transfers;

/// A file, or a result of it, that is about to get a name in a shared folder.
struct ShareEntry {
    position: u32,
    share: OwnedPath<'static>,
    /// The transfer that the new name will carry. A joint archive has that of only one of its files.
    carrier: TransferId,
}

impl ShareEntry {
    fn at(state: &State, position: u32, account: &AccountName, path: &FilePath, carrier: TransferId) -> Option<Self> {
        Some(Self { position, share: state.share_around(account, path)?, carrier })
    }

    fn is_delivery(&self, passage: &Passage<'_>) -> bool {
        let Passage { state, event, step, .. } = *passage;
        // No member can read such a file, and a schedule that cleans up must be able to move it.
        if is_barred_elsewhere(state, event, self.carrier) {
            return false;
        }
        let files = passage.transfers_at(self.position);
        if files.iter().any(|file| is_barred_elsewhere(state, event, *file)) {
            return true;
        }
        let source = &passage.files[self.position as usize];
        let is_there = runs::record_of(state, source).is_some()
            && state.place(&source.account, source.file.path.as_str()).is_within(&self.share);
        let is_guarded = event.route.has_guard() || files.iter().any(|file| state.gate.is_guarded(*file));
        is_guarded && (!is_there || step.kind() == "copy")
    }
}

/// Whether the file has a bar that neither ends this run nor is lifted by it.
fn is_barred_elsewhere(state: &State, event: &EventRecord, file: TransferId) -> bool {
    match state.gate.bar_of(file) {
        None => false,
        Some(Bar::Unchecked { checks }) => !makes_checks(event, file, checks),
        Some(_) => event.file().is_none_or(|own| own.transfer != file),
    }
}

fn entries_at(state: &State, files: &[WorkFile], paths: &[FilePath]) -> Vec<ShareEntry> {
    let placed = (0..).zip(files.iter().zip(paths));
    placed.filter_map(|(at, (one, path))| ShareEntry::at(state, at, &one.account, path, one.file.transfer)).collect()
}

/// An input without results of its own has gone into the first result.
fn entries_of_results(state: &State, event: &EventRecord, inputs: &[WorkFile]) -> Vec<ShareEntry> {
    let mut results: Vec<_> = state.runs.held_results(event.id).collect();
    let joint = results.first().copied();
    results.sort_by_key(|one| one.file.transfer);
    let mut entries = Vec::new();
    let mut seen = BTreeSet::new();
    for (position, input) in (0..).zip(inputs).filter(|(_, one)| seen.insert(one.file.transfer)) {
        let start = results.partition_point(|one| one.file.transfer < input.file.transfer);
        let end = results.partition_point(|one| one.file.transfer <= input.file.transfer);
        for one in results[start..end].iter().copied().chain(joint.filter(|_| start == end)) {
            entries.extend(ShareEntry::at(state, position, &one.account, &one.file.path, one.file.transfer));
        }
    }
    entries
}

/// Appends the originals that `afterwards` moves to `files`, because an entry refers to its file by position.
fn entries_of_originals(
    state: &State,
    event: &EventRecord,
    paths: &[FilePath],
    results: &[FilePath],
    files: &mut Vec<WorkFile>,
) -> Vec<ShareEntry> {
    let account = &event.account;
    // A release can consent only for the run's own transfers.
    let own = BTreeSet::from_iter(transfers::transfers_of_run(state, event));
    let mut entries = Vec::new();
    for (original, path) in state.runs.originals(event).into_iter().zip(paths) {
        let Some(row) = state.file(account, &original.path).filter(|row| row.blob == original.blob) else { continue };
        if own.contains(&row.identity()) && !runs::is_placed(state, event.id, account, &original.path, row.blob) {
            entries.extend(ShareEntry::at(state, files.len() as u32, account, path, row.identity()));
            let mut file = row.subject(original.path);
            file.transfer = row.identity();
            files.push(WorkFile { account: account.clone(), file });
        }
    }
    for (position, one) in LostOriginals::of(state, event).owed_at(state, event, paths, results).retained {
        entries.extend(ShareEntry::at(state, files.len() as u32, account, &paths[position], one.file.transfer));
        files.push(one);
    }
    entries
}

/// The originals that stay in a shared folder which one of the run's results enters.
fn originals_beside(state: &State, event: &EventRecord, entries: &[ShareEntry]) -> Vec<WorkFile> {
    let account = &event.account;
    let entered: BTreeSet<_> =
        entries.iter().map(|entry| digest_of_share(&entry.share.owner, &entry.share.path)).collect();
    let beside = state.runs.originals(event).into_iter().filter_map(|original| {
        let row = state.file(account, &original.path).filter(|row| row.blob == original.blob)?;
        let share = state.share_around(account, &original.path)?;
        let file = FileSubject { transfer: row.identity(), ..row.subject(original.path) };
        entered
            .contains(&digest_of_share(&share.owner, &share.path))
            .then(|| WorkFile { account: account.clone(), file })
    });
    beside.collect()
}

/// The deliveries of a change to shared folders; `None` if it makes none.
pub(super) fn departures_to_shares<'a>(
    state: &'a State,
    event: &'a EventRecord,
    index: u32,
    change: &RunChange,
) -> Option<(Passage<'a>, Vec<Departure>)> {
    let step = event.route.steps.get(index as usize)?;
    let gives_names = match change {
        RunChange::Place { account: None, .. } => step.kind() != "rename" || !event.route.has_work_area(),
        RunChange::ReleaseResults { .. } => !event.route.has_work_area(),
        RunChange::Conclude(_) => true,
        _ => false,
    };
    if !gives_names || state.partners.groups().is_empty() || step.passes_file_on() {
        return None;
    }

    let mut files = state.runs.work_files(event);
    let mut entries = match change {
        RunChange::Place { paths, .. } => entries_at(state, &files, paths),
        RunChange::Conclude(conclusion) => {
            let results = conclusion.results.as_deref().unwrap_or_default();
            let mut kept = entries_at(state, &files, results);
            match &conclusion.originals {
                OriginalFate::Moved(paths) => {
                    kept.extend(entries_of_originals(state, event, paths, results, &mut files))
                }
                OriginalFate::Kept if state.parameters.asks_when_in_doubt() => {
                    files.extend(originals_beside(state, event, &kept));
                }
                OriginalFate::Kept | OriginalFate::Deleted => {}
            }
            kept
        }
        _ => entries_of_results(state, event, &files),
    };
    let passage = Passage::with_files(state, event, index, Cow::Owned(files))?;
    let left_out = super::left_out(state, event.id, index);
    entries.retain(|entry| !left_out.contains_key(&entry.position) && entry.is_delivery(&passage));

    // An original and its results make one departure. A joint archive comes first, and stands for all its files.
    entries.sort_by_cached_key(|entry| Reverse(passage.transfers_at(entry.position).len()));
    let mut seen = BTreeSet::new();
    let mut departures = Vec::new();
    for ShareEntry { position, share, .. } in entries {
        let digest = digest_of_share(&share.owner, &share.path);
        let known = seen.len();
        seen.extend(passage.transfers_at(position).into_iter().map(|file| (file, digest)));
        if seen.len() > known || matches!(change, RunChange::Place { .. }) {
            departures.push(Departure { position, recipient: Some(Recipient::SharedFolder(digest)) });
        }
    }
    (!departures.is_empty()).then_some((passage, departures))
}

/// The twin, or the file itself, that the shared folder had before this recorded delivery.
pub(super) fn repeated_file(state: &State, event: &EventRecord, key: &DeliveryKey) -> Option<TransferId> {
    let gate = &state.gate;
    let had = |file: TransferId| {
        // One run may bring two twins. The older file then counts as the first.
        let mut readable =
            gate.records_at(file, &key.recipient).filter(|record| file == key.file || !record.is_withheld);
        readable.any(|record| file < key.file || record.times_before(event.run_id()) > 0)
    };
    let twin = gate.twins_of(key.file).into_iter().find(|twin| !gate.are_lookalikes(key.file, *twin) && had(*twin));

    // Without a consent, an earlier record belongs to another part of the file.
    let mut consents = gate.standings.get(&key.file)?.consents.iter();
    let is_released =
        consents.any(|one| matches!(one, Objection::Copies { recipient, .. } if *recipient == key.recipient));
    // A release without an earlier copy was for equal parts of this one delivery.
    let has_delivered_twin = || gate.twins_of(key.file).into_iter().any(|twin| gate.has_records(twin));
    let repeats_itself = (is_released && (had(key.file) || !has_delivered_twin())) || gate.has_inner_twin_in(key);
    twin.or(repeats_itself.then_some(key.file)).or_else(|| copy_by_other_way(state, event, key.file, &key.recipient))
}
