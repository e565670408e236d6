//! Administrator sessions.

use flotilla_model::AdministratorRole;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Body of `POST sessions`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SessionRequest {
    pub name: String,
    pub password: String,
    /// A code from the authenticator, or a recovery code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

impl std::fmt::Debug for SessionRequest {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("SessionRequest").field("name", &self.name).finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SessionView {
    pub id: String,
    pub administrator: String,
    pub created_at: Timestamp,
    /// The time at which the session ends, regardless of activity.
    pub expires_at: Timestamp,
    /// The address from which the administrator logged in.
    pub remote: String,
    pub user_agent: String,
    pub has_second_factor: bool,
    /// Whether this is the caller's own session.
    pub is_current: bool,
}

/// The caller's own session; the cookie is in the response header.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CurrentSession {
    #[serde(flatten)]
    pub view: SessionView,
    #[schema(value_type = super::schemas::AdministratorRole)]
    pub role: AdministratorRole,
    /// The token that modifying requests must send in the `X-CSRF-Token` header.
    pub csrf_token: String,
    /// The idle time after which the session ends.
    pub idle_timeout_s: u64,
    /// The password is temporary or has expired.
    pub must_change_password: bool,
    /// A second factor is required, and the administrator can do nothing but set one up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub must_enrol_second_factor: bool,
}

impl std::fmt::Debug for CurrentSession {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("CurrentSession").field("view", &self.view).finish_non_exhaustive()
    }
}
