//! Classifies a response as success, refusal or a reason to retry the operation.

use bytes::Bytes;
use reqwest::{Response, StatusCode};

use super::ledger::Receipt;
use crate::run::contents::Contents;

/// The result of one attempt.
pub(super) enum AttemptOutcome {
    Done {
        bytes: u64,
        receipt: Receipt,
    },
    Refused(String),
    /// A temporary refusal, or no response to a request that is safe to repeat.
    Again(String),
}

pub(super) async fn compare(mut answer: Response, contents: Contents) -> reqwest::Result<Result<(), String>> {
    let mut comparison = contents.compare();
    while let Some(bytes) = answer.chunk().await? {
        if let Err(difference) = comparison.feed(&bytes) {
            return Ok(Err(difference));
        }
    }
    Ok(comparison.end())
}

/// Classifies a response by its HTTP status.
pub(super) async fn judge(answer: Response, bytes: u64, receipt: Receipt) -> AttemptOutcome {
    let status = answer.status();
    let text: Bytes = match answer.bytes().await {
        Ok(text) => text,
        Err(error) => return again(&error),
    };
    if status.is_success() {
        return AttemptOutcome::Done { bytes, receipt };
    }
    let text = format!("{status} {}", String::from_utf8_lossy(&text).trim());
    if is_for_now(status) { AttemptOutcome::Again(text) } else { AttemptOutcome::Refused(text) }
}

/// A node that was frozen returns 408 for requests that were queued during the freeze. That says nothing about earlier attempts on other
/// nodes.
fn is_for_now(status: StatusCode) -> bool {
    status.is_server_error() || matches!(status.as_u16(), 408 | 409 | 423 | 429)
}

pub(super) fn again(error: &reqwest::Error) -> AttemptOutcome {
    AttemptOutcome::Again(cause(error))
}

/// reqwest's own message only names the URL. The reason is in the error's source.
pub(super) fn cause(error: &reqwest::Error) -> String {
    let mut source: &dyn std::error::Error = error;
    while let Some(below) = source.source() {
        source = below;
    }
    if error.is_timeout() { "the request timed out".to_owned() } else { source.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_timeout_is_not_a_final_refusal() {
        assert!(is_for_now(StatusCode::REQUEST_TIMEOUT) && is_for_now(StatusCode::SERVICE_UNAVAILABLE));
        assert!(!is_for_now(StatusCode::FORBIDDEN));
    }
}
