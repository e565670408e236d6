//! The copies that a recipient has of a guarded file's parts. Parts are compared by their [portions](Portion), and never by their names.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::copies::{DeliveryKey, DeliveryRecord, RunEnd};
use super::lineage::FLAG_BYTES_MAX;
use super::passage::{Passage, Recipient};
use super::portion::Portion;
use super::{Gate, short_digest_of};
use crate::ids::{BlobId, TransferId};
use crate::queue::EventRecord;
use crate::runs::WorkFile;
use crate::state::State;

/// The recorded deliveries in one range of portions.
#[derive(Clone, Copy, Default)]
struct RecordedCopies {
    before_run: u32,
    by_step: u32,
}

/// The deliveries of one file to one recipient, as far as one ruling has counted them.
pub(super) struct PartCopies {
    file: TransferId,
    recipient: Recipient,
    /// The deliveries of all parts before this run. A person's consent names this number.
    before_run: u32,
    recorded: BTreeMap<(Portion, Portion), RecordedCopies>,
    /// The positions of the step's files that are leaving.
    leaving: BTreeMap<Portion, BTreeSet<u32>>,
}

impl Gate {
    /// Whether the delivery includes a part that a guard has found twice in its file.
    pub(super) fn has_inner_twin_in(&self, key: &DeliveryKey) -> bool {
        let twins = self.standings.get(&key.file).map(|row| &row.inner_twins).filter(|twins| !twins.is_empty());
        twins.is_some_and(|twins| key.portion.overlaps().into_iter().any(|range| twins.range(range).next().is_some()))
    }

    /// The shared folders that have records of the file. An archive has too many records to read them all for each part.
    pub(super) fn shared_recipients(&self, file: TransferId) -> Vec<Recipient> {
        let next_from = |digest: u64| {
            let (key, _) =
                self.deliveries.range(DeliveryKey::whole(file, Recipient::SharedFolder(digest), 0)..).next()?;
            if let Recipient::SharedFolder(found) = key.recipient { (key.file == file).then_some(found) } else { None }
        };
        let digests = std::iter::successors(next_from(0), |digest| next_from(digest.checked_add(1)?));
        digests.map(Recipient::SharedFolder).collect()
    }

    pub(super) fn records_within<'a>(
        &'a self,
        file: TransferId,
        recipient: &Recipient,
        portions: Range<Portion>,
    ) -> impl Iterator<Item = (&'a DeliveryKey, &'a DeliveryRecord)> + use<'a> {
        let key = |portion| DeliveryKey { portion, ..DeliveryKey::whole(file, recipient.clone(), 0) };
        self.deliveries.range(key(portions.start)..key(portions.end))
    }
}

impl Passage<'_> {
    /// Whether all files of one received file make one departure, as the results that enter a shared folder do.
    fn leaves_together(&self, recipient: &Recipient) -> bool {
        matches!(recipient, Recipient::SharedFolder(_)) && !matches!(self.step.kind(), "move" | "copy" | "rename")
    }

    /// Whether the departure at `position` alone may bring the recipient a portion of the guarded `file` twice.
    pub(super) fn is_doubled_at(&self, position: u32, file: TransferId, recipient: &Recipient) -> bool {
        let gate = &self.state.gate;
        let contents_at = |at: &u32| self.files[*at as usize].file.blob;
        if !self.leaves_together(recipient) {
            return gate.is_doubled_in(file, contents_at(&position));
        }
        let overlap = |positions: &[u32]| {
            positions.iter().any(|at| gate.is_doubled_in(file, contents_at(at)))
                || Portion::have_overlap(positions.iter().flat_map(|at| gate.portions_of(file, contents_at(at))))
        };
        // The originals follow the run's files.
        let present = self.state.runs.files().get(&self.event.id).map_or(1, Vec::len) as u32;
        let positions = self.positions_of(file);
        let (results, originals) = positions.split_at(positions.partition_point(|at| *at < present));
        let form_at = |at: &u32| (contents_at(at), self.files[*at as usize].file.path.file_name());
        // An unchanged result gets the same name as its original.
        let joins_original = || {
            let forms: BTreeMap<_, _> = positions.iter().map(|at| (form_at(at), *at)).collect();
            self.state.parameters.asks_when_in_doubt() && overlap(&Vec::from_iter(forms.into_values()))
        };
        overlap(originals)
            || (position < present && (overlap(results) || self.has_equal_results(file) || joins_original()))
    }

    fn has_known_repetition(&self, carrier: TransferId) -> bool {
        let gate = &self.state.gate;
        self.positions_of(carrier).iter().any(|at| {
            let files = self.transfers_at(*at);
            let contents = self.files[*at as usize].file.blob;
            gate.has_twins_among(&files) || files.iter().any(|file| gate.is_doubled_in(*file, contents))
        })
    }

    /// Whether the step is about to give their names to equal entries of the file. They get their portions only then.
    fn has_equal_results(&self, file: TransferId) -> bool {
        let files = self.with_equal_results.get_or_init(|| {
            let mut seen = BTreeSet::new();
            let results = self.state.runs.held_results(self.event.id).map(|one| &one.file);
            let repeated =
                results.filter(|one| one.length > FLAG_BYTES_MAX && !seen.insert((one.transfer, one.sha256)));
            let mut files: BTreeSet<_> = repeated.map(|one| one.transfer).collect();
            // The results of a joint archive carry only one of its files, which need not be the repeated one.
            files.retain(|file| !self.has_known_repetition(*file));
            files
        });
        files.contains(&file)
    }

    /// The portions of `file` that leave with the run's file at `position`.
    fn portions_at(&self, position: u32, file: TransferId, recipient: &Recipient) -> Vec<Portion> {
        let gate = &self.state.gate;
        if !gate.has_portions(file) || !(gate.is_guarded(file) || self.event.route.has_guard()) {
            return vec![Portion::WHOLE];
        }
        if self.leaves_together(recipient) {
            let contents = self.positions_of(file).iter().map(|at| self.files[*at as usize].file.blob);
            return Portion::joined(contents.flat_map(|blob| gate.portions_of(file, blob)).cloned());
        }
        gate.portions_of(file, self.files[position as usize].file.blob).to_vec()
    }

    /// The records to which the delivery of `file` in the run's file at `position` adds.
    pub(super) fn keys_at(&self, position: u32, file: TransferId, recipient: &Recipient) -> Vec<DeliveryKey> {
        let part = self.part_at(position);
        let key = |portion| DeliveryKey { file, recipient: recipient.clone(), portion, part };
        self.portions_at(position, file, recipient).into_iter().map(key).collect()
    }

    /// Whether the recipient has got some of the run's file at `position` under another name, or in another form.
    pub(super) fn repeats_other_part(&self, position: u32, file: TransferId, recipient: &Recipient) -> bool {
        let own = BTreeSet::from_iter(self.keys_at(position, file, recipient));
        let is_copy = |key: &DeliveryKey, record: &DeliveryRecord| {
            !own.contains(key)
                && record.end != Some(RunEnd::InDoubt)
                && (record.step == self.index || record.times_before(self.event.run_id()) > 0)
        };
        let ranges = own.iter().flat_map(|key| key.portion.overlaps());
        let mut records = ranges.flat_map(|range| self.state.gate.records_within(file, recipient, range));
        records.any(|(key, record)| is_copy(key, record))
            || self.is_doubled_at(position, file, recipient)
            || own.iter().any(|key| self.state.gate.has_inner_twin_in(key))
    }

    fn times_before_run(&self, recipient: &Recipient, record: &DeliveryRecord) -> u32 {
        if self.follows_fallback(recipient, record) { record.times } else { record.times_before(self.run.id) }
    }

    /// Whether the recipient has got, or is about to get, this very portion. Any other objection may be a needless one.
    pub(super) fn repeats_same_portion(&self, position: u32, file: TransferId, recipient: &Recipient) -> bool {
        let gate = &self.state.gate;
        let keys = self.keys_at(position, file, recipient);
        // Without portions, all parts look like the whole file.
        if !gate.has_portions(file) {
            return keys.iter().any(|key| gate.deliveries.contains(key));
        }
        let contents_at = |position: u32| self.files[position as usize].file.sha256;
        let is_recorded = |key: &DeliveryKey| {
            let mut records = gate
                .deliveries
                .range(DeliveryKey { part: 0, ..key.clone() }..=DeliveryKey { part: u64::MAX, ..key.clone() });
            records.next().is_some()
        };
        let mut earlier = self.positions_of(file).iter().take_while(|at| **at < position);
        keys.iter().any(is_recorded) || earlier.any(|at| contents_at(*at) == contents_at(position))
    }
}

impl PartCopies {
    pub(super) fn of(passage: &Passage<'_>, file: TransferId, recipient: &Recipient) -> Self {
        let gate = &passage.state.gate;
        let before_run =
            gate.records_at(file, recipient).map(|record| passage.times_before_run(recipient, record)).sum();
        let mut leaving: BTreeMap<Portion, BTreeSet<u32>> = BTreeMap::new();
        for (at, flight) in gate.flights_of_file(file).filter(|(at, _)| **at == passage.key_at(at.position)) {
            for key in flight.records.iter().filter(|key| key.file == file && key.recipient == *recipient) {
                leaving.entry(key.portion.clone()).or_default().insert(at.position);
            }
        }
        Self { file, recipient: recipient.clone(), before_run, recorded: BTreeMap::new(), leaving }
    }

    /// The count for an objection to the run's file at `position`; 0 if it repeats nothing.
    pub(super) fn count(&mut self, passage: &Passage<'_>, position: u32) -> u32 {
        let portions = passage.portions_at(position, self.file, &self.recipient);
        let mut is_repeated = false;
        let mut by_step = 0;
        for range in portions.iter().flat_map(Portion::overlaps) {
            let recorded = self.recorded_within(passage, &range);
            let ahead = self.leaving.range(range).flat_map(|(_, positions)| positions.range(..position));
            is_repeated |= recorded.before_run > 0;
            by_step += recorded.by_step + ahead.count() as u32;
        }
        for portion in portions {
            self.leaving.entry(portion).or_default().insert(position);
        }
        by_step + if is_repeated { self.before_run } else { 0 }
    }

    fn recorded_within(&mut self, passage: &Passage<'_>, range: &Range<Portion>) -> RecordedCopies {
        *self.recorded.entry((range.start.clone(), range.end.clone())).or_insert_with(|| {
            let mut copies = RecordedCopies::default();
            for (_, record) in passage.state.gate.records_within(self.file, &self.recipient, range.clone()) {
                let before_run = passage.times_before_run(&self.recipient, record);
                copies.before_run += before_run;
                copies.by_step += if record.step == passage.index { record.times - before_run } else { 0 };
            }
            copies
        })
    }
}

pub(super) fn digest_of_portions(portions: &[Portion]) -> u64 {
    short_digest_of(&format!("{portions:?}"))
}

/// A digest that tells the parts of a guarded file apart. `None` for the whole file.
pub(crate) fn digest_of_part(state: &State, file: TransferId, contents: BlobId) -> Option<u64> {
    let portions = state.gate.traced_portions(file, contents).filter(|_| state.gate.is_guarded(file))?;
    (!portions.iter().any(Portion::is_whole)).then(|| digest_of_portions(portions))
}

/// Whether two of these parts of a guarded file stand for the same payment.
pub(crate) fn has_equal_parts(state: &State, file: TransferId, parts: &[WorkFile]) -> bool {
    let gate = &state.gate;
    let portions = parts.iter().filter_map(|one| gate.traced_portions(file, one.file.blob)).flatten();
    gate.is_guarded(file) && Portion::have_overlap(portions)
}

/// The files of which the event has a part that has gone no further than a shared folder.
pub(crate) fn files_with_unsent_part(state: &State, event: &EventRecord) -> BTreeSet<TransferId> {
    let gate = &state.gate;
    let mut sent: BTreeMap<TransferId, BTreeSet<Portion>> = BTreeMap::new();
    let mut found = BTreeSet::new();
    for WorkFile { file, .. } in state.runs.work_files(event).iter().filter(|one| gate.follows_parts(one.file.transfer))
    {
        let keys = gate.records_of(file.transfer).map(|(key, _)| key);
        let beyond_shares = keys.filter(|key| !matches!(key.recipient, Recipient::SharedFolder(_)));
        let recorded = || beyond_shares.map(|key| key.portion.clone()).collect();
        let sent = sent.entry(file.transfer).or_insert_with(recorded);
        let mut ranges = gate.portions_of(file.transfer, file.blob).iter().flat_map(Portion::overlaps);
        if ranges.all(|range| sent.range(range).next().is_none()) {
            found.insert(file.transfer);
        }
    }
    found
}
