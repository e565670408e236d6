//! The gate's questions after a recovery: a former cluster may have delivered the file, or a twin that the guards have forgotten.

use std::collections::BTreeMap;

use super::Gate;
use super::collectors::{guarded_collectors, may_name_memory, pending_hops};
use super::objection::Objection;
use super::passage::{Departure, Passage};
use super::ruling::Judge;
use super::standing::Standing;
use crate::ids::{BlobId, TransferId};
use crate::queue::{EventRecord, EventState};
use crate::recovery::{self, LostPeriod};
use crate::routes::Step;
use crate::state::State;

/// Whether a guarded file was unfinished at a recovery, and has stayed so. Its records may then lack a delivery.
pub(super) fn is_unaccounted(state: &State, file: TransferId) -> bool {
    state.gate.standings.get(&file).is_some_and(|row| row.is_guarded && !row.is_processed)
        && recovery::lost_period(state).is_some_and(|period| period.had_file(file))
}

/// Whether the gate is going to hold a run that the former cluster had too, before a step that is otherwise safe to repeat.
pub(crate) fn may_doubt_run(state: &State, event: &EventRecord) -> bool {
    let steps = event.route.steps.iter().take_while(|step| **step != Step::OnFailure);
    let mut ahead = steps.skip(event.next_step as usize).filter(|step| step.passes_file_on());
    let asks = |step: &Step| event.route.has_guard() || !has_key(step);
    crate::legacy::has_gate(state)
        && ahead.any(|step| !crate::routes::is_unsafe_to_repeat(step) && asks(step))
        && state.runs.hold(event.id).is_none()
        && recovery::lost_period(state).is_some_and(|period| {
            let lacks_memory = event.route.has_guard() && recovery::lost_memory(state).is_some();
            period.had_event(event.id) && (lacks_memory || event.file().is_none_or(|own| period.had_file(own.transfer)))
        })
}

/// Marks a file that a former cluster may have fetched too.
pub(crate) fn note_refetched_file(gate: &mut Gate, file: TransferId, blob: BlobId) {
    gate.change_standing(file, |row| {
        row.may_be_refetched = true;
        row.add_contents([blob]);
    });
}

/// Marks an upload that has the bytes of a restored late file.
pub(crate) fn note_late_twin(gate: &mut Gate, file: TransferId, blob: BlobId, twin: TransferId) {
    if !super::standing::is_shared(file) {
        gate.change_standing(file, |row| {
            row.late_twin = Some(twin);
            row.add_contents([blob]);
        });
    }
}

/// Marks an earlier file whose new name has started a route. Its sender may have given it such a name in the lost period too.
pub(crate) fn note_run_by_name(state: &mut State, file: TransferId, blob: BlobId) {
    let is_in_doubt = recovery::lost_period(state).is_some_and(|period| period.may_hide_run_of(state, file));
    if is_in_doubt
        && crate::legacy::has_gate(state)
        && state.formats().has(crate::Feature::SafeRecovery)
        && !super::standing::is_shared(file)
        && !state.gate.is_guarded(file)
    {
        note_refetched_file(&mut state.gate, file, blob);
        state.gate.change_standing(file, |row| row.is_processed = false);
    }
}

/// The event's file, if the former cluster had it too and its guard is still ahead.
fn unjudged_file(state: &State, event: &EventRecord, period: LostPeriod) -> Option<TransferId> {
    let file = event.file()?.transfer;
    let mut ahead = event.route.steps.iter().skip(state.runs.open_step(event) as usize);
    // The guard of a collecting account has another memory than that of the file's sender.
    let is_judged = |row: &Standing| row.is_guarded && row.sender.as_ref().is_none_or(|by| *by == event.account);
    (period.had_file(file)
        && ahead.any(|step| step.kind() == "guard")
        && !state.gate.standings.get(&file).is_some_and(is_judged))
    .then_some(file)
}

/// Call this for a run that is given up. The former cluster may have delivered its file, which no guard is going to see now.
pub(crate) fn note_abandoned_run(state: &mut State, event: &EventRecord) {
    if state.formats().has(crate::Feature::SafeRecovery)
        && let Some(period) = recovery::lost_period(state).filter(|period| period.had_event(event.id))
    {
        let mut doubted = guarded_collectors(state, pending_hops(state, event, period));
        if unjudged_file(state, event, period).is_some() {
            let has_own_memory = crate::guards::named_memories(&event.route.steps).next().is_none();
            doubted.insert(has_own_memory.then(|| event.account.clone()));
        }
        for sender in doubted {
            recovery::renew_guards_doubt(state, period, sender.as_ref());
        }
    }
}

fn has_key(step: &Step) -> bool {
    matches!(step, Step::Webhook(_) | Step::Command { .. })
}

impl Standing {
    /// Whether the file's guard would have compared it with a file of that time.
    pub(super) fn was_compared_with(&self, at_ms: u64) -> bool {
        let period_ms = self.kept_until_ms.saturating_sub(self.since_ms);
        period_ms > 0 && self.since_ms < at_ms.saturating_add(period_ms)
    }
}

impl Passage<'_> {
    pub(super) fn replaces_at_site(&self) -> bool {
        self.terms.as_ref().is_some_and(|terms| terms.replaces)
    }

    /// Files that a program has made from nothing share one number, so their run or their folder shows their age.
    fn predates(&self, period: LostPeriod, position: u32, file: TransferId) -> bool {
        if file != TransferId(0) {
            return period.had_file(file);
        }
        let state_ms = period.left_ms.max(crate::parameters::last_doubted_state_ms(self.state));
        let is_old = |row: &crate::FileRecord| row.arrived_ms <= state_ms;
        let own = &self.files[position as usize];
        let originals = self.state.runs.originals(self.run);
        period.had_event(self.run.id)
            || self.state.file(&own.account, &own.file.path).is_some_and(is_old)
            || originals.iter().any(|one| self.state.file(&self.run.account, &one.path).is_some_and(is_old))
    }
}

impl Judge<'_> {
    /// Trust in the guards does not cover a sender's earlier files that have yet to reach their guard.
    /// Other bytes prove nothing: a twin may be encrypted again, be truncated, or have only the same id.
    fn examine_unjudged_files(&mut self, position: u32, file: TransferId, period: LostPeriod) {
        let Passage { state, run, .. } = *self.passage;
        let sender = state.gate.standings.get(&file).and_then(|row| row.sender.as_ref()).unwrap_or(&run.account);
        if recovery::lost_memory_of(state, sender).is_some() || !state.formats().has(crate::Feature::SafeRecovery) {
            return;
        }

        let is_own = |account: &crate::AccountName| account == sender || *account == run.account;
        // A backlog has many runs, but few routes.
        let mut answers = BTreeMap::new();
        let mut leads_here = |other: &EventRecord| {
            let hops = pending_hops(state, other, period);
            *answers
                .entry(hops.clone())
                .or_insert_with(|| guarded_collectors(state, hops).iter().any(|one| one.as_ref().is_none_or(is_own)))
        };

        let inherited = state.queue.events().values().take_while(|other| period.had_event(other.id));
        for other in inherited.filter(|other| other.id != run.id) {
            let is_moving = matches!(other.state, EventState::Ready { .. } | EventState::Leased(_));
            // A ready or leased run can only cause a wait, and the ruling keeps its first wait.
            if is_moving && self.ruling.wait.is_some() {
                continue;
            }
            let shares_memory = || may_name_memory(&other.route) && crate::guards::shares_memory(state, other, sender);
            let is_unjudged =
                unjudged_file(state, other, period).is_some() && (is_own(&other.account) || shares_memory());
            // Only the later of two runs waits, because each may lead to the other.
            let is_awaited = is_unjudged || (other.id < run.id && leads_here(other));
            if !is_awaited {
                continue;
            }
            let Some(earlier) = crate::transfers::transfers_of_run(state, other).first().copied() else { continue };
            if is_moving {
                self.wait_for(other.id, "to reach its guard");
            } else {
                self.add_objection(position, file, Objection::UnknownCopy { file: earlier });
            }
        }
    }

    pub(super) fn examine_lost_period(&mut self, departure: &Departure, file: TransferId, period: LostPeriod) {
        let Passage { state, run, step, .. } = *self.passage;
        let had_run = period.had_event(run.id);
        // An operator has been asked whether this step has happened.
        if had_run && crate::routes::is_unsafe_to_repeat(step) {
            return;
        }

        let standing = state.gate.standings.get(&file);
        let guarded = standing.filter(|row| row.is_guarded);
        // A new file may have overtaken its older twin on the way to the guard.
        if guarded.is_some() && !period.had_file(file) {
            self.examine_unjudged_files(departure.position, file, period);
            for twin in state.gate.members(file).filter(|twin| is_unaccounted(state, *twin)) {
                self.add_objection(departure.position, file, Objection::UnknownCopy { file: twin });
            }
        }

        if standing.is_some_and(|row| row.may_be_refetched && !self.passage.is_settled(period.continued_ms, row)) {
            self.add_objection(departure.position, file, Objection::LostPeriod { until_ms: period.continued_ms });
        } else if self.passage.predates(period, departure.position, file) {
            // A person has ordered a new run of the file itself, and a receiver recognises the key of an old one.
            let is_own_run = run.is_resend() || run.file().is_some_and(|own| own.transfer == file);
            let is_harmless = if had_run { has_key(step) } else { is_own_run && !self.passage.replaces_at_site() };
            if guarded.is_some() || !is_harmless {
                self.add_objection(departure.position, file, Objection::LostPeriod { until_ms: period.continued_ms });
            }
        } else if let Some(standing) = guarded
            && let Some(doubt) =
                standing.sender.iter().chain([&run.account]).find_map(|one| recovery::lost_memory_of(state, one))
            && !self.passage.is_settled(doubt.continued_ms, standing)
            && standing.was_compared_with(doubt.continued_ms)
        {
            let objection = Objection::LostMemory { from_ms: doubt.left_ms, until_ms: doubt.continued_ms };
            self.add_objection(departure.position, file, objection);
        }
    }
}
