//! The reason why an order failed, as reported by the CA.

use std::time::Duration;

use instant_acme::{Error, Problem};

/// Length limit for a failure reason. The CA's message is meant for people to read, and is stored in the replicated state.
const REASON_MAX_BYTES: usize = 1000;

/// A failed order.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct OrderFailure {
    /// The CA's own message, if it sent one.
    pub reason: String,
    /// The delay that the CA requests before the next attempt.
    pub retry_after: Option<Duration>,
}

impl OrderFailure {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        let mut reason: String = reason.into();
        if reason.len() > REASON_MAX_BYTES {
            reason.truncate(reason.floor_char_boundary(REASON_MAX_BYTES));
            reason.push('…');
        }
        Self { reason, retry_after: None }
    }
}

impl From<Error> for OrderFailure {
    fn from(error: Error) -> Self {
        match &error {
            Error::Api(problem) => Self::new(told(problem)),
            Error::Timeout(_) => Self::new("the CA did not finish in time"),
            _ => Self::new(with_causes(&error)),
        }
    }
}

/// Describes a problem by its detail text if it has one, because the problem type is meant for programs.
pub(crate) fn told(problem: &Problem) -> String {
    let kind = problem.r#type.as_deref().unwrap_or("an error without a type");
    let mut text = problem.detail.clone().unwrap_or_else(|| kind.to_owned());
    for part in &problem.subproblems {
        text.push_str("; ");
        text.push_str(&part.to_string());
    }
    text
}

pub(crate) fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(next) = cause {
        let next_text = next.to_string();
        // A transparent error repeats the message of its source.
        if !text.ends_with(&next_text) {
            text.push_str(": ");
            text.push_str(&next_text);
        }
        cause = next.source();
    }
    text
}
