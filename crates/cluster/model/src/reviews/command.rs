//! The commands that concern reviews, and the rule that applies each. The cluster proposes all of them itself.

use serde::{Deserialize, Serialize};

use super::last_use::note_administrator_use;
use super::reminders::send_reminders;
use super::sign_ons::note_sign_on;
use super::unused_logins::{continue_use_records, disable_unused};
use super::{AdministratorUse, AlertChange, Reminder, StableId};
use crate::names::LoginName;
use crate::{AccountName, Outcome, Rejection, State};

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

impl ReviewCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::SendReminders { reminders, to, subject, body, now_ms } => {
                send_reminders(state, reminders, [to, subject, body].map(String::as_str), *now_ms)
            }
            Self::ContinueUseRecords { now_ms } => continue_use_records(state, *now_ms),
            Self::NoteAdministratorUse { name, used } => note_administrator_use(state, name, used),
            Self::DisableUnusedLogin { login } => disable_unused(state, login),
            Self::NoteSignOn { login, stable_id, now_ms } => note_sign_on(state, login, stable_id.as_ref(), *now_ms),
            Self::ChangeAlerts { change } => {
                state.reviews.change_alerts(|records| records.change(change));
                Ok(Outcome::Done)
            }
        }
    }
}
