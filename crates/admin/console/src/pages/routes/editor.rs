//! The route editor. Its buttons add and move steps, start a dry run on a file or an event, and save the route. Without scripts, each
//! button submits the form and gets an updated form back.

use actix_web::http::StatusCode;
use actix_web::web;
use askama::Template;
use flotilla_api::{
    AccountView, Deletions, DryRun, DryRunRequest, EventQuery, RouteChange, RouteQuery, StepChange, TransferQuery,
};
use flotilla_model::{EventId, EventKind, KindPattern, TransferId};
use serde::Deserialize;

use super::draft::{Draft, DraftStep};
use crate::error::ApiError;
use crate::form::{Checks, filled};
use crate::pages::accounts::quota::read_megabytes;
use crate::pages::schedules::unconfirmed_deletions;
use crate::problems::Code;
use crate::refusal::{Refusal, html, in_words};
use crate::resources::{dry_run, events, routes, steps, transfers};
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, see_other};

/// The number of recent transfers or events that are offered for a dry run.
const SUBJECTS_SHOWN: usize = 20;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/routes/edit").get(open).post(act));
}

#[derive(Template)]
#[template(path = "route.html")]
struct RoutePage {
    frame: Frame,
    draft: Draft,
    accounts: Vec<AccountView>,
    /// The id and name of each transfer or event that is offered for a dry run.
    subjects: Vec<(u64, String)>,
    subject: String,
    size: String,
    /// Validation errors, with the field names that the form uses.
    errors: Vec<ApiError>,
    rehearsal: Option<DryRun>,
    /// The deletions to confirm before saving a schedule that deletes files.
    deletions: Option<Deletions>,
}

impl RoutePage {
    fn is_of_files(&self) -> bool {
        is_of_files(&self.draft.kind)
    }

    /// The step kinds that apply to this route.
    fn kinds_to_add(&self) -> impl Iterator<Item = &'static str> {
        let has = |kind: &str| self.draft.steps.iter().any(|step| step.kind == kind);
        StepChange::kinds().into_iter().filter(move |kind| match *kind {
            "when" => self.is_of_files() && !has(kind),
            "schedule" => self.schedule().is_some() && !has(kind),
            "on-failure" => !has(kind),
            "select" | "wait-for" | "fetch" | "notify" | "webhook" | "command" | "log" => true,
            _ => self.is_of_files() || has("select") || has("wait-for") || has("command"),
        })
    }

    fn schedule(&self) -> Option<&str> {
        self.draft.kind.strip_prefix(KindPattern::SCHEDULE)
    }

    fn noun(&self) -> &'static str {
        if self.schedule().is_some() { "schedule" } else { "route" }
    }

    /// Whether any error refers to this step.
    fn is_wrong(&self, place: &usize) -> bool {
        let suffix = format!(".{place}");
        self.errors.iter().filter_map(|error| error.field.as_deref()).any(|field| field.ends_with(&suffix))
    }

    /// Turns `url.2` into `Step 3, url`.
    fn place_of(&self, field: &str) -> String {
        let of_step = field.split_once('.').and_then(|(name, place)| Some((name, place.parse::<usize>().ok()?)));
        of_step.map_or_else(|| field.to_owned(), |(name, place)| format!("Step {}, {name}", place + 1))
    }
}

/// Converts an API field name to the form's: `steps[2].arguments[1]` becomes `arguments.2`.
fn in_form(error: &ApiError) -> ApiError {
    let of_step = error.field.as_deref().and_then(|field| field.strip_prefix("steps[")?.split_once("]."));
    let field = of_step.map(|(place, name)| format!("{}.{place}", name.split(['[', '.']).next().unwrap_or(name)));
    ApiError { field: field.or_else(|| error.field.clone()), ..in_words(error) }
}

/// The subject of a dry run: a hypothetical file, or the id of a real one.
#[derive(Default)]
struct DryRunSubject {
    subject: String,
    size: String,
    deletions: Option<Deletions>,
}

fn is_of_files(kind: &str) -> bool {
    KindPattern::parse(kind).is_ok_and(|kind| kind.is_of_files())
}

#[derive(Deserialize)]
struct Which {
    account: String,
    #[serde(default)]
    kind: String,
    /// The name of an additional file route or of a schedule.
    #[serde(default)]
    name: String,
    /// The initial value of the dry run field.
    #[serde(default)]
    subject: String,
}

async fn open(visitor: Visitor, which: web::Query<Which>) -> Answer {
    let Which { account, kind, name, subject } = which.into_inner();
    let kind = filled(&kind).unwrap_or_else(|| EventKind::FILE_RECEIVED.to_owned());
    let kind = filled(&name)
        .filter(|_| kind.starts_with("file."))
        .map_or_else(|| kind.clone(), |name| format!("{kind}.{name}"));
    let starts = [(KindPattern::SCHEDULE, "schedule"), (KindPattern::NAMED_ROUTE, "when")];
    let steps =
        starts.iter().filter(|(start, _)| kind.starts_with(start)).map(|(_, step)| DraftStep::new(step)).collect();
    let query = web::Query(RouteQuery { kind: Some(kind.clone()) });
    let found = routes::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(account.clone()), query).await;
    let draft = match found {
        Ok(found) => Draft::of_view(&found.document),
        // The route does not exist yet: start a new draft.
        Err(error) if error.code == Code::NotFound => Draft { account, kind, steps, ..Draft::default() },
        Err(error) => return Err(error.into()),
    };
    show(&visitor, draft, DryRunSubject { subject, ..DryRunSubject::default() }, Ok(None)).await
}

/// Renders the form with its current input. `outcome` holds the result of a dry run, if one was requested.
async fn show(
    visitor: &Visitor,
    draft: Draft,
    trial: DryRunSubject,
    outcome: Result<Option<DryRun>, Refusal>,
) -> Answer {
    let (rehearsal, errors): (_, Vec<_>) = match outcome {
        Ok(rehearsal) => (rehearsal, Vec::new()),
        Err(refusal) => (None, refusal.errors().iter().map(in_form).collect()),
    };
    let status = errors.first().map_or(StatusCode::OK, |error| error.status);
    let section = if draft.kind.starts_with(KindPattern::SCHEDULE) { Section::Schedules } else { Section::Routes };
    let page = RoutePage {
        frame: visitor.frame(format!("Route of {}", draft.account), section),
        subjects: subjects(visitor, &draft).await?,
        accounts: super::offered(visitor).await?,
        draft,
        subject: trial.subject,
        size: trial.size,
        errors,
        rehearsal,
        deletions: trial.deletions,
    };
    Ok(html(status, &page))
}

async fn subjects(visitor: &Visitor, draft: &Draft) -> Result<Vec<(u64, String)>, ApiError> {
    let (admin, limit, account) = (visitor.admin.clone(), Some(SUBJECTS_SHOWN), Some(draft.account.clone()));
    if is_of_files(&draft.kind) {
        let query = web::Query(TransferQuery { limit, account, ..TransferQuery::default() });
        let found = transfers::list(admin, visitor.read_of()?, query).await?.into_inner().items;
        return Ok(found.into_iter().filter(|row| !row.is_run()).map(|row| (row.id.0, row.path)).collect());
    }
    let query = web::Query(EventQuery { limit, account, kind: Some(draft.kind.clone()), ..EventQuery::default() });
    let found = events::list(admin, visitor.read_of()?, query).await?.into_inner().items;
    Ok(found.into_iter().map(|row| (row.id.0, format!("{}, {}", row.kind, row.state))).collect())
}

/// The values that the form's buttons submit; any other value rearranges the draft.
const SET: &str = "set";
const REMOVE: &str = "remove";
const TRY: &str = "try";

async fn act(Form { visitor, fields }: Form<Vec<(String, String)>>) -> Answer {
    let mut draft = Draft::of_fields(&fields);
    let value = |name: &str| fields.iter().find(|(field, _)| field == name).map(|(_, value)| value.as_str());
    let [subject, size] = ["subject", "size"].map(|name| value(name).unwrap_or_default().to_owned());
    let trial = DryRunSubject { subject, size, deletions: None };
    // Use the last value; the first is only the default for the Enter key.
    let deed = fields.iter().rev().find(|(field, _)| field == "do").map_or("", |(_, value)| value.as_str());
    let confirmed = value("deletes");
    match if confirmed.is_some() { SET } else { deed } {
        SET => match set(&visitor, &draft, confirmed.unwrap_or_default()).await {
            Ok(None) => Ok(see_other(&format!("{}?done=route-set", list_of(&draft)))),
            Ok(deletions) => show(&visitor, draft, DryRunSubject { deletions, ..trial }, Ok(None)).await,
            Err(error) => show(&visitor, draft, trial, Err(error)).await,
        },
        REMOVE => remove(&visitor, draft).await,
        TRY => {
            let outcome = rehearse(&visitor, &draft, &trial).await;
            show(&visitor, draft, trial, outcome.map(Some)).await
        }
        deed => {
            draft.rearrange(deed);
            show(&visitor, draft, trial, Ok(None)).await
        }
    }
}

fn list_of(draft: &Draft) -> &'static str {
    if draft.kind.starts_with(KindPattern::SCHEDULE) { "/console/schedules" } else { "/console/routes" }
}

fn query(draft: &Draft) -> web::Query<RouteQuery> {
    web::Query(RouteQuery { kind: Some(draft.kind.clone()) })
}

/// Validates the steps, and collects the errors of all of them.
fn checked(visitor: &Visitor, draft: &Draft) -> Result<Vec<StepChange>, Refusal> {
    let (mut checks, secrets) = (Checks::default(), &visitor.admin.parts().secrets);
    for (position, step) in draft.steps.iter().enumerate() {
        checks.take(step.change(position).and_then(|change| steps::check(change, position, secrets)));
    }
    checks.take(draft.priority());
    checks.end()?;
    Ok(draft.changes()?)
}

/// Saves the route, or returns the deletions that the visitor has to confirm first.
async fn set(visitor: &Visitor, draft: &Draft, confirmed: &str) -> Result<Option<Deletions>, Refusal> {
    let (administrator, steps) = (visitor.administer()?, checked(visitor, draft)?);
    if steps.is_empty() {
        return Err(ApiError::invalid("steps", "a route needs at least one step")
            .remedy("add one, or remove the route")
            .into());
    }
    if let Some(name) = draft.kind.strip_prefix(KindPattern::SCHEDULE) {
        let request =
            DryRunRequest { schedule: Some(name.to_owned()), steps: Some(steps.clone()), ..Default::default() };
        if let Some(deletions) = unconfirmed_deletions(visitor, &draft.account, request, confirmed).await? {
            return Ok(Some(deletions));
        }
    }
    let body = Body(RouteChange { steps, lane: draft.lane(), priority: draft.priority()? });
    let (admin, account) = (visitor.admin.clone(), web::Path::from(draft.account.clone()));
    let expected = Precondition(Some(draft.version));
    routes::change(admin, administrator, account, query(draft), expected, body).await?;
    Ok(None)
}

async fn remove(visitor: &Visitor, draft: Draft) -> Answer {
    let (admin, account) = (visitor.admin.clone(), web::Path::from(draft.account.clone()));
    routes::remove(admin, visitor.administer()?, account, query(&draft), IfMatch(Some(draft.version))).await?;
    Ok(see_other(&format!("{}?done=route-removed", list_of(&draft))))
}

async fn rehearse(
    visitor: &Visitor,
    draft: &Draft,
    DryRunSubject { subject, size, .. }: &DryRunSubject,
) -> Result<DryRun, Refusal> {
    let (steps, size_bytes) = (Some(checked(visitor, draft)?), read_megabytes("size", size)?);
    let wanted = DryRunRequest { steps, ..DryRunRequest::default() };
    let schedule = draft.kind.strip_prefix(KindPattern::SCHEDULE).map(str::to_owned);
    let request = match (is_of_files(&draft.kind), subject.trim().parse::<u64>()) {
        _ if schedule.is_some() => DryRunRequest { schedule, ..wanted },
        (_, Err(_)) if subject.trim().is_empty() => {
            return Err(ApiError::invalid("subject", "Enter a file name, or the number of a transfer or event").into());
        }
        (true, Ok(id)) => DryRunRequest { transfer: Some(TransferId(id)), ..wanted },
        // A file name allows a dry run for a partner who has sent nothing yet.
        (true, Err(_)) => DryRunRequest { path: Some(subject.trim().to_owned()), size_bytes, ..wanted },
        (false, Ok(id)) => DryRunRequest { event: Some(EventId(id)), ..wanted },
        (false, Err(_)) => return Err(ApiError::invalid("subject", "Enter the number of an event").into()),
    };
    let (admin, account) = (visitor.admin.clone(), web::Path::from(draft.account.clone()));
    Ok(dry_run::dry_run(admin, visitor.read()?, account, Body(request)).await?.into_inner())
}
