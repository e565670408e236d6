//! Files that arrive in several uploads: by appending, or in blocks. Each upload stores the whole file so far.

use super::objection::Objection;
use super::replace_file;
use super::ruling::Judge;
use super::standing::{Standing, is_shared};
use super::verdicts::mark_if_awaited;
use crate::files::{EMPTY_FILE_DELAY_MS, FileRecord};
use crate::ids::TransferId;
use crate::legacy::has_gate;
use crate::routes::{Route, all_routes_of, passing_steps, wait_for_run};
use crate::state::State;
use crate::transfers::{self, MarkChange, Undelivered};
use crate::{EventRecord, EventState, FileStored, holds};

/// The earlier forms of a file for whose guards its delivery waits.
const AWAITED_MAX: usize = 16;

/// An upload that is about to be recorded.
pub(crate) struct GrowingFile<'a> {
    pub(crate) upload: &'a FileStored,
    pub(crate) transfer: TransferId,
    /// The route that the upload starts.
    pub(crate) route: Option<&'a Route>,
}

impl GrowingFile<'_> {
    fn is_passed_on(&self) -> bool {
        self.route.is_some_and(|route| passing_steps(&route.steps).next().is_some())
    }

    fn is_guarded(&self, state: &State) -> bool {
        self.route.is_some_and(Route::has_guard)
            || (self.awaits_run(state) && all_routes_of(state, &self.upload.account).any(Route::has_guard))
    }

    fn awaits_run(&self, state: &State) -> bool {
        let FileStored { account, path, .. } = self.upload;
        !crate::parameters::temporary_names(state).contain(path.file_name())
            && wait_for_run(state, account, path).is_some()
    }

    /// Whether a person decides if the file may be incomplete, or may repeat lines.
    fn needs_certainty(&self, state: &State) -> bool {
        let is_taken = self.route.is_some() || self.awaits_run(state);
        is_taken && has_gate(state) && (state.parameters.asks_when_in_doubt() || self.is_guarded(state))
    }

    /// Whether the beginning may be delivered without a record that the gate would find for this file.
    fn has_unrecorded(&self, state: &State, beginning: &FileRecord) -> bool {
        let standing = state.gate.standings.get(&beginning.transfer);
        let is_judged = standing.is_some_and(|row| row.is_guarded || row.bar.is_some())
            || state.queue.events_of_contents(beginning.blob).any(|run| run.route.has_guard());
        let FileStored { account, path, .. } = self.upload;
        let is_scheduled = || {
            state.gate.has_records(beginning.transfer)
                || crate::runs::reserved_by_others(state, account, path, beginning)
        };
        (!is_judged && is_scheduled())
            || (self.is_passed_on() && !(is_judged && self.route.is_some_and(Route::has_guard)))
    }

    /// Like [`Self::has_unrecorded`], for the facts that count under any name. The file may get its final one later.
    fn may_have_left(&self, state: &State, beginning: &FileRecord) -> bool {
        let account = &self.upload.account;
        let asks = state.parameters.asks_when_in_doubt();
        let has_guard = all_routes_of(state, account).any(Route::has_guard);
        if beginning.is_imported() {
            return asks || has_guard;
        }
        // The records of a guarded beginning count by themselves, but only if a guard judges the longer file too.
        if state.gate.is_guarded(beginning.transfer) && (has_guard || !asks) {
            return false;
        }
        let is_scheduled = || {
            state.gate.has_records(beginning.transfer)
                || crate::runs::contents_selected_by_others(state, account).any(|blob| blob == beginning.blob)
        };
        state.gate.standings.get(&beginning.transfer).is_some_and(|row| row.has_unknown_deliveries)
            || (asks && is_scheduled())
    }

    /// Records that the file overwrites another. If that one is unfinished, this may be the second try of the same upload.
    pub(crate) fn note_predecessor(&self, state: &mut State, former: &FileRecord) {
        if state.gate.standings.get(&former.transfer).is_some_and(|row| row.next_block_due_ms.is_some()) {
            state.gate.change_standing(former.transfer, |row| row.continues = Some(self.transfer));
        }
    }

    /// Records that the client has not sent its last block yet.
    pub(crate) fn note_open_end(&self, state: &mut State) {
        if self.needs_certainty(state) {
            let due_ms = state.clock_ms() + EMPTY_FILE_DELAY_MS;
            state.gate.change_standing(self.transfer, |row| {
                row.next_block_due_ms = Some(due_ms);
                row.add_contents([self.upload.blob]);
            });
        }
    }

    /// Records that the file begins with the bytes of an earlier one.
    pub(crate) fn note_beginning(&self, state: &mut State, beginning: &FileRecord) {
        if beginning.length == 0 || !has_gate(state) {
            return;
        }
        let FileStored { account, path, blob, .. } = self.upload;
        let standing = state.gate.standings.get(&beginning.transfer);
        let is_unfinished = standing.is_some_and(|row| row.next_block_due_ms.is_some());
        let has_left = self.may_have_left(state, beginning);
        let is_repeated =
            !is_unfinished && (has_left || (self.needs_certainty(state) && self.has_unrecorded(state, beginning)));
        let repeated = is_repeated.then_some(beginning.transfer).or(standing.and_then(|row| row.continues));
        mark_if_awaited(state, account, &[(path.clone(), beginning)], &Undelivered::ContinuedBy(self.transfer));
        if is_unfinished {
            self.replace(state, beginning);
        }

        if repeated.is_some() {
            state.gate.change_standing(self.transfer, |row| {
                row.continues = repeated;
                row.add_contents([*blob]);
            });
        }
        if !is_shared(beginning.transfer) && all_routes_of(state, account).any(Route::has_guard) {
            state.gate.change_standing(beginning.transfer, |row| row.add_contents([beginning.blob]));
            state.gate.change_standing(self.transfer, |row| row.add_contents([*blob]));
            state.gate.join(self.transfer, beginning.transfer);
        }
    }

    /// Ends the work on the earlier blocks, which has begun because this one was late.
    fn replace(&self, state: &mut State, beginning: &FileRecord) {
        let FileStored { account, path, .. } = self.upload;
        let has_run = state.queue.events_of_contents(beginning.blob).next().is_some();
        if has_run || crate::runs::reserved_by_others(state, account, path, beginning) {
            let mut runs = replace_file(state, beginning.transfer, self.transfer);
            let holders = state.gate.standings.get(&beginning.transfer).into_iter().flat_map(|row| row.holders(state));
            runs.extend(holders.map(EventRecord::run_id));
            transfers::change_mark(state, beginning.transfer, MarkChange::Set(Undelivered::ContinuedBy(self.transfer)));
            holds::end_continued_runs(state, &runs, self.transfer);
        }
    }
}

/// Records that a file leaves the name under which `route` has taken it. A partner may append to it elsewhere, and bring it back.
pub(crate) fn note_detour(state: &mut State, file: &FileRecord, route: &Route) {
    let is_unrecorded =
        !route.has_guard() && !state.gate.is_guarded(file.transfer) && passing_steps(&route.steps).next().is_some();
    if is_unrecorded && !is_shared(file.transfer) && state.parameters.asks_when_in_doubt() {
        state.gate.change_standing(file.transfer, |row| {
            row.has_unknown_deliveries = true;
            row.add_contents([file.blob]);
        });
    }
}

fn approaches_guard(event: &&EventRecord) -> bool {
    matches!(event.state, EventState::Ready { .. } | EventState::Waiting { .. } | EventState::Leased(_))
        && event.route.steps.iter().skip(event.next_step as usize).any(|step| step.kind() == "guard")
}

impl Judge<'_> {
    pub(super) fn examine_growth(&mut self, position: u32, file: TransferId, standing: &Standing) {
        if standing.next_block_due_ms.is_some() {
            self.add_objection(position, file, Objection::Unfinished);
        }
        if let Some(other) = standing.continues.filter(|_| standing.is_guarded || self.passage.adds_copy()) {
            self.add_objection(position, file, Objection::Continues { file: other });
        }

        // The twins of a beginning are known only after its guard.
        let state = self.passage.state;
        let family = standing.families.iter().flat_map(|first| [*first].into_iter().chain(state.gate.members(*first)));
        let earlier =
            family.take(AWAITED_MAX).filter(|other| *other < file).filter_map(|other| state.gate.standings.get(&other));
        let contents = earlier.filter(|row| standing.is_guarded && !row.is_guarded).flat_map(|row| &row.contents);
        let mut runs = contents.flat_map(|blob| state.queue.events_of_contents(*blob)).filter(approaches_guard);
        if let Some(run) = runs.find(|run| run.id != self.passage.run.id) {
            self.wait_for(run.id, "to check the beginning of this file");
        }
    }
}
