//! User requests with an idempotency key. A repeated request gets the original response from any node.
//!
//! The response is stored sealed, since it may contain a secret that is shown only once. Rows are kept for a day; at the limit, the oldest
//! are removed first.

use serde::{Deserialize, Serialize};

use super::Administrators;
use crate::ids::Sha256;
use crate::outcome::Rejection;
use crate::sealed::Sealed;
use crate::{RequestKeyReused, RequestRepeated};

/// How long a repeated request is recognised.
const REMEMBERED_MS: u64 = 86_400_000;
const REQUESTS_MAX: usize = 1000;
/// The size limit for a stored response. Responses are short documents.
const ANSWER_BYTES_MAX: usize = 16 * 1024;

/// A request that was carried out under an idempotency key, and its response.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RememberedRequest {
    /// Hash of the request.
    pub request: Sha256,
    pub answer: Sealed,
    pub at_ms: u64,
}

impl Administrators {
    pub(crate) fn check_new_request(&self, key: &Sha256, request: &Sha256, answer: &Sealed) -> Result<(), Rejection> {
        match self.requests.get(key) {
            Some(row) if row.request == *request => Err(RequestRepeated.into()),
            Some(_) => Err(RequestKeyReused.into()),
            None if answer.0.len() > ANSWER_BYTES_MAX => Err(Rejection::NestedCommand),
            None => Ok(()),
        }
    }

    pub(crate) fn remember_request(&mut self, key: Sha256, request: Sha256, answer: Sealed, at_ms: u64) {
        if self.requests.len() >= REQUESTS_MAX {
            let oldest = self.requests.iter().min_by_key(|(_, row)| row.at_ms).map(|(key, _)| *key);
            oldest.and_then(|key| self.requests.remove(&key));
        }
        self.requests.insert(key, RememberedRequest { request, answer, at_ms });
    }

    pub(crate) fn forget_requests(&mut self, clock_ms: u64) {
        let is_old = |row: &RememberedRequest| row.at_ms.saturating_add(REMEMBERED_MS) <= clock_ms;
        let gone: Vec<_> = self.requests.iter().filter(|(_, row)| is_old(row)).map(|(key, _)| *key).collect();
        for key in gone {
            self.requests.remove(&key);
        }
    }
}
