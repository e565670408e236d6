//! `grants`: invitations, and the list of all mailed links. No answer contains a link's secret, because the state has none.

use std::ops::RangeInclusive;

use actix_web::web;
use flotilla_api::{AccountChange, Done, GrantQuery, GrantView, InvitationRequest, Page, from_ms};
use flotilla_config::parameters::Parameters;
use flotilla_credentials::random_bytes;
use flotilla_model::{
    AccountName, Command, EventState, Grant, GrantId, GrantStatus, Invite, Password, PutAccount, RevokeGrant, State,
    configuration, grants,
};

use super::links::language_tag;
use super::{done, logins, name_in_path, page_size, settings_check, staging};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{AdministerOf, Body, OperateOf, ReadOf, Scope, now_ms};

const PURPOSES: [&str; 3] = ["invitation", "reset", "link"];
const LIFETIMES_S: RangeInclusive<u64> = 3600..=90 * 86_400;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes
        .post("/accounts/{name}/operations/invite", invite)
        .named("inviteLogin", "Mails a login a link, with which it chooses a password or gives its keys")
        .explained(
            "The name is that of an account or of a further login. The invitation replaces the login's earlier one.",
        )
        .refuses(&[Code::NotFound, Code::NameTaken, Code::WrongState]);
    routes.get("/grants", list).named("listGrants", "Invitations, password resets and links, newest first");
    routes.get("/grants/{id}", show).named("getGrant", "One invitation, password reset or link");
    routes.delete("/grants/{id}", revoke).named("revokeGrant", "Revokes a grant, and ends the sessions of its guests");
}

fn usual_lifetime_ms(state: &State) -> u64 {
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    parameters.invitation_lifetime().as_millis() as u64
}

/// An invitation in the cluster's language, and for its usual time. It may be part of a batch.
pub(crate) fn invitation(state: &State, by: &str, account: &AccountName, login: &AccountName) -> Command {
    let account = account.clone();
    let login = login.clone();
    let lifetime_ms = usual_lifetime_ms(state);
    Command::Grants(Invite {
        account,
        login,
        language: String::new(),
        lifetime_ms,
        by: by.to_owned(),
        now_ms: now_ms(),
    })
}

/// The refusal of an invitation whose sender has not named the address.
pub(crate) fn unconfirmed_address(login: &AccountName, address: &str) -> ApiError {
    let detail = format!("former staff have set or invited the address {address} of {login}, and may read its mail");
    ApiError::new(Code::WrongState, detail)
        .remedy(format!("ask the partner for the address, then run 'flotilla account invite {login} --to ADDRESS'"))
}

/// The change that must precede the invitation: a new account, or a new address.
fn preparation(state: &State, name: &AccountName, request: &InvitationRequest) -> Result<Option<PutAccount>, ApiError> {
    let to = request.to.as_deref().map(str::trim);
    let Some(new) = &request.new_account else {
        let Some(login) = state.login(name).filter(|login| to.is_some() && login.mail() != to) else { return Ok(None) };
        let settings =
            AccountChange { contact: to.map(str::to_owned), ..AccountChange::default() }.stored_settings()?;
        return Ok(Some(PutAccount { settings, ..login.row.change(now_ms()) }));
    };
    if new.password.is_some() || new.password_hash.is_some() {
        return Err(ApiError::invalid("new_account.password", "an invited partner chooses its own password"));
    }
    if to.is_some() && new.contact.is_some() {
        return Err(ApiError::invalid("to", "the invitation goes to the contact: give only one of them"));
    }
    let new =
        AccountChange { contact: to.map(str::to_owned).or_else(|| new.contact.clone()), ..AccountChange::clone(new) };
    Ok(Some(PutAccount {
        password: Some(Password::None),
        enabled: new.is_enabled,
        quota_bytes: new.quota_bytes,
        quota_files: new.quota_files,
        settings: new.stored_settings()?,
        expected_version: Some(0),
        ..PutAccount::new(name.clone(), now_ms())
    }))
}

async fn invite(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    name: web::Path<String>,
    Body(request): Body<InvitationRequest>,
) -> Result<web::Json<GrantView>, ApiError> {
    let login = name_in_path(&name)?;
    let state = admin.fresh_view().await?.state;
    let account = state.partners.account_of(&login).clone();
    if request.new_account.is_none() {
        logins::require(&state, &scope, &login)?;
        scope.require_administers(&account)?;
        if let Some(address) = grants::address_from_leaver(&state, &login).filter(|_| request.to.is_none()) {
            return Err(unconfirmed_address(&login, &address));
        }
    }
    grants::check_available(&state)?;
    if request.lifetime_s.is_some_and(|seconds| !LIFETIMES_S.contains(&seconds)) {
        return Err(ApiError::invalid("lifetime_s", "an invitation lasts from one hour to 90 days"));
    }
    let invitation = Command::Grants(Invite {
        account: account.clone(),
        login: login.clone(),
        language: language_tag(request.language.as_deref())?,
        lifetime_ms: request.lifetime_s.map_or_else(|| usual_lifetime_ms(&state), |seconds| seconds * 1000),
        by: caller.name.clone(),
        now_ms: now_ms(),
    });
    if let Some(put) = preparation(&state, &login, &request)? {
        let commands = [Command::Partners(PutAccount(put)), invitation];
        scope.require_commands(&state, &commands)?;
        if request.new_account.is_some() && state.login(&login).is_some() {
            return Err(ApiError::new(Code::NameTaken, format!("{login} already exists"))
                .remedy("use 'flotilla account invite'"));
        }
        settings_check::check(&state, &commands[0])?;
        settings_check::check_new_accounts_in(&state, &commands)?;
        // A rejection inside a batch would lose its kind.
        let mut trial = State::clone(&state);
        commands.iter().try_for_each(|command| trial.apply(command).map(drop))?;
        let (parts, last) = configuration::batch_of(&state, &commands, u128::from_le_bytes(random_bytes()?), now_ms())?;
        staging::commit(&admin, &caller, parts, last, "see 'flotilla grant list' before you invite again").await?;
    } else {
        admin.change(&caller, invitation).await?;
    }
    let state = admin.latest_view().await.state;
    let (id, grant) = state
        .grants
        .invitation_of(&account, &login)
        .ok_or_else(|| ApiError::not_found(format!("{login} was removed")))?;
    Ok(web::Json(describe(&state, &scope, id, grant)))
}

async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<GrantQuery>,
) -> Result<web::Json<Page<GrantView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let state = admin.view().state;
    let query = query.into_inner();
    if query.purpose.as_deref().is_some_and(|purpose| !PURPOSES.contains(&purpose)) {
        return Err(ApiError::invalid("purpose", format!("use one of {}", PURPOSES.join(", "))));
    }
    let found = move || {
        let now_ms = now_ms();
        let mut rows = state.grants.range(..GrantId(query.cursor.unwrap_or(u64::MAX))).rev().filter(|(_, grant)| {
            scope.covers(&grant.account)
                && query.account.as_deref().is_none_or(|name| grant.account.as_str().eq_ignore_ascii_case(name))
                && query.purpose.as_deref().is_none_or(|purpose| grant.purpose.name() == purpose)
                && (!query.open || grant.status(now_ms) == GrantStatus::Open)
        });
        let items: Vec<_> = rows.by_ref().take(limit).map(|(id, grant)| describe(&state, &scope, *id, grant)).collect();
        let next_cursor = rows.next().and(items.last()).map(|row| row.id);
        Page { items, next_cursor }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

fn find<'a>(state: &'a State, scope: &Scope, id: GrantId) -> Result<&'a Grant, ApiError> {
    let grant = state.grants.get(&id).filter(|grant| scope.covers(&grant.account));
    grant.ok_or_else(|| ApiError::not_found(format!("there is no grant {id}")))
}

async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<GrantView>, ApiError> {
    let state = admin.view().state;
    let id = GrantId(*id);
    Ok(web::Json(describe(&state, &scope, id, find(&state, &scope, id)?)))
}

async fn revoke(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    id: web::Path<u64>,
) -> Result<web::Json<Done>, ApiError> {
    let id = GrantId(*id);
    find(&admin.latest_view().await.state, &scope, id)?;
    let mut response = done(&admin.change(&caller, Command::Grants(RevokeGrant { id })).await?);
    response.remedies.extend(admin.view().state.grants.get(&id).and_then(Grant::remedy_after_use));
    Ok(response)
}

fn describe(state: &State, scope: &Scope, id: GrantId, grant: &Grant) -> GrantView {
    let event =
        grant.mail_event.and_then(|event| state.queue.events().get(&event)).filter(|_| grant.mailed_ms.is_none());
    let mail = match event.map(|event| &event.state) {
        Some(EventState::Dead { .. }) => "failed",
        Some(_) => "waiting",
        None if grant.mailed_ms.is_some() => "sent",
        None => "not sent",
    };
    let invitation = grant.invitation();
    GrantView {
        id: id.0,
        purpose: grant.purpose.name().to_owned(),
        account: grant.account.to_string(),
        login: grant.purpose.login().map(ToString::to_string),
        to: grant.recipient.clone(),
        made_by: scope.shown_grant_maker(state, grant),
        status: grant.status(now_ms()).name().to_owned(),
        created_at: from_ms(grant.created_ms),
        expires_at: from_ms(grant.expires_ms),
        mail: mail.to_owned(),
        mail_event: event.map(|event| event.id.0),
        pgp_key: invitation.and_then(|row| row.pgp_key.as_ref()).map(ToString::to_string),
        pgp_key_waits: grant.waiting_pgp_key(state).is_some(),
        tested_at: invitation.and_then(|row| row.test_file.as_ref()).map(|file| from_ms(file.at_ms)),
    }
}
