//! The deliveries to one destination, for a comparison with the receiver's list.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::administrators::UnitView;
use flotilla_model::reconciliation::{
    Addressee, Reconciler, ReconciliationScope, RecordGap, RecordGapKind, RecordedDelivery, kept_values,
    recorded_deliveries, recorded_side_files, unconfirmed_messages,
};
use flotilla_model::{EventId, Sha256, State, Stream, Transfer};
use flotilla_reports::{DeliveredFile, DeliveredFiles, DeliveredValue, ReconciliationQuery};

use super::disclosure::Disclosure;
use super::questions::Questions;
use super::{ReconcileError, selection};
use crate::statement::time;
use crate::{Reader, Records};

const DAY_MS: u64 = 86_400_000;
const FILES_MAX: usize = 100_000;
/// The client accepts responses of up to 64 MiB.
const JSON_BYTES_MAX: usize = 60 << 20;
/// The search for other deliveries with a file's name reads about this many records from before the period.
const EARLIER_RECORDS_MAX: u64 = 10_000_000;

/// Equal in the rows of all transfers that a step has combined into one file.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ArrivalKey {
    at_ms: u64,
    event: EventId,
    sha256: Sha256,
    path: String,
}

impl ArrivalKey {
    fn of(row: &Transfer, delivery: &RecordedDelivery) -> Self {
        let path = delivery.name.as_ref().unwrap_or(&row.path).to_string();
        Self { at_ms: delivery.at_ms, event: delivery.event, sha256: delivery.sha256, path }
    }

    fn describe(&self, row: &Transfer) -> DeliveredFile {
        DeliveredFile {
            transfers: vec![row.id.0],
            event: self.event.0,
            at: time(self.at_ms),
            path: self.path.clone(),
            sha256: self.sha256.to_string(),
            values: kept_values(row).into_iter().map(|(name, text)| DeliveredValue { name, text }).collect(),
            unknown: None,
        }
    }
}

#[derive(Default)]
struct CollectedFiles {
    files: BTreeMap<ArrivalKey, DeliveredFile>,
    side_files: Vec<DeliveredFile>,
    json_bytes: usize,
}

impl CollectedFiles {
    fn is_too_large(&self) -> bool {
        self.files.len() > FILES_MAX || self.json_bytes > JSON_BYTES_MAX
    }

    fn add_side_files(&mut self, row: &Transfer, destination: &Addressee, scope: &ReconciliationScope) {
        let period = time(scope.since_ms)..time(scope.until_ms);
        for file in side_files_at(destination, row).filter(|file| period.contains(&file.at)) {
            self.json_bytes += serde_json::to_vec(&file).map_or(0, |json| json.len());
            self.side_files.push(file);
        }
    }

    fn add(&mut self, key: ArrivalKey, mut file: DeliveredFile) {
        self.json_bytes += serde_json::to_vec(&file).map_or(0, |json| json.len());
        if let Some(known) = self.files.get_mut(&key) {
            known.transfers.append(&mut file.transfers);
            known.values.append(&mut file.values);
        } else {
            self.files.insert(key, file);
        }
    }
}

/// Includes the AS2 messages that await their receipts, except those of the accounts that `view` hides.
fn deliveries_to(state: &State, view: UnitView<'_>, destination: &Addressee, row: &Transfer) -> Vec<RecordedDelivery> {
    let mut deliveries = recorded_deliveries(row);
    deliveries.retain(|one| one.destination == *destination);
    let mut unconfirmed = unconfirmed_messages(state, row);
    unconfirmed.retain(|one| {
        let is_doubted = |known: &RecordedDelivery| !known.is_certain && known.name == one.name;
        let run = state.queue.events().get(&one.event);
        let is_visible = run.is_some_and(|run| !view.hides_account(run.account.as_str()));
        one.destination == *destination && is_visible && !deliveries.iter().any(is_doubted)
    });
    deliveries.extend(unconfirmed);
    deliveries
}

fn side_files_at(destination: &Addressee, row: &Transfer) -> impl Iterator<Item = DeliveredFile> {
    recorded_side_files(row)
        .filter(move |one| one.destination == *destination)
        .map(move |one| DeliveredFile { values: Vec::new(), ..ArrivalKey::of(row, &one).describe(row) })
}

impl Records<'_> {
    /// Blocks like [`Self::reconcile`]. If an outcome is unknown, the records outside the period are read too.
    pub fn delivered_files(
        self,
        query: &ReconciliationQuery,
        reader: &Reader,
        now_ms: u64,
    ) -> Result<DeliveredFiles, ReconcileError> {
        let state = self.state;
        let now_ms = now_ms.max(state.clock_ms().saturating_add(1));
        let period = query.period(time(now_ms))?;
        let scope = selection::scope(state, query, &period, reader)?;
        let destination = scope.destination.as_ref().ok_or(ReconcileError::NoDestination)?;
        let view = reader.view(state);
        let mut disclosure = Disclosure::new(state, reader);
        let mut questions = Questions::new(state, destination);
        let mut found = CollectedFiles::default();
        // The reconciler finds the gaps within rows.
        let mut reconciler = Reconciler::new(scope.clone());
        let gaps = self.history.transfers_of_period(state, &scope, now_ms, |row| {
            if found.is_too_large() || !disclosure.admit(row) {
                return;
            }
            reconciler.add(row);
            let row = view.transfer(row);
            found.add_side_files(&row, destination, &scope);
            let mut is_cut = false;
            for delivery in deliveries_to(state, view, destination, &row) {
                let is_asked = !delivery.is_certain && questions.awaits_answer(delivery.event);
                if delivery.at_ms < scope.until_ms && (scope.since_ms <= delivery.at_ms || is_asked) {
                    if delivery.has_unrecorded_parts && !std::mem::replace(&mut is_cut, true) {
                        reconciler.add_gap(RecordGap::of_row(RecordGapKind::Truncated, delivery.at_ms, delivery.at_ms));
                    }
                    let key = ArrivalKey::of(&row, &delivery);
                    let unknown = (!delivery.is_certain).then(|| questions.about(&delivery));
                    let file = DeliveredFile { unknown, ..key.describe(&row) };
                    found.add(key, file);
                }
            }
        });
        gaps.into_iter().for_each(|gap| reconciler.add_gap(gap));
        let has_files = found.files.len() + found.side_files.len() > 0 && disclosure.may_name(destination);
        if !has_files && !selection::is_configured(state, reader, destination) {
            return Err(ReconcileError::unknown("destination", &destination.to_string()));
        }
        if found.is_too_large() {
            return Err(ReconcileError::TooManyFiles);
        }
        let mut examined_since = None;
        if found.files.values().any(|file| file.unknown.is_some()) {
            let since_ms = horizon_ms(state, scope.since_ms);
            examined_since = since_ms.map(time);
            self.mark_ambiguous_keys(&mut found, destination, since_ms.unwrap_or(0), now_ms);
        }
        Ok(DeliveredFiles {
            destination: destination.to_string(),
            period,
            files: found.files.into_values().collect(),
            side_files: found.side_files,
            gaps: reconciler.finish().gaps.iter().map(|one| disclosure.gap(one)).collect(),
            examined_since,
        })
    }

    /// A line of the receiver's list may stand for a file of another day, account or unit.
    fn mark_ambiguous_keys(self, found: &mut CollectedFiles, destination: &Addressee, since_ms: u64, now_ms: u64) {
        let mut unique: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for file in found.files.values().filter(|file| file.unknown.is_some()) {
            for key in file.keys().collect::<BTreeSet<_>>() {
                let entries = file.entries(&key);
                unique.entry(key).or_default().extend(entries);
            }
        }
        let scope = ReconciliationScope { since_ms, until_ms: now_ms, ..ReconciliationScope::default() };
        let gaps = self.history.transfers_of_period(self.state, &scope, now_ms, |row| {
            side_files_at(destination, row).for_each(|file| remove_entries(&mut unique, file));
            for delivery in deliveries_to(self.state, UnitView::of_all(self.state), destination, row) {
                let key = ArrivalKey::of(row, &delivery);
                if !found.files.contains_key(&key) {
                    remove_entries(&mut unique, key.describe(row));
                }
            }
        });
        if gaps.iter().any(|gap| matches!(gap.kind, RecordGapKind::Unreadable | RecordGapKind::Pending)) {
            unique.clear();
        }
        for (arrival, file) in &mut found.files {
            let Some(mut unknown) = file.unknown.take() else { continue };
            unknown.ambiguous_keys = file.keys().collect();
            let lacks_records = gaps.iter().any(|gap| is_recent_loss(gap, arrival.at_ms));
            unknown.ambiguous_keys.retain(|key| {
                (lacks_records && key != DeliveredFile::CHECKSUM)
                    || unique
                        .get(key)
                        .is_none_or(|unique| file.entries(key).iter().any(|entry| !unique.contains(entry)))
            });
            file.unknown = Some(unknown);
        }
    }
}

/// A file that waits since a recovery is also compared on later days, whose own records have no gap.
fn is_recent_loss(gap: &RecordGap, at_ms: u64) -> bool {
    matches!(gap.kind, RecordGapKind::Lost | RecordGapKind::Recovery) && gap.until_ms + DAY_MS >= at_ms
}

fn remove_entries(unique: &mut BTreeMap<String, BTreeSet<String>>, mut other: DeliveredFile) {
    for DeliveredValue { name, text } in std::mem::take(&mut other.values) {
        let parts = text.split(DeliveredValue::SEPARATOR);
        other.values.extend(parts.map(|part| DeliveredValue { name: name.clone(), text: part.to_owned() }));
    }
    for (key, entries) in unique {
        for entry in other.entries(key) {
            entries.remove(&entry);
            if let Some(damaged) = DeliveredFile::damaged_form(&entry) {
                entries.remove(&damaged);
            }
        }
    }
}

/// `None` if the whole history can be examined.
fn horizon_ms(state: &State, since_ms: u64) -> Option<u64> {
    let mut records = 0;
    for segment in state.history.segments(Stream::Transfers).rev().filter(|one| one.last_touched_ms < since_ms) {
        records += segment.records;
        if records > EARLIER_RECORDS_MAX {
            return Some(segment.last_touched_ms);
        }
    }
    None
}
