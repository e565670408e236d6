//! Contents that are held for a scanner, and the quarantine for those that it refuses.
//!
//! The hold is on the contents, not on a name. So a client can still look at, rename and date the file that it has just sent.

use serde::{Deserialize, Serialize};

use crate::event::{EventRecord, EventState};
use crate::feed::TransferChange;
use crate::ids::{BlobId, EventId};
use crate::journal::EventEnd;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::party::Step;
use crate::route_run::WorkFile;
use crate::state::{State, parameter_names};

/// Most files that one tick deletes from the quarantine.
const EXPIRED_MAX: usize = 100;

/// A file that only administrators see.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct QuarantinedFile {
    pub original: WorkFile,
    pub event: EventId,
    pub reason: String,
    pub since_ms: u64,
}

impl State {
    /// Whether contents wait for a scanner or were refused by it. Partners and later steps do not get them.
    pub fn is_held(&self, blob: BlobId) -> bool {
        self.blobs.held.contains(&blob)
    }

    pub(super) fn scanned(&mut self, event: &EventRecord, refused: &[(BlobId, String)]) -> Result<(), Rejection> {
        let scanner = event.route.steps.iter().find_map(Step::scanner).ok_or(Rejection::ConditionFailed)?;
        for one in self.work_files(event) {
            match refused.iter().find(|(blob, _)| *blob == one.file.blob) {
                Some((_, reason)) => self.put_in_quarantine(event, one, scanner.clone(), reason),
                None => self.release_held(one.file.blob)?,
            }
        }
        Ok(())
    }

    /// The event ends. Files that it has not scanned would stay hidden for ever.
    pub(super) fn quarantine_unscanned(&mut self, event: &EventRecord) {
        if self.blobs.held.is_empty() {
            return;
        }
        for one in self.work_files(event) {
            if let Some(scanner) = self.blobs.held.get(&one.file.blob).cloned() {
                self.put_in_quarantine(event, one, scanner, "not scanned: its event ended before the scan");
            }
        }
    }

    fn put_in_quarantine(&mut self, event: &EventRecord, one: WorkFile, scanner: AccountName, reason: &str) {
        let blob = one.file.blob;
        if self.quarantine.contains(&blob) {
            return;
        }
        self.blobs.refer_to(blob);
        self.blobs.held.insert(blob, scanner);
        self.remove_name(&one);
        // Beyond the references of the quarantine and the run, the file was renamed or copied.
        if self.blobs.get(&blob).is_some_and(|row| row.references > 2) || !self.recounts.is_empty() {
            let names = self.files.iter().filter(|(.., row)| row.blob == blob);
            for (account, path) in names.map(|(account, path, _)| (account.clone(), path)).collect::<Vec<_>>() {
                self.drop_file(&account, &path);
            }
        }
        let (transfer, since_ms) = (one.file.transfer, self.header.clock_ms);
        self.quarantine
            .insert(blob, QuarantinedFile { original: one, event: event.id, reason: reason.to_owned(), since_ms });
        self.transfers.update(&transfer, |row| row.failure = Some(reason.to_owned()));
        self.track(transfer, TransferChange::Quarantined);
    }

    fn release_held(&mut self, blob: BlobId) -> Result<(), Rejection> {
        if let Some(row) = self.quarantine.get(&blob).cloned() {
            let placed = self.give_name(row.original.clone(), None, false)?;
            // A newer file has taken its name meanwhile.
            if let Some(event) = self.events.get(&row.event).filter(|_| placed != row.original) {
                let files = self
                    .work_files(event)
                    .into_iter()
                    .map(|one| if one == row.original { placed.clone() } else { one });
                self.set_work_files(row.event, files.collect())?;
            }
            self.quarantine.remove(&blob);
            self.release_content(blob);
        }
        self.blobs.held.remove(&blob);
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
            self.finish_event(row.event, EventEnd::Discarded, Some(&failure));
            self.quarantine.remove(&blob);
            self.release_content(blob);
            return Ok(Outcome::Done);
        }
        self.release_held(blob)?;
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
        for blob in old.take(EXPIRED_MAX).map(|(blob, _)| *blob).collect::<Vec<_>>() {
            // A file whose event is being retried stays until a later tick.
            let _ = self.end_quarantine(blob, false);
        }
    }
}
