//! The commands that must pass the gate, and what a closed gate does to their runs.
//!
//! The gate is part of the command that marks a delivery or carries it out. If it is closed, the command has no other effect, and
//! answers with [`Outcome::Stopped`].

use std::collections::BTreeSet;

use super::consent::note_objections;
use super::fallbacks::is_fallback_of_guard;
use super::flights::{Flight, FlightKey, begin_flight, land_at_once, leave_out};
use super::passage::{Departure, Passage, Recipient};
use super::ruling::Ruling;
use super::share_entries::departures_to_shares;
use super::shared_uploads::lift_bar_of_passed_checks;
use super::standing::Bar;
use crate::holds::{self, HoldRequest};
use crate::outcome::Outcome;
use crate::queue::{EventEnd, EventRecord};
use crate::routes::{Step, passing_steps};
use crate::runs::{DeliveryState, RunChange};
use crate::state::State;
use crate::{As2Change, guards, runs, transfers};

/// The worker's attempt ends, and the state of the event decides what follows.
const STOPPED: Outcome = Outcome::Stopped { wait: None };

/// The gate's permit for the deliveries of one command.
#[must_use]
pub(crate) struct DeliveryPermit(Vec<(FlightKey, Flight)>);

/// The error is the answer to the command.
type Admission = Result<DeliveryPermit, Outcome>;

impl DeliveryPermit {
    /// Records deliveries that the worker carries out next.
    pub(crate) fn begin(self, state: &mut State, event: &EventRecord) {
        self.0.into_iter().for_each(|(key, flight)| begin_flight(state, event, key, flight));
    }

    /// Records deliveries that the command itself carries out.
    pub(crate) fn deliver(self, state: &mut State, event: &EventRecord) {
        // Only groups have shared folders, where a bar hides a file that has been delivered.
        if !self.0.is_empty() && !state.partners.groups().is_empty() {
            lift_bar_of_passed_checks(state, event);
        }
        land_at_once(state, event, self.0);
    }
}

/// The files that a change delivers or marks as in flight. One match without a catch-all arm, so that a new change needs a decision here.
fn departures_of(passage: &Passage<'_>, change: &RunChange) -> Vec<Departure> {
    use RunChange as C;
    let at = |position: u32| Departure { position, recipient: passage.recipient() };
    match change {
        C::Deliveries { files } => files
            .iter()
            .filter(|(_, state)| *state == DeliveryState::InDoubt)
            .map(|(position, _)| at(*position))
            .collect(),
        C::Progress { done, is_in_doubt } => is_in_doubt.then(|| at(*done)).into_iter().collect(),
        C::As2 { id, change } => match &**change {
            As2Change::Sealed { position, .. } => vec![at(*position)],
            As2Change::Repeating => {
                passage.state.as2.dispatch(*id).map(|row| at(row.delivery.position)).into_iter().collect()
            }
            As2Change::Awaiting(_) | As2Change::Answered(_) => Vec::new(),
        },
        C::Publish { files, .. } => {
            let known = passage.state.runs.deliveries(passage.event.id, passage.index);
            let open = files.iter().filter(|file| known.state_of(file.position) != DeliveryState::Delivered);
            open.map(|file| Departure {
                position: file.position,
                recipient: Some(Recipient::Account(file.account.to_string())),
            })
            .collect()
        }
        C::Place { account, .. } => {
            passage.open_departures(account.as_ref().map(|name| Recipient::Account(name.to_string())).as_ref())
        }
        C::Share { .. } => passage.open_departures(passage.recipient().as_ref()),
        C::AskGate { .. } if holds_follow_ups(passage) => vec![at(passage.files.len() as u32)],
        C::AskGate { .. } => departures_at_start(passage),
        C::HoldResult { .. }
        | C::ReleaseResults { .. }
        | C::Delete
        | C::Select { .. }
        | C::TakeNumbers { .. }
        | C::Scanned { .. }
        | C::Fetched { .. }
        | C::SeenAtSite { .. }
        | C::MarkAtSite { .. }
        | C::ResumeFetch { .. }
        | C::NameAtSite { .. }
        | C::Conclude(_)
        | C::Downloading { .. }
        | C::BeginUploads { .. }
        | C::NoteMail { .. }
        | C::NoteSideFiles { .. }
        | C::NoteSources { .. }
        | C::NoteUpload { .. }
        | C::NoteFault { .. }
        | C::AtSite { .. }
        | C::SetValues(_)
        | C::SkipSteps
        | C::Hold(_)
        | C::StartDeliveries
        | C::Guard(_)
        | C::Legacy(_) => Vec::new(),
    }
}

/// A delivery with an unknown outcome is settled first, because nobody could decide about its file.
fn departures_at_start(passage: &Passage<'_>) -> Vec<Departure> {
    let known = passage.state.runs.deliveries(passage.event.id, passage.index);
    let is_settling = passage.terms.is_some() && known.in_doubt().next().is_some();
    passage.recipient().filter(|_| !is_settling).map(|to| passage.open_departures(Some(&to))).unwrap_or_default()
}

/// Some partners take an upload before it is marked, so a step asks about its triggers when it begins.
fn holds_follow_ups(passage: &Passage<'_>) -> bool {
    !Ruling::of_follow_ups(passage).is_open()
        && passage.state.runs.deliveries(passage.event.id, passage.index).in_doubt().next().is_none()
}

/// Whether a guard has given the run, or one of its files, a cut-off.
pub fn has_cut_off(state: &State, event: &EventRecord) -> bool {
    let mut transfers = transfers::carried_by_all(state, event.id, &state.runs.work_files(event)).into_iter();
    !state.runs.cut_offs_ms(event.id).is_empty()
        || transfers.any(|file| state.gate.standings.get(&file).is_some_and(|row| !row.cut_offs_ms.is_empty()))
}

/// Whether the worker must propose [`RunChange::AskGate`] before it begins the step. This spares the upload of a file that would be stopped.
pub fn is_closed(state: &State, event: &EventRecord, step: u32, now_ms: u64) -> bool {
    match Passage::of(state, event, step) {
        Some(passage) if holds_follow_ups(&passage) => true,
        Some(passage) => !Ruling::of(&passage, &departures_at_start(&passage), now_ms).is_open(),
        None => guards::missed_cut_off(state, event, step, now_ms).is_some(),
    }
}

/// Whether a webhook or a program must be marked as in flight although it is idempotent: a twin would come with another key.
pub fn must_record_call(state: &State, event: &EventRecord, step: u32) -> bool {
    matches!(event.route.steps.get(step as usize), Some(Step::Webhook(_) | Step::Command { returns_files: false, .. }))
        && (super::has_guarded_file(state, event) || is_fallback_of_guard(state, event, step))
}

pub(crate) fn admit_change(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    change: &RunChange,
    now_ms: u64,
) -> Admission {
    let Some((passage, departures)) = departures_to_shares(state, event, step, change) else {
        return admit(state, event, step, now_ms, |passage| departures_of(passage, change));
    };
    if state.runs.hold(event.id).is_some() {
        return Err(STOPPED);
    }
    let ruling = Ruling::of(&passage, &departures, now_ms);
    if ruling.is_open() {
        return Ok(DeliveryPermit(departures.iter().filter_map(|one| passage.flight_of(one)).collect()));
    }
    let request = hold_request(&passage, &ruling);
    Err(stop(state, event, step, ruling, &request))
}

/// For a `publish` step with the event's own file.
pub(crate) fn admit_publication(state: &mut State, event: &EventRecord, step: u32, now_ms: u64) -> Admission {
    admit(state, event, step, now_ms, departures_at_start)
}

/// For a webhook or a program. Unless the step is idempotent, it marks each further file by itself.
pub(crate) fn admit_call(state: &mut State, event: &EventRecord, step: u32, now_ms: u64) -> Admission {
    admit(state, event, step, now_ms, |passage| {
        let most = if passage.step.is_idempotent() { usize::MAX } else { 1 };
        departures_at_start(passage).into_iter().take(most).collect()
    })
}

fn admit(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    now_ms: u64,
    departures: impl FnOnce(&Passage<'_>) -> Vec<Departure>,
) -> Admission {
    let Some(passage) = Passage::of(state, event, step) else { return Ok(DeliveryPermit(Vec::new())) };
    let mut departures = departures(&passage);
    // Later positions are triggers and commands, which complete a delivery that has happened.
    if departures.iter().any(|one| one.position as usize >= passage.files.len()) {
        let ruling = Ruling::of_follow_ups(&passage);
        if !ruling.is_open() {
            if state.runs.hold(event.id).is_some() {
                return Err(STOPPED);
            }
            let request = hold_request(&passage, &ruling);
            return Err(stop(state, event, step, ruling, &request));
        }
    }
    departures.retain(|one| (one.position as usize) < passage.files.len());
    if departures.is_empty() {
        return Ok(DeliveryPermit(Vec::new()));
    }
    // The worker may have missed the answer that held the run or left a file out.
    let known = state.runs.deliveries(event.id, step);
    let is_finished = |one: &Departure| known.state_of(one.position) == DeliveryState::Delivered;
    if state.runs.hold(event.id).is_some() || departures.iter().any(is_finished) {
        return Err(STOPPED);
    }
    let mut ruling = Ruling::of(&passage, &departures, now_ms);
    if ruling.is_open() {
        return Ok(DeliveryPermit(departures.iter().filter_map(|one| passage.flight_of(one)).collect()));
    }
    if !ruling.objections.is_empty() {
        // One hold names the objections to all files of the step.
        let all = passage.open_departures(passage.recipient().as_ref());
        ruling.objections.extend(Ruling::of(&passage, &all, now_ms).objections);
    }
    let request = hold_request(&passage, &ruling);
    Err(stop(state, event, step, ruling, &request))
}

fn hold_request(passage: &Passage<'_>, ruling: &Ruling) -> HoldRequest {
    let mut seen = BTreeSet::new();
    let reasons =
        ruling.objections.iter().map(|((objection, file), position)| objection.in_words(passage, *position, *file));
    let mut reason = guards::joined(&reasons.filter(|text| seen.insert(text.clone())).collect::<Vec<_>>());
    let delivered = passage.files.len() - passage.open_departures(None).len();
    if delivered > 0 {
        reason += &format!("; it has delivered {delivered} of its {} files", passage.files.len());
    }
    if passage.state.runs.is_delivery_in_doubt(passage.event) {
        reason += "; an interrupted delivery may have arrived";
    }
    if let Some(failure) = passage.state.runs.run_failure(passage.event.id) {
        reason += &format!("; this step follows a failure: {}", failure.reason);
    }
    let earlier = ruling.objections.keys().find_map(|(objection, file)| objection.earlier_file(passage, *file));
    HoldRequest { reason, earlier, repeats_step: true }
}

/// A file that an earlier run has delivered here meets its deadline now, if this run has just brought it to the other sites.
fn count_if_last_site(state: &mut State, event: &EventRecord, position: u32) {
    let is_of_run =
        |file: &crate::TransferId| state.gate.records_of(*file).any(|(_, record)| record.run == event.run_id());
    if runs::needs_all_sites(state, event) && transfers::carried_at(state, event, position).iter().any(is_of_run) {
        crate::expectations::count_expected_deliveries(state, event, position..position + 1);
    }
}

fn stop(state: &mut State, event: &EventRecord, step: u32, ruling: Ruling, request: &HoldRequest) -> Outcome {
    state.queue.continue_at_step(event.id, step);
    if let Some(reason) = ruling.end {
        let doubt =
            if state.runs.is_delivery_in_doubt(event) { "; an interrupted delivery may have arrived" } else { "" };
        let rest =
            if transfers::transfers_of_run(state, event).len() > 1 { "; the other files need another run" } else { "" };
        state.header.totals.leases_lost += 1;
        runs::record_spare_reports(state, event);
        end_barred_run(state, event, &format!("{reason}{doubt}{rest}"));
    } else if !ruling.left_out.is_empty() {
        state.runs.finish_without_delivery(event.id, step, ruling.left_out.keys().copied());
        for (position, reason) in ruling.left_out {
            if matches!(reason, super::flights::LeftOut::Delivered(_)) {
                count_if_last_site(state, event, position);
            }
            leave_out(state, event, FlightKey { event: event.id, step, position }, reason);
        }
    } else if ruling.wait.is_some() {
        return Outcome::Stopped { wait: ruling.wait };
    } else {
        holds::hold_run(state, event, step, request);
        note_objections(&mut state.gate, event.id, ruling.objections.into_keys());
    }
    STOPPED
}

/// Ends an upload's run at its guard if late files have brought the upload's rejection. A route that only checks meets no gate.
pub(crate) fn stop_rejected_upload(state: &mut State, event: &EventRecord, change: &RunChange) -> Option<Outcome> {
    let file = event.file().filter(|_| matches!(change, RunChange::Guard(_)))?.transfer;
    let is_rejected = state.gate.bar_of(file) == Some(Bar::Rejected)
        && passing_steps(&event.route.steps).next().is_none()
        && state.formats().has(crate::Feature::SafeRecovery);
    is_rejected.then(|| {
        state.header.totals.leases_lost += 1;
        runs::record_spare_reports(state, event);
        end_barred_run(state, event, &format!("{} was rejected", file.in_words()));
        STOPPED
    })
}

/// Ends a run that may not deliver one of its files. The beginning of an upload that has continued is no failure.
pub(crate) fn end_barred_run(state: &mut State, event: &EventRecord, failure: &str) {
    if transfers::transfers_of_run(state, event).iter().all(|file| state.gate.is_continued(*file))
        && event.file().is_some()
    {
        transfers::spread_success(state, event);
        runs::finish_event(state, event.id, EventEnd::Cancelled, None);
    } else {
        runs::finish_event(state, event.id, EventEnd::Discarded, Some(failure));
    }
}
