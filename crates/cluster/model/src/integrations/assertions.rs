//! The SAML assertions that have been used for a login, so that no node accepts one again.

use serde::{Deserialize, Serialize};

use crate::indexed_table::IndexedRow;
use crate::{Outcome, Rejection, State};

/// A row stays for at most the quarter of an hour that a login may take. Further logins are refused.
const ASSERTIONS_MAX: usize = 100_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UsedAssertion {
    pub(super) expires_ms: u64,
}

impl IndexedRow for UsedAssertion {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.expires_ms)
    }
}

/// The log's time decides, because a node with a slow clock would accept an assertion that is already forgotten.
pub(super) fn use_assertion(state: &mut State, digest: &str, expires_ms: u64) -> Result<Outcome, Rejection> {
    let now_ms = state.header.clock_ms;
    let digest = digest.to_owned();
    let used = &mut state.integrations.used_assertions;
    let is_full = used.len() >= ASSERTIONS_MAX && used.by_term().next().is_some_and(|(first_ms, _)| *first_ms > now_ms);
    if expires_ms <= now_ms || used.contains(&digest) || is_full {
        return Err(Rejection::ConditionFailed);
    }
    used.remove_due(|expires_ms| *expires_ms <= now_ms);
    used.insert(digest, UsedAssertion { expires_ms });
    Ok(Outcome::Done)
}
