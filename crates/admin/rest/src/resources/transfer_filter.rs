//! The filter for searches in the transfer log.

use flotilla_api::{TransferQuery, to_ms};
use flotilla_model::{AccountName, KnownName, NameScope, State, StepReport, StepResult, Transfer, TransferState};

use crate::error::ApiError;
use crate::server::Scope;

/// A shorter hexadecimal string is treated as part of a name, not as a hash.
const HASH_DIGITS_MIN: usize = 8;
/// Shorter words are matched only against names, because almost every failure text would contain them.
const DETAIL_WORD_MIN: usize = 3;

/// All conditions of the query must hold.
pub(super) struct TransferFilter {
    pub(super) query: TransferQuery,
    /// Empty matches all states.
    states: Vec<TransferState>,
    /// The search text, in lower case.
    contains: String,
    sha256: String,
    scope: Scope,
    /// The console's search also matches a transfer id, a SHA-256 prefix, and words from the file's history.
    is_for_people: bool,
    /// Part of an account name, in lower case, as console users may enter it.
    part_of_account: Option<String>,
}

/// The other names of a file, except those in accounts that the caller may not see.
pub(super) fn visible_names<'a>(row: &'a Transfer, scope: &'a Scope) -> impl Iterator<Item = &'a KnownName> {
    row.names().iter().filter(|name| match &name.place {
        NameScope::Account(account) => scope.covers(account),
        NameScope::Site { .. } => true,
    })
}

fn has(text: &str, lower_part: &str) -> bool {
    text.to_lowercase().contains(lower_part)
}

impl TransferFilter {
    pub(super) fn new(query: TransferQuery, scope: Scope) -> Result<Self, ApiError> {
        let states = query.state.as_deref().map(parse_states).transpose()?.unwrap_or_default();
        let lower = |text: &Option<String>| text.as_deref().unwrap_or_default().trim().to_lowercase();
        let (contains, sha256) = (lower(&query.contains), lower(&query.sha256));
        if !sha256.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(ApiError::invalid("sha256", "a SHA-256 must consist of hexadecimal digits"));
        }
        Ok(Self { query, states, contains, sha256, scope, is_for_people: false, part_of_account: None })
    }

    pub(super) fn for_people(mut self, state: &State) -> Self {
        let is_account = |name: &str| {
            AccountName::parse(name).is_ok_and(|name| state.accounts.contains(&name) && self.scope.covers(&name))
        };
        if !self.query.account.as_deref().is_some_and(is_account) {
            self.part_of_account = self.query.account.take().map(|part| part.to_lowercase());
        }
        Self { is_for_people: true, ..self }
    }

    /// The cheapest conditions come first.
    pub(super) fn fits(&self, row: &Transfer) -> bool {
        let query = &self.query;
        (self.states.is_empty() || self.states.contains(&row.standing().state))
            && query.since.is_none_or(|since| row.stored_ms >= to_ms(since))
            && query.until.is_none_or(|until| row.stored_ms < to_ms(until))
            && query.account.as_deref().is_none_or(|account| row.account.as_str() == account)
            && self.scope.covers(&row.account)
            && self.part_of_account.as_deref().is_none_or(|part| has(row.account.as_str(), part))
            && query.remote.as_deref().is_none_or(|part| row.remote.contains(part))
            && (self.sha256.is_empty() || has_hash(row, &self.sha256))
            && (self.contains.is_empty()
                || has(row.path.as_str(), &self.contains)
                || self.matching_names(row).next().is_some()
                || (self.is_for_people && self.is_described(row)))
    }

    /// The file's other names that contain the search text.
    pub(super) fn matching_names<'a>(&'a self, row: &'a Transfer) -> impl Iterator<Item = &'a KnownName> {
        let matches = |name: &&KnownName| !self.contains.is_empty() && has(name.path.as_str(), &self.contains);
        visible_names(row, &self.scope).filter(matches)
    }

    fn is_described(&self, row: &Transfer) -> bool {
        (self.contains.len() >= HASH_DIGITS_MIN && has_hash(row, &self.contains))
            || self.contains == row.id.to_string()
            || self.contains.split_whitespace().all(|word| self.is_in_story(row, word))
    }

    fn is_in_story(&self, row: &Transfer, word: &str) -> bool {
        let is_in_name = |name: &KnownName| {
            has(name.path.as_str(), word) || matches!(&name.place, NameScope::Site { site, .. } if has(site, word))
        };
        // In rows from release 0.8, the other names appear only in the step reports, which also mention the other files of a run.
        let is_in_report = |report: &StepReport| match (&report.result, report.kind.as_str()) {
            (StepResult::Succeeded { detail }, "send" | "move" | "rename") => {
                row.names().is_empty() && has(detail, word)
            }
            _ => false,
        };
        let is_in_details = || {
            has(row.account.as_str(), word)
                || row.standing().failure.is_some_and(|failure| has(failure, word))
                || row.steps.iter().any(|report| is_about(report, word) || is_in_report(report))
        };
        has(row.path.as_str(), word)
            || visible_names(row, &self.scope).any(is_in_name)
            || (word.len() >= DETAIL_WORD_MIN && is_in_details())
    }
}

fn has_hash(row: &Transfer, digits: &str) -> bool {
    !row.is_run() && row.sha256.to_string().starts_with(digits)
}

/// Whether a word matches the step's kind, or a term commonly associated with that kind.
fn is_about(report: &StepReport, word: &str) -> bool {
    let has_failed = matches!(report.result, StepResult::Failed { .. });
    match (report.kind.as_str(), word) {
        ("encrypt" | "decrypt" | "sign" | "verify", "pgp" | "openpgp" | "gpg") => true,
        ("scan", "virus") => has_failed,
        (kind, word) => kind == word,
    }
}

/// Parses state names: `in-progress` matches `In progress`, and `failed` covers every kind of failure.
fn parse_states(text: &str) -> Result<Vec<TransferState>, ApiError> {
    let normal = |text: &str| text.to_lowercase().replace(['-', '_'], " ");
    let found = TransferState::ALL.into_iter().find(|state| normal(state.name()) == normal(text));
    match found {
        Some(TransferState::Failed) => Ok(TransferState::ALL.into_iter().filter(|state| state.is_failure()).collect()),
        Some(state) => Ok(vec![state]),
        None => {
            let names = TransferState::ALL.map(TransferState::name).join(", ");
            let error = ApiError::invalid("state", "unknown transfer state");
            Err(error.remedy(format!("use one of {names}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_names_are_accepted_in_any_spelling() {
        for text in ["Failed subtransmission", "failed-subtransmission", "FAILED_SUBTRANSMISSION"] {
            assert_eq!(parse_states(text), Ok(vec![TransferState::FailedSubtransmission]));
        }
        assert_eq!(parse_states("failed").unwrap().len(), 3, "everything that went wrong");
        let error = parse_states("done").unwrap_err();
        assert!(error.remedy.unwrap().contains("Processed"));
    }
}
