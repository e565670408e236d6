//! `routes`: the processing steps for an account's files and application events.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{Done, Page, RouteChange, RoutePatch, RouteQuery, RouteView, RoutesQuery, StepChange};
use flotilla_model::{
    AccountName, ChangeSharedRoutes, Command, EventKind, KindPattern, LaneName, Priority, PutKindRoute, Rejection,
    Route, RouteVersion, SharedRouteChange, State, Step,
};

use super::dry_run::dry_run;
use super::{MakeCommand, amend, changed, done, name_in_path, page_size, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{Administer, Body, IfMatch, MergePatch, Patch, Precondition, ReadOf, Versioned, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes.get("/routes", list).named("listRoutes", "The routes for each account's files and events");
    routes.get("/routes/{account}", show).named("getRoute", "One route");
    routes
        .put("/routes/{account}", change)
        .named("putRoute", "Creates or replaces a route; it applies to new files and events")
        .refuses(&[Code::WrongState]);
    routes
        .patch("/routes/{account}", patch)
        .named("patchRoute", "Changes an existing route")
        .explained("`steps` replaces all steps, so webhook keys must be sent again or kept with `keep_key`. Without `steps`, the steps stay \
            unchanged. `null` removes the lane or priority.")
        .refuses(&[Code::WrongState]);
    routes.delete("/routes/{account}", remove).named("deleteRoute", "Removes a route");
    routes
        .post("/routes/{account}/operations/dry-run", dry_run)
        .named("dryRunRoute", "Predicts what the route would do with a transfer or an event")
        .explained("The result is computed from the cluster's state: nothing is run, and no other system is contacted. With `steps`, those steps are \
            used instead of the route's own.");
}

/// Lists routes by account, starting with each account's file route.
pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<RoutesQuery>,
) -> Result<web::Json<Page<RouteView>>, ApiError> {
    let account = query.account.as_deref().map(AccountName::parse).transpose();
    let account = account.map_err(|error| ApiError::invalid("account", error.to_string()))?;
    let state = admin.view().state;
    let limit = query.limit.map(|limit| page_size(Some(limit))).transpose()?.unwrap_or(usize::MAX);
    let after = query.after.as_deref().unwrap_or_default();
    let named = account.iter().filter(|name| name.as_str() > after);
    let others = state.partners.accounts().after(after).take_while(|_| account.is_none()).map(|row| &row.name);
    let mut items = Vec::new();
    for owner in named.chain(others).filter(|owner| scope.covers(owner)) {
        let own = state.routes.own_routes(owner);
        items.extend(own.map(|(kind, route)| scope.shown(&state, describe(owner, kind, route))));
        // A page ends with a whole account, because the next one starts after its name.
        if items.len() >= limit {
            break;
        }
    }
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// All routes, file routes first.
fn all(state: &State) -> impl Iterator<Item = (&AccountName, &str, &Arc<Route>)> {
    let of_files = state.routes.file_routes().iter().map(|(account, route)| (account, EventKind::FILE_RECEIVED, route));
    of_files.chain(state.routes.kind_routes().iter().map(|((account, kind), route)| (account, kind.as_str(), route)))
}

/// Returns a page of matching routes and the total number of matches, for the console. The search ignores case.
pub fn search(admin: &Admin, ReadOf(scope): &ReadOf, part_of_account: &str, mut part: Part) -> Found<RouteView> {
    let state = admin.view().state;
    let wanted = part_of_account.trim().to_lowercase();
    if part.sort.is_empty() {
        "account".clone_into(&mut part.sort);
    }
    let rows = all(&state).filter(|(owner, ..)| scope.covers(owner) && owner.as_str().to_lowercase().contains(&wanted));
    let found = select(rows, &part, |(owner, kind, _), column| match column {
        "kind" => SortKey::Text(kind),
        _ => SortKey::Text(owner.as_str()),
    });
    found.map(|(account, kind, route)| scope.shown(&state, describe(account, kind, route)))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    account: web::Path<String>,
    query: web::Query<RouteQuery>,
) -> Result<Versioned<RouteView>, ApiError> {
    let account = name_in_path(&account)?;
    let kind = kind_of(&query)?;
    scope.require(&account)?;
    let state = admin.view().state;
    let route = find(&state, &account, &kind)?;
    let warning = super::link_warning(&state, &route.steps, std::slice::from_ref(&account))
        .or_else(|| flotilla_routes::other_memory_warning(&state, &route.steps, std::slice::from_ref(&account)))
        .or_else(|| flotilla_routes::exposure_warning(&state, &route.steps, std::slice::from_ref(&account)))
        .or_else(|| flotilla_routes::rival_fetch_warning(&state, &route.steps, std::slice::from_ref(&account)))
        .or_else(|| flotilla_routes::idle_route_warning(&state, &route.steps).filter(|_| !scope.is_of_delegate()))
        .or_else(|| flotilla_routes::new_counter_warning(&state, &route.steps, std::slice::from_ref(&account)));
    let document = scope.shown(&state, RouteView { warning, ..describe(&account, kind.as_str(), route) });
    Ok(Versioned { version: Some(document.version), document })
}

pub async fn change(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    account: web::Path<String>,
    query: web::Query<RouteQuery>,
    Precondition(expected_version): Precondition,
    Body(change): Body<RouteChange>,
) -> Result<Versioned<Done>, ApiError> {
    let account = name_in_path(&account)?;
    let kind = kind_of(&query)?;
    let lane = change.lane.as_deref().map(lane_of).transpose()?;
    let priority = change.priority.map(priority).transpose()?;
    let former = keys_kept(&admin, &change.steps, &account, &kind, expected_version).await?;
    let steps = steps::read_all(change.steps, &former, &admin.parts().secrets)?;
    check_steps(&admin, &account, &kind, &steps).await?;
    let count = steps.len();
    let command = Command::Routes(PutKindRoute {
        account: account.clone(),
        kind: kind.clone(),
        steps,
        lane,
        priority,
        expected_version,
    });
    let before = admin.view().state;
    let applied = admin.change(&caller, command).await?;
    tracing::info!(%account, %kind, steps = count, changed_by = %caller.name, log_index = applied.index, "route set");
    let mut response = changed(&applied);
    response.document.remedies.extend(flotilla_routes::lost_memory_warning(&before, &admin.view().state, &account));
    Ok(response)
}

async fn patch(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    account: web::Path<String>,
    query: web::Query<RouteQuery>,
    IfMatch(expected_version): IfMatch,
    MergePatch(patch): MergePatch<RoutePatch>,
) -> Result<Versioned<Done>, ApiError> {
    let account = name_in_path(&account)?;
    let kind = kind_of(&query)?;
    let lane = patch.lane.map(|lane| lane.as_deref().map(lane_of).transpose()).transpose()?;
    let priority = patch.priority.map(|value| value.map(priority).transpose()).transpose()?;
    let given = patch.steps.as_deref().unwrap_or_default();
    let former = keys_kept(&admin, given, &account, &kind, expected_version).await?;
    let steps = patch.steps.map(|steps| steps::read_all(steps, &former, &admin.parts().secrets)).transpose()?;
    if let Some(steps) = &steps {
        check_steps(&admin, &account, &kind, steps).await?;
        if steps.is_empty() {
            return Err(ApiError::invalid("steps", "a route needs at least one step").remedy("DELETE the route"));
        }
    }
    let make = |state: &State| {
        let route = find(state, &account, &kind)?;
        let account = account.clone();
        let kind = kind.clone();
        let steps = steps.clone().unwrap_or_else(|| route.steps.clone());
        let lane = lane.clone().unwrap_or_else(|| route.lane.clone());
        let priority = priority.unwrap_or(route.priority);
        let command: MakeCommand = Box::new(move |version| {
            Command::Routes(PutKindRoute { account, kind, steps, lane, priority, expected_version: Some(version) })
        });
        Ok((route.version, command))
    };
    let before = admin.view().state;
    let applied = amend(&admin, &caller, expected_version, make).await?;
    tracing::info!(%account, %kind, changed_by = %caller.name, log_index = applied.index, "route changed");
    let mut response = changed(&applied);
    response.document.remedies.extend(flotilla_routes::lost_memory_warning(&before, &admin.view().state, &account));
    Ok(response)
}

impl Patch for RoutePatch {
    fn is_removable(member: &str) -> bool {
        ["lane", "priority"].contains(&member)
    }
}

pub(super) fn lane_of(text: &str) -> Result<LaneName, ApiError> {
    LaneName::parse(text).map_err(|error| ApiError::invalid("lane", error.to_string()))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    account: web::Path<String>,
    query: web::Query<RouteQuery>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let account = name_in_path(&account)?;
    let kind = kind_of(&query)?;
    find(&admin.fresh_view().await?.state, &account, &kind)?;
    // An empty list of steps removes the route.
    let command = Command::Routes(PutKindRoute {
        account: account.clone(),
        kind: kind.clone(),
        steps: Vec::new(),
        lane: None,
        priority: None,
        expected_version,
    });
    let applied = admin.change(&caller, command).await?;
    tracing::info!(%account, %kind, changed_by = %caller.name, log_index = applied.index, "route removed");
    Ok(done(&applied))
}

pub(super) fn kind_of(query: &RouteQuery) -> Result<KindPattern, ApiError> {
    let text = query.kind.as_deref().unwrap_or(EventKind::FILE_RECEIVED);
    let kind = KindPattern::parse(text).map_err(|error| ApiError::invalid("kind", error.to_string()))?;
    if let Some(name) = kind.route_name().or(kind.schedule_name()) {
        AccountName::parse(name).map_err(|error| ApiError::invalid("kind", error.to_string()))?;
    } else if text.starts_with("file.") && text != EventKind::FILE_RECEIVED {
        return Err(ApiError::invalid("kind", "the cluster has no events of this kind").remedy(
            "use file.received, file.received.NAME, file.scheduled.NAME, or a kind that does not begin with 'file.'",
        ));
    }
    Ok(kind)
}

pub(super) fn priority(value: u8) -> Result<Priority, ApiError> {
    Priority::new(value).ok_or_else(|| {
        ApiError::invalid(
            "priority",
            format!("the priority must be between 0 and {}; {0} is the highest", Priority::MAX),
        )
    })
}

async fn check_steps(admin: &Admin, account: &AccountName, kind: &KindPattern, steps: &[Step]) -> Result<(), ApiError> {
    check_order(kind, steps)?;
    let state = admin.fresh_view().await?.state;
    check_against(&state, steps, find(&state, account, kind).map_or(&[][..], |route| &route.steps[..]))?;
    let route = Route { steps: steps.to_vec(), ..Route::default() };
    super::route_hazards::check(
        &state,
        Some(account),
        kind,
        &RouteVersion { route: route.into(), ..RouteVersion::default() },
    )
}

/// Saves the route of an account, or without an account a shared one.
pub(super) fn put_command(
    account: Option<AccountName>,
    kind: KindPattern,
    wanted: &RouteVersion,
    expected_version: Option<u64>,
) -> Command {
    let route = Route::clone(&wanted.route);
    let groups = wanted.groups.clone();
    let accounts = wanted.accounts.clone();
    match account {
        Some(account) => {
            let Route { steps, lane, priority, version: _ } = route;
            Command::Routes(PutKindRoute { account, kind, steps, lane, priority, expected_version })
        }
        None => {
            let change = SharedRouteChange::Put { kind, route, groups, accounts, expected_version };
            Command::Routes(ChangeSharedRoutes { change, now_ms: now_ms() })
        }
    }
}

pub(super) fn check_order(kind: &KindPattern, steps: &[Step]) -> Result<(), ApiError> {
    flotilla_routes::check_order(kind, steps).map_err(misplaced_step)
}

pub(super) fn misplaced_step(error: flotilla_routes::OrderError) -> ApiError {
    ApiError::invalid(format!("steps[{}].type", error.position), error.message)
}

/// The checks that depend on the state. `former` holds the route's present steps.
pub(super) fn check_against(state: &State, steps: &[Step], former: &[Step]) -> Result<(), ApiError> {
    for (position, step) in steps.iter().enumerate() {
        // A schedule whose key has expired or whose site is gone can still be paused.
        if !former.contains(step) {
            steps::check_new(state, step, former).map_err(|error| steps::at_step(position, error))?;
        }
    }
    let checked = flotilla_routes::check_new_cron_line(steps, former, now_ms());
    checked.map_err(|error| steps::at_step(0, error))
}

fn find<'a>(state: &'a State, account: &AccountName, kind: &KindPattern) -> Result<&'a Route, ApiError> {
    let route = match kind.as_str() {
        EventKind::FILE_RECEIVED => state.routes.file_routes().get(account),
        _ => state.routes.kind_routes().get(&(account.clone(), kind.clone())),
    };
    let route = route.ok_or_else(|| ApiError::not_found(format!("the account {account} has no route for {kind}")))?;
    Ok(route)
}

/// The existing steps, if the request keeps any of their keys. A concurrent change to the route is reported before any other error.
async fn keys_kept(
    admin: &Admin,
    given: &[StepChange],
    account: &AccountName,
    kind: &KindPattern,
    expected_version: Option<u64>,
) -> Result<Vec<Step>, ApiError> {
    if !given.iter().filter_map(StepChange::webhook).any(|webhook| webhook.keep_key) {
        return Ok(Vec::new());
    }
    let state = admin.fresh_view().await?.state;
    let found = find(&state, account, kind).ok();
    let actual = found.map_or(0, |route| route.version);
    if let Some(expected) = expected_version.filter(|expected| *expected != actual) {
        return Err(Rejection::VersionConflict { expected, actual }.into());
    }
    Ok(found.map_or_else(Vec::new, |route| route.steps.clone()))
}

fn describe(account: &AccountName, kind: &str, route: &Route) -> RouteView {
    RouteView {
        account: account.to_string(),
        kind: kind.to_owned(),
        lane: route.lane.as_ref().map(ToString::to_string),
        priority: route.priority.map(Priority::value),
        steps: route.steps.iter().map(steps::describe).collect(),
        warning: None,
        version: route.version,
    }
}
