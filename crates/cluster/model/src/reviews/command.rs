//! The commands that concern reviews, and the rule that applies each. The cluster proposes all of them itself.

use serde::{Deserialize, Serialize};

use super::{AdministratorUse, AlertChange, Reminder, StableId};
use crate::AccountName;
use crate::names::LoginName;

/// A command that concerns reviews.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ReviewCommand {
    /// Queues one mail and records what it announces. Rejected if any of that has been announced already.
    SendReminders {
        reminders: Vec<Reminder>,
        to: String,
        subject: String,
        body: String,
        now_ms: u64,
    },
    /// States that the cluster runs and records the use of logins. The first one begins the records.
    ContinueUseRecords {
        now_ms: u64,
    },
    NoteAdministratorUse {
        name: AccountName,
        used: AdministratorUse,
    },
    /// Rejected unless the rule for unused logins disables the login at the log's time.
    DisableUnusedLogin {
        login: LoginName,
    },
    /// Records that a provider has identified the login's person. Rejected if the login is bound to another id.
    NoteSignOn {
        login: LoginName,
        stable_id: Option<StableId>,
        now_ms: u64,
    },
    ChangeAlerts {
        change: AlertChange,
    },
}
