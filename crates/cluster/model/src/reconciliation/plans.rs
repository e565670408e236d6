//! Records the deliveries that a file is owed, as soon as a route says so.

use std::collections::BTreeSet;

use super::addressee::Addressee;
use super::endings::end_facts;
use super::fact::{Affected, ClosureKind, DeliveryPlan, Fact, FactKind, Occasion, WorkPhase};
use super::ledger::FileLedger;
use super::obligation::Obligation;
use super::recording::{fact_now, is_recording, record};
use super::shares::with_share;
use super::values::values_of_name;
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::{EventEnd, EventRecord};
use crate::routes::{self, Route, Step};
use crate::runs::WorkFile;
use crate::state::State;
use crate::transfers::{self, Transfer, Undelivered};

/// The deliveries of the files that a run has at the step `first`. The next `select` brings other files.
fn deliveries_from(state: &State, account: &AccountName, route: &Route, first: usize) -> Vec<(u32, Addressee)> {
    let normal = (0..).zip(&route.steps).take_while(|(_, step)| **step != Step::OnFailure);
    let mut found = Vec::new();
    for (index, step) in normal.skip(first).take_while(|(_, step)| step.kind() != "select") {
        found.extend(Addressee::all_of(state, account, step).into_iter().map(|one| (index, one)));
    }
    found.shrink_to_fit();
    found
}

pub(super) fn owed(event: &EventRecord, occasion: Occasion, steps: Vec<(u32, Addressee)>) -> FactKind {
    FactKind::Owed(Box::new(DeliveryPlan { run: event.id, account: Some(event.account.clone()), occasion, steps }))
}

/// The routes of an account that select files, each with its destinations.
pub(super) struct LaterRuns<'a>(Vec<(&'a Route, Vec<Addressee>)>);

impl<'a> LaterRuns<'a> {
    pub(super) fn of(state: &'a State, account: &'a AccountName) -> Self {
        let is_old = || routes::is_flow_old(state, account);
        let with_destinations = |route: &'a Route| {
            let selects = |index: &usize| matches!(route.steps[*index].kind(), "select" | "wait-for");
            let first = (0..route.steps.len()).find(selects).filter(|_| route.passes_on() || !is_old())?;
            if route.steps[first + 1..].iter().any(|step| step.kind() == "select") {
                // Only the run shows which of its selections takes a file.
                return Some((route, vec![Addressee::Undecided]));
            }
            Some((route, deliveries_from(state, account, route, first + 1).into_iter().map(|(_, to)| to).collect()))
        };
        Self(routes::all_routes_of(state, account).filter_map(with_destinations).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether some routes take a file with these names, and all of them wait for days.
    pub(super) fn only_clean_up(&self, paths: &[FilePath]) -> bool {
        let mut taking = self.0.iter().filter(|(route, _)| paths.iter().any(|path| route.takes(path))).peekable();
        taking.peek().is_some() && taking.all(|(route, _)| route.only_takes_old_files())
    }

    /// Whether a route that is no clean-up has this destination.
    pub(super) fn delivers_promptly(&self, destination: &Addressee) -> bool {
        self.0.iter().any(|(route, destinations)| destinations.contains(destination) && !route.only_takes_old_files())
    }

    /// The destinations of a file that has these names.
    pub(super) fn awaiting(&self, paths: &[FilePath]) -> Vec<Addressee> {
        let taking = self.0.iter().filter(|(route, _)| paths.iter().any(|path| route.takes(path)));
        let all: BTreeSet<_> = taking.flat_map(|(_, destinations)| destinations).collect();
        all.into_iter().cloned().collect()
    }
}

impl State {
    /// Whether a later run that is no clean-up is going to take this name of a file to a destination that lacks it.
    /// Routes that have done their work on the file do not count.
    pub(crate) fn awaits_further_delivery(&self, one: &WorkFile, has_finished: impl Fn(&Route) -> bool) -> bool {
        let WorkFile { account, file } = one;
        // Without the transfer's row, no delivery is proven.
        let ledger = FileLedger::of(self.transfer(file.transfer).map_or(&[], Transfer::facts), u64::MAX);
        // A resubmission may have put the file there again.
        let since_ms = self.file(account, &file.path).map_or(0, |row| row.arrived_ms);
        let is_lacking = |to: &Addressee| {
            !ledger.obligations.iter().any(|one| one.is_delivered() && one.destination == to)
                || ledger.copies.iter().all(|copy| copy.handover.destination != *to || copy.at_ms < since_ms)
        };
        let staged = crate::gate::routes_after_staging(self, account, &file.path, file.transfer);
        LaterRuns::of(self, account).0.iter().any(|(route, destinations)| {
            (route.takes(&file.path) || staged.contains(route))
                && !has_finished(route)
                && !route.only_takes_old_files()
                && (destinations.is_empty() || destinations.iter().any(is_lacking))
        })
    }
}

/// The destinations of a file that has these names. Unless a run delivers it to the `awaited` ones, a schedule may prepare it for others.
pub(super) fn with_staging(
    state: &State,
    account: &AccountName,
    file: TransferId,
    paths: &[FilePath],
    awaited: Vec<Addressee>,
) -> Vec<Addressee> {
    if !awaited.is_empty() {
        return awaited;
    }
    let routes: Vec<_> =
        paths.iter().flat_map(|path| crate::gate::routes_after_staging(state, account, path, file)).collect();
    let Some(first) = routes.first() else { return awaited };
    // Only the prepared file's name shows which of several routes takes it.
    if routes.iter().any(|other| other != first) {
        return vec![Addressee::Undecided];
    }

    let later = LaterRuns::of(state, account).0.into_iter().find(|(route, _)| route == first);
    // A route without a destination puts the file into a shared folder.
    later.map_or(awaited, |(_, found)| if found.is_empty() { vec![Addressee::Mailbox] } else { found })
}

/// The reason, if the file waits for a route or for its final name.
pub(super) fn lack_of_route<'a>(row: &Transfer, mark: Option<&'a Undelivered>) -> Option<&'a str> {
    match mark? {
        Undelivered::NoRoute { reason, .. } => Some(reason),
        Undelivered::TemporaryName if !row.is_helper_file() => Some("the file has a temporary name"),
        _ => None,
    }
}

fn facts_of_own_run(state: &State, event: &EventRecord, occasion: Occasion) -> Vec<FactKind> {
    let mut steps = deliveries_from(state, &event.account, &event.route, 0);
    let awaited = match event.file() {
        Some(file) if steps.is_empty() => {
            LaterRuns::of(state, &event.account).awaiting(std::slice::from_ref(&file.path))
        }
        _ => Vec::new(),
    };
    if steps.is_empty() && awaited.is_empty() && occasion == Occasion::Resubmission {
        steps.extend(crate::gate::repeating_step(state, event).map(|step| (step, Addressee::Mailbox)));
    }
    let mut facts = vec![owed(event, occasion, steps)];
    facts.extend(values_of_name(state, event));
    if !awaited.is_empty() {
        facts.push(FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", awaited));
    }
    facts
}

/// The facts of a file that has just got its name. `event` is the run that the name has started.
fn facts_of_name(state: &State, row: &Transfer, event: Option<EventId>, mark: Option<&Undelivered>) -> Vec<FactKind> {
    let rest = |awaited| FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", awaited);
    let event = event.and_then(|id| state.queue.events().get(&id));
    let mut facts = event.map(|event| facts_of_own_run(state, event, Occasion::Arrival)).unwrap_or_default();
    if let Some(reason) = lack_of_route(row, mark) {
        facts.push(rest(vec![Addressee::Undecided]));
        facts.push(FactKind::status(Affected::Waiting, WorkPhase::Waiting, reason));
    } else if event.is_none() {
        let paths = std::slice::from_ref(&row.path);
        let awaited = match mark {
            Some(Undelivered::AwaitsRun { .. }) => LaterRuns::of(state, &row.account).awaiting(paths),
            _ => Vec::new(),
        };
        let sharing = crate::gate::awaited_sharing(state, &row.account, row.id, paths, None);
        facts.push(rest(with_share(with_staging(state, &row.account, row.id, paths, awaited), sharing)));
    }
    facts
}

/// Gives a row its first facts, before it enters the log.
pub(crate) fn note_new_row(state: &State, row: &mut Transfer, mark: Option<&Undelivered>) {
    if is_recording(state) {
        for kind in [FactKind::Received].into_iter().chain(facts_of_name(state, row, row.event, mark)) {
            row.add_fact(&fact_now(state, kind));
        }
    }
}

/// Each fact depends on the one before it, so they are recorded one by one.
pub(super) fn record_in_order(state: &mut State, file: TransferId, facts: Vec<FactKind>) {
    for kind in facts {
        record(state, vec![(vec![file], kind)]);
    }
}

/// `was_awaited` tells that a run was going to select the file under its former name.
pub(crate) fn note_final_name(state: &mut State, file: TransferId, event: Option<EventId>, was_awaited: bool) {
    let Some(row) = state.transfers.get(&file).filter(|_| is_recording(state)) else { return };
    let is_set_aside = was_awaited
        && event.is_none()
        && row.mark().is_none()
        && state.share_around(&row.account, &row.path).is_none()
        && !crate::gate::is_awaited_at(state, &row.account, &row.path, file)
        && !super::has_delivery(state, file);
    if is_set_aside {
        transfers::change_mark(state, file, transfers::MarkChange::Set(Undelivered::Gone));
    } else {
        let facts = facts_of_name(state, row, event, row.mark());
        record_in_order(state, file, facts);
    }
}

/// Records that the run of a received file begins again.
pub(crate) fn note_own_plan(state: &mut State, id: EventId, occasion: Occasion) {
    let Some(event) = state.queue.events().get(&id).filter(|_| is_recording(state)) else { return };
    let Some(file) = event.file().map(|file| file.transfer) else { return };
    let facts = facts_of_own_run(state, event, occasion);
    record_in_order(state, file, facts);
}

/// Records that a run takes on the deliveries of its present files, from the step `first` onwards.
pub(crate) fn note_plan(state: &mut State, id: EventId, first: u32, occasion: Occasion) {
    let Some(event) = state.queue.events().get(&id).filter(|_| is_recording(state)) else { return };
    let steps = deliveries_from(state, &event.account, &event.route, first as usize);
    if !steps.is_empty() || occasion != Occasion::Selection {
        let facts = vec![(present_transfers(state, event), owed(event, occasion, steps))];
        record(state, facts);
    } else if crate::files::shares_folder(state, &event.account) {
        let mut files = present_transfers(state, event);
        files.retain(|file| super::is_left_to(state, &event.account, *file));
        let facts = vec![(files, owed(event, occasion, steps))];
        record(state, facts);
    }
}

/// The transfers that the run's present files consist of.
pub(super) fn present_transfers(state: &State, event: &EventRecord) -> Vec<TransferId> {
    transfers::carried_by_all(state, event.id, &state.runs.work_files(event)).into_iter().collect()
}

/// Releases the selected files of a run that begins again. Call this while the run still has them.
pub(crate) fn note_restart(state: &mut State, event: &EventRecord) {
    super::triggers::note_end_of_triggers(state, event, EventEnd::Discarded);
    if is_recording(state) {
        let files = transfers::other_transfers(state, event);
        let reason = Some("the run was started again with other steps");
        let mut facts = end_facts(state, event, &files, EventEnd::Discarded, reason);
        facts.push((files, owed(event, Occasion::Restart, Vec::new())));
        record(state, facts);
    }
}

/// `files` are those that a step has left to the run.
pub(crate) fn note_split(state: &mut State, event: &EventRecord, files: &[WorkFile]) {
    if let Some(own) = event.file().filter(|_| files.len() > 1) {
        note_split_file(state, own.transfer);
    }
}

/// Records that later runs may take the file in several parts.
pub(crate) fn note_split_file(state: &mut State, file: TransferId) {
    if is_recording(state) {
        record(state, vec![(vec![file], FactKind::Split)]);
    }
}

impl Transfer {
    /// The time of the first resubmission from `since_ms` on. Earlier releases did not record it.
    pub(crate) fn resubmitted_from(&self, since_ms: u64) -> Option<u64> {
        let mut later = self.facts().iter().filter(|fact| fact.at_ms >= since_ms);
        let found =
            later.find(|fact| matches!(&fact.kind, FactKind::Owed(plan) if plan.occasion == Occasion::Resubmission));
        found.map(|fact| fact.at_ms)
    }

    /// Whether the file had reached all its destinations before it was resubmitted, so that a failure concerns only a repetition.
    pub(crate) fn has_failed_only_in_repetition(&self) -> bool {
        let is_resubmission =
            |fact: &Fact| matches!(&fact.kind, FactKind::Owed(plan) if plan.occasion == Occasion::Resubmission);
        let Some(first) = self.facts().iter().position(is_resubmission) else { return false };
        let ledger = FileLedger::of(&self.facts()[..first], u64::MAX);
        let mut owed = ledger.obligations.iter().filter(|one| !one.is_void()).peekable();
        let has_arrived = |one: &Obligation<'_>| one.is_delivered() && !one.is_fallback;
        // A resubmission may have added a destination, and a receipt may have refused a copy since.
        let all = FileLedger::of(self.facts(), u64::MAX).obligations;
        let is_served = |one: &Obligation<'_>| {
            one.is_void() || all.iter().any(|other| other.destination == one.destination && has_arrived(other))
        };
        owed.peek().is_some() && owed.all(has_arrived) && all.iter().all(is_served)
    }

    /// Whether a run of another account has selected the file since its last resubmission.
    pub(crate) fn has_selection_by(&self, account: &AccountName) -> bool {
        let plans = self.facts().iter().rev().filter_map(|fact| match &fact.kind {
            FactKind::Owed(plan) => Some(plan),
            _ => None,
        });
        let mut latest = plans.take_while(|plan| plan.occasion != Occasion::Resubmission);
        latest.any(|plan| plan.account.as_ref() == Some(account))
    }

    /// Whether the row records that this run has taken the file on.
    pub(crate) fn has_plan_of(&self, run: EventId) -> bool {
        self.facts().iter().any(|fact| matches!(&fact.kind, FactKind::Owed(plan) if plan.run == run))
    }
}
