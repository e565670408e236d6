//! A wave: consecutive files that are uploaded at the same time, and then made visible in order.

use std::collections::BTreeMap;

use flotilla_model::{DeliveryState, FilePath, RunChange};
use flotilla_sites::{CommitError, SiteError, Source, Staged};
use futures::future::join_all;

use super::follow_ups::remarks_of;
use super::journal::WaveJournal;
use super::{Outgoing, Sending, may_be_delivered, unknown};
use crate::actions::{StepFailure, listed};

/// Bounds the memory of a wave, and how long a file waits for the uploads of later ones. A larger file fills the connection by itself.
const WAVE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// How many of the pending files, given by position and length, form the next wave.
///
/// A wave ends before a file that is already delivered. A file that others have overtaken is therefore not overtaken again.
pub(super) fn wave_length(pending: impl IntoIterator<Item = (u32, u64)>, files_max: usize) -> usize {
    let mut files = 0;
    let mut bytes = 0_u64;
    let mut previous = None;
    for (position, length) in pending.into_iter().take(files_max) {
        bytes = bytes.saturating_add(length);
        if previous.is_some_and(|previous| position != previous + 1 || bytes > WAVE_BYTES_MAX) {
            break;
        }
        (files, previous) = (files + 1, Some(position));
    }
    files
}

/// Whether the error could come from a server's limit on open files or requests. A server that reports its limit as a missing file
/// causes `Missing`, or `Invalid` for a file in a folder.
fn may_be_overload(error: &SiteError) -> bool {
    use SiteError::{Failed, Interrupted, Invalid, Missing, NotOpened, Refused};
    matches!(error, Failed(_) | Interrupted(_) | NotOpened(_) | Refused(_) | Missing(_) | Invalid(_))
}

pub(super) enum WaveEnd {
    /// All files are delivered. The text describes how the last one was verified.
    Delivered(String),
    /// This many leading files are delivered. The next upload failed, but may succeed with fewer files in flight.
    Overloaded { delivered: usize, error: SiteError },
}

/// The failures of a wave, by position.
type Failures = BTreeMap<u32, StepFailure>;

impl Sending<'_> {
    pub(super) async fn deliver(&self, files: &[Outgoing]) -> Result<WaveEnd, StepFailure> {
        let journal = WaveJournal::new(files);
        let mut uploads = Vec::new();
        let mut failures = Failures::new();
        for file in files {
            uploads.push(Box::pin(self.stage(file, &journal)));
        }
        // No upload is cancelled when another fails, because only its end shows whether the partner has taken the temporary file.
        let mut ready = Vec::new();
        let mut errors = BTreeMap::new();
        for (file, staged) in files.iter().zip(join_all(uploads).await) {
            match staged? {
                Ok(staged) if errors.is_empty() => ready.push(staged),
                Ok(_) => {}
                Err(error) => drop(errors.insert(file.position, error)),
            }
        }
        self.record_vanished(files, &errors, &mut failures).await?;
        let site_error = errors.values().find(|error| error.concerns_site());
        self.note_site(site_error.or(errors.values().next())).await;

        if !ready.is_empty() {
            self.shipment.restart_warning.get_or_init(|| self.warn_of_restart(files, &ready));
        }
        let delivered = ready.len();
        let committed = self.commit(files, ready, &mut failures).await;
        if matches!(committed, Err(StepFailure::Stopped | StepFailure::Waiting { .. })) {
            self.remove_uploads(files, &errors).await?;
        }
        let proof = committed?;
        if errors.is_empty() && failures.is_empty() {
            return Ok(WaveEnd::Delivered(proof));
        }
        if site_error.is_none() {
            self.withdraw(files, &errors, &mut failures).await?;
        }
        let is_site_usable = site_error.is_none();
        if let Some((position, error)) = errors.pop_first() {
            if files.len() > 1 && failures.is_empty() && is_site_usable && may_be_overload(&error) {
                return Ok(WaveEnd::Overloaded { delivered, error });
            }
            failures.entry(position).or_insert_with(|| error.into());
        }
        // An operator's answer is about the first file in doubt, so the message must be too.
        let in_doubt = self.run.deliveries().in_doubt().next().and_then(|position| failures.remove(&position));
        Err(in_doubt.or(failures.into_values().next()).unwrap_or_else(|| StepFailure::internal("no file has failed")))
    }

    /// If uploads are not logged, a collected temporary file looks like one that the earlier attempt never wrote.
    fn warn_of_restart(&self, files: &[Outgoing], ready: &[Staged]) -> Option<String> {
        if self.generation == 0 || !self.run.is_retry() {
            return None;
        }
        let restarted =
            files.iter().zip(ready).filter(|(file, staged)| staged.is_new_upload && !self.is_journaled(file));
        let paths: Vec<_> = restarted.filter_map(|(file, _)| self.shipment.paths.get(file.position as usize)).collect();
        if paths.is_empty() {
            return None;
        }
        let warning = format!(
            "this retry had no earlier upload of {} to continue. If the site collects temporary files, ask the partner \
             whether it has taken one, and set `skip_temporary_name`",
            listed(paths.iter().copied())
        );
        tracing::warn!(event = %self.run.work.event.id, site = %self.site, "{warning}");
        Some(format!("; {warning}"))
    }

    /// Makes the staged files visible, which are the leading ones of `files`. Returns how the last one was verified.
    async fn commit(
        &self,
        files: &[Outgoing],
        mut ready: Vec<Staged>,
        failures: &mut Failures,
    ) -> Result<String, StepFailure> {
        // The last file of the step may be a trigger, so it waits until all others have arrived.
        let has_last =
            files[..ready.len()].last().is_some_and(|file| file.position as usize + 1 == self.shipment.paths.len());
        let others = ready.len() - usize::from(has_last);
        let last = ready.split_off(others);
        let proof = self.commit_together(files, ready, failures).await?;
        if last.is_empty() || !failures.is_empty() {
            return Ok(proof);
        }
        self.commit_together(&files[others..], last, failures).await
    }

    async fn commit_together(
        &self,
        files: &[Outgoing],
        ready: Vec<Staged>,
        failures: &mut Failures,
    ) -> Result<String, StepFailure> {
        let files = &files[..ready.len()];
        let mut proof = String::new();
        let mut states = Vec::new();
        let mut commits = Vec::<(Staged, &dyn Source)>::new();
        if files.is_empty() {
            return Ok(proof);
        }
        for (file, staged) in files.iter().zip(ready) {
            commits.push((staged, &*file.source));
        }
        let permit = self.mark_in_doubt(files).await?;
        let mut outcomes = Box::pin(self.session.commit_in_order(permit, commits)).await.into_iter();
        self.record_data_sets(files).await?;
        let mut refusal = None;
        for file in files {
            let (state, failure) = match outcomes.next() {
                Some(Ok(words)) => {
                    proof = words + &remarks_of(&file.delivery.options);
                    (DeliveryState::Delivered, None)
                }
                None => (DeliveryState::NotDelivered, None),
                Some(Err(CommitError::NotDone(error))) => {
                    refusal.get_or_insert_with(|| error.clone());
                    (DeliveryState::NotDelivered, Some(not_done(error, files.len())))
                }
                // Checking again cannot show whether the partner has the correct file.
                Some(Err(CommitError::Unknown(
                    error @ (SiteError::Damaged(_)
                    | SiteError::WrongSize { .. }
                    | SiteError::Incomplete(_)
                    | SiteError::Unconfirmed(_)),
                ))) => (DeliveryState::AwaitsOperator, Some(unknown(&file.delivery, self.site, &error))),
                Some(Err(CommitError::Unknown(error))) => {
                    failures.insert(file.position, may_be_delivered(&file.delivery, &error));
                    continue;
                }
            };
            states.push((file.position, state));
            failures.extend(failure.map(|failure| (file.position, failure)));
        }
        self.record(states).await?;
        if !failures.is_empty() {
            Box::pin(self.free_unseen_names(files)).await?;
        }
        if refusal.is_some() {
            self.note_site(refusal.as_ref()).await;
        }
        Ok(proof)
    }

    /// Replaces the name of each file with the one that z/OS has given it, also if its upload has failed afterwards.
    async fn record_data_sets(&self, files: &[Outgoing]) -> Result<(), StepFailure> {
        for file in files.iter().filter(|file| (file.position as usize) < self.shipment.paths.len()) {
            let name = file.delivery.options.report.data_set().filter(|name| *name != file.delivery.path);
            if let Some(path) = name.and_then(|name| FilePath::parse(&name).ok()) {
                let site = self.site.to_owned();
                self.run.change(RunChange::NameAtSite { site, first: file.position, paths: vec![path] }).await?;
            }
        }
        Ok(())
    }

    /// Removes the temporary files behind the first one that was not delivered. That file keeps its upload for the next attempt,
    /// unless the site has refused to make it visible: no further attempt may ever come.
    async fn withdraw(
        &self,
        files: &[Outgoing],
        upload_errors: &BTreeMap<u32, SiteError>,
        failures: &mut Failures,
    ) -> Result<(), StepFailure> {
        let known = self.run.deliveries();
        let first_failed = upload_errors.keys().chain(failures.keys()).min().copied().unwrap_or(u32::MAX);
        let mut positions = Vec::new();
        let mut removals = Vec::new();
        for file in files {
            let is_refused = matches!(failures.get(&file.position), Some(StepFailure::Failed { retryable: false, .. }));
            if (is_refused || file.position > first_failed)
                && known.state_of(file.position) == DeliveryState::NotDelivered
            {
                positions.push(file.position);
                removals.push(Box::pin(self.session.withdraw(&file.delivery)));
            }
        }
        let mut errors = BTreeMap::new();
        let mut removed = Vec::new();
        for (position, removal) in positions.into_iter().zip(join_all(removals).await) {
            removed.extend(removal.is_ok().then_some(position));
            // A failed upload may never have created its file.
            if let (Err(error), false) = (removal, upload_errors.contains_key(&position)) {
                errors.insert(position, error);
            }
        }
        self.record_vanished(files, &errors, failures).await?;
        self.forget_uploads(removed).await
    }

    /// Removes the temporary files of a wave that the gate has stopped. Files that were delivered before that have none.
    async fn remove_uploads(
        &self,
        files: &[Outgoing],
        upload_errors: &BTreeMap<u32, SiteError>,
    ) -> Result<(), StepFailure> {
        let mut errors = BTreeMap::new();
        let mut removed = Vec::new();
        for file in files {
            let removal = Box::pin(self.session.withdraw(&file.delivery)).await;
            removed.extend(removal.is_ok().then_some(file.position));
            if let (Err(error), false) = (removal, upload_errors.contains_key(&file.position)) {
                errors.insert(file.position, error);
            }
        }
        self.record_vanished(files, &errors, &mut Failures::new()).await?;
        self.forget_uploads(removed).await
    }

    /// The partner may have taken a temporary file that has disappeared.
    async fn record_vanished(
        &self,
        files: &[Outgoing],
        errors: &BTreeMap<u32, SiteError>,
        failures: &mut Failures,
    ) -> Result<(), StepFailure> {
        let mut states = Vec::new();
        for file in files {
            if let Some(error @ SiteError::Vanished(_)) = errors.get(&file.position) {
                states.push((file.position, DeliveryState::AwaitsOperator));
                failures.insert(file.position, unknown(&file.delivery, self.site, error));
            }
        }
        self.record(states).await
    }
}

fn not_done(error: SiteError, files_in_flight: usize) -> StepFailure {
    match error {
        SiteError::NotOpened(why) if files_in_flight > 1 => {
            StepFailure::retryable(format!("{why}; if the site limits open files, lower `files_in_flight`"))
        }
        error => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wave_is_bounded_by_files_and_bytes_and_ends_at_a_gap() {
        let half = WAVE_BYTES_MAX / 2;
        for (pending, files_max, expected) in [
            (vec![], 4, 0),
            (vec![(0, 1), (1, 1), (2, 1)], 4, 3),
            (vec![(0, 1), (1, 1), (2, 1)], 2, 2),
            (vec![(3, 1), (4, 1), (6, 1)], 4, 2),
            (vec![(0, half), (1, half), (2, 1)], 4, 2),
            (vec![(0, u64::MAX), (1, 1)], 4, 1),
            (vec![(0, 1), (1, u64::MAX)], 4, 1),
        ] {
            assert_eq!(wave_length(pending.clone(), files_max), expected, "{pending:?}");
        }
    }
}
