//! Guarded files that only a later run delivers: a schedule that shares them, or a run of their shared folder's owner. Such a file
//! depends on its name until then.

use std::collections::BTreeSet;

use super::passage::Recipient;
use super::shares::awaited_sharing;
use super::standing::is_shared;
use crate::Feature;
use crate::files::Walk;
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::{EventRecord, FileSubject};
use crate::routes::{
    FilePast, Route, ShareOutlook, Step, all_routes_of, file_and_answer_routes, is_answer_route, passing_steps, rests,
    wait_for_run,
};
use crate::runs::{self, WorkFile};
use crate::state::State;
use crate::transfers::{self, MarkChange, Undelivered};

/// Bounds the search for a file that has none of its known names.
const SEARCHED_FILES_MAX: usize = 100_000;

/// Whether a destination other than a shared folder may have the file.
pub(crate) fn has_gone_beyond_shares(state: &State, file: TransferId) -> bool {
    state.gate.records_of(file).any(|(key, _)| !matches!(key.recipient, Recipient::SharedFolder(_)))
}

/// Whether a run of the folder's owner is yet to take the file to its first guard, or to deliver the guarded file.
pub(crate) fn awaits_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    if is_shared(file)
        || !state.formats().has(Feature::BalancedDays)
        || (has_gone_beyond_shares(state, file) && !super::has_waiting_part(state, file))
        || crate::parameters::temporary_names(state).contain(path.file_name())
    {
        return false;
    }
    let at = state.place(account, path.as_str());
    let Ok(path) = FilePath::parse(&at.path) else { return false };
    if state.gate.is_guarded(file) {
        return wait_for_run(state, &at.owner, &path).is_some() || awaits_staging(state, &at.owner, &path, file);
    }
    let mut guarded = all_routes_of(state, &at.owner).filter(|route| route.has_guard());
    guarded.any(|route| !rests(state, &at.owner, route) && route.selects_for_guard(&path, false))
        || !chains_after(state, &at.owner, &path, file, false).is_empty()
}

/// Whether a `copy` of the account's routes names the other account.
pub(crate) fn gets_copies(state: &State, account: &AccountName, receiver: &str) -> bool {
    let copies = all_routes_of(state, account).flat_map(|route| &route.steps).filter(|step| step.kind() == "copy");
    copies.filter_map(Step::receiving_account).any(|to| to.name == receiver || to.name.contains('{'))
}

/// Whether a step has sent, published or moved the file to a destination. A copy or a call may be only a backup or an announcement.
/// So may any delivery, which is why a cluster that asks when in doubt takes none as final.
fn has_final_delivery(state: &State, account: &AccountName, file: TransferId) -> bool {
    if state.parameters.asks_when_in_doubt() {
        return false;
    }
    state.gate.records_of(file).any(|(key, _)| match &key.recipient {
        Recipient::Site(_) => true,
        Recipient::Account(receiver) => !gets_copies(state, account, receiver),
        Recipient::Links | Recipient::Webhook(_) | Recipient::Program(_) | Recipient::SharedFolder(_) => false,
    })
}

/// The routes that are going to deliver the file, after another schedule of the account has prepared it.
pub(crate) fn routes_after_staging<'a>(
    state: &'a State,
    account: &'a AccountName,
    path: &FilePath,
    file: TransferId,
) -> Vec<&'a Route> {
    chains_after(state, account, path, file, follows_all_files(state, account))
}

/// Whether the account's files are followed from one schedule to the next even without a guard.
pub(super) fn follows_all_files(state: &State, account: &AccountName) -> bool {
    state.parameters.asks_when_in_doubt()
        || file_and_answer_routes(state, account).any(|(_, route)| is_answer_route(&route.steps))
}

/// Unless it `follows_all`, only a chain with a guard counts for a file that has passed none.
fn chains_after<'a>(
    state: &'a State,
    account: &'a AccountName,
    path: &FilePath,
    file: TransferId,
    follows_all: bool,
) -> Vec<&'a Route> {
    let mut steps = all_routes_of(state, account).flat_map(|route| &route.steps);
    if is_shared(file) || !steps.any(|step| step.kind() == "select") {
        return Vec::new();
    }
    let is_guarded = state.gate.is_guarded(file);
    let has_guard = is_guarded || all_routes_of(state, account).any(Route::has_guard);
    if !has_guard && !follows_all {
        return Vec::new();
    }

    // A member's file has yet to leave the shared folder's owner.
    let is_own = || state.gate.standings.get(&file).is_some_and(|row| row.sender.as_ref() == Some(account));
    let is_in_own_share = super::has_entered_share(state, file) && is_own();
    let is_delivered =
        if has_guard { has_gone_beyond_shares(state, file) } else { super::parts::has_left_account(state, file) };
    let has_left = (is_in_own_share || is_delivered) && !super::has_waiting_part(state, file);
    let is_finished = has_left
        && (has_final_delivery(state, account, file)
            || !(has_guard || state.parameters.asks_when_in_doubt())
            || (is_in_own_share && state.share_around(account, path).is_some()));
    if is_finished {
        return Vec::new();
    }

    let past = FilePast { is_guarded: is_guarded || follows_all, has_left };
    let routes = all_routes_of(state, account).filter(|route| !rests(state, account, route));
    let mut found: Vec<_> = routes.flat_map(|route| route.prepares_for(state, account, path, past)).collect();
    if !found.is_empty() && state.owner_of(account, path.as_str()) != *account {
        found.clear();
    }
    found
}

pub(crate) fn awaits_staging(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    !routes_after_staging(state, account, path, file).is_empty()
}

/// Like [`awaits_owner`], if the folder belongs to another account.
pub(crate) fn awaits_other_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    !state.partners.groups().is_empty()
        && state.owner_of(account, path.as_str()) != *account
        && awaits_owner(state, account, path, file)
}

/// Whether any later run is set up to deliver a file with this name.
pub(crate) fn is_awaited_at(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    wait_for_run(state, account, path).is_some()
        || awaits_staging(state, account, path, file)
        || awaited_sharing(state, account, file, std::slice::from_ref(path), None).is_some()
}

/// The names under which the account still has these contents.
pub(super) fn present_names<'a>(state: &'a State, account: &AccountName, file: &'a FileSubject) -> Vec<&'a FilePath> {
    let later = state.transfer(file.transfer).into_iter().flat_map(|row| row.names()).map(|name| &name.path);
    later.chain([&file.path]).filter(|path| runs::is_in_folder(state, account, path, file.blob)).collect()
}

impl State {
    /// One of the names under which the account has these contents in a shared folder.
    pub fn shared_name_of<'a>(&'a self, account: &AccountName, file: &'a FileSubject) -> Option<&'a FilePath> {
        present_names(self, account, file).into_iter().find(|path| self.is_shared_path(account, path))
    }

    /// Whether no later run takes the file, although one delivers other files from its folder or from a folder above it.
    pub(crate) fn misses_schedule(&self, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
        let routes = || all_routes_of(self, account);
        let mut neighbours = routes().flat_map(|route| route.selected_neighbours(path));
        self.parameters.asks_when_in_doubt()
            && !routes().any(|route| route.looks_for(path))
            && neighbours.any(|neighbour| is_awaited_at(self, account, &neighbour, file))
            && !is_awaited_at(self, account, path, file)
            && !self.is_shared_path(account, path)
    }
}

/// Marks the upload of a completed run if its sender has taken it, or a result of it, from the schedule that would have delivered or
/// shared it.
pub(crate) fn note_stranded_upload(state: &mut State, event: &EventRecord) {
    let Some(own) = event.file() else { return };
    let stranded = stranded_contents(state, event, own);
    let is_unmarked = state.transfer(own.transfer).is_some_and(|row| row.mark().is_none());
    if !super::parts::note_parts(state, event, &stranded) && !stranded.is_empty() && is_unmarked {
        transfers::change_mark(state, own.transfer, MarkChange::Set(Undelivered::Gone));
    }
}

fn stranded_contents(state: &State, event: &EventRecord, own: &FileSubject) -> BTreeSet<BlobId> {
    let account = &event.account;
    let file = own.transfer;
    // Parts in a shared folder have left, but may still wait for a schedule.
    let is_open =
        state.gate.is_unsent(file) || (super::parts::has_parts(state, file) && !has_gone_beyond_shares(state, file));
    if !is_open || passing_steps(&event.route.steps).next().is_some() {
        return BTreeSet::new();
    }
    let leaves_its_files = state.formats().has(Feature::BalancedDays)
        && !event.route.steps.iter().any(|step| matches!(step.kind(), "delete" | "afterwards"));
    let is_on_its_way =
        |path: &FilePath| state.share_around(account, path).is_some() || is_awaited_at(state, account, path, file);
    let was_awaited = |one: &FileSubject| {
        let outlook = awaited_sharing(state, account, file, std::slice::from_ref(&one.path), None);
        let was_for_delivery = leaves_its_files
            && (wait_for_run(state, account, &one.path).is_some() || awaits_staging(state, account, &one.path, file))
            && state.queue.events_of_contents(one.blob).next().is_none();
        was_for_delivery || (outlook == Some(ShareOutlook::Certain) && (one == own || leaves_its_files))
    };
    let is_stranded = |one: &WorkFile| {
        one.account == *account
            && was_awaited(&one.file)
            && !present_names(state, account, &one.file).into_iter().any(is_on_its_way)
            && runs::contents_selected_by_others(state, account).all(|blob| blob != one.file.blob)
    };
    let mut stranded: BTreeSet<_> =
        state.runs.work_files(event).into_iter().filter(is_stranded).map(|one| one.file.blob).collect();
    let is_marked = state.transfer(file).is_none_or(|row| row.mark().is_some());
    if stranded.is_empty() || (is_marked && state.gate.is_in_one_piece(file)) {
        return stranded;
    }
    // A row keeps only a few names, and none from the move of a folder.
    let top = state.folder(account, "").filter(|_| state.formats().has(Feature::BalancedDays));
    for (path, found) in top.into_iter().flat_map(|folder| Walk::of(folder).files()).take(SEARCHED_FILES_MAX) {
        if stranded.contains(&found.blob) && FilePath::parse(&path).is_ok_and(|path| is_on_its_way(&path)) {
            stranded.remove(&found.blob);
        }
    }
    stranded
}
