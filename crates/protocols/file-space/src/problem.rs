//! An error for a partner: what is wrong, and what to do about it. HTTP sends it as a document (RFC 9457), SFTP as a line of text.

use std::fmt;

use http::header::{self, HeaderName, HeaderValue};

use crate::codes::Code;

#[derive(Clone)]
pub struct Problem {
    code: &'static Code,
    detail: String,
    explanation: Option<Box<str>>,
    field: Option<&'static str>,
    retry_after_s: Option<u64>,
    headers: Vec<(HeaderName, HeaderValue)>,
}

impl Problem {
    pub fn new(code: &'static Code, detail: impl fmt::Display) -> Self {
        Self {
            code,
            detail: detail.to_string(),
            explanation: None,
            field: None,
            retry_after_s: None,
            headers: Vec::new(),
        }
    }

    /// A malformed header.
    pub fn header(name: &'static str, detail: impl fmt::Display) -> Self {
        Self::new(&crate::codes::BAD_HEADER, detail).field(name)
    }

    /// Names the header, parameter or part that is wrong.
    pub fn field(mut self, field: &'static str) -> Self {
        self.field = Some(field);
        self
    }

    /// Adds the sentence that a page shows, in its reader's language.
    pub fn explained(mut self, explanation: impl fmt::Display) -> Self {
        self.explanation = Some(explanation.to_string().into());
        self
    }

    pub fn explanation(&self) -> Option<&str> {
        self.explanation.as_deref()
    }

    pub fn with(mut self, name: HeaderName, value: impl fmt::Display) -> Self {
        if let Ok(value) = HeaderValue::from_str(&value.to_string()) {
            self.headers.push((name, value));
        }
        self
    }

    /// Removes a header from the response.
    pub fn without(mut self, name: HeaderName) -> Self {
        self.headers.retain(|(other, _)| *other != name);
        self
    }

    /// Marks the request as not processed and safe to retry after `seconds`.
    pub fn retry_after_s(mut self, seconds: u64) -> Self {
        self.retry_after_s = Some(seconds);
        self
    }

    /// Caps the retry delay at `seconds`, if the request may be retried at all.
    pub fn retried_within(mut self, seconds: u64) -> Self {
        self.retry_after_s = self.retry_after_s.map(|others| others.min(seconds));
        self
    }

    pub fn code(&self) -> &'static Code {
        self.code
    }

    /// The description of this specific occurrence.
    pub fn detail(&self) -> &str {
        &self.detail
    }

    /// The extra response headers, excluding `Retry-After`.
    pub fn own_headers(&self) -> &[(HeaderName, HeaderValue)] {
        &self.headers
    }

    /// The extra response headers.
    pub fn headers(&self) -> impl Iterator<Item = (HeaderName, HeaderValue)> + '_ {
        let retry = self.retry_after_s.map(|seconds| (header::RETRY_AFTER, HeaderValue::from(seconds)));
        self.headers.iter().cloned().chain(retry)
    }

    pub fn is_of(&self, code: &Code) -> bool {
        self.code == code
    }

    pub fn field_name(&self) -> Option<&'static str> {
        self.field
    }

    pub fn seconds_to_retry(&self) -> Option<u64> {
        self.retry_after_s
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({}): {}", self.code.code, self.code.status.as_u16(), self.detail)
    }
}

impl std::error::Error for Problem {}

impl fmt::Debug for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}
