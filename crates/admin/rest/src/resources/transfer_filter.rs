//! The filter for searches in the transfer log.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

use flotilla_api::{TransferQuery, to_ms};
use flotilla_history::{Coverage, Hint, Order, Query, folded, has_value};
use flotilla_model::administrators::UnitView;
use flotilla_model::{
    AccountName, FilePath, KnownName, NameScope, Receiver, Record, State, StepReport, StepResult, Stream, Transfer,
    TransferState, UndeliveredKind, outcomes, transfers,
};

use crate::error::ApiError;
use crate::records::{RecordSearch, Records, hint_of};
use crate::server::Scope;

/// A shorter hexadecimal string is treated as part of a name, not as a hash.
const HASH_DIGITS_MIN: usize = 8;
/// Shorter words are matched only against names, because almost every failure text would contain them.
const DETAIL_WORD_MIN: usize = 3;
/// A delegate sees a received file under the time of its receipt, and the history orders it by the time of its upload. A search for a
/// period always reads the uploads of this time before it.
const RECEIPT_MARGIN_MS: u64 = 31 * 86_400_000;
/// The number of a delegate's receipts that are read for a row with a full list of receivers.
const UNLISTED_RECEIVERS_MAX: usize = 1000;
const PGP_KINDS: [&str; 4] = ["encrypt", "decrypt", "sign", "verify"];

/// All conditions of the query must hold.
pub(super) struct TransferFilter {
    pub(super) query: TransferQuery,
    state: WantedState,
    /// Whether the account of the query may be the sender, and whether it may be a receiver.
    directions: (bool, bool),
    /// The search text, in lower case.
    contains: String,
    sha256: String,
    scope: Scope,
    /// The console's search also matches a transfer id, a value, a SHA-256 prefix, and words from the file's history.
    is_for_people: bool,
    /// Part of an account name, in lower case, as console users may enter it.
    part_of_account: Option<String>,
}

#[derive(Debug, PartialEq, Eq)]
enum WantedState {
    Any,
    Standing(Vec<TransferState>),
    Undelivered(Vec<UndeliveredKind>),
    AwaitsRun,
}

/// A transfer as far as the caller may know it.
pub(super) enum VisibleTransfer<'a> {
    Whole(Cow<'a, Transfer>),
    /// The caller has only a receiver's account. Searches read this row too, so that their results reveal nothing of the sender.
    Received {
        row: Transfer,
        /// A rejection has stopped the receiver's part, which is gone.
        was_stopped: bool,
    },
}

impl<'a> VisibleTransfer<'a> {
    /// If several of the caller's accounts have received the file, `preferred` chooses among them, and then the worst state.
    /// `coverage` gains the unreadable segments that may name further receivers.
    pub(super) fn of(
        records: Records<'_>,
        row: &'a Transfer,
        scope: &Scope,
        preferred: Option<&str>,
        coverage: &mut Coverage,
    ) -> Option<Self> {
        let state = records.state;
        if scope.covers_at(state, &row.account, row.stored_ms) {
            return Some(Self::Whole(scope.view(state).transfer(row)));
        }
        let unlisted = unlisted_receivers(records, row, scope, coverage);
        let receivers = row.receivers().iter().chain(&unlisted);
        let visible = receivers.filter(|receiver| scope.covers_at(state, &receiver.account, receiver.at_ms));
        let receiver = visible
            .min_by_key(|one| (preferred != Some(one.account.as_str()), Reverse(row.severity_at(&one.account))))?;
        let was_stopped = outcomes::has_missed_receiver(state, row, receiver);
        Some(Self::Received { row: scope.view(state).transfer(&row.as_seen_by(receiver)).into_owned(), was_stopped })
    }

    pub(super) fn row(&self) -> &Transfer {
        match self {
            Self::Whole(row) => row,
            Self::Received { row, .. } => row,
        }
    }

    /// Whether the file is processed, but a schedule has yet to deliver parts of it. A receiver learns only of its own parts.
    pub(super) fn has_waiting_parts(&self, state: &State, scope: &Scope) -> bool {
        match self {
            _ if self.row().standing().state != TransferState::Processed => false,
            Self::Whole(row) => {
                outcomes::waiting_parts(state, row).next().is_some() && transfers::awaited_run(state, row).is_none()
            }
            Self::Received { row, .. } => outcomes::waiting_parts(state, row).any(|part| scope.covers(&part.account)),
        }
    }
}

/// The caller's accounts that have received the file, from their activity. Empty unless the row's list of receivers is full.
fn unlisted_receivers(records: Records<'_>, row: &Transfer, scope: &Scope, coverage: &mut Coverage) -> Vec<Receiver> {
    let mut receivers = Vec::new();
    if !may_have_unlisted_receiver(row, scope) {
        return receivers;
    }
    let query = Query {
        order: Order::OldestFirst,
        since_ms: row.receivers().iter().map(|one| one.at_ms).min(),
        hint: Hint::All(vec![Hint::Source(row.id), scope.hint(None)]),
        ..Query::default()
    };
    let searched = records.history.activity(records.state, &query, |_, done| {
        if let Some(file) = done.received_file().filter(|file| file.transfer == row.id && scope.covers(&done.account))
            && let Ok(path) = FilePath::parse(&done.path)
        {
            let account = done.account.clone();
            let at_ms = done.at_ms;
            receivers.push(Receiver { account, path, sent_as: None, length: file.length, sha256: file.sha256, at_ms });
        }
        if receivers.len() < UNLISTED_RECEIVERS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    coverage.merge(Coverage { gaps: searched.gaps, ..Coverage::default() });
    receivers
}

/// Whether one of a delegate's accounts may have received the file without being listed. The row's names can rule that out.
fn may_have_unlisted_receiver(row: &Transfer, scope: &Scope) -> bool {
    let Scope::Accounts(accounts) = scope else { return false };
    if !row.may_lack_receivers() {
        return false;
    }
    let listed: BTreeSet<_> = row.receivers().iter().map(|one| &one.account).filter(|one| scope.covers(one)).collect();
    if row.may_lack_names() {
        return listed.len() < accounts.len();
    }
    let is_unlisted = |account: &AccountName| scope.covers(account) && !listed.contains(account);
    row.names().iter().any(|name| matches!(&name.place, NameScope::Account(account) if is_unlisted(account)))
}

/// The other names of a file, except those in accounts that the caller may not see.
pub(super) fn visible_names<'a>(row: &'a Transfer, scope: &'a Scope) -> impl Iterator<Item = &'a KnownName> {
    row.names().iter().filter(|name| match &name.place {
        NameScope::Account(account) => scope.covers(account),
        NameScope::Site { site, .. } => site != UnitView::NAME,
    })
}

fn has(text: &str, lower_part: &str) -> bool {
    folded(text).contains(lower_part)
}

impl TransferFilter {
    pub(super) fn new(query: TransferQuery, scope: Scope) -> Result<Self, ApiError> {
        let state = query.state.as_deref().map_or(Ok(WantedState::Any), parse_state)?;
        let directions = match (query.direction.as_deref(), &query.account) {
            (None, _) => (true, true),
            (Some("sent"), Some(_)) => (true, false),
            (Some("received"), Some(_)) => (false, true),
            (Some(_), Some(_)) => {
                return Err(ApiError::invalid("direction", "unknown direction").remedy("use sent or received"));
            }
            (Some(_), None) => return Err(ApiError::invalid("direction", "a direction needs an account")),
        };
        let lower = |text: &Option<String>| folded(text.as_deref().unwrap_or_default().trim());
        let contains = lower(&query.contains);
        let sha256 = lower(&query.sha256);
        if !sha256.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(ApiError::invalid("sha256", "a SHA-256 must consist of hexadecimal digits"));
        }
        if query.value.as_deref().is_some_and(|value| value.trim().is_empty()) {
            return Err(ApiError::invalid("value", "the value is empty"));
        }
        Ok(Self { query, state, directions, contains, sha256, scope, is_for_people: false, part_of_account: None })
    }

    pub(super) fn for_people(mut self, state: &State) -> Self {
        let is_account = |name: &str| {
            AccountName::parse(name)
                .is_ok_and(|name| state.partners.accounts().contains(&name) && self.scope.covers(&name))
        };
        if !self.query.account.as_deref().is_some_and(is_account) {
            self.part_of_account = self.query.account.take().map(|part| folded(&part));
        }
        Self { is_for_people: true, ..self }
    }

    /// The search that continues after the query's cursor.
    pub(super) fn search(&self, order: Order) -> RecordSearch<'_> {
        let query = &self.query;
        let account = self.query.account.as_deref();
        let since_ms = query.since.map(to_ms);
        let until_ms = query.until.map(to_ms);
        let query = Query { order, after: query.cursor, since_ms, until_ms, hint: self.hint(), owner: None };
        RecordSearch { stream: Stream::Transfers, query, scope: &self.scope, account }
    }

    /// Visits the matching transfers.
    pub(super) fn find(
        &self,
        records: Records<'_>,
        search: &RecordSearch<'_>,
        mut visit: impl FnMut(&VisibleTransfer<'_>) -> ControlFlow<()>,
    ) -> Coverage {
        let Records { state, history } = records;
        let since_ms = search.query.since_ms.map(|since_ms| self.earliest_upload_ms(state, since_ms));
        let kind_of = transfers::undelivered_kinds(state);
        let mut of_receivers = Coverage::default();
        let mut coverage = history.transfers(state, &Query { since_ms, ..search.query.clone() }, |row| {
            match VisibleTransfer::of(records, row, &self.scope, self.query.account.as_deref(), &mut of_receivers) {
                Some(visible)
                    if self.has_account(&visible)
                        && self.has_state(state, &kind_of, &visible)
                        && self.fits(visible.row())
                        && self.has_remote(state, visible.row()) =>
                {
                    visit(&visible)
                }
                _ => ControlFlow::Continue(()),
            }
        });
        coverage.merge(of_receivers);
        coverage
    }

    /// A lower bound for the upload time of the files that the caller sees under `since_ms` or a later time.
    fn earliest_upload_ms(&self, state: &State, since_ms: u64) -> u64 {
        let (_, as_receiver) = self.directions;
        if !self.scope.is_of_delegate() || !as_receiver {
            return since_ms;
        }
        let unwritten = state.history.unwritten(Stream::Transfers).filter_map(|record| match record {
            Record::Transfer(row) => self.upload_if_received(row, since_ms),
            _ => None,
        });
        let logged = state.transfers.values().filter_map(|row| self.upload_if_received(row, since_ms));
        let segments = state.history.segments(Stream::Transfers).filter(|segment| segment.last_touched_ms >= since_ms);
        let uploads = logged.chain(unwritten).chain(segments.map(|segment| segment.oldest_ms));
        uploads.fold(since_ms.saturating_sub(RECEIPT_MARGIN_MS), u64::min)
    }

    /// The file's upload time, if one of the caller's accounts has received it since `since_ms`.
    fn upload_if_received(&self, row: &Transfer, since_ms: u64) -> Option<u64> {
        let is_received = row.receivers().iter().any(|one| one.at_ms >= since_ms && self.scope.covers(&one.account));
        is_received.then_some(row.stored_ms)
    }

    /// The properties of every matching row, so that the index can skip the others.
    fn hint(&self) -> Hint {
        let query = &self.query;
        let of_state = match &self.state {
            WantedState::Any => Hint::Any,
            // A received file has the state of the receiver's runs, and its sender's transfer may have a worse one.
            WantedState::Standing(states)
                if self.scope.is_of_delegate() && states.contains(&TransferState::Processed) =>
            {
                Hint::Any
            }
            WantedState::Standing(_) if self.scope.is_of_delegate() => {
                let open = TransferState::ALL.into_iter().filter(|state| *state != TransferState::Processed);
                Hint::OneOf(open.map(Hint::Standing).collect())
            }
            WantedState::Standing(states) => Hint::OneOf(states.iter().copied().map(Hint::Standing).collect()),
            WantedState::Undelivered(_) => Hint::Marked,
            WantedState::AwaitsRun => Hint::AwaitsRun,
        };
        let mut of_text = vec![hint_of(Some(&self.contains), Hint::Name)];
        if self.is_for_people && !self.contains.is_empty() {
            let is_hash =
                self.contains.len() >= HASH_DIGITS_MIN && self.contains.bytes().all(|byte| byte.is_ascii_hexdigit());
            of_text.extend(is_hash.then(|| Hint::Sha256(self.contains.clone())));
            of_text.extend(self.contains.parse().ok().map(Hint::Id));
            of_text.push(Hint::Value(self.contains.clone()));
            of_text.push(Hint::All(self.contains.split_whitespace().map(hint_of_word).collect()));
        }
        let indexed = Hint::All(vec![
            self.scope.hint(query.account.as_deref()),
            hint_of(self.part_of_account.as_deref(), Hint::AccountPart),
            hint_of(query.login.as_deref(), Hint::Login),
            hint_of(query.value.as_deref(), Hint::Value),
            hint_of(query.remote.as_deref(), Hint::Remote),
            hint_of(Some(&self.sha256), Hint::Sha256),
            of_state,
            Hint::OneOf(of_text),
        ]);
        // The index lacks the accounts, names and hashes of the receivers that a row does not list.
        if self.scope.is_of_delegate() { Hint::OneOf(vec![indexed, Hint::ManyReceivers]) } else { indexed }
    }

    pub(super) fn scope(&self) -> &Scope {
        &self.scope
    }

    fn has_account(&self, visible: &VisibleTransfer<'_>) -> bool {
        let is_wanted = |account: &AccountName| match (&self.query.account, &self.part_of_account) {
            (Some(wanted), _) => account.as_str() == wanted,
            (None, Some(part)) => has(account.as_str(), part),
            (None, None) => true,
        };
        let (as_sender, as_receiver) = self.directions;
        match visible {
            VisibleTransfer::Received { row, .. } => as_receiver && is_wanted(&row.account),
            VisibleTransfer::Whole(row) => {
                // Rows from before release 0.10 have their receivers only among the names.
                let named = row.names().iter().filter_map(|name| match &name.place {
                    NameScope::Account(account) if *account != row.account => Some(account),
                    _ => None,
                });
                let mut receivers = row.receivers().iter().map(|receiver| &receiver.account).chain(named);
                let as_owner = if row.published_from().is_some() { as_receiver } else { as_sender };
                (as_owner && is_wanted(&row.account))
                    || (as_receiver && receivers.any(|account| is_wanted(account) && self.scope.covers(account)))
            }
        }
    }

    fn has_state(
        &self,
        state: &State,
        kind_of: &impl Fn(&Transfer) -> Option<UndeliveredKind>,
        visible: &VisibleTransfer<'_>,
    ) -> bool {
        let row = visible.row();
        let awaits_run = || row.awaits_run() || (self.is_for_people && visible.has_waiting_parts(state, &self.scope));
        match &self.state {
            WantedState::Any => true,
            WantedState::AwaitsRun => awaits_run(),
            WantedState::Undelivered(kinds) => kind_of(row).is_some_and(|kind| kinds.contains(&kind)),
            WantedState::Standing(states) => {
                let standing = row.standing().state;
                let has_untracked_parts =
                    || matches!(visible, VisibleTransfer::Whole(_)) && outcomes::has_untracked_parts(state, row);
                // The console shows such a file under another state.
                let is_shown_otherwise = || {
                    self.is_for_people
                        && standing == TransferState::Processed
                        && (kind_of(row).is_some()
                            || row.continued_by().is_some()
                            || awaits_run()
                            || has_untracked_parts())
                };
                states.contains(&standing) && !is_shown_otherwise()
            }
        }
    }

    fn has_remote(&self, state: &State, row: &Transfer) -> bool {
        self.query.remote.as_deref().is_none_or(|part| {
            row.remote.contains(part)
                && self.scope.shown_remote(state, &row.account, row.protocol, &row.remote).contains(part)
        })
    }

    /// The cheapest conditions come first.
    fn fits(&self, row: &Transfer) -> bool {
        let query = &self.query;
        query.since.is_none_or(|since| row.stored_ms >= to_ms(since))
            && query.until.is_none_or(|until| row.stored_ms < to_ms(until))
            && query.login.as_deref().is_none_or(|login| is_sent_by(row, login))
            && (self.sha256.is_empty() || has_hash(row, &self.sha256))
            && query.value.as_deref().is_none_or(|value| has_value(row, value, |by| self.scope.covers(by)))
            && (self.contains.is_empty()
                || has(row.path.as_str(), &self.contains)
                || self.matching_names(row).next().is_some()
                || row
                    .receivers()
                    .iter()
                    .any(|one| self.scope.covers(&one.account) && has(one.path.as_str(), &self.contains))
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
            || has_value(row, &self.contains, |by| self.scope.covers(by))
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

/// The places in which [`TransferFilter::is_in_story`] may find a word.
fn hint_of_word(word: &str) -> Hint {
    let kinds = match word {
        "pgp" | "openpgp" | "gpg" => PGP_KINDS.to_vec(),
        "virus" => vec!["scan"],
        kind => vec![kind],
    };
    let texts = [Hint::Name, Hint::Detail, Hint::AccountPart].map(|hint| hint(word.to_owned()));
    Hint::OneOf(kinds.into_iter().map(|kind| Hint::Step(kind.to_owned())).chain(texts).collect())
}

fn is_sent_by(row: &Transfer, login: &str) -> bool {
    let is_of_cluster = matches!(row.protocol, flotilla_model::Protocol::Fetch | flotilla_model::Protocol::Publish);
    !is_of_cluster && !row.protocol.is_of_visitor() && row.login().unwrap_or(&row.account).as_str() == login
}

fn has_hash(row: &Transfer, digits: &str) -> bool {
    !row.is_run() && row.sha256.to_string().starts_with(digits)
}

/// Whether a word matches the step's kind, or a term commonly associated with that kind.
fn is_about(report: &StepReport, word: &str) -> bool {
    let has_failed = matches!(report.result, StepResult::Failed { .. });
    match (report.kind.as_str(), word) {
        (kind, "pgp" | "openpgp" | "gpg") => PGP_KINDS.contains(&kind),
        ("scan", "virus") => has_failed,
        (kind, word) => kind == word,
    }
}

/// Parses state names: `in-progress` matches `In progress`, `failed` covers every kind of failure, and `undelivered` every kind of that.
fn parse_state(text: &str) -> Result<WantedState, ApiError> {
    let text = flotilla_api::wording::transfer_state_value(text);
    let normal = |text: &str| text.to_lowercase().replace(['-', '_'], " ");
    let is_named = |name: &str| normal(name) == normal(text);
    let kinds: Vec<_> =
        UndeliveredKind::ALL.into_iter().filter(|kind| is_named(kind.name()) || is_named("undelivered")).collect();
    match TransferState::ALL.into_iter().find(|state| is_named(state.name())) {
        Some(TransferState::Failed) => {
            Ok(WantedState::Standing(TransferState::ALL.into_iter().filter(|state| state.is_failure()).collect()))
        }
        Some(state) => Ok(WantedState::Standing(vec![state])),
        None if is_named("awaits-run") => Ok(WantedState::AwaitsRun),
        None if !kinds.is_empty() => Ok(WantedState::Undelivered(kinds)),
        None => {
            let states = "In progress, Processed, Held, Failed, Outcome unknown";
            let kinds = UndeliveredKind::ALL.map(UndeliveredKind::name).join(", ");
            let error = ApiError::invalid("state", "unknown transfer state");
            Err(error.remedy(format!("use one of {states}, awaits-run, undelivered, {kinds}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_names_are_accepted_in_any_spelling() {
        for text in ["Failed subtransmission", "failed-subtransmission", "FAILED_SUBTRANSMISSION"] {
            assert_eq!(parse_state(text), Ok(WantedState::Standing(vec![TransferState::FailedSubtransmission])));
        }
        assert_eq!(parse_state("outcome-unknown"), Ok(WantedState::Standing(vec![TransferState::Paused])));
        assert!(matches!(parse_state("failed"), Ok(WantedState::Standing(states)) if states.len() == 3));
        assert_eq!(parse_state("No route"), Ok(WantedState::Undelivered(vec![UndeliveredKind::NoRoute])));
        assert_eq!(parse_state("undelivered"), Ok(WantedState::Undelivered(UndeliveredKind::ALL.to_vec())));
        let error = parse_state("done").unwrap_err();
        assert!(error.remedy.unwrap().contains("Processed"));
    }
}
