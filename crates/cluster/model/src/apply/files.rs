//! Records files together with their follow-up event, renames and removes them, and tracks added and lost copies.

use std::sync::Arc;

use crate::added::Added;
use crate::arrival::WayIn;
use crate::command::{FileStored, PutCondition, StoreFile};
use crate::event::{EventHeader, EventKind, EventRecord, EventState, FileSubject, Subject};
use crate::file::{BlobRecord, FileRecord};
use crate::file_names::NameBound;
use crate::folder::Entry;
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId};
use crate::interned::Shared;
use crate::journal::EventEnd;
use crate::names::{AccountName, FilePath, IntegrationName, LaneName};
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names;
use crate::selector::RouteInput;
use crate::shared_folder::OwnedPath;
use crate::state::State;
use crate::transfer::{Transfer, TransferState};
use crate::undelivered::Undelivered;

use super::arrivals::Arrival;
use super::budget::Footprint;
use super::routing::{RoutePlan, Routing};

/// Some clients create an empty file before sending its contents. Processing of an empty upload waits this long for the contents.
pub(super) const EMPTY_FILE_DELAY_MS: u64 = 60_000;
/// The blocks of fsspec have at least this size, except the last. Processing of such a block waits as that of an empty upload does.
const FULL_BLOCK_BYTES: u64 = 64 << 10;

/// The validated destination of a file, and how the file will be processed.
pub(super) struct FileTarget {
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
}

impl FileTarget {
    pub(super) fn modified_at(self, client_modified_ms: Option<u64>) -> Self {
        Self { client_modified_ms, ..self }
    }
}

impl State {
    pub(super) fn store_file(&mut self, command: &StoreFile) -> Result<Outcome, Rejection> {
        let StoreFile { account_created_ms, client_modified_ms, file } = command;
        let account = &file.account;
        let is_another = |created_ms| self.accounts.get(account).is_some_and(|row| row.incarnation() != created_ms);
        if account_created_ms.is_some_and(is_another) {
            return Err(Rejection::NoSuchAccount { name: account.clone() });
        }
        if let Some(transfer) = self.transfer_of_blob.get(&file.blob) {
            let event = self.transfers.get(transfer).and_then(|row| row.event);
            return Ok(Outcome::FileStored { transfer: *transfer, event, replaced: false });
        }
        self.check_time(*client_modified_ms)?;
        let target = self.check_file(file, (WayIn::Upload, &file.path), 0, false)?;
        Ok(self.record_file(file, target.modified_at(*client_modified_ms)))
    }

    /// Checks that the file in a `FileStored`, which was sent under the name `sent_as`, can be recorded, given that recording it frees
    /// `freed_bytes`. `is_part` means that the contents are an upload's only part, and are therefore already recorded.
    pub(super) fn check_file(
        &self,
        command: &FileStored,
        (way, sent_as): (WayIn, &FilePath),
        freed_bytes: u64,
        is_part: bool,
    ) -> Result<FileTarget, Rejection> {
        let FileStored { account, path, blob, length, holders, condition, protocol, remote, now_ms, .. } = command;
        if self.blobs.has_contents(*blob) && !is_part {
            // The transfer's row has already been removed from the log, and an id must never be reused for different contents.
            return Err(Rejection::BlobTaken { blob: *blob });
        }
        let copies = self.check_holders(holders)?;
        let old = self.check_target_besides(account, path, *length, freed_bytes)?;
        self.check_further_file(account, path, old.as_ref())?;
        let met = match (condition, &old) {
            (PutCondition::Any, _) | (PutCondition::MustNotExist, None) | (PutCondition::MustExist, Some(_)) => true,
            (PutCondition::MustMatch(expected), Some(old)) => old.sha256 == *expected,
            (PutCondition::Block(_), _) if !self.has_arrivals() => false,
            (PutCondition::Block(None), _) => true,
            (PutCondition::Extends(base) | PutCondition::Block(base), _) => {
                old.as_ref().map(|old| old.sha256) == *base
                    && self.shown_part(account, path.as_str()).is_none()
                    && !self.is_being_replaced(account, path)
            }
            (PutCondition::Continues(began_ms), _) => {
                self.shown_part(account, path.as_str()).is_some_and(|part| part.created_ms == *began_ms)
            }
            _ => false,
        };
        if !met {
            return Err(Rejection::ConditionFailed);
        }
        let is_final = !self.has_folders() || !self.temporary_names().contain(path.file_name());
        // The sender has declared the file complete on all other ways.
        let is_placeholder = *length == 0 && way == WayIn::Upload && self.has_folders();
        let scanner = self.scanner_of(account).filter(|_| *length > 0).cloned();
        let properties = old.as_ref().map_or(&None, |old| &old.properties);
        let file =
            RouteInput { path: sent_as, length: *length, protocol: *protocol, remote, properties, at_ms: *now_ms };
        if is_placeholder {
            self.check_routable(account, sent_as, 0)?;
        }
        let can_refuse = way != WayIn::Fetch && !is_placeholder;
        let plan = if is_final {
            self.plan_route(account, &file, scanner.as_ref(), can_refuse)?
        } else {
            self.plan_to_wait(path)
        };
        self.check_plan(&plan)?;
        let way = match condition {
            PutCondition::Extends(Some(_)) | PutCondition::Block(Some(_)) => WayIn::Append,
            PutCondition::Continues(_) => WayIn::Resume,
            _ => way,
        };
        let sent_as = sent_as.clone();
        Ok(FileTarget { way, sent_as, copies, former: old, plan, client_modified_ms: None, is_placeholder, scanner })
    }

    /// Records the file in a `FileStored`. Call [`State::check_file`] first.
    pub(super) fn record_file(&mut self, command: &FileStored, target: FileTarget) -> Outcome {
        let FileStored { account, path, blob, length, sha256, now_ms, .. } = command;
        let FileTarget { way, sent_as, copies, former, plan, client_modified_ms, is_placeholder, scanner } = target;
        self.advance_clock(*now_ms);
        self.header.last_transfer += 1;
        let transfer = TransferId(self.header.last_transfer);
        // An upload's only part keeps its reference while its release is waiting in the backlog.
        let (id, holders) = (self.blobs.blob_of(*blob), copies.clone());
        if self.blobs.key_of(id).is_some() {
            self.blobs.change_holders(id, |old| *old = holders);
        } else {
            let references = self.blobs.get(blob).map_or(0, |row| row.references);
            self.blobs.insert(*blob, BlobRecord { length: *length, sha256: *sha256, holders, references });
        }
        if let Some(scanner) = scanner {
            self.blobs.held.insert(*blob, scanner);
        }
        let mut row = Box::new(new_transfer(command, transfer, copies));
        if self.has_arrivals() {
            let kept_bytes = former.as_ref().filter(|_| way == WayIn::Append).map_or(0, |former| former.length);
            let numbered = (sent_as != *path).then(|| sent_as.clone());
            if kept_bytes > 0 || numbered.is_some() {
                row.arrival.change(|notes| (notes.kept_bytes, notes.sent_as) = (kept_bytes, numbered));
            }
        }
        let is_block = matches!(command.condition, PutCondition::Block(_));
        let previous_block = former.as_ref().filter(|_| is_block && way == WayIn::Append);
        let is_full_block = is_block && *length >= previous_block.map_or(0, |file| file.length) + FULL_BLOCK_BYTES;
        if let Some(former) = previous_block.or(former.as_ref().filter(|former| former.length == 0)) {
            self.withdraw_beginning(former.transfer, transfer);
        }
        if let Some(former) = former.as_ref().filter(|former| former.length == 0 || way == WayIn::Append) {
            self.hand_over_mark(former, transfer);
        }
        let (replaced, properties) = (former.is_some(), former.and_then(|former| former.properties));
        let (blob, length, sha256, arrived_ms) = (*blob, *length, *sha256, *now_ms);
        let file =
            FileRecord { blob, length, sha256, arrived_ms, transfer, client_modified_ms, fetched_ms: None, properties };
        let not_before_ms = (is_placeholder || is_full_block).then_some(self.header.clock_ms + EMPTY_FILE_DELAY_MS);
        let arrival = Arrival { sent_as: &sent_as, ..Arrival::new(way, account, path, file, *now_ms) };
        let event = self.arrive(&arrival, Routing::NewTransfer { row, plan, not_before_ms });
        if sent_as != *path {
            self.note_name(transfer, account, &sent_as, NameBound::OF_STEPS);
        }
        Outcome::FileStored { transfer, event, replaced }
    }

    /// Withdraws the event of an empty file or a block when more contents arrive. Both uploads count as one arrival, which the second event reports.
    fn withdraw_beginning(&mut self, transfer: TransferId, next: TransferId) {
        let event = self.transfers.get(&transfer).and_then(|row| row.event).filter(|event| self.is_put_off(*event));
        if let Some(event) = event {
            if self.has_arrivals() {
                self.mark_transfer(transfer, Some(Undelivered::ContinuedBy(next)));
            }
            self.finish_event(event, EventEnd::Cancelled, None);
        }
    }

    /// Whether an event has been delayed since its creation and was never claimed by a worker.
    pub(super) fn is_put_off(&self, event: EventId) -> bool {
        self.has_folders()
            && self.events.get(&event).is_some_and(|event| {
                matches!(event.state, EventState::Waiting { .. }) && event.failures == 0 && event.next_step == 0
            })
    }

    pub(super) fn check_holders(&self, holders: &[NodeId]) -> Result<Vec<NodeId>, Rejection> {
        let mut copies: Vec<_> = holders.iter().copied().filter(|node| self.may_hold_contents(*node)).collect();
        copies.sort_unstable();
        copies.dedup();
        self.check_copies(&copies)?;
        Ok(copies)
    }

    /// Checks that a file of `length` bytes can be stored under this name, and returns the file that currently has the name.
    pub fn check_target(
        &self,
        account: &AccountName,
        path: &FilePath,
        length: u64,
    ) -> Result<Option<FileRecord>, Rejection> {
        let old = self.check_target_besides(account, path, length, 0)?;
        self.check_further_file(account, path, old.as_ref())?;
        Ok(old)
    }

    /// Checks that the account's budget has room for the file. A file that replaces an `old` one needs no room.
    fn check_further_file(
        &self,
        account: &AccountName,
        path: &FilePath,
        old: Option<&FileRecord>,
    ) -> Result<(), Rejection> {
        match old {
            Some(_) => Ok(()),
            None => {
                self.check_budget(&self.place(account, path.as_str()), Footprint { files: 1, ..Footprint::default() })
            }
        }
    }

    /// The checks of [`State::check_target`] except the budget, for a file that frees `freed_bytes` of upload parts.
    pub(super) fn check_target_besides(
        &self,
        account: &AccountName,
        path: &FilePath,
        length: u64,
        freed_bytes: u64,
    ) -> Result<Option<FileRecord>, Rejection> {
        let row = self.accounts.get(account).ok_or_else(|| Rejection::NoSuchAccount { name: account.clone() })?;
        if !row.enabled {
            return Err(Rejection::AccountDisabled { name: account.clone() });
        }
        let old = match self.entry(account, path.as_str()) {
            Some(Entry::File(old)) => Some(FileRecord::clone(old)),
            Some(Entry::Folder(_)) => return Err(Rejection::PathIsFolder { path: path.clone() }),
            None => {
                self.check_place(account, path)?;
                self.check_extent(account, path, None, None)?;
                None
            }
        };
        let owner = self.owner_of(account, path.as_str());
        // Parts belong to the account that sends them. Parts in a shared folder must also fit in the folder owner's quota.
        let is_foreign = owner != *account && !self.has_full_records();
        let own_parts_bytes = if is_foreign { 0 } else { self.shared_partial_bytes(account, &owner) };
        let freed_bytes = if is_foreign { 0 } else { freed_bytes };
        let account = &owner;
        let usage = self.usage(account);
        let used_bytes = usage.bytes + self.partial_bytes(account) + own_parts_bytes;
        let bytes = used_bytes - freed_bytes - old.as_ref().map_or(0, |old| old.length);
        let files = usage.files - u64::from(old.is_some());
        if let Some(limit) = self.quota_bytes(account).filter(|limit| bytes.saturating_add(length) > *limit) {
            return Err(Rejection::QuotaBytes { limit });
        }
        if let Some(limit) = self.quota_files(account).filter(|limit| files + 1 > *limit) {
            return Err(Rejection::QuotaFiles { limit });
        }
        Ok(old)
    }

    pub(super) fn announce_file(
        &mut self,
        account: &AccountName,
        file: FileSubject,
        start: (NodeId, Option<u64>),
        route: Arc<crate::route::Route>,
        lane: &LaneName,
    ) -> EventId {
        self.blobs.refer_to(file.blob);
        self.announce(account, (EventKind::FileReceived, Subject::File(Box::new(file))), start, route, lane)
    }

    /// Queues an event that the cluster itself generates.
    pub(super) fn announce(
        &mut self,
        account: &AccountName,
        (kind, subject): (EventKind, Subject),
        (origin, not_before_ms): (NodeId, Option<u64>),
        route: Arc<crate::route::Route>,
        lane: &LaneName,
    ) -> EventId {
        self.header.last_event += 1;
        let id = EventId(self.header.last_event);
        let now_ms = self.header.clock_ms;
        let header = Shared::new(EventHeader {
            kind,
            account: account.clone(),
            lane: self.lane_or_new(lane),
            priority: route.priority.unwrap_or_default(),
            origin,
            route,
        });
        let state = match not_before_ms {
            Some(not_before_ms) => EventState::Waiting { not_before_ms },
            None => EventState::Ready { since_ms: now_ms },
        };
        self.add_event(EventRecord::new(id, header, subject, state, now_ms));
        id
    }

    pub(super) fn add_event(&mut self, event: EventRecord) {
        self.header.totals.events_published += 1;
        self.count_in_lane(event.lane, |lane| lane.published += 1);
        self.queue.add(&event);
        self.events.insert(event);
    }

    /// Keeps the transfer log within its limit by removing the oldest finished transfers.
    pub(super) fn prune_transfers(&mut self) {
        let limit = self.number(parameter_names::MAX_TRANSFERS, 200_000) as usize;
        // Remove up to two transfers per command. If the limit was lowered, the log then shrinks gradually, without a long pause.
        for _ in 0..2 {
            if self.transfers.len() <= limit.max(1) {
                return;
            }
            let Some(row) = self.ended_transfers.remove_first().and_then(|id| self.transfers.remove(&id)) else {
                return;
            };
            self.transfer_of_blob.remove(&row.blob);
            self.as2_inbox.remove_arrival(row.id);
            self.forget_as2_dispatches(row.id);
            self.keep_if_waiting(row);
        }
    }

    /// Removes a name, and the contents too if nothing else references them.
    pub(super) fn drop_file(&mut self, account: &AccountName, path: &FilePath) {
        self.drop_file_at(&self.place(account, path.as_str()));
    }

    pub(super) fn drop_file_at(&mut self, at: &OwnedPath<'_>) {
        if let Some(file) = self.replace(at, None).as_ref().and_then(Entry::file) {
            self.release_content(file.blob);
        }
        self.drop_locks_within(at);
    }

    pub(super) fn remove_file(
        &mut self,
        account: &AccountName,
        path: &FilePath,
        expected: Option<Sha256>,
    ) -> Result<Outcome, Rejection> {
        let file = self.file(account, path).ok_or_else(|| Rejection::NoSuchFile { path: path.clone() })?;
        if expected.is_some_and(|expected| expected != file.sha256) {
            return Err(Rejection::ConditionFailed);
        }
        self.drop_file(account, path);
        Ok(Outcome::Done)
    }

    pub(super) fn move_file(
        &mut self,
        account: &AccountName,
        from: &FilePath,
        to: &FilePath,
        overwrite: bool,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let record = self.file(account, from).cloned().ok_or_else(|| Rejection::NoSuchFile { path: from.clone() })?;
        let exists = self.file(account, to).is_some();
        let event = self.transfers.get(&record.transfer).and_then(|row| row.event);
        let outcome = Outcome::FileStored { transfer: record.transfer, event, replaced: exists };
        let (old, new) = (self.place(account, from.as_str()), self.place(account, to.as_str()));
        if old == new {
            return Ok(outcome);
        }
        if exists && !overwrite {
            return Err(Rejection::ConditionFailed);
        }
        if !exists {
            if self.folder_exists(account, to.as_str()) {
                return Err(Rejection::PathIsFolder { path: to.clone() });
            }
            self.check_place(account, to)?;
            self.check_extent(account, to, None, Some(&old))?;
        }
        let entry = Entry::File(Arc::new(record.clone()));
        if old.owner != new.owner {
            self.check_room_of(&new, &entry)?;
        }
        let routing = self.plan_new_name((WayIn::Rename, account), (from, to), &record, now_ms)?;
        self.advance_clock(now_ms);
        // Add the new name before removing the old one, so that the contents never lose their last reference.
        self.blobs.refer_to(record.blob);
        self.arrive_renamed(WayIn::Rename, (account, &old.owner, to), record, routing, now_ms);
        self.drop_file(account, from);
        Ok(outcome)
    }

    pub(super) fn replica_added(&mut self, blob: BlobId, node: NodeId) -> Result<Outcome, Rejection> {
        self.check_may_hold_contents(node)?;
        let add = |holders: &mut Vec<NodeId>| {
            if let Err(at) = holders.binary_search(&node) {
                holders.insert(at, node);
            }
        };
        self.blobs.change_holders(blob, add).ok_or(Rejection::NoSuchBlob)?;
        self.carry_while_needed(blob);
        Ok(Outcome::Done)
    }

    pub(super) fn replica_lost(&mut self, blob: BlobId, node: NodeId) -> Result<Outcome, Rejection> {
        self.drop_former_holders(blob);
        // The last holder stays listed even though its copy may be damaged, because an operator may still salvage part of it.
        let remove = |holders: &mut Vec<NodeId>| {
            if *holders != [node] {
                holders.retain(|holder| *holder != node);
            }
        };
        self.blobs.change_holders(blob, remove).map(|()| Outcome::Done).ok_or(Rejection::NoSuchBlob)
    }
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
        notes: Added::default(),
        arrival: Added::default(),
    }
}
