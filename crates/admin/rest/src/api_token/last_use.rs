//! The time at which each token was last used on this node. The times are kept in memory only: a log entry per request would be too
//! expensive, and losing them in a restart does no harm.

use std::collections::HashMap;

use flotilla_model::{ApiToken, Sha256, Table};
use parking_lot::Mutex;

/// Holds at most twice as many entries as there are tokens.
#[derive(Default)]
pub(crate) struct LastUse(Mutex<HashMap<Sha256, u64>>);

impl LastUse {
    /// Records a use of `token`. When the map grows too large, entries that are not in `tokens` are dropped.
    pub(crate) fn note(&self, token: Sha256, now_ms: u64, tokens: &Table<Sha256, ApiToken>) {
        let mut uses = self.0.lock();
        if uses.len() >= 2 * tokens.len() {
            uses.retain(|hash, _| tokens.contains(hash));
        }
        uses.insert(token, now_ms);
    }

    pub(crate) fn of(&self, token: &Sha256) -> Option<u64> {
        self.0.lock().get(token).copied()
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AccountName, AdministratorRole, Command, CreateApiToken, CreateCluster, PutAdministrator, State,
    };

    use super::*;

    /// A state with one token, whose hash is all ones.
    fn state() -> State {
        let name = |text: &str| AccountName::parse(text).unwrap();
        let role = AdministratorRole::Auditor;
        let mut state = State::default();
        for command in [
            Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: 1 }),
            Command::Administrators(PutAdministrator {
                handles_files: None,
                name: name("ada"),
                password: Some(flotilla_model::Password::Hash("x".to_owned())),
                role: Some(role),
                accounts: None,
                groups: Vec::new(),
                must_change_password: false,
                now_ms: 1,
            }),
            Command::Administrators(CreateApiToken(CreateApiToken {
                secret_hash: Sha256([1; 32]),
                name: name("token"),
                owner: name("ada"),
                role,
                description: String::new(),
                created_by: "ada".to_owned(),
                expires_ms: None,
                now_ms: 1,
            })),
        ] {
            state.apply(&command).unwrap();
        }
        state
    }

    #[test]
    fn entries_of_removed_tokens_do_not_accumulate() {
        let state = state();
        let uses = LastUse::default();
        uses.note(Sha256([1; 32]), 5, state.administrators.api_tokens());
        for number in 2..50 {
            uses.note(Sha256([number; 32]), 6, state.administrators.api_tokens());
            assert!(uses.0.lock().len() <= 2);
        }
        assert_eq!(uses.of(&Sha256([1; 32])), Some(5));
        assert_eq!(uses.of(&Sha256([2; 32])), None);
        uses.note(Sha256([1; 32]), 7, state.administrators.api_tokens());
        assert_eq!(uses.of(&Sha256([1; 32])), Some(7));
    }
}
