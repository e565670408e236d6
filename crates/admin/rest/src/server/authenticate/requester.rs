//! A caller as the requester of an approval: the reason that comes with a change, and the request that the change has become.

use std::sync::{Arc, OnceLock};

use actix_web::HttpRequest;
use flotilla_api::REQUEST_REASON_HEADER;
use flotilla_model::State;
use percent_encoding::percent_decode;

use super::Caller;
use crate::error::ApiError;

const REASON_BYTES_MAX: usize = 500;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Requester {
    pub(crate) reason: Option<String>,
    /// All clones of a caller share the number, so the console finds it whatever a page does with the error.
    pub(crate) filed: Arc<OnceLock<u64>>,
}

impl Caller {
    /// Sets the reason for a change that has to wait. A blank text is no reason.
    pub fn give_reason(&mut self, state: &State, field: &str, text: &str) -> Result<(), ApiError> {
        if !text.trim().is_empty() && state.approvals.policy().is_some() {
            self.requester.reason = Some(checked_reason(field, text)?);
        }
        Ok(())
    }

    /// The request for approval that this caller's change has become.
    pub fn filed_request(&self) -> Option<u64> {
        self.requester.filed.get().copied()
    }
}

pub(crate) fn checked_reason(field: &str, text: &str) -> Result<String, ApiError> {
    let text = text.trim();
    if !(1..=REASON_BYTES_MAX).contains(&text.len()) || text.chars().any(char::is_control) {
        return Err(ApiError::invalid(
            field,
            format!("the reason must be a single line of 1 to {REASON_BYTES_MAX} bytes"),
        ));
    }
    Ok(text.to_owned())
}

/// Takes the reason from the request's header, if there is one.
pub(super) fn declare(request: &HttpRequest, state: &State, caller: &mut Caller) -> Result<(), ApiError> {
    let Some(value) = request.headers().get(REQUEST_REASON_HEADER) else { return Ok(()) };
    let text = percent_decode(value.as_bytes()).decode_utf8();
    let text = text.map_err(|_| ApiError::invalid("request_reason", "the reason is not percent-encoded UTF-8"))?;
    caller.give_reason(state, "request_reason", &text)
}
