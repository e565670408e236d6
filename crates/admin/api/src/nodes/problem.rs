//! The reason why a node did not carry out a request.

use serde::{Deserialize, Serialize};

/// A refusal as reported to the caller, with the code that the REST API returns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{detail}")]
pub struct NodeProblem {
    /// An HTTP status.
    pub status: u16,
    pub code: String,
    pub detail: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "mend")]
    pub remedy: Option<String>,
}

impl NodeProblem {
    fn new(status: u16, code: &str, detail: impl Into<String>) -> Self {
        Self { status, code: code.to_owned(), detail: detail.into(), remedy: None }
    }

    /// The operation was not performed and may be retried.
    pub fn unavailable(detail: impl Into<String>) -> Self {
        Self::new(503, "unavailable", detail)
    }

    /// The operation may have been performed.
    pub fn unknown(detail: impl Into<String>) -> Self {
        Self::new(504, "outcome-unknown", detail)
    }

    /// The node's current state does not allow the operation.
    pub fn wrong_state(detail: impl Into<String>) -> Self {
        Self::new(409, "wrong-state", detail)
    }

    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(404, "not-found", detail)
    }

    pub fn invalid(detail: impl Into<String>) -> Self {
        Self::new(400, "invalid-value", detail)
    }

    /// Creates a problem with any other code from the error catalogue.
    pub fn with_code(status: u16, code: &str, detail: impl Into<String>) -> Self {
        Self::new(status, code, detail)
    }

    pub fn internal(detail: impl Into<String>) -> Self {
        Self::new(500, "internal", detail)
    }

    #[must_use]
    pub fn remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }
}
