//! `configurations/options`: the parameter catalogue with the effective values.

use actix_web::web;
use flotilla_api::{
    BulkParameterChange, Done, NodeParameterView, Page, ParameterQuery, ParameterVersionView, ParameterView,
    ParametersChange, from_ms,
};
use flotilla_config::parameters::{self, CATALOGUE, Parameter, Parameters, Scope};
use flotilla_model::{
    Command, NoSuchMember, NodeId, ParameterChange, ParameterChanges, ParameterVersion, Rejection, SetParameters, State,
};
use flotilla_replicated_log::View;

use super::configuration::manual;
use super::{PAGE_ROWS_MAX, changed, done};
use crate::Admin;
use crate::certificates::{check_switch, is_switch};
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Precondition, Read, Tagged, Versioned, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Parameters);
    routes.get("/configurations/options", list).named("listParameters", "All parameters with their current values");
    routes
        .patch("/configurations/options", change_many)
        .named("changeParameters", "Sets several parameters atomically")
        .explained("With `dry_run`, the changes are only validated. Changes that would undo an emergency, such as the removal of a CA, are refused unless `allow_undo` names the parameter.")
        .refuses(&[Code::NotFound, Code::AliasUnusable, Code::VersionConflict, Code::UndoesEmergency]);
    routes
        .get("/configurations/options/{name}/history", history)
        .named("getParameterHistory", "The history of a parameter's values, newest first");
    routes
        .get("/configurations/options/{name}", show)
        .named("getParameter", "One parameter; with `node`, its value on that node");
    routes
        .put("/configurations/options/{name}", change)
        .named("putParameter", "Sets a parameter; `null` restores the default")
        .refuses(&[Code::AliasUnusable]);
}

pub async fn list(admin: web::Data<Admin>, _: Read) -> web::Json<Page<ParameterView>> {
    let view = admin.view();
    let items = CATALOGUE.iter().map(|parameter| describe(parameter, None, &view.state)).collect();
    web::Json(Page { items, next_cursor: None })
}

pub async fn show(
    admin: web::Data<Admin>,
    _: Read,
    name: web::Path<String>,
    query: web::Query<ParameterQuery>,
) -> Result<Tagged<ParameterView>, ApiError> {
    let parameter = find(&name)?;
    let view = admin.view();
    check_node(parameter, query.node)?;
    if let Some(node) = query.node.filter(|node| !view.state.members.contains(node)) {
        return Err(Rejection::Members(NoSuchMember { node }).into());
    }
    let document = describe(parameter, query.node, &view.state);
    Ok(Tagged { version: document.version, document })
}

pub async fn change(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    query: web::Query<ParameterQuery>,
    Precondition(expected_version): Precondition,
    Body(change): Body<flotilla_api::ParameterChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = name.into_inner();
    let node = query.node;
    let value = change.value;
    let change = read_change(BulkParameterChange { name, node, value, expected_version })?;
    check(&admin, std::slice::from_ref(&change)).await?;
    let ParameterChange { name, node, value, expected_version } = change;
    let names_logins = name == flotilla_model::parameter_names::KEEP_LEAVER_CREDENTIALS;
    let command =
        Command::set_parameter(ParameterChange { name, node, value, expected_version }, caller.name.clone(), now_ms());
    let mut response = changed(&admin.change(&caller, command).await?);
    if names_logins {
        response.document.remedies.extend(flotilla_model::grants::unmatched_kept_entries(&admin.view().state));
    }
    Ok(response)
}

/// The maximum number of changes per request: enough for every cluster parameter, plus a few for each of 100 nodes.
const CHANGES_MAX: usize = 500;

pub async fn change_many(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<ParametersChange>,
) -> Result<web::Json<Done>, ApiError> {
    if !(1..=CHANGES_MAX).contains(&request.changes.len()) {
        return Err(ApiError::invalid("changes", format!("a request must change 1 to {CHANGES_MAX} parameters")));
    }
    let read = |(place, change)| read_change(change).map_err(|error: ApiError| error.at(format!("changes[{place}]")));
    let changes = request.changes.into_iter().enumerate().map(read).collect::<Result<Vec<_>, _>>()?;
    check(&admin, &changes).await?;
    let is_trial = request.dry_run;
    let command = Command::Parameters(SetParameters {
        changes: ParameterChanges::Import(changes),
        changed_by: caller.name.clone(),
        now_ms: now_ms(),
    });
    // A cheap copy of the state gives the same errors as the log would.
    let View { index, state, .. } = admin.fresh_view().await?;
    let mut after = State::clone(&state);
    after.apply(&command)?;
    let items = command.configuration_items().into_iter();
    manual::refuse_emergencies(&manual::overwritten(&state, &after, items, &request.allow_undo))?;
    if is_trial {
        return Ok(web::Json(Done {
            still_valid: Vec::new(),
            remedies: Vec::new(),
            still_held: Vec::new(),
            version: None,
            log_index: index,
        }));
    }
    Ok(done(&admin.change(&caller, command).await?))
}

/// Runs the checks that need the cluster's state as well as the catalogue.
pub(super) async fn check(admin: &Admin, changes: &[ParameterChange]) -> Result<(), ApiError> {
    for ParameterChange { name, value, .. } in changes {
        value.iter().try_for_each(|value| super::settings_check::check_parameter(&admin.view().state, name, value))?;
    }
    check_leaked_list(admin, changes).await?;
    if changes.iter().any(is_switch) {
        check_switch(&admin.fresh_view().await?.state, changes, now_ms())?;
    }
    Ok(())
}

/// An unreadable list would refuse every new password. The doctor checks the other nodes.
async fn check_leaked_list(admin: &Admin, changes: &[ParameterChange]) -> Result<(), ApiError> {
    let given = |name: &str| changes.iter().rfind(|change| change.name == name).and_then(|change| change.value.clone());
    let list = Parameters(given).leaked_password_list();
    super::new_password::require_readable_list(admin.parts().passwords.check_not_leaked(list, "").await)
}

pub(super) fn read_change(change: BulkParameterChange) -> Result<ParameterChange, ApiError> {
    let parameter = find(&change.name)?;
    check_node(parameter, change.node)?;
    let value = change.value.map(|text| parameters::validate(parameter.name, &text)).transpose()?;
    Ok(ParameterChange {
        name: parameter.name.to_owned(),
        node: change.node,
        value: value.map(|value| value.to_string()),
        expected_version: change.expected_version,
    })
}

/// Newest first.
pub async fn history(
    admin: web::Data<Admin>,
    _: Read,
    name: web::Path<String>,
    query: web::Query<ParameterQuery>,
) -> Result<web::Json<Page<ParameterVersionView>>, ApiError> {
    let parameter = find(&name)?;
    let state = admin.view().state;
    let is_its = |row: &ParameterVersion| row.name == parameter.name && row.node == query.node;
    let items = state.parameters.history().iter().rev().filter(|(_, row)| is_its(row)).take(PAGE_ROWS_MAX);
    let items = items.map(|(version, row)| ParameterVersionView {
        version: *version,
        value: row.value.clone(),
        changed_by: row.changed_by.clone(),
        changed_at: from_ms(row.changed_ms),
    });
    Ok(web::Json(Page { items: items.collect(), next_cursor: None }))
}

/// Most parameters must have the same value on all nodes.
fn check_node(parameter: &Parameter, node: Option<NodeId>) -> Result<(), ApiError> {
    if node.is_none() || parameter.scope == Scope::ClusterOrNode {
        return Ok(());
    }
    let detail = format!("{} has one value for the whole cluster", parameter.name);
    Err(ApiError::invalid("node", detail).remedy("omit the node"))
}

fn find(name: &str) -> Result<&'static Parameter, ApiError> {
    match parameters::find(name) {
        Some(parameter) => Ok(parameter),
        // Validate the unknown name only to get the error with its suggestion.
        None => Err(parameters::validate(name, "").err().map_or_else(|| ApiError::not_found(name), ApiError::from)),
    }
}

/// Describes the effective value on a node, or for the cluster.
fn describe(parameter: &Parameter, node: Option<NodeId>, state: &State) -> ParameterView {
    let key = |node| (parameter.name.to_owned(), node);
    let in_force = state.parameters.effective(parameter.name, node);
    let value = in_force.map_or(parameter.default, |row| row.value.as_str());
    // Report the version of the row that a change would modify.
    let row = state.parameters.get(&key(node));
    let own = state.parameters.range(key(Some(NodeId(0)))..=key(Some(NodeId(u64::MAX))));
    ParameterView {
        name: parameter.name.to_owned(),
        value: value.to_owned(),
        default: parameter.default.to_owned(),
        is_default: value == parameter.default,
        unit: parameter.unit.symbol().to_owned(),
        range: parameter.range(),
        scope: parameter.scope.name().to_owned(),
        help: parameter.help.to_owned(),
        version: row.map_or(0, |row| row.version),
        changed_by: row.map(|row| row.changed_by.clone()),
        changed_at: row.map(|row| from_ms(row.changed_ms)),
        nodes: own
            .filter_map(|((_, node), row)| {
                Some(NodeParameterView { node: (*node)?, value: row.value.clone(), version: row.version })
            })
            .collect(),
    }
}
