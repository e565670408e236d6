//! `groups`: settings that several partners share.

use actix_web::web;
use flotilla_api::account_settings::use_stored_spelling;
use flotilla_api::{Done, GroupChange, GroupView, Page};
use flotilla_model::{AccountName, Command, GroupName, PartnerGroup, PutPartnerGroup, State};

use super::{changed, done, mappings, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, IfMatch, Precondition, Read, Tagged, Versioned, now_ms};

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

pub async fn list(admin: web::Data<Admin>, _: Read) -> Result<web::Json<Page<GroupView>>, ApiError> {
    let state = admin.view().state;
    let items = state.partner_groups.iter().map(|(name, group)| describe(&state, name, group)).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn show(admin: web::Data<Admin>, _: Read, name: web::Path<String>) -> Result<Tagged<GroupView>, ApiError> {
    let (name, state) = (typed_name(&name)?, admin.view().state);
    let group = state.partner_groups.get(&name);
    let group = group.ok_or_else(|| ApiError::not_found(format!("there is no group {name}")))?;
    Ok(Tagged { version: group.version, document: describe(&state, &name, group) })
}

pub async fn change(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    Precondition(expected_version): Precondition,
    Body(change): Body<GroupChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = typed_name(&name)?;
    let GroupChange { quota_bytes, quota_files, .. } = change;
    let mut settings = change.stored_settings()?;
    if change.shared_folders.is_some() {
        use_stored_spelling(&admin.fresh_view().await?.state, &mut settings)?;
    }
    let command = Command::PutPartnerGroup(PutPartnerGroup {
        name,
        settings,
        quota_bytes,
        quota_files,
        expected_version,
        now_ms: now_ms(),
    });
    Ok(changed(&admin.change(&caller, command).await?))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let (name, state) = (typed_name(&name)?, admin.fresh_view().await?.state);
    // The model cannot parse mappings, so this check is not atomic. If a mapping is stored concurrently, its users are refused at login.
    let is_empty = state.partner_groups.contains(&name) && state.accounts_in(&name).next().is_none();
    if let Some(integration) = mappings::integration_naming(&state, &name).filter(|_| is_empty) {
        let detail = format!("the integration {integration} puts partners into the group {name}");
        return Err(ApiError::new(Code::WrongState, detail).remedy("change its mapping first"));
    }
    let command = Command::RemovePartnerGroup { name, expected_version };
    Ok(done(&admin.change(&caller, command).await?))
}

fn describe(state: &State, name: &GroupName, group: &PartnerGroup) -> GroupView {
    GroupView {
        name: name.to_string(),
        quota_bytes: group.quota_bytes,
        quota_files: group.quota_files,
        accounts: state.accounts_in(name).map(AccountName::to_string).collect(),
        version: group.version,
        ..GroupView::of_settings(state.settings_of_group(group))
    }
}
