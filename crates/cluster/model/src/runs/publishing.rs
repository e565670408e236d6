//! A `publish` step that gives each file of a run to a receiver of its own, and can start the receiver's route.
//!
//! One command names a file, starts its route and marks it as delivered, so a repetition of the step does none of this again.

use serde::{Deserialize, Serialize};

use super::deliveries::{DELIVERIES_MAX, DeliveryState, report_deliveries};
use super::publish_step::came_after;
use super::run::WorkFile;
use super::work_area_changes::remember_publication;
use super::work_files::{Naming, check_run_paths, choose_name, record_of};
use crate::files::{self, Arrival, FileRecord, Provenance, Routing, WayIn};
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath, GroupName};
use crate::outcome::Rejection;
use crate::protocol::Protocol;
use crate::queue::{EventRecord, EventState, FileSubject};
use crate::routes::{self, ActionKind, RouteInput, Step};
use crate::sparse::Sparse;
use crate::state::State;
use crate::transfers::{self, Transfer, TransferState};
use crate::{FormerAccount, PublishLoop, TooManyFiles, TooManyPublications};

/// The number of times that a file can start the route of a receiver. This ends every loop that repeats no route.
const PUBLICATIONS_MAX: usize = 8;

/// One file of a run, and the receiver that the worker has found for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedFile {
    /// The file's position in the run.
    pub position: u32,
    pub account: AccountName,
    /// See [`Account::incarnation`](crate::Account::incarnation).
    pub incarnation: u64,
    pub path: FilePath,
    /// A file of that name is replaced, even if the receiver has not fetched it.
    pub replaces: bool,
}

impl Step {
    /// The group to which a `publish` step limits its receivers.
    pub fn receiver_group(&self) -> Option<GroupName> {
        let Self::Action { kind: ActionKind::Publish, settings } = self else { return None };
        serde_json::from_str::<serde_json::Value>(settings).ok()?["group"].as_str()?.parse().ok()
    }
}

impl<'a> RouteInput<'a> {
    /// A published file, in the form that chooses its receiver's route. The receiver learns nothing about the sender.
    pub fn published(path: &'a FilePath, length: u64, at_ms: u64) -> Self {
        Self { path, length, protocol: Protocol::Publish, remote: "", properties: &None, at_ms }
    }
}

/// The time since which a file has been waiting for its receiver. Neither a later run nor a resubmission renews it.
pub fn waiting_since_ms(state: &State, one: &WorkFile, run_created_ms: u64) -> u64 {
    let file = one.file.transfer;
    let stored_ms = state.gate.received_ms(file).or_else(|| state.transfer(file).map(|row| row.stored_ms));
    let named_ms = record_of(state, one).map(|row| row.arrived_ms);
    stored_ms.into_iter().chain(named_ms).fold(run_created_ms, u64::min)
}

pub(super) fn publish_files(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    files: &[PublishedFile],
    starts_route: bool,
    naming: &mut Naming,
) -> Result<(), Rejection> {
    if files.len() > DELIVERIES_MAX {
        return Err(TooManyFiles { limit: DELIVERIES_MAX as u64 }.into());
    }
    check_run_paths(state, files.iter().map(|file| &file.path))?;
    if event.route.steps.get(step as usize).is_some_and(Step::makes_members) {
        if super::archive_members::hand_over(state, event, step, files, naming)? {
            crate::reconciliation::note_repeated_members(state, event, step);
        }
        return Ok(());
    }
    let known = state.runs.deliveries(event.id, step);
    let mut moved = Vec::new();
    let mut delivered = Vec::new();
    for wanted in files {
        let report = (wanted.position, DeliveryState::Delivered);
        if known.state_of(wanted.position) == DeliveryState::Delivered || delivered.contains(&report) {
            continue;
        }
        let source = file_at(state, event, wanted.position).ok_or(Rejection::ConditionFailed)?;
        let placed = publish_one(state, event, &source, wanted, starts_route, naming)?;
        moved.push((source, placed));
        delivered.push(report);
    }
    remember_publication(state, event, &moved);
    let placed: Vec<_> = moved.into_iter().map(|(_, placed)| placed).collect();
    transfers::note_placed(state, event.id, &placed);
    let positions = delivered.iter().map(|(position, _)| *position);
    crate::reconciliation::note_publication(state, event, step, positions.zip(&placed));
    report_deliveries(state, event, step, &delivered)
}

fn file_at(state: &State, event: &EventRecord, position: u32) -> Option<WorkFile> {
    match state.runs.files.get(&event.id) {
        Some(files) => files.get(position as usize).cloned(),
        None => state.runs.work_files(event).into_iter().nth(position as usize),
    }
}

/// Returns the file at its new place, with the sender's transfer.
fn publish_one(
    state: &mut State,
    event: &EventRecord,
    source: &WorkFile,
    wanted: &PublishedFile,
    starts_route: bool,
    naming: &mut Naming,
) -> Result<WorkFile, Rejection> {
    let PublishedFile { account, incarnation, path, replaces, .. } = wanted;
    if state.partners.accounts().get(account).is_some_and(|row| row.incarnation() != *incarnation) {
        return Err(FormerAccount { name: account.clone() }.into());
    }
    let replaces = *replaces && !crate::recovery::has_estimated_number(state, event, source.file.transfer, path);
    let may_replace = state.file(account, path).is_some_and(|there| {
        let is_spent = is_collected(state, account, there);
        if is_newer(state, event, &source.file, there) {
            is_spent && !keeps_newer_files(state)
        } else {
            is_spent || replaces
        }
    });
    let mut one = WorkFile { account: account.clone(), file: FileSubject { path: path.clone(), ..source.file } };
    // The properties are the sender's own notes, and could choose the receiver's route.
    let original = record_of(state, source).map(|row| FileRecord { properties: None, ..row.clone() });
    let mut record = choose_name(state, &mut one, original, may_replace, naming)?;
    let mut routing = Routing::None;
    if starts_route {
        let input = RouteInput::published(path, record.length, record.arrived_ms);
        let plan = files::plan_route(state, account, &input, None, true)?;
        files::check_plan(state, &plan)?;
        let provenance = provenance_of(state, event, source.file.transfer, account, &input)?;
        state.header.last_transfer += 1;
        record.transfer = TransferId(state.header.last_transfer);
        let mut row = Box::new(transfer_of_receiver(state, event, &one, &record));
        let sent_as = (one.file.path != *path).then(|| path.clone());
        row.arrival.change(|notes| {
            notes.sent_as = sent_as;
            notes.provenance = Some(provenance.into());
        });
        routing = Routing::NewTransfer { row, plan, not_before_ms: None };
    }
    let at_ms = record.arrived_ms;
    let successor = record.transfer;
    let arrival = Arrival::new(WayIn::Publish, account, &one.file.path, record, at_ms);
    let given_as = starts_route.then_some(source.file.transfer);
    files::arrive(
        state,
        &Arrival { sender: &event.account, run: Some(event), sent_as: path, given_as, ..arrival },
        routing,
    );
    if starts_route {
        state.note_successor(event, &source.file, successor);
    }
    Ok(one)
}

/// Whether the receiver is known to have the file. If the account has several logins, one download does not show that.
pub(crate) fn is_collected(state: &State, account: &AccountName, file: &FileRecord) -> bool {
    file.fetched_ms.is_some() && (state.logins_of(account).nth(1).is_none() || !crate::legacy::has_gate(state))
}

/// Whether a later version keeps its name even after its download, because its receiver may fetch that name again.
pub(super) fn keeps_newer_files(state: &State) -> bool {
    state.formats().has(crate::Feature::BalancedDays)
}

/// Whether the sender got the file at the target after this one. A run that was overtaken does not replace it.
pub(super) fn is_newer(state: &State, event: &EventRecord, file: &FileSubject, there: &FileRecord) -> bool {
    let transfer = state.transfer(there.transfer).and_then(Transfer::published_from).unwrap_or(there.transfer);
    came_after(state, event, file, &FileRecord { transfer, ..there.clone() })
}

/// Adds this run to those that have passed the file on, and refuses to start one of their routes again.
pub(super) fn provenance_of(
    state: &State,
    event: &EventRecord,
    transfer: TransferId,
    receiver: &AccountName,
    file: &RouteInput<'_>,
) -> Result<Provenance, Rejection> {
    let runs_before = |id: TransferId| state.transfer(id).map_or(&[][..], Transfer::publishing_runs);
    // A run that a published file has started may select other files, which continue the same chain.
    let chains = event.file().map(|own| own.transfer).into_iter().chain([transfer]).map(runs_before);
    let mut runs = chains.max_by_key(|runs| runs.len()).unwrap_or_default().to_vec();
    runs.push((event.account.clone(), event.route.version));
    let next = routes::matching_route(state, receiver, file).map(|(_, route)| (receiver.clone(), route.version));
    if let Some(first) = next.and_then(|next| runs.iter().position(|run| *run == next)) {
        let accounts: Vec<_> = runs[first..].iter().map(|(account, _)| account.as_str()).collect();
        return Err(PublishLoop { accounts: format!("{}, {receiver}", accounts.join(", ")) }.into());
    }
    if runs.len() > PUBLICATIONS_MAX {
        return Err(TooManyPublications { limit: PUBLICATIONS_MAX as u64 }.into());
    }
    Ok(Provenance { transfer, runs })
}

pub(super) fn transfer_of_receiver(
    state: &State,
    event: &EventRecord,
    one: &WorkFile,
    record: &FileRecord,
) -> Transfer {
    let FileRecord { blob, length, sha256, arrived_ms, transfer, .. } = *record;
    Transfer {
        id: transfer,
        account: one.account.clone(),
        path: one.file.path.clone(),
        protocol: Protocol::Publish,
        remote: String::new(),
        length,
        sha256,
        blob,
        node: if let EventState::Leased(lease) = &event.state { lease.node } else { event.origin },
        replicas: state.contents.row_of(blob).map(|row| row.holders.clone()).unwrap_or_default(),
        started_ms: arrived_ms,
        stored_ms: arrived_ms,
        ended_ms: Some(arrived_ms),
        state: TransferState::Processed,
        event: None,
        worker: None,
        steps: Vec::new(),
        failure: None,
        notes: Sparse::default(),
        arrival: Sparse::default(),
        holds: Vec::new(),
    }
}
