//! Partners who are logged in with a browser.

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::Partners;
use crate::administrators::{LoginSessionId, SESSIONS_MAX, USER_AGENT_MAX_BYTES};
use crate::names::AccountName;
use crate::ordered_map::OrderedSet;
use crate::outcome::{Outcome, Rejection, check_version};
use crate::state::State;
use crate::table::Table;
use crate::text::{shortened, shortened_to};
use crate::{AccountDisabled, NoSuchAccount, NoSuchLoginSession, OpenPartnerSession};

/// A partner's login session. It lasts until it expires, the partner logs out, the password changes, or the login or its account is disabled.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartnerSession {
    /// The login's name.
    pub account: AccountName,
    pub created_ms: u64,
    /// The absolute expiry time, regardless of use. The idle timeout is not tracked in the state.
    pub expires_ms: u64,
    pub remote: String,
    pub user_agent: String,
}

/// All partner sessions, readable as a table.
#[derive(Clone, Default)]
pub struct PartnerSessions {
    rows: Table<LoginSessionId, PartnerSession>,
    by_account: OrderedSet<(AccountName, LoginSessionId)>,
    by_end: OrderedSet<(u64, LoginSessionId)>,
}

impl PartnerSessions {
    pub(crate) fn insert(&mut self, id: LoginSessionId, session: PartnerSession) {
        self.remove(id);
        self.by_account.insert((session.account.clone(), id));
        self.by_end.insert((session.expires_ms, id));
        self.rows.insert(id, session);
    }

    pub(crate) fn remove(&mut self, id: LoginSessionId) -> Option<()> {
        let session = self.rows.remove(&id)?;
        self.by_account.remove(&(session.account.clone(), id));
        self.by_end.remove(&(session.expires_ms, id));
        Some(())
    }

    /// The account's sessions, oldest first. Ids start with their creation time.
    pub(crate) fn of(&self, account: &AccountName) -> Vec<LoginSessionId> {
        let all = (account.clone(), LoginSessionId(0))..=(account.clone(), LoginSessionId(u128::MAX));
        self.by_account.range(all).map(|(_, id)| *id).collect()
    }

    /// The sessions that have expired by `at_ms`.
    pub(crate) fn ended(&self, at_ms: u64) -> Vec<LoginSessionId> {
        self.by_end.iter().take_while(|(end_ms, _)| *end_ms <= at_ms).map(|(_, id)| *id).collect()
    }

    pub(crate) fn are_indexed(&self) -> bool {
        let mut rows = self.rows.iter();
        let is_indexed = |(id, row): (&LoginSessionId, &PartnerSession)| {
            self.by_account.contains(&(row.account.clone(), *id)) && self.by_end.contains(&(row.expires_ms, *id))
        };
        [self.by_account.len(), self.by_end.len()] == [self.rows.len(); 2] && rows.all(is_indexed)
    }
}

impl From<Table<LoginSessionId, PartnerSession>> for PartnerSessions {
    fn from(rows: Table<LoginSessionId, PartnerSession>) -> Self {
        let by_account = rows.iter().map(|(id, row)| (row.account.clone(), *id)).collect();
        let by_end = rows.iter().map(|(id, row)| (row.expires_ms, *id)).collect();
        Self { rows, by_account, by_end }
    }
}

impl Deref for PartnerSessions {
    type Target = Table<LoginSessionId, PartnerSession>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl Partners {
    pub(crate) fn end_session(&mut self, id: LoginSessionId) -> Result<Outcome, Rejection> {
        self.sessions.remove(id).map(|()| Outcome::Done).ok_or(Rejection::Administrators(NoSuchLoginSession { id }))
    }

    pub(crate) fn end_sessions(&mut self, account: &AccountName) {
        for id in self.sessions.of(account) {
            self.sessions.remove(id);
        }
    }

    pub(crate) fn forget_sessions(&mut self, now_ms: u64) {
        for id in self.sessions.ended(now_ms) {
            self.sessions.remove(id);
        }
    }

    pub(crate) fn end_all_sessions(&mut self) {
        self.sessions = PartnerSessions::default();
    }
}

pub(crate) fn open_partner_session(state: &mut State, command: &OpenPartnerSession) -> Result<Outcome, Rejection> {
    let OpenPartnerSession { id, account, account_version, expires_ms, remote, user_agent, now_ms } = command;
    let login = state.login(account).ok_or_else(|| NoSuchAccount { name: account.clone() })?;
    if !login.is_enabled() {
        return Err(AccountDisabled { name: account.clone() }.into());
    }
    // Reject the login if the row has changed since the password was checked.
    check_version(Some(*account_version), login.row.version)?;
    state.advance_clock(*now_ms);
    let own = state.partners.sessions.of(account);
    for oldest in own.iter().take((own.len() + 1).saturating_sub(SESSIONS_MAX)) {
        state.partners.sessions.remove(*oldest);
    }
    let session = PartnerSession {
        account: account.clone(),
        created_ms: *now_ms,
        expires_ms: *expires_ms,
        remote: shortened(remote.clone()),
        user_agent: shortened_to(user_agent.clone(), USER_AGENT_MAX_BYTES),
    };
    state.partners.sessions.insert(*id, session);
    Ok(Outcome::Done)
}
