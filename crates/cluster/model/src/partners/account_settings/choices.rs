//! The values of the settings that offer a fixed choice.

use std::hash::Hash;

use serde::{Deserialize, Serialize};

/// The people who may make links for an account. Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LinkPolicy {
    /// Nobody, even if a group allows links. This is the default.
    Off,
    /// Administrators and routes.
    Staff,
    /// The account's logins too.
    All,
}

impl LinkPolicy {
    pub const ALL: [Self; 3] = [Self::Off, Self::Staff, Self::All];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Staff => "staff",
            Self::All => "all",
        }
    }
}

/// The fate of a file that none of its account's routes takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnroutedFiles {
    /// The file is stored and reported. This is the default.
    Keep,
    /// The file is stored, and its transfer fails.
    Fail,
    /// The upload or the rename is refused. A fetched file fails instead, because no sender could be told.
    Refuse,
}

impl UnroutedFiles {
    pub const ALL: [Self; 3] = [Self::Keep, Self::Fail, Self::Refuse];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Keep => "keep",
            Self::Fail => "fail",
            Self::Refuse => "refuse",
        }
    }
}

/// The server that processes a partner's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flow {
    /// Only routes and schedules with `passes_on` apply.
    Old,
    /// The partner's other routes and schedules apply, as for a partner that was never elsewhere.
    Moved,
}

impl Flow {
    pub const ALL: [Self; 2] = [Self::Old, Self::Moved];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Old => "old",
            Self::Moved => "moved",
        }
    }
}
