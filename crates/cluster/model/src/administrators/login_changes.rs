//! Opens and ends the sessions of administrators, counts failed logins, and enrols second factors.

use super::Administrators;
use super::login::{
    FailedLogins, LoginFailures, LoginSession, LoginSessionId, SESSIONS_MAX, SecondFactor, USER_AGENT_MAX_BYTES,
};
use crate::audit::{self, audit_action};
use crate::author::Origin;
use crate::ids::Sha256;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection, check_version};
use crate::sealed::Sealed;
use crate::second_factors::{self, FactorProof};
use crate::state::State;
use crate::text::{shortened, shortened_to};
use crate::{
    LoginLocked, NoSuchAdministrator, NoSuchLoginSession, OpenLoginSession, SecondFactorMissing, parameter_names,
};

/// The actor recorded in the audit log for changes that no user requested.
const SYSTEM: &str = "system";

impl Administrators {
    pub(super) fn end_login_session(&mut self, id: LoginSessionId) -> Result<Outcome, Rejection> {
        self.login_sessions
            .remove(&id)
            .map(|_| Outcome::Done)
            .ok_or(Rejection::Administrators(NoSuchLoginSession { id }))
    }

    pub(crate) fn end_login_sessions(&mut self, administrator: &AccountName) {
        self.remove_login_sessions(|session| session.administrator == *administrator);
    }

    fn remove_login_sessions(&mut self, is_meant: impl Fn(&LoginSession) -> bool) {
        let gone: Vec<_> = self.login_sessions.iter().filter(|(_, row)| is_meant(row)).map(|(id, _)| *id).collect();
        for id in gone {
            self.login_sessions.remove(&id);
        }
    }

    /// Uses the proof up, and returns whether one was required.
    fn spend_proof(&mut self, name: &AccountName, proof: Option<FactorProof>) -> Result<bool, Rejection> {
        let spent = match proof {
            Some(proof) => second_factors::spend(&mut self.second_factors, name, proof),
            None => Err(SecondFactorMissing { name: name.clone() }.into()),
        };
        if self.second_factor(name).is_some() { spent.map(|()| true) } else { Ok(false) }
    }

    pub(super) fn unlock(&mut self, name: &AccountName) -> Result<Outcome, Rejection> {
        if !self.rows.contains(name) {
            return Err(NoSuchAdministrator { name: name.clone() }.into());
        }
        self.login_failures.remove(name);
        Ok(Outcome::Done)
    }

    /// When the lockout for this name ends, if it is locked at `now_ms`.
    pub fn locked_until(&self, name: &AccountName, now_ms: u64) -> Option<u64> {
        self.login_failures.get(name).and_then(|row| row.locked_until_ms).filter(|end_ms| *end_ms > now_ms)
    }

    pub(super) fn remove_second_factor(&mut self, name: &AccountName) -> Result<Outcome, Rejection> {
        second_factors::remove(&mut self.second_factors, name).map(|()| Outcome::Done)
    }

    /// Reseals the secret under a new key, unless it has changed in the meantime.
    pub(super) fn seal_second_factor(
        &mut self,
        name: &AccountName,
        former: &Sealed,
        secret: &Sealed,
    ) -> Result<Outcome, Rejection> {
        second_factors::reseal(&mut self.second_factors, name, former, secret).map(|()| Outcome::Done)
    }

    /// The second factor that an administrator must present.
    pub fn second_factor(&self, name: &AccountName) -> Option<&SecondFactor> {
        second_factors::required(&self.second_factors, name)
    }
}

pub(super) fn open_login_session(state: &mut State, command: &OpenLoginSession) -> Result<Outcome, Rejection> {
    let OpenLoginSession { id, administrator, administrator_version, expires_ms, remote, user_agent, proof, now_ms } =
        command;
    let no_such = || Rejection::Administrators(NoSuchAdministrator { name: administrator.clone() });
    let row = state.administrators.get(administrator).ok_or_else(no_such)?;
    // Reject the login if the row has changed since the password was checked.
    check_version(Some(*administrator_version), row.version)?;
    if state.administrators.locked_until(administrator, (*now_ms).max(state.header.clock_ms)).is_some() {
        return Err(LoginLocked { name: administrator.clone() }.into());
    }
    let has_second_factor = state.administrators.spend_proof(administrator, *proof)?;
    state.advance_clock(*now_ms);
    state.administrators.login_failures.remove(administrator);
    let own = state.administrators.login_sessions.iter().filter(|(_, session)| session.administrator == *administrator);
    let own: Vec<LoginSessionId> = own.map(|(id, _)| *id).collect();
    // Ids start with their creation time.
    for oldest in own.iter().take((own.len() + 1).saturating_sub(SESSIONS_MAX)) {
        state.administrators.login_sessions.remove(oldest);
    }
    let session = LoginSession {
        administrator: administrator.clone(),
        created_ms: *now_ms,
        expires_ms: *expires_ms,
        remote: shortened(remote.clone()),
        user_agent: shortened_to(user_agent.clone(), USER_AGENT_MAX_BYTES),
        has_second_factor,
    };
    state.administrators.login_sessions.insert(*id, session);
    Ok(Outcome::Done)
}

/// Records the failed logins that one node has seen. Unknown names are not counted, because their number is unbounded.
pub(super) fn record_failed_logins(
    state: &mut State,
    failed: &[FailedLogins],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    for failures in failed {
        if state.administrators.contains(&failures.name) {
            count_failed_logins(state, failures);
        }
    }
    Ok(Outcome::Done)
}

fn count_failed_logins(state: &mut State, failures: &FailedLogins) {
    let clock_ms = state.header.clock_ms;
    let limit = state.parameters.number(parameter_names::MAX_LOGIN_FAILURES, 10);
    let lock_ms = state.parameters.number(parameter_names::LOCKOUT_DURATION, 900).saturating_mul(1000);
    let old = state.administrators.login_failures.get(&failures.name).copied().filter(|row| !is_over(state, row));
    let mut row = old.unwrap_or(LoginFailures { count: 0, first_ms: clock_ms, locked_until_ms: None });
    row.count = row.count.saturating_add(failures.count);
    let locks = limit > 0 && row.locked_until_ms.is_none() && u64::from(row.count) >= limit;
    if locks {
        row.locked_until_ms = Some(clock_ms.saturating_add(lock_ms));
    }
    state.administrators.login_failures.insert(failures.name.clone(), row);
    if locks {
        let origin = Origin { who: SYSTEM.to_owned(), remote: failures.remote.clone() };
        let after = format!("{} failures, locked for {} s", row.count, lock_ms / 1000);
        if let Some(audit_action) = audit_action("administrator.lock", &failures.name) {
            audit::write_record(state, (&origin, "none"), audit_action, [None, Some(after)]);
        }
    }
}

/// Whether both the row's lockout and its counting window have ended.
fn is_over(state: &State, row: &LoginFailures) -> bool {
    let window_ms = state.parameters.number(parameter_names::LOCKOUT_WINDOW, 600).saturating_mul(1000);
    let end_ms = row.locked_until_ms.unwrap_or_else(|| row.first_ms.saturating_add(window_ms));
    end_ms <= state.header.clock_ms
}

pub(crate) fn forget_logins(state: &mut State) {
    let clock_ms = state.header.clock_ms;
    state.administrators.login_sessions.remove_due(|expires_ms| *expires_ms <= clock_ms);
    let over: Vec<_> = state
        .administrators
        .login_failures
        .iter()
        .filter(|(_, row)| is_over(state, row))
        .map(|(name, _)| name.clone())
        .collect();
    for name in over {
        state.administrators.login_failures.remove(&name);
    }
}

/// Enrols a second factor. Until it is confirmed, it is not required at login and can be enrolled again.
pub(super) fn enrol_second_factor(
    state: &mut State,
    name: &AccountName,
    secret: &Sealed,
    recovery_codes: &[Sha256],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if !state.administrators.contains(name) {
        return Err(NoSuchAdministrator { name: name.clone() }.into());
    }
    let factor = SecondFactor {
        secret: secret.clone(),
        created_ms: now_ms,
        confirmed_ms: None,
        last_step: 0,
        recovery_codes: recovery_codes.to_vec(),
    };
    second_factors::enrol(&mut state.administrators.second_factors, name, factor)?;
    state.advance_clock(now_ms);
    Ok(Outcome::Done)
}

/// `secret` is the secret that the code was checked against; another may have been enrolled in the meantime.
pub(super) fn confirm_second_factor(
    state: &mut State,
    name: &AccountName,
    secret: &Sealed,
    step: u64,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    second_factors::check_secret(&state.administrators.second_factors, name, secret)?;
    second_factors::check_unconfirmed(&state.administrators.second_factors, name)?;
    state.advance_clock(now_ms);
    state.administrators.second_factors.update(name, |factor| {
        factor.confirmed_ms = Some(now_ms);
        factor.last_step = step;
    });
    Ok(Outcome::Done)
}
