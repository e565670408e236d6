//! The facts that a person sees before a decision, and the effects of the decision on the standings of the files.

use std::collections::{BTreeMap, BTreeSet};

use super::copies::RunEnd;
use super::coverage::{coverage_in_words, released_recipients};
use super::flights::FlightTerm;
use super::lost_periods::is_unaccounted;
use super::objection::Objection;
use super::passage::Recipient;
use super::shares::{can_share, has_entered_share, readable_twin};
use super::standing::{Bar, OpenHold, is_shared, track};
use super::{Gate, expiry};
use crate::holds::transfers_held_by;
use crate::ids::{EventId, TransferId};
use crate::legacy::has_gate;
use crate::queue::EventRecord;
use crate::state::State;
use crate::transfers::transfers_of_run;

const LINES_MAX: usize = 10;
/// These bound the work of one release. A further twin stays open, and is held if it comes second.
const EXAMINED_MAX: usize = 10_000;
const WITHDRAWN_MAX: usize = 100;

/// The deliveries that the release of a held event would repeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EarlierCopies {
    /// A release must name this number, unless it is 0.
    pub count: u32,
    /// The fate of each copy. If a fate is unknown, the last line names the destinations that a release covers.
    pub lines: Vec<String>,
    /// The earlier twins from the same account that could still be delivered, oldest first. The parts of an archive may have no twins.
    pub withdrawable: Vec<TransferId>,
}

pub fn has_guarded_file(state: &State, event: &EventRecord) -> bool {
    !state.gate.standings.is_empty() && transfers_of_run(state, event).iter().any(|file| state.gate.is_guarded(*file))
}

pub(crate) fn note_hold(state: &mut State, event: &EventRecord) {
    if has_gate(state) {
        let listed = released_recipients(state, event);
        for file in track(state, event) {
            let copies = copies_of(state, file, event);
            let hold = OpenHold { event: event.id, objections: BTreeSet::new(), copies, listed: listed.clone() };
            state.gate.change_standing(file, |row| row.holds.push(hold));
        }
    }
}

/// Keeps the holds of each file in the order in which people could see them. Their times may be equal.
pub(crate) fn note_visible_hold(state: &mut State, event: &EventRecord) {
    if event.delivery().is_none() || !state.formats().has(crate::Feature::SafeRecovery) {
        return;
    }
    for file in transfers_of_run(state, event) {
        if state.gate.standings.get(&file).is_some_and(|row| row.holds.len() > 1) {
            state.gate.change_standing(file, |row| row.holds.sort_by_key(|hold| hold.event == event.id));
        }
    }
}

/// Whether `other` would repeat a delivery, and may have been held after a person read the hold of `seen`.
pub(crate) fn is_later_repetition(state: &State, other: &EventRecord, seen: EventId) -> bool {
    let mut rows = transfers_of_run(state, other).into_iter().filter_map(|file| state.gate.standings.get(&file));
    state.formats().has(crate::Feature::SafeRecovery)
        && other.id != seen
        && rows.any(|row| row.holds.iter().skip_while(|hold| hold.event != seen).any(|hold| hold.event == other.id))
        && earlier_copies(state, other).count > 0
}

pub(super) fn note_objections(gate: &mut Gate, event: EventId, all: impl Iterator<Item = (Objection, TransferId)>) {
    let mut by_file: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (objection, file) in all {
        by_file.entry(file).or_default().insert(objection);
    }
    for (file, objections) in by_file {
        gate.change_standing(file, |row| match row.holds.iter_mut().rfind(|hold| hold.event == event) {
            Some(hold) => hold.objections = objections,
            None => row.holds.push(OpenHold { event, objections, copies: 0, listed: None }),
        });
    }
}

fn objections_to(state: &State, file: TransferId, event: EventId) -> impl Iterator<Item = &Objection> {
    let holds = state.gate.standings.get(&file).into_iter().flat_map(|row| &row.holds);
    holds.filter(move |hold| hold.event == event).flat_map(|hold| &hold.objections)
}

/// Whether the event's hold comes from the gate, and not from a step.
pub(crate) fn has_objections(state: &State, event: &EventRecord) -> bool {
    transfers_of_run(state, event).into_iter().any(|file| objections_to(state, file, event.id).next().is_some())
}

/// Ends the hold in the standings of the event's files, and leaves their consents as they are.
pub(crate) fn note_lifted_hold(state: &mut State, event: &EventRecord) {
    for file in transfers_of_run(state, event) {
        if state.gate.standings.contains(&file) {
            state.gate.change_standing(file, |row| {
                row.holds.retain(|hold| hold.event != event.id);
                row.released_run = Some(event.run_id());
            });
        }
    }
}

/// The files for which the gate holds a schedule's run. A rejection spares the others, which the next run takes.
pub(crate) fn objected_files(state: &State, event: &EventRecord) -> Option<Vec<TransferId>> {
    state.queue.events().get(&event.run_id()).filter(|run| matches!(run.kind, crate::EventKind::Scheduled { .. }))?;
    let mut objected = transfers_of_run(state, event);
    objected.retain(|file| objections_to(state, *file, event.id).next().is_some());
    if objected.is_empty() {
        return None;
    }
    // The run's own row shows the hold of files that have none.
    objected.extend(state.runs.run_notes(event.id).and_then(|notes| notes.row));
    objected.sort_unstable();
    Some(objected)
}

/// Whether `other`, which is `file` or a twin of it, may have been delivered without a record.
pub(super) fn lacks_records(state: &State, other: TransferId, file: TransferId) -> bool {
    state.gate.standings.get(&other).is_none_or(|row| row.has_unknown_deliveries)
        || (other != file && is_unaccounted(state, other))
}

/// `guard trust` ends the need for a decision about each file that waits only for the guards' lost memory.
fn needs_single_release(state: &State, objection: &Objection) -> bool {
    let is_waived = matches!(objection, Objection::LostMemory { .. }) && crate::recovery::lost_memory(state).is_none();
    objection.needs_single_release() && !is_waived
}

/// The objections that the recorded deliveries of a guarded file and of its twins would raise now.
fn repetitions_of(state: &State, file: TransferId, run: EventId) -> Vec<Objection> {
    let mut counts: BTreeMap<&Recipient, u32> = BTreeMap::new();
    let mut objections = Vec::new();
    for other in state.gate.twins_of(file).into_iter().chain([file]).filter(|_| state.gate.is_guarded(file)) {
        if lacks_records(state, other, file) {
            objections.push(Objection::UnknownCopy { file: other });
        }
        for (key, record) in state.gate.records_of(other) {
            *counts.entry(&key.recipient).or_default() +=
                if other == file { record.times_before(run) } else { record.times };
        }
    }
    counts.retain(|_, count| *count > 0);
    objections.extend(counts.into_iter().map(|(to, count)| Objection::Copies { recipient: to.clone(), count }));
    objections
}

fn copies_of(state: &State, file: TransferId, event: &EventRecord) -> u32 {
    let repetitions = repetitions_of(state, file, event.run_id()).into_iter();
    repetitions.map(|one| if let Objection::Copies { count, .. } = one { count } else { 1 }).sum()
}

/// The recorded deliveries of the file itself, as [`EarlierCopies::count`] counts them. `None` unless a guard has judged it.
pub fn own_copies(state: &State, file: TransferId) -> Option<u32> {
    state.gate.is_guarded(file).then(|| state.gate.records_of(file).map(|(_, record)| record.times).sum())
}

/// The twins and continuations of a file, first those that may have been delivered. A file can occur more than once.
pub fn known_copies(state: &State, file: TransferId) -> impl Iterator<Item = TransferId> {
    let members = move |family| state.gate.standings.with((family, false)).map(|(id, _)| *id);
    let others = state.gate.families_of(file).flat_map(members).filter(move |other| *other != file);
    state.gate.twins_of(file).into_iter().chain(others)
}

/// Whether a resend is held only because its destination has got the same file before.
pub fn is_plain_resend(state: &State, event: &EventRecord) -> bool {
    let Some(origin) = event.delivery().filter(|_| event.is_resend()) else { return false };
    let destination = Recipient::from(origin.destination.clone());
    let is_repetition =
        |one: &Objection| matches!(one, Objection::Copies { recipient, .. } if *recipient == destination);
    has_objections(state, event)
        && !state.runs.is_delivery_in_doubt(event)
        && transfers_of_run(state, event).into_iter().all(|file| {
            objections_to(state, file, event.id).all(is_repetition)
                && state.gate.twins_of(file).into_iter().all(|twin| fate_in_words(state, twin, event).is_empty())
        })
}

/// Whether a copy has been delivered since the event's hold began, so that a person may not know of it.
pub fn has_new_copies(state: &State, event: &EventRecord) -> bool {
    let files = transfers_held_by(state, event);
    let has_new_copy = |file: &TransferId| {
        let mut holds = state.gate.standings.get(file).into_iter().flat_map(|row| &row.holds);
        holds.any(|hold| hold.event == event.id && hold.copies != copies_of(state, *file, event))
    };
    let names_no_twin = state.runs.hold(event.id).is_some_and(|hold| hold.earlier.is_none());
    files.iter().any(has_new_copy) || (names_no_twin && readable_twin(state, &event.account, &files).is_some())
}

/// Whether the event's run has had an earlier hold, for which a late request may be meant.
pub fn was_released_before(state: &State, event: &EventRecord) -> bool {
    let mut rows = transfers_of_run(state, event).into_iter().filter_map(|file| state.gate.standings.get(&file));
    rows.any(|row| row.released_run == Some(event.run_id()))
}

/// The readers of `event` may not know the recipients of another account.
fn fate_in_words(state: &State, file: TransferId, event: &EventRecord) -> BTreeSet<String> {
    let sender = state.gate.standings.get(&file).and_then(|row| row.sender.as_ref());
    let shown = |recipient: &Recipient| match sender.filter(|sender| **sender != event.account) {
        Some(_) => "a destination of another account".to_owned(),
        None => recipient.to_string(),
    };
    let mut lines = BTreeSet::new();
    if state.gate.standings.get(&file).is_none_or(|row| row.has_unknown_deliveries) {
        let subject = if state.gate.is_unsent(file) { "an earlier copy of " } else { "" };
        lines.insert(format!("{subject}{} may have been delivered: there is no record of it", file.in_words()));
    }
    if is_unaccounted(state, file) {
        lines.insert(format!("{} may have been delivered before the recovery", file.in_words()));
    }
    if objections_to(state, file, event.id).any(|one| matches!(one, Objection::LostMemory { .. })) {
        lines.insert(format!("a twin of {} may have been delivered before the recovery", file.in_words()));
    }
    let has_parts = state.gate.standings.get(&file).is_some_and(|row| row.has_parts);
    let is_split = state.gate.standings.get(&file).is_some_and(|row| row.is_split);
    for (key, record) in state.gate.records_of(file) {
        if record.is_withheld {
            lines.insert(format!("{} was put into a shared folder, and has not been readable yet", file.in_words()));
            continue;
        }
        if record.withheld_repeats > 0 {
            lines.insert(format!("a further copy of {} in a shared folder has not been readable yet", file.in_words()));
        }
        let part =
            if has_parts && record.end != Some(RunEnd::Completed) { "some, but perhaps not all, of " } else { "" };
        let verb = if record.end == Some(RunEnd::InDoubt) { "may have been" } else { "was" };
        let times = match record.times.saturating_sub(record.withheld_repeats) {
            ..=1 => String::new(),
            times if is_split => format!(" in {times} deliveries, which may be of different parts"),
            times => format!(" {times} times"),
        };
        let by = if record.is_fallback { " by a step after `on-failure`" } else { "" };
        lines.insert(format!("{part}{} {verb} delivered to {}{times}{by}", file.in_words(), shown(&key.recipient)));
    }
    let flights = state.gate.flights_of_file(file).filter_map(|(_, flight)| flight.records.first());
    lines
        .extend(flights.map(|key| {
            format!("{} is on its way to {}, and may have arrived", file.in_words(), shown(&key.recipient))
        }));
    let uploads = state.gate.flights.with(FlightTerm::Upload(file)).filter(|(key, _)| key.event != event.id);
    for key in uploads.filter_map(|(_, flight)| flight.records.first()) {
        let site = shown(&key.recipient);
        lines.insert(format!("{} has a temporary file at {site}, which the partner may have taken", file.in_words()));
    }
    lines
}

fn has_doubt_about_every_recipient(state: &State, file: TransferId, event: &EventRecord) -> bool {
    objections_to(state, file, event.id).any(Objection::concerns_every_recipient)
        || repetitions_of(state, file, event.run_id()).iter().any(Objection::concerns_every_recipient)
}

/// A release of the `held` files is no consent to repeat these deliveries, so the gate will hold them again.
fn fates_of_later_twins(state: &State, event: &EventRecord, held: &[TransferId]) -> Vec<String> {
    let [file] = *held else { return Vec::new() };
    if !state.formats().has(crate::Feature::BalancedDays) || !state.gate.is_guarded(file) {
        return Vec::new();
    }
    let later = state.gate.twins_of(file).into_iter().filter(|twin| *twin > file);
    later.flat_map(|twin| fate_in_words(state, twin, event)).take(LINES_MAX).collect()
}

/// Has no count unless the event is held because of another copy or version of one of its files.
pub fn earlier_copies(state: &State, event: &EventRecord) -> EarlierCopies {
    let mut copies = EarlierCopies::default();
    let Some(hold) = state.runs.hold(event.id) else { return copies };
    let gate = &state.gate;
    let files = transfers_held_by(state, event);
    let readable = readable_twin(state, &event.account, &files);
    let Some(earlier) = hold.earlier.or(readable) else {
        return EarlierCopies { lines: fates_of_later_twins(state, event, &files), ..copies };
    };
    let mut related = BTreeSet::new();
    let mut is_twin = false;
    for file in files.iter().copied().filter(|file| gate.standings.contains(file)) {
        let count = copies_of(state, file, event);
        let is_objected = objections_to(state, file, event.id).any(|one| needs_single_release(state, one));
        let parts = gate.standings.get(&file).and_then(|row| row.repeated_parts.as_deref());
        let needs_consent = is_objected || parts.is_some_and(|parts| parts.has_inner_twins);
        copies.lines.extend(parts.map(super::archives::RepeatedParts::in_words));
        copies.count = copies.count.saturating_add(count.max(u32::from(needs_consent)));
        related.extend(gate.twins_of(file).into_iter().chain([file]));
        is_twin |= gate.families_of(file).any(|family| gate.families_of(earlier).any(|other| other == family));
    }
    let is_released = |twin| gate.standings.get(&twin).is_some_and(|row| row.released_run.is_some());
    if let Some(twin) = readable {
        copies.count = copies.count.max(1);
        if is_released(twin) && fate_in_words(state, twin, event).is_empty() {
            copies
                .lines
                .push(format!("{} was released, and may have been downloaded from a shared folder", twin.in_words()));
        }
    }
    let is_later = state.transfer(earlier).is_some() && files.iter().all(|own| *own < earlier);
    if is_twin && is_later && fate_in_words(state, earlier, event).is_empty() {
        copies.lines.push(format!("{} arrived after this file, and may be its correction", earlier.in_words()));
    }
    copies.withdrawable = open_twins(state, event, &files, is_twin.then_some(earlier));
    let further = copies.withdrawable.iter().filter(|one| **one != earlier && Some(**one) != readable);
    let undelivered = further.filter(|one| fate_in_words(state, **one, event).is_empty());
    copies.lines.extend(undelivered.map(|one| format!("{} has not been delivered", one.in_words())));
    let is_described = readable == Some(earlier) && is_released(earlier);
    if is_twin && gate.is_guarded(earlier) && !is_described && fate_in_words(state, earlier, event).is_empty() {
        let is_stored = gate
            .standings
            .get(&earlier)
            .is_some_and(|row| row.contents.iter().any(|blob| state.has_live_contents(*blob)));
        let fate = if is_stored { "" } else { ", and its file is gone" };
        let doubt = if can_share(state, &event.account) { ", but it may have been downloaded" } else { "" };
        copies.lines.push(format!("{} has not been delivered{fate}{doubt}", earlier.in_words()));
    }
    related.extend((is_twin && gate.is_guarded(earlier)).then_some(earlier));
    copies.lines.extend(related.into_iter().flat_map(|file| fate_in_words(state, file, event)).take(LINES_MAX + 1));
    if copies.lines.len() > LINES_MAX {
        copies.lines.truncate(LINES_MAX);
        copies.lines.push("further deliveries are not listed".to_owned());
    }
    if state.formats().has(crate::Feature::SafeRecovery)
        && files.iter().any(|file| has_doubt_about_every_recipient(state, *file, event))
    {
        copies.lines.push(coverage_in_words(state, event));
    }
    copies
}

/// The files that a release of the `held` ones can withdraw: the twin that the hold has `named`, and the corrections in between.
fn open_twins(state: &State, event: &EventRecord, held: &[TransferId], named: Option<TransferId>) -> Vec<TransferId> {
    let gate = &state.gate;
    let mut twins = BTreeSet::from_iter(named);
    if let [own] = *held
        && named.is_some()
        && state.formats().has(crate::Feature::BalancedDays)
        && gate.standings.get(&own).is_some_and(|row| !row.has_parts)
    {
        let is_correction =
            |other: &TransferId| *other < own && gate.is_guarded(*other) && !gate.are_lookalikes(own, *other);
        let family = gate.families_of(own).flat_map(|first| [first].into_iter().chain(gate.members(first)));
        twins.extend(family.take(EXAMINED_MAX).filter(is_correction));
    }
    let is_open = |twin: &TransferId| {
        let is_own = gate.standings.get(twin).is_some_and(|row| {
            row.sender.as_ref() == Some(&event.account)
                && !row.is_processed
                && !row.has_parts
                // The other payments of its archive would be stranded.
                && !row.archives.iter().any(|archive| state.has_live_contents(*archive))
                && expiry::exists(state, *twin, row)
        });
        // A small correction can reach the guard before its large original.
        let is_earlier = held.iter().any(|own| twin < own);
        is_own && is_earlier && !has_entered_share(state, *twin) && !gate.is_refused(*twin) && !held.contains(twin)
    };
    twins.into_iter().filter(is_open).take(WITHDRAWN_MAX).collect()
}

/// Whether a person who has read the hold of `seen` knows all reasons for the hold of another delivery of the same run.
pub(crate) fn has_no_further_objection(state: &State, other: &EventRecord, seen: &EventRecord) -> bool {
    // The lines about earlier copies cover all recipients.
    let is_alike = |one: &Objection, known: &Objection| {
        one == known || matches!((one, known), (Objection::Copies { .. }, Objection::Copies { .. }))
    };
    transfers_of_run(state, other).into_iter().all(|file| {
        objections_to(state, file, other.id)
            .all(|one| objections_to(state, file, seen.id).any(|known| is_alike(one, known)))
    })
}

/// Whether the file's only copy has appeared during a hold whose doubt already counted as one. A release cannot show which of the two
/// its author has seen.
fn may_hide_new_copy(state: &State, file: TransferId, event: &EventRecord) -> bool {
    let mut holds = state.gate.standings.get(&file).into_iter().flat_map(|row| &row.holds);
    state.formats().has(crate::Feature::BalancedDays)
        && holds.any(|hold| hold.event == event.id && hold.copies == 0)
        && objections_to(state, file, event.id).any(Objection::needs_single_release)
        && copies_of(state, file, event) == 1
}

/// Whether the hold has listed the recipient from its beginning. A later one may have been added after the person read the list.
fn was_listed(state: &State, file: TransferId, event: EventId, recipient: Option<&Recipient>) -> bool {
    let holds = state.gate.standings.get(&file).into_iter().flat_map(|row| &row.holds);
    let mut lists = holds.filter(|hold| hold.event == event).filter_map(|hold| hold.listed.as_ref());
    lists.all(|listed| listed.contains(&recipient.cloned()))
}

/// Turns the objections of a hold into consents. The caller has checked that the person has seen the [earlier copies](earlier_copies).
pub(crate) fn note_release(state: &mut State, event: &EventRecord, hold: &crate::Hold) {
    let names_copies = hold.earlier.is_some();
    let only_to = event.delivery().map(|origin| Recipient::from(origin.destination.clone()));
    let is_meant = |objection: &Objection| match objection {
        Objection::Copies { recipient, .. } => names_copies && only_to.as_ref().is_none_or(|own| own == recipient),
        _ => names_copies,
    };
    let held = BTreeSet::from_iter(transfers_held_by(state, event));
    let mut unjudged = transfers_of_run(state, event);
    unjudged.retain(|file| objections_to(state, *file, event.id).any(|one| *one == Objection::Unjudged));
    crate::guards::remember_unjudged(state, event, &unjudged);

    let listed = released_recipients(state, event).unwrap_or_default();
    for file in transfers_of_run(state, event) {
        if !state.gate.standings.contains(&file) {
            continue;
        }
        let mut overruled: BTreeSet<_> = objections_to(state, file, event.id).cloned().collect();
        if held.contains(&file) && !may_hide_new_copy(state, file, event) {
            overruled.extend(repetitions_of(state, file, event.run_id()).into_iter().filter(is_meant));
        }
        for objection in &overruled {
            if let Objection::LateTwin { file: late } = objection {
                crate::recovery::note_released_repetition(state, file, *late);
            }
        }
        let doubts: Vec<u64> = overruled.iter().filter_map(Objection::recovery_doubt).collect();
        for doubt in doubts {
            let seen = listed.iter().filter(|one| was_listed(state, file, event.id, one.as_ref()));
            overruled.extend(seen.cloned().map(|recipient| Objection::Listed { doubt, recipient }));
        }
        state.gate.change_standing(file, |row| {
            row.holds.retain(|hold| hold.event != event.id);
            row.is_withdrawn &= !overruled.remove(&Objection::Withdrawn);
            if overruled.remove(&Objection::Unfinished) {
                row.next_block_due_ms = None;
            }
            if overruled.remove(&Objection::Unchecked) {
                row.bar.take_if(|bar| matches!(bar, Bar::Unchecked { .. }));
            }
            row.consents.extend(overruled);
            row.released_run = Some(event.run_id());
        });
    }
}

/// Whether the gate holds a selected file only because the file itself has reached the same recipient before.
fn is_only_selected_again(state: &State, event: &EventRecord, file: TransferId) -> bool {
    let hold = state.gate.standings.get(&file).and_then(|row| row.holds.iter().find(|hold| hold.event == event.id));
    let has_reached = |file, recipient: &Recipient| state.gate.records_at(file, recipient).next().is_some();
    let is_repetition =
        |one: &Objection| matches!(one, Objection::Copies { recipient, .. } if has_reached(file, recipient));
    // The rejection of a twin may be meant for the whole payment.
    let has_paid_twin = || state.gate.twins_of(file).into_iter().any(|twin| state.gate.has_records(twin));
    let is_scheduled = state.queue.events().get(&event.run_id()).is_some_and(|run| run.file().is_none());
    is_scheduled
        && state.formats().has(crate::Feature::BalancedDays)
        && hold.is_some_and(|hold| !hold.objections.is_empty() && hold.objections.iter().all(is_repetition))
        && !has_paid_twin()
}

/// A schedule's second delivery must not cost another schedule its first, and files that share a number have no standing of their own.
pub(crate) fn is_spared_by_rejection(state: &State, event: &EventRecord, file: TransferId) -> bool {
    is_shared(file) || (is_only_selected_again(state, event, file) && state.awaits_other_route(event, file))
}

/// Ends the hold in the standings of the event's files. `bar` is `None` if only a repetition was rejected.
pub(crate) fn note_rejection(state: &mut State, event: &EventRecord, bar: Option<Bar>) {
    if !has_gate(state) {
        return;
    }
    let held = BTreeSet::from_iter(transfers_held_by(state, event));
    for file in track(state, event) {
        let is_spared = is_spared_by_rejection(state, event, file);
        state.gate.change_standing(file, |row| {
            row.holds.retain(|hold| hold.event != event.id);
            row.consents.retain(Objection::is_listing);
            row.bar = bar.filter(|_| held.contains(&file) && !is_spared).or(row.bar);
        });
        let rejected = state.gate.standings.get(&file).filter(|row| held.contains(&file) && !row.has_left);
        let is_earlier = |late: &TransferId| *late != crate::Hold::UNKNOWN_FILE && *late < file;
        if let Some(late) = rejected.and_then(|row| row.late_twin).filter(is_earlier) {
            crate::recovery::note_rejected_repetition(state, file, late);
        }
    }
}

/// Bars a file in favour of its twin, and returns the runs that the file has started.
pub(crate) fn replace_file(state: &mut State, file: TransferId, by: TransferId) -> Vec<EventId> {
    state.gate.change_standing(file, |row| row.bar = Some(Bar::Replaced { by }));
    let contents = state.gate.standings.get(&file).into_iter().flat_map(|row| &row.contents);
    let events = contents.flat_map(|blob| state.queue.events_of_contents(*blob));
    events.filter(|event| event.file().is_some_and(|own| own.transfer == file)).map(|event| event.id).collect()
}
