//! The result of replaying recorded logins and transfers against a changed configuration.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::RecordGap;

/// The period of a rehearsal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(default, deny_unknown_fields)]
pub struct RehearsalQuery {
    /// The seconds before now. Default: 30 days.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub period_s: Option<u64>,
}

/// The records that would have gone differently. Each record is judged by the present and by the changed configuration, and only differences count.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RehearsalReport {
    pub since: Timestamp,
    /// The accounts whose logins, rights or routes change. Only their records are replayed.
    pub accounts: u64,
    pub logins: u64,
    pub transfers: u64,
    /// Downloads, deletions and renames.
    pub actions: u64,
    /// The gravest first, at most 1,000.
    pub findings: Vec<RehearsalFinding>,
    /// The number of further findings.
    pub omitted: u64,
    /// The parts of the change on which the records say nothing.
    pub not_judged: Vec<String>,
    pub gaps: Vec<RecordGap>,
}

/// The records of one login that would have gone differently in the same way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RehearsalFinding {
    pub kind: FindingKind,
    pub account: String,
    /// Set for a further login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    pub effect: String,
    pub count: u64,
    pub last_at: Timestamp,
    /// The path or the client of the last of these records.
    pub example: String,
}

/// The gravest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    LockedOut,
    OtherHostKey,
    Refused,
    NoRoute,
    OtherRoute,
    OtherSteps,
}

impl FindingKind {
    /// Whether a partner would be stopped, or a file would be left.
    pub fn is_harm(self) -> bool {
        self < Self::OtherRoute
    }
}

impl RehearsalFinding {
    pub fn in_words(&self) -> String {
        let Self { kind, effect, count, last_at, example, .. } = self;
        let who =
            self.login.as_ref().map_or_else(|| self.account.clone(), |login| format!("{login} of {}", self.account));
        let noun = if *kind <= FindingKind::OtherHostKey { "login" } else { "file" };
        let plural = if *count == 1 { "" } else { "s" };
        flotilla_model::visible(&format!("{who}: {effect} ({count} {noun}{plural}, last at {last_at:.0}: {example})"))
    }
}

impl RehearsalReport {
    pub fn summary(&self) -> String {
        let Self { since, accounts, logins, transfers, actions, .. } = self;
        if *accounts == 0 {
            return "the change touches no login, right or route of an existing partner".to_owned();
        }
        let found = match self.findings.len() as u64 + self.omitted {
            0 => "none of them would have gone differently".to_owned(),
            count => format!("differences: {count}"),
        };
        format!(
            "replayed since {since:.0}, for {accounts} of the partners: logins {logins}, transfers {transfers}, other actions {actions}; \
             {found}"
        )
    }

    /// The things that the findings do not cover.
    pub fn reservations(&self) -> impl Iterator<Item = String> {
        let omitted = (self.omitted > 0).then(|| format!("{} further findings are not listed", self.omitted));
        omitted.into_iter().chain(self.not_judged.iter().cloned()).chain(self.gaps.iter().map(|gap| gap.detail.clone()))
    }
}
