//! *Schedules*: their next and last runs. They are edited as routes.

use actix_web::web;
use askama::Template;
use flotilla_api::{AccountView, Deletions, DryRunRequest, ScheduleView, SchedulesQuery, to_ms};
use serde::Deserialize;

use super::routes::steps_text;
use crate::error::ApiError;
use crate::listing::{SortKey, select};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::{dry_run, schedules};
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/schedules").get(list).post(run));
}

#[derive(Template)]
#[template(path = "schedules.html")]
struct SchedulesPage {
    frame: Frame,
    account: String,
    schedules: Vec<ScheduleView>,
    accounts: Vec<AccountView>,
    pager: Pager,
}

#[derive(Template)]
#[template(path = "schedule_run.html")]
struct RunQuestionPage {
    frame: Frame,
    schedule: WhichSchedule,
    deletions: Deletions,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WhichSchedule {
    account: String,
    name: String,
    /// The number of files whose deletion the visitor has confirmed.
    deletes: String,
}

async fn list(visitor: Visitor, list: ListRequest, which: web::Query<WhichSchedule>) -> Answer {
    let query = web::Query(SchedulesQuery { account: None });
    let wanted = which.account.trim().to_lowercase();
    let mut schedules = schedules::list(visitor.admin.clone(), visitor.read_of()?, query).await?.into_inner().items;
    schedules.retain(|row| row.account.to_lowercase().contains(&wanted));
    let found = select(schedules.into_iter(), &list.part(), |row, column| match column {
        "name" => SortKey::Text(&row.name),
        "next" => SortKey::Number(row.next_run_at.map_or(u64::MAX, to_ms)),
        "last" => SortKey::Number(row.last_run.as_ref().map_or(0, |run| to_ms(run.due_at))),
        _ => SortKey::Text(&row.account),
    });
    if list.is_table() {
        let names = ["account", "schedule", "steps", "next_run", "last_run", "last_state"];
        return table("schedules", names, found.items.into_iter().map(cells));
    }
    Ok(page(&SchedulesPage {
        frame: visitor.frame("Schedules", Section::Schedules),
        account: which.into_inner().account,
        pager: list.pager("/console/schedules", "account", found.total),
        schedules: found.items,
        accounts: super::routes::offered(&visitor).await?,
    }))
}

fn cells(row: ScheduleView) -> [String; 6] {
    let next_run = row.next_run_at.map(|at| at.to_string()).unwrap_or_default();
    let (last_run, last_state) = row.last_run.map(|run| (run.due_at.to_string(), run.state)).unwrap_or_default();
    [row.account, row.name, steps_text(&row.steps), next_run, last_run, last_state]
}

/// The deletions that need confirmation: all of them, unless the visitor has already `confirmed` at least that many.
async fn unconfirmed_deletions(
    visitor: &Visitor,
    account: &str,
    request: DryRunRequest,
    confirmed: &str,
) -> Result<Option<Deletions>, ApiError> {
    let account = web::Path::from(account.to_owned());
    let found = dry_run::dry_run(visitor.admin.clone(), visitor.read()?, account, Body(request)).await?;
    Ok(found.deletes.filter(|deletions| confirmed.parse().ok() < Some(deletions.files)))
}

async fn run(Form { visitor, fields }: Form<WhichSchedule>) -> Answer {
    let operator = visitor.operate()?;
    let request = DryRunRequest { schedule: Some(fields.name.clone()), ..DryRunRequest::default() };
    if let Some(deletions) = unconfirmed_deletions(&visitor, &fields.account, request, &fields.deletes).await? {
        let frame = visitor.frame(format!("Run {} of {}", fields.name, fields.account), Section::Schedules);
        return Ok(page(&RunQuestionPage { frame, schedule: fields, deletions }));
    }
    schedules::run(visitor.admin.clone(), operator, web::Path::from((fields.account, fields.name))).await?;
    Ok(see_other("/console/schedules?done=schedule-started"))
}
