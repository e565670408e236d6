//! Expected files: which files must arrive or leave by when. See `docs/design/expected-files.md`.
//!
//! | file | subject |
//! |---|---|
//! | `watch` | the deadlines of one expectation for one account, and the files that count for them |
//! | `results` | the totals of past deadlines, for reports |
//! | `mail` | the mail about a changed state |

use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::Expectations;
use super::changes::check_expectation_owner;
use super::watch::{DeadlineState, DeadlineWatch};
use crate::named::is_default;
use crate::names::{AccountName, ExpectationName, FilePath, GroupName, IntegrationName};
use crate::state::State;
use crate::text::matches_pattern;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExpectationOwner {
    Account(AccountName),
    /// Each account of the group has to meet the expectation by itself.
    Group(GroupName),
}

/// Identifies an expectation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectationKey {
    pub owner: ExpectationOwner,
    pub name: ExpectationName,
}

impl fmt::Display for ExpectationKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.owner {
            ExpectationOwner::Account(account) => write!(formatter, "{} of {account}", self.name),
            ExpectationOwner::Group(group) => write!(formatter, "{} of the group {group}", self.name),
        }
    }
}

/// The movement that is required of the files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExpectationKind {
    /// The partner uploads them, a `fetch` step downloads them, or another account places them.
    #[default]
    Arrive,
    /// A `send` step delivers them or, if the account has none, a step places them in another account.
    Deliver,
    /// The partner downloads them.
    Fetch,
}

impl ExpectationKind {
    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Arrive => "arrive",
            Self::Deliver => "deliver",
            Self::Fetch => "fetch",
        }
    }

    /// Completes "the files must".
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Arrive => "arrive",
            Self::Deliver => "be delivered",
            Self::Fetch => "be fetched by the partner",
        }
    }
}

/// The files that an expectation waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedFiles {
    pub kind: ExpectationKind,
    /// The files are in this folder or below it. No leading or trailing slashes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub folder: String,
    /// Patterns for the name. If there are none, every name matches.
    #[serde(default, skip_serializing_if = "is_default")]
    pub names: Vec<String>,
    pub count: u32,
    /// `None` means 1: empty files count only on request.
    #[serde(default, skip_serializing_if = "is_default")]
    pub min_bytes: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_bytes: Option<u64>,
}

impl ExpectedFiles {
    /// The most files that an expectation can ask for, and that a deadline records.
    pub const COUNT_MAX: u32 = 100;

    pub(crate) fn include(&self, kind: ExpectationKind, path: &FilePath, length: u64) -> bool {
        kind == self.kind
            && (self.min_bytes.unwrap_or(1)..=self.max_bytes.unwrap_or(u64::MAX)).contains(&length)
            && (self.folder.is_empty() || path.folders().any(|folder| folder == self.folder))
            && (self.names.is_empty() || self.names.iter().any(|name| matches_pattern(name, path.file_name())))
    }

    /// Such as `2 files *.csv in /in must arrive`.
    pub fn in_words(&self) -> String {
        let files = if self.count == 1 { "1 file".to_owned() } else { format!("{} files", self.count) };
        let names = if self.names.is_empty() { String::new() } else { format!(" {}", self.names.join(" or ")) };
        let folder = if self.folder.is_empty() { String::new() } else { format!(" in /{}", self.folder) };
        let size = match (self.min_bytes, self.max_bytes) {
            (None, None) => String::new(),
            (Some(least), None) => format!(" of at least {least} bytes"),
            (least, Some(most)) => format!(" of {} to {most} bytes", least.unwrap_or(1)),
        };
        format!("{files}{names}{size}{folder} must {}", self.kind.in_words())
    }
}

/// When the files are due. `apply` does not interpret this: the primary turns it into [`DeadlineTimes`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DeadlineRule {
    /// A clock time such as `06:00`.
    #[serde(skip_serializing_if = "is_default")]
    pub by: Option<String>,
    /// The weekdays for `by`, such as `mon-fri`.
    #[serde(skip_serializing_if = "is_default")]
    pub days: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub cron: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub time_zone: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub calendar: Option<IntegrationName>,
    #[serde(skip_serializing_if = "is_default")]
    pub opens_before_ms: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub warn_before_ms: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub late_for_ms: Option<u64>,
}

/// The recipients of mail, and the states that send it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeadlineMail {
    pub server: IntegrationName,
    pub to: Vec<String>,
    pub on: Vec<DeadlineState>,
}

/// Files that must arrive or leave by a recurring deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    pub files: ExpectedFiles,
    pub rule: DeadlineRule,
    #[serde(default, skip_serializing_if = "is_default")]
    pub mail: Option<DeadlineMail>,
    /// A paused expectation has no deadlines.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_paused: bool,
    /// `apply` sets this field and the following ones.
    pub version: u64,
    /// The version with which the expectation was created or last resumed. Deadlines of earlier versions are void.
    pub first_version: u64,
    pub changed_ms: u64,
}

impl Expectation {
    /// The limit for one account or group. Each transfer is compared with all expectations of its account.
    pub const OF_OWNER_MAX: usize = 100;
    /// The limit for the cluster.
    pub const ALL_MAX: usize = 50_000;
    /// The limit on the encoded row.
    pub const BYTES_MAX: usize = 8 << 10;

    pub(crate) fn json(&self) -> String {
        // Encoding cannot fail: the row has no maps.
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// Hashes the JSON, so that a new field changes no digest.
impl Hash for Expectation {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.json().hash(hasher);
    }
}

/// An account, and one of its own or its groups' expectations.
pub type WatchKey = (AccountName, ExpectationKey);

impl ExpectationKey {
    fn first_of(owner: ExpectationOwner) -> Self {
        Self { owner, name: ExpectationName::lowest() }
    }
}

impl Expectations {
    /// The expectations of one account or group, including paused ones.
    pub fn expectations_of(&self, owner: ExpectationOwner) -> impl Iterator<Item = (&ExpectationKey, &Expectation)> {
        let rows = self.rows.range(ExpectationKey::first_of(owner.clone())..);
        rows.take_while(move |(key, _)| key.owner == owner)
    }

    /// The deadlines of an expectation that applies to the account. `None` until the first one is planned or a file is counted.
    pub fn deadline_watch(&self, key: &WatchKey, expectation: &Expectation) -> Option<&DeadlineWatch> {
        let is_current = |watch: &&DeadlineWatch| watch.first_version == expectation.first_version;
        self.watches.get(key).filter(|watch| is_current(watch) && !expectation.is_paused)
    }

    /// The keys of the account's rows in the table of watches.
    pub(super) fn watch_keys_of(&self, account: &AccountName) -> Vec<WatchKey> {
        let first = ExpectationKey::first_of(ExpectationOwner::Account(AccountName::lowest()));
        let keys = self.watches.range((account.clone(), first)..).map(|(key, _)| key);
        keys.take_while(|(owner, _)| owner == account).cloned().collect()
    }
}

/// The expectations that apply to an account, including paused ones: its own, then those of its groups.
pub fn expectations_for<'a>(
    state: &'a State,
    account: &AccountName,
) -> impl Iterator<Item = (&'a ExpectationKey, &'a Expectation)> + use<'a> {
    let groups = state.settings_of(account).groups().iter().cloned().map(ExpectationOwner::Group);
    let owners = std::iter::once(ExpectationOwner::Account(account.clone())).chain(groups);
    owners.flat_map(move |owner| state.expectations.expectations_of(owner))
}

/// The expectation, unless it is gone or paused, or no longer applies to the account.
pub fn watched_expectation<'a>(state: &'a State, watch_key: &WatchKey) -> Option<&'a Expectation> {
    let (account, key) = watch_key;
    let applies = match &key.owner {
        ExpectationOwner::Account(owner) => owner == account,
        ExpectationOwner::Group(group) => state.settings_of(account).groups().contains(group),
    };
    state.expectations.get(key).filter(|row| applies && !row.is_paused)
}

/// Describes the first violated invariant of these tables.
pub(crate) fn expectation_violation(state: &State) -> Option<String> {
    if let Some((key, _)) =
        state.expectations.iter().find(|(key, _)| check_expectation_owner(state, &key.owner).is_err())
    {
        return Some(format!("the owner of the expectation {key} does not exist"));
    }
    let mut watches = state.expectations.watches.iter();
    let broken =
        watches.find(|((account, _), watch)| !state.partners.accounts().contains(account) || !watch.is_consistent());
    broken.map(|(key, watch)| format!("the deadlines of {key:?} are inconsistent: {watch:?}"))
}
