//! The stored tables of the administrators and their credentials.

use crate::snapshot::{Part, table_part};

pub(crate) const ADMINISTRATORS: Part = table_part!(edited, |state| state.administrators.rows);
pub(crate) const API_TOKENS: Part = table_part!(named, |state| state.administrators.api_tokens);
pub(crate) const LOGIN_SESSIONS: Part = table_part!(named, |state| state.administrators.login_sessions);
pub(crate) const LOGIN_FAILURES: Part = table_part!(named, |state| state.administrators.login_failures);
pub(crate) const SECOND_FACTORS: Part = table_part!(named, |state| state.administrators.second_factors);
pub(crate) const REQUESTS: Part = table_part!(positional, |state| state.administrators.requests);
pub(crate) const CERTIFICATES: Part = table_part!(named, |state| state.administrators.certificates);
pub(crate) const DELEGATIONS: Part = table_part!(named, |state| state.administrators.delegations);
