//! Tracks the outcome of the cluster's logins to a site.
//!
//! Partners lock an account after a few wrong passwords, regardless of which node sends them. So nodes take turns until a login has
//! succeeded, and a rejected login pauses the site on all nodes.

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;

/// The pause after the first rejected login, whose cause may be transient.
const FIRST_PAUSE_MS: u64 = 30 * 60_000;
/// The pause after each further rejected login.
const LATER_PAUSE_MS: u64 = 24 * 3_600_000;

/// The row for a site that has been used with its current settings. Changing the settings removes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiteState {
    /// The time of the last recorded success; 0 if there was none.
    pub answered_ms: u64,
    /// Until this time, one login is in progress and other logins wait for its result.
    pub turn_until_ms: u64,
    /// Set if the last use failed.
    pub failure: Option<SiteFailure>,
    /// The number of rejected logins since the last success.
    pub rejected_logins: u32,
    pub rejected_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SiteFailure {
    pub node: NodeId,
    pub at_ms: u64,
    pub reason: String,
}

/// A node's report about a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteNews {
    /// Requests permission to log in. Rejected while another login is in progress, or if the node has not yet seen the latest rejected
    /// login.
    LoginBegins {
        rejected_logins: u32,
    },
    Answered,
    Failed {
        reason: String,
    },
    LoginRejected {
        reason: String,
    },
    /// The login was interrupted and has no result. Ignored unless the node still has the turn that it requested at this time.
    LoginAbandoned {
        requested_ms: u64,
    },
}

/// The owner of the login in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoginTurn {
    pub node: NodeId,
    /// The time in the node's [`SiteNews::LoginBegins`], which tells its logins apart.
    pub requested_ms: u64,
}

impl SiteState {
    /// Other logins stop waiting after this time, because the node that is logging in may have died.
    pub const TURN_MS: u64 = 15_000;

    /// The end of the pause during which no step logs in.
    pub fn held_until_ms(&self) -> Option<u64> {
        match self.rejected_logins {
            0 => None,
            1 => Some(self.rejected_ms.saturating_add(FIRST_PAUSE_MS)),
            _ => Some(self.rejected_ms.saturating_add(LATER_PAUSE_MS)),
        }
    }
}
