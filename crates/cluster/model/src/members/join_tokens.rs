//! The tokens with which new nodes join.

use super::Members;
use super::member::JoinToken;
use crate::ids::Sha256;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::table::Table;

impl Members {
    /// Keeps an expired token for a day, which is long enough for a repeated join.
    pub(crate) fn forget_join_tokens(&mut self, clock_ms: u64) {
        let old = |token: &JoinToken| token.expires_ms.saturating_add(86_400_000) <= clock_ms;
        let gone: Vec<_> = self.join_tokens.iter().filter(|(_, token)| old(token)).map(|(hash, _)| *hash).collect();
        for hash in gone {
            self.join_tokens.remove(&hash);
        }
    }

    pub(crate) fn revoke_join_tokens(&mut self) {
        self.join_tokens = Table::default();
    }
}

pub(crate) fn create_join_token(
    state: &mut State,
    secret_hash: Sha256,
    expires_ms: u64,
    created_by: &str,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    let token = JoinToken { created_ms: now_ms, expires_ms, created_by: created_by.to_owned(), used_by: None };
    state.members.join_tokens.insert(secret_hash, token);
    Ok(Outcome::Done)
}

/// The join tokens with which a new node can still join, by the hashes of their secrets.
pub fn usable_join_tokens(state: &State) -> impl Iterator<Item = (&Sha256, &JoinToken)> {
    state.members.join_tokens.iter().filter(|(_, row)| row.used_by.is_none() && row.expires_ms > state.header.clock_ms)
}

/// A node that joins gets the cluster secret, and nobody has approved these tokens.
pub(crate) fn expire_join_tokens(state: &mut State) {
    expire_where(state, |_| true);
}

pub(crate) fn expire_join_tokens_by(state: &mut State, creator: &str) {
    expire_where(state, |token| token.created_by == creator);
}

fn expire_where(state: &mut State, is_meant: impl Fn(&JoinToken) -> bool) {
    let clock_ms = state.header.clock_ms;
    for hash in
        usable_join_tokens(state).filter(|(_, token)| is_meant(token)).map(|(hash, _)| *hash).collect::<Vec<_>>()
    {
        state.members.join_tokens.update(&hash, |row| row.expires_ms = clock_ms);
    }
}
