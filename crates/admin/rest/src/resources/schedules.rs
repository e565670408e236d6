//! `schedules`: routes that run at fixed times. They are set and removed as routes.

use actix_web::web;
use flotilla_api::{Page, ScheduleRunView, ScheduleView, SchedulesQuery, StepView, from_ms, wording};
use flotilla_model::{
    AccountName, Command, EventEnd, FailureText, FireSchedule, Firing, KindPattern, ScheduleRun, State, StepReport,
    StepResult, routes,
};
use flotilla_routes::Times;

use super::{name_in_path, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Operate, ReadOf, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes
        .get("/schedules", list)
        .named("listSchedules", "Schedules with their next and last runs")
        .explained("A schedule is a route of the kind `file.scheduled.NAME` whose first step is `schedule`.");
    routes
        .post("/schedules/{account}/{name}/operations/run", run)
        .named("runSchedule", "Starts an extra run now, unless one is in progress")
        .refuses(&[Code::WrongState]);
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<SchedulesQuery>,
) -> Result<web::Json<Page<ScheduleView>>, ApiError> {
    let state = admin.view().state;
    let is_wanted = |account: &AccountName| {
        scope.covers(account) && query.account.as_ref().is_none_or(|name| name == account.as_str())
    };
    let mut keys: Vec<_> = state.schedule_keys().filter(|(account, _)| is_wanted(account)).collect();
    keys.sort();
    let mut known = KnownRoutes::new();
    let items = keys.iter().filter_map(|key| scope.shown(&state, describe(&state, key, &mut known))).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn run(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    path: web::Path<(String, String)>,
) -> Result<web::Json<ScheduleView>, ApiError> {
    let account = name_in_path(&path.0)?;
    let name = &path.1;
    let missing = || ApiError::not_found(format!("the account {account} has no schedule {name:?}"));
    let kind = KindPattern::parse(&format!("{}{name}", KindPattern::SCHEDULE)).map_err(|_| missing())?;
    let key = (account.clone(), kind.clone());
    let state = admin.fresh_view().await?.state;
    if let Some(event) = routes::active_run(&state, &state.schedule(&key).ok_or_else(missing)?.0) {
        let error = ApiError::new(
            Code::WrongState,
            format!(
                "the last run has not finished: event {} is {}",
                event.id,
                wording::event_state(event.state.name())
            ),
        );
        return Err(error.remedy("wait for it, or retry or cancel the event"));
    }
    // A correction of the time does not change the date of a schedule's run.
    let uses_date = state.schedule(&key).is_some_and(|(_, route)| route.steps.iter().any(flotilla_routes::uses_date));
    if uses_date && state.clock_doubt().is_some() {
        let message = format!("the schedule uses the date, and {}", flotilla_model::ClockDoubt::CAUSE);
        return Err(ApiError::new(Code::WrongState, message).remedy(flotilla_api::ClockView::REMEDY));
    }
    let counting = {
        let key = key.clone();
        move || {
            super::route_hazards::check_further_run(&state, &key, now_ms())?;
            let route = state.schedule(&key).map(|(_, route)| route);
            Ok::<_, ApiError>(
                route.and_then(|route| flotilla_routes::deletions(&state, &key.0, &route.steps, now_ms())),
            )
        }
    };
    let deletes = web::block(counting).await.map_err(|error| ApiError::internal(error.to_string()))??;
    let node = admin.parts().facts.status().node;
    admin
        .change(
            &caller,
            Command::Routes(FireSchedule {
                account: account.clone(),
                kind,
                firing: Firing::Now,
                node,
                now_ms: now_ms(),
            }),
        )
        .await?;
    describe(&admin.view().state, &key, &mut KnownRoutes::new())
        .map(|view| web::Json(ScheduleView { deletes, ..view }))
        .ok_or_else(missing)
}

/// The parts of a schedule's view that are the same for all of its accounts.
struct KnownRoute {
    times: Result<Times, FailureText>,
    steps: Vec<StepView>,
    cron_warning: Option<String>,
    repeats_files: bool,
}

/// By the route's version.
type KnownRoutes = std::collections::BTreeMap<u64, KnownRoute>;

fn describe(state: &State, key: &(AccountName, KindPattern), known: &mut KnownRoutes) -> Option<ScheduleView> {
    let (row, route) = state.schedule(key)?;
    let known = known.entry(route.version).or_insert_with(|| {
        let times = Times::of(state, route).map_err(|error| FailureText::from(error.message));
        KnownRoute {
            times: times
                .and_then(|times| if times.has_ended(now_ms()) { Err("no further run".into()) } else { Ok(times) }),
            steps: route.steps.iter().map(steps::describe).collect(),
            cron_warning: flotilla_routes::cron_warning(&route.steps),
            repeats_files: flotilla_routes::repeats_files(route),
        }
    });
    let times = known.times.as_ref().map_err(Clone::clone);
    let times =
        if state.partners.accounts().get(&key.0)?.enabled { times } else { Err("the account is disabled".into()) };
    let times = if flotilla_model::migration::rests(state, &key.0, route) {
        Err("the schedule rests while the flow is on the old server".into())
    } else if row.is_suspended {
        Err("suspended by a restore or a correction of the time: check its files, then resume or save it".into())
    } else if times.is_ok() && state.clock_doubt().is_some() {
        Err(format!("waiting, because {}", flotilla_model::ClockDoubt::CAUSE).into())
    } else {
        times
    };
    Some(ScheduleView {
        account: key.0.to_string(),
        name: key.1.schedule_name()?.to_owned(),
        is_shared: !state.routes.kind_routes().contains(key),
        steps: known.steps.clone(),
        next_run_at: times.as_ref().ok().and_then(|times| times.next_after(row.settled_ms.max(now_ms()))).map(from_ms),
        problem: times.err().map(|reason| reason.to_string()),
        cron_warning: known.cron_warning.clone(),
        repeats_files: known.repeats_files,
        runs_total: row.runs_total,
        last_run: row.last_run.as_ref().map(|run| describe_run(state, run)),
        deletes: None,
    })
}

fn describe_run(state: &State, run: &ScheduleRun) -> ScheduleRunView {
    let result = |report: &StepReport| {
        let (StepResult::Succeeded { detail: text } | StepResult::Failed { message: text }) = &report.result;
        format!("{}: {text}", report.kind)
    };
    let ended = |end| match end {
        EventEnd::Completed => "completed",
        EventEnd::Discarded => "discarded",
        EventEnd::Cancelled | EventEnd::Expired => "cancelled",
    };
    let name = state.queue.events().get(&run.event).map(|event| event.state.name()).or(run.end.map(ended));
    let results = run.steps.iter().filter(|report| report.kind != "schedule").map(result).collect();
    ScheduleRunView {
        event: run.event.0,
        due_at: from_ms(run.due_ms),
        state: name.unwrap_or_default().to_owned(),
        results,
    }
}
