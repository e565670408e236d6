//! The parts of an archive share one standing, so a rejection also stops the parts that the held run does not have. The person who
//! decides must know of those.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use super::facts::is_awaited;
use super::watch::watches_of;
use crate::files::Receiver;
use crate::gate::{self, CopySearch};
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::queue::EventRecord;
use crate::reconciliation::{Addressee, RecordedDelivery, recorded_deliveries};
use crate::routes::{self, Route, Step};
use crate::runs::{self, WorkFile};
use crate::state::State;
use crate::transfers::{NameScope, Transfer};
use crate::{Feature, StoppedCopiesRemain};

/// The parts that a rejection of the held event would stop, although its run does not have them.
///
/// The records of a file are bounded, so the list of a large archive may be incomplete.
pub fn other_open_parts(state: &State, event: &EventRecord) -> Vec<WorkFile> {
    if state.runs.hold(event.id).is_none() || !state.formats().has(crate::Feature::BalancedDays) {
        return Vec::new();
    }
    let mut files = crate::holds::barred_by_rejection(state, event);
    files.retain(|file| !state.gate.is_in_one_piece(*file) && !state.gate.is_refused(*file));
    if files.is_empty() {
        return Vec::new();
    }

    let run = state.queue.events().get(&event.run_id()).unwrap_or(event);
    let mut seen: BTreeSet<BlobId> = state.runs.work_files(run).iter().map(|one| one.file.blob).collect();
    seen.extend(state.runs.originals(run).iter().map(|one| one.blob));
    let parts = files.into_iter().flat_map(|file| stored_parts(state, file, state.transfer(file)));
    parts.filter(|part| is_open(state, part) && seen.insert(part.file.blob)).collect()
}

/// Whether a destination has, or may have, one of the [`other_open_parts`]. A rejection cannot take that copy back.
pub fn may_have_arrived(state: &State, part: &WorkFile) -> bool {
    runs::runs_with(state, part).any(|run| state.runs.is_delivery_in_doubt(run))
        || state.progress_of_parts(part.file.transfer)(part).may_have_arrived
}

/// The parts of a rejected file that lie where a run would have taken them to a destination that lacks them. A part is left out while
/// a run may be sending it.
pub fn stopped_parts(state: &State, file: TransferId) -> Vec<WorkFile> {
    if !state.gate.is_refused(file) || state.gate.is_in_one_piece(file) {
        return Vec::new();
    }
    let is_at_rest = |part: &WorkFile| runs::runs_with(state, part).all(|run| state.runs.hold(run.id).is_some());
    let progress_of = state.progress_of_parts(file);
    unsent_parts(state, file, state.transfer(file))
        .filter(|part| is_at_rest(part) && !progress_of(part).is_unrecorded)
        .collect()
}

/// Whether a rejection has ended the file before the schedule of this receiver took its part, which may since have been deleted.
pub fn has_missed_receiver(state: &State, row: &Transfer, Receiver { account, path, .. }: &Receiver) -> bool {
    row.is_shown_as_rejected()
        && row.is_split()
        && routes::wait_for_run(state, account, path).is_some()
        && state.file(account, path).is_none()
        && !row.has_selection_by(account)
}

/// The parts of an archive that a schedule has yet to deliver. The row of an unguarded archive does not follow them into other accounts.
pub fn waiting_parts<'a>(state: &'a State, recorded: &'a Transfer) -> impl Iterator<Item = WorkFile> {
    let row = state.transfer(recorded.id).unwrap_or(recorded);
    let may_wait = row.is_split() && !state.gate.is_refused(row.id);
    may_wait.then(|| unsent_parts(state, row.id, Some(row))).into_iter().flatten()
}

/// Whether an archive has more parts than its row can name, and a schedule may have yet to deliver the others.
pub fn has_untracked_parts(state: &State, row: &Transfer) -> bool {
    let selects = |route: &Route| route.steps.iter().any(|step| step.kind() == "select");
    let mut accounts = row.receivers().iter().map(|one| &one.account).chain([&row.account]);
    row.is_split()
        && row.may_lack_names()
        && (row.may_lack_receivers() || accounts.any(|account| routes::all_routes_of(state, account).any(selects)))
        && state.gate.pieces_of(row.id).any(|piece| state.contents.has_contents(piece))
}

fn unsent_parts<'a>(state: &'a State, file: TransferId, row: Option<&'a Transfer>) -> impl Iterator<Item = WorkFile> {
    let progress_of = LazyCell::new(move || state.progress_by_row(file, row));
    stored_parts(state, file, row)
        .filter(move |part| is_awaited(state, part) && !(*progress_of)(part).lacking.is_empty())
}

/// Refuses to resubmit a rejected file while schedules would find the results of its first run. The resubmission lifts their bar too.
pub(crate) fn check_no_stopped_copies(state: &State, upload: &Transfer, route: &Route) -> Result<(), Rejection> {
    check_no_withheld_copies(state, upload)?;
    if !state.gate.is_refused(upload.id) || !state.formats().has(Feature::BalancedDays) {
        return Ok(());
    }
    let mut copies: Vec<_> = stored_parts(state, upload.id, Some(upload)).collect();
    let is_original = |part: &WorkFile| part.file.blob == upload.blob && part.account == upload.account;
    let has_original = copies.iter().any(is_original);
    let makes_copies =
        copies.iter().any(|part| part.account == upload.account) || route.steps.iter().any(Step::passes_file_on);
    copies.retain(|part| !is_original(part) && (makes_copies || part.file.blob != upload.blob));
    // Without a guard, nothing would stop a copy that comes within a schedule's reach later.
    let is_guarded = state.gate.is_guarded(upload.id);
    let progress_of = state.progress_by_row(upload.id, Some(upload));
    copies.retain(|part| is_awaited(state, part) || !(is_guarded || progress_of(part).may_have_arrived));

    let needed = copies.iter().find(|part| part.file.blob == upload.blob && !has_original);
    let remedy = match (needed, copies.first()) {
        _ if upload.may_lack_receivers() => {
            "it has more receivers than its record lists, so upload it again".to_owned()
        }
        _ if !is_guarded && upload.may_lack_renames() => {
            "its record cannot follow all of them, so upload it again".to_owned()
        }
        (Some(WorkFile { account, file }), _) if is_guarded => {
            format!("move {} of {account} out of the schedules' folders first, or upload it again", file.path)
        }
        (Some(WorkFile { account, file }), _) => {
            format!("{} of {account} may be its only copy, so upload it again", file.path)
        }
        (None, Some(WorkFile { account, file })) => {
            format!(
                "delete those first ({} left, such as {} of {account}), or upload it again",
                copies.len(),
                file.path
            )
        }
        (None, None) => return Ok(()),
    };
    let has_left = |one: &RecordedDelivery| !matches!(one.destination, Addressee::Account(_));
    let repeats = !is_guarded && recorded_deliveries(upload).iter().any(has_left);
    let warning =
        if repeats { ". No guard protects it, so the parts that were delivered would be sent again" } else { "" };
    Err(StoppedCopiesRemain { transfer: upload.id, remedy: remedy + warning }.into())
}

/// A copy that has entered a shared folder before the checks would become readable beside the new one.
fn check_no_withheld_copies(state: &State, upload: &Transfer) -> Result<(), Rejection> {
    let remedy = match gate::stopped_copy(state, upload.id) {
        CopySearch::Found { account, path } => {
            format!("move {path} of {account} out of its shared folder first, or upload the file again")
        }
        CopySearch::Unknown => "its shared folder cannot be searched for them, so upload the file again".to_owned(),
        CopySearch::Gone => return Ok(()),
    };
    Err(StoppedCopiesRemain { transfer: upload.id, remedy }.into())
}

/// Whether a person has rejected or withdrawn one of the event's files, so that the gate ends its run.
pub fn has_refused_file(state: &State, event: &EventRecord) -> bool {
    crate::transfers::transfers_of_run(state, event).into_iter().any(|file| state.gate.is_refused(file))
}

fn stored_parts<'a>(state: &'a State, file: TransferId, row: Option<&'a Transfer>) -> impl Iterator<Item = WorkFile> {
    known_names(state, file, row).into_iter().filter_map(move |(account, path)| {
        let row = state.file(account, path).filter(|row| row.transfer == file)?;
        Some(WorkFile { account: account.clone(), file: row.subject(path.clone()) })
    })
}

fn known_names<'a>(
    state: &'a State,
    file: TransferId,
    row: Option<&'a Transfer>,
) -> BTreeSet<(&'a AccountName, &'a FilePath)> {
    let mut names: BTreeSet<_> = state.gate.names_of_parts(file).map(|(account, path)| (account, path)).collect();
    let places = watches_of(state, file).flat_map(|row| &row.work.places);
    names.extend(places.map(|one| (&one.account, &one.file.path)));
    if let Some(row) = row {
        names.extend(row.receivers().iter().map(|one| (&one.account, &one.path)));
        names.extend(row.names().iter().filter_map(|name| match &name.place {
            NameScope::Account(account) => Some((account, &name.path)),
            NameScope::Site { .. } => None,
        }));
    }
    names
}

/// Whether a run has the part, or is going to take it to a destination that lacks it.
fn is_open(state: &State, part: &WorkFile) -> bool {
    let mut watches = watches_of(state, part.file.transfer);
    let is_finished = watches.any(|row| row.work.is_delivered || row.is_only_repeated(state, part));
    (is_awaited(state, part) && !is_finished) || is_in_run(state, part)
}

fn is_in_run(state: &State, part: &WorkFile) -> bool {
    runs::contents_selected_by_others(state, &part.account).any(|blob| blob == part.file.blob)
}
