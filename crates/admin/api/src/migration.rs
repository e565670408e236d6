//! The progress of partners' moves from another server.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::ImportResultView;

/// The filter for the list of moving partners.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(default, deny_unknown_fields)]
pub struct MigrationQuery {
    /// Only members of this group, such as a wave.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Only partners who have not logged in, or whose password is not known yet.
    pub waiting: bool,
}

/// The move of one partner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartnerMove {
    pub account: String,
    pub groups: Vec<String>,
    /// When the account was created here.
    pub imported_at: Timestamp,
    /// The last import of files that has ended.
    pub files: Option<ImportResultView>,
    /// An import has begun and not ended.
    pub is_importing: bool,
    /// The latest login of any of the account's logins, exact to an hour.
    pub logged_in_at: Option<Timestamp>,
    pub password: PasswordProgress,
    pub password_until: Option<Timestamp>,
    pub is_flow_moved: bool,
    /// The problems that need a person.
    pub problems: Vec<String>,
}

/// How far the account is with its password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PasswordProgress {
    /// The account has none, and awaits none.
    None,
    /// An administrator or an import has given one.
    Set,
    Learned,
    /// The next password is tried at the old server.
    Awaited,
    /// The old server is not asked, because the attempts are used up or the time is over.
    Stopped,
}

impl PasswordProgress {
    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Set => "set",
            Self::Learned => "learned",
            Self::Awaited => "awaited",
            Self::Stopped => "stopped",
        }
    }
}

impl PartnerMove {
    pub fn has_all_files(&self) -> bool {
        !self.is_importing && self.files.as_ref().is_some_and(|files| files.totals.missing == 0)
    }

    /// The state of the files, in a few words.
    pub fn files_in_words(&self) -> String {
        match &self.files {
            _ if self.is_importing => "begun".to_owned(),
            None => "no".to_owned(),
            Some(files) if files.totals.missing > 0 => format!("{} left over", files.totals.missing),
            Some(files) => format!("yes, {}", files.totals.files),
        }
    }
}
