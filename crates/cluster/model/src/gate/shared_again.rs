//! Further runs of a file that readers may already have taken from a shared folder. A bar hides all copies of a file, so such a run
//! could not take back its own copy without the delivered one.

use super::copies::RunEnd;
use super::was_readable_in_share;
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::routes::{Route, Step, all_routes_of, passing_steps};
use crate::runs::WorkFile;
use crate::state::State;
use crate::transfers::{NameScope, Transfer};
use crate::{Feature, Rejection, SharedBeforeChecks};

fn normal_steps(route: &Route) -> &[Step] {
    route.steps.split(|step| *step == Step::OnFailure).next().unwrap_or_default()
}

/// The first step that may put the file at `path` into a shared folder.
fn sharing_step(state: &State, account: &AccountName, path: &FilePath, route: &Route) -> Option<usize> {
    normal_steps(route).iter().position(|step| {
        let names_files = matches!(step.kind(), "copy" | "move" | "afterwards") || !route.has_work_area();
        step.may_copy_within_share(state, account, path)
            || (names_files && step.sharing_of(state, account, path).is_some())
    })
}

/// Refuses a resubmission whose run would share the file again while a check could still stop it.
pub(crate) fn check_repeated_sharing(state: &State, upload: &Transfer, route: &Route) -> Result<(), Rejection> {
    if !state.formats().has(Feature::BalancedDays) || !was_readable_in_share(state, upload.id) {
        return Ok(());
    }
    let sharing =
        sharing_step(state, &upload.account, &upload.path, route).filter(|step| !route.steps[*step].is_afterwards());
    if sharing.is_some_and(|step| normal_steps(route)[step..].iter().any(Step::is_check)) {
        return Err(SharedBeforeChecks { transfer: upload.id }.into());
    }
    Ok(())
}

/// The step at which the run is going to share its upload once more.
pub(crate) fn repeating_step(state: &State, event: &EventRecord) -> Option<u32> {
    let own = event.file().filter(|own| was_readable_in_share(state, own.transfer))?;
    sharing_step(state, &event.account, &own.path, &event.route).map(|step| step as u32)
}

/// Whether an earlier run has made the upload readable in a shared folder, where a bar would hide it, and no payment is still ahead.
pub(crate) fn is_finally_shared(state: &State, event: &EventRecord) -> bool {
    let Some(own) = event.file().filter(|own| was_readable_in_share(state, own.transfer)) else { return false };
    let file = own.transfer;
    let is_awaited = |path: &FilePath| {
        state.file(&event.account, path).is_some_and(|entry| entry.transfer == file)
            && (super::is_awaited_at(state, &event.account, path, file)
                || super::awaits_other_owner(state, &event.account, path, file))
    };
    let mut names =
        state.transfer(file).into_iter().flat_map(|row| row.names()).map(|name| &name.path).chain([&own.path]);
    !super::has_waiting_part(state, file) && (super::has_gone_beyond_shares(state, file) || !names.any(is_awaited))
}

/// Whether one of the files of an unfinished run needs no bar, which would only hide its delivered copies.
pub(super) fn stays_readable(state: &State, event: &EventRecord, file: TransferId) -> bool {
    let is_own = event.file().is_some_and(|own| own.transfer == file);
    state.formats().has(Feature::BalancedDays)
        && was_readable_in_share(state, file)
        && (!is_own || is_finally_shared(state, event))
        && !super::has_waiting_part(state, file)
        && !super::withheld_copies::has_withheld_copy(state, file)
        && state.transfer(file).is_some_and(|row| !awaits_later_run(state, row))
}

fn delivering_routes<'a>(state: &'a State, account: &'a AccountName) -> impl Iterator<Item = &'a Route> {
    all_routes_of(state, account).filter(|route| passing_steps(&route.steps).next().is_some())
}

/// Whether a schedule of any account may be going to take one of the upload's names to a destination that lacks the file.
pub(super) fn awaits_later_run(state: &State, upload: &Transfer) -> bool {
    let is_awaited = |account: &AccountName, path: &FilePath| {
        state.file(account, path).filter(|entry| entry.transfer == upload.id).is_some_and(|entry| {
            let one = WorkFile { account: account.clone(), file: entry.subject(path.clone()) };
            // Elsewhere, a schedule for old files counts as a clean-up, even if it delivers.
            delivering_routes(state, account).any(|route| route.only_takes_old_files() && route.takes(path))
                || state.awaits_further_delivery(&one, |_| false)
        })
    };
    let named = upload.names().iter().filter_map(|name| match &name.place {
        NameScope::Account(account) => Some((account, &name.path)),
        NameScope::Site { .. } => None,
    });
    let received = upload.receivers().iter().map(|one| (&one.account, &one.path));
    // A row keeps no name from the move of a folder.
    let may_have_moved = upload.may_lack_renames()
        || state.file(&upload.account, &upload.path).is_none_or(|entry| entry.transfer != upload.id);
    let selects = |route: &Route| route.steps.iter().any(|step| matches!(step.kind(), "select" | "wait-for"));
    upload.may_lack_receivers()
        || (may_have_moved && delivering_routes(state, &upload.account).any(selects))
        || named.chain(received).chain([(&upload.account, &upload.path)]).any(|(account, path)| {
            let at = state.place(account, path.as_str());
            is_awaited(account, path) || FilePath::parse(&at.path).is_ok_and(|path| is_awaited(&at.owner, &path))
        })
}

/// Whether a run has completed the guarded file's deliveries, and the later runs have taken nothing back by their failure.
pub(crate) fn is_still_delivered(state: &State, upload: &Transfer) -> bool {
    let gate = &state.gate;
    let file = upload.id;
    let is_kept_back =
        || was_readable_in_share(state, file) || !upload.receivers().is_empty() || awaits_later_run(state, upload);
    gate.records_of(file).any(|(_, record)| record.end == Some(RunEnd::Completed) && !record.is_fallback)
        && !gate.is_refused(file)
        && !(gate.has_bar(file) && is_kept_back())
        && upload.has_failed_only_in_repetition()
}
