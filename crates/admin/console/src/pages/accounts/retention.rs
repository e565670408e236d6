//! *Retention*: how long the files of a folder are kept. A rule is stored as a schedule with the steps `select` and `delete`.

use actix_web::web;
use askama::Template;
use flotilla_api::{Deletions, DryRunRequest, RouteChange, RouteQuery, RouteView, RoutesQuery, StepChange, StepView};
use flotilla_model::{AccountName, FilePath, KindPattern};
use flotilla_routes::SelectStep;
use serde::Deserialize;

use super::PATH;
use crate::error::ApiError;
use crate::form::{Checks, filled};
use crate::listing::Part;
use crate::resources::{accounts, dry_run, files, routes};
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, page, see_other};

/// The list has no minutes, so that a slip cannot delete the files that have just arrived.
const UNITS: [&str; 5] = ["hours", "days", "weeks", "months", "years"];
const COUNT_MAX: u32 = 9999;
/// The form suggests the folders of this many files. Other folders must be typed.
const FILES_READ: usize = 1000;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}/retention").get(show).post(save))
        .service(web::resource("/accounts/{name}/retention/remove").post(remove));
}

/// A schedule that does nothing but delete the old files of one folder.
pub(super) struct Rule {
    /// The name of the schedule.
    name: String,
    /// Empty for the top folder.
    folder: String,
    has_subfolders: bool,
    age: String,
    is_paused: bool,
    /// 0 for a rule that is not saved yet.
    version: u64,
}

impl Rule {
    pub(super) fn of(route: &RouteView) -> Option<Self> {
        let name = route.kind.strip_prefix(KindPattern::SCHEDULE)?.to_owned();
        let steps: Vec<_> = route.steps.iter().map(StepView::as_change).collect();
        let [StepChange::Schedule(times), StepChange::Select(select), StepChange::Delete(_)] = steps[..] else {
            return None;
        };
        let folder = select.folder.clone();
        let older_than = select.older_than.clone();
        let plain = SelectStep { folder, older_than, recursive: select.recursive, ..SelectStep::default() };
        let age = select.older_than.as_ref().filter(|_| plain == *select)?.to_string();
        let folder = select.folder.as_deref().unwrap_or_default().trim_matches('/').to_owned();
        let has_subfolders = select.recursive;
        let is_paused = times.paused;
        Some(Self { name, folder, has_subfolders, age, is_paused, version: route.version })
    }

    pub(super) fn in_words(&self) -> String {
        let folder = if self.folder.is_empty() { "the top folder".to_owned() } else { format!("/{}", self.folder) };
        let below = if self.has_subfolders { " and its subfolders" } else { "" };
        let paused = if self.is_paused { " The schedule is paused." } else { "" };
        format!("Files in {folder}{below} are deleted {} after their arrival.{paused}", self.age)
    }

    fn covers(&self, other: &Self) -> bool {
        let is_above = self.folder.is_empty() || other.folder.starts_with(&format!("{}/", self.folder));
        self.folder == other.folder || (self.has_subfolders && is_above)
    }
}

#[derive(Template)]
#[template(path = "retention.html")]
struct RetentionPage {
    frame: Frame,
    account: String,
    rules: Vec<Rule>,
    folders: Vec<String>,
    units: [&'static str; 5],
}

#[derive(Template)]
#[template(path = "retention_review.html")]
struct ReviewPage {
    frame: Frame,
    account: String,
    choice: Choice,
    rule: Rule,
    replaced: Option<Rule>,
    /// Other rules that apply to some of the same files.
    overlapping: Vec<Rule>,
    deletions: Deletions,
    has_folder: bool,
}

async fn routes_of(visitor: &Visitor, account: &str) -> Result<Vec<RouteView>, ApiError> {
    // This call refuses accounts that do not exist, or are outside the visitor's scope.
    accounts::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(account.to_owned())).await?;
    let query = RoutesQuery { account: Some(account.to_owned()), ..RoutesQuery::default() };
    Ok(routes::list(visitor.admin.clone(), visitor.read_of()?, web::Query(query)).await?.into_inner().items)
}

async fn show(visitor: Visitor, account: web::Path<String>) -> Answer {
    let account = account.into_inner();
    let rules = routes_of(&visitor, &account).await?.iter().filter_map(Rule::of).collect();
    let found = files::search(&visitor.admin, visitor.read_of()?, &account, "", Part::first(FILES_READ)).await?;
    let parents = found.items.iter().flat_map(|file| file.path.match_indices('/').map(|(end, _)| &file.path[..end]));
    let mut folders: Vec<_> = parents.map(|folder| format!("/{}", folder.trim_start_matches('/'))).collect();
    folders.push("/".to_owned());
    folders.sort();
    folders.dedup();
    let frame = visitor.frame(format!("Retention for {account}"), Section::Accounts);
    Ok(page(&RetentionPage { frame, account, rules, folders, units: UNITS }))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Choice {
    folder: String,
    has_subfolders: bool,
    count: String,
    unit: String,
    /// From the review: the number of files whose deletion the visitor has confirmed, and the version of the rule that is replaced.
    deletes: Option<u64>,
    version: u64,
}

impl Choice {
    /// A blank field does not stand for the top folder, because a forgotten field must not select all files.
    fn read_folder(&self) -> Result<String, ApiError> {
        let folder = filled(&self.folder)
            .ok_or_else(|| ApiError::invalid("folder", "enter a folder, or / for the top folder"))?;
        let folder = folder.trim_matches('/');
        // `select` would fill in a placeholder, so `in/{date}` would never reach the folders of earlier days.
        if folder.contains(['{', '}']) {
            let error = ApiError::invalid("folder", "a retention rule cannot have a placeholder such as {date}");
            return Err(error.remedy("enter the folder above it, and include subfolders"));
        }
        if !folder.is_empty() {
            FilePath::parse(folder).map_err(|error| ApiError::invalid("folder", error.to_string()))?;
        }
        Ok(folder.to_owned())
    }

    fn read_age(&self) -> Result<String, ApiError> {
        let count = self.count.trim().parse::<u32>().ok().filter(|count| (1..=COUNT_MAX).contains(count));
        let count =
            count.ok_or_else(|| ApiError::invalid("count", format!("enter a whole number from 1 to {COUNT_MAX}")))?;
        if !UNITS.contains(&self.unit.as_str()) {
            return Err(ApiError::invalid("unit", format!("choose one of {}", UNITS.join(", "))));
        }
        Ok(format!("{count} {}", if count == 1 { self.unit.trim_end_matches('s') } else { &self.unit }))
    }
}

/// The first of `retention`, `retention-2` and so on that no schedule of the account has.
fn free_name(routes: &[RouteView]) -> String {
    let is_taken = |name: &str| routes.iter().any(|route| route.kind.strip_prefix(KindPattern::SCHEDULE) == Some(name));
    let mut name = "retention".to_owned();
    let mut number = 1;
    while is_taken(&name) {
        number += 1;
        name = format!("retention-{number}");
    }
    name
}

/// The schedule for a rule. A `former` schedule keeps its times, lane and priority.
fn schedule_of(rule: &Rule, former: Option<&RouteView>) -> Result<RouteChange, ApiError> {
    let step = |kind: &str, pairs: &[(&str, &str)]| {
        let pairs: Vec<_> = pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
        StepChange::from_pairs(kind, &pairs)
    };
    let recursive = rule.has_subfolders.to_string();
    let select =
        [("folder", rule.folder.as_str()), ("recursive", recursive.as_str()), ("older_than", rule.age.as_str())];
    let steps = vec![step("schedule", &[("every", "1h")])?, step("select", &select)?, step("delete", &[])?];
    let mut change = RouteChange { steps, ..RouteChange::default() };
    if let Some(former) = former {
        change.steps[0] = former.steps[0].as_change().clone();
        change.lane = former.lane.clone();
        change.priority = former.priority;
    }
    Ok(change)
}

fn query_of(name: &str) -> web::Query<RouteQuery> {
    web::Query(RouteQuery { kind: Some(format!("{}{name}", KindPattern::SCHEDULE)) })
}

/// Shows the review first, and again if more files would be deleted than the visitor has confirmed.
async fn save(Form { visitor, fields: choice }: Form<Choice>, account: web::Path<String>) -> Answer {
    let guard = visitor.administer()?;
    let account = account.into_inner();
    let mut checks = Checks::default();
    let folder = checks.take(choice.read_folder()).unwrap_or_default();
    let age = checks.take(choice.read_age()).unwrap_or_default();
    checks.end()?;
    let all = routes_of(&visitor, &account).await?;
    let former = all.iter().find(|route| Rule::of(route).is_some_and(|rule| rule.folder == folder));
    let replaced = former.and_then(Rule::of);
    let (name, version, is_paused) = replaced
        .as_ref()
        .map_or_else(|| (free_name(&all), 0, false), |old| (old.name.clone(), old.version, old.is_paused));
    let rule = Rule { name, folder, has_subfolders: choice.has_subfolders, age, is_paused, version };
    let change = schedule_of(&rule, former)?;
    let path = || web::Path::from(account.clone());
    let request = DryRunRequest {
        schedule: Some(rule.name.clone()),
        steps: Some(change.steps.clone()),
        ..DryRunRequest::default()
    };
    let run = dry_run::dry_run(visitor.admin.clone(), visitor.read()?, path(), Body(request)).await?.into_inner();
    if let Some(problem) = run.steps.iter().filter(|step| step.kind == "select").find_map(|step| step.problem.clone()) {
        return Err(ApiError::invalid("folder", problem).into());
    }
    let deletions = run.deletes.ok_or_else(|| ApiError::internal("the files cannot be counted"))?;
    if choice.deletes < Some(deletions.files) || choice.version != version {
        let overlaps = |other: &Rule| other.name != rule.name && (other.covers(&rule) || rule.covers(other));
        let overlapping = all.iter().filter_map(Rule::of).filter(overlaps).collect();
        let frame = visitor.frame(format!("Retention for {account}"), Section::Accounts);
        let state = visitor.admin.view().state;
        let has_folder = AccountName::parse(&account).is_ok_and(|name| state.folder_exists(&name, &rule.folder));
        return Ok(page(&ReviewPage { frame, account, choice, rule, replaced, overlapping, deletions, has_folder }));
    }
    routes::change(
        visitor.admin.clone(),
        guard,
        path(),
        query_of(&rule.name),
        Precondition(Some(version)),
        Body(change),
    )
    .await?;
    Ok(see_other(&format!("{PATH}/{account}/retention?done=retention-saved")))
}

#[derive(Deserialize)]
struct WhichRule {
    name: String,
    version: u64,
}

async fn remove(Form { visitor, fields }: Form<WhichRule>, account: web::Path<String>) -> Answer {
    let next = format!("{PATH}/{account}/retention?done=retention-removed");
    let query = query_of(&fields.name);
    let expected = IfMatch(Some(fields.version));
    routes::remove(visitor.admin.clone(), visitor.administer()?, account, query, expected).await?;
    Ok(see_other(&next))
}
