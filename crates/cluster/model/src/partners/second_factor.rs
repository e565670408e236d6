//! Partners' second factors and recovery codes. The rules that they share with the staff's are in `second_factors`.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::{Partners, SshAccessChange};
use crate::second_factors::{self, FactorFields, FactorProof, StoredFactor};
use crate::{AccountName, Rejection, Sealed, Sha256, State, legacy};

/// The secret for generating a partner's one-time codes (RFC 6238).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartnerFactor {
    /// Encrypted under a key derived from the cluster secret.
    pub secret: Sealed,
    pub created_ms: u64,
    /// The time step of the last accepted code. 0 if no code has been entered yet, in which case none is required.
    pub last_step: u64,
    /// Hashes of the unused recovery codes.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub recovery_codes: Vec<Sha256>,
    /// The partner has switched the factor on. It then guards the password on every protocol, and leaves SSH keys alone.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub is_own: bool,
}

/// Unused later fields leave the digest as release 0.9 computes it.
impl Hash for PartnerFactor {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.secret, self.created_ms, self.last_step).hash(hasher);
        if self.is_own || !self.recovery_codes.is_empty() {
            (&self.recovery_codes, self.is_own).hash(hasher);
        }
    }
}

impl PartnerFactor {
    pub fn is_confirmed(&self) -> bool {
        self.last_step > 0
    }
}

impl StoredFactor for PartnerFactor {
    fn is_required(&self) -> bool {
        self.is_confirmed()
    }

    fn secret(&self) -> &Sealed {
        &self.secret
    }

    fn fields(&mut self) -> FactorFields<'_> {
        FactorFields {
            secret: &mut self.secret,
            last_step: &mut self.last_step,
            recovery_codes: &mut self.recovery_codes,
        }
    }
}

impl Partners {
    /// The second factor that a partner must present.
    pub fn second_factor(&self, account: &AccountName) -> Option<&PartnerFactor> {
        second_factors::required(&self.second_factors, account)
    }

    pub(crate) fn drop_unconfirmed_factor(&mut self, login: &AccountName) {
        if self.second_factor(login).is_none() {
            self.second_factors.remove(login);
        }
    }
}

pub(super) fn change_factor(
    state: &mut State,
    login: &AccountName,
    change: &SshAccessChange,
    now_ms: u64,
) -> Result<(), Rejection> {
    let is_confirmed = state.partners.second_factor(login).is_some();
    let table = &mut state.partners.second_factors;
    match change {
        SshAccessChange::EnrolFactor { secret } => {
            let factor = PartnerFactor {
                secret: secret.clone(),
                created_ms: now_ms,
                last_step: 0,
                recovery_codes: Vec::new(),
                is_own: false,
            };
            second_factors::enrol(table, login, factor)?;
            state.advance_clock(now_ms);
        }
        SshAccessChange::SwitchOnFactor { secret, step, recovery_codes } => {
            let factor = PartnerFactor {
                secret: secret.clone(),
                created_ms: now_ms,
                last_step: *step,
                recovery_codes: recovery_codes.clone(),
                is_own: true,
            };
            second_factors::enrol(table, login, factor)?;
            state.advance_clock(now_ms);
        }
        SshAccessChange::SpendCode { secret, step } => {
            second_factors::check_secret(table, login, secret)?;
            second_factors::spend(table, login, FactorProof::Code { step: *step })?;
            state.advance_clock(now_ms);
        }
        SshAccessChange::SetRecoveryCodes { .. } | SshAccessChange::SpendRecoveryCode { .. } if !is_confirmed => {
            return Err(second_factors::missing(login));
        }
        SshAccessChange::SetRecoveryCodes { secret, recovery_codes } => {
            second_factors::check_secret(table, login, secret)?;
            second_factors::check_recovery_codes(recovery_codes)?;
            table.update(login, |factor| factor.recovery_codes.clone_from(recovery_codes));
        }
        SshAccessChange::SpendRecoveryCode { hash } => {
            second_factors::spend(table, login, FactorProof::RecoveryCode { hash: *hash })?;
        }
        SshAccessChange::RemoveFactor => {
            second_factors::remove(table, login)?;
            // A lost device may still be logged in.
            if is_confirmed && legacy::ends_sessions_with_factor(state) {
                state.partners.end_sessions(login);
            }
        }
        SshAccessChange::SealFactor { former, secret } => second_factors::reseal(table, login, former, secret)?,
        SshAccessChange::PutKey(_) | SshAccessChange::RemoveKey { .. } => {}
    }
    Ok(())
}
