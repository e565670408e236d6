//! `publish as_members`: each file of an archive arrives like an upload of the archive's sender, and so gets a verdict of its own.
//!
//! The archive's transfer lists its members. A run that starts again unpacks the files again, but begins no second transfer for them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::deliveries::{DeliveryState, report_deliveries};
use super::publishing::{PublishedFile, provenance_of, transfer_of_receiver};
use super::run::WorkFile;
use super::work_area_changes::remember_publication;
use super::work_files::{Naming, check_run_files, choose_name};
use crate::files::{self, Arrival, FileRecord, Routing, WayIn};
use crate::ids::TransferId;
use crate::names::FilePath;
use crate::outcome::Rejection;
use crate::queue::{EventRecord, FileSubject};
use crate::routes::{ActionKind, Step};
use crate::state::State;
use crate::transfers::Transfer;
use crate::{Feature, NotRouted, partners};

const CHANGED_MEMBERS: &str = "an earlier run has made other files of this archive, and this one may repeat one of them: \
    discard this run, and resubmit the members or upload the missing files separately";

/// The links between an archive and its members. A nested archive is both.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ArchiveLinks {
    /// The transfer's provenance names its archive.
    is_member: bool,
    members: Vec<(TransferId, MemberKey)>,
}

/// The identity of a file within its archive. Names and positions would change with the route's steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct MemberKey {
    /// The beginning of the SHA-256.
    digest: [u8; 8],
    /// Counts the files with this digest, from 1.
    occurrence: u32,
}

impl Step {
    /// Whether the step is a `publish` with `as_members`.
    pub fn makes_members(&self) -> bool {
        let Self::Action { kind: ActionKind::Publish, settings } = self else { return false };
        serde_json::from_str::<serde_json::Value>(settings).is_ok_and(|settings| settings["as_members"] == true)
    }
}

impl Transfer {
    pub(crate) fn archive_links(&self) -> Option<&ArchiveLinks> {
        self.arrival.archive_links.get()
    }

    /// The transfer of the archive in which the file has come.
    pub fn member_of(&self) -> Option<TransferId> {
        self.source().filter(|_| self.archive_links().is_some_and(|links| links.is_member))
    }

    /// The transfers of this archive's files, oldest first.
    pub fn members(&self) -> impl ExactSizeIterator<Item = TransferId> {
        let members = self.archive_links().map(|links| links.members.as_slice()).unwrap_or_default();
        members.iter().map(|(id, _)| *id)
    }

    /// Adds the members that only the old site has made, so that no later run makes them again.
    pub(crate) fn add_late_members(&mut self, old: &Self) {
        let Some(late) = old.archive_links() else { return };
        self.arrival.change(|notes| {
            notes.archive_links.change(|links| {
                links.members.extend_from_slice(&late.members);
                links.members.sort_unstable();
                links.members.dedup();
            });
        });
    }

    /// For a member, the time at which its outermost archive was stored.
    pub fn archive_arrival_ms(&self) -> Option<u64> {
        self.member_of().map(|_| self.started_ms)
    }
}

fn keys_of(files: &[WorkFile]) -> Vec<MemberKey> {
    let mut counts: BTreeMap<[u8; 8], u32> = BTreeMap::new();
    let mut keys = Vec::new();
    for one in files {
        let digest: [u8; 8] = one.file.sha256.0.first_chunk().copied().unwrap_or_default();
        let count = counts.entry(digest).or_default();
        *count += 1;
        keys.push(MemberKey { digest, occurrence: *count });
    }
    keys
}

/// Begins a transfer for each of these files that has none yet. Returns whether the last file of the run has got one now.
pub(super) fn hand_over(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    wanted: &[PublishedFile],
    naming: &mut Naming,
) -> Result<bool, Rejection> {
    let own = event.file().filter(|_| state.formats().has(Feature::BalancedDays));
    let archive = own.ok_or(Rejection::ConditionFailed)?.transfer;
    partners::check_same_account(state, &event.account, event.created_ms)?;

    let files = state.runs.work_files(event);
    let keys = keys_of(&files);
    let known = state.runs.deliveries(event.id, step);
    let mut links = state.transfer(archive).and_then(Transfer::archive_links).cloned().unwrap_or_default();
    let mut taken: BTreeSet<MemberKey> = links.members.iter().map(|(_, key)| *key).collect();
    let recognises_members = keys.iter().filter(|key| taken.contains(*key)).count() == taken.len();
    let mut placed = Vec::new();
    let mut finished = Vec::new();
    for one in wanted.iter().filter(|one| known.state_of(one.position) != DeliveryState::Delivered) {
        let source = files.get(one.position as usize).ok_or(Rejection::ConditionFailed)?;
        let key = keys[one.position as usize];
        if taken.insert(key) {
            if !recognises_members {
                return Err(NotRouted { path: one.path.clone(), reason: CHANGED_MEMBERS.to_owned() }.into());
            }
            let file = FileSubject { path: one.path.clone(), transfer: archive, ..source.file };
            let member = begin_member(state, event, file, naming)?;
            links.members.push((member.file.transfer, key));
            placed.push((source.clone(), member));
        }
        finished.push((one.position, DeliveryState::Delivered));
    }
    check_run_files(state, links.members.len())?;

    state.archive.note_members(archive, &links);
    state.transfers.change(archive, |row| row.arrival.change(|notes| notes.archive_links.change(|old| *old = links)));
    remember_publication(state, event, &placed);
    report_deliveries(state, event, step, &finished)?;
    Ok(!placed.is_empty() && finished.iter().any(|(position, _)| *position as usize + 1 == files.len()))
}

/// `file` has the wanted path and the archive's transfer. The result has the path and the transfer that the member has got.
fn begin_member(
    state: &mut State,
    event: &EventRecord,
    file: FileSubject,
    naming: &mut Naming,
) -> Result<WorkFile, Rejection> {
    let account = &event.account;
    let sent_as = file.path.clone();
    let mut one = WorkFile { account: account.clone(), file };
    let mut record = choose_name(state, &mut one, None, false, naming)?;
    state.header.last_transfer += 1;
    record.transfer = TransferId(state.header.last_transfer);
    let mut row = Box::new(transfer_of_member(state, event, &one, &record, &sent_as));

    let input = row.route_input();
    let plan = files::plan_route(state, account, &input, None, true)?;
    if plan.route().is_none_or(|route| route.version == event.route.version) {
        let reason = "a file of an archive needs another route than the archive: add one, and retry".to_owned();
        return Err(NotRouted { path: sent_as, reason }.into());
    }
    files::check_plan(state, &plan)?;
    let provenance = provenance_of(state, event, one.file.transfer, account, &input)?;
    row.arrival.change(|notes| notes.provenance = Some(provenance.into()));

    one.file.transfer = record.transfer;
    let now_ms = record.arrived_ms;
    let arrival = Arrival { sent_as: &sent_as, ..Arrival::new(WayIn::Step, account, &one.file.path, record, now_ms) };
    let started = files::arrive(state, &arrival, Routing::NewTransfer { row, plan, not_before_ms: None });

    // A cut-off that has passed has held the archive, and a person has released it.
    let ahead: Vec<u64> = state.runs.cut_offs_ms(event.id).iter().copied().filter(|at_ms| *at_ms > now_ms).collect();
    if let Some(started) = started.filter(|_| !ahead.is_empty()) {
        state.runs.change_notes(started, |notes| notes.cut_offs_ms.change(|all| *all = ahead));
    }
    Ok(one)
}

fn transfer_of_member(
    state: &State,
    event: &EventRecord,
    one: &WorkFile,
    record: &FileRecord,
    sent_as: &FilePath,
) -> Transfer {
    let mut row = transfer_of_receiver(state, event, one, record);
    row.arrival.change(|notes| {
        notes.sent_as = (one.file.path != *sent_as).then(|| sent_as.clone());
        notes.archive_links.change(|links| links.is_member = true);
    });
    // The file of a route's test may have no row.
    if let Some(archive) = state.transfer(one.file.transfer) {
        row.protocol = archive.protocol;
        row.remote.clone_from(&archive.remote);
        row.started_ms = archive.archive_arrival_ms().unwrap_or(archive.stored_ms);
        row.arrival.change(|notes| notes.login = archive.login().cloned());
    }
    row
}
