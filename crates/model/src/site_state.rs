//! What the cluster has learned from its logins at a site.
//!
//! Partners lock an account after a few wrong passwords, whichever node sends them. So nodes take turns until a login has succeeded, and a
//! rejected login holds the site back for all of them.

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;

/// The pause after one rejected login, which may have had a passing cause.
const FIRST_PAUSE_MS: u64 = 30 * 60_000;
/// The pause after each further one.
const LATER_PAUSE_MS: u64 = 24 * 3_600_000;

/// The row of a site that was used with its present settings. A change of the settings removes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SiteState {
    /// The time of the last recorded success; 0 if there was none.
    pub answered_ms: u64,
    /// Until this time one login is under way, and others wait for its result.
    pub turn_until_ms: u64,
    /// The last use has failed.
    pub failure: Option<SiteFailure>,
    /// Since the last success.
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
    /// Asks for the turn to log in. Refused while another login has it, and if a login was rejected that the node has not seen.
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
}

impl SiteState {
    /// Others stop waiting for a login after this time: its node may have died.
    pub const TURN_MS: u64 = 15_000;

    /// The end of the pause in which no step logs in.
    pub fn held_until_ms(&self) -> Option<u64> {
        match self.rejected_logins {
            0 => None,
            1 => Some(self.rejected_ms.saturating_add(FIRST_PAUSE_MS)),
            _ => Some(self.rejected_ms.saturating_add(LATER_PAUSE_MS)),
        }
    }
}
