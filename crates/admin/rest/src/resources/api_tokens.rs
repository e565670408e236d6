//! `api-tokens`: credentials that administrators create for programs.

use std::collections::BTreeSet;

use actix_web::web;
use flotilla_api::{ApiTokenAnswer, ApiTokenRequest, ApiTokenView, Done, Page, from_ms};
use flotilla_model::{AccountName, AdministratorRole, ApiToken, Command, CreateApiToken, RevokeApiToken, State};

use super::{done, name_in_path};
use crate::Admin;
use crate::api_token::ApiTokenSecret;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Anybody, Body, Caller, Credential, IdempotencyKey, IdempotentCreation, Read, now_ms};

/// A minute to ten years.
const LIFETIME_S: std::ops::RangeInclusive<u64> = 60..=315_360_000;
const DESCRIPTION_BYTES_MAX: usize = 200;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Administrators);
    routes
        .get("/api-tokens", list)
        .named("listApiTokens", "The API tokens of all administrators, without their secrets");
    routes
        .post("/api-tokens", create)
        .named("createApiToken", "Creates an API token for the caller")
        .explained(
            "The secret appears only in this response, as `token`. A token cannot be used to create other tokens.",
        )
        .refuses(&[Code::Forbidden, Code::NotFound, Code::NameTaken, Code::TooManyApiTokens]);
    routes
        .delete("/api-tokens/{name}", revoke)
        .named("revokeApiToken", "Revokes an API token")
        .explained("You can revoke your own tokens. Revoking anyone else's requires the role `administrator`.")
        .refuses(&[Code::Forbidden]);
}

pub async fn list(admin: web::Data<Admin>, _: Read) -> web::Json<Page<ApiTokenView>> {
    let state = admin.view().state;
    let describe = |(hash, token)| ApiTokenView {
        last_used_at: admin.api_token_use().of(hash).map(from_ms),
        is_refused: flotilla_model::grants::is_token_of_leaver(&state, token),
        ..described(token)
    };
    let mut items: Vec<ApiTokenView> = state.administrators.api_tokens().iter().map(describe).collect();
    items.sort_by(|left, right| left.name.cmp(&right.name));
    web::Json(Page { items, next_cursor: None })
}

/// Any administrator may create a token whose permissions do not exceed their own.
pub async fn create(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    key: IdempotencyKey,
    Body(request): Body<ApiTokenRequest>,
) -> Result<web::Json<ApiTokenAnswer>, ApiError> {
    caller.require_person()?;
    let name = AccountName::parse(&request.name).map_err(|error| ApiError::invalid("name", error.to_string()))?;
    let owner = owner(&caller, request.owner.as_deref())?;
    if admin.view().state.administrators.get(&owner).is_some_and(|row| !row.enabled) {
        let error = ApiError::new(Code::WrongState, format!("{owner} is disabled")).at("owner");
        return Err(error.remedy(format!("enable the owner first: flotilla admin enable {owner}")));
    }
    let description = request.description.clone().unwrap_or_default();
    if description.len() > DESCRIPTION_BYTES_MAX || description.chars().any(char::is_control) {
        let detail = format!("the description must be a single line of at most {DESCRIPTION_BYTES_MAX} bytes");
        return Err(ApiError::invalid("description", detail));
    }
    if request.lifetime_s.is_some_and(|lifetime_s| !LIFETIME_S.contains(&lifetime_s)) {
        let detail = format!("the lifetime must be between {} and {} seconds", LIFETIME_S.start(), LIFETIME_S.end());
        return Err(ApiError::invalid("lifetime_s", detail).remedy("leave it out for a token that does not expire"));
    }
    let secret = ApiTokenSecret::generate().map_err(|error| ApiError::internal(error.to_string()))?;
    let now_ms = now_ms();
    let token = ApiToken {
        name,
        owner,
        role: request.role,
        description,
        created_by: caller.name.clone(),
        created_ms: now_ms,
        expires_ms: request.lifetime_s.map(|lifetime_s| now_ms.saturating_add(lifetime_s * 1000)),
    };
    let view = described(&token);
    let ApiToken { name, owner, role, description, created_by, expires_ms, .. } = token;
    let secret_hash = secret.hash();
    let command = Command::Administrators(CreateApiToken(CreateApiToken {
        secret_hash,
        name,
        owner,
        role,
        description,
        created_by,
        expires_ms,
        now_ms,
    }));
    let making = IdempotentCreation { key: &key, operation: "api-tokens", request: &request, command };
    let answer = ApiTokenAnswer { token: secret.to_text(), view };
    Ok(web::Json(admin.make(&caller, making, answer).await?))
}

/// Revokes one of the caller's tokens, or anyone's if the caller has the administrator role. A program may always revoke its own token, but
/// needs that role to revoke any other.
pub async fn revoke(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let name = name_in_path(&name)?;
    let state = admin.view().state;
    let is_own = match &caller.credential {
        Credential::ApiToken(own) => *own == name,
        _ => state.administrators.api_token(&name).is_some_and(|token| caller.is_in_person(&token.owner)),
    };
    if !is_own {
        caller.require_administrator()?;
    }
    let token = state.administrators.api_token(&name).cloned();
    let mut response = done(&admin.change(&caller, Command::Administrators(RevokeApiToken { name })).await?);
    let Some(token) = token else { return Ok(response) };
    let state = admin.view().state;
    response.remedies = requests_from(&state, &token);
    if token.role == AdministratorRole::Administrator {
        let search = web::block(move || administrators_from(&state, &token));
        response.still_valid = search.await.map_err(|error| ApiError::internal(error.to_string()))?;
    }
    Ok(response)
}

/// Requests outlast their token, because a pipeline may revoke its token before the approval.
fn requests_from(state: &State, token: &ApiToken) -> Vec<String> {
    let credential = format!("token {}", token.name);
    let all = state.approvals.requests().iter();
    all.filter(|(_, row)| row.status.is_open() && row.credential == credential)
        .map(|(number, _)| format!("request {number} is still open: reject it if the token has leaked"))
        .collect()
}

/// The enabled administrators whom a token has added or changed without an approval. Reads the audit log.
fn administrators_from(state: &State, token: &ApiToken) -> Vec<String> {
    let credential = format!("token {}", token.name);
    let newest_first = state.audit.rows().values().rev();
    let rows = newest_first.take_while(|row| row.operation != "api-token.create" || row.subject != token.name.as_str());
    let changed: BTreeSet<_> = rows
        .filter(|row| row.operation.starts_with("administrator.") && row.credential.as_ref() == Some(&credential))
        .map(|row| row.subject.as_str())
        .collect();
    let enabled = state.administrators.values().filter(|row| row.enabled && changed.contains(row.name.as_str()));
    enabled.map(|row| format!("administrator {} (added or changed with this token)", row.name)).collect()
}

fn owner(caller: &Caller, wanted: Option<&str>) -> Result<AccountName, ApiError> {
    let text = match (&caller.credential, wanted) {
        (Credential::LocalToken(_), Some(wanted)) => wanted,
        (Credential::LocalToken(_), None) => {
            let error = ApiError::invalid("owner", "an API token needs an owner, and the node's local token has none");
            return Err(error.remedy("name the administrator who will own the token"));
        }
        (_, Some(wanted)) if wanted != caller.name => {
            let detail = format!("{} cannot create tokens for {wanted}", caller.name);
            let error = ApiError::new(Code::Forbidden, detail).at("owner");
            return Err(error.remedy("ask them to create the token themselves"));
        }
        _ => &caller.name,
    };
    AccountName::parse(text).map_err(|error| ApiError::invalid("owner", error.to_string()))
}

fn described(token: &ApiToken) -> ApiTokenView {
    ApiTokenView {
        name: token.name.to_string(),
        owner: token.owner.to_string(),
        role: token.role,
        description: token.description.clone(),
        created_by: token.created_by.clone(),
        created_at: from_ms(token.created_ms),
        expires_at: token.expires_ms.map(from_ms),
        last_used_at: None,
        is_refused: false,
    }
}
