//! `POST join-tokens`: a one-time, expiring permission to join.

use actix_web::web;
use flotilla_api::{JoinTokenAnswer, JoinTokenRequest, from_ms};
use flotilla_model::{Command, CreateJoinToken, State};
use flotilla_pki::Fingerprint;

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::server::{Administer, Body, IdempotencyKey, IdempotentCreation, now_ms};
use flotilla_api::join_token::JoinToken;

pub(super) const LIFETIME_S_DEFAULT: u64 = 3600;
/// A minute to a week.
const LIFETIME_S: std::ops::RangeInclusive<u64> = 60..=604_800;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Servers);
    routes
        .post("/join-tokens", create)
        .named("createJoinToken", "Creates a one-time token for a joining node")
        .explained("The secret appears only in this response, as `token`.");
}

pub async fn create(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    key: IdempotencyKey,
    Body(request): Body<JoinTokenRequest>,
) -> Result<web::Json<JoinTokenAnswer>, ApiError> {
    let lifetime_s = request.lifetime_s.unwrap_or(LIFETIME_S_DEFAULT);
    if !LIFETIME_S.contains(&lifetime_s) {
        let detail = format!("the lifetime must be between {} and {} seconds", LIFETIME_S.start(), LIFETIME_S.end());
        return Err(ApiError::invalid("lifetime_s", detail));
    }
    let now_ms = now_ms();
    let expires_ms = expiry_ms(&admin.view().state, now_ms, lifetime_s);
    let token = JoinToken::generate(from_ms(expires_ms), authority(&admin)?)
        .map_err(|error| ApiError::internal(error.to_string()))?;
    let command = Command::Members(CreateJoinToken {
        secret_hash: token.secret.hash(),
        expires_ms,
        created_by: caller.name.clone(),
        now_ms,
        host: None,
    });
    let answer = JoinTokenAnswer {
        token: token.to_string(),
        id: token.secret.id(),
        expires_at: token.expires_at,
        url: admin.parts().admin_url.clone(),
    };
    let making = IdempotentCreation { key: &key, operation: "join-tokens", request: &request, command };
    let answer = admin.make(&caller, making, answer).await?;
    tracing::info!(token = %answer.id, created_by = %caller.name, lifetime_s, "join token created");
    Ok(web::Json(answer))
}

/// The expiry time of a join permission. The log compares it with the log's own time, which can be ahead of all clocks if a node once
/// started with a wrong clock.
pub(super) fn expiry_ms(state: &State, now_ms: u64, lifetime_s: u64) -> u64 {
    now_ms.max(state.clock_ms()).saturating_add(lifetime_s * 1000)
}

/// The fingerprint by which a joining node recognises this server. Normally this is the fingerprint of the CA at the end of the presented
/// chain; if the certificate file contained no CA, it is taken from the trust store. If the cluster does not trust that CA, anybody might
/// hold a certificate from it, so the server's own certificate is used instead.
pub(super) fn authority(admin: &Admin) -> Result<Fingerprint, ApiError> {
    admin.parts().credentials.authority().ok_or_else(|| ApiError::internal("this node has no certificate to present"))
}
