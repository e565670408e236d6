//! Steps that work on the files of a run: the uploaded file, or files that earlier steps have selected or created.
//!
//! | file | subject |
//! |---|---|
//! | `file_space` | `select`, `wait-for`, `copy`, `move`, `rename` |
//! | `publish` | `publish`, to a fixed receiver or to one for each file |
//! | `receivers` | the checks before a file appears in a folder |
//! | `afterwards` | `afterwards` and `delete` |
//! | `results` | new contents: created on a blocking thread, held, released together |
//! | `transform` | `compress`, `decompress`, OpenPGP, and commands that return files |
//! | `read` | `read`, and a `when` that tests its values |
//! | `convert` | character sets, line endings and records |
//! | `send`, `fetch` | transfers to and from sites |
//! | `outage`, `outage_mails` | waiting for a site, and the mails about its outage |
//! | `destinations` | `send` with several destinations |
//! | `as2`, `as2_receipt` | `send` to an AS2 partner; our asynchronous receipts for its messages |
//! | `proposals` | a step's commands to the log |
//! | `partner` | the partner's own values in a step |
//! | `operators` | the operators' addresses in a mail |
//! | `faults` | the failures that are faults of the partner's file |
//! | `scan`, `notify` | virus scanners and mail |
//! | `product_mail`, `credential_mail` | the cluster's own mail, and the secrets of grants |
//! | `answer`, `outcome_mails` | the file and the mail that report an outcome |
//! | `guard` | `guard` |
//! | `gate` | the question to the gate before a step, and the files that the gate leaves out |
//! | `reconcile`, `report_mail` | the report on a period, and its mail |
//! | `share` | links to the files |
//! | `stopping` | `hold` and `fail` |
//! | `tested` | a step in a test on a copy |

mod afterwards;
mod answer;
mod as2;
mod as2_receipt;
mod convert;
mod credential_mail;
mod destinations;
mod faults;
mod fetch;
mod file_space;
mod gate;
mod guard;
mod notify;
mod operators;
mod outage;
mod outage_mails;
mod outcome_mails;
mod partner;
mod product_mail;
mod proposals;
mod publish;
mod read;
mod receivers;
mod reconcile;
mod report_mail;
mod results;
mod scan;
mod send;
mod share;
mod stopping;
mod tested;
mod transform;

use std::sync::Arc;

use flotilla_actors::ports::Progress;
use flotilla_model::{
    ActionKind, EventRecord, FilePath, RunChange, State, Step, StepProgress, Subject, WorkFile, WorkItem, routes,
};
use flotilla_routes::{
    CopyStep, Lookups, MoveStep, Naming, NamingError, Placeholders, RenameStep, StepChange, StepKind,
};

pub(crate) use self::tested::{Tested, reads_contents};
use super::failure::WAITING_MS_MAX;
use super::instrumentation::StepWatch;
use super::{StepFailure, Steps};

/// The number of files that a report lists by name.
const NAMED_MAX: usize = 5;
/// The number of site paths that one command records. This many fit into a log entry even at the maximum path length.
const SITE_NAMES_PER_COMMAND: usize = 100;

type Report = Result<String, StepFailure>;

/// One attempt at one step.
pub(super) struct StepRun<'a> {
    steps: &'a Steps,
    work: &'a WorkItem,
    index: u32,
    progress: &'a Progress,
    files: Vec<WorkFile>,
    lookups: Arc<Lookups>,
    /// The version of the site's settings with which the step has last connected.
    site_version: parking_lot::Mutex<Option<u64>>,
    /// The held results, each with the position of its input.
    sources: parking_lot::Mutex<Vec<(flotilla_model::BlobId, u32)>>,
}

fn listed(names: impl ExactSizeIterator<Item = impl ToString>) -> String {
    let count = names.len();
    let shown = names.take(NAMED_MAX).map(|name| name.to_string()).collect::<Vec<_>>().join(", ");
    match count {
        0 => "no files".to_owned(),
        1..=NAMED_MAX => shown,
        _ => format!("{shown} and {} more", count - NAMED_MAX),
    }
}

fn settings_of(step: &Step) -> Result<StepChange, StepFailure> {
    StepChange::of(step).ok_or_else(|| StepFailure::internal("this node cannot read the step's settings"))
}

impl<'a> StepRun<'a> {
    pub(super) fn new(steps: &'a Steps, work: &'a WorkItem, index: u32, progress: &'a Progress) -> Self {
        let state = steps.log.view().state;
        let files = state.runs.work_files(&work.event);
        let lookups = Arc::new(Lookups::of(&state, &work.event));
        Self {
            steps,
            work,
            index,
            progress,
            files,
            lookups,
            site_version: parking_lot::Mutex::new(None),
            sources: parking_lot::Mutex::default(),
        }
    }

    pub(super) async fn run(&self, step: &Step, seen: &StepWatch<'_>) -> Report {
        if let Some(report) = self.refuse_held_files(step).or_else(|| self.keeps_undelivered().map(Ok)) {
            return report;
        }
        self.check_partner_values(step)?;
        if step.has_several_destinations() {
            return Box::pin(self.send_to_each(step)).await;
        }
        if matches!(step, Step::Action { kind: ActionKind::ProductMail, .. }) {
            return Box::pin(self.send_product_mail()).await;
        }
        if matches!(step, Step::Action { kind: ActionKind::As2Receipt, .. }) {
            return self.send_as2_receipt().await;
        }
        let change = match settings_of(step)? {
            // A mail inserts the partner's values for each recipient separately.
            mail @ StepChange::Notify(_) => mail,
            change => self.with_partner_values(step, change)?,
        };
        self.act(step, &change, seen).await.map(|report| self.with_left_out(report))
    }

    /// Runs a step that handles one file at a time.
    async fn run_basic(&self, step: &Step, seen: &StepWatch<'_>) -> Report {
        if self.has_own_files() {
            self.for_each_file(step, seen).await
        } else {
            self.steps.run_step(self.work, self.index, step, self.progress, seen).await
        }
    }

    /// Whether earlier steps have selected or created the run's files.
    fn has_own_files(&self) -> bool {
        !self.files.is_empty() && self.state().runs.files().contains(&self.work.event.id)
    }

    /// Returns the step's report if it must not run because a file is held for a scanner.
    fn refuse_held_files(&self, step: &Step) -> Option<Report> {
        let held = self.files.iter().find(|one| self.state().contents.is_held(one.file.blob));
        let one = held.filter(|_| !StepKind::of(step).accepts_held_files)?;
        let reason = format!("the virus scanner has not released {}", one.file.path);
        // Later failure-handling steps, such as a mail, still have to run.
        let is_for_failures = self.state().runs.run_failure(self.work.event.id).is_some();
        Some(if is_for_failures { Ok(format!("skipped: {reason}")) } else { Err(StepFailure::permanent(reason)) })
    }

    /// Reserves the values of `{counter}`, if the step's names use it.
    async fn take_numbers(&self, naming: Naming<'_>) -> Result<(), StepFailure> {
        let Some(pattern) = naming.counter() else { return Ok(()) };
        let account = &self.work.event.account;
        if self.noted().first_number.is_none()
            && flotilla_model::recovery::is_counter_held(&self.state(), account, &pattern)
        {
            return Err(self.waiting(format!(
                "waiting for a number that was not used before the recovery: ask the receivers for their last one, \
                 then run: flotilla route set-counter {account} --pattern '{pattern}' --next NUMBER"
            )));
        }
        self.change(RunChange::TakeNumbers { pattern, count: naming.count(self.files.len()).max(1) as u32 }).await
    }

    /// The paths of the step's results.
    async fn paths(&self, change: &StepChange) -> Result<Vec<FilePath>, StepFailure> {
        let change = change.clone();
        self.computed(move |_, values| Naming::of(&change, values.files.len()).paths(values)).await
    }

    /// The readers of a shared folder would take a payment twice if it had both the upload and a result of it.
    async fn refuse_second_form_in_share(&self, change: &StepChange) -> Result<(), StepFailure> {
        let state = self.state();
        let run = &self.work.event;
        let Some(upload) = flotilla_routes::shared_upload(&state, run, self.index as usize, &self.files) else {
            return Ok(());
        };
        // The step itself reports a name that cannot be made.
        if self.paths(change).await.unwrap_or_default().iter().any(|path| state.is_shared_path(&run.account, path)) {
            return Err(StepFailure::permanent(format!(
                "a shared folder would have both {upload} and a result of it, so its readers could take a payment twice: \
                 set deletes_original, or another folder, and retry with the current route"
            )));
        }
        Ok(())
    }

    /// `change` holds the settings of `stored`, with the partner's values.
    async fn act(&self, stored: &Step, change: &StepChange, seen: &StepWatch<'_>) -> Report {
        // Before the numbers are taken, so that `{counter}` follows the order of the deliveries.
        if let StepChange::Send(step) = change {
            if !self.sends_as2(step) {
                self.wait_for_site(&step.site).await?;
            }
            self.wait_for_earlier_events(&step.site).await?;
        }
        let removes_signature = matches!(change, StepChange::Verify(verify) if verify.signature.is_none());
        if removes_signature || matches!(change, StepChange::Decompress(_) | StepChange::Decrypt(_)) {
            flotilla_routes::check_guarded_input(&self.state(), &self.work.event, self.index as usize, &self.files)
                .map_err(StepFailure::permanent)?;
        }
        let naming = Naming::of(change, self.files.len());
        self.take_numbers(naming).await?;
        self.refuse_second_form_in_share(change).await?;
        let paths = || self.paths(change);
        match change {
            StepChange::Read(step) => self.read_values(step).await,
            StepChange::When(step) if routes::is_condition(&self.work.event.route.steps, self.index as usize) => {
                self.test_values(step).await
            }
            StepChange::When(_) | StepChange::Schedule(_) | StepChange::OnFailure(_) => Ok(change.in_words()),
            StepChange::Select(step) => self.select(step).await,
            StepChange::WaitFor(step) => self.wait_for(step).await,
            StepChange::Copy(CopyStep(step)) => self.place(step, paths().await?, false).await,
            StepChange::Rename(RenameStep(step)) if self.work.event.route.has_work_area() => {
                self.place(step, paths().await?, true).await?;
                Ok(format!("renamed to {} in the work area", self.names_now()))
            }
            StepChange::Move(MoveStep(step)) | StepChange::Rename(RenameStep(step)) => {
                self.place(step, paths().await?, true).await
            }
            StepChange::Delete(_) => self.delete().await,
            StepChange::Afterwards(step) => self.afterwards(step, paths().await?).await,
            StepChange::Compress(step) => self.compress(step, paths().await?).await,
            StepChange::Decompress(step) => self.decompress(step, naming).await,
            StepChange::Convert(step) => self.convert(step, paths().await?).await,
            StepChange::Encrypt(step) => self.encrypt(step, paths().await?).await,
            StepChange::Decrypt(step) => self.decrypt(step, paths().await?).await,
            StepChange::Sign(step) => self.sign(step, paths().await?).await,
            StepChange::Verify(step) => self.verify(step, paths().await?).await,
            StepChange::Send(step) if self.sends_as2(step) => {
                self.at_site(&step.site, self.send_as2(step, paths().await?)).await
            }
            StepChange::Send(step) => {
                self.at_site(&step.site, self.send(step, self.named_at_site(&step.site, paths().await?).await?)).await
            }
            StepChange::Fetch(step) => {
                self.wait_for_site(&step.site).await?;
                self.at_site(&step.site, Box::pin(self.fetch(step, naming))).await
            }
            StepChange::Guard(step) => self.guard(step).await,
            StepChange::Reconcile(step) => Box::pin(self.reconcile(step)).await,
            StepChange::Share(step) => self.share(step).await,
            StepChange::Answer(step) => Box::pin(self.write_answer(step)).await,
            StepChange::Hold(step) => self.hold(step).await,
            StepChange::Fail(step) => self.fail(step).await,
            StepChange::Publish(step) => self.publish(stored, step).await,
            StepChange::Scan(step) => self.scan(&step.scanner).await,
            StepChange::Notify(step) => self.notify_with_operators(step).await,
            StepChange::Command(step) if step.returns_files => {
                self.command_with_files(&step.program, &step.arguments, step.timeout_ms).await
            }
            StepChange::Checksum(_) | StepChange::Webhook(_) | StepChange::Command(_) | StepChange::Log(_) => {
                self.run_basic(stored, seen).await
            }
        }
    }

    /// Records the remote names before the first delivery, so that a search also finds a file whose outcome is unknown.
    async fn named_at_site(&self, site: &str, paths: Vec<FilePath>) -> Result<Vec<FilePath>, StepFailure> {
        let done = self.noted().done;
        let parts = paths.get(done as usize..).unwrap_or_default().chunks(SITE_NAMES_PER_COMMAND);
        for (first, part) in (done..).step_by(SITE_NAMES_PER_COMMAND).zip(parts) {
            self.change(RunChange::NameAtSite { site: site.to_owned(), first, paths: part.to_vec() }).await?;
        }
        Ok(paths)
    }

    /// Runs a basic step as if each file had been uploaded separately.
    async fn for_each_file(&self, step: &Step, seen: &StepWatch<'_>) -> Report {
        let mut details = Vec::new();
        for (done, one) in (0..).zip(&self.files).skip(self.noted().done as usize) {
            if !step.is_idempotent() {
                self.change(RunChange::Progress { done, is_in_doubt: true }).await?;
            }
            let work = WorkItem { event: Arc::new(self.event_about(one)), lease: self.work.lease };
            details.push(self.steps.run_step(&work, self.index, step, self.progress, seen).await?);
            self.progress.advanced();
            // Steps such as `log` never yield, and a run may have thousands of files.
            tokio::task::consume_budget().await;
        }
        Ok(listed(details.iter()))
    }

    fn event_about(&self, one: &WorkFile) -> EventRecord {
        let mut event = EventRecord::clone(&self.work.event);
        event.subject = Subject::File(Box::new(one.file.clone()));
        event
    }

    fn state(&self) -> Arc<State> {
        self.steps.log.view().state
    }

    fn noted(&self) -> StepProgress {
        self.state().runs.step_progress(self.work.event.id, self.index)
    }

    fn values(&self) -> Placeholders<'_> {
        Placeholders {
            // The folders of `fetch` belong to none of the run's files.
            is_joint: self.work.event.route.steps.get(self.index as usize).is_some_and(|step| step.kind() == "fetch"),
            first_number: self.noted().first_number.unwrap_or(1),
            ..Placeholders::of(&self.work.event, &self.files, &self.lookups)
        }
    }

    /// Runs work on a blocking thread. Use it for work that grows with the number of files in the run or account. An error fails the step
    /// permanently.
    async fn computed<T: Send + 'static>(
        &self,
        compute: impl FnOnce(&State, &Placeholders<'_>) -> Result<T, NamingError> + Send + 'static,
    ) -> Result<T, StepFailure> {
        let state = self.state();
        let event = Arc::clone(&self.work.event);
        let files = self.files.clone();
        let first_number = self.values().first_number;
        let lookups = Arc::clone(&self.lookups);
        let thread = tokio::task::spawn_blocking(move || {
            compute(&state, &Placeholders { first_number, ..Placeholders::of(&event, &files, &lookups) })
        });
        thread.await.map_err(StepFailure::retryable)?.map_err(StepFailure::permanent)
    }

    /// The run's files after this step's changes.
    fn names_now(&self) -> String {
        listed(self.state().runs.work_files(&self.work.event).iter().map(|one| &one.file.path))
    }

    fn waiting(&self, message: String) -> StepFailure {
        self.waiting_at_most(message, WAITING_MS_MAX)
    }

    fn waiting_at_most(&self, message: String, delay_ms_max: u64) -> StepFailure {
        StepFailure::waiting(self.work, message, delay_ms_max)
    }
}
