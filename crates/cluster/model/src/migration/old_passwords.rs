//! Passwords that are learned from the old server. A node reserves each attempt here before it asks, so that all nodes together never
//! send more wrong passwords in an hour than the old server tolerates.

use serde::{Deserialize, Serialize};

use crate::audit::{self, AuditAction};
use crate::author::Origin;
use crate::names::{AccountName, IntegrationName};
use crate::outcome::{Outcome, Rejection};
use crate::partners::{AccountSettings, Login};
use crate::password::Password;
use crate::state::State;
use crate::text::shortened;
use crate::{NotLearning, PasswordBeingTried, PasswordWasRefused, PutAccount, TooManyTrials};

/// The attempts of one login at the old server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PasswordTrials {
    /// The attempts that may have counted as failures there.
    pub trials: Vec<PasswordTrial>,
    /// Once this is set, the old server is never asked again.
    pub learned_ms: Option<u64>,
    /// Why the last attempt has failed.
    pub problem: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PasswordTrial {
    /// The upper half stands for the client's address, and the lower half is random.
    pub id: u64,
    /// The start of a keyed hash of the password.
    pub tag: u32,
    pub at_ms: u64,
    pub state: TrialState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrialState {
    Pending,
    Refused,
    /// The password may have been sent, but was neither accepted nor refused.
    Unclear,
}

/// The result of one attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OldServerAnswer {
    /// Has our own hash of the password.
    Accepted(Password),
    Refused(String),
    /// The password may have been sent.
    Unclear(String),
    /// The password was not sent, so the attempt does not count.
    NotAsked(String),
}

impl PasswordTrial {
    /// A node gives up long before this time.
    const PENDING_MS: u64 = 120_000;
    /// A failure uses one of the login's attempts for this long. Anybody can cause one, so it must not count forever.
    const COUNTED_MS: u64 = 3_600_000;
    /// A failure bars its password, and counts against its address, for this long. A locked user's right password is refused too.
    const REMEMBERED_MS: u64 = 86_400_000;

    pub fn new_id(address_tag: u32, random: u32) -> u64 {
        (u64::from(address_tag) << 32) | u64::from(random)
    }

    pub fn is_from(&self, address_tag: u32) -> bool {
        self.id >> 32 == u64::from(address_tag)
    }

    pub fn is_counted(&self, state: &State, now_ms: u64) -> bool {
        self.lasts(state, Self::COUNTED_MS, now_ms)
    }

    pub fn is_remembered(&self, state: &State, now_ms: u64) -> bool {
        self.lasts(state, Self::REMEMBERED_MS, now_ms)
    }

    fn lasts(&self, state: &State, period_ms: u64, now_ms: u64) -> bool {
        !state.formats().has(crate::Feature::OutsideServers) || now_ms < self.at_ms.saturating_add(period_ms)
    }

    /// Whether a node may still be waiting for the answer.
    pub fn is_pending(&self, now_ms: u64) -> bool {
        self.state == TrialState::Pending && now_ms < self.at_ms.saturating_add(Self::PENDING_MS)
    }
}

impl<'a> Login<'a> {
    /// The site that knows the login's password, if the login still has none here. Only the login's own row can name it, so that no
    /// member of a group gets the password of a stranger with the same name.
    pub fn awaits_password_from(self, state: &State) -> Option<&'a IntegrationName> {
        let is_learned = state.migration.trials_of(self.name()).is_some_and(|row| row.learned_ms.is_some());
        let site = AccountSettings::own(&self.row.settings).password_from();
        site.filter(|_| self.row.password == Password::None && !is_learned && !self.is_keys_only())
    }

    /// The end of the time in which the old server is asked. Without one, it is never asked.
    pub fn password_until_ms(self) -> Option<u64> {
        let [of_account, _] = self.limits();
        of_account.password_until_ms()
    }

    /// The site at which a password may be tried now.
    pub fn learns_password_from(self, state: &State, now_ms: u64) -> Option<&'a IntegrationName> {
        self.awaits_password_from(state).filter(|_| self.password_until_ms().is_some_and(|until_ms| now_ms < until_ms))
    }
}

fn check_learning(state: &State, name: &AccountName, now_ms: u64) -> Result<IntegrationName, Rejection> {
    let site = state.login(name).and_then(|login| login.learns_password_from(state, now_ms));
    site.cloned().ok_or_else(|| NotLearning { login: name.clone() }.into())
}

pub(super) fn begin_trial(
    state: &mut State,
    login: &AccountName,
    id: u64,
    tag: u32,
    limit: u32,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let now_ms = now_ms.max(state.header.clock_ms);
    check_learning(state, login, now_ms)?;
    let mut row = state.migration.password_trials.get(login).cloned().unwrap_or_default();
    if row.trials.iter().any(|trial| trial.id == id) {
        return Ok(Outcome::Done);
    }
    row.trials.retain(|trial| trial.is_remembered(state, now_ms));
    let mut same = row.trials.iter().filter(|trial| trial.tag == tag);
    if same.clone().any(|trial| trial.state == TrialState::Refused) {
        return Err(PasswordWasRefused.into());
    }
    if same.any(|trial| trial.is_pending(now_ms)) {
        return Err(PasswordBeingTried.into());
    }
    if row.trials.iter().filter(|trial| trial.is_counted(state, now_ms)).count() >= limit as usize {
        return Err(TooManyTrials { limit: limit.into() }.into());
    }
    state.advance_clock(now_ms);
    row.trials.push(PasswordTrial { id, tag, at_ms: now_ms, state: TrialState::Pending });
    state.migration.password_trials.insert(login.clone(), row);
    Ok(Outcome::Done)
}

/// An attempt that has already ended, or was reset, changes nothing. The node reads the result from the login's row.
pub(super) fn end_trial(
    state: &mut State,
    login: &AccountName,
    id: u64,
    answer: &OldServerAnswer,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let mut row = state.migration.password_trials.get(login).cloned().unwrap_or_default();
    let Some(index) = row.trials.iter().position(|trial| trial.id == id && trial.state == TrialState::Pending) else {
        return Ok(Outcome::Done);
    };
    match answer {
        OldServerAnswer::Accepted(password) => {
            // An administrator may have set a password meanwhile, or removed the mark.
            let site = check_learning(state, login, row.trials[index].at_ms).ok();
            if let Some(site) = &site {
                keep_password(state, login, password, site, now_ms)?;
            }
            row = PasswordTrials {
                learned_ms: site.map(|_| state.header.clock_ms).or(row.learned_ms),
                ..Default::default()
            };
        }
        OldServerAnswer::Refused(problem) => {
            (row.trials[index].state, row.problem) = (TrialState::Refused, Some(shortened(problem.clone())));
        }
        OldServerAnswer::Unclear(problem) => {
            (row.trials[index].state, row.problem) = (TrialState::Unclear, Some(shortened(problem.clone())));
        }
        OldServerAnswer::NotAsked(problem) => {
            row.trials.remove(index);
            row.problem = Some(shortened(problem.clone()));
        }
    }
    state.migration.password_trials.insert(login.clone(), row);
    Ok(Outcome::Done)
}

fn keep_password(
    state: &mut State,
    login: &AccountName,
    password: &Password,
    site: &IntegrationName,
    now_ms: u64,
) -> Result<(), Rejection> {
    let row = state.partners.login_row(login).ok_or_else(|| NotLearning { login: login.clone() })?;
    PutAccount(PutAccount { password: Some(password.clone()), ..row.change(now_ms) }).apply(state)?;
    let origin = Origin { who: audit::SYSTEM.0.to_owned(), remote: String::new() };
    let action = AuditAction { operation: "account.learn-password".to_owned(), subject: login.to_string() };
    audit::write_record(
        state,
        (&origin, audit::SYSTEM.1),
        action,
        [None, Some(format!("the password that {site} has accepted"))],
    );
    Ok(())
}

pub(super) fn reset_trials(state: &mut State, login: &AccountName) -> Result<Outcome, Rejection> {
    if state.login(login).and_then(|found| found.awaits_password_from(state)).is_none() {
        return Err(NotLearning { login: login.clone() }.into());
    }
    state.migration.password_trials.remove(login);
    Ok(Outcome::Done)
}
