//! Records files together with their follow-up event, and renames and removes them.

use super::arrival::WayIn;
use super::arrivals::{Arrival, arrive};
use super::budget::{Footprint, check_budget, check_extent, check_time};
use super::entries::{arrive_renamed, check_place, check_room_of, replace, route_later};
use super::file::FileRecord;
use super::folder::Entry;
use super::implied_folders::occupant;
use super::routing::{RoutePlan, Routing, check_plan, hand_over_mark, plan_new_name, plan_route, plan_to_wait};
use super::shared_folder::OwnedPath;
use crate::contents::{self, BlobRecord};
use crate::ids::{EventId, NodeId, Sha256, TransferId};
use crate::names::{AccountName, FilePath, IntegrationName};
use crate::outcome::{Outcome, Rejection};
use crate::parameters::temporary_names;
use crate::queue::{EventEnd, EventState};
use crate::routes::{self, RouteInput};
use crate::sparse::Sparse;
use crate::state::State;
use crate::transfers::{self, NameBound, Transfer, TransferState, Undelivered};
use crate::{
    BlobTaken, FileStored, NoSuchAccount, NoSuchFile, PathIsFolder, PutCondition, QuotaBytes, QuotaFiles, StoreFile,
    gate, legacy, partners, uploads,
};

/// Some clients create an empty file before sending its contents. Processing of an empty upload waits this long for the contents.
pub(crate) const EMPTY_FILE_DELAY_MS: u64 = 60_000;
/// The blocks of fsspec have at least this size, except the last. Processing of such a block waits as that of an empty upload does.
const FULL_BLOCK_BYTES: u64 = 64 << 10;

/// The validated destination of a file, and how the file will be processed.
pub(crate) struct FileTarget {
    way: WayIn,
    sent_as: FilePath,
    /// The members that hold the contents.
    copies: Vec<NodeId>,
    /// The file that has the name now.
    former: Option<FileRecord>,
    plan: RoutePlan,
    /// The modification time reported by the client.
    client_modified_ms: Option<u64>,
    /// The file is empty, and its contents may follow in another upload.
    is_placeholder: bool,
    /// The scanner that the file is held for.
    scanner: Option<IntegrationName>,
    /// The further login that sends the file.
    login: Option<AccountName>,
}

impl FileTarget {
    pub(crate) fn modified_at(self, client_modified_ms: Option<u64>) -> Self {
        Self { client_modified_ms, ..self }
    }

    pub(crate) fn sent_by(self, login: Option<AccountName>) -> Self {
        Self { login, ..self }
    }
}

impl State {
    /// Checks that a file of `length` bytes can be stored under this name, and returns the file that currently has the name.
    pub fn check_target(
        &self,
        account: &AccountName,
        path: &FilePath,
        length: u64,
    ) -> Result<Option<FileRecord>, Rejection> {
        self.partners.check_open(account)?;
        check_room_for_file(self, account, path, length)
    }
}

pub(crate) fn store_file(state: &mut State, command: &StoreFile) -> Result<Outcome, Rejection> {
    let StoreFile { account_created_ms, client_modified_ms, file, login } = command;
    let account = &file.account;
    let is_another =
        |created_ms| state.partners.accounts().get(account).is_some_and(|row| row.incarnation() != created_ms);
    if account_created_ms.is_some_and(is_another) {
        return Err(NoSuchAccount { name: account.clone() }.into());
    }
    if let Some(transfer) = state.transfers.committed_as(file.blob) {
        let event = state.transfers.get(&transfer).and_then(|row| row.event);
        return Ok(Outcome::FileStored { transfer, event, replaced: false });
    }
    if let PutCondition::Requested(request) = file.condition {
        return crate::links::store_requested(state, request, file);
    }
    if file.condition == PutCondition::Imported {
        return crate::migration::store_imported(state, file, *client_modified_ms);
    }
    check_time(state, *client_modified_ms)?;
    let way = if file.protocol == crate::Protocol::Admin { WayIn::Put } else { WayIn::Upload };
    let target = check_file(state, file, way, &file.path, 0, false)?;
    Ok(record_file(state, file, target.modified_at(*client_modified_ms).sent_by(login.clone())))
}

fn meets_condition(state: &State, command: &FileStored, old: Option<&FileRecord>) -> bool {
    let FileStored { account, path, condition, .. } = command;
    match (condition, old) {
        (PutCondition::Any, _) | (PutCondition::MustNotExist, None) | (PutCondition::MustExist, Some(_)) => true,
        (PutCondition::MustMatch(expected), Some(old)) => old.sha256 == *expected,
        (PutCondition::Block(_), _) if !legacy::has_arrivals(state) => false,
        (PutCondition::Block(None), _) => true,
        (PutCondition::Extends(base) | PutCondition::Block(base), _) => {
            old.map(|old| old.sha256) == *base
                && state.shown_part(account, path.as_str()).is_none()
                && !uploads::is_being_replaced(state, account, path)
        }
        (PutCondition::Continues(began_ms), _) => {
            state.shown_part(account, path.as_str()).is_some_and(|part| part.created_ms == *began_ms)
        }
        _ => false,
    }
}

/// Checks that the file in a `FileStored`, which was sent under the name `sent_as`, can be recorded, given that recording it frees
/// `freed_bytes`. `is_part` means that the contents are an upload's only part, and are therefore already recorded.
pub(crate) fn check_file(
    state: &State,
    command: &FileStored,
    way: WayIn,
    sent_as: &FilePath,
    freed_bytes: u64,
    is_part: bool,
) -> Result<FileTarget, Rejection> {
    let FileStored { account, path, blob, length, holders, condition, protocol, remote, now_ms, .. } = command;
    if state.contents.has_contents(*blob) && !is_part {
        // The transfer's row has already been removed from the log, and an id must never be reused for different contents.
        return Err(BlobTaken { blob: *blob }.into());
    }
    let copies = contents::check_holders(state, holders)?;
    let old = check_target_besides(state, account, path, *length, freed_bytes)?;
    check_further_file(state, account, path, old.as_ref())?;
    if !meets_condition(state, command, old.as_ref()) {
        return Err(Rejection::ConditionFailed);
    }
    // No sender could be told of a refusal.
    let is_fetched = matches!(way, WayIn::Fetch | WayIn::PassOn);
    if !is_fetched {
        super::check_name(state, account, sent_as)?;
    }
    let is_final = !legacy::has_folders(state) || !temporary_names(state).contain(path.file_name());
    // The sender has declared the file complete on all other ways.
    let is_placeholder = *length == 0 && way == WayIn::Upload && legacy::has_folders(state);
    let scanner = partners::scanner_of(state, account).filter(|_| *length > 0).cloned();
    let properties = old.as_ref().map_or(&None, |old| &old.properties);
    let file = RouteInput { path: sent_as, length: *length, protocol: *protocol, remote, properties, at_ms: *now_ms };
    if is_placeholder {
        routes::check_routable(state, account, sent_as, 0)?;
    }
    let can_refuse = !is_fetched && !is_placeholder;
    let plan = if is_final {
        plan_route(state, account, &file, scanner.as_ref(), can_refuse)?
    } else {
        plan_to_wait(state, path)
    };
    check_plan(state, &plan)?;
    let way = match condition {
        PutCondition::Extends(Some(_)) | PutCondition::Block(Some(_)) => WayIn::Append,
        PutCondition::Continues(_) => WayIn::Resume,
        _ => way,
    };
    let sent_as = sent_as.clone();
    Ok(FileTarget {
        way,
        sent_as,
        copies,
        former: old,
        plan,
        client_modified_ms: None,
        is_placeholder,
        scanner,
        login: None,
    })
}

/// Records the file in a `FileStored`. Call [`check_file`] first.
pub(crate) fn record_file(state: &mut State, command: &FileStored, target: FileTarget) -> Outcome {
    if state.misses_correction(command.now_ms) {
        let now_ms = state.clock_ms();
        let started_ms = command.started_ms.saturating_add(now_ms - command.now_ms);
        return record_file(state, &FileStored { started_ms, now_ms, ..command.clone() }, target);
    }
    let FileStored { account, path, blob, length, sha256, now_ms, .. } = command;
    let FileTarget { way, sent_as, copies, former, plan, client_modified_ms, is_placeholder, scanner, login } = target;
    state.advance_clock(*now_ms);
    state.header.last_transfer += 1;
    let transfer = TransferId(state.header.last_transfer);
    add_contents(state, command, copies.clone());
    if let Some(scanner) = scanner {
        state.contents.hold(*blob, scanner);
    }
    let mut row = Box::new(new_transfer(command, transfer, copies));
    if legacy::has_arrivals(state) {
        let kept_bytes = former.as_ref().filter(|_| way == WayIn::Append).map_or(0, |former| former.length);
        let numbered = (sent_as != *path).then(|| sent_as.clone());
        if kept_bytes > 0 || numbered.is_some() {
            row.arrival.change(|notes| (notes.kept_bytes, notes.sent_as) = (kept_bytes, numbered));
        }
    }
    state.reviews.note_session_use(login.as_ref().unwrap_or(account), command.protocol, *now_ms);
    if login.is_some() {
        row.arrival.change(|notes| notes.login = login);
    }
    let is_block = matches!(command.condition, PutCondition::Block(_));
    let previous_block = former.as_ref().filter(|_| is_block && way == WayIn::Append);
    let is_full_block = is_block && *length >= previous_block.map_or(0, |file| file.length) + FULL_BLOCK_BYTES;
    if let Some(former) = previous_block.or(former.as_ref().filter(|former| former.length == 0)) {
        withdraw_beginning(state, former.transfer, transfer);
    }
    if let Some(former) = former.as_ref().filter(|former| former.length == 0 || way == WayIn::Append) {
        hand_over_mark(state, former, transfer);
    }
    let growing = gate::GrowingFile { upload: command, transfer, route: plan.route() };
    match &former {
        Some(beginning) if way == WayIn::Append => growing.note_beginning(state, beginning),
        Some(former) => growing.note_predecessor(state, former),
        None => {}
    }
    if is_full_block {
        growing.note_open_end(state);
    }
    gate::note_guest_file(state, &row);
    let replaced = former.is_some();
    let properties = former.and_then(|former| former.properties);
    let blob = *blob;
    let length = *length;
    let sha256 = *sha256;
    let arrived_ms = *now_ms;
    let file =
        FileRecord { blob, length, sha256, arrived_ms, transfer, client_modified_ms, fetched_ms: None, properties };
    let not_before_ms = (is_placeholder || is_full_block).then_some(state.header.clock_ms + EMPTY_FILE_DELAY_MS);
    let arrival = Arrival { sent_as: &sent_as, ..Arrival::new(way, account, path, file, *now_ms) };
    let event = arrive(state, &arrival, Routing::NewTransfer { row, plan, not_before_ms });
    if sent_as != *path {
        transfers::note_name(state, transfer, account, &sent_as, NameBound::OF_STEPS);
    }
    if !state.grants.is_empty() {
        crate::grants::note_test_file(state, transfer);
    }
    Outcome::FileStored { transfer, event, replaced }
}

/// Records the contents of a file, which `holders` have stored.
pub(crate) fn add_contents(state: &mut State, file: &FileStored, holders: Vec<NodeId>) {
    let FileStored { blob, length, sha256, .. } = file;
    // An upload's only part keeps its reference while its release is waiting in the backlog.
    let id = state.contents.blob_of(*blob);
    if state.contents.key_of(id).is_some() {
        state.contents.change_holders(id, |old| *old = holders);
    } else {
        let references = state.contents.get(blob).map_or(0, |row| row.references);
        state.contents.insert(*blob, BlobRecord::new(*length, *sha256, holders, references));
    }
}

/// Withdraws the event of an empty file or a block when more contents arrive. Both uploads count as one arrival, which the second event reports.
fn withdraw_beginning(state: &mut State, transfer: TransferId, next: TransferId) {
    let event = state.transfers.get(&transfer).and_then(|row| row.event).filter(|event| is_put_off(state, *event));
    if let Some(event) = event {
        if legacy::has_arrivals(state) {
            state.transfers.mark_transfer(transfer, Some(Undelivered::ContinuedBy(next)));
        }
        crate::runs::finish_event(state, event, EventEnd::Cancelled, None);
    }
}

/// Whether an event has been delayed since its creation and was never claimed by a worker.
pub(super) fn is_put_off(state: &State, event: EventId) -> bool {
    legacy::has_folders(state)
        && state.queue.events().get(&event).is_some_and(|event| {
            matches!(event.state, EventState::Waiting { .. }) && event.failures == 0 && event.next_step == 0
        })
}

/// Checks that the account's budget has room for the file. A file that replaces an `old` one needs no room.
fn check_further_file(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    old: Option<&FileRecord>,
) -> Result<(), Rejection> {
    match old {
        Some(_) => Ok(()),
        None => {
            check_budget(state, &state.place(account, path.as_str()), Footprint { files: 1, ..Footprint::default() })
        }
    }
}

/// The checks of [`State::check_target`] except the budget, for a file that frees `freed_bytes` of upload parts.
pub(crate) fn check_target_besides(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    length: u64,
    freed_bytes: u64,
) -> Result<Option<FileRecord>, Rejection> {
    state.partners.check_open(account)?;
    check_name_and_quota(state, account, path, length, freed_bytes)
}

/// Like [`State::check_target`], also for a disabled account.
pub fn check_room_for_file(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    length: u64,
) -> Result<Option<FileRecord>, Rejection> {
    let old = check_name_and_quota(state, account, path, length, 0)?;
    check_further_file(state, account, path, old.as_ref())?;
    Ok(old)
}

fn check_name_and_quota(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    length: u64,
    freed_bytes: u64,
) -> Result<Option<FileRecord>, Rejection> {
    let old = match occupant(state, account, path.as_str()) {
        Some(Entry::File(old)) => Some(FileRecord::clone(old)),
        Some(Entry::Folder(_)) => return Err(PathIsFolder { path: path.clone() }.into()),
        None => {
            check_place(state, account, path)?;
            check_extent(state, account, path, None, None)?;
            None
        }
    };
    let owner = state.owner_of(account, path.as_str());
    // Parts belong to the account that sends them. Parts in a shared folder must also fit in the folder owner's quota.
    let is_foreign = owner != *account && !legacy::has_full_records(state);
    let own_parts_bytes = if is_foreign { 0 } else { uploads::shared_partial_bytes(state, account, &owner) };
    let freed_bytes = if is_foreign { 0 } else { freed_bytes };
    let account = &owner;
    let usage = state.files.usage(account);
    let used_bytes = usage.bytes + state.uploads.partial_bytes(account) + own_parts_bytes;
    let bytes = used_bytes - freed_bytes - old.as_ref().map_or(0, |old| old.length);
    let files = usage.files - u64::from(old.is_some());
    if let Some(limit) = state.quota_bytes(account).filter(|limit| bytes.saturating_add(length) > *limit) {
        return Err(QuotaBytes { limit }.into());
    }
    if let Some(limit) = state.quota_files(account).filter(|limit| files + 1 > *limit) {
        return Err(QuotaFiles { limit }.into());
    }
    Ok(old)
}

/// Removes a name, and the contents too if nothing else references them.
pub(crate) fn drop_file(state: &mut State, account: &AccountName, path: &FilePath) {
    drop_file_at(state, &state.place(account, path.as_str()));
}

pub(crate) fn drop_file_at(state: &mut State, at: &OwnedPath<'_>) {
    if let Some(file) = replace(state, at, None).as_ref().and_then(Entry::file) {
        contents::release_content(state, file.blob);
    }
    state.files.drop_locks_within(at);
}

pub(super) fn remove_file(
    state: &mut State,
    account: &AccountName,
    path: &FilePath,
    expected: Option<Sha256>,
) -> Result<Outcome, Rejection> {
    let file = state.file(account, path).cloned().ok_or_else(|| NoSuchFile { path: path.clone() })?;
    if expected.is_some_and(|expected| expected != file.sha256) {
        return Err(Rejection::ConditionFailed);
    }
    gate::withdraw_file(state, account, path, &file);
    drop_file(state, account, path);
    Ok(Outcome::Done)
}

/// Only replays old logs; nodes propose `MoveEntry`.
pub(super) fn move_file(
    state: &mut State,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    overwrite: bool,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let record = state.file(account, from).cloned().ok_or_else(|| NoSuchFile { path: from.clone() })?;
    let exists = state.file(account, to).is_some();
    let event = state.transfers.get(&record.transfer).and_then(|row| row.event);
    let outcome = Outcome::FileStored { transfer: record.transfer, event, replaced: exists };
    let old = state.place(account, from.as_str());
    let new = state.place(account, to.as_str());
    if old == new {
        return Ok(outcome);
    }
    if exists && !overwrite {
        return Err(Rejection::ConditionFailed);
    }
    if !exists {
        if occupant(state, account, to.as_str()).and_then(Entry::folder).is_some() {
            return Err(PathIsFolder { path: to.clone() }.into());
        }
        check_place(state, account, to)?;
        check_extent(state, account, to, None, Some(&old))?;
    }
    let entry = Entry::File(record.clone());
    if old.owner != new.owner {
        check_room_of(state, &new, &entry)?;
    }
    let routing = plan_new_name(state, WayIn::Rename, account, from, to, &record, now_ms)?;
    state.advance_clock(now_ms);
    route_later(state, record.transfer, account, from, to);
    // Add the new name before removing the old one, so that the contents never lose their last reference.
    state.contents.refer_to(record.blob);
    arrive_renamed(state, Arrival::new(WayIn::Rename, account, to, record, now_ms), &old.owner, routing);
    drop_file(state, account, from);
    Ok(outcome)
}

/// The row of a file that has just arrived, before any route has started.
fn new_transfer(command: &FileStored, id: TransferId, replicas: Vec<NodeId>) -> Transfer {
    let FileStored { account, path, blob, length, sha256, node, protocol, remote, started_ms, now_ms, .. } = command;
    Transfer {
        id,
        account: account.clone(),
        path: path.clone(),
        protocol: *protocol,
        remote: remote.clone(),
        length: *length,
        sha256: *sha256,
        blob: *blob,
        node: *node,
        replicas,
        started_ms: *started_ms,
        stored_ms: *now_ms,
        ended_ms: Some(*now_ms),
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
