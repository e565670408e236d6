//! The commands that concern the move from another server, and the rule that applies each.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ImportList;
use super::imports::{ImportChange, begin_import, change_imported, end_import};
use super::old_passwords::{OldServerAnswer, begin_trial, end_trial, reset_trials};
use crate::{AccountName, IntegrationName, Outcome, Rejection, State};

/// A command that concerns the move from another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum MigrationCommand {
    /// Lets the administrator `by` import files into each of the accounts, from the folder beside its name.
    BeginImport {
        sources: Vec<(AccountName, String)>,
        site: Option<IntegrationName>,
        by: String,
        now_ms: u64,
        /// An account without a list accepts any file.
        #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
        lists: BTreeMap<AccountName, ImportList>,
    },
    /// The changes of an open import that bring no contents. Files come by `StoreFile`.
    ChangeImported {
        account: AccountName,
        changes: Vec<ImportChange>,
        now_ms: u64,
    },
    /// Closes an import. The source had `files` files with `bytes` bytes, of which `missing` are not in the account.
    EndImport {
        account: AccountName,
        files: u64,
        bytes: u64,
        missing: u64,
        now_ms: u64,
    },
    /// Reserves one of a login's `limit` attempts at the old server. `tag` stands for the password, and `id` for this attempt.
    BeginPasswordTrial {
        login: AccountName,
        id: u64,
        tag: u32,
        limit: u32,
        now_ms: u64,
    },
    EndPasswordTrial {
        login: AccountName,
        id: u64,
        answer: OldServerAnswer,
        now_ms: u64,
    },
    /// Gives a login its attempts back.
    ResetPasswordTrials {
        login: AccountName,
    },
}

impl MigrationCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::BeginImport { sources, site, by, now_ms, lists } => {
                begin_import(state, sources, lists, site.as_ref(), by, *now_ms)
            }
            Self::ChangeImported { account, changes, now_ms } => change_imported(state, account, changes, *now_ms),
            Self::EndImport { account, files, bytes, missing, now_ms } => {
                end_import(state, account, [*files, *bytes, *missing], *now_ms)
            }
            Self::BeginPasswordTrial { login, id, tag, limit, now_ms } => {
                begin_trial(state, login, *id, *tag, *limit, *now_ms)
            }
            Self::EndPasswordTrial { login, id, answer, now_ms } => end_trial(state, login, *id, answer, *now_ms),
            Self::ResetPasswordTrials { login } => reset_trials(state, login),
        }
    }
}
