//! Partner logins and logouts in a browser.

use crate::audit::{shortened, shortened_to};
use crate::command::OpenPartnerSession;
use crate::login::{LoginSessionId, SESSIONS_MAX, USER_AGENT_MAX_BYTES};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::partner_session::PartnerSession;
use crate::state::State;

use super::accounts::check_version;

impl State {
    pub(super) fn open_partner_session(&mut self, command: &OpenPartnerSession) -> Result<Outcome, Rejection> {
        let OpenPartnerSession { id, account, account_version, expires_ms, remote, user_agent, now_ms } = command;
        let row = self.accounts.get(account).ok_or_else(|| Rejection::NoSuchAccount { name: account.clone() })?;
        if !row.enabled {
            return Err(Rejection::AccountDisabled { name: account.clone() });
        }
        // Reject the login if the row has changed since the password was checked.
        check_version(Some(*account_version), row.version)?;
        self.advance_clock(*now_ms);
        let own = self.partner_sessions.of(account);
        for oldest in own.iter().take((own.len() + 1).saturating_sub(SESSIONS_MAX)) {
            self.partner_sessions.remove(*oldest);
        }
        let session = PartnerSession {
            account: account.clone(),
            created_ms: *now_ms,
            expires_ms: *expires_ms,
            remote: shortened(remote.clone()),
            user_agent: shortened_to(user_agent.clone(), USER_AGENT_MAX_BYTES),
        };
        self.partner_sessions.insert(*id, session);
        Ok(Outcome::Done)
    }

    pub(super) fn end_partner_session(&mut self, id: LoginSessionId) -> Result<Outcome, Rejection> {
        self.partner_sessions.remove(id).map(|()| Outcome::Done).ok_or(Rejection::NoSuchLoginSession { id })
    }

    pub(super) fn end_partner_sessions(&mut self, account: &AccountName) {
        for id in self.partner_sessions.of(account) {
            self.partner_sessions.remove(id);
        }
    }

    pub(super) fn forget_partner_sessions(&mut self) {
        for id in self.partner_sessions.ended(self.header.clock_ms) {
            self.partner_sessions.remove(id);
        }
    }
}
