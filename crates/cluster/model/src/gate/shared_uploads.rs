//! Guarded uploads into a shared folder. No step delivers them, so the moment at which they become readable counts as their delivery.

use super::copies::{DeliveryKey, DeliveryRecord};
use super::passage::Recipient;
use super::share_entries::repeated_file;
use super::shares::{digest_of_share, has_entered_share};
use super::verdicts::is_withheld_from_others;
use crate::files::FileRecord;
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::{EventRecord, EventState, FileSubject};
use crate::routes::{Step, passing_steps, wait_for_run};
use crate::state::State;
use crate::transfers::{self, MarkChange, NameScope, Undelivered};
use crate::{Feature, reconciliation};

/// The run's upload, if only the readers of its shared folder are going to take it, and have not been able to yet.
fn awaiting_readers<'a>(state: &State, event: &'a EventRecord) -> Option<&'a FileSubject> {
    let own = event.file().filter(|_| !state.partners.groups().is_empty() && event.route.has_guard())?;
    let awaits_readers = passing_steps(&event.route.steps).next().is_none()
        && event.delivery().is_none()
        && state.gate.is_guarded(own.transfer)
        && state.formats().has(Feature::BalancedDays)
        && state.share_around(&event.account, &own.path).is_some()
        && !has_entered_share(state, own.transfer)
        && wait_for_run(state, &event.account, &own.path).is_none();
    awaits_readers.then_some(own)
}

/// Like [`awaiting_readers`], if the route leaves the upload as it is.
pub(crate) fn unshared_upload(state: &State, event: &EventRecord) -> Option<TransferId> {
    let mut steps = event.route.steps.iter().take_while(|step| **step != Step::OnFailure);
    let only_reads =
        steps.all(|step| step.is_check() || matches!(step.kind(), "when" | "read" | "checksum" | "notify"));
    awaiting_readers(state, event).filter(|_| only_reads).map(|own| own.transfer)
}

/// The file, its first name or a later one, and the digest of the shared folder in which that name lies.
fn find_in_share<'a>(
    state: &'a State,
    event: &EventRecord,
    own: &FileSubject,
) -> Option<(&'a FileRecord, FilePath, u64)> {
    let names = state.transfer(own.transfer).into_iter().flat_map(|row| row.names());
    let later = names.filter(|name| matches!(&name.place, NameScope::Account(owner) if *owner == event.account));
    let find = |path: &FilePath| {
        let file = state.file(&event.account, path).filter(|file| file.blob == own.blob)?;
        let share = state.share_around(&event.account, path)?;
        Some((file, path.clone(), digest_of_share(&share.owner, &share.path)))
    };
    [&own.path].into_iter().chain(later.map(|name| &name.path)).find_map(find)
}

/// Whether a release that was requested at `seen_ms` would overrule something newer: a cut-off, or a twin that has become readable. No
/// later step would hold the upload.
pub(crate) fn is_release_outdated(state: &State, event: &EventRecord, seen_ms: u64) -> bool {
    let Some(own) = awaiting_readers(state, event) else { return false };
    let is_missed = |at_ms: &u64| seen_ms < *at_ms && *at_ms <= state.clock_ms();
    let is_new = |twin: &TransferId| {
        has_entered_share(state, *twin) && state.transfer(*twin).is_some_and(|row| row.last_fact_ms() > Some(seen_ms))
    };
    state.runs.cut_offs_ms(event.id).iter().any(is_missed) || state.gate.twins_of(own.transfer).iter().any(is_new)
}

fn has_passed_checks(state: &State, run: EventId) -> bool {
    let Some(run) = state.queue.events().get(&run).filter(|_| state.runs.hold(run).is_none()) else { return false };
    let steps = run.route.steps.iter().take_while(|step| **step != Step::OnFailure);
    !steps.skip(state.runs.open_step(run) as usize).any(Step::is_check)
}

/// Makes a resubmitted file readable once its run has passed the checks. By the end of the run, the cut-off may have passed.
pub(super) fn lift_bar_of_passed_checks(state: &mut State, event: &EventRecord) {
    if has_passed_checks(state, event.id) {
        super::note_checks(state, event, u32::MAX);
    }
}

/// Call this whenever the run may have passed its last check.
pub(crate) fn note_readable_upload(state: &mut State, event: &EventRecord) {
    let is_withheld = |own: &FileSubject| super::withheld_copies::has_withheld_copy(state, own.transfer);
    if !state.partners.groups().is_empty() && event.file().is_some_and(is_withheld) {
        lift_bar_of_passed_checks(state, event);
    }
    super::withheld_copies::note_readable_copies(state, event);
    let Some(own) = awaiting_readers(state, event) else { return };
    lift_bar_of_passed_checks(state, event);
    let found = find_in_share(state, event, own).filter(|(file, ..)| !is_withheld_from_others(state, file, None));
    // A restore of late files ends the run before it removes a file that the old site has overwritten or continued.
    let is_gone = state.transfer(own.transfer).is_some_and(|row| row.mark().is_some() || row.continued_by().is_some());
    // If the restore has left the name, a worker may finish the run later.
    let is_found_again = matches!(event.state, EventState::Leased(_))
        && state.transfer(own.transfer).is_some_and(|row| row.mark() == Some(&Undelivered::Gone));
    let Some((record, path, digest)) = found.filter(|_| !is_gone || is_found_again) else { return };
    // Only the sender can have downloaded the file so far.
    if record.fetched_ms.is_some() {
        crate::files::forget_download(state, &event.account, path.as_str());
    }

    let file = own.transfer;
    if is_found_again {
        transfers::change_mark(state, file, MarkChange::Replace { from: Some(Undelivered::Gone), to: None });
        reconciliation::note_part(state, file, reconciliation::PartNews::Found);
    }
    let step = event.route.steps.len() as u32;
    let key = DeliveryKey::whole(file, Recipient::SharedFolder(digest), 0);
    let record = DeliveryRecord::once(event.id, step, None);
    state.gate.add_delivery(key.clone(), record);
    state.gate.change_standing(file, |row| row.has_left = true);
    match repeated_file(state, event, &key) {
        Some(twin) => reconciliation::note_shared_copy(state, event, step, file, Some(twin)),
        None => reconciliation::note_readable(state, file),
    }
}

/// Call this when a sender has put its checked upload into a shared folder. `twin` is one that the folder has had.
pub(super) fn note_readable_entry(
    state: &mut State,
    account: &AccountName,
    to: &FilePath,
    file: TransferId,
    leaves_schedule: bool,
    twin: Option<TransferId>,
) {
    if leaves_schedule {
        reconciliation::note_diversion(state, account, to, file);
    }
    if let Some(twin) = twin {
        reconciliation::note_repetition_by_sender(state, file, twin);
    }
}

/// The run's upload, if it has left its shared folder before the readers could take it, and no step has moved it.
pub(crate) fn unread_upload(state: &State, event: &EventRecord) -> Option<TransferId> {
    let own = awaiting_readers(state, event)?;
    let is_untouched = state.runs.work_files(event).iter().all(|one| one.file == *own);
    (is_untouched && find_in_share(state, event, own).is_none()).then_some(own.transfer)
}

/// Call this when the run completes.
pub(crate) fn note_unread_upload(state: &mut State, event: &EventRecord) {
    let Some(file) = unread_upload(state, event) else { return };
    if state.transfer(file).is_some_and(|row| row.mark().is_none()) {
        transfers::change_mark(state, file, MarkChange::Set(Undelivered::Gone));
    }
    reconciliation::note_unread(state, file);
}
