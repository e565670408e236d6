//! Changes the standing of a file when checks judge it, when its sender changes it, and when a person resubmits it.

use std::collections::BTreeSet;

use super::downloads::{is_left_to_owner, settle_by_download};
use super::later_runs::awaits_owner;
use super::lost_periods::is_unaccounted;
use super::parts::{note_lost_part, note_lost_parts};
use super::shares::awaited_sharing;
use super::standing::{Bar, is_shared, track};
use super::{Gate, short_digest_of};
use crate::files::{FileRecord, Folder, Walk};
use crate::ids::TransferId;
use crate::legacy::has_gate;
use crate::names::{AccountName, FilePath, LaneName};
use crate::outcome::Rejection;
use crate::queue::{EventKind, EventRecord};
use crate::routes::{ActionKind, Route, ShareOutlook, Step, all_routes_of, condition_of, passing_steps};
use crate::state::State;
use crate::transfers::Undelivered;
use crate::{Feature, FolderNotEmpty, Transfer, runs, transfers};

/// A digest of a route's checks and of their conditions; `None` if it has no checks.
pub(crate) fn checks_of(route: &Route) -> Option<u64> {
    let steps = &route.steps;
    let checks = steps.iter().enumerate().filter(|(_, step)| step.is_check());
    let checks: Vec<_> = checks.map(|(at, step)| (step, condition_of(steps, at).map(|at| &steps[at]))).collect();
    (!checks.is_empty()).then(|| short_digest_of(&serde_json::to_string(&checks).unwrap_or_default()))
}

/// Whether the run makes the checks itself that one of its files has not passed.
pub(super) fn makes_checks(run: &EventRecord, file: TransferId, checks: u64) -> bool {
    let is_own = run.file().is_some_and(|own| own.transfer == file);
    checks_of(&run.route).is_some_and(|own| is_own || own == checks)
}

/// Records whether a run that ends or fails at the step `reached` has passed its checks.
pub(crate) fn note_checks(state: &mut State, event: &EventRecord, reached: u32) {
    let Some(last) = event.route.steps.iter().rposition(Step::is_check) else { return };
    let has_no_files = state.runs.files().get(&event.id).is_some_and(Vec::is_empty);
    if has_no_files || event.delivery().is_some() || !has_gate(state) {
        return;
    }
    if reached as usize > last {
        for file in transfers::transfers_of_run(state, event) {
            if let Some(Bar::Unchecked { checks }) = state.gate.standings.get(&file).and_then(|row| row.bar)
                && makes_checks(event, file, checks)
            {
                state.gate.change_standing(file, |row| row.bar = None);
            }
        }
    } else if event.kind == EventKind::FileReceived {
        let unchecked = checks_of(&event.route).map(|checks| Bar::Unchecked { checks });
        let mut files = Vec::from_iter(track(state, event));
        files.retain(|file| !is_shared(*file) && !super::shared_again::stays_readable(state, event, *file));
        for file in files {
            state.gate.change_standing(file, |row| row.bar = row.bar.or(unchecked));
        }
    }
}

/// Keeps a schedule from paying a file whose own run a person has ended, and which therefore reads as failed.
pub(crate) fn note_cancellation(state: &mut State, event: &EventRecord) {
    if event.route.has_guard() && passing_steps(&event.route.steps).next().is_none() {
        note_checks(state, event, 0);
    }
}

/// Records that a guard has judged the run's files. `twins` pairs each with the earlier files that it resembles.
pub(crate) fn note_guard(
    state: &mut State,
    event: &EventRecord,
    twins: &BTreeSet<(TransferId, TransferId)>,
    kept_until_ms: u64,
) {
    if !has_gate(state) {
        return;
    }
    track(state, event);
    let cut_offs_ms = state.runs.cut_offs_ms(event.id).to_vec();
    let judged = transfers::carried_by_all(state, event.id, &state.runs.work_files(event));
    for file in judged.into_iter().filter(|file| !is_shared(*file)) {
        state.gate.change_standing(file, |row| {
            row.sender = Some(event.account.clone());
            row.since_ms = event.created_ms;
            row.is_guarded = true;
            row.is_reopened = false;
            row.is_processed = false;
            row.cut_offs_ms.clone_from(&cut_offs_ms);
            row.kept_until_ms = row.kept_until_ms.max(kept_until_ms);
        });
    }
    for (file, earlier) in twins {
        if *earlier == TransferId::IMPORTED && !is_shared(*file) {
            state.gate.change_standing(*file, |row| row.has_unknown_deliveries = true);
        }
        state.gate.join(*file, *earlier);
    }
}

/// Records whether a route has asked for a guest's file.
pub(crate) fn note_guest_file(state: &mut State, upload: &Transfer) {
    if crate::links::is_unrouted_guest_file(state, upload) && has_gate(state) {
        state.gate.change_standing(upload.id, |row| {
            row.is_unasked = true;
            row.add_contents([upload.blob]);
        });
    }
}

/// One of the run's files that a person has rejected and resubmitted since a guard last judged it.
pub(crate) fn reopened_file(state: &State, event: &EventRecord) -> Option<TransferId> {
    let files = transfers::carried_by_all(state, event.id, &state.runs.work_files(event));
    files.into_iter().find(|file| state.gate.standings.get(file).is_some_and(|row| row.is_reopened))
}

/// Lifts the bar of a file, as far as the checks of its new run allow.
pub(crate) fn note_resubmission(state: &mut State, file: TransferId, route: &Route) {
    let Some(upload) = state.transfer(file).filter(|_| has_gate(state)).cloned() else { return };
    super::withheld_copies::forget_withheld_copies(state, file);
    if route.steps.iter().any(|step| matches!(step, Step::Action { kind: ActionKind::Publish, .. })) {
        state.gate.change_standing(file, |row| {
            row.received_ms = Some(upload.stored_ms);
            row.add_contents([upload.blob]);
        });
    }
    // A route that only checks does not put the file back for its schedule.
    let is_gone = !runs::is_in_folder(state, &upload.account, &upload.path, upload.blob);
    let only_checks = route.has_guard() && passing_steps(&route.steps).next().is_none();
    let may_have_left = state.gate.has_records(file)
        || (!state.gate.is_guarded(file) && !transfers::deliveries_of(state, &upload).is_empty());
    if is_gone
        && only_checks
        && !may_have_left
        && !route.has_work_area()
        && crate::routes::wait_for_run(state, &upload.account, &upload.path).is_some()
    {
        let mark = if is_in_doubt(state, file) { Undelivered::GoneInDoubt } else { Undelivered::Gone };
        transfers::change_mark(state, file, transfers::MarkChange::Set(mark));
    }
    if state.gate.is_unrouted_guest_file(file) && !crate::links::is_unrouted_guest_file(state, &upload) {
        state.gate.change_standing(file, |row| row.is_unasked = false);
    }
    if state.gate.bar_of(file) == Some(Bar::Rejected) && route.has_guard() {
        state.gate.change_standing(file, |row| row.is_reopened = true);
    }
    if state.gate.standings.get(&file).is_some_and(|row| row.bar.is_some()) {
        state.gate.change_standing(file, |row| row.bar = checks_of(route).map(|checks| Bar::Unchecked { checks }));
    }
}

/// Bars a file that a partner has put within the reach of a guarded route without starting it.
pub(crate) fn note_unchecked_name(gate: &mut Gate, file: &FileRecord, route: &Route) {
    if route.has_guard() && !gate.is_guarded(file.transfer) && !is_shared(file.transfer) {
        gate.change_standing(file.transfer, |row| {
            row.bar = row.bar.or(checks_of(route).map(|checks| Bar::Unchecked { checks }));
            row.add_contents([file.blob]);
        });
    }
}

/// Records that a guarded file with unfinished work was deleted from its sender's folder, unless `path` is only a spare name.
pub(crate) fn withdraw_file(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) {
    let is_kept = |name: &FilePath| name != path && runs::is_in_folder(state, account, name, file.blob);
    let is_spare =
        state.queue.events_of_contents(file.blob).filter_map(EventRecord::file).any(|own| is_kept(&own.path));
    let is_taken = settle_by_download(state, account, path, file);
    if !is_taken && !is_spare && !crate::parameters::temporary_names(state).contain(path.file_name()) {
        note_lost_name(state, account, path, file);
        withdraw(state, account, path, file);
    }
}

/// Marks a guarded file that loses the name under which a schedule was going to find it. A selection under another name ends the mark.
pub(crate) fn note_lost_name(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) {
    if settle_by_download(state, account, path, file) {
        return;
    }
    super::packed::note_lost_archive(state, account, path, file);
    for packed in super::packed_records(state, file) {
        if !super::has_waiting_part(state, packed.transfer) {
            crate::reconciliation::note_lost_name(state, account, &packed);
        }
    }
    let is_part = note_lost_part(state, account, path, file);
    if !super::has_waiting_part(state, file.transfer) {
        crate::reconciliation::note_lost_name(state, account, file);
    }
    let lost = [(path.clone(), file)];
    crate::reconciliation::note_lost_places(state, account, &lost);
    if !is_part {
        mark_if_awaited(state, account, &lost, &Undelivered::Gone);
    }
}

/// Whether a guarded file is unfinished, and may have been delivered without a record.
pub(super) fn is_in_doubt(state: &State, file: TransferId) -> bool {
    let open = state.gate.standings.get(&file).filter(|row| row.is_guarded && !row.is_processed);
    open.is_some_and(|row| (row.has_left && row.has_unknown_deliveries) || is_unaccounted(state, file))
        && state.formats().has(Feature::SafeRecovery)
}

/// Whether only a doubt suggests that a guarded file has left.
pub(crate) fn is_only_doubted(state: &State, file: TransferId) -> bool {
    is_in_doubt(state, file) && !state.gate.has_records(file) && state.gate.flights_of_file(file).next().is_none()
}

/// Whether the file lies in a shared folder, and no other account could read it yet.
fn awaits_readers(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    let repeats_processed =
        |run: &EventRecord| state.runs.run_notes(run.id).is_some_and(|notes| notes.repeats_processed);
    state.formats().has(Feature::BalancedDays)
        && state.share_around(account, path).is_some()
        && is_withheld_from_others(state, file, None)
        && !state.queue.events_of_contents(file.blob).any(repeats_processed)
}

/// Whether a schedule is yet to share the file. One that only may share it has decided once the file is no longer open.
fn awaits_sharing(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    awaited_sharing(state, account, file, std::slice::from_ref(path), None)
        .is_some_and(|one| one == ShareOutlook::Certain || state.transfer(file).is_some_and(Transfer::is_owed))
}

/// Marks a member's file that loses the name under which a run of the shared folder's owner was going to find it.
pub(super) fn mark_if_uncollected(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) {
    let owner = state.owner_of(account, path.as_str());
    let only_checks = |run: &EventRecord| passing_steps(&run.route.steps).next().is_none();
    // The owner has claimed the file by a rename, and this is its last name.
    let is_claimed = || {
        owner == *account
            && super::has_entered_share(state, file.transfer)
            && !super::has_gone_beyond_shares(state, file.transfer)
            && crate::reconciliation::has_one_reference(state, file.blob)
    };
    let is_lost = (owner != *account || is_left_to_owner(state, account, path, file.transfer))
        && file.length > 0
        && (awaits_owner(state, account, path, file.transfer) || is_claimed())
        && !state.gate.is_refused(file.transfer)
        && state.queue.events_of_contents(file.blob).all(only_checks)
        && runs::contents_selected_by_others(state, &owner).all(|blob| blob != file.blob);
    if is_lost {
        crate::reconciliation::note_uncollected(state, &owner, file.transfer);
        let mark = if is_in_doubt(state, file.transfer) { Undelivered::GoneInDoubt } else { Undelivered::Gone };
        transfers::change_mark(state, file.transfer, transfers::MarkChange::Set(mark));
    }
}

/// Marks those files that are guarded, and that only a later selection or download under these paths would have delivered.
pub(super) fn mark_if_awaited(
    state: &mut State,
    account: &AccountName,
    files: &[(FilePath, &FileRecord)],
    mark: &Undelivered,
) {
    if *mark == Undelivered::Gone && !state.partners.groups().is_empty() {
        files.iter().for_each(|(path, file)| mark_if_uncollected(state, account, path, file));
    }
    let is_awaited = |(path, file): &&(FilePath, &FileRecord)| {
        let runs = || state.queue.events_of_contents(file.blob).filter(|event| event.account == *account);
        let is_guarded = state.gate.is_unsent(file.transfer)
            || (matches!(mark, Undelivered::Gone | Undelivered::ContinuedBy(_)) && is_in_doubt(state, file.transfer))
            || runs().any(|event| event.route.has_guard());
        is_guarded
            && !state.gate.has_records(file.transfer)
            && file.length > 0
            && !state.gate.is_refused(file.transfer)
            && runs().all(|event| passing_steps(&event.route.steps).next().is_none())
            && (crate::routes::wait_for_run(state, account, path).is_some()
                || super::awaits_staging(state, account, path, file.transfer)
                || awaits_sharing(state, account, path, file.transfer)
                || awaits_readers(state, account, path, file))
    };
    let mut awaited: BTreeSet<_> =
        files.iter().filter(is_awaited).map(|(_, file)| (file.blob, file.transfer)).collect();
    if awaited.is_empty() || !has_gate(state) {
        return;
    }
    let owners = files.iter().map(|(path, _)| state.owner_of(account, path.as_str()));
    let accounts: BTreeSet<_> = owners.chain([account.clone()]).collect();
    let blobs: BTreeSet<_> = awaited.iter().map(|(blob, _)| *blob).collect();
    let selected = accounts.iter().flat_map(|one| runs::contents_selected_by_others(state, one));
    let selected: BTreeSet<_> = selected.filter(|blob| blobs.contains(blob)).collect();
    awaited.retain(|(blob, _)| !selected.contains(blob));
    for (_, file) in awaited {
        let mark = match mark {
            Undelivered::Gone if is_in_doubt(state, file) => Undelivered::GoneInDoubt,
            _ => mark.clone(),
        };
        transfers::change_mark(state, file, transfers::MarkChange::Set(mark));
    }
}

/// Whether the account's own file was stopped before a guard could judge it. A resubmit would take it from the archive.
fn is_stopped_before_guard(state: &State, account: &AccountName, file: &FileRecord) -> bool {
    state.gate.standings.get(&file.identity()).is_some_and(|row| !row.is_guarded && row.bar.is_some())
        && state.transfer(file.transfer).is_none_or(|row| row.account == *account)
        && all_routes_of(state, account).any(Route::has_guard)
}

/// `path` is that of the file, or of a folder above it.
fn withdraw(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) {
    // The guard of a shared folder's owner records the owner as the sender of a member's upload.
    let is_sender = |sender: &AccountName| {
        sender == account
            || (*sender == state.owner_of(account, path.as_str())
                && crate::reconciliation::uploader_of(state, file.transfer)
                    .map_or_else(|| state.gate.is_unsent(file.identity()), |uploader| uploader == account))
    };
    let standing = state.gate.standings.get(&file.identity()).filter(|row| row.sender.as_ref().is_some_and(is_sender));
    let is_open = standing.is_some_and(|row| !row.is_processed || row.consents.iter().any(|one| !one.is_listing()))
        || is_stopped_before_guard(state, account, file);
    let will_be_guarded = |event: &EventRecord| event.account == *account && event.route.has_guard();
    if (is_open || state.queue.events_of_contents(file.blob).any(will_be_guarded)) && has_gate(state) {
        state.gate.change_standing(file.identity(), |row| {
            row.is_withdrawn = true;
            row.add_contents([file.blob]);
        });
    }
}

/// Like [`withdraw_file`], for each file below a folder. A folder that is too large for that stays while guarded work may be open.
pub(crate) fn withdraw_folder(
    state: &mut State,
    account: &AccountName,
    path: &FilePath,
    folder: &Folder,
) -> Result<(), Rejection> {
    if !has_gate(state) {
        return Ok(());
    }
    if folder.usage().files + folder.usage().folders <= state.limits.run_files as u64 {
        let is_in_share = state.share_around(account, path).is_some();
        let mut files = Vec::new();
        for (below, file) in Walk::of(folder).files() {
            let awaits_checks = || {
                state.formats().has(Feature::BalancedDays) && state.queue.events_of_contents(file.blob).next().is_some()
            };
            let is_watched = is_in_share || state.gate.standings.contains(&file.transfer) || awaits_checks();
            let name = is_watched.then(|| FilePath::parse(&format!("{path}/{below}")).ok()).flatten();
            if name.as_ref().is_some_and(|name| settle_by_download(state, account, name, file)) {
                continue;
            }
            withdraw(state, account, path, file);
            files.extend(name.map(|name| (name, file)));
        }
        files.iter().for_each(|(name, file)| super::packed::note_lost_archive(state, account, name, file));
        note_lost_parts(state, account, &mut files);
        crate::reconciliation::note_lost_places(state, account, &files);
        mark_if_awaited(state, account, &files, &Undelivered::Gone);
        return Ok(());
    }
    super::check_large_folder(state, account, path, folder)?;
    let has_events = |route: &Route| {
        let lane = state.queue.lane(&route.lane.clone().unwrap_or_else(|| LaneName::of(account)));
        lane.is_some_and(|(lane, _)| state.queue.lane_counts(lane).all() > 0)
    };
    if all_routes_of(state, account).any(Route::has_guard) && all_routes_of(state, account).any(has_events) {
        return Err(FolderNotEmpty { folder: path.clone() }.into());
    }
    Ok(())
}

/// See [`holds::is_withheld`].
pub(crate) fn is_withheld(state: &State, file: TransferId, route: Option<&Route>) -> bool {
    let Some(row) = state.gate.standings.get(&file).filter(|_| !is_shared(file)) else { return false };
    let is_barred = match row.bar {
        Some(Bar::Unchecked { checks }) => route.and_then(checks_of) != Some(checks),
        bar => bar.is_some(),
    };
    let is_growing = row.next_block_due_ms.is_some_and(|due_ms| due_ms > state.clock_ms());
    let only_cleans_up = |route: &Route| !route.has_guard() && passing_steps(&route.steps).next().is_none();
    is_growing || row.holders(state).next().is_some() || (is_barred && !route.is_some_and(only_cleans_up))
}

/// Whether only its sender may read a file in a shared folder: the file is held or barred, or its run has checks ahead.
pub fn is_withheld_from(state: &State, reader: &AccountName, file: &FileRecord) -> bool {
    is_withheld_from_others(state, file, Some(reader))
}

/// `None` stands for any account but the sender.
pub(super) fn is_withheld_from_others(state: &State, file: &FileRecord, reader: Option<&AccountName>) -> bool {
    if is_shared(file.identity()) || !has_gate(state) {
        return false;
    }
    let standing = state.gate.standings.get(&file.identity());
    let has_checks_ahead = |run: &&EventRecord| {
        let is_own = run.file().is_some_and(|own| own.transfer == file.transfer);
        let steps = run.route.steps.iter().take_while(|step| **step != Step::OnFailure);
        is_own && steps.skip(state.runs.open_step(run) as usize).any(Step::is_check)
    };
    let holder = standing.and_then(|row| row.holders(state).next());
    let run = holder.or_else(|| state.queue.events_of_contents(file.blob).find(has_checks_ahead));
    let is_unjudged = super::shares::is_shared_unjudged(&state.gate, file.identity());
    if run.is_none() && !is_unjudged && standing.is_none_or(|row| row.bar.is_none()) {
        return false;
    }
    let uploader = state.transfer(file.transfer).map(|row| &row.account);
    let sender = standing.and_then(|row| row.sender.as_ref()).or(uploader).or(run.map(|run| &run.account));
    reader.is_none() || sender != reader
}
