//! `sharedRoutes`: routes and schedules that apply to groups and lists of accounts.

use std::str::FromStr;
use std::sync::Arc;

use actix_web::web;
use flotilla_api::{Done, Page, RouteSaved, SharedRouteRequest, SharedRouteView, SharedRoutesQuery};
use flotilla_model::{
    AccountName, ChangeSharedRoutes, Command, KindPattern, NameError, Priority, Rejection, Route, RouteVersion,
    SharedRoute, SharedRouteChange, State,
};
use flotilla_routes::hiding_warning;

use super::route_reach::{reach, total_deletions};
use super::{done, routes, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Caller, IfMatch, Precondition, ReadOf, Scope, Versioned, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes
        .get("/sharedRoutes", list)
        .named("listSharedRoutes", "The routes and schedules for groups and lists of accounts")
        .explained("A delegate sees those that apply to their accounts.");
    routes
        .get("/sharedRoutes/{kind}", show)
        .named("getSharedRoute", "One shared route or schedule, with the accounts for which it does not work");
    routes
        .put("/sharedRoutes/{kind}", change)
        .named("putSharedRoute", "Creates or replaces a shared route or schedule")
        .explained("The kind is `file.received.NAME` or `file.scheduled.NAME`. The response names the accounts that lack a value.")
        .refuses(&[Code::WrongState]);
    routes
        .delete("/sharedRoutes/{kind}", remove)
        .named("deleteSharedRoute", "Removes a shared route or schedule; its versions are kept");
}

/// Lists routes in the order in which they are tried, then schedules.
pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<SharedRoutesQuery>,
) -> Result<web::Json<Page<SharedRouteView>>, ApiError> {
    let account = query.account.as_deref().map(|name| name_at::<AccountName>("account", name)).transpose()?;
    account.iter().try_for_each(|account| scope.require(account))?;
    let state = admin.view().state;
    let rows: Vec<_> = match &account {
        Some(account) => flotilla_model::routes::shared_routes_of(&state, account).collect(),
        None => state.routes.shared_routes().iter().filter(|(kind, _)| is_visible(&state, &scope, kind)).collect(),
    };
    let items = rows.into_iter().map(|(kind, row)| scope.shown(&state, describe(&scope, kind, row))).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub(super) fn is_visible(state: &State, scope: &Scope, kind: &KindPattern) -> bool {
    match scope {
        Scope::All => true,
        Scope::Accounts(accounts) => accounts
            .iter()
            .any(|account| flotilla_model::routes::shared_routes_of(state, account).any(|(other, _)| other == kind)),
    }
}

async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    kind: web::Path<String>,
) -> Result<Versioned<SharedRouteView>, ApiError> {
    let kind = kind_of(&kind)?;
    let state = admin.view().state;
    let row = state.routes.shared_routes().get(&kind).filter(|_| is_visible(&state, &scope, &kind));
    let row = row.ok_or_else(|| missing(&kind))?.clone();
    let view = scope.shown(&state, describe(&scope, &kind, &row));
    let checking = move || {
        let accounts: Vec<_> = flotilla_model::routes::accounts_of_route(&state, &row)
            .filter(|account| scope.covers(account))
            .cloned()
            .collect();
        scope.shown(&state, reach(&state, Some(&kind), &row.route.steps, &accounts))
    };
    let reach = web::block(checking).await.map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(Versioned { version: Some(view.version), document: SharedRouteView { reach: Some(reach), ..view } })
}

async fn change(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    kind: web::Path<String>,
    Precondition(expected_version): Precondition,
    Body(request): Body<SharedRouteRequest>,
) -> Result<Versioned<RouteSaved>, ApiError> {
    let kind = kind_of(&kind)?;
    let state = admin.fresh_view().await?.state;
    let former = state.routes.shared_routes().get(&kind).map(|row| Arc::clone(&row.route)).unwrap_or_default();
    // A concurrent change is reported first, because it may be the reason why a key cannot be kept.
    if let Some(expected) = expected_version.filter(|expected| *expected != former.version) {
        return Err(Rejection::VersionConflict { expected, actual: former.version }.into());
    }
    let route = Route {
        steps: steps::read_all(request.steps, &former.steps, &admin.parts().secrets)?,
        lane: request.lane.as_deref().map(routes::lane_of).transpose()?,
        priority: request.priority.map(routes::priority).transpose()?,
        ..Route::default()
    };
    let wanted = RouteVersion {
        route: Arc::new(route),
        groups: request.groups.iter().map(|name| name_at("groups", name)).collect::<Result<_, _>>()?,
        accounts: request.accounts.iter().map(|name| name_at("accounts", name)).collect::<Result<_, _>>()?,
        ..RouteVersion::default()
    };
    let document = save(&admin, &caller, state, None, kind, wanted, expected_version).await?;
    Ok(Versioned { version: Some(document.version), document })
}

/// Validates and saves a route: the account's own, or without an account a shared one.
pub(super) async fn save(
    admin: &Admin,
    caller: &Caller,
    state: Arc<State>,
    account: Option<AccountName>,
    kind: KindPattern,
    wanted: RouteVersion,
    expected_version: Option<u64>,
) -> Result<RouteSaved, ApiError> {
    if account.is_none() {
        check_shared(&state, &wanted)?;
    }
    let former = state.routes.route_in_use(account.as_ref(), &kind).unwrap_or_default();
    routes::check_order(&kind, &wanted.route.steps)?;
    routes::check_against(&state, &wanted.route.steps, &former.route.steps)?;
    super::route_hazards::check(&state, account.as_ref(), &kind, &wanted)?;
    let command = routes::put_command(account.clone(), kind.clone(), &wanted, expected_version);
    let before = Arc::clone(&state);
    let owner = account.clone();
    let former_row = state.routes.shared_routes().get(&kind).filter(|_| owner.is_none()).cloned();
    // The deletions are counted first, because a schedule may run as soon as it is saved.
    let preview = web::block(move || preview(&state, account, &kind, &wanted));
    let mut preview = preview.await.map_err(|error| ApiError::internal(error.to_string()))?;
    let web::Json(Done { version, log_index, .. }) = done(&admin.change(caller, command).await?);
    if former.route.steps.iter().any(|step| step.kind() == "guard") {
        let after = admin.view().state;
        let members = former_row.iter().flat_map(|row| flotilla_model::routes::accounts_of_route(&before, row));
        let warning =
            members.chain(&owner).find_map(|account| flotilla_routes::lost_memory_warning(&before, &after, account));
        preview.reach.warnings.extend(warning);
    }
    Ok(RouteSaved { version: version.unwrap_or_default(), log_index, ..preview })
}

fn preview(state: &State, account: Option<AccountName>, kind: &KindPattern, wanted: &RouteVersion) -> RouteSaved {
    let shared = account.is_none().then_some(kind);
    let steps = &wanted.route.steps;
    let row = SharedRoute {
        groups: wanted.groups.iter().map(|name| (name.clone(), 0)).collect(),
        accounts: wanted.accounts.iter().cloned().chain(account).map(|name| (name, 0)).collect(),
        ..SharedRoute::default()
    };
    let accounts: Vec<_> = flotilla_model::routes::accounts_of_route(state, &row).cloned().collect();
    let deletes = kind.schedule_name().and_then(|_| total_deletions(state, shared, steps, &accounts));
    let mut reach = reach(state, shared, steps, &accounts);
    if shared.is_none() {
        let others = accounts.iter().flat_map(|account| flotilla_model::routes::shared_routes_of(state, account));
        reach.warnings.extend(others.filter_map(|(other, row)| hiding_warning((kind, steps), other, &row.route.steps)));
    }
    RouteSaved { reach, deletes, ..RouteSaved::default() }
}

pub(super) fn check_shared(state: &State, wanted: &RouteVersion) -> Result<(), ApiError> {
    if wanted.groups.is_empty() && wanted.accounts.is_empty() {
        return Err(ApiError::invalid("groups", "a shared route needs at least one group or account"));
    }
    check_members_and_steps(state, wanted)
}

pub(super) fn check_members_and_steps(state: &State, wanted: &RouteVersion) -> Result<(), ApiError> {
    if let Some(name) = wanted.groups.iter().find(|name| !state.partners.groups().contains(name)) {
        return Err(ApiError::invalid("groups", format!("there is no group {name}")));
    }
    let unknown = wanted.accounts.iter().filter(|name| !state.partners.accounts().contains(name));
    let unknown: Vec<_> = unknown.map(AccountName::as_str).collect();
    if !unknown.is_empty() {
        return Err(ApiError::invalid("accounts", format!("these accounts do not exist: {}", unknown.join(", "))));
    }
    if let Some(position) = flotilla_routes::ReconcileStep::position_for_operators(&wanted.route.steps) {
        return Err(ApiError::invalid(
            format!("steps[{position}].audience"),
            flotilla_routes::ReconcileStep::NOT_SHARED,
        ));
    }
    if wanted.route.steps.is_empty() {
        return Err(ApiError::invalid("steps", "a route needs at least one step").remedy("DELETE the route"));
    }
    Ok(())
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    kind: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let kind = kind_of(&kind)?;
    if !admin.fresh_view().await?.state.routes.shared_routes().contains(&kind) {
        return Err(missing(&kind));
    }
    let change = SharedRouteChange::Remove { kind, expected_version };
    Ok(done(&admin.change(&caller, Command::Routes(ChangeSharedRoutes { change, now_ms: now_ms() })).await?))
}

fn missing(kind: &KindPattern) -> ApiError {
    ApiError::not_found(format!("there is no {}", kind.shared_in_words()))
}

pub(super) fn name_at<N: FromStr<Err = NameError>>(field: &str, text: &str) -> Result<N, ApiError> {
    text.parse().map_err(|error: NameError| ApiError::invalid(field, format!("{text:?}: {error}")))
}

pub(super) fn kind_of(text: &str) -> Result<KindPattern, ApiError> {
    let Some(name) = text.strip_prefix(KindPattern::NAMED_ROUTE).or(text.strip_prefix(KindPattern::SCHEDULE)) else {
        let error = ApiError::invalid("kind", "only named routes for files and schedules can be shared");
        return Err(error.remedy("use file.received.NAME or file.scheduled.NAME"));
    };
    name_at::<AccountName>("kind", name)?;
    KindPattern::parse(text).map_err(|error| ApiError::invalid("kind", error.to_string()))
}

fn describe(scope: &Scope, kind: &KindPattern, row: &SharedRoute) -> SharedRouteView {
    SharedRouteView {
        kind: kind.to_string(),
        groups: row.groups.keys().map(ToString::to_string).collect(),
        accounts: row.accounts.keys().filter(|account| scope.covers(account)).map(ToString::to_string).collect(),
        lane: row.route.lane.as_ref().map(ToString::to_string),
        priority: row.route.priority.map(Priority::value),
        steps: row.route.steps.iter().map(steps::describe).collect(),
        version: row.route.version,
        reach: None,
    }
}
