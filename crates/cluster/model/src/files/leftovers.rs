//! An earlier file that still has the name which an upload is about to get by a rename.
//!
//! A file stays in its folder while its run waits, and after a rejection. A rename that replaces nothing would then fail, and the next
//! day's file would not be delivered. The earlier file gets a number instead.

use super::arrival::WayIn;
use super::arrivals::Arrival;
use super::entries::{arrive_renamed, replace};
use super::routing::{Routing, plan_new_name};
use super::{FileRecord, Numbering, unused_name};
use crate::names::{AccountName, FilePath};
use crate::parameters::temporary_names;
use crate::routes;
use crate::runs::{self, WorkFile};
use crate::state::State;
use crate::{MoveEntry, Replaces};

pub(super) struct Leftover {
    file: FileRecord,
    numbered: FilePath,
}

impl Leftover {
    /// Only a route with a work area does not need its file under its name.
    pub(super) fn in_way_of(state: &State, rename: &MoveEntry) -> Option<Self> {
        let MoveEntry { account, from, to, replaces, now_ms, .. } = rename;
        let file =
            state.file(account, to).filter(|_| *replaces == Replaces::Nothing && crate::legacy::has_gate(state))?;
        let upload = state.file(account, from).filter(|upload| upload.blob != file.blob)?;
        let is_own = state.owner_of(account, to.as_str()) == *account && !state.contents.is_held(file.blob);
        if !is_own || !temporary_names(state).contain(from.file_name()) {
            return None;
        }
        let routing = plan_new_name(state, WayIn::Rename, account, from, to, upload, *now_ms).ok()?;
        let is_selected = runs::reserved_by_others(state, account, to, file);
        routing.route().filter(|route| route.has_work_area() && !is_selected)?;
        // A schedule may look for the earlier file by its name.
        if routes::wait_for_run(state, account, to).is_some() {
            return None;
        }
        let numbered = unused_name(state, &mut Numbering::default(), account, to, upload.blob).ok()?;
        state.file(account, &numbered).is_none().then(|| Self { file: file.clone(), numbered })
    }

    /// The file's run settles it under the new name.
    pub(super) fn move_aside(self, state: &mut State, account: &AccountName, from: &FilePath) {
        let original = WorkFile { account: account.clone(), file: self.file.subject(self.numbered.clone()) };
        let runs = state.queue.events_of_contents(self.file.blob).filter(|event| event.account == *account);
        for run in runs.map(|event| event.id).collect::<Vec<_>>() {
            // A run whose list of originals is full leaves the file in its folder.
            runs::reserve(state, run, std::slice::from_ref(&original)).ok();
        }
        replace(state, &state.place(account, from.as_str()), None);
        let arrived_ms = self.file.arrived_ms;
        let arrival = Arrival::new(WayIn::Rename, account, &self.numbered, self.file, arrived_ms);
        arrive_renamed(state, arrival, account, Routing::None);
    }
}
