//! Twins in shared folders. A download passes no gate and leaves no record, so the guard itself holds the second file.

use std::collections::{BTreeMap, BTreeSet};

use super::Gate;
use super::consent::note_objections;
use super::copies::RunEnd;
use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::portion::Portion;
use super::ruling::Judge;
use super::sender_entries::SenderEntry;
use super::standing::is_shared;
use crate::files::{FileRecord, Folder, OwnedPath, Walk, WayIn};
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::partners::Right;
use crate::queue::EventRecord;
use crate::routes::{Route, ShareOutlook, all_routes_of};
use crate::state::State;
use crate::{Rejection, SharedAgain, recovery};

/// The families and members that one decision reads.
pub(super) const EXAMINED_MAX: usize = 10_000;

/// The present folder of a file proves nothing, because its sender or a step can move it into a share.
pub(super) fn can_share(state: &State, account: &AccountName) -> bool {
    crate::files::shares_folder(state, account)
        || state.settings_of(account).shared_folders().any(|share| share.rights.contains(&Right::Write))
}

/// Like [`can_share`], for steps, which need no right to write.
pub(super) fn has_share(state: &State, account: &AccountName) -> bool {
    crate::files::shares_folder(state, account) || state.settings_of(account).shared_folders().next().is_some()
}

/// Whether a run has put the file into a shared folder, and has not reached its guard.
pub(super) fn is_shared_unjudged(gate: &Gate, file: TransferId) -> bool {
    !gate.is_guarded(file)
        && gate.records_of(file).any(|(key, record)| {
            matches!(key.recipient, Recipient::SharedFolder(_)) && record.end != Some(RunEnd::Completed)
        })
}

/// A twin or a beginning of the event's upload that another account may have downloaded.
pub(crate) fn collectable_twin(state: &State, event: &EventRecord) -> Option<TransferId> {
    let gate = &state.gate;
    let file = event.file().filter(|_| crate::legacy::has_gate(state))?.transfer;
    let standing = gate.standings.get(&file)?;
    // The early blocks of an upload were withheld, because their guard was still ahead.
    let was_readable = |other: &TransferId| {
        gate.standings.get(other).is_none_or(|row| row.is_guarded || row.next_block_due_ms.is_none())
    };
    let family = standing.families.iter().flat_map(|first| [*first].into_iter().chain(gate.members(*first)));
    let mut others = family.take(EXAMINED_MAX).chain(standing.continues).filter(|other| *other != file);
    others.find(was_readable).filter(|_| can_share(state, &event.account))
}

/// A twin of these held files that another account may have downloaded by now, and that no release of theirs has covered. A release
/// can make a file readable without any further step, so the gate would not see the repetition.
pub(super) fn readable_twin(state: &State, account: &AccountName, files: &[TransferId]) -> Option<TransferId> {
    let gate = &state.gate;
    if !state.formats().has(crate::Feature::BalancedDays) || !can_share(state, account) {
        return None;
    }
    let mut known = BTreeSet::from_iter(files.iter().copied());
    let mut families = BTreeSet::new();
    for file in files.iter().copied().filter(|file| gate.is_guarded(*file)) {
        families.extend(gate.families_of(file));
        for consent in gate.standings.get(&file).into_iter().flat_map(|row| &row.consents) {
            if let Objection::Continues { file: twin } = consent {
                known.insert(*twin);
            }
        }
    }

    // Only a later twin was certainly held by its guard. An earlier one may have been readable before it was held or barred.
    let newest = files.iter().max()?;
    let was_readable = |other: &TransferId| {
        gate.standings.get(other).is_some_and(|row| {
            let is_stopped = gate.is_refused(*other) || row.holders(state).next().is_some();
            row.is_guarded && (other < newest || !is_stopped || row.released_run.is_some())
        })
    };
    let members = families.into_iter().flat_map(|first| [first].into_iter().chain(gate.members(first)));
    let mut others = members.filter(|other| !known.contains(other));
    // A twin beyond the limit counts as readable.
    others.by_ref().take(EXAMINED_MAX).find(was_readable).or_else(|| others.next())
}

/// The doubts of a recovery about an upload in a shared folder, which its guard would make readable without passing the gate.
fn doubts_in_share(state: &State, event: &EventRecord) -> Vec<Objection> {
    let Some(own) = event.file().filter(|_| state.formats().has(crate::Feature::BalancedDays)) else {
        return Vec::new();
    };
    let file = own.transfer;
    let standing = state.gate.standings.get(&file).filter(|_| state.share_around(&event.account, &own.path).is_some());
    let Some(standing) = standing else { return Vec::new() };

    let mut doubts = Vec::from_iter(state.gate.unmatched_late_twin(file).map(|file| Objection::LateTwin { file }));
    if let Some(period) = recovery::lost_period(state).filter(|period| period.had_file(file)) {
        doubts.push(Objection::LostPeriod { until_ms: period.continued_ms });
    } else if let Some(doubt) = recovery::lost_memory_of(state, &event.account)
        && standing.was_compared_with(doubt.continued_ms)
    {
        doubts.push(Objection::LostMemory { from_ms: doubt.left_ms, until_ms: doubt.continued_ms });
    }
    // The old site's log may end too early, or another cluster may have restored the same late file.
    if standing.has_unknown_deliveries && state.transfer(file).is_some_and(|row| row.is_restored_after(0)) {
        doubts.push(Objection::UnknownCopy { file });
    }
    doubts
}

/// Why a guard must hold an upload in a shared folder after a recovery.
pub(crate) fn doubt_in_share(state: &State, event: &EventRecord) -> Option<&'static str> {
    let reason = "after a recovery, another account may already have taken this file or a twin from the shared folder: ask its readers";
    (!doubts_in_share(state, event).is_empty()).then_some(reason)
}

/// Makes the hold for [`doubt_in_share`] one that no bulk release ends.
pub(crate) fn note_doubt_in_share(state: &mut State, event: &EventRecord, twin: Option<TransferId>) {
    let Some(file) = event.file().map(|own| own.transfer) else { return };
    let objections = doubts_in_share(state, event).into_iter().chain(twin.map(|file| Objection::Continues { file }));
    note_objections(&mut state.gate, event.id, objections.map(|one| (one, file)));
}

/// Refuses a second name under which readers could take a guarded file again. A mere rename is harmless until somebody has downloaded the
/// file, and readers may rename what they have taken.
pub(crate) fn check_name_in_share(
    state: &State,
    way: WayIn,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) -> Result<(), Rejection> {
    let standing = state.gate.standings.get(&file.identity()).filter(|row| row.is_guarded);
    let is_sender = standing.is_some_and(|row| {
        state.transfer(file.transfer).map_or(row.sender.as_ref(), |upload| Some(&upload.account)) == Some(account)
    });
    // The former server has delivered an imported file.
    let is_old_payment = || file.is_imported() && guarded_routes(state, account).next().is_some();
    let awaits_guard = || state.queue.events_of_contents(file.blob).any(|run| run.route.has_guard());
    let is_second_copy = || way == WayIn::Copy && (is_sender || is_old_payment() || awaits_guard());
    let is_repetition = ((is_sender && file.fetched_ms.is_some()) || is_second_copy())
        && [from, to].iter().all(|path| state.share_around(account, path).is_some())
        && state.formats().has(crate::Feature::BalancedDays);
    let may_repeat = |one: &FileRecord| {
        SenderEntry::of(state, account, from, to, one).is_some_and(|entry| entry.may_repeat(state, way))
    };
    let is_repetition = is_repetition
        || super::packed_records(state, file).iter().chain([file]).any(may_repeat)
        || (way == WayIn::Copy && is_unnamed_payment(state, account, from));
    if is_repetition {
        Err(SharedAgain { path: from.clone() }.into())
    } else if is_beyond_record(state, account, from, to, file.transfer) {
        Err(crate::TooOldToFollow { path: from.clone() }.into())
    } else {
        Ok(())
    }
}

/// Whether a member would leave a file to the folder's owner, although no row could show the member what becomes of it.
fn is_beyond_record(state: &State, account: &AccountName, from: &FilePath, to: &FilePath, file: TransferId) -> bool {
    state.transfer(file).is_none() && begins_to_await_owner(state, account, from, to, file)
}

/// Whether the new name brings a file that was at rest within the reach of another account's run, in a cluster that asks when in doubt.
fn begins_to_await_owner(
    state: &State,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: TransferId,
) -> bool {
    state.parameters.asks_when_in_doubt()
        && super::awaits_other_owner(state, account, to, file)
        && !super::awaits_other_owner(state, account, from, file)
        && (state.share_around(account, from).is_none() || !has_entered_share(state, file))
}

/// Whether the path is a temporary name in a share, which would become readable as soon as a copy has passed a guard.
fn is_unnamed_payment(state: &State, account: &AccountName, path: &FilePath) -> bool {
    let has_guard = |account: &AccountName| guarded_routes(state, account).next().is_some();
    state.formats().has(crate::Feature::BalancedDays)
        && crate::parameters::temporary_names(state).contain(path.file_name())
        && state.share_around(account, path).is_some_and(|share| has_guard(account) || has_guard(&share.owner))
}

/// Like [`check_name_in_share`], for a folder with more files than one command can examine.
pub(crate) fn check_large_folder_in_share(
    state: &State,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    folder: &Folder,
) -> Result<(), Rejection> {
    let is_left_to_owner = |(rest, file): (String, &FileRecord)| {
        let [from, to] = [from, to].map(|top| FilePath::parse(&format!("{top}/{rest}")).ok());
        from.zip(to).is_some_and(|(from, to)| begins_to_await_owner(state, account, &from, &to, file.transfer))
    };
    let mut files = Walk::of(folder).files().take(state.limits.run_files);
    if state.share_around(account, to).is_some() && files.any(is_left_to_owner) {
        return Err(crate::TooManyWaitingFiles { folder: from.clone() }.into());
    }

    let may_repeat = guarded_routes(state, account).next().is_some()
        && state.share_around(account, to).is_some()
        && state.formats().has(crate::Feature::BalancedDays);
    if may_repeat { Err(SharedAgain { path: from.clone() }.into()) } else { Ok(()) }
}

/// Makes the guard's hold one that no bulk release ends.
pub(crate) fn note_collectable_twin(gate: &mut Gate, event: &EventRecord, twin: TransferId) {
    let objection = event.file().map(|own| (Objection::Continues { file: twin }, own.transfer));
    note_objections(gate, event.id, objection.into_iter());
}

/// Like [`note_collectable_twin`], for a resubmitted file, which is its own twin.
pub(crate) fn note_collectable_repetition(
    state: &mut State,
    event: &EventRecord,
    twins: &BTreeSet<(TransferId, TransferId)>,
) {
    let Some(file) = event.file().map(|own| own.transfer) else { return };
    if twins.contains(&(file, file)) && crate::legacy::has_gate(state) && can_share(state, &event.account) {
        note_collectable_twin(&mut state.gate, event, file);
    }
}

/// Whether the reader must wait for a guard: that of a run which is going to select the file at this path of `owner`, or any guard
/// while the file has a temporary name.
pub(crate) fn awaits_guard(
    state: &State,
    reader: &AccountName,
    owner: &AccountName,
    path: &str,
    file: &FileRecord,
) -> bool {
    if is_shared(file.identity()) || state.gate.is_guarded(file.identity()) {
        return false;
    }
    let sender = state.transfer(file.transfer).map_or(owner, |row| &row.account);
    if sender == reader || guarded_routes(state, owner).chain(guarded_routes(state, sender)).next().is_none() {
        return false;
    }
    let Ok(path) = FilePath::parse(path) else { return false };
    let awaits_name = !file.is_imported() && crate::parameters::temporary_names(state).contain(path.file_name());
    awaits_name || guarded_routes(state, owner).any(|route| route.selects_for_guard(&path, file.is_imported()))
}

/// Whether a run of the account is going to take the file to its first guard.
pub(crate) fn awaits_own_guard(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    !is_shared(file)
        && !state.gate.is_guarded(file)
        && guarded_routes(state, account).any(|route| route.selects_for_guard(path, false))
}

fn guarded_routes<'a>(state: &'a State, account: &'a AccountName) -> impl Iterator<Item = &'a Route> {
    all_routes_of(state, account).filter(|route| route.has_guard() && !crate::routes::rests(state, account, route))
}

/// See [`Recipient::SharedFolder`].
pub(super) fn digest_of_share(owner: &AccountName, folder: &str) -> u64 {
    super::short_digest_of(&format!("{owner}/{folder}"))
}

/// Whether one recipient is a shared folder, and the other its owner or a member. An account is one destination with all its folders.
pub(super) fn is_other_way(state: &State, one: &Recipient, other: &Recipient) -> bool {
    let ((Recipient::Account(account), Recipient::SharedFolder(digest))
    | (Recipient::SharedFolder(digest), Recipient::Account(account))) = (one, other)
    else {
        return false;
    };
    shares_of(state, account).contains(digest)
}

/// Whether the recipients are two accounts that see the same shared folder, or two shared folders of which one lies in the other.
fn have_common_share(state: &State, one: &Recipient, other: &Recipient) -> bool {
    match (one, other) {
        _ if one == other => false,
        (Recipient::Account(one), Recipient::Account(other)) => {
            !shares_of(state, one).is_disjoint(&shares_of(state, other))
        }
        (Recipient::SharedFolder(one), Recipient::SharedFolder(other)) => are_nested(state, *one, *other),
        _ => false,
    }
}

/// Whether one of the shared folders with these digests lies in the other.
pub(super) fn are_nested(state: &State, one: u64, other: u64) -> bool {
    let both = share_with_digest(state, one).zip(share_with_digest(state, other));
    both.is_some_and(|(one, other)| one.is_within(&other) || other.is_within(&one))
}

pub(super) fn share_with_digest(state: &State, digest: u64) -> Option<OwnedPath<'_>> {
    let mut shares = state.partners.groups().values().flat_map(|row| state.settings_of_group(row).own_shared_folders());
    let share = shares.find(|share| digest_of_share(&share.owner, share.folder.as_str()) == digest)?;
    Some(OwnedPath { owner: share.owner.clone(), path: share.folder.as_str().into() })
}

/// The digests of the shared folders that the account owns or sees.
fn shares_of(state: &State, account: &str) -> BTreeSet<u64> {
    let Ok(account) = AccountName::parse(account) else { return BTreeSet::new() };
    let shares = state.settings_of(&account).shared_folders().chain(state.shares_owned_by(&account));
    shares.map(|share| digest_of_share(&share.owner, share.folder.as_str())).collect()
}

/// The twin, or the guarded file itself, that has reached the recipient [the other way](is_other_way) in an earlier run.
pub(super) fn copy_by_other_way(
    state: &State,
    event: &EventRecord,
    file: TransferId,
    recipient: &Recipient,
) -> Option<TransferId> {
    let gate = &state.gate;
    let has_ways = matches!(recipient, Recipient::Account(_) | Recipient::SharedFolder(_));
    if !has_ways || state.partners.groups().is_empty() || !gate.is_guarded(file) {
        return None;
    }
    let twins = gate.twins_of(file).into_iter().filter(|twin| !gate.are_lookalikes(file, *twin));
    twins.chain([file]).find(|other| {
        gate.records_of(*other).any(|(key, record)| {
            let is_nested = *other != file
                && matches!(recipient, Recipient::SharedFolder(_))
                && have_common_share(state, &key.recipient, recipient);
            (is_nested || is_other_way(state, &key.recipient, recipient)) && record.times_before(event.run_id()) > 0
        })
    })
}

pub(crate) fn has_entered_share(state: &State, file: TransferId) -> bool {
    state.gate.records_of(file).any(|(key, _)| matches!(key.recipient, Recipient::SharedFolder(_)))
}

pub(crate) fn has_entered_share_in(state: &State, file: TransferId, run: EventId) -> bool {
    let mut records = state.gate.records_of(file);
    records.any(|(key, record)| matches!(key.recipient, Recipient::SharedFolder(_)) && record.run == run)
}

/// Whether the path holds a part of the file that no shared folder has got.
fn is_unshared_part(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    let entry = state.file(account, path).filter(|entry| entry.transfer == file);
    let Some(portions) = entry.and_then(|entry| state.gate.traced_portions(file, entry.blob)) else { return false };
    let mut ranges = portions.iter().flat_map(Portion::overlaps);
    let shares = state.gate.shared_recipients(file);
    ranges
        .all(|range| shares.iter().all(|share| state.gate.records_within(file, share, range.clone()).next().is_none()))
}

/// Whether a schedule is yet to bring the file, which has these names, through the gate of a shared folder. `finished` is the route
/// that has just completed its work on the file. A run of the owner counts too, if the file lies in another account's folder.
pub(crate) fn awaited_sharing(
    state: &State,
    account: &AccountName,
    file: TransferId,
    paths: &[FilePath],
    finished: Option<&Route>,
) -> Option<ShareOutlook> {
    if paths.iter().any(|path| super::awaits_other_owner(state, account, path, file)) {
        return Some(ShareOutlook::Certain);
    }
    if state.partners.groups().is_empty() || crate::routes::is_flow_old(state, account) {
        return None;
    }
    let has_entered = has_entered_share(state, file);
    let paths: Vec<_> =
        paths.iter().filter(|path| !has_entered || is_unshared_part(state, account, path, file)).collect();
    let guarded = all_routes_of(state, account).filter(|route| route.has_guard() || state.gate.is_guarded(file));
    let pending = guarded.filter(|route| finished.is_none_or(|other| other.steps != route.steps));
    let outlook =
        pending.filter_map(|route| paths.iter().filter_map(|path| route.sharing_of(state, account, path)).max()).max();
    // A condition has had its turn with the other parts.
    outlook.filter(|one| !has_entered || *one == ShareOutlook::Certain)
}

impl Judge<'_> {
    /// Counts the copies that have reached the same folder the other way: through an account, or through its share. A file may go to
    /// several members on purpose, so only a twin's copy at another member counts.
    pub(super) fn examine_share_aliases(&mut self, position: u32, file: TransferId, recipient: &Recipient) {
        let passage = self.passage;
        let Passage { state, run, .. } = *passage;
        if state.partners.groups().is_empty() || passage.terms.is_some() {
            return;
        }
        let mut counts: BTreeMap<&Recipient, u32> = BTreeMap::new();
        let mut of_twins = BTreeSet::new();
        for other in state.gate.twins_of(file).into_iter().chain([file]) {
            for (key, record) in state.gate.records_of(other) {
                let times = if other == file { record.times_before(run.id) } else { record.times };
                *counts.entry(&key.recipient).or_default() += times;
                of_twins.extend((other != file).then_some(&key.recipient));
            }
        }
        for (earlier, count) in counts {
            let is_fellow_member = of_twins.contains(earlier) && have_common_share(state, earlier, recipient);
            if count > 0 && (is_fellow_member || is_other_way(state, earlier, recipient)) {
                self.add_objection(position, file, Objection::Copies { recipient: earlier.clone(), count });
            }
        }
    }
}
