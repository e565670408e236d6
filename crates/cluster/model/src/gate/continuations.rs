//! Files that arrive in several uploads: by appending, or in blocks. Each upload stores the whole file so far.

use super::standing::is_shared;
use super::{is_active, replace_file};
use crate::files::{EMPTY_FILE_DELAY_MS, FileRecord};
use crate::ids::TransferId;
use crate::routes::{Route, all_routes_of, passing_steps, wait_for_run};
use crate::state::State;
use crate::{FileStored, holds};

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

    /// Records that the client has not sent its last block yet.
    pub(crate) fn note_open_end(&self, state: &mut State) {
        let FileStored { account, path, blob, .. } = self.upload;
        let asks = state.parameters.asks_when_in_doubt() || self.route.is_some_and(Route::has_guard);
        let is_final = !crate::files::temporary_names(state).contain(path.file_name());
        let is_taken = self.route.is_some() || (is_final && wait_for_run(state, account, path).is_some());
        if asks && is_taken && is_active(state) {
            let due_ms = state.clock_ms() + EMPTY_FILE_DELAY_MS;
            state.gate.change_standing(self.transfer, |row| {
                row.next_block_due_ms = Some(due_ms);
                row.add_contents([*blob]);
            });
        }
    }

    /// Records that the file begins with the bytes of an earlier one.
    pub(crate) fn note_beginning(&self, state: &mut State, beginning: &FileRecord) {
        if beginning.length == 0 || !is_active(state) {
            return;
        }
        let FileStored { account, blob, .. } = self.upload;
        let unfinished = state.gate.standings.get(&beginning.transfer).filter(|row| row.next_block_due_ms.is_some());
        let repeated = unfinished.map_or(Some(beginning.transfer), |row| row.continues);
        if unfinished.is_some() {
            self.replace(state, beginning);
        }

        if repeated.is_some() && self.is_passed_on() && state.parameters.asks_when_in_doubt() {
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
            let runs = replace_file(state, beginning.transfer, self.transfer);
            holds::end_continued_runs(state, &runs, self.transfer);
        }
    }
}
