//! Classifies a response as success, refusal or a reason to retry the operation.

use bytes::Bytes;
use reqwest::{Response, StatusCode};

use super::ledger::Receipt;
use crate::run::contents::Contents;

/// One try.
pub(super) enum Try {
    Done {
        bytes: u64,
        receipt: Receipt,
    },
    Refused(String),
    /// Not now; or no answer, and doing it twice does no harm.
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
pub(super) async fn judge(answer: Response, bytes: u64, receipt: Receipt) -> Try {
    let status = answer.status();
    let text: Bytes = match answer.bytes().await {
        Ok(text) => text,
        Err(error) => return again(&error),
    };
    if status.is_success() {
        return Try::Done { bytes, receipt };
    }
    let text = format!("{status} {}", String::from_utf8_lossy(&text).trim());
    if is_for_now(status) { Try::Again(text) } else { Try::Refused(text) }
}

/// A node that was frozen answers 408 to requests that waited for it. That says nothing about earlier tries at other nodes.
fn is_for_now(status: StatusCode) -> bool {
    status.is_server_error() || matches!(status.as_u16(), 408 | 409 | 423 | 429)
}

pub(super) fn again(error: &reqwest::Error) -> Try {
    Try::Again(cause(error))
}

/// reqwest's own text names the URL; why it failed lies below.
pub(super) fn cause(error: &reqwest::Error) -> String {
    let mut source: &dyn std::error::Error = error;
    while let Some(below) = source.source() {
        source = below;
    }
    if error.is_timeout() { "no answer in time".to_owned() } else { source.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_timeout_is_no_final_refusal() {
        assert!(is_for_now(StatusCode::REQUEST_TIMEOUT) && is_for_now(StatusCode::SERVICE_UNAVAILABLE));
        assert!(!is_for_now(StatusCode::FORBIDDEN));
    }
}
