//! Contents that are held for a scanner, and the quarantine for contents that it rejects.
//!
//! The hold applies to the contents rather than the name, so a client can still stat, rename and set the time of a file that it has just
//! sent.

use crate::names::IntegrationName;
use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use crate::arrival::WayIn;
use crate::event::{EventRecord, EventState};
use crate::feed::TransferChange;
use crate::file_names::NameBound;
use crate::ids::{BlobId, EventId};
use crate::journal::EventEnd;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names;
use crate::route::Step;
use crate::route_run::WorkFile;
use crate::state::State;
use crate::transfer::TransferState;

use super::route_runs::Naming;

/// The maximum number of files that one tick deletes from the quarantine.
const EXPIRED_MAX: usize = 100;

/// Released files that were given a numbered name, grouped by the event whose run still uses the old name.
type Renamed = BTreeMap<EventId, HashMap<WorkFile, WorkFile>>;

/// A quarantined file, visible only to administrators.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuarantinedFile {
    pub original: WorkFile,
    pub event: EventId,
    pub reason: String,
    pub since_ms: u64,
}

impl State {
    /// Whether contents are waiting for a scanner or were rejected by it. Partners and later steps cannot access them.
    pub fn is_held(&self, blob: BlobId) -> bool {
        self.blobs.held.contains(&blob)
    }

    pub(super) fn scanned(
        &mut self,
        event: &EventRecord,
        refused: &[(BlobId, String)],
        naming: &mut Naming,
    ) -> Result<(), Rejection> {
        let scanner = event.route.steps.iter().find_map(Step::scanner).ok_or(Rejection::ConditionFailed)?;
        // If a blob has several reasons, the first one wins.
        let refused: BTreeMap<_, _> = refused.iter().rev().map(|(blob, reason)| (blob, reason)).collect();
        let (mut searched, mut renamed) = (Vec::new(), Renamed::new());
        for one in self.files_for_quarantine(event, |blob| refused.contains_key(&blob)) {
            match refused.get(&one.file.blob) {
                Some(reason) => searched.extend(self.put_in_quarantine(event, one, scanner.clone(), reason)),
                None => self.release_held(one.file.blob, naming, &mut renamed)?,
            }
        }
        self.queue_names_of(searched);
        self.rename_in_runs(&mut renamed)
    }

    /// Quarantines the files that are still unscanned when their event ends. They would otherwise stay hidden forever.
    pub(super) fn quarantine_unscanned(&mut self, event: &EventRecord) {
        if self.blobs.held.is_empty() {
            return;
        }
        let mut searched = Vec::new();
        for one in self.work_files(event) {
            // Results in a work area end with their run.
            let is_received = event.file().is_some_and(|file| file.blob == one.file.blob);
            if event.route.has_work_area() && !is_received && self.record_of(&one).is_none() {
                continue;
            }
            if let Some(scanner) = self.blobs.held.get(&one.file.blob).cloned() {
                let reason = "not scanned: its event ended before the scan";
                searched.extend(self.put_in_quarantine(event, one, scanner, reason));
            }
        }
        self.queue_names_of(searched);
    }

    /// Returns the blob if it may have other names, which the backlog must remove.
    fn put_in_quarantine(
        &mut self,
        event: &EventRecord,
        one: WorkFile,
        scanner: IntegrationName,
        reason: &str,
    ) -> Option<BlobId> {
        let (blob, has_limits) = (one.file.blob, self.has_limits());
        if self.quarantine.contains(&blob) {
            return None;
        }
        // The file cannot be released if its account has been removed.
        let is_orphan = !self.accounts.contains(&one.account)
            || (one.account == event.account && self.check_same_account(&one.account, event.created_ms).is_err());
        if has_limits && !self.blobs.has_contents(blob) {
            return None;
        }
        self.blobs.held.insert(blob, scanner);
        if has_limits && is_orphan {
            return Some(blob);
        }
        self.blobs.refer_to(blob);
        self.remove_name(&one);
        // Any reference other than those of the quarantine and the run means that the file was renamed or copied.
        let has_names = self.blobs.row_of(blob).is_some_and(|row| row.references > 2) || !self.recounts.is_empty();
        if has_names && !has_limits {
            let names = self.files.iter().filter(|(.., row)| row.blob == blob);
            for (account, path) in names.map(|(account, path, _)| (account.clone(), path)).collect::<Vec<_>>() {
                self.drop_file(&account, &path);
            }
        }
        let (transfer, since_ms) = (one.file.transfer, self.header.clock_ms);
        self.quarantine
            .insert(blob, QuarantinedFile { original: one, event: event.id, reason: reason.to_owned(), since_ms });
        let counted = u32::from(self.has_full_records());
        self.change_transfer(transfer, |row| {
            row.failure = Some(reason.to_owned());
            row.notes.change(|notes| notes.quarantined += counted);
        });
        self.track(transfer, TransferChange::Quarantined);
        self.withdraw_arrival(transfer);
        (has_names && has_limits).then_some(blob)
    }

    fn release_held(&mut self, blob: BlobId, naming: &mut Naming, renamed: &mut Renamed) -> Result<(), Rejection> {
        let refused = self.quarantine.get(&blob).map(|row| row.original.file.transfer);
        let upload = refused.or_else(|| self.transfer_of_blob.get(&blob).copied());
        if let Some(row) = self.quarantine.get(&blob).cloned() {
            self.check_same_account(&row.original.account, row.since_ms)?;
            let placed = if self.returns_to_work_area(row.event, blob) {
                row.original.clone()
            } else {
                self.give_name((WayIn::Release, None), row.original.clone(), None, false, naming)?
            };
            self.note_name(placed.file.transfer, &placed.account, &placed.file.path, NameBound::OF_STEPS);
            self.leave_quarantine(&row, None);
            // A newer file has taken the name in the meantime.
            if placed != row.original {
                renamed.entry(row.event).or_default().insert(row.original, placed);
            }
            // Release 0.8 updates the run once per file, in this order.
            if !self.has_limits() {
                self.rename_in_runs(renamed)?;
            }
            self.quarantine.remove(&blob);
            self.release_content(blob);
        }
        if let Some(transfer) = self.blobs.held.remove(&blob).and(upload) {
            self.arrive_released(transfer);
        }
        Ok(())
    }

    /// Removes a file from its transfer's count of quarantined files. `failure` is set if the file was deleted, and is recorded on its
    /// event if the event still exists.
    fn leave_quarantine(&mut self, file: &QuarantinedFile, failure: Option<&str>) {
        if !self.has_full_records() {
            return;
        }
        let id = file.original.file.transfer;
        let (before, has_event) = (self.shown_state(id), self.events.contains(&file.event));
        self.change_transfer(id, |row| {
            row.notes.change(|notes| notes.quarantined = notes.quarantined.saturating_sub(1));
            if row.state == TransferState::Processed {
                row.failure = failure.filter(|_| !has_event).map(str::to_owned);
                row.state = if row.failure.is_some() { TransferState::FailedSubtransmission } else { row.state };
            }
        });
        self.track_if_changed(id, before);
    }

    fn rename_in_runs(&mut self, renamed: &mut Renamed) -> Result<(), Rejection> {
        for (id, placed) in std::mem::take(renamed) {
            if let Some(event) = self.events.get(&id) {
                let files = self.work_files(event).into_iter().map(|one| placed.get(&one).cloned().unwrap_or(one));
                self.set_work_files(id, files.collect())?;
            }
        }
        Ok(())
    }

    pub(super) fn end_quarantine(&mut self, blob: BlobId, releases: bool) -> Result<Outcome, Rejection> {
        let row = self.quarantine.get(&blob).ok_or(Rejection::NoSuchBlob)?;
        let event = self.events.get(&row.event).cloned();
        if let Some(event) = event.as_ref().filter(|event| !matches!(event.state, EventState::Dead { .. })) {
            return Err(Rejection::WrongEventState { event: event.id, state: event.state.name().to_owned() });
        }
        if !releases {
            let failure = format!("deleted from the quarantine: {}", row.reason);
            let row = row.clone();
            self.leave_quarantine(&row, Some(&failure));
            self.finish_event(row.event, EventEnd::Discarded, Some(&failure));
            self.quarantine.remove(&blob);
            self.release_content(blob);
            return Ok(Outcome::Done);
        }
        let mut renamed = Renamed::new();
        self.release_held(blob, &mut Naming::default(), &mut renamed)?;
        self.rename_in_runs(&mut renamed)?;
        let is_free = |event: &EventRecord| !self.work_files(event).iter().any(|one| self.is_held(one.file.blob));
        if let Some(event) = event.filter(is_free) {
            let is_at_scan = event.route.steps.get(event.next_step as usize).and_then(Step::scanner).is_some();
            self.revive_event(&event, event.next_step + u32::from(is_at_scan), None);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn expire_quarantine(&mut self) {
        if self.quarantine.is_empty() {
            return;
        }
        let retention_ms = self.number(parameter_names::QUARANTINE_RETENTION, 30 * 86_400).saturating_mul(1000);
        let old =
            self.quarantine.iter().filter(|(_, row)| row.since_ms.saturating_add(retention_ms) <= self.header.clock_ms);
        let mut ended_files = 0;
        for (blob, event) in old.take(EXPIRED_MAX).map(|(blob, row)| (*blob, row.event)).collect::<Vec<_>>() {
            if ended_files >= self.limits.ended_run_files && self.has_limits() {
                return;
            }
            let files = self.run_files.get(&event).map_or(0, Vec::len);
            // A file whose event is being retried stays until a later tick.
            if self.end_quarantine(blob, false).is_ok() {
                ended_files += files;
            }
        }
    }
}
