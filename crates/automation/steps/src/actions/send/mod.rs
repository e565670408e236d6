//! The `send` step. A delivery is logged as in doubt just before the only action that is visible to the partner, and as done just after it.
//!
//! The files are sent in waves (`wave`). An attempt that finds deliveries in doubt first checks the site (`settling`).

mod settling;
mod wave;

use std::collections::BTreeSet;
use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_integrations::{ConnectError, LoginPurpose};
use flotilla_model::{
    DELIVERIES_MAX, Deliveries, DeliveryState, Feature, FilePath, IntegrationName, RunChange, StepResult,
};
use flotilla_routes::{SendStep, SendWait, wait_before_send};
use flotilla_settings::Service;
use flotilla_sites::{Delivery, Session, SiteError};

use self::wave::{WaveEnd, wave_length};
use super::{Report, StepFailure, StepRun, WAITING_MS_MAX, listed};
use crate::content_source::ContentReader;

/// After a failure that may come from too many files in flight, their number is divided by this.
const OVERLOAD_DIVISOR: usize = 4;
/// The room for the names of files in doubt, in a message of at most 2,048 bytes.
const IN_DOUBT_BYTES_MAX: usize = 1000;
/// A run waits this long for a site that is held back. It then fails, so that the failure-handling steps can notify an operator.
const HELD_BACK_MS_MAX: u64 = 3_600_000;
/// An event that gets no connection tries again after at most this time for each waiting event of the cluster.
const BUSY_MS_PER_EVENT: u64 = 20;

impl From<SiteError> for StepFailure {
    fn from(error: SiteError) -> Self {
        Self::Failed { retryable: error.is_retryable(), message: error.to_string() }
    }
}

pub(super) fn check_distinct(paths: &[FilePath]) -> Result<(), StepFailure> {
    let mut names = BTreeSet::new();
    paths.iter().find(|path| !names.insert(*path)).map_or(Ok(()), |path| {
        Err(StepFailure::permanent(format!("several files would be named {path}: use {{folder}} or {{counter}}")))
    })
}

impl StepRun<'_> {
    /// Reuses an idle connection, except in a retry or a test.
    pub(super) async fn connect(&self, site: &str) -> Result<Session, StepFailure> {
        let needs_login = self.is_retry() || self.steps.test_store.is_some();
        self.connect_as(site, if needs_login { LoginPurpose::StepWithNewLogin } else { LoginPurpose::Step }).await
    }

    /// A retry must see what the last attempt has left and what the partner has fixed. Some servers show that only to a new login.
    fn is_retry(&self) -> bool {
        let (event, state) = (&self.work.event, self.state());
        let transfer = event.file().and_then(|file| state.transfers.get(&file.transfer));
        let reports = transfer.map_or(event.steps(), |transfer| &transfer.steps);
        event.failures + event.lost_leases > 0
            || reports.last().is_some_and(|report| matches!(report.result, StepResult::Failed { .. }))
            || self.deliveries().in_doubt().next().is_some()
    }

    pub(super) async fn connect_as(&self, site: &str, purpose: LoginPurpose) -> Result<Session, StepFailure> {
        let has_waited_enough = now_ms().saturating_sub(self.work.event.created_ms) > HELD_BACK_MS_MAX;
        Box::pin(self.steps.services.connect(site, purpose)).await.map_err(|error| match error {
            // A node that gets its turn must have events that are due, or it has logged in for a single file.
            busy @ ConnectError::Busy(_) => {
                let waiting =
                    self.state().queue.waiting_events().take((WAITING_MS_MAX / BUSY_MS_PER_EVENT) as usize).count();
                self.waiting_at_most(busy.to_string(), waiting as u64 * BUSY_MS_PER_EVENT)
            }
            ConnectError::HeldBack(reason) if !has_waited_enough => self.waiting(reason),
            ConnectError::Site(error) => error.into(),
            other => StepFailure::permanent(other),
        })
    }

    /// Records in the cluster whether the site has responded. Over HTTPS, only a request can show that.
    pub(super) async fn answer_of<T>(&self, site: &str, answer: Result<T, SiteError>) -> Result<T, StepFailure> {
        Box::pin(self.steps.services.note_site(site, answer.as_ref().err())).await;
        Ok(answer?)
    }

    pub(super) fn is_in_order(&self, site: &str) -> bool {
        let service =
            IntegrationName::parse(site).ok().and_then(|name| Service::of(self.state().integrations.get(&name)?));
        matches!(service, Some(Service::Site(settings)) if settings.in_order)
    }

    /// At a site with `in_order`, the account's events send their files in the order of their numbers.
    pub(super) async fn wait_for_earlier_events(&self, site: &str) -> Result<(), StepFailure> {
        if !self.is_in_order(site) {
            return Ok(());
        }
        let (event, site) = (Arc::clone(&self.work.event), site.to_owned());
        match self.computed(move |state, _| Ok(wait_before_send(state, &event, &site, now_ms()))).await? {
            Some(SendWait { reason, delay_ms }) => Err(StepFailure::Waiting { message: reason, delay_ms }),
            None => Ok(()),
        }
    }

    pub(super) async fn send(&self, step: &SendStep, paths: Vec<FilePath>) -> Report {
        check_distinct(&paths)?;
        let mut report = Box::pin(self.send_rest(step, &paths)).await;
        if let Err(StepFailure::Failed { message, .. } | StepFailure::OutcomeUnknown { message }) = &mut report {
            *message += &self.describe_deliveries(&step.site, &paths);
        }
        report
    }

    /// The end of a failure's message, which names the files that are in doubt or delivered.
    pub(super) fn describe_deliveries(&self, site: &str, paths: &[FilePath]) -> String {
        let known = self.deliveries();
        let in_doubt: Vec<_> = known.in_doubt().filter_map(|position| paths.get(position as usize)).collect();
        let mut text = if paths.len() > 1 { describe_doubts(&in_doubt) } else { String::new() };
        if in_doubt.len() > 1 {
            let files: Vec<_> = in_doubt.iter().map(|path| path.as_str()).collect();
            tracing::warn!(event = %self.work.event.id, %site, ?files, "deliveries have an unknown outcome");
        }
        let delivered: Vec<_> = known.delivered().filter_map(|position| self.files.get(position as usize)).collect();
        if !delivered.is_empty() {
            text += &format!(
                "; already delivered: {}. A retry skips these; after a discard, a new run can send them again",
                listed(delivered.iter().map(|one| &one.file.path))
            );
        }
        text
    }

    pub(super) fn deliveries(&self) -> Deliveries {
        self.state().runs.deliveries(self.work.event.id, self.index)
    }

    /// The positions and lengths of the files that are not known to be delivered.
    fn undelivered(&self) -> Vec<(u32, u64)> {
        let known = self.deliveries();
        let files = (0..).zip(&self.files).map(|(position, one)| (position, one.file.length));
        files.filter(|(position, _)| known.state_of(*position) != DeliveryState::Delivered).collect()
    }

    async fn send_rest(&self, step: &SendStep, paths: &[FilePath]) -> Report {
        let sent = format!("sent {} to {}", listed(paths.iter()), step.site);
        if self.undelivered().is_empty() {
            return Ok(sent);
        }
        let session = self.connect(&step.site).await?;
        let is_reused = session.is_reused();
        let proof = match self.sending(step, paths, session).send_all(self.work.lease.attempt > 1).await {
            // An old login may have lost its rights or its back end. A delivery in doubt waits for the retry, since it may still arrive.
            Err(StepFailure::Failed { retryable, .. })
                if is_reused && !(retryable && self.deliveries().in_doubt().next().is_some()) =>
            {
                let session = self.connect_as(&step.site, LoginPurpose::StepWithNewLogin).await?;
                self.sending(step, paths, session).send_all(true).await?
            }
            proof => proof?,
        };
        Ok(format!("{sent}: {proof}"))
    }

    fn sending<'a>(&'a self, step: &'a SendStep, paths: &'a [FilePath], session: Session) -> Sending<'a> {
        Sending {
            run: self,
            site: &step.site,
            session,
            paths,
            replaces: step.replaces,
            key: self.steps.idempotency_key(&self.work.event, self.index),
            generation: self.state().runs.upload_generation(self.work.event.id),
        }
    }
}

/// One attempt at a `send` step, with its connection.
struct Sending<'a> {
    run: &'a StepRun<'a>,
    site: &'a str,
    session: Session,
    /// The path at the site for each of the run's files.
    paths: &'a [FilePath],
    replaces: bool,
    key: String,
    /// See [`Delivery::generation`].
    generation: u32,
}

/// One file of the step.
struct Outgoing {
    position: u32,
    delivery: Delivery,
    source: ContentReader,
}

impl Sending<'_> {
    /// Returns how the last file was verified. The connection then returns to the pool.
    ///
    /// `may_repeat` means that the files may have been uploaded before.
    async fn send_all(mut self, mut may_repeat: bool) -> Report {
        let allowed = self.session.deliveries_in_flight(self.run.undelivered().len()).await?;
        let mut files_max = allowed.min(DELIVERIES_MAX);
        let (mut proof, mut remark) = (Box::pin(self.settle_all()).await?, String::new());
        let undelivered = self.run.undelivered();
        let mut pending = undelivered.as_slice();
        while !pending.is_empty() {
            if std::mem::take(&mut may_repeat) {
                self.raise_generation().await?;
            }
            let length = wave_length(pending.iter().copied(), files_max);
            let files: Vec<_> = pending[..length].iter().map(|(position, _)| self.outgoing(*position)).collect();
            match Box::pin(self.deliver(&files)).await? {
                WaveEnd::Delivered(words) => (pending, proof) = (&pending[length..], words),
                WaveEnd::Overloaded { delivered, error } => {
                    (pending, files_max) = (&pending[delivered..], (length / OVERLOAD_DIVISOR).max(1));
                    may_repeat = true;
                    remark = format!(
                        "; an upload failed with {length} files in flight and was repeated ({error}). \
                         If this recurs, set `files_in_flight={files_max}` for the site"
                    );
                }
            }
            self.run.progress.advanced();
        }
        Ok(format!("{proof}{remark}"))
    }

    /// Gives the following uploads temporary names that no request of an earlier upload can have.
    async fn raise_generation(&mut self) -> Result<(), StepFailure> {
        if self.run.state().formats().has(Feature::InterruptedTransfers) {
            self.generation += 1;
            self.run.change(RunChange::BeginUploads { generation: self.generation }).await?;
        }
        Ok(())
    }

    fn outgoing(&self, position: u32) -> Outgoing {
        let (file, path) = (&self.run.files[position as usize].file, self.paths[position as usize].to_string());
        let (length, sha256, id) = (file.length, file.sha256.0, format!("{}-{position}", self.key));
        let delivery = Delivery { path, id, generation: self.generation, length, sha256, replaces: self.replaces };
        Outgoing { position, delivery, source: self.run.source(file) }
    }

    /// Writes the states of files to the log, in one entry.
    async fn record(&self, files: Vec<(u32, DeliveryState)>) -> Result<(), StepFailure> {
        if files.is_empty() { Ok(()) } else { self.run.change(RunChange::Deliveries { files }).await }
    }

    async fn note_site(&self, error: Option<&SiteError>) {
        Box::pin(self.run.steps.services.note_site(self.site, error)).await;
    }
}

/// The part of a failure's message that names the files in doubt.
fn describe_doubts(paths: &[&FilePath]) -> String {
    let Some((first, others)) = paths.split_first() else { return String::new() };
    let (mut names, mut named) = (first.to_string(), 0);
    for path in others {
        if names.len() + path.as_str().len() > IN_DOUBT_BYTES_MAX {
            names += &format!(" and {} more, which the server log names", others.len() - named);
            break;
        }
        names += &format!(", {path}");
        named += 1;
    }
    match others {
        [] => format!("; outcome unknown: {names}"),
        _ => format!("; outcome unknown: {names}. An operator's answer is about the first one, and the others follow"),
    }
}

/// The delivery remains in doubt for the next attempt.
fn may_be_delivered(delivery: &Delivery, error: &SiteError) -> StepFailure {
    StepFailure::retryable(format!("{} may have been delivered: {error}", delivery.path))
}

fn unknown(delivery: &Delivery, site: &str, cause: &dyn std::fmt::Display) -> StepFailure {
    StepFailure::OutcomeUnknown {
        message: format!("the delivery of {} to {site} has an unknown outcome: {cause}", delivery.path),
    }
}
