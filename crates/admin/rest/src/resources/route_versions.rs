//! `routeVersions`: the saved versions of a route or schedule.

use actix_web::web;
use flotilla_api::{Page, RouteQuery, RouteSaved, RouteVersionView, RouteVersionsQuery, from_ms};
use flotilla_model::{AccountName, KindPattern, Priority, RouteVersion, State, Step, configuration};

use super::shared_routes::{name_at, save};
use super::{routes, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, IfMatch, Read};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes
        .get("/routeVersions", list)
        .named("listRouteVersions", "The saved versions of a route or schedule, newest first");
    routes
        .post("/routeVersions/{version}/operations/restore", restore)
        .named("restoreRouteVersion", "Saves an earlier version of a route or schedule again")
        .explained("The version is validated like a new route. Its webhooks get their former keys back.")
        .refuses(&[Code::WrongState]);
}

fn route_of(query: &RouteVersionsQuery) -> Result<(Option<AccountName>, KindPattern), ApiError> {
    let account = query.account.as_deref().map(|name| name_at("account", name)).transpose()?;
    Ok((account, routes::kind_of(&RouteQuery { kind: query.kind.clone() })?))
}

pub async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<RouteVersionsQuery>,
) -> Result<web::Json<Page<RouteVersionView>>, ApiError> {
    let (account, kind) = route_of(&query)?;
    let state = admin.view().state;
    let versions = state.routes.versions_of(account.as_ref(), &kind);
    let mut items: Vec<_> = versions.iter().rev().map(describe).collect();
    if let Some(newest) = items.first_mut() {
        newest.is_in_use = state.routes.route_in_use(account.as_ref(), &kind).is_some();
    }
    Ok(web::Json(Page { items, next_cursor: None }))
}

async fn restore(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    version: web::Path<u64>,
    query: web::Query<RouteVersionsQuery>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<RouteSaved>, ApiError> {
    let (account, kind) = route_of(&query)?;
    let version = version.into_inner();
    let state = admin.fresh_view().await?.state;
    let found = state.routes.versions_of(account.as_ref(), &kind).into_iter().find(|row| row.route.version == version);
    let mut wanted = found.ok_or_else(|| ApiError::not_found(format!("the route has no version {version}")))?;
    if let Some((position, name)) =
        configuration::later_accounts_of(&state, account.as_ref(), &wanted.route).into_iter().next()
    {
        let detail = format!("this version means a removed account {name}, not the new one of that name");
        let error = ApiError::new(Code::WrongState, detail).at(format!("steps[{position}].account"));
        return Err(error.remedy("if it is the same partner, set the route with these steps"));
    }
    let left_out = leave_out_removed(&state, &mut wanted);
    let current = state.routes.route_in_use(account.as_ref(), &kind);
    let warnings = undone_changes(&wanted, &current.unwrap_or_default());
    let mut saved = save(&admin, &caller, state, account, kind, wanted, expected_version).await?;
    saved.reach.warnings.extend(warnings);
    Ok(web::Json(RouteSaved { left_out, ..saved }))
}

/// The changes that a person who only wants the former steps back does not expect.
fn undone_changes(wanted: &RouteVersion, current: &RouteVersion) -> Vec<String> {
    let mut warnings = Vec::new();
    for (effect, names) in
        [("applies again to", members_beyond(wanted, current)), ("no longer names", members_beyond(current, wanted))]
    {
        if !names.is_empty() {
            warnings.push(format!("the route {effect} {}: check its groups and accounts", names.join(", ")));
        }
    }
    for (position, step) in wanted.route.steps.iter().enumerate() {
        let Step::Webhook(webhook) = step else { continue };
        let has_its_key = |other: &Step| matches!(other, Step::Webhook(other) if other.key == webhook.key);
        if webhook.key.is_some() && !current.route.steps.iter().any(has_its_key) {
            let number = position + 1;
            warnings.push(format!("step {number} signs with that version's key: replace it if it was withdrawn"));
        }
    }
    warnings
}

fn members_beyond(row: &RouteVersion, other: &RouteVersion) -> Vec<String> {
    let groups = row.groups.iter().filter(|name| !other.groups.contains(name));
    let accounts = row.accounts.iter().filter(|name| !other.accounts.contains(name));
    groups.map(|name| format!("group {name}")).chain(accounts.map(|name| format!("account {name}"))).collect()
}

/// Takes out the groups and accounts that have been removed since, and names them. A new account of the same name is another partner.
pub(super) fn leave_out_removed(state: &State, row: &mut RouteVersion) -> Vec<String> {
    let saved_ms = row.saved_ms.unwrap_or(u64::MAX);
    let groups = row.groups.extract_if(.., |name| !state.partners.groups().contains(name));
    let mut names: Vec<_> = groups.map(|name| format!("group {name}")).collect();
    let accounts = row
        .accounts
        .extract_if(.., |name| state.partners.accounts().get(name).is_none_or(|account| account.created_ms > saved_ms));
    names.extend(accounts.map(|name| format!("account {name}")));
    names
}

pub(super) fn describe(row: &RouteVersion) -> RouteVersionView {
    RouteVersionView {
        version: row.route.version,
        is_in_use: false,
        saved_at: row.saved_ms.map(from_ms),
        saved_by: row.saved_by.clone(),
        groups: row.groups.iter().map(ToString::to_string).collect(),
        accounts: row.accounts.iter().map(ToString::to_string).collect(),
        lane: row.route.lane.as_ref().map(ToString::to_string),
        priority: row.route.priority.map(Priority::value),
        steps: row.route.steps.iter().map(steps::describe).collect(),
    }
}
