//! The commands that concern administrators and their credentials, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::access::{add_administrator_certificate, create_api_token, put_delegate};
use super::administrator::{put_administrator, remove_administrator, set_administrator_enabled};
use super::login_changes::{confirm_second_factor, enrol_second_factor, open_login_session, record_failed_logins};
use crate::{
    AccountName, AdministratorRole, FactorProof, FailedLogins, GroupName, LoginSessionId, Outcome, Password, Rejection,
    Sealed, Sha256, State,
};

/// A command that concerns administrators and their credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum AdministratorCommand {
    PutAdministrator {
        name: AccountName,
        password: Option<Password>,
        role: Option<AdministratorRole>,
        /// Makes the administrator a delegate for exactly these accounts. `role` must then be that of a delegate.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        accounts: Option<Vec<AccountName>>,
        /// With `accounts`: the groups whose members the delegate administers.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        groups: Vec<GroupName>,
        must_change_password: bool,
        /// `None` keeps the current value.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        handles_files: Option<bool>,
        now_ms: u64,
    },
    RemoveAdministrator {
        name: AccountName,
    },
    CreateApiToken(CreateApiToken),
    RevokeApiToken {
        name: AccountName,
    },
    OpenLoginSession(OpenLoginSession),
    EndLoginSession {
        id: LoginSessionId,
    },
    /// Records the logins that one node has refused since its last report.
    RecordFailedLogins {
        failed: Vec<FailedLogins>,
        now_ms: u64,
    },
    UnlockAdministrator {
        name: AccountName,
    },
    EnrolSecondFactor {
        name: AccountName,
        secret: Sealed,
        recovery_codes: Vec<Sha256>,
        now_ms: u64,
    },
    /// Records that a valid code was entered. From now on, logins require one.
    ConfirmSecondFactor {
        name: AccountName,
        secret: Sealed,
        step: u64,
        now_ms: u64,
    },
    RemoveSecondFactor {
        name: AccountName,
    },
    /// During a rotation of the cluster secret: the same secret, sealed under the new key.
    SealSecondFactor {
        name: AccountName,
        former: Sealed,
        secret: Sealed,
    },
    /// Enables or disables an administrator. Disabling ends their sessions and revokes their API tokens.
    SetAdministratorEnabled {
        name: AccountName,
        is_enabled: bool,
        now_ms: u64,
    },
    AddAdministratorCertificate(AddAdministratorCertificate),
    RemoveAdministratorCertificate {
        administrator: AccountName,
        fingerprint: Sha256,
    },
}

impl AdministratorCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::PutAdministrator { name, .. }
            | Self::RemoveAdministrator { name }
            | Self::SetAdministratorEnabled { name, .. } => {
                super::issued::ending_issued(state, name, |state| self.apply_rule(state))
            }
            _ => self.apply_rule(state),
        }
    }

    fn apply_rule(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::PutAdministrator {
                name,
                password,
                role,
                accounts,
                groups,
                must_change_password,
                handles_files,
                now_ms,
            } => {
                let (password, must_change) = (password.as_ref(), *must_change_password);
                let outcome = match accounts {
                    Some(accounts) => put_delegate(state, name, password, must_change, accounts, groups, *now_ms),
                    None => put_administrator(state, name, password, *role, must_change, *now_ms),
                }?;
                if let Some(has_right) = handles_files {
                    super::administrator::set_file_right(state, name, *has_right);
                }
                Ok(outcome)
            }
            Self::RemoveAdministrator { name } => remove_administrator(state, name),
            Self::CreateApiToken(command) => create_api_token(state, command),
            Self::RevokeApiToken { name } => state.administrators.revoke_api_token(name),
            Self::OpenLoginSession(command) => open_login_session(state, command),
            Self::EndLoginSession { id } => state.administrators.end_login_session(*id),
            Self::RecordFailedLogins { failed, now_ms } => record_failed_logins(state, failed, *now_ms),
            Self::UnlockAdministrator { name } => state.administrators.unlock(name),
            Self::EnrolSecondFactor { name, secret, recovery_codes, now_ms } => {
                enrol_second_factor(state, name, secret, recovery_codes, *now_ms)
            }
            Self::ConfirmSecondFactor { name, secret, step, now_ms } => {
                confirm_second_factor(state, name, secret, *step, *now_ms)
            }
            Self::RemoveSecondFactor { name } => {
                let was_in_use = state.administrators.second_factor(name).is_some();
                // A lost device may still be logged in.
                if was_in_use && state.formats().has(crate::Feature::StaffPermits) {
                    state.administrators.end_login_sessions(name);
                }
                state.administrators.remove_second_factor(name)
            }
            Self::SetAdministratorEnabled { name, is_enabled, now_ms } => {
                set_administrator_enabled(state, name, *is_enabled, *now_ms)
            }
            Self::AddAdministratorCertificate(command) => add_administrator_certificate(state, command),
            Self::RemoveAdministratorCertificate { administrator, fingerprint } => {
                state.administrators.remove_certificate(administrator, fingerprint)
            }
            Self::SealSecondFactor { name, former, secret } => {
                state.administrators.seal_second_factor(name, former, secret)
            }
        }
    }
}

/// Opens a session for an administrator whose password and code were correct.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenLoginSession {
    pub id: LoginSessionId,
    pub administrator: AccountName,
    /// The version of the administrator row against which the password was checked.
    pub administrator_version: u64,
    pub expires_ms: u64,
    pub remote: String,
    pub user_agent: String,
    pub proof: Option<FactorProof>,
    pub now_ms: u64,
}

/// Stores the hash of an API token's secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateApiToken {
    pub secret_hash: Sha256,
    pub name: AccountName,
    pub owner: AccountName,
    pub role: AdministratorRole,
    pub description: String,
    pub created_by: String,
    pub expires_ms: Option<u64>,
    pub now_ms: u64,
}

/// Registers a client certificate that authenticates its holder as the administrator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddAdministratorCertificate {
    pub administrator: AccountName,
    pub fingerprint: Sha256,
    pub subject: String,
    pub description: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
    pub created_by: String,
    pub now_ms: u64,
}
