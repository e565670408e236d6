//! The facts that an old site's gate has gained since the sites parted. A restore of late files merges them into the new site's gate.
//!
//! Every merge can be repeated. The order is standings, flights, and then each standing again with its file, because a standing without
//! contents may expire.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Gate;
use super::copies::{DeliveryKey, DeliveryRecord, RunEnd};
use super::flights::{Flight, FlightKey, FlightStage};
use super::objection::Objection;
use super::places::LatestVersion;
use super::standing::{Bar, Standing, is_shared};
use crate::guards::JudgedFile;
use crate::ids::{BlobId, EventId, Sha256, TransferId};
use crate::names::AccountName;
use crate::outcome::Rejection;
use crate::state::State;
use crate::table::row_digest;

/// This many records or versions fit into a log entry. A file with more records counts as possibly delivered anywhere.
const ROWS_MAX: usize = 500;
const PORTIONS_MAX: usize = 1000;

/// Part of a command, in the [named encoding](crate::named).
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum LateFacts {
    Standing(Box<LateStanding>),
    Flights(LateFlights),
    Versions(LateVersions),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LateStanding {
    file: TransferId,
    row: Standing,
    records: Vec<(DeliveryKey, DeliveryRecord)>,
    /// The old site's run replaces the new site's, so its checks, holds and consents count.
    pub(crate) replaces_run: bool,
    /// That run is a resubmission, which has overruled the rejection that both sites had.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lifts_rejection: bool,
}

/// All flights of an event.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LateFlights {
    event: EventId,
    rows: Vec<(FlightKey, Flight)>,
    /// The records that have stood in for these flights.
    provisional: Vec<(DeliveryKey, DeliveryRecord)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct LateVersions(Vec<(Sha256, LatestVersion)>);

impl Gate {
    pub(crate) fn files_with_standing(&self) -> BTreeSet<TransferId> {
        self.standings.iter().map(|(file, _)| *file).filter(|file| !is_shared(*file)).collect()
    }

    /// A digest of the file's standing, deliveries and flights.
    pub(crate) fn digest_of_file(&self, file: TransferId) -> u64 {
        let records: Vec<_> = self.records_of(file).collect();
        let flights: Vec<_> = self.flights_of_file(file).collect();
        row_digest(&file, &(self.standings.get(&file), records, flights))
    }

    /// Whether this gate has a flight of the file, or a delivery that `other` lacks.
    pub(crate) fn has_more_deliveries(&self, other: &Self, file: TransferId) -> bool {
        self.flights_of_file(file).next().is_some()
            || self.records_of(file).any(|(key, row)| other.deliveries.get(key).is_none_or(|own| own.times < row.times))
    }

    /// The quarantine withholds only the refused contents, so the gate has to stop the files that steps have made from them.
    pub(crate) fn note_late_quarantine(&mut self, file: TransferId) {
        self.change_standing(file, |row| row.is_quarantined_late = true);
    }

    /// Makes twins of a file that the new site has judged and a late one.
    pub(crate) fn join_late_twin(&mut self, own: TransferId, late: TransferId) {
        if own != late && self.standings.contains(&own) {
            self.join(own, late);
        }
    }

    fn merge_record(&mut self, key: DeliveryKey, late: DeliveryRecord) {
        let mut record = self.deliveries.get(&key).filter(|own| own.run >= late.run).unwrap_or(&late).clone();
        record.times = self.deliveries.get(&key).map_or(1, |own| own.times).max(late.times.min(u32::from(u16::MAX)));
        if record.run == late.run {
            record.end = record.end.or(late.end);
        }
        self.deliveries.insert(key, record);
    }
}

/// The records that count a flight of the `old` site as a delivery with an unknown outcome, for as long as its run is not restored.
fn provisional_records(old: &State, key: &FlightKey, flight: &Flight) -> Vec<(DeliveryKey, DeliveryRecord)> {
    let end = Some(RunEnd::InDoubt);
    let record = match old.queue.events().get(&key.event) {
        Some(event) => DeliveryRecord::of_flight(old, event, *key, end),
        None => DeliveryRecord::once(key.event, key.step, end),
    };
    let record = DeliveryRecord { schedule: flight.schedule.clone(), ..record };
    let unrecorded = flight.records.iter().filter(|one| !old.gate.deliveries.contains(one));
    unrecorded.map(|one| (one.clone(), record.clone())).collect()
}

impl LateStanding {
    pub(crate) fn of(old: &State, file: TransferId) -> Option<Self> {
        let mut row = old.gate.standings.get(&file).filter(|_| !is_shared(file))?.clone();
        // Each part then stands for the whole file.
        if row.portions.values().map(Vec::len).sum::<usize>() > PORTIONS_MAX {
            row.portions.clear();
        }
        if !row.is_guarded && row.bar.is_none() {
            row.contents.truncate(PORTIONS_MAX);
        }
        let mut late = Self { file, row, records: Vec::new(), replaces_run: false, lifts_rejection: false };
        late.add_records(old.gate.records_of(file).map(|(key, row)| (key.clone(), row.clone())));
        Some(late)
    }

    /// For an old site from before the gate.
    pub(crate) fn of_judged(judged: &JudgedFile, may_have_left: bool) -> Self {
        let row = Standing {
            sender: Some(judged.account.clone()),
            since_ms: judged.at_ms,
            is_guarded: true,
            has_left: may_have_left,
            has_unknown_deliveries: may_have_left,
            families: judged.twins.iter().copied().filter(|twin| *twin != judged.transfer).collect(),
            kept_until_ms: judged.until_ms,
            ..Standing::default()
        };
        Self { file: judged.transfer, row, records: Vec::new(), replaces_run: false, lifts_rejection: false }
    }

    /// For a file that may have passed its guard, and left, after the old site's last known state.
    pub(crate) fn in_doubt(file: TransferId, blob: BlobId) -> Self {
        let row =
            Standing { has_left: true, has_unknown_deliveries: true, contents: vec![blob], ..Standing::default() };
        Self { file, row, records: Vec::new(), replaces_run: false, lifts_rejection: false }
    }

    pub(crate) fn withdrawn(file: TransferId, contents: crate::BlobId) -> Self {
        let row = Standing { is_withdrawn: true, contents: vec![contents], ..Standing::default() };
        Self { row, ..Self::in_doubt(file, contents) }
    }

    fn add_records(&mut self, records: impl Iterator<Item = (DeliveryKey, DeliveryRecord)>) {
        self.records.extend(records);
        self.row.has_unknown_deliveries |= self.records.len() > ROWS_MAX;
        self.records.truncate(ROWS_MAX);
    }

    /// Counts the flights that the new site lacks as deliveries.
    pub(crate) fn add_flights(&mut self, old: &State, new: &State) {
        let file = self.file;
        let lacking = old.gate.flights_of_file(file).filter(|(key, flight)| new.gate.flights.get(key) != Some(*flight));
        let records = lacking.flat_map(|(key, flight)| provisional_records(old, key, flight));
        self.add_records(records.filter(|(key, _)| key.file == file));
    }

    /// Records that the old site may have continued after its last known state.
    pub(crate) fn doubt_open_deliveries(&mut self) {
        let is_open = self.row.is_guarded && !self.row.is_processed;
        self.row.has_left |= is_open;
        self.row.has_unknown_deliveries |= is_open;
    }

    /// Voids the consents to a repetition. The person has not seen the copies that the new site has delivered.
    pub(crate) fn forget_counted_copies(&mut self) {
        self.row.consents.retain(|one| !matches!(one, Objection::Copies { .. }));
    }

    /// Leaves the checks of a file that both sites have to the new site's run.
    pub(crate) fn forget_open_checks(&mut self) {
        self.row.bar.take_if(|bar| matches!(bar, Bar::Unchecked { .. }));
    }

    pub(crate) fn redate_sender(&mut self, since: impl FnOnce(&AccountName, u64) -> u64) {
        if let Some(sender) = &self.row.sender {
            self.row.since_ms = since(sender, self.row.since_ms);
        }
    }

    fn restore(self, state: &mut State) -> Result<(), Rejection> {
        let Self { file, mut row, records, replaces_run, lifts_rejection } = self;
        if is_shared(file) || records.iter().any(|(key, _)| key.file != file) {
            return Err(Rejection::Unreadable);
        }
        // Such a consent names a version of the account, which each site counts by itself.
        row.consents.retain(|one| !matches!(one, Objection::Disabled { .. }));
        if lifts_rejection && state.gate.bar_of(file) == Some(Bar::Rejected) {
            state.gate.change_standing(file, |own| own.bar = None);
        }
        let families = row.families.clone();
        let row = match state.gate.standings.get(&file) {
            Some(own) => merged(own.clone(), row, replaces_run),
            None => row,
        };
        state.gate.standings.insert(file, row);
        // The file's twins at the new site join its families too.
        for member in state.gate.members(file).collect::<Vec<_>>() {
            let others = families.iter().filter(|family| **family != member);
            state.gate.change_standing(member, |row| row.families.extend(others));
        }
        records.into_iter().for_each(|(key, record)| state.gate.merge_record(key, record));
        Ok(())
    }
}

/// Keeps everything that stops the file at either site. The pattern has no rest, so that a new fact needs a decision here.
fn merged(mut own: Standing, late: Standing, replaces_run: bool) -> Standing {
    let Standing {
        sender,
        since_ms,
        is_guarded,
        bar,
        is_withdrawn,
        cut_offs_ms,
        families,
        has_parts,
        is_split,
        has_left,
        is_processed,
        has_unknown_deliveries,
        holds,
        consents,
        contents,
        kept_until_ms,
        continues,
        next_block_due_ms,
        received_ms,
        is_unasked,
        released_run,
        lookalikes,
        may_be_refetched,
        may_repeat_old_fetch,
        is_uncertain_download,
        late_twin,
        is_quarantined_late,
        repeated_parts,
        shared_by_sender,
        parts,
        awaited_names,
        missed_destinations,
        portions,
        packed,
        doubled,
        archives,
        inner_twins,
        is_reopened,
        // The other site may have delivered the file in the same event.
        failed_sends: _,
        sent_pieces: _,
    } = late;
    if is_guarded && (replaces_run || !own.is_guarded) {
        own = Standing { sender, since_ms, is_guarded, cut_offs_ms, is_processed, ..own };
    }
    if replaces_run {
        own = Standing { holds, consents, next_block_due_ms, released_run, repeated_parts, ..own };
    }
    own.bar.take_if(|kept| matches!(kept, Bar::Unchecked { .. }) && (replaces_run || bar.is_some()));
    own.bar = own.bar.or(bar);
    own.is_withdrawn |= is_withdrawn;
    own.families.extend(families);
    own.lookalikes.extend(lookalikes);
    own.shared_by_sender.extend(shared_by_sender);
    own.awaited_names = awaited_names.into_iter().chain(own.awaited_names).collect();
    own.missed_destinations = missed_destinations.into_iter().chain(own.missed_destinations).collect();
    for (contents, fate) in parts {
        own.parts.entry(contents).and_modify(|own| *own = fate.max(*own)).or_insert(fate);
    }
    own.portions.extend(portions);
    own.packed.extend(packed);
    own.doubled.extend(doubled);
    own.archives.extend(archives);
    own.inner_twins.extend(inner_twins);
    own.is_reopened |= is_reopened;
    own.has_parts |= has_parts;
    own.is_split |= is_split;
    own.has_left |= has_left;
    own.has_unknown_deliveries |= has_unknown_deliveries;
    own.add_contents(contents);
    own.kept_until_ms = own.kept_until_ms.max(kept_until_ms);
    own.continues = own.continues.or(continues);
    own.received_ms = own.received_ms.or(received_ms);
    own.is_unasked |= is_unasked;
    own.late_twin = own.late_twin.or(late_twin);
    own.is_quarantined_late |= is_quarantined_late;
    own.may_be_refetched |= may_be_refetched;
    own.may_repeat_old_fetch |= may_repeat_old_fetch;
    own.is_uncertain_download |= is_uncertain_download;
    own
}

fn is_later_version(state: &State, place: &Sha256, late: &LatestVersion) -> bool {
    let versions = &state.gate.versions;
    versions.get(place).map_or(versions.len() < state.limits.replaced_paths, |own| own.run < late.run)
}

impl LateFacts {
    /// The flights of an event whose run follows the old site's. `None` if neither site has any.
    pub(crate) fn flights(old: &State, new: &State, event: EventId) -> Option<Self> {
        let begun = old.gate.flights_of(event).filter(|(_, flight)| flight.stage != FlightStage::Due);
        let mut rows: Vec<_> = begun.map(|(key, flight)| (*key, flight.clone())).collect();
        let provisional = rows.iter().flat_map(|(key, flight)| provisional_records(old, key, flight)).collect();
        let due = old.gate.flights_of(event).filter(|(_, flight)| flight.stage == FlightStage::Due);
        rows.extend(due.filter_map(|(key, flight)| Some((*key, flight.only_upload()?))));
        let has_flights = !rows.is_empty() || new.gate.flights_of(event).next().is_some();
        (has_flights && crate::legacy::has_gate(old)).then_some(Self::Flights(LateFlights { event, rows, provisional }))
    }

    /// The paths at sites that the old site has written later than the new one.
    pub(crate) fn versions(old: &State, new: &State) -> Vec<Self> {
        let later = old.gate.versions.iter().filter(|(place, row)| is_later_version(new, place, row));
        let rows: Vec<_> = later.map(|(place, row)| (*place, row.clone())).collect();
        rows.chunks(ROWS_MAX).map(|part| Self::Versions(LateVersions(part.to_vec()))).collect()
    }

    pub(crate) fn restore(self, state: &mut State) -> Result<(), Rejection> {
        match self {
            Self::Standing(standing) => standing.restore(state)?,
            Self::Flights(flights) => flights.restore(state)?,
            Self::Versions(LateVersions(rows)) => {
                for (place, row) in rows {
                    if is_later_version(state, &place, &row) {
                        state.gate.versions.insert(place, row);
                    }
                }
            }
        }
        Ok(())
    }
}

impl LateFlights {
    fn restore(self, state: &mut State) -> Result<(), Rejection> {
        if !state.queue.events().contains(&self.event) || self.rows.iter().any(|(key, _)| key.event != self.event) {
            return Err(Rejection::ConditionFailed);
        }
        let gate = &mut state.gate;
        for key in gate.flights_of(self.event).map(|(key, _)| *key).collect::<Vec<_>>() {
            gate.flights.remove(&key);
        }
        self.rows.into_iter().for_each(|(key, flight)| gate.flights.insert(key, flight));
        for (key, record) in self.provisional {
            if gate.deliveries.get(&key) == Some(&record) {
                gate.deliveries.remove(&key);
            }
        }
        Ok(())
    }
}
