//! Refuses a move or a copy of a folder whose files would lie in the folder of a route without starting it.

use super::arrival::WayIn;
use super::folder::{Entry, Folder, Walk};
use super::lock::is_within;
use super::routing::plan_new_name;
use crate::gate::FolderEntries;
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::routes::{self, Route};
use crate::state::State;
use crate::{NotRouted, SharedAgain};

/// The files of a moved or copied folder with more entries start no route, and record no receiver.
const ARRIVING_ENTRIES_MAX: u64 = 1000;

/// Whether one command can do work for each file of the folder.
pub(super) fn is_small(folder: &Folder) -> bool {
    folder.usage().files + folder.usage().folders <= ARRIVING_ENTRIES_MAX
}

/// A partner's move or copy of an entry.
pub(super) struct Relocation<'a> {
    pub(super) way: WayIn,
    pub(super) account: &'a AccountName,
    pub(super) from: &'a FilePath,
    pub(super) to: &'a FilePath,
}

impl Relocation<'_> {
    /// Accepts any single file, whose route is planned separately.
    pub(super) fn check_folder(&self, state: &State, entry: &Entry, now_ms: u64) -> Result<(), Rejection> {
        let Some(folder) = entry.folder().filter(|_| crate::legacy::has_gate(state)) else { return Ok(()) };
        if is_small(folder) {
            return self.check_each_file(state, folder, state.clock_ms().max(now_ms));
        }
        crate::gate::check_large_folder_in_share(state, self.account, self.from, self.to, folder)?;
        if self.way == WayIn::Rename {
            crate::gate::check_large_folder(state, self.account, self.from, folder)?;
        }
        if !routes::file_routes(state, self.account).any(|(_, route)| self.brings_files_to(state, route)) {
            return Ok(());
        }
        let reason = format!(
            "a folder with more than {ARRIVING_ENTRIES_MAX} entries cannot start routes: move its files, or smaller folders"
        );
        Err(NotRouted { path: self.to.clone(), reason }.into())
    }

    fn check_each_file(&self, state: &State, folder: &Folder, now_ms: u64) -> Result<(), Rejection> {
        let mut new_events = 0;
        let mut shared = FolderEntries::default();
        for (rest, file) in Walk::of(folder).files() {
            let Ok(from) = FilePath::parse(&format!("{}/{rest}", self.from)) else { continue };
            let Ok(to) = FilePath::parse(&format!("{}/{rest}", self.to)) else { continue };
            crate::gate::check_name_in_share(state, self.way, self.account, &from, &to, file)?;
            if !shared.add(state, self.account, &from, &to, file) {
                return Err(SharedAgain { path: from }.into());
            }
            match plan_new_name(state, self.way, self.account, &from, &to, file, now_ms) {
                Err(rejection @ (Rejection::Routes(_) | Rejection::Queue(_))) => return Err(rejection),
                Ok(routing) if routing.route().is_some() => {
                    state.queue.check_room(state.parameters.queue_bounds(), new_events, 0)?;
                    new_events += 1;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Whether files come from outside into the folder of a route that guards or delivers.
    fn brings_files_to(&self, state: &State, route: &Route) -> bool {
        let Some(served) = route.selector().map(|selector| selector.folder.as_str()) else { return false };
        let has_effect = route.has_guard() || routes::passing_steps(&route.steps).next().is_some();
        if served.is_empty() || !has_effect || route.is_for_visitors() {
            return false;
        }
        let source = match served.strip_prefix(self.to.as_str()) {
            Some(rest) if rest.starts_with('/') => format!("{}{rest}", self.from),
            _ if is_within(self.to.as_str(), served) => self.from.to_string(),
            _ => return false,
        };
        !is_within(&source, served) && state.entry(self.account, &source).is_some_and(|entry| entry.usage().files > 0)
    }
}
