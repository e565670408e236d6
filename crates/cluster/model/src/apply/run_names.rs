//! Records the additional names that steps and partners give a file. The names are stored in the file's transfer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::action::ActionKind;
use crate::event::EventRecord;
use crate::file_names::{DeliveryId, KnownName, NameBound, NameScope};
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::route::Step;
use crate::route_run::WorkFile;
use crate::state::State;

use super::transfer_notes::{AddressedNote, TransferNote};

impl State {
    /// Records one name of one file immediately, outside a run's sequence of notes.
    pub(super) fn note_name(&mut self, id: TransferId, account: &AccountName, path: &FilePath, bound: NameBound) {
        if self.has_full_records() {
            self.transfers.update(&id, |row| row.add_names(&[KnownName::in_account(account, path)], bound));
        }
    }

    /// Records that the run now works on the selected files.
    pub(super) fn note_selection(&mut self, event: EventId, files: &[WorkFile], adds: bool) {
        if self.has_full_records() {
            self.change_run_notes(event, |notes| {
                notes.transfers.extend(files.iter().map(|one| one.file.transfer));
                if !adds {
                    notes.merged = None;
                }
            });
        }
    }

    /// Records that a step has produced `results` from the run's current files. If the results all belong to one transfer, as an archive
    /// does, they also represent the other inputs.
    pub(super) fn note_results(&mut self, event: &EventRecord, results: &[WorkFile], replaces_inputs: bool) {
        if !self.has_full_records() {
            return;
        }
        let carrier = results.first().map(|one| one.file.transfer);
        let is_joint =
            |carrier: &TransferId| replaces_inputs && results.iter().all(|one| one.file.transfer == *carrier);
        if let Some(carrier) = carrier.filter(is_joint) {
            let inputs: BTreeSet<_> = self.work_files(event).iter().map(|one| one.file.transfer).collect();
            let mut all: BTreeSet<_> = inputs.iter().flat_map(|input| self.carried_by(event.id, *input)).collect();
            all.remove(&carrier);
            if !all.is_empty() {
                self.change_run_notes(event.id, |notes| notes.merged = Some((carrier, all)));
            }
        }
        self.note_placed(event.id, results);
    }

    /// Records the files' new names.
    pub(super) fn note_placed(&mut self, event: EventId, files: &[WorkFile]) {
        if self.has_full_records() {
            let name = |one: &WorkFile| (one.file.transfer, KnownName::in_account(&one.account, &one.file.path));
            self.send_names(event, files.iter().map(name));
        }
    }

    /// Records the names under which the files from position `first` onwards are about to be sent.
    pub(super) fn name_at_site(
        &mut self,
        event: &EventRecord,
        step: u32,
        (site, first, paths): (&str, u32, &[FilePath]),
    ) -> Result<(), Rejection> {
        let done = self.step_progress(event.id, step).done;
        let mut names = Vec::new();
        for (position, path) in (first..u32::MAX).zip(paths).filter(|(position, _)| *position >= done) {
            let transfer = self.transfer_at(event, position).ok_or(Rejection::ConditionFailed)?;
            let delivery = DeliveryId { event: event.id, step, position };
            let place = NameScope::Site { site: site.to_owned(), delivery, sent_ms: None };
            names.push((transfer, KnownName { path: path.clone(), place }));
        }
        self.send_names(event.id, names.into_iter());
        Ok(())
    }

    /// Records that the step has finished the files at these positions. For a `send` step, this means that they have arrived.
    pub(super) fn note_sent(&mut self, event: &EventRecord, step: u32, positions: Range<u32>) {
        let is_send = matches!(event.route.steps.get(step as usize), Some(Step::Action { kind: ActionKind::Send, .. }));
        if !is_send || !self.has_full_records() {
            return;
        }
        self.count_sent(event, positions.clone());
        self.count_expected_deliveries(event, positions.clone());
        let note = |position| -> Option<AddressedNote> {
            let delivery = DeliveryId { event: event.id, step, position };
            let transfers = self.carried_by(event.id, self.transfer_at(event, position)?);
            Some((transfers, TransferNote::Sent { delivery, at_ms: self.header.clock_ms }))
        };
        let notes = positions.map_while(note).collect();
        self.send_notes(notes);
    }

    fn send_names(&mut self, event: EventId, names: impl Iterator<Item = (TransferId, KnownName)>) {
        let mut by_transfer: BTreeMap<TransferId, Vec<KnownName>> = BTreeMap::new();
        for (transfer, name) in names {
            let names = by_transfer.entry(transfer).or_default();
            if names.len() < NameBound::OF_STEPS.names {
                names.push(name);
            }
        }
        let note = |(transfer, names)| (self.carried_by(event, transfer), TransferNote::Names(names));
        let notes = by_transfer.into_iter().map(note).collect();
        self.send_notes(notes);
    }

    pub(super) fn transfer_at(&self, event: &EventRecord, position: u32) -> Option<TransferId> {
        match self.run_files.get(&event.id) {
            Some(files) => files.get(position as usize).map(|one| one.file.transfer),
            None => event.file().filter(|_| position == 0).map(|file| file.transfer),
        }
    }

    /// One of the run's transfers, plus the transfers whose files were merged into its file.
    pub(super) fn carried_by(&self, event: EventId, transfer: TransferId) -> Vec<TransferId> {
        let merged = self.run_notes(event).and_then(|notes| notes.merged.as_ref());
        let others = merged.filter(|(carrier, _)| *carrier == transfer).into_iter().flat_map(|(_, others)| others);
        std::iter::once(transfer).chain(others.copied()).collect()
    }
}
