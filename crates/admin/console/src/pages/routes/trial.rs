//! The panel that tries a draft: as a dry run, or as a test on a copy of a file.

use actix_web::web;
use askama::Template;
use flotilla_api::{
    DryRun, DryRunRequest, EventQuery, Password, RouteTest, RouteTestOutcome, RouteTestRequest, StepChange,
    TestedFiles, TestedStep, TestedStepOutcome, TransferQuery,
};
use flotilla_model::{AccountName, EventId, TransferId};

use super::draft::LISTED_MAX;
use super::editing::Editing;
use super::sentence::{Sentence, verb_of};
use super::step::{ON_FAILURE, SCHEDULE, WHEN};
use crate::error::ApiError;
use crate::filters;
use crate::form::filled;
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
    dry_run: Option<DryRun>,
    test: Option<RouteTest>,
    is_shared: bool,
    is_schedule: bool,
    is_of_files: bool,
    may_test: bool,
    /// The sentence of *When*, without its verb. The server describes that step in the syntax of the command line.
    start: String,
    partners: Vec<String>,
    /// The value and the text of each suggestion for `subject`.
    subjects: Vec<(String, String)>,
    error: Option<String>,
}

fn one(error: ApiError) -> Vec<ApiError> {
    let is_of_subject = matches!(error.field.as_deref(), None | Some("path" | "size"));
    vec![if is_of_subject { error.at("subject") } else { error }]
}

impl Trial {
    pub(super) fn of_fields(fields: &[(String, String)]) -> Self {
        let text = |name: &str| fields.iter().find(|(field, _)| field == name).and_then(|(_, text)| filled(text));
        let [partner, subject, size] = ["partner", "subject", "size"].map(|name| text(name).unwrap_or_default());
        Self { partner, subject, size, ..Self::default() }
    }

    /// The first partners of a shared route.
    fn partners_of(editing: &Editing) -> Vec<String> {
        let (draft, state) = (&editing.draft, editing.visitor.admin.view().state);
        let is_member = |name: &&AccountName| {
            state.settings_of(name).groups().iter().any(|group| draft.groups.contains(group.as_str()))
        };
        let accounts = state.accounts.iter().map(|(name, _)| name).take_while(|_| !draft.groups.is_empty());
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
        (self.may_test, self.error) = (draft.has_names() && visitor.administer().is_ok(), error);
        self.partners = Self::partners_of(editing);
        self.start =
            draft.steps.first().map(|step| Sentence::new(&step.kind, step.settings()).rest).unwrap_or_default();
        let Some(account) = self.account(editing).ok().filter(|name| AccountName::parse(name).is_ok()) else {
            return Ok(());
        };
        let (admin, limit, account) = (visitor.admin.clone(), Some(SUBJECTS_MAX), Some(account));
        if self.is_of_files {
            let query = web::Query(TransferQuery { limit, account, ..TransferQuery::default() });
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
        let request = match (draft.is_of_files(), self.subject.parse::<u64>()) {
            _ if draft.is_schedule() => DryRunRequest { schedule: Some(draft.name.clone()), ..wanted },
            (true, Ok(id)) => DryRunRequest { transfer: Some(TransferId(id)), ..wanted },
            (true, _) if self.subject.is_empty() => return Err(one(ApiError::invalid("subject", "choose a file"))),
            // A file name allows a dry run for a partner who has sent nothing yet.
            (true, Err(_)) => DryRunRequest { path: Some(self.subject.clone()), size_bytes, ..wanted },
            (false, Ok(id)) => DryRunRequest { event: Some(EventId(id)), ..wanted },
            (false, Err(_)) => return Err(one(ApiError::invalid("subject", "enter the number of an event"))),
        };
        let (account, guard) = (web::Path::from(self.account(editing).map_err(one)?), visitor.read().map_err(one)?);
        let found = dry_run::dry_run(visitor.admin.clone(), guard, account, Body(request)).await.map_err(one)?;
        self.dry_run = Some(found.into_inner());
        Ok(())
    }

    pub(super) async fn test(&mut self, editing: &Editing) -> Result<(), Vec<ApiError>> {
        let Editing { visitor, draft, .. } = editing;
        let (steps, account) = (Self::steps(editing)?, self.account(editing).map_err(one)?);
        let state = visitor.admin.view().state;
        let transfer = self.subject.parse::<u64>().ok().and_then(|id| state.transfers.get(&TransferId(id)));
        let of_transfer = transfer.filter(|row| row.account.as_str() == account).map(|row| row.path.to_string());
        let path = of_transfer.or_else(|| filled(&self.subject)).filter(|_| draft.is_of_files());
        if draft.is_of_files() && path.is_none() {
            return Err(one(ApiError::invalid("subject", "choose a file")));
        }
        let request = Body(RouteTestRequest { kind: Some(draft.kind()), steps, path, ..RouteTestRequest::default() });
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

    fn is_start(&self, kind: &str) -> bool {
        kind == WHEN || kind == SCHEDULE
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

    fn file_names(&self, files: &TestedFiles) -> Vec<String> {
        let named = files.items.iter().take(FILES_NAMED_MAX).map(|file| match &file.account {
            Some(account) => format!("{} of {account}", file.path),
            None => file.path.clone(),
        });
        let mut names: Vec<_> = named.collect();
        let more = files.total.saturating_sub(names.len() as u64);
        names.extend((more > 0).then(|| format!("and {} more", filters::grouped(more))));
        names
    }
}
