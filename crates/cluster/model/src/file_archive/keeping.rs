//! Adds files to the archive, in the very commands that record their arrival or delivery. No route and no crash can come between the two.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::FileArchive;
use super::archived_file::{ArchivedArrival, ArchivedAs, ArchivedDelivery, ArchivedFile};
use super::removal::{expire, remove_file};
use super::resending::{counter_to_repeat, settings_to_repeat, values_to_repeat};
use crate::files::{Arrival, Routing, WayIn};
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::{EventRecord, FileSubject};
use crate::routes::NamedValues;
use crate::runs::DeliveryState;
use crate::state::State;
use crate::transfers::Transfer;
use crate::{Destination, partners};

/// Each new row ends more expired ones than it adds, so expiry keeps up at any rate of files.
const EXPIRED_PER_FILE: usize = 2;

impl FileArchive {
    /// Keeps the members of an unpacked file, because a resubmission may have only this row.
    pub(crate) fn note_members(&mut self, id: TransferId, links: &crate::runs::ArchiveLinks) {
        self.change_received(id, |_, received| {
            received.notes.get_or_insert_default().archive_links.change(|stored| stored.clone_from(links));
        });
    }

    /// This archive's row for the same arrival or delivery as an old site's row.
    pub(crate) fn counterpart(&self, late: &ArchivedFile) -> Option<(u64, &ArchivedFile)> {
        if late.delivery().is_none() {
            return self.received(late.transfer);
        }
        let mut rows = self.of_transfer(late.transfer);
        rows.find(|(_, own)| own.blob == late.blob && own.path == late.path && own.kind == late.kind)
    }

    pub(crate) fn forget_outgoing(&mut self, event: EventId) {
        let rows = self.outgoing.range((event, 0, 0)..=(event, u32::MAX, u32::MAX));
        for key in rows.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.outgoing.remove(&key);
        }
    }

    /// Remembers the dead letter of a transfer that leaves the log, so that a resubmission replaces it instead of running beside it.
    pub(crate) fn note_dead_letter(&mut self, id: TransferId, event: EventId) {
        self.change_received(id, |_, arrival| arrival.event = Some(event));
    }

    /// Remembers how the monthly figures count a transfer that leaves the log, so that a resubmission can take that back.
    pub(crate) fn note_eviction(&mut self, row: &Transfer, dead_letter: Option<EventId>) {
        self.change_received(row.id, |_, arrival| {
            arrival.event = dead_letter;
            arrival.has_other_failure = dead_letter.is_none() && row.standing().state.is_failure();
            if row.mark().is_some() || arrival.notes.is_some() {
                arrival.notes.get_or_insert_default().undelivered = row.mark().cloned();
            }
        });
    }

    fn change_received(&mut self, id: TransferId, change: impl FnOnce(&mut FilePath, &mut ArchivedArrival)) {
        let Some((number, _)) = self.received(id) else { return };
        self.rows.update(&number, |row| {
            if let ArchivedAs::Received(arrival) = &mut row.kind {
                change(&mut row.path, arrival);
            }
        });
    }
}

/// The destination of a file that a `send` step is about to deliver. The transfer's list of names is bounded, and may lag behind the run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct OutgoingName {
    site: String,
    path: FilePath,
    /// See [`ArchivedDelivery::requested_path`].
    requested_path: Option<FilePath>,
}

/// Remembers the paths of a step's files from position `first` onwards, until they have arrived.
pub(crate) fn note_outgoing(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    site: &str,
    first: u32,
    paths: &[FilePath],
) {
    if days_of(state, &event.account) == 0 {
        return;
    }
    let deliveries = state.runs.deliveries(event.id, step);
    for (position, path) in (first..u32::MAX).zip(paths) {
        let key = (event.id, step, position);
        let progress = deliveries.state_of(position);
        // A name that changes during the delivery comes from the site.
        let earlier = state.archive.outgoing.get(&key).filter(|_| progress != DeliveryState::NotDelivered);
        let requested_path = earlier.map(|name| name.requested_path.as_ref().unwrap_or(&name.path));
        let requested_path = requested_path.filter(|requested| *requested != path).cloned();
        if progress != DeliveryState::Delivered {
            state
                .archive
                .outgoing
                .insert(key, OutgoingName { site: site.to_owned(), path: path.clone(), requested_path });
        }
    }
}

fn days_of(state: &State, account: &AccountName) -> u32 {
    state.settings_of(account).archive_days().unwrap_or(0)
}

fn add(state: &mut State, row: ArchivedFile) {
    let number = state.archive.last_number.get(&()).copied().unwrap_or(0) + 1;
    state.archive.last_number.insert((), number);
    state.contents.refer_to(row.blob);
    state.archive.put(number, row);
    expire(state, EXPIRED_PER_FILE);
}

/// Adds a row of an old site's archive, whatever the settings are now. The contents must exist.
pub(crate) fn keep_late(state: &mut State, row: &ArchivedFile) -> Result<(), crate::Rejection> {
    crate::files::check_time(state, Some(row.at_ms))?;
    let days = row.days.min(super::ARCHIVE_DAYS_MAX);
    match state.archive.counterpart(row).map(|(number, own)| (number, own.clone())) {
        Some((number, own)) => state.archive.put(number, ArchivedFile { days: own.days.max(days), ..own }),
        None => add(state, ArchivedFile { days, ..row.clone() }),
    }
    Ok(())
}

/// Archives an upload, or a file that a route gives to an account. Call this while the name still has its former file.
pub(crate) fn keep_arrival(state: &mut State, arrival: &Arrival<'_>, routing: &Routing) {
    if let (WayIn::Publish, Some(run)) = (arrival.way, arrival.run) {
        let days = days_of(state, &run.account).max(days_of(state, arrival.account));
        if days > 0 {
            let destination = Destination::account(arrival.account.as_str());
            let file = arrival.file.subject(arrival.path.clone());
            // A resend asks for the name without the number that a taken name has caused.
            let requested_path = (arrival.sent_as != arrival.path).then(|| arrival.sent_as.clone());
            let file = FileSubject { transfer: arrival.given_as.unwrap_or(file.transfer), ..file };
            let settings = arrival.given_as.map(|_| ArchivedDelivery::STARTS_ROUTE.to_owned());
            keep_delivery(
                state,
                run,
                ArchivedDelivery { requested_path, settings, ..delivery_by(run, destination) },
                file,
                days,
            );
        }
    }
    match routing {
        Routing::NewTransfer { row, .. } => {
            let beginning = beginning_of(state, arrival);
            let promised_days = beginning.map_or(0, |(_, days)| days);
            if keep_received(state, row, state.header.clock_ms, promised_days)
                && let Some((number, _)) = beginning
            {
                remove_file(state, number);
            }
        }
        Routing::FinalName { .. } => state.archive.change_received(arrival.file.transfer, |path, received| {
            *path = arrival.path.clone();
            received.notes.iter_mut().for_each(|notes| notes.sent_as = None);
        }),
        Routing::None => {}
    }
}

/// The number and the days of the archived file that an upload only continues. Its bytes are the start of the new ones and no route has
/// taken them, so keeping both would store a file that comes in many blocks many times.
fn beginning_of(state: &State, arrival: &Arrival<'_>) -> Option<(u64, u32)> {
    if state.archive.is_empty() {
        return None;
    }
    let former = state.file(arrival.account, arrival.path)?;
    let row = state.transfers.get(&former.transfer)?;
    let is_beginning =
        row.continued_by() == Some(arrival.file.transfer) || (arrival.way == WayIn::Append && row.event.is_none());
    let (number, archived) = state.archive.received(row.id)?;
    (is_beginning && archived.blob == former.blob && archived.account == *arrival.account)
        .then_some((number, archived.days))
}

/// Archives the file of a new transfer for at least `days_min`, and returns whether the settings ask for that. A file in a shared folder
/// is also kept if the folder's owner has an archive.
pub(crate) fn keep_received(state: &mut State, row: &Transfer, at_ms: u64, days_min: u32) -> bool {
    let owner = state.owner_of(&row.account, row.path.as_str());
    let days = days_of(state, &row.account).max(days_of(state, &owner));
    if days == 0 || !state.contents.has_contents(row.blob) || state.archive.received(row.id).is_some() {
        return false;
    }
    let Transfer { id, account, path, protocol, remote, length, sha256, blob, node, arrival, .. } = row.clone();
    let notes = arrival.get().cloned().map(Box::new);
    let kind =
        ArchivedAs::Received(ArchivedArrival { protocol, remote, node, notes, event: None, has_other_failure: false });
    add(
        state,
        ArchivedFile { account, path, blob, length, sha256, transfer: id, at_ms, days: days.max(days_min), kind },
    );
    true
}

/// Archives the files at these positions of a `send` step, which have arrived at their site.
pub(crate) fn keep_sent(state: &mut State, event: &EventRecord, step: u32, positions: Range<u32>) {
    if positions.is_empty() {
        return;
    }
    let rows = state.archive.outgoing.range((event.id, step, positions.start)..(event.id, step, positions.end));
    let days = days_of(state, &event.account);
    for (key, OutgoingName { site, path, requested_path }) in
        rows.map(|(key, row)| (*key, row.clone())).collect::<Vec<_>>()
    {
        state.archive.outgoing.remove(&key);
        let (run, step_index, position) = key;
        let file = match state.runs.files().get(&event.id) {
            Some(files) => files.get(position as usize).map(|one| &one.file),
            None => event.file().filter(|_| position == 0),
        };
        if let Some(file) = file.filter(|_| days > 0).map(|file| FileSubject { path, ..file.clone() }) {
            let settings = event.route.steps.get(step as usize).and_then(settings_to_repeat);
            let text = settings.as_deref().unwrap_or_default();
            let mut values = values_to_repeat(state, event, position as usize, text);
            values.extend(counter_to_repeat(state, run, step_index, position, text));
            let delivery = delivery_by(event, Destination::site(&site));
            keep_delivery(state, event, ArchivedDelivery { requested_path, settings, values, ..delivery }, file, days);
        }
    }
}

fn delivery_by(event: &EventRecord, destination: Destination) -> ArchivedDelivery {
    ArchivedDelivery {
        destination,
        run: event.run_id(),
        is_resend: event.is_resend(),
        requested_path: None,
        settings: None,
        values: NamedValues::new(),
    }
}

fn keep_delivery(state: &mut State, event: &EventRecord, delivery: ArchivedDelivery, file: FileSubject, days: u32) {
    // The run of a removed account must not fill the archive of a later account with that name.
    let is_former = partners::check_same_account(state, &event.account, event.created_ms).is_err();
    let at_ms = if is_former { event.created_ms } else { state.header.clock_ms };
    let FileSubject { path, blob, length, sha256, transfer } = file;
    let account = event.account.clone();
    add(
        state,
        ArchivedFile { account, path, blob, length, sha256, transfer, at_ms, days, kind: ArchivedAs::Sent(delivery) },
    );
}
