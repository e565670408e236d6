//! The panel that tries a draft: as a dry run, or as a test on a copy of a file.

use actix_web::web::{self, Bytes};
use askama::Template;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_api::{
    DryRun, DryRunRequest, EventQuery, Password, RouteTest, RouteTestOutcome, RouteTestRequest, StepChange,
    TestedFiles, TestedStep, TestedStepOutcome, TransferQuery,
};
use flotilla_model::{AccountName, EventId, TransferId};

use super::draft::LISTED_MAX;
use super::editing::Editing;
use super::labels::in_console_words;
use super::sentence::{Sentence, verb_of};
use super::step::{AFTERWARDS, ON_FAILURE, READ, SCHEDULE, WHEN};
use crate::error::ApiError;
use crate::filters;
use crate::form::{FILE_FIELD, filled};
use crate::pages::accounts::quota::read_megabytes;
use crate::resources::{dry_run, events, route_test, transfers};
use crate::server::Body;

/// The number of recent transfers or events that are offered.
const SUBJECTS_MAX: usize = 20;
const FILES_NAMED_MAX: usize = 10;

#[derive(Default, Template)]
#[template(path = "route_trial.html")]
pub(super) struct Trial {
    /// The partner for whom a shared route is tried.
    partner: String,
    /// The path of a file, or the number of a transfer or an event.
    subject: String,
    size: String,
    /// The name and the contents of a file from the visitor's computer.
    sample: Option<(String, Bytes)>,
    dry_run: Option<DryRun>,
    test: Option<RouteTest>,
    is_shared: bool,
    is_schedule: bool,
    is_of_files: bool,
    may_test: bool,
    /// An operator can test only the saved steps.
    tests_saved_steps: bool,
    /// The sentence of *When*, without its verb. The server describes that step in the syntax of the command line.
    start: String,
    partners: Vec<String>,
    /// The value and the text of each suggestion for `subject`.
    subjects: Vec<(String, String)>,
    error: Option<String>,
}

fn one(error: ApiError) -> Vec<ApiError> {
    let is_of_subject = matches!(error.field.as_deref(), None | Some("path" | "size" | "sample_base64"));
    vec![if is_of_subject { error.at("subject") } else { error }]
}

impl Trial {
    pub(super) fn of_fields(fields: &[(String, String)]) -> Self {
        let text = |name: &str| fields.iter().find(|(field, _)| field == name).and_then(|(_, text)| filled(text));
        let [partner, subject, size] = ["partner", "subject", "size"].map(|name| text(name).unwrap_or_default());
        Self { partner, subject, size, ..Self::default() }
    }

    pub(super) fn with_sample(fields: &[(String, String)], contents: Bytes) -> Self {
        let name = fields.iter().find(|(field, name)| field == FILE_FIELD && !name.is_empty());
        Self { sample: name.map(|(_, name)| (name.clone(), contents)), ..Self::of_fields(fields) }
    }

    /// The sample and the path at which it arrives: the one that was typed, or else its own name in the folder of *When*.
    fn arriving_sample(&self, editing: &Editing) -> Option<(String, &Bytes)> {
        let (name, contents) = self.sample.as_ref().filter(|_| editing.draft.is_of_files())?;
        let folder = editing.draft.steps.first().map_or("", |when| when.get("folder").trim().trim_matches('/'));
        let own_path = || if folder.is_empty() { name.clone() } else { format!("{folder}/{name}") };
        Some((filled(&self.subject).unwrap_or_else(own_path), contents))
    }

    /// The first partners of a shared route.
    fn partners_of(editing: &Editing) -> Vec<String> {
        let draft = &editing.draft;
        let state = editing.visitor.admin.view().state;
        let is_member = |name: &&AccountName| {
            state.settings_of(name).groups().iter().any(|group| draft.groups.contains(group.as_str()))
        };
        let accounts = state.partners.accounts().iter().map(|(name, _)| name).take_while(|_| !draft.groups.is_empty());
        let members = accounts.filter(is_member).map(ToString::to_string);
        draft.accounts.iter().chain(editing.long_list()).cloned().chain(members).take(LISTED_MAX).collect()
    }

    /// The route's own account, the chosen partner, or else the first one.
    fn account(&self, editing: &Editing) -> Result<String, ApiError> {
        let account = editing.draft.owner().or(Some(self.partner.as_str())).and_then(filled);
        let account = account.or_else(|| Self::partners_of(editing).into_iter().next());
        account.ok_or_else(|| ApiError::invalid("subject", "choose a partner first"))
    }

    /// Fills the lists. The visitor must be allowed to see all accounts.
    pub(super) async fn prepare(&mut self, editing: &Editing, error: Option<String>) -> Result<(), ApiError> {
        let Editing { visitor, draft, .. } = editing;
        (self.is_shared, self.is_schedule, self.is_of_files) =
            (draft.is_shared, draft.is_schedule(), draft.is_of_files());
        self.tests_saved_steps = visitor.administer().is_err();
        let has_steps = !self.tests_saved_steps || draft.version != 0;
        self.may_test = draft.has_names() && has_steps && visitor.operate().is_ok();
        self.error = error;
        self.partners = Self::partners_of(editing);
        self.start =
            draft.steps.first().map(|step| Sentence::new(&step.kind, step.settings()).rest).unwrap_or_default();
        let Some(account) = self.account(editing).ok().filter(|name| AccountName::parse(name).is_ok()) else {
            return Ok(());
        };
        let admin = visitor.admin.clone();
        let limit = Some(SUBJECTS_MAX);
        let account = Some(account);
        if self.is_of_files {
            let direction = Some("sent".to_owned());
            let query = web::Query(TransferQuery { limit, account, direction, ..TransferQuery::default() });
            let found = transfers::list(admin, visitor.read_of()?, query).await?.into_inner().items;
            let files = found.into_iter().filter(|row| !row.is_run());
            self.subjects = files.map(|row| (row.path, format!("transfer {}", row.id.0))).collect();
        } else if !self.is_schedule {
            let query = web::Query(EventQuery { limit, account, kind: Some(draft.kind()), ..EventQuery::default() });
            let found = events::list(admin, visitor.read_of()?, query).await?.into_inner().items;
            self.subjects =
                found.into_iter().map(|row| (row.id.0.to_string(), format!("{}, {}", row.kind, row.state))).collect();
        }
        Ok(())
    }

    /// No webhook is called here, so any key can stand for a stored one, which may belong to another route.
    fn steps(editing: &Editing) -> Result<Option<Vec<StepChange>>, Vec<ApiError>> {
        let mut steps = editing.changes()?;
        for step in &mut steps {
            if let StepChange::Webhook(webhook) = step {
                webhook.key = webhook.key.take().or_else(|| webhook.keep_key.then(|| Password::new("unused")));
            }
        }
        Ok(Some(steps))
    }

    pub(super) async fn dry_run(&mut self, editing: &Editing) -> Result<(), Vec<ApiError>> {
        let Editing { visitor, draft, .. } = editing;
        let wanted = DryRunRequest { steps: Self::steps(editing)?, ..DryRunRequest::default() };
        let size_bytes = read_megabytes("size", &self.size).map_err(one)?;
        let sample = self.arriving_sample(editing).map(|(path, contents)| (path, contents.len() as u64));
        let (path, sample_bytes) = sample.unzip();
        let request = match (draft.is_of_files(), self.subject.parse::<u64>()) {
            _ if path.is_some() => DryRunRequest { path, size_bytes: sample_bytes, ..wanted },
            _ if draft.is_schedule() => DryRunRequest { schedule: Some(draft.name.clone()), ..wanted },
            (true, Ok(id)) => DryRunRequest { transfer: Some(TransferId(id)), ..wanted },
            (true, _) if self.subject.is_empty() => return Err(one(ApiError::invalid("subject", "choose a file"))),
            // A file name allows a dry run for a partner who has sent nothing yet.
            (true, Err(_)) => DryRunRequest { path: Some(self.subject.clone()), size_bytes, ..wanted },
            (false, Ok(id)) => DryRunRequest { event: Some(EventId(id)), ..wanted },
            (false, Err(_)) => return Err(one(ApiError::invalid("subject", "enter the number of an event"))),
        };
        let account = web::Path::from(self.account(editing).map_err(one)?);
        let guard = visitor.read().map_err(one)?;
        let found = dry_run::dry_run(visitor.admin.clone(), guard, account, Body(request)).await.map_err(one)?;
        self.dry_run = Some(found.into_inner());
        Ok(())
    }

    pub(super) async fn test(&mut self, editing: &Editing) -> Result<(), Vec<ApiError>> {
        let Editing { visitor, draft, .. } = editing;
        // The default partner of a shared route may be one that a delegate must not see.
        visitor.operate().map_err(one)?;
        let steps = if visitor.administer().is_ok() { Self::steps(editing)? } else { None };
        let account = self.account(editing).map_err(one)?;
        let sample = self.arriving_sample(editing).map(|(path, contents)| (path, STANDARD.encode(contents)));
        let (of_sample, sample_base64) = sample.unzip();
        let state = visitor.admin.view().state;
        let transfer = self.subject.parse::<u64>().ok().and_then(|id| state.transfers.get(&TransferId(id)));
        let of_transfer = transfer.filter(|row| row.account.as_str() == account).map(|row| row.path.to_string());
        let path = of_sample.or(of_transfer).or_else(|| filled(&self.subject)).filter(|_| draft.is_of_files());
        if draft.is_of_files() && path.is_none() {
            return Err(one(ApiError::invalid("subject", "choose a file of the partner, or a sample")));
        }
        let request = Body(RouteTestRequest { kind: Some(draft.kind()), steps, path, sample_base64 });
        let guard = visitor.operate_of().map_err(one)?;
        let found = route_test::test_route(visitor.admin.clone(), guard, web::Path::from(account), request).await;
        self.test = Some(found.map_err(one)?.into_inner());
        Ok(())
    }

    fn verb<'a>(&self, kind: &'a str) -> &'a str {
        verb_of(kind)
    }

    fn is_heading(&self, kind: &str) -> bool {
        kind == ON_FAILURE
    }

    /// A `when` behind a `read` tests values instead.
    fn is_start(&self, kind: &str, position: &u32) -> bool {
        let planned = self.dry_run.iter().flat_map(|run| &run.steps).map(|step| (step.step, &step.kind));
        let tested = self.test.iter().flat_map(|test| &test.steps).map(|step| (step.step, &step.kind));
        let follows_read = planned.chain(tested).any(|(earlier, kind)| earlier < *position && kind == READ);
        (kind == WHEN && !follows_read) || kind == SCHEDULE
    }

    fn outcome(&self, test: &RouteTest) -> &'static str {
        match test.outcome {
            RouteTestOutcome::Passed => "The test passed",
            RouteTestOutcome::Failed => "The test failed",
            RouteTestOutcome::Incomplete => "The test is incomplete",
        }
    }

    fn tone(&self, step: &TestedStep) -> &'static str {
        match step.outcome {
            TestedStepOutcome::Ran | TestedStepOutcome::Simulated | TestedStepOutcome::LoggedIn => "ok",
            TestedStepOutcome::Failed | TestedStepOutcome::Stopped => "bad",
            TestedStepOutcome::NotRun | TestedStepOutcome::Skipped => "",
        }
    }

    fn sample_bytes_max(&self) -> usize {
        RouteTestRequest::SAMPLE_BYTES_MAX
    }

    fn reworded(&self, text: &str) -> String {
        in_console_words(text)
    }

    /// The files of a step, unless it has passed on those that it got. *Afterwards* has the list of the files that stay.
    fn new_files(&self, test: &RouteTest, step: &TestedStep) -> Vec<String> {
        let earlier = test.steps.iter().take(step.step as usize).rfind(|earlier| earlier.kind != "send");
        let is_passed_on = earlier.is_some_and(|earlier| earlier.files == step.files) || step.kind == AFTERWARDS;
        if is_passed_on { Vec::new() } else { self.file_names(&step.files) }
    }

    fn file_names(&self, files: &TestedFiles) -> Vec<String> {
        let named = files.items.iter().take(FILES_NAMED_MAX).map(|file| match &file.account {
            Some(account) => format!("{} of {account}, {} B", file.path, filters::grouped(file.size_bytes)),
            None => format!("{}, {} B", file.path, filters::grouped(file.size_bytes)),
        });
        let mut names: Vec<_> = named.collect();
        let more = files.total.saturating_sub(names.len() as u64);
        names.extend((more > 0).then(|| format!("and {} more", filters::grouped(more))));
        names
    }
}
