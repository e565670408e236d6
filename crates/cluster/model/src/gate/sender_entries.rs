//! Guarded files that their senders move or copy into a shared folder. No step delivers them, so the gate refuses a second entry.

use std::collections::{BTreeMap, BTreeSet};

use super::later_runs::{awaits_other_owner, awaits_owner, is_awaited_at};
use super::parts::is_in_run;
use super::passage::Recipient;
use super::portion::Portion;
use super::shared_uploads::note_readable_entry;
use super::shares::{EXAMINED_MAX, are_nested, awaited_sharing, digest_of_share, has_entered_share};
use super::verdicts::is_withheld_from_others;
use crate::files::{FileRecord, OwnedPath, WayIn};
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::state::State;
use crate::transfers::Undelivered;
use crate::{Feature, runs};

/// The entries that the standing of one file records. Each part of an archive needs one.
const ENTRIES_MAX: usize = 1000;

/// A partner's move or copy of a file from outside a shared folder into it.
pub(crate) struct SenderEntry<'a> {
    account: &'a AccountName,
    from: &'a FilePath,
    file: &'a FileRecord,
    share: OwnedPath<'static>,
}

/// The payments that the move or the copy of one folder brings into shared folders.
#[derive(Default)]
pub(crate) struct FolderEntries(BTreeMap<TransferId, BTreeSet<Portion>>);

impl FolderEntries {
    /// Returns whether the file repeats none of the earlier ones.
    pub(crate) fn add(
        &mut self,
        state: &State,
        account: &AccountName,
        from: &FilePath,
        to: &FilePath,
        file: &FileRecord,
    ) -> bool {
        for one in super::packed_records(state, file).iter().chain([file]) {
            if !SenderEntry::of(state, account, from, to, one).is_some_and(|entry| entry.is_counted(state)) {
                continue;
            }
            let portions = state.gate.portions_of(one.transfer, one.blob);
            let entered = self.0.entry(one.transfer).or_default();
            if portions.iter().flat_map(Portion::overlaps).any(|range| entered.range(range).next().is_some()) {
                return false;
            }
            entered.extend(portions.iter().cloned());
        }
        true
    }
}

impl<'a> SenderEntry<'a> {
    pub(crate) fn of(
        state: &State,
        account: &'a AccountName,
        from: &'a FilePath,
        to: &FilePath,
        file: &'a FileRecord,
    ) -> Option<Self> {
        let entry = Self { account, from, file, share: state.share_around(account, to)? };
        (state.formats().has(Feature::BalancedDays) && !entry.is_in_share(state, from)).then_some(entry)
    }

    fn is_in_share(&self, state: &State, path: &FilePath) -> bool {
        state.place(self.account, path.as_str()).is_within(&self.share)
    }

    fn digest(&self) -> u64 {
        digest_of_share(&self.share.owner, &self.share.path)
    }

    fn own_runs<'s>(&self, state: &'s State) -> impl Iterator<Item = &'s EventRecord> {
        state.queue.events_of_contents(self.file.blob).filter(|run| run.account == *self.account)
    }

    fn is_by_sender(&self, state: &State) -> bool {
        let sender = state.gate.standings.get(&self.file.transfer).and_then(|row| row.sender.as_ref());
        state.transfer(self.file.transfer).map(|row| &row.account).or(sender) == Some(self.account)
    }

    fn is_payment(&self, state: &State) -> bool {
        state.gate.is_guarded(self.file.transfer) || self.own_runs(state).any(|run| run.route.has_guard())
    }

    /// Whether the same contents may enter only once.
    fn is_counted(&self, state: &State) -> bool {
        self.is_by_sender(state) && self.is_payment(state)
    }

    /// A twin that the folder's readers could take before this file.
    fn shared_twin(&self, state: &State) -> Option<TransferId> {
        let gate = &state.gate;
        let file = self.file.transfer;
        let digest = self.digest();
        let has_entered = |twin: &TransferId| {
            let mut entries = gate.standings.get(twin).into_iter().flat_map(|row| &row.shared_by_sender);
            (gate.has_passed_guard(*twin) && entries.any(|(share, _)| *share == digest))
                || gate.records_at(*twin, &Recipient::SharedFolder(digest)).next().is_some()
        };
        let family = gate.families_of(file).flat_map(|first| [first].into_iter().chain(gate.members(first)));
        family.take(EXAMINED_MAX).filter(|twin| *twin != file && !gate.are_lookalikes(file, *twin)).find(has_entered)
    }

    /// `starts_route` says that the new name starts a run, which then answers for the file.
    pub(crate) fn record(&self, state: &mut State, way: WayIn, to: &FilePath, starts_route: bool) {
        if !self.is_counted(state) {
            return;
        }
        let file = self.file.transfer;
        let is_first = state.gate.standings.get(&file).is_none_or(|row| row.shared_by_sender.is_empty());
        state.gate.change_standing(file, |row| {
            row.shared_by_sender.insert((self.digest(), self.file.blob));
            row.add_contents([self.file.blob]);
            row.parts.remove(&self.file.blob);
            row.awaited_names.remove(&self.file.blob);
        });

        let is_readable = !starts_route
            && state.gate.has_passed_guard(file)
            && !is_withheld_from_others(state, self.file, None)
            && (awaits_other_owner(state, self.account, to, file) || !is_awaited_at(state, self.account, to, file));
        if !is_readable {
            return;
        }
        let leaves_schedule = way == WayIn::Rename
            && state.gate.is_in_one_piece(file)
            && is_awaited_at(state, self.account, self.from, file)
            && !is_in_run(state, self.account, self.file.blob);
        // The delivery by an owner's run is counted there.
        let is_delivery =
            (is_first || state.gate.is_in_one_piece(file)) && !awaits_owner(state, self.account, to, file);
        let twin = self.shared_twin(state).filter(|_| is_delivery);
        note_readable_entry(state, self.account, to, file, leaves_schedule, twin);
    }

    /// Whether the gate's records show an earlier entry, or have no room for this one.
    fn is_on_record(&self, state: &State) -> bool {
        let file = self.file.transfer;
        // An upload into another shared folder has a record of its own.
        let has_entered = if state.share_around(self.account, self.from).is_some() {
            state.gate.records_of(file).any(|(key, _)| key.recipient == Recipient::SharedFolder(self.digest()))
        } else {
            has_entered_share(state, file)
        };
        let entries = state.gate.standings.get(&file).map(|row| &row.shared_by_sender);
        let own: Vec<_> = state.gate.portions_of(file, self.file.blob).iter().flat_map(Portion::overlaps).collect();
        let digest = self.digest();
        let comes_from_outside = state.share_around(self.account, self.from).is_none();
        let overlaps = |entry: &(u64, BlobId)| {
            let mut portions = state.gate.portions_of(file, entry.1).iter();
            (entry.0 == digest || (comes_from_outside && are_nested(state, entry.0, digest)))
                && portions.any(|portion| own.iter().any(|range| range.contains(portion)))
        };
        has_entered || entries.is_some_and(|all| all.len() >= ENTRIES_MAX || all.iter().any(overlaps))
    }

    /// Covers uploads into the folder that no record names, and the entries of earlier releases.
    fn has_had_name_there(&self, state: &State, was_readable: bool) -> bool {
        let upload = state.transfer(self.file.transfer).filter(|row| row.account == *self.account);
        let is_there = |path: &FilePath, may_be_collected: bool| {
            self.is_in_share(state, path)
                && (may_be_collected || runs::is_in_folder(state, self.account, path, self.file.blob))
        };
        // The names do not say which part of an archive has had them.
        let is_original = upload.is_some_and(|row| row.blob == self.file.blob);
        let mut first_names = upload
            .map(|row| &row.path)
            .into_iter()
            .chain(self.own_runs(state).filter_map(|run| Some(&run.file()?.path)));
        first_names.any(|path| is_there(path, was_readable))
            || upload
                .into_iter()
                .flat_map(|row| row.names())
                .any(|name| is_there(&name.path, was_readable && is_original))
    }

    /// Whether a step is going to give the folder a copy too.
    fn precedes_step(&self, state: &State, way: WayIn) -> bool {
        let Self { account, from, file, .. } = *self;
        let will_share = |run: &EventRecord| {
            let mut ahead = run.route.steps.iter().skip(state.runs.open_step(run) as usize);
            run.route.has_guard() && ahead.any(|step| step.sharing_of(state, account, from).is_some())
        };
        let keeps_contents =
            || way == WayIn::Copy || runs::contents_selected_by_others(state, account).any(|blob| blob == file.blob);
        self.own_runs(state).any(will_share)
            || (awaited_sharing(state, account, file.transfer, std::slice::from_ref(from), None).is_some()
                && keeps_contents())
    }

    /// Whether readers could get the file twice, or get one that was reported as lost and that its sender will send again.
    pub(super) fn may_repeat(&self, state: &State, way: WayIn) -> bool {
        let is_by_sender = self.is_by_sender(state);
        let was_readable = is_by_sender && state.gate.has_passed_guard(self.file.transfer);
        let is_lost = state.transfer(self.file.transfer).map(|row| row.mark() == Some(&Undelivered::Gone));
        (is_by_sender && self.is_on_record(state))
            || (was_readable && is_lost.is_none())
            || (self.is_counted(state) && state.gate.is_doubled_in(self.file.transfer, self.file.blob))
            || (is_lost == Some(true) && self.is_counted(state))
            || (self.is_payment(state) && self.has_had_name_there(state, was_readable))
            || self.precedes_step(state, way)
    }
}
