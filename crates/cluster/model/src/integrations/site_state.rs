//! Tracks the outcome of the cluster's logins to a site.
//!
//! Partners lock an account after a few wrong passwords, regardless of which node sends them. So nodes take turns until a login has
//! succeeded, and a rejected login pauses the site on all nodes.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::outages::{OutageNews, SiteOutage, SitePause};
use crate::ids::NodeId;
use crate::named::{self, is_default};

/// The pause after the first rejected login, whose cause may be transient.
const FIRST_PAUSE_MS: u64 = 30 * 60_000;
/// The pause after each further rejected login.
const LATER_PAUSE_MS: u64 = 24 * 3_600_000;
/// The pauses after logins that ended without an answer to a password that has worked before. The connection may just have broken.
const UNANSWERED_PAUSES_MS: [u64; 2] = [60_000, 10 * 60_000];

/// The row for a site or an AS2 partner that has been used or paused. Changing the settings clears what is known about logins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
    #[serde(default, skip_serializing_if = "is_default", with = "named::only")]
    pub pause: Option<SitePause>,
    /// The end of the last pause; 0 if there was none.
    #[serde(default, skip_serializing_if = "is_default", with = "named::only")]
    pub resumed_ms: u64,
    /// The current or the last outage.
    #[serde(default, skip_serializing_if = "is_default", with = "named::only")]
    pub outage: Option<SiteOutage>,
    /// How many of the rejected logins may have been broken connections.
    #[serde(default, skip_serializing_if = "is_default", with = "named::only")]
    pub unanswered_logins: u32,
}

/// The later fields count only if they are set, so that older rows keep their digests.
impl Hash for SiteState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            answered_ms,
            turn_until_ms,
            failure,
            rejected_logins,
            rejected_ms,
            pause,
            resumed_ms,
            outage,
            unanswered_logins,
        } = self;
        (answered_ms, turn_until_ms, failure, rejected_logins, rejected_ms).hash(hasher);
        if pause.is_some() || *resumed_ms != 0 || outage.is_some() {
            (pause, resumed_ms, outage).hash(hasher);
        }
        if *unanswered_logins != 0 {
            unanswered_logins.hash(hasher);
        }
    }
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
    /// Leaves the turn and the record of logins as they are.
    Outage(OutageNews),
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

    /// Whether the next login that ends without an answer to the password gets only a short pause.
    pub fn excuses_unanswered_login(&self) -> bool {
        self.answered_ms > 0
            && self.rejected_logins == self.unanswered_logins
            && (self.unanswered_logins as usize) < UNANSWERED_PAUSES_MS.len()
    }

    /// The end of the pause during which no step logs in.
    pub fn held_until_ms(&self) -> Option<u64> {
        match self.rejected_logins {
            0 => None,
            count if count == self.unanswered_logins => {
                let pause_ms = UNANSWERED_PAUSES_MS.get(count as usize - 1).copied().unwrap_or(LATER_PAUSE_MS);
                Some(self.rejected_ms.saturating_add(pause_ms))
            }
            1 => Some(self.rejected_ms.saturating_add(FIRST_PAUSE_MS)),
            _ => Some(self.rejected_ms.saturating_add(LATER_PAUSE_MS)),
        }
    }
}
