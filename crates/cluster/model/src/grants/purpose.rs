//! The purposes of grants, and every decision that depends on them.

use serde::{Deserialize, Serialize};

use super::grant::Grant;
use super::invitations::{Invitation, drop_test_file, may_reset};
use crate::ids::GrantId;
use crate::{AccountName, State};

const HOUR_MS: u64 = 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum GrantPurpose {
    Invitation(Invitation),
    /// The guest chooses a new password for the login.
    Reset {
        login: AccountName,
    },
    /// The guest downloads or uploads files.
    Link(crate::links::Link),
}

impl GrantPurpose {
    /// The user-facing name.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Invitation(_) => "invitation",
            Self::Reset { .. } => "reset",
            Self::Link(_) => "link",
        }
    }

    /// The login whose credentials the guest sets.
    pub fn login(&self) -> Option<&AccountName> {
        match self {
            Self::Invitation(Invitation { login, .. }) | Self::Reset { login } => Some(login),
            Self::Link(_) => None,
        }
    }

    /// Whether a guest must also enter a mailed code, so that a forwarded link is useless.
    pub fn needs_code(&self) -> bool {
        match self {
            Self::Invitation(_) | Self::Reset { .. } => false,
            Self::Link(_) => true,
        }
    }

    /// How long a guest's session lasts, unless the grant ends earlier.
    pub(super) fn session_ms(&self) -> u64 {
        match self {
            Self::Invitation(_) => 2 * HOUR_MS,
            Self::Reset { .. } => HOUR_MS,
            // A transfer stops with its session.
            Self::Link(_) => 12 * HOUR_MS,
        }
    }
}

impl Grant {
    /// Whether the present settings allow a guest to use the grant.
    pub fn is_enabled(&self, state: &State) -> bool {
        match &self.purpose {
            GrantPurpose::Invitation(Invitation { login, .. }) => super::invitations::obstacle(state, login).is_none(),
            GrantPurpose::Reset { login } => may_reset(state, login),
            GrantPurpose::Link(link) => {
                crate::links::check_open(state, &self.account, &link.maker, state.clock_ms()).is_ok()
                    && self.check_recipient(state).is_ok()
            }
        }
    }
}

/// Releases whatever a grant holds. Called exactly once, when the grant ends.
pub(super) fn release_holdings(state: &mut State, id: GrantId, grant: &Grant, reason: super::GrantEnd) {
    match &grant.purpose {
        GrantPurpose::Invitation(_) => drop_test_file(state, id),
        GrantPurpose::Reset { .. } => {}
        GrantPurpose::Link(link) => {
            crate::outcomes::note_link_end(state, id, grant, reason);
            crate::links::release_holdings(state, link);
            if !matches!(reason, super::GrantEnd::Renewed(_) | super::GrantEnd::Suspended) {
                crate::links::report_unused(state, id, grant, reason);
            }
        }
    }
}
