//! The failed events that a saved route would take if they ran again. The route editor offers to retry them.

use actix_web::web;
use flotilla_model::{AccountName, EventId, KindPattern, runs};

use super::shared_routes::name_at;
use crate::Admin;
use crate::error::ApiError;
use crate::server::ReadOf;

/// The ids of the events, oldest first. Without an account, the route is shared.
pub async fn ids(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    account: Option<&str>,
    kind: &str,
) -> Result<Vec<u64>, ApiError> {
    let account: Option<AccountName> = account.map(|name| name_at("account", name)).transpose()?;
    let kind = KindPattern::parse(kind).map_err(|error| ApiError::invalid("route", error.to_string()))?;
    let state = admin.view().state;
    let finding = move || {
        let Some(saved) = state.routes.route_in_use(account.as_ref(), &kind) else { return Vec::new() };
        let failed = state.queue.dead_events(EventId(0)).filter(|event| scope.covers(&event.account));
        failed.filter(|event| runs::is_current_route_of(&state, event, &saved.route)).map(|event| event.id.0).collect()
    };
    web::block(finding).await.map_err(|error| ApiError::internal(error.to_string()))
}
