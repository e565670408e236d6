//! The idle timeout of sessions. The cookie records when the session was last used, so responses renew it.

use std::time::Duration;

use crate::{Opened, SessionCookie};

/// For this long after a login, a node that cannot find the session checks whether its own state is stale.
const FRESH_MS: u64 = 10_000;
/// A cookie is renewed after a tenth of the idle timeout. Requests in between need no new cookie, and a session ends at most a tenth of the
/// timeout early.
const RENEWALS_PER_IDLE_TIMEOUT: u32 = 10;

impl SessionCookie {
    /// Whether the session may be newer than this node's state, because the login may have just happened on another node.
    pub fn is_fresh(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.given_ms) < FRESH_MS
    }

    /// Whether the session has exceeded the idle timeout.
    pub fn is_idle(&self, now_ms: u64, idle_timeout: Duration) -> bool {
        self.age(now_ms) >= idle_timeout
    }

    fn age(&self, now_ms: u64) -> Duration {
        Duration::from_millis(now_ms.saturating_sub(self.given_ms))
    }
}

impl Opened {
    /// The renewed cookie for a request that used the session at `used_ms`, if renewal is due.
    pub fn renewed(&self, used_ms: u64, idle_timeout: Duration) -> Option<SessionCookie> {
        let is_old = self.cookie.age(used_ms) >= idle_timeout / RENEWALS_PER_IDLE_TIMEOUT;
        let is_due = (is_old || !self.is_current) && !self.cookie.is_idle(used_ms, idle_timeout);
        is_due.then_some(SessionCookie { given_ms: used_ms, ..self.cookie })
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::LoginSessionId;

    use super::*;

    #[test]
    fn a_cookie_is_renewed_when_it_ages_or_the_secret_is_rotated() {
        let cookie = SessionCookie { id: LoginSessionId(7), csrf: [3; 16], given_ms: 1_000_000 };
        let idle_timeout = Duration::from_secs(600);
        for (after_s, is_current, is_renewed) in [
            (0, true, false),
            (59, true, false),
            (60, true, true),
            (599, true, true),
            (600, true, false),
            (0, false, true),
        ] {
            let used_ms = cookie.given_ms + after_s * 1000;
            let renewed = Opened { cookie, is_current }.renewed(used_ms, idle_timeout);
            let expected = is_renewed.then_some(SessionCookie { given_ms: used_ms, ..cookie });
            assert_eq!(renewed, expected, "after {after_s} s");
            assert_eq!(cookie.is_idle(used_ms, idle_timeout), after_s >= 600);
            assert_eq!(cookie.is_fresh(used_ms), after_s < 10);
        }
    }
}
