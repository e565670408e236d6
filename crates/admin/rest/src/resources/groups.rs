//! `groups`: settings that several partners share.

use actix_web::web;
use flotilla_api::account_settings::use_stored_spelling;
use flotilla_api::{Done, GroupChange, GroupView, Page};
use flotilla_model::{AccountName, Command, GroupName, PartnerGroup, PutPartnerGroup, RemovePartnerGroup, State};

use super::{changed, done, settings_check, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, IfMatch, Precondition, ReadOf, Scope, Tagged, Versioned, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/groups", list).named("listGroups", "Partner groups");
    routes.get("/groups/{name}", show).named("getGroup", "One partner group");
    routes
        .put("/groups/{name}", change)
        .named("putGroup", "Creates or changes a partner group")
        .refuses(&[Code::WrongState])
        .explained(
            "Omitted fields stay unchanged. A setting applies to the accounts in the group that do not override it.",
        );
    routes
        .delete("/groups/{name}", remove)
        .named("deleteGroup", "Removes a group that has no accounts")
        .explained("Refused while a directory or provider maps partners to the group.")
        .refuses(&[Code::WrongState]);
}

/// A delegate sees only their own groups, and does not learn whether others exist.
fn require(scope: &Scope, name: Option<&GroupName>) -> Result<(), ApiError> {
    if scope.groups().is_none_or(|own| name.map_or(!own.is_empty(), |name| own.contains(name))) {
        return Ok(());
    }
    Err(ApiError::new(Code::Forbidden, "a delegate sees only the groups that they manage")
        .remedy("ask an administrator"))
}

pub async fn list(admin: web::Data<Admin>, ReadOf(scope): ReadOf) -> Result<web::Json<Page<GroupView>>, ApiError> {
    require(&scope, None)?;
    let state = admin.view().state;
    let rows = state.partners.groups().iter().filter(|(name, _)| scope.groups().is_none_or(|own| own.contains(*name)));
    let items = rows.map(|(name, group)| scope.shown(&state, describe(&state, name, group))).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
) -> Result<Tagged<GroupView>, ApiError> {
    let name = typed_name(&name)?;
    let state = admin.view().state;
    require(&scope, Some(&name))?;
    let group = state.partners.groups().get(&name);
    let group = group.ok_or_else(|| ApiError::not_found(format!("there is no group {name}")))?;
    Ok(Tagged { version: group.version, document: scope.shown(&state, describe(&state, &name, group)) })
}

pub async fn change(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    Precondition(expected_version): Precondition,
    Body(change): Body<GroupChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name: GroupName = typed_name(&name)?;
    let GroupChange { quota_bytes, quota_files, .. } = change;
    let mut settings = change.stored_settings()?;
    if change.shared_folders.is_some() {
        use_stored_spelling(&admin.fresh_view().await?.state, &mut settings)?;
    }
    let command = Command::Partners(PutPartnerGroup(PutPartnerGroup {
        name: name.clone(),
        settings,
        quota_bytes,
        quota_files,
        expected_version,
        now_ms: now_ms(),
    }));
    settings_check::check(&admin.view().state, &command)?;
    let mut response = changed(&admin.change(&caller, command).await?);
    if change.shared_folders.is_some() {
        let state = admin.view().state;
        for row in state.partners.accounts().values() {
            if state.settings_of(&row.name).groups().contains(&name) {
                response.document.remedies.extend(state.hidden_share_warnings(&row.name));
            }
        }
    }
    Ok(response)
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let command = Command::Partners(RemovePartnerGroup { name: typed_name(&name)?, expected_version });
    settings_check::check_removal(&admin, &command).await?;
    Ok(done(&admin.change(&caller, command).await?))
}

fn describe(state: &State, name: &GroupName, group: &PartnerGroup) -> GroupView {
    GroupView {
        name: name.to_string(),
        quota_bytes: group.quota_bytes,
        quota_files: group.quota_files,
        accounts: state.partners.accounts_in(name).map(AccountName::to_string).collect(),
        version: group.version,
        ..GroupView::of_settings(state.settings_of_group(group))
    }
}
