//! The rules for second factors and recovery codes, for staff and partners alike. Only their stored rows and commands differ.

use std::hash::Hash;

use serde::{Deserialize, Serialize};

use crate::table::Table;
use crate::{
    AccountName, CodeUsed, NoSecondFactor, Rejection, Sealed, SecondFactorExists, Sha256, TooManyRecoveryCodes,
};

/// The maximum number of recovery codes of one second factor.
const RECOVERY_CODES_MAX: usize = 16;

/// The second factor presented with the password. The node that receives the login can decrypt the secret, so it checks that the code
/// is correct; the state machine checks that the code was not used before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FactorProof {
    /// The code for this time step.
    Code { step: u64 },
    /// The hash of a recovery code.
    RecoveryCode { hash: Sha256 },
}

impl FactorProof {
    /// The proof in a typed code with this hash. Unless it is a recovery code, `step` checks it as a one-time code.
    pub fn of_code(recovery_codes: &[Sha256], hash: Sha256, step: impl FnOnce() -> Option<u64>) -> Option<Self> {
        if recovery_codes.contains(&hash) {
            return Some(Self::RecoveryCode { hash });
        }
        step().map(|step| Self::Code { step })
    }
}

/// The fields that both kinds of row have.
pub(crate) struct FactorFields<'a> {
    pub(crate) secret: &'a mut Sealed,
    pub(crate) last_step: &'a mut u64,
    pub(crate) recovery_codes: &'a mut Vec<Sha256>,
}

/// The row of an administrator's or a partner's second factor.
pub(crate) trait StoredFactor: Clone + Hash {
    /// Whether a first code has confirmed the factor.
    fn is_required(&self) -> bool;
    fn secret(&self) -> &Sealed;
    fn fields(&mut self) -> FactorFields<'_>;
}

pub(crate) fn missing(name: &AccountName) -> Rejection {
    NoSecondFactor { name: name.clone() }.into()
}

/// The factor that its owner must present.
pub(crate) fn required<'a, F: StoredFactor>(table: &'a Table<AccountName, F>, name: &AccountName) -> Option<&'a F> {
    table.get(name).filter(|factor| factor.is_required())
}

/// Fails if the factor was replaced or removed after a node had read `secret`.
pub(crate) fn check_secret<F: StoredFactor>(
    table: &Table<AccountName, F>,
    name: &AccountName,
    secret: &Sealed,
) -> Result<(), Rejection> {
    if table.get(name).is_some_and(|factor| factor.secret() == secret) { Ok(()) } else { Err(missing(name)) }
}

pub(crate) fn check_unconfirmed<F: StoredFactor>(
    table: &Table<AccountName, F>,
    name: &AccountName,
) -> Result<(), Rejection> {
    if required(table, name).is_some() { Err(SecondFactorExists { name: name.clone() }.into()) } else { Ok(()) }
}

pub(crate) fn check_recovery_codes(codes: &[Sha256]) -> Result<(), Rejection> {
    if codes.len() > RECOVERY_CODES_MAX {
        return Err(TooManyRecoveryCodes { limit: RECOVERY_CODES_MAX as u64 }.into());
    }
    Ok(())
}

/// Stores a new factor, replacing any unconfirmed one.
pub(crate) fn enrol<F: StoredFactor>(
    table: &mut Table<AccountName, F>,
    name: &AccountName,
    mut factor: F,
) -> Result<(), Rejection> {
    check_unconfirmed(table, name)?;
    check_recovery_codes(factor.fields().recovery_codes)?;
    table.insert(name.clone(), factor);
    Ok(())
}

/// Uses a code up, or fails if it was used before.
pub(crate) fn spend<F: StoredFactor>(
    table: &mut Table<AccountName, F>,
    name: &AccountName,
    proof: FactorProof,
) -> Result<(), Rejection> {
    let mut factor = table.get(name).cloned().ok_or_else(|| missing(name))?;
    let FactorFields { last_step, recovery_codes, .. } = factor.fields();
    match proof {
        FactorProof::Code { step } if step > *last_step => *last_step = step,
        FactorProof::RecoveryCode { hash } if recovery_codes.contains(&hash) => {
            recovery_codes.retain(|code| *code != hash)
        }
        _ => return Err(CodeUsed.into()),
    }
    table.insert(name.clone(), factor);
    Ok(())
}

/// Stores the secret as sealed under a new key, unless it has changed in the meantime.
pub(crate) fn reseal<F: StoredFactor>(
    table: &mut Table<AccountName, F>,
    name: &AccountName,
    former: &Sealed,
    secret: &Sealed,
) -> Result<(), Rejection> {
    check_secret(table, name, former)?;
    table.update(name, |factor| factor.fields().secret.clone_from(secret));
    Ok(())
}

pub(crate) fn remove<F: StoredFactor>(table: &mut Table<AccountName, F>, name: &AccountName) -> Result<(), Rejection> {
    table.remove(name).map(drop).ok_or_else(|| missing(name))
}
