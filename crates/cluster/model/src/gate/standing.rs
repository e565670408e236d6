//! The standing of a received file. Results and copies of the file carry its transfer, and so share its standing.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::Gate;
use super::objection::Objection;
use super::shares::EXAMINED_MAX;
use crate::ids::{BlobId, EventId, TransferId};
use crate::indexed_table::IndexedRow;
use crate::named::is_default;
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::runs::WorkFile;
use crate::state::State;

/// Each new row examines more old ones than it adds, so that expiry keeps up at any rate.
const EXAMINED_PER_ROW: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Standing {
    /// The account whose guard has judged the file.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) sender: Option<AccountName>,
    /// An account of the sender's name that was created after this time is another partner.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) since_ms: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_guarded: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) bar: Option<Bar>,
    /// The file was deleted from its sender's folder before its run had ended.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_withdrawn: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) cut_offs_ms: Vec<u64>,
    /// The first file of each group of twins or continuations that this file has joined.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) families: BTreeSet<TransferId>,
    /// A step has made several files of this one, such as the entries of an archive.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) has_parts: bool,
    /// The parts lie in folders, where schedules may take them one by one.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_split: bool,
    /// A delivery has begun at some time.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) has_left: bool,
    /// A run has made all its deliveries since the last guard.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_processed: bool,
    /// The file or its contents may have been delivered without a record: before the gate, by another site or server, or unguarded.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) has_unknown_deliveries: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) holds: Vec<OpenHold>,
    /// The objections that a person has seen and overruled.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) consents: BTreeSet<Objection>,
    /// The row stays while any of these exists, and until `kept_until_ms`. Sorted.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) contents: Vec<BlobId>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) kept_until_ms: u64,
    /// A shorter or longer form of the file, which a route may have passed on without records.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) continues: Option<TransferId>,
    /// The file ends with a full block, so its sender has probably not finished it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) next_block_due_ms: Option<u64>,
    /// The first arrival of a resubmitted file. An account that has got its customer number since then is another customer.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) received_ms: Option<u64>,
    /// A guest has sent the file, and no route has asked for it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_unasked: bool,
    /// The last run in which a person has released the file.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) released_run: Option<EventId>,
    /// A former cluster may have started the same run in a lost period, by fetching the file or after a rename.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) may_be_refetched: bool,
    /// The earlier twins of which a guard knows only that they begin like this file.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) lookalikes: BTreeSet<TransferId>,
    /// The file may have the contents of its previous version, which `fetch` has left at the site.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) may_repeat_old_fetch: bool,
    /// An old site has quarantined the file. The row never expires, because the contents of earlier results are unknown.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_quarantined_late: bool,
    /// The events that were given up after their `send` had certainly failed. Empty for a guarded file.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) failed_sends: BTreeSet<EventId>,
    /// The fetched file may be another form of an earlier download, or incomplete.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_uncertain_download: bool,
    /// The restored late file that this upload may repeat.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) late_twin: Option<TransferId>,
    /// Kept for as long as the consents.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) repeated_parts: Option<Box<super::archives::RepeatedParts>>,
    /// The contents that the sender has moved or copied into a shared folder, each after the digest of that folder.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) shared_by_sender: BTreeSet<(u64, BlobId)>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) parts: BTreeMap<BlobId, super::parts::PartFate>,
    /// The names under which runs await parts. A change of the schedules can end such a wait.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) awaited_names: BTreeMap<BlobId, (AccountName, FilePath)>,
    /// The destinations that each lost part was meant for at the time of its loss.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) missed_destinations: super::missed_destinations::MissedDestinations,
    /// Contents without an entry stand for the whole file.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) portions: BTreeMap<BlobId, Vec<super::portion::Portion>>,
    /// The other files in each archive that carries this file's transfer, if a later run needs to know them.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) packed: BTreeMap<BlobId, BTreeSet<TransferId>>,
    /// The contents that may have a portion of this file twice, because a step has joined inputs that overlap.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) doubled: BTreeSet<BlobId>,
    /// The archives in which a step has packed this file with others.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) archives: BTreeSet<BlobId>,
    /// The parts that a guard has found to repeat other parts of this file.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) inner_twins: BTreeSet<super::portion::Portion>,
    /// The owner's download of each form of the file, by the beginning of its checksum.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) sent_pieces: BTreeMap<u64, super::pieces::SentPieces>,
    /// The file was rejected and resubmitted, so the next guard holds it whatever that remembers.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) is_reopened: bool,
}

/// The last fields count only if one is set, so that stored snapshots keep their digests.
impl Hash for Standing {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.sender, self.since_ms, self.is_guarded, self.bar, self.is_withdrawn, &self.cut_offs_ms).hash(hasher);
        (&self.families, self.has_parts, self.is_split, self.has_left, self.is_processed).hash(hasher);
        (self.has_unknown_deliveries, &self.holds, &self.consents, &self.contents, self.kept_until_ms).hash(hasher);
        if self.has_facts_of_arrival() || self.released_run.is_some() {
            (self.continues, self.next_block_due_ms, self.received_ms, self.is_unasked, self.released_run).hash(hasher);
        }
        if self.may_be_refetched {
            self.may_be_refetched.hash(hasher);
        }
        if !self.lookalikes.is_empty() {
            self.lookalikes.hash(hasher);
        }
        if self.is_uncertain_download {
            "uncertain download".hash(hasher);
        }
        if self.is_reopened {
            "reopened".hash(hasher);
        }
        if self.may_repeat_old_fetch {
            "old fetch".hash(hasher);
        }
        if let Some(twin) = self.late_twin {
            ("late twin", twin).hash(hasher);
        }
        if self.is_quarantined_late {
            "late quarantine".hash(hasher);
        }
        if !self.failed_sends.is_empty() {
            ("failed sends", &self.failed_sends).hash(hasher);
        }
        if let Some(parts) = &self.repeated_parts {
            parts.hash(hasher);
        }
        if !self.shared_by_sender.is_empty() {
            ("shared by sender", &self.shared_by_sender).hash(hasher);
        }
        if !self.parts.is_empty() {
            ("parts", &self.parts, &self.awaited_names).hash(hasher);
        }
        if !self.missed_destinations.is_empty() {
            ("missed destinations", &self.missed_destinations).hash(hasher);
        }
        if !self.portions.is_empty() {
            ("portions", &self.portions).hash(hasher);
        }
        if !self.packed.is_empty() {
            ("packed", &self.packed).hash(hasher);
        }
        if !self.doubled.is_empty() {
            ("doubled", &self.doubled).hash(hasher);
        }
        if !self.archives.is_empty() {
            ("archives", &self.archives).hash(hasher);
        }
        if !self.inner_twins.is_empty() {
            ("inner twins", &self.inner_twins).hash(hasher);
        }
        if !self.sent_pieces.is_empty() {
            ("sent pieces", &self.sent_pieces).hash(hasher);
        }
    }
}

/// The reason for which no run may deliver a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Bar {
    /// The file has not passed the checks with this [digest](super::checks_of).
    Unchecked {
        checks: u64,
    },
    Rejected,
    /// A person has released a twin in its place.
    Replaced {
        by: TransferId,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OpenHold {
    pub(super) event: EventId,
    /// Empty if a step has held the run, or if the gate objects only to other files of it.
    pub(super) objections: BTreeSet<Objection>,
    /// The deliveries of the file and of its twins when the hold began.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) copies: u32,
    /// The recipients that the hold listed when it began. `None` unless it began after a recovery.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) listed: Option<BTreeSet<Option<super::passage::Recipient>>>,
}

impl Hash for OpenHold {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.event, &self.objections).hash(hasher);
        if self.copies > 0 {
            self.copies.hash(hasher);
        }
        if let Some(listed) = &self.listed {
            listed.hash(hasher);
        }
    }
}

/// Members that have left are indexed apart. Each of them has needed a person, so they are few however often a partner repeats a file.
impl IndexedRow for Standing {
    type Term = (TransferId, bool);

    fn terms(&self) -> impl Iterator<Item = Self::Term> {
        self.families.iter().map(|family| (*family, self.has_left))
    }
}

impl Standing {
    pub(super) fn has_facts_of_arrival(&self) -> bool {
        self.continues.is_some()
            || self.next_block_due_ms.is_some()
            || self.received_ms.is_some()
            || self.is_unasked
            || self.may_repeat_old_fetch
            || self.is_uncertain_download
            || self.may_be_refetched
            || self.late_twin.is_some()
    }

    pub(super) fn add_contents(&mut self, blobs: impl IntoIterator<Item = BlobId>) {
        self.contents.extend(blobs);
        self.contents.sort_unstable();
        self.contents.dedup();
        self.contents.shrink_to_fit();
    }

    /// The events that hold the file now.
    pub(super) fn holders<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a EventRecord> {
        let open = self.holds.iter().filter(|hold| state.runs.hold(hold.event).is_some());
        open.filter_map(|hold| state.queue.events().get(&hold.event))
    }
}

/// Files that a program has made from nothing share one number, and so do imported files outside runs. Their row holds only consents.
pub(super) fn is_shared(file: TransferId) -> bool {
    file == TransferId(0) || file == TransferId::IMPORTED
}

impl Gate {
    /// Changes the file's standing, and creates it first if necessary.
    pub(super) fn change_standing(&mut self, file: TransferId, change: impl FnOnce(&mut Standing)) {
        let mut row = self.standings.get(&file).cloned().unwrap_or_default();
        change(&mut row);
        if self.standings.get(&file) != Some(&row) {
            self.standings.insert(file, row);
        }
    }

    /// The later files of a family.
    pub(super) fn members(&self, family: TransferId) -> impl Iterator<Item = TransferId> {
        [false, true].into_iter().flat_map(move |has_left| self.standings.with((family, has_left))).map(|(id, _)| *id)
    }

    /// The families to which a file belongs, including the one that it may have founded.
    pub(super) fn families_of(&self, file: TransferId) -> impl Iterator<Item = TransferId> {
        self.standings.get(&file).into_iter().flat_map(|row| &row.families).copied().chain([file])
    }

    /// The restored late file that this file repeats, unless a guard has made the two twins. A guard may compare other things than the
    /// bytes, or may not remember the late file.
    pub(super) fn unmatched_late_twin(&self, file: TransferId) -> Option<TransferId> {
        let late = self.standings.get(&file)?.late_twin?;
        let are_twins = self.families_of(file).any(|own| self.families_of(late).any(|other| other == own));
        (!are_twins).then_some(late)
    }

    /// The twins and continuations of a file that may have been delivered.
    pub(crate) fn twins_of(&self, file: TransferId) -> BTreeSet<TransferId> {
        let with_members = |family| self.standings.with((family, true)).map(|(id, _)| *id).chain([family]);
        self.families_of(file).flat_map(with_members).filter(|other| *other != file).collect()
    }

    /// An earlier twin of the file that `is_meant`.
    pub(crate) fn earlier_twin(&self, file: TransferId, is_meant: impl Fn(TransferId) -> bool) -> Option<TransferId> {
        let family = self.families_of(file).flat_map(|first| [first].into_iter().chain(self.members(first)));
        family.take(EXAMINED_MAX).find(|twin| *twin < file && is_meant(*twin) && !self.are_lookalikes(file, *twin))
    }

    pub(super) fn has_twins_among(&self, files: &[TransferId]) -> bool {
        let all = BTreeSet::from_iter(files);
        files.len() > 1 && files.iter().any(|file| self.earlier_twin(*file, |twin| all.contains(&twin)).is_some())
    }

    /// Like [`Self::join`], for a judged file that only begins like the earlier one.
    pub(crate) fn join_lookalike(&mut self, file: TransferId, earlier: TransferId) {
        if self.is_guarded(file) && !is_shared(earlier) {
            self.join(file, earlier);
            self.change_standing(file, |row| row.lookalikes.extend([earlier]));
        }
    }

    /// Whether one of two twins only begins like the other, or both like a third.
    pub(super) fn are_lookalikes(&self, one: TransferId, other: TransferId) -> bool {
        let alike = |file: TransferId| {
            self.standings.get(&file).into_iter().flat_map(|row| &row.lookalikes).copied().chain([file])
        };
        alike(one).any(|own| alike(other).any(|theirs| own == theirs))
    }

    /// Adds a file and its later twins to the families of an earlier file.
    pub(super) fn join(&mut self, file: TransferId, earlier: TransferId) {
        let own: BTreeSet<_> = self.families_of(file).collect();
        let mut families = self.standings.get(&earlier).map(|row| row.families.clone()).unwrap_or_default();
        if families.is_empty() {
            families.insert(earlier);
        }
        if is_shared(file) || is_shared(earlier) || families.is_subset(&own) {
            return;
        }
        for member in self.members(file).chain([file]).collect::<Vec<_>>() {
            self.change_standing(member, |row| row.families.extend(families.iter().filter(|one| **one != member)));
        }
    }
}

fn contents_by_file<'a>(files: impl IntoIterator<Item = &'a WorkFile>) -> BTreeMap<TransferId, BTreeSet<BlobId>> {
    let mut contents: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for one in files {
        contents.entry(one.file.transfer).or_default().insert(one.file.blob);
    }
    contents
}

/// Call this before the files get their rows.
pub(super) fn make_room(state: &mut State, files: &[TransferId]) {
    let added = files.iter().filter(|file| !state.gate.standings.contains(file)).count();
    super::expire(state, EXAMINED_PER_ROW * added);
}

/// Gives each file of a run a row, and returns the files.
pub(super) fn track(state: &mut State, event: &EventRecord) -> Vec<TransferId> {
    let files = crate::transfers::transfers_of_run(state, event);
    make_room(state, &files);

    let mut contents = contents_by_file(&state.runs.work_files(event));
    let split: BTreeSet<_> = contents.iter().filter(|(_, blobs)| blobs.len() > 1).map(|(file, _)| *file).collect();
    let run = state.queue.events().get(&event.run_id()).unwrap_or(event);
    let originals = state.runs.originals(run);
    let in_folders = originals.iter().filter_map(|one| state.file(&run.account, &one.path));
    let own = run.file().map(|file| (file.transfer, file.blob));
    for (file, blob) in in_folders.map(|row| (row.identity(), row.blob)).chain(own) {
        contents.entry(file).or_default().insert(blob);
    }
    // The files in a joint archive may have no contents of their own any more.
    let joint = state.runs.files().get(&event.id).and_then(|all| all.first()).map(|one| one.file.blob);
    for file in &files {
        state.gate.change_standing(*file, |row| {
            row.has_parts |= split.contains(file);
            row.is_split |= split.contains(file) && event.file().is_some();
            row.add_contents(contents.remove(file).unwrap_or_else(|| joint.into_iter().collect()));
        });
    }
    files
}

/// Keeps the records of an abandoned run for as long as the next one could select its originals. The files that the run has made of
/// them may go sooner.
pub(super) fn keep_with_originals(state: &mut State, run: &EventRecord) {
    for original in state.runs.originals(run) {
        let found = state.file(&run.account, &original.path).filter(|row| row.blob == original.blob);
        if let Some(file) = found.map(|row| row.identity()).filter(|file| state.gate.has_records(*file)) {
            state.gate.change_standing(file, |row| row.add_contents([original.blob]));
        }
    }
}

/// Keeps the standings of a run's files for as long as the results of its step exist.
pub(crate) fn note_results(state: &mut State, event: &EventRecord, files: &[WorkFile]) {
    let known = files.iter().filter(|one| state.gate.standings.contains(&one.file.transfer));
    for (file, blobs) in contents_by_file(known) {
        let contents = &state.contents;
        state.gate.change_standing(file, |row| {
            row.has_parts |= blobs.len() > 1;
            row.is_split |= blobs.len() > 1 && event.file().is_some();
            row.contents.retain(|blob| contents.has_contents(*blob));
            row.add_contents(blobs);
        });
    }
}

/// Notices the files of which a run has selected several forms, such as an input and its result.
pub(crate) fn note_selection(state: &mut State, files: &[WorkFile]) {
    let known = files.iter().filter(|one| state.gate.standings.contains(&one.file.transfer));
    for (file, _) in contents_by_file(known).into_iter().filter(|(_, blobs)| blobs.len() > 1) {
        state.gate.change_standing(file, |row| {
            row.has_parts = true;
            row.is_split = true;
        });
    }
}
