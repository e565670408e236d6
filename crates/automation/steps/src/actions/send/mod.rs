//! The `send` step. A delivery is logged as in doubt just before the only action that is visible to the partner, and as done just after it.
//!
//! The files are sent in waves (`wave`). An attempt that finds deliveries in doubt first checks the site (`settling`). Commands and trigger
//! files follow once all files have arrived (`follow_ups`).
//!
//! | file | subject |
//! |---|---|
//! | `wave` | files that are uploaded together |
//! | `permit` | the gate's consent to a commit |
//! | `journal` | the record of uploads that have begun |
//! | `settling` | deliveries with an unknown outcome |
//! | `follow_ups` | commands and trigger files |
//! | `earlier_attempts` | files that have arrived before the step's site or names changed |
//! | `unseen_names` | servers that report a taken name as free |

mod earlier_attempts;
mod follow_ups;
mod journal;
mod permit;
mod settling;
mod unseen_names;
mod wave;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use flotilla_clock::now_ms;
use flotilla_integrations::{ConnectError, LoginPurpose};
use flotilla_model::migration::{OLD_GROUPS, OLD_USER, old_home_of, old_names_of, trusts_old_servers};
use flotilla_model::{DELIVERIES_MAX, Deliveries, DeliveryState, FilePath, RunChange, SendFollowUp, StepResult};
use flotilla_routes::{SendPlan, SendStep, SendWait, is_new_generation, settings_of_site, wait_before_send};
use flotilla_sites::{BlobHash, Delivery, Session, SiteError, Source, TransferOptions};

use self::earlier_attempts::CurrentServer;
use self::follow_ups::TriggerContents;
use self::permit::GatedSession;
use self::wave::{WaveEnd, wave_length};
use super::{Report, StepFailure, StepRun, WAITING_MS_MAX, listed};

/// After a failure that may come from too many files in flight, their number is divided by this.
const OVERLOAD_DIVISOR: usize = 4;
/// The room for the names of files in doubt, in a message of at most 2,048 bytes.
const IN_DOUBT_BYTES_MAX: usize = 1000;
/// A run waits this long for a site that is held back. It then fails, so that the failure-handling steps can notify an operator.
const HELD_BACK_MS_MAX: u64 = 3_600_000;
/// An event that gets no connection tries again after at most this time for each waiting event of the cluster.
const BUSY_MS_PER_EVENT: u64 = 20;
/// A route with `passes_on` can neither rename nor replace.
const UNTAKEN_UPLOAD: &str = "retry when the old server has taken the earlier upload";
const ESTIMATED_NAME: &str = ". A recovery has estimated the number in this name, so even `replaces` keeps the file at the site: \
    ask the receiver for its last number, run 'flotilla route set-counter', and resubmit the transfer";

impl From<SiteError> for StepFailure {
    fn from(error: SiteError) -> Self {
        Self::Failed { retryable: error.is_retryable(), message: error.to_string() }
    }
}

fn check_distinct<'a>(paths: impl IntoIterator<Item = &'a FilePath>) -> Result<(), StepFailure> {
    let mut names = BTreeSet::new();
    paths.into_iter().find(|path| !names.insert(*path)).map_or(Ok(()), |path| {
        Err(StepFailure::permanent(format!("several files would be named {path}: use {{folder}} or {{counter}}")))
    })
}

/// A name with one of these placeholders cannot be that of another file.
fn has_unique_names(step: &SendStep) -> bool {
    const UNIQUE: [&str; 4] = ["{counter", "{transfer", "{event", "{sha256"];
    step.name.iter().chain(&step.folder).any(|text| UNIQUE.iter().any(|one| text.contains(*one)))
}

impl StepRun<'_> {
    /// Reuses an idle connection, except in a retry or a test.
    pub(super) async fn connect(&self, site: &str) -> Result<Session, StepFailure> {
        let needs_login = self.is_retry() || self.steps.test_store.is_some();
        self.connect_as(site, if needs_login { LoginPurpose::StepWithNewLogin } else { LoginPurpose::Step }).await
    }

    /// A retry must see what the last attempt has left and what the partner has fixed. Some servers show that only to a new login.
    fn is_retry(&self) -> bool {
        let event = &self.work.event;
        let state = self.state();
        let transfer = event.file().and_then(|file| state.transfers.get(&file.transfer));
        let reports = transfer.map_or(event.steps(), |transfer| &transfer.steps);
        event.failures + event.lost_leases > 0
            || reports.last().is_some_and(|report| matches!(report.result, StepResult::Failed { .. }))
            || self.deliveries().in_doubt().next().is_some()
    }

    pub(super) async fn connect_as(&self, site: &str, purpose: LoginPurpose) -> Result<Session, StepFailure> {
        let has_waited_enough = now_ms().saturating_sub(self.work.event.created_ms) > HELD_BACK_MS_MAX;
        let connected = Box::pin(self.steps.services.connect(site, purpose)).await;
        let session = connected.map_err(|error| match error {
            // A node that gets its turn must have events that are due, or it has logged in for a single file.
            busy @ ConnectError::Busy(_) => {
                let waiting =
                    self.state().queue.waiting_events().take((WAITING_MS_MAX / BUSY_MS_PER_EVENT) as usize).count();
                self.waiting_at_most(busy.to_string(), waiting as u64 * BUSY_MS_PER_EVENT)
            }
            ConnectError::HeldBack(reason) if !has_waited_enough => self.waiting(reason),
            ConnectError::Site(error) => error.into(),
            other => StepFailure::permanent(other),
        })?;
        *self.site_version.lock() = self.steps.services.site_version(site);
        self.confined(session)
    }

    fn confined(&self, session: Session) -> Result<Session, StepFailure> {
        let event = &self.work.event;
        if !event.route.enters_old_home() {
            return Ok(session);
        }
        let state = self.state();
        let home = old_home_of(&state, &event.account);
        let is_trusted = trusts_old_servers(&state);
        if home.is_some() && session.hides_links() && !is_trusted {
            return Err(StepFailure::permanent(
                "this kind of site hides links that a partner may have made in the old home; \
                 use SFTP, or set Access.trustOldServers if the homes have no such links",
            ));
        }
        let home = home.unwrap_or_default();
        let names = old_names_of(&state, &event.account, OLD_USER);
        let groups = old_names_of(&state, &event.account, OLD_GROUPS);
        let user = flotilla_sites::OldUser::new(event.account.as_str(), names, groups);
        let is_sender = event.route.passes_on() && event.file().is_some();
        let user = flotilla_sites::OldUser { home: home.to_owned(), trusts_server: is_trusted, is_sender, ..user };
        Ok(session.refusing_links(home).on_behalf_of(user))
    }

    /// Records in the cluster whether the site has responded. Over HTTPS, only a request can show that.
    pub(super) async fn note_site(&self, site: &str, error: Option<&SiteError>) {
        let Some(version) = *self.site_version.lock() else { return };
        Box::pin(self.steps.services.note_site(site, version, error)).await;
    }

    pub(super) async fn answer_of<T>(&self, site: &str, answer: Result<T, SiteError>) -> Result<T, StepFailure> {
        self.note_site(site, answer.as_ref().err()).await;
        Ok(answer?)
    }

    pub(super) fn is_in_order(&self, site: &str) -> bool {
        settings_of_site(&self.state(), site).is_some_and(|settings| settings.in_order)
    }

    /// At a site with `in_order`, the account's events send their files in the order of their numbers.
    pub(super) async fn wait_for_earlier_events(&self, site: &str) -> Result<(), StepFailure> {
        if !self.is_in_order(site) {
            return Ok(());
        }
        let event = Arc::clone(&self.work.event);
        let site = site.to_owned();
        match self.computed(move |state, _| Ok(wait_before_send(state, &event, &site, now_ms()))).await? {
            Some(SendWait { reason, delay_ms }) => Err(StepFailure::Waiting { message: reason, delay_ms }),
            None => Ok(()),
        }
    }

    /// Checks the names, and expands the commands and trigger files. A missing site is reported when the step connects.
    pub(super) async fn plan_send(&self, step: &SendStep, paths: &[FilePath]) -> Result<SendPlan, StepFailure> {
        let site = settings_of_site(&self.state(), &step.site).unwrap_or_default();
        check_distinct(paths.iter().filter(|path| !(site.data_sets && is_new_generation(path))))?;
        if SendPlan::is_needless(step, &site) {
            return Ok(SendPlan::default());
        }
        let step = step.clone();
        let paths = paths.to_vec();
        self.computed(move |_, values| SendPlan::new(&step, &site, values, &paths)).await
    }

    pub(super) async fn send(&self, step: &SendStep, paths: Vec<FilePath>) -> Report {
        let plan = Box::pin(self.plan_send(step, &paths)).await?;
        let restart_warning = &OnceLock::new();
        let server = &CurrentServer::default();
        let shipment =
            Shipment { step, paths: &paths, restart_warning, server, plan: &plan, part: SendPart::Files, only: None };
        let mut report = Box::pin(self.send_rest(shipment)).await;
        if let Err(StepFailure::Failed { message, .. } | StepFailure::OutcomeUnknown { message }) = &mut report {
            let is_taken = |path: &FilePath| message.contains(&SiteError::Exists(path.to_string()).to_string());
            let mut names = paths.iter().chain(plan.triggers.iter().map(|one| &one.path)).enumerate();
            if names.any(|(position, path)| is_taken(path) && self.has_estimated_number(position, path)) {
                *message += ESTIMATED_NAME;
            }
            if self.work.event.route.passes_on() {
                *message = message.replace(SiteError::EXISTS_REMEDY, UNTAKEN_UPLOAD);
            }
            *message += &self.describe_deliveries(&step.site, &paths);
            if shipment.owes_trigger(&self.deliveries()) {
                *message += ". A discard leaves delivered files without their trigger";
            }
        }
        if let Err(StepFailure::Failed { message, .. }) = &mut report
            && self.has_unfinished_upload()
        {
            *message += ". If you discard this run, ask the partner to delete any temporary file that it has left";
        }
        report
    }

    fn has_unfinished_upload(&self) -> bool {
        let state = self.state();
        let known = self.deliveries();
        (0..self.files.len() as u32).any(|position| {
            known.state_of(position) == DeliveryState::NotDelivered
                && flotilla_model::gate::begun_upload(&state, self.work.event.id, self.index, position).is_some()
        })
    }

    /// Whether the site may have a file of a lost period at this path. A trigger, whose position follows the files, counts as the last file.
    fn has_estimated_number(&self, position: usize, path: &FilePath) -> bool {
        self.files.get(position).or(self.files.last()).is_some_and(|one| {
            flotilla_model::recovery::has_estimated_number(&self.state(), &self.work.event, one.file.transfer, path)
        })
    }

    /// Whether a site that hides its names is refused.
    pub(super) fn needs_visible_names(&self, step: &SendStep) -> bool {
        !step.replaces && !has_unique_names(step) && self.state().parameters.asks_when_in_doubt()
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
            let names = listed(delivered.iter().map(|one| &one.file.path));
            text += &format!("; already delivered: {names}. A retry skips these");
        }
        text
    }

    pub(super) fn deliveries(&self) -> Deliveries {
        self.state().runs.deliveries(self.work.event.id, self.index)
    }

    /// All parts use one session, so that no other step can come between a file and its trigger at a site with one connection.
    async fn send_rest(&self, shipment: Shipment<'_>) -> Report {
        let Shipment { step, paths, plan, .. } = shipment;
        let turns: Vec<_> = if plan.is_paired { (0..paths.len() as u32).map(Some).collect() } else { vec![None] };
        let earlier = self.earlier_arrivals();
        self.check_follow_ups(shipment, &earlier)?;

        let mut session = None;
        let mut proof = String::new();
        let mut commands = String::new();
        for only in turns {
            let shipment = Shipment { only, ..shipment };
            if let Some(words) = Box::pin(self.send_part(shipment, &mut session)).await? {
                proof = format!(": {words}");
            }
            commands = Box::pin(self.follow_up(shipment, &mut session)).await?;
        }
        drop(session);
        Box::pin(self.note_side_files(&step.site, paths, &plan.triggers)).await;
        let sent = self.delivered_paths(&earlier.paths_among(paths));
        let mut report = format!("sent {sent} to {}{}{proof}{commands}", step.site, earlier.remark_beside(&step.site));
        if !plan.triggers.is_empty() {
            report += &format!("; then the trigger {}", listed(plan.triggers.iter().map(|one| &one.path)));
        }
        report.extend(shipment.restart_warning.get().and_then(Option::as_deref));
        Ok(report)
    }

    /// Connects, unless an earlier part of the step has.
    async fn session_at(&self, site: &str, kept: &mut Option<Session>) -> Result<Session, StepFailure> {
        let session = match kept.take() {
            Some(session) => session,
            None => self.connect(site).await?,
        };
        Ok(kept.insert(session).clone())
    }

    /// Returns how the last file was verified, or `None` if earlier attempts have delivered all.
    async fn send_part(
        &self,
        shipment: Shipment<'_>,
        kept: &mut Option<Session>,
    ) -> Result<Option<String>, StepFailure> {
        if shipment.undelivered(self).is_empty() {
            return Ok(None);
        }
        let site = &shipment.step.site;
        let session = self.session_at(site, kept).await?;
        let is_reused = session.is_reused();
        match self.sending(shipment, session).send_all(self.work.lease.attempt > 1).await {
            // An old login may have lost its rights or its back end. A delivery in doubt waits for the retry, since it may still arrive.
            Err(StepFailure::Failed { retryable, .. })
                if is_reused && !(retryable && self.deliveries().in_doubt().next().is_some()) =>
            {
                // The site may have only this slot.
                drop(kept.take());
                let session = self.connect_as(site, LoginPurpose::StepWithNewLogin).await?;
                *kept = Some(session.clone());
                self.sending(shipment, session).send_all(true).await.map(Some)
            }
            proof => proof.map(Some),
        }
    }

    fn sending<'a>(&'a self, shipment: Shipment<'a>, session: Session) -> Sending<'a> {
        shipment.server.turn_to(session.base_address(), || self.deliveries());
        Sending {
            run: self,
            site: &shipment.step.site,
            session: GatedSession::new(session),
            shipment,
            key: self.steps.idempotency_key(&self.work.event, self.index),
            generation: self.state().runs.upload_generation(self.work.event.id),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SendPart {
    Files,
    Triggers,
}

/// Everything that a step has to send, and the part of it that is due.
#[derive(Clone, Copy)]
struct Shipment<'a> {
    step: &'a SendStep,
    /// The path at the site for each of the run's files.
    paths: &'a [FilePath],
    plan: &'a SendPlan,
    part: SendPart,
    /// The index of the one file whose turn it is, if files and triggers alternate.
    only: Option<u32>,
    /// Set by the attempt's first wave, where an earlier attempt has stopped.
    restart_warning: &'a OnceLock<Option<String>>,
    server: &'a CurrentServer,
}

impl Shipment<'_> {
    /// The items that are due, of a list with one item for each file.
    fn due<'i, T>(&self, items: &'i [T]) -> impl Iterator<Item = (u32, &'i T)> + use<'i, T> {
        let (first, count) = self.only.map_or((0, items.len()), |index| (index, 1));
        (first..).zip(items.iter().skip(first as usize).take(count))
    }

    /// The positions and lengths of the part's files that are not known to be delivered.
    fn undelivered(&self, run: &StepRun<'_>) -> Vec<(u32, u64)> {
        let mut files: Vec<(u32, u64)> = match self.part {
            SendPart::Files => self.due(&run.files).map(|(position, one)| (position, one.file.length)).collect(),
            SendPart::Triggers => {
                let position = |index| self.position_of(SendFollowUp::Trigger, index);
                self.due(&self.plan.triggers).map(|(_, one)| (position(one.index), one.contents.len() as u64)).collect()
            }
        };
        let known = run.deliveries();
        files.retain(|(position, _)| known.state_of(*position) != DeliveryState::Delivered);
        files
    }
}

/// One attempt at one part of a `send` step, with its connection.
struct Sending<'a> {
    run: &'a StepRun<'a>,
    site: &'a str,
    session: GatedSession,
    shipment: Shipment<'a>,
    key: String,
    /// See [`Delivery::generation`].
    generation: u32,
}

/// One file of the step.
struct Outgoing {
    position: u32,
    delivery: Delivery,
    source: Box<dyn Source>,
}

impl Sending<'_> {
    /// Returns how the last file was verified. The connection then returns to the pool.
    ///
    /// `may_repeat` means that the files may have been uploaded before.
    async fn send_all(mut self, mut may_repeat: bool) -> Report {
        if may_repeat {
            Box::pin(self.check_presence(self.shipment.witness(&self.run.deliveries()))).await?;
        }
        let allowed = self.session.deliveries_in_flight(self.shipment.undelivered(self.run).len()).await?;
        let mut files_max = allowed.min(DELIVERIES_MAX);
        let mut proof = Box::pin(self.settle_all()).await?;
        let mut remark = String::new();
        let undelivered = self.shipment.undelivered(self.run);
        let mut pending = undelivered.as_slice();
        while !pending.is_empty() {
            // Files that have arrived still get their triggers.
            if self.shipment.part == SendPart::Files {
                self.run.stop_if_closed(self.site).await?;
            }
            if std::mem::take(&mut may_repeat) {
                self.raise_generation().await?;
            }
            let length = wave_length(pending.iter().copied(), files_max);
            let files: Vec<_> = pending[..length].iter().map(|(position, _)| self.outgoing(*position)).collect();
            Box::pin(self.refuse_unseen_names(&files)).await?;
            let end = Box::pin(self.deliver(&files)).await;
            if matches!(end, Ok(_) | Err(StepFailure::Failed { .. })) {
                Box::pin(self.note_unseen_names(&files)).await?;
            }
            match end? {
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
        self.generation += 1;
        self.run.change(RunChange::BeginUploads { generation: self.generation }).await?;
        Ok(())
    }

    fn outgoing(&self, position: u32) -> Outgoing {
        let Shipment { step, paths, plan, .. } = self.shipment;
        let (path, commands, length, sha256, source): (_, _, _, _, Box<dyn Source>) =
            match self.shipment.trigger_at(position) {
                Some(trigger) => {
                    let contents = TriggerContents::new(&trigger.contents, self.run.progress);
                    let length = trigger.contents.len() as u64;
                    (&trigger.path, Some(&trigger.before), length, contents.sha256(), Box::new(contents))
                }
                None => {
                    let index = position as usize;
                    let file = &self.run.files[position as usize].file;
                    (&paths[index], plan.before.get(index), file.length, file.sha256.0, Box::new(self.run.source(file)))
                }
            };
        let commands = commands.cloned().unwrap_or_default();
        let needs_visible_name = (position as usize) < paths.len() && self.run.needs_visible_names(step);
        let delivery = Delivery {
            path: path.to_string(),
            id: flotilla_routes::delivery_key(&self.key, position),
            generation: self.generation,
            length,
            hash: BlobHash(sha256),
            replaces: step.replaces && !self.run.has_estimated_number(position as usize, path),
            options: TransferOptions {
                commands,
                as_text: step.as_text,
                needs_visible_name,
                ..TransferOptions::default()
            },
        };
        Outgoing { position, delivery, source }
    }

    /// Writes the states of files to the log, in one entry.
    async fn record(&self, files: Vec<(u32, DeliveryState)>) -> Result<(), StepFailure> {
        if files.is_empty() { Ok(()) } else { self.run.change(RunChange::Deliveries { files }).await }
    }

    async fn note_site(&self, error: Option<&SiteError>) {
        self.run.note_site(self.site, error).await;
    }
}

/// The part of a failure's message that names the files in doubt.
fn describe_doubts(paths: &[&FilePath]) -> String {
    let Some((first, others)) = paths.split_first() else { return String::new() };
    let mut names = first.to_string();
    for (named, path) in others.iter().enumerate() {
        if names.len() + path.as_str().len() > IN_DOUBT_BYTES_MAX {
            names += &format!(" and {} more, which the server log names", others.len() - named);
            break;
        }
        names += &format!(", {path}");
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
