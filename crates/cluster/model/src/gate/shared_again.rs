//! Further runs of a file that readers may already have taken from a shared folder. A bar hides all copies of a file, so such a run
//! could not take back its own copy without the delivered one.

use super::was_readable_in_share;
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::routes::{Route, Step, passing_steps};
use crate::state::State;
use crate::transfers::Transfer;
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

/// Whether the file of an unfinished run needs no bar, which would only hide its delivered copies.
pub(super) fn stays_readable(state: &State, event: &EventRecord) -> bool {
    state.formats().has(Feature::BalancedDays)
        && is_finally_shared(state, event)
        && (passing_steps(&event.route.steps).next().is_none() || super::is_last_run(state, event))
        && event.file().is_some_and(|own| !super::withheld_copies::has_withheld_copy(state, own.transfer))
}
