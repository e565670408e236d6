//! `accounts/NAME/sessions`: partners who are logged in with a browser.

use actix_web::web;
use flotilla_api::{Done, Page, PartnerSessionView, from_ms};
use flotilla_model::{Command, EndPartnerSession, LoginSessionId};

use super::{accounts, connections, done, name_in_path};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::server::{AdministerOf, ReadOf, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes
        .get("/accounts/{name}/sessions", list)
        .named("listAccountSessions", "This account's sessions on the partner page, newest first");
    routes
        .delete("/accounts/{name}/sessions/{id}", end)
        .named("endAccountSession", "Ends a session on the partner page, or a connection")
        .explained("Takes effect on every node immediately. Changing a login's password ends all of its sessions.");
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
) -> Result<web::Json<Page<PartnerSessionView>>, ApiError> {
    let name = name_in_path(&name)?;
    scope.require(&name)?;
    let state = admin.view().state;
    let now_ms = now_ms();
    accounts::find(&state, &name)?;
    let rows = state.partners.sessions().iter().rev();
    let own = rows.filter(|(_, row)| *state.partners.account_of(&row.account) == name && row.expires_ms > now_ms);
    let describe = |(id, row): (&LoginSessionId, &flotilla_model::PartnerSession)| PartnerSessionView {
        id: id.to_string(),
        login: (row.account != name).then(|| row.account.to_string()),
        created_at: from_ms(row.created_ms),
        expires_at: from_ms(row.expires_ms),
        remote: row.remote.clone(),
        user_agent: row.user_agent.clone(),
    };
    Ok(web::Json(Page { items: own.map(describe).collect(), next_cursor: None }))
}

pub async fn end(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    path: web::Path<(String, String)>,
) -> Result<web::Json<Done>, ApiError> {
    let (name, id) = path.into_inner();
    let name = name_in_path(&name)?;
    scope.require(&name)?;
    if let Some((node, id)) = connections::parse_id(&id) {
        return connections::end(&admin, &caller, &name, node, id).await;
    }
    let missing = || ApiError::not_found(format!("account {name} has no session {id:.40}"));
    let id = LoginSessionId::parse(&id).ok_or_else(missing)?;
    let state = admin.view().state;
    let is_own = state.partners.sessions().get(&id).is_some_and(|row| *state.partners.account_of(&row.account) == name);
    if !is_own {
        return Err(missing());
    }
    let ended = admin.change(&caller, Command::Partners(EndPartnerSession { id })).await?;
    connections::close_those_of_browser(&admin, id).await;
    Ok(done(&ended))
}
